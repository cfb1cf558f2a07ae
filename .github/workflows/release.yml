name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

env:
  REGISTRY: ghcr.io

jobs:
  version:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Compare the tag with the version
        run: test "$GITHUB_REF_NAME" = "v$(node --print 'require("./package.json").version')"

  test:
    needs: version
    uses: ./.github/workflows/ci.yml
    with:
      full: true

  publish:
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: read
      # What npm signs the provenance with, and knows this workflow by.
      id-token: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 26
      # The npm of Node.js 26 can be too old to stage a package.
      - run: npm install --global npm@12
      - run: npm ci
      - run: npm audit --omit=dev
      - name: Audit the development dependencies that are bundled
        run: |
          sed -nE 's/^## (\S+) - .*/\1/p' dist/programs/licenses.md dist/pages/licenses.md >"$RUNNER_TEMP/bundled"
          ! npm audit --json | jq --raw-output '.vulnerabilities | keys[]' | grep -Fxf "$RUNNER_TEMP/bundled"
      - name: Name this repository, as provenance requires
        run: |
          url="git+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git"
          npm pkg set repository.url="$url"
          npm pkg set --prefix library repository.url="$url" repository.directory=library
      # For the first release only: a package that does not exist yet has no trusted publisher.
      - name: Use the token, if there is one
        run: |
          test -z "$NPM_TOKEN" || npm config set "$(npm config get registry | cut -d: -f2):_authToken=$NPM_TOKEN"
        env:
          NPM_TOKEN: ${{ secrets.NPM_TOKEN }}
      # npm is ending direct publishing by token. A staged version is public once a maintainer approves it.
      - run: npm stage publish --provenance --access public
      - run: npm stage publish ./library --provenance --access public

  # A job of its own, so that no job can both publish packages and write to the repository.
  script:
    needs: publish
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@820762786026740c76f36085b0efc47a31fe5020 # v7.0.0
        with:
          node-version: 26
      - run: npm ci --ignore-scripts
      - run: npm run build
      - name: Attach the SQL script to the release
        run: |
          gh release view "$GITHUB_REF_NAME" || gh release create "$GITHUB_REF_NAME" --verify-tag --notes 'See CHANGELOG.md.'
          gh release upload "$GITHUB_REF_NAME" dist/trunkline.sql --clobber
        env:
          GH_TOKEN: ${{ github.token }}

  image:
    needs: test
    strategy:
      matrix:
        include:
          - { architecture: amd64, runner: ubuntu-24.04 }
          - { architecture: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 20
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      # A registry accepts only lowercase names. The source label links the image to this repository.
      - name: Build and push the image of one architecture
        run: |
          image="$REGISTRY/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}-$ARCHITECTURE"
          docker build --tag "$image" --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" .
          docker run --rm "$image" trunkline --version
          docker login "$REGISTRY" --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          docker push "$image"
        env:
          ARCHITECTURE: ${{ matrix.architecture }}
          TOKEN: ${{ github.token }}

  chart:
    needs: image
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Give both architectures the tag that the chart uses
        run: |
          image="$REGISTRY/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}"
          docker login "$REGISTRY" --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"
        env:
          TOKEN: ${{ github.token }}
      - name: Package the chart, with the published image as its default
        run: |
          sed -i "s|^  repository: \"\"|  repository: $REGISTRY/${GITHUB_REPOSITORY,,}|" deploy/helm/trunkline/values.yaml
          helm template deploy/helm/trunkline --set secretName=trunkline >/dev/null
          helm package deploy/helm/trunkline
      - name: Push the chart
        run: |
          helm registry login "$REGISTRY" --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          helm push "trunkline-${GITHUB_REF_NAME#v}.tgz" "oci://$REGISTRY/${GITHUB_REPOSITORY,,}/charts"
        env:
          TOKEN: ${{ github.token }}
