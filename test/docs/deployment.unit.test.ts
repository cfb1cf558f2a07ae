import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { timeoutOption } from '../../src/cli/delivery/options.ts';
import { readConfig } from '../../src/config/config.ts';
import { runCli } from '../support/command.ts';
import { prerequisite } from '../support/prerequisites.ts';
import { isRunnable } from '../support/programs.ts';

/** What deploy/ has for other programs is accepted by them, and gives the server settings that it knows. */

const root = resolve(import.meta.dirname, '../..');
const chart = join(root, 'deploy/helm/trunkline');
const secret = { DATABASE_URL: 'postgresql://postgres/app' };

it('Docker Compose mounts files that exist, and Prometheus finds the admin port', () => {
  const { services } = parse(readFileSync(join(root, 'docker-compose.yml'), 'utf8'));
  const mounted = [...services.prometheus.volumes, ...services.grafana.volumes]
    .map((volume: string) => volume.split(':')[0] ?? '')
    .filter((path) => path.startsWith('.'));
  expect(mounted.length).toBeGreaterThan(2);
  expect(mounted.filter((path) => !existsSync(join(root, path)))).toEqual([]);
  const prometheus = parse(readFileSync(join(root, 'deploy/prometheus/prometheus.yml'), 'utf8'));
  expect(prometheus.scrape_configs[0].static_configs[0].targets).toEqual([
    `trunkline:${services.trunkline.environment.TRUNKLINE_ADMIN_PORT}`,
  ]);
});

it('The packages and the chart have the same version', () => {
  const read = (file: string): Record<string, unknown> =>
    parse(readFileSync(join(root, file), 'utf8'));
  const { version } = read('package.json');
  expect(read('library/package.json')).toMatchObject({ version });
  expect(read('deploy/helm/trunkline/Chart.yaml')).toMatchObject({ version, appVersion: version });
});

const hasHelm = prerequisite('helm', isRunnable('helm', 'version'));

it.runIf(hasHelm)('The Helm chart', () => {
  const switchedOn = [
    'image.repository=registry.example.com/trunkline',
    'secretName=trunkline',
    'settings.TRUNKLINE_POOL_SIZE=20',
    'queues.orders.attributes.VisibilityTimeout=60',
    'autoscaling.enabled=true',
    'serviceMonitor.enabled=true',
    'serviceMonitor.installation=production',
  ].flatMap((value) => [value.startsWith('settings') ? '--set-string' : '--set', value]);
  execFileSync('helm', ['lint', '--strict', chart, ...switchedOn]);
  const rendered = execFileSync('helm', ['template', 'shop', chart, ...switchedOn], {
    encoding: 'utf8',
  });
  const objects = parseAllDocuments(rendered).map((document) => document.toJS());
  expect(objects.map(({ kind }) => kind).sort()).toEqual([
    'ConfigMap',
    'Deployment',
    'HorizontalPodAutoscaler',
    'PodDisruptionBudget',
    'Service',
    'Service',
    'ServiceMonitor',
  ]);
  expect(objects.find(({ kind }) => kind === 'ServiceMonitor').spec.endpoints).toMatchObject([
    { relabelings: [{ targetLabel: 'trunkline_installation', replacement: 'production' }] },
  ]);
  const [container] = objects.find(({ kind }) => kind === 'Deployment').spec.template.spec
    .containers;
  const environment = container.env.map(({ name, value }: Record<string, string>) => [name, value]);
  const config = readConfig({ ...Object.fromEntries(environment), ...secret });
  expect(config).toMatchObject({ poolSize: 20, admin: { host: '0.0.0.0', port: 9325 } });

  const { stderr } = spawnSync('helm', ['template', 'shop', chart], { encoding: 'utf8' });
  expect(stderr).toContain('Set image.repository');
});

it.runIf(hasHelm).each([
  ['topics', { events: { subscriptions: ['orders'] } }],
  ['schedules', { nightly: { queueName: 'orders', cron: '*/5 * * * *', messageBody: { a: 1 } } }],
])('The Helm chart declares %s, also without queues', (section, declared) => {
  const render = (entries: object) => {
    const values = {
      image: { repository: 'trunkline' },
      secretName: 'trunkline',
      [section]: entries,
    };
    const rendered = execFileSync('helm', ['template', 'shop', chart, '--values', '-'], {
      input: JSON.stringify(values),
      encoding: 'utf8',
    });
    const objects = parseAllDocuments(rendered).map((document) => document.toJS());
    return {
      file: parse(objects.find(({ kind }) => kind === 'ConfigMap').data['queues.yaml']),
      pod: objects.find(({ kind }) => kind === 'Deployment').spec.template,
    };
  };
  const { file, pod } = render(declared);
  expect(file).toEqual({ [section]: declared });
  expect(pod.spec).toMatchObject({
    volumes: [{ name: 'queues' }],
    containers: [
      {
        env: expect.arrayContaining([
          { name: 'TRUNKLINE_QUEUES_FILE', value: '/etc/trunkline/queues.yaml' },
        ]),
        volumeMounts: [{ name: 'queues' }],
      },
    ],
  });
  expect(render({ events: {} }).pod.metadata.annotations).not.toEqual(pod.metadata.annotations);
  expect(readFileSync(join(chart, 'templates/NOTES.txt'), 'utf8')).toContain(
    'AWS_ENDPOINT_URL_SNS=',
  );
});

