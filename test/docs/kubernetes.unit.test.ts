import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { describe, expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { prerequisite } from '../support/prerequisites.ts';
import { isRunnable } from '../support/programs.ts';

/** The pods of deploy/ meet the rules that a cluster applies on admission. */

interface Container {
  env: { name: string }[];
  ports: object[];
  securityContext?: object;
}

interface Pod {
  metadata: { labels: object };
  spec: {
    containers: Container[];
    initContainers?: Container[];
    securityContext?: object;
    volumes?: object[];
  };
}

const deploy = resolve(import.meta.dirname, '../../deploy');
const hasHelm = prerequisite('helm', isRunnable('helm', 'version'));

function podsIn(manifests: string): Pod[] {
  const documents = parseAllDocuments(manifests);
  // A key that is listed twice is such an error.
  expect(documents.flatMap(({ errors }) => errors)).toEqual([]);
  return documents.flatMap((document) => document.toJS().spec?.template ?? []);
}

function template(values: object): string {
  const required = { image: { repository: 'trunkline' }, secretName: 'trunkline' };
  return execFileSync('helm', ['template', 'shop', `${deploy}/helm/trunkline`, '--values', '-'], {
    input: JSON.stringify({ ...required, queues: { orders: {} }, ...values }),
    encoding: 'utf8',
  });
}

function render(values: object): Pod[] {
  return podsIn(template(values));
}

/** This is stricter than the standard, which allows some values of the fields that are refused here. */
function expectRestricted(pod: Pod): void {
  const { containers, initContainers = [], securityContext, volumes = [] } = pod.spec;
  expect(JSON.stringify(pod)).not.toMatch(
    /"(host\w*|privileged|procMount|seLinuxOptions|sysctls|windowsOptions)":|apparmor|unconfined|"runAsUser":0/i,
  );
  for (const volume of volumes) {
    expect(Object.keys(volume).sort()).toEqual(['configMap', 'name']);
  }
  for (const container of [...initContainers, ...containers]) {
    const effective = { ...securityContext, ...container.securityContext };
    expect(effective).toMatchObject({
      allowPrivilegeEscalation: false,
      runAsNonRoot: true,
      seccompProfile: { type: 'RuntimeDefault' },
    });
    expect(effective).toHaveProperty('capabilities', { drop: ['ALL'] });
  }
}

describe('The Pod Security Standard `restricted`', () => {
  it('admits the examples of push and relay', () => {
    const pods = podsIn(readFileSync(`${deploy}/workers/kubernetes.yaml`, 'utf8'));
    expect(pods).toHaveLength(2);
    pods.forEach(expectRestricted);
  });

  it.runIf(hasHelm)('admits the chart', () => {
    const pods = render({});
    expect(pods).toHaveLength(1);
    pods.forEach(expectRestricted);
  });
});

describe.runIf(hasHelm)('The Helm chart', () => {
  const settings = {
    PORT: '8000',
    TRUNKLINE_ADMIN_HOST: '::',
    TRUNKLINE_ADMIN_PORT: '8001',
    TRUNKLINE_QUEUES_FILE: '',
  };
  const env = Object.entries(settings).map(([name, value]) => ({ name, value }));

  it.each([
    ['defaults with settings', { settings }],
    ['defaults with extraEnv', { extraEnv: env }],
    [
      'settings with extraEnv',
      { settings: { PORT: '1', TRUNKLINE_ADMIN_PORT: '2' }, extraEnv: env },
    ],
  ])('replaces %s', (_, values) => {
    expect(render(values)[0]?.spec.containers).toMatchObject([
      { env, ports: [{ containerPort: 8000 }, { containerPort: 8001 }] },
    ]);
  });

  it('keeps the other defaults, and a port whose value it cannot know', () => {
    const given = {
      name: 'TRUNKLINE_ADMIN_PORT',
      valueFrom: { configMapKeyRef: { name: 'ports', key: 'admin' } },
    };
    const container = render({ extraEnv: [given] })[0]?.spec.containers[0];
    expect(container?.env).toEqual([
      { name: 'TRUNKLINE_ADMIN_HOST', value: '0.0.0.0' },
      { name: 'TRUNKLINE_QUEUES_FILE', value: '/etc/trunkline/queues.yaml' },
      given,
    ]);
    expect(container?.ports).toMatchObject([{ containerPort: 9324 }, { containerPort: 9325 }]);
  });

  it('replaces a default label', () => {
    const labels = { 'app.kubernetes.io/version': '7' };
    const manifests = template({ podLabels: labels, serviceMonitor: { enabled: true, labels } });
    const expected = { ...labels, 'app.kubernetes.io/instance': 'shop' };
    expect(podsIn(manifests)[0]?.metadata.labels).toMatchObject(expected);
    const objects = parseAllDocuments(manifests).map((document) => document.toJS());
    const monitor = objects.find(({ kind }) => kind === 'ServiceMonitor');
    expect(monitor.metadata.labels).toMatchObject(expected);
  });
});
