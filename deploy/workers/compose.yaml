# Adds `trunkline push` and `trunkline relay` to the services of docker-compose.yml. Create their queues, replace the
# URLs with your own, and run this in the repository's root:
#   docker compose --file docker-compose.yml --file deploy/workers/compose.yaml up --build
x-command: &command
  build: .
  depends_on:
    # The server installs the schema.
    trunkline:
      condition: service_healthy
  # The image's health check is for the server's port.
  healthcheck:
    disable: true
  # A stop waits for the running requests, so this must exceed --timeout.
  stop_grace_period: 40s
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-database: &database
  DATABASE_URL: postgresql://postgres@postgres:5432/trunkline
  PGPASSWORD: ${POSTGRES_PASSWORD:-trunkline}

services:
  push:
    <<: *command
    command: [trunkline, push, emails, --url, "http://app:8000/emails"]
    environment:
      <<: *database
      TRUNKLINE_PUSH_SECRET: ${TRUNKLINE_PUSH_SECRET:-}

  relay:
    <<: *command
    command:
      [trunkline, relay, outbox, --to, "https://sqs.eu-west-1.amazonaws.com/123456789012/orders"]
    environment:
      <<: *database
      AWS_ACCESS_KEY_ID: ${AWS_ACCESS_KEY_ID:-}
      AWS_SECRET_ACCESS_KEY: ${AWS_SECRET_ACCESS_KEY:-}
      AWS_SESSION_TOKEN: ${AWS_SESSION_TOKEN:-}