it.runIf(hasHelm).each([
  { serviceAccount: { create: true }, accountName: 'shop-trunkline', queues: {} },
  { serviceAccount: { name: 'existing' }, accountName: 'existing', queues: { orders: {} } },
  { serviceAccount: { create: true }, accountName: 'shop-my-sqs', queues: {}, alias: 'my_SQS' },
])('The Helm chart works as a subchart, with account $accountName', (example) => {
  const { accountName, alias = 'trunkline', ...given } = example;
  const parent = mkdtempSync(join(tmpdir(), 'trunkline-chart-'));
  onTestFinished(() => rmSync(parent, { recursive: true }));
  cpSync(chart, join(parent, 'charts/trunkline'), { recursive: true });
  const dependencies = [{ name: 'trunkline', version: '*', alias, condition: `${alias}.enabled` }];
  writeFileSync(
    join(parent, 'Chart.yaml'),
    JSON.stringify({ apiVersion: 'v2', name: 'shop', version: '1.0.0', dependencies }),
  );
  const trunkline = {
    ...given,
    enabled: true,
    image: { repository: 'registry.example.com/trunkline' },
    extraEnv: [{ name: 'DATABASE_URL', valueFrom: { secretKeyRef: { name: 'pg', key: 'uri' } } }],
    extraVolumes: [{ name: 'ca', secret: { secretName: 'pg-ca' } }],
    extraVolumeMounts: [{ name: 'ca', mountPath: '/etc/postgres-ca' }],
  };
  const render = (values: object): string =>
    execFileSync('helm', ['template', 'shop', parent, '--values', '-'], {
      input: JSON.stringify({ [alias]: values }),
      encoding: 'utf8',
      stdio: 'pipe',
    });

  const objects = parseAllDocuments(render(trunkline)).map((document) => document.toJS());
  expect(objects.find(({ kind }) => kind === 'Deployment').spec.template.spec).toMatchObject({
    serviceAccountName: accountName,
    volumes: expect.arrayContaining(trunkline.extraVolumes),
    containers: [
      {
        env: expect.arrayContaining(trunkline.extraEnv),
        volumeMounts: expect.arrayContaining(trunkline.extraVolumeMounts),
      },
    ],
  });
  expect(objects.find(({ kind }) => kind === 'ServiceAccount')?.metadata.name).toBe(
    given.serviceAccount.create ? accountName : undefined,
  );
  expect(() => render({ ...trunkline, extraEnv: [] })).toThrow('Set secretName');
});

const hasSystemd = prerequisite('systemd-analyze', isRunnable('systemd-analyze', '--version'));

it.skipIf(!hasSystemd)('The systemd unit', () => {
  const unit = join(root, 'deploy/systemd/trunkline.service');
  const { status, stderr } = spawnSync('systemd-analyze', ['verify', unit], { encoding: 'utf8' });
  // It also warns about the machine's other units.
  const warnings = stderr.split('\n').filter((line) => line.includes('trunkline'));
  expect({ status, warnings }).toEqual({ status: 0, warnings: [] });
});

it('The examples of push and relay use options that exist, and outlast a request', async () => {
  const read = (file: string): string => readFileSync(join(root, 'deploy/workers', file), 'utf8');
  const { push, relay } = parse(read('compose.yaml'), { merge: true }).services;
  const pods = parseAllDocuments(read('kubernetes.yaml')).map((one) => one.toJS().spec.template);
  const examples = [
    ...[push, relay].map((service) => [service.command, service.stop_grace_period]),
    ...pods.map(({ spec }) => [spec.containers[0].command, spec.terminationGracePeriodSeconds]),
  ];
  expect(examples).toHaveLength(4);
  for (const [command, grace] of examples) {
    // The settings are read after the options, and before anything is contacted.
    const { errors } = await runCli(command.slice(1), { DATABASE_URL: 'invalid' });
    expect(errors).toContain('Invalid settings');
    expect(Number.parseInt(grace, 10)).toBeGreaterThanOrEqual(timeoutOption.default + 5);
  }
});

it.runIf(hasHelm).each([
  ['1.2.3+0a1b2c3d4e5f', 'trunkline-1.2.3_0a1b2c3d4e5f'],
  [`1.2.3+${'a'.repeat(64)}`, `trunkline-1.2.3_${'a'.repeat(47)}`],
  [`1.2.3+${'a'.repeat(45)}-.1`, `trunkline-1.2.3_${'a'.repeat(45)}`],
])('The Helm chart has a valid label with the version %s', (version, label) => {
  const copy = mkdtempSync(join(tmpdir(), 'trunkline-chart-'));
  onTestFinished(() => rmSync(copy, { recursive: true }));
  cpSync(chart, copy, { recursive: true });
  const file = join(copy, 'Chart.yaml');
  writeFileSync(file, JSON.stringify({ ...parse(readFileSync(file, 'utf8')), version }));
  const values = ['--set', 'image.repository=trunkline,secretName=trunkline'];
  const rendered = execFileSync('helm', ['template', 'shop', copy, ...values], {
    encoding: 'utf8',
  });
  const labels = parseAllDocuments(rendered).map((document) => document.toJS().metadata.labels);
  expect(new Set(labels.map((each) => each['helm.sh/chart']))).toEqual(new Set([label]));
});
