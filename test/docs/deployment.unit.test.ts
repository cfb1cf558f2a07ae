import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { expect, it } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { readConfig } from '../../src/config.ts';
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

const hasHelm = isRunnable('helm', 'version');

it.skipIf(!hasHelm)(`The Helm chart${hasHelm ? '' : ' (skipped: helm is not installed)'}`, () => {
  const switchedOn = [
    'image.repository=registry.example.com/trunkline',
    'secretName=trunkline',
    'settings.TRUNKLINE_POOL_SIZE=20',
    'queues.orders.attributes.VisibilityTimeout=60',
    'autoscaling.enabled=true',
    'serviceMonitor.enabled=true',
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
  const [container] = objects.find(({ kind }) => kind === 'Deployment').spec.template.spec
    .containers;
  const environment = container.env.map(({ name, value }: Record<string, string>) => [name, value]);
  const config = readConfig({ ...Object.fromEntries(environment), ...secret });
  expect(config).toMatchObject({ poolSize: 20, admin: { host: '0.0.0.0', port: 9325 } });

  const { stderr } = spawnSync('helm', ['template', 'shop', chart], { encoding: 'utf8' });
  expect(stderr).toContain('Set image.repository');
});

const hasSystemd = isRunnable('systemd-analyze', '--version');

it.skipIf(!hasSystemd)(
  `The systemd unit${hasSystemd ? '' : ' (skipped: systemd-analyze is not installed)'}`,
  () => {
    const unit = join(root, 'deploy/systemd/trunkline.service');
    const { status, stderr } = spawnSync('systemd-analyze', ['verify', unit], { encoding: 'utf8' });
    expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
  },
);
