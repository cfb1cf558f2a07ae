import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, it, onTestFinished } from 'vitest';
import { parse } from 'yaml';
import { packageDirectory } from '../../src/config/package.ts';
import { temporaryDirectory } from '../server/embedded/temporary-directory.ts';
import { prerequisite } from '../support/prerequisites.ts';
import { isRunnable } from '../support/programs.ts';

const hasHelm = prerequisite('helm', isRunnable('helm', 'version'));
const name = 'TRUNKLINE_ADMIN_HOST';
const byDefault = { name, value: '0.0.0.0' };
const ipv6 = { name, value: '::' };

function resourcesOf(groupVersion: string, ...kinds: string[]): object {
  return {
    groupVersion,
    resources: kinds.map((kind) => ({ kind, name: `${kind.toLowerCase()}s`, namespaced: true })),
  };
}

/** Serves the part of Kubernetes' API that Helm reads to render the chart, and returns its URL. */
async function serveDeployment(env: object[] | undefined): Promise<string> {
  const containers = [{ name: 'trunkline', env }, { name: 'sidecar' }];
  const responses: Record<string, object | undefined> = {
    '/version': { major: '1', minor: '34', gitVersion: 'v1.34.0' },
    '/api': { versions: ['v1'] },
    '/api/v1': resourcesOf('v1', 'ConfigMap', 'Service'),
    '/apis': {
      groups: ['apps', 'policy'].map((group) => ({
        name: group,
        versions: [{ groupVersion: `${group}/v1`, version: 'v1' }],
      })),
    },
    '/apis/policy/v1': resourcesOf('policy/v1', 'PodDisruptionBudget'),
    '/apis/apps/v1': resourcesOf('apps/v1', 'Deployment'),
    '/apis/apps/v1/namespaces/store/deployments/shop-trunkline': env && {
      apiVersion: 'apps/v1',
      kind: 'Deployment',
      metadata: { name: 'shop-trunkline' },
      spec: { template: { spec: { containers } } },
    },
  };
  const server = createServer((request, response) => {
    const body = responses[request.url?.split('?')[0] ?? ''];
    response.writeHead(body ? 200 : 404, { 'content-type': 'application/json' });
    response.end(JSON.stringify(body ?? {}));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Returns the entries that the chart lists for the variable, while the running Deployment has the given ones. */
async function renderBeside(running: object[] | undefined, values: object): Promise<object[]> {
  const cwd = await temporaryDirectory();
  const cluster = {
    clusters: [{ name: 'test', cluster: { server: await serveDeployment(running) } }],
    contexts: [{ name: 'test', context: { cluster: 'test', namespace: 'store' } }],
    'current-context': 'test',
  };
  await writeFile(join(cwd, 'cluster.json'), JSON.stringify(cluster));
  await writeFile(
    join(cwd, 'values.json'),
    JSON.stringify({ image: { repository: 'trunkline' }, secretName: 'trunkline', ...values }),
  );
  const chart = join(packageDirectory, 'deploy/helm/trunkline');
  const options = [
    '--kubeconfig=cluster.json',
    '--values=values.json',
    '--dry-run=server',
    '--disable-openapi-validation',
    '--take-ownership',
    '--show-only=templates/deployment.yaml',
  ];
  const { stdout } = await promisify(execFile)('helm', ['template', 'shop', chart, ...options], {
    cwd,
    env: { PATH: process.env.PATH, HOME: cwd },
  });
  const { env } = parse(stdout).spec.template.spec.containers[0];
  return env.filter((variable: { name: string }) => variable.name === name);
}

describe.runIf(hasHelm)('An upgrade of the Helm chart', () => {
  const values = { settings: { [name]: '::' } };

  it('keeps the two entries that an earlier chart listed, so that a rollback works', async () => {
    const running = [byDefault, { name: 'LOG_LEVEL', value: 'warn' }, ipv6];
    expect(await renderBeside(running, values)).toEqual([byDefault, ipv6]);
  });

  it('keeps them when their values change', async () => {
    const given = { name, valueFrom: { fieldRef: { fieldPath: 'status.podIP' } } };
    expect(await renderBeside([byDefault, ipv6], { extraEnv: [given] })).toEqual([
      byDefault,
      given,
    ]);
  });

  it.each([
    ['does not exist', undefined],
    ['has only the default', [byDefault]],
    ['has only the setting', [ipv6]],
  ])('lists one entry if the Deployment %s', async (_, running) => {
    expect(await renderBeside(running, values)).toEqual([ipv6]);
  });
});
