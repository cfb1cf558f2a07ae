import { rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { compare } from 'compare-versions';
import { expect, it, onTestFinished } from 'vitest';
import { version } from '../../src/config/package.ts';
import { temporaryDirectory } from '../server/embedded/temporary-directory.ts';
import { query } from '../server/embedded/test-postgres.ts';
import { jsonClient } from '../support/clients.ts';
import { startServerProcess, useCompiledServer } from '../support/compiled-server.ts';
import { type Program, startProgram } from '../support/programs.ts';
import { StoppablePostgres } from '../support/stoppable-postgres.ts';
import { requireDefined } from '../support/values.ts';
import { isInHistory } from '../upgrades/released-build.ts';
import { releases } from '../upgrades/releases.ts';
import { type Mail, MailService } from './mail-service.ts';
import { addShop, buildRelease, type Release } from './releases.ts';
import { Warehouse } from './warehouse.ts';

/** An ordinary first week in production: examples/shop, a server and an SQS client, under load throughout. */

const compiled = useCompiledServer();
const previous = requireDefined(
  releases.findLast((release) => compare(release.version, version, '<')),
);
const hasHistory = isInHistory(previous.commit);

const patience = { timeout: 120_000, interval: 200 };
/** Kubernetes and ECS kill a process this long after SIGTERM. */
const gracePeriodMs = 30_000;
/** Longer than a few quick retries last. */
const outageMs = 5_000;
const readOnlyMs = 20_000;

const undeliverable: Mail = { to: 'nobody@gone.example.com', text: 'This mail always fails.' };
const catalog: Mail = { to: 'printer@slow.example.com', text: 'This mail takes days.' };
const isCatalog = ({ text }: Mail): boolean => text === catalog.text;

async function terminate({ child, ended }: Program): Promise<void> {
  child.kill('SIGTERM');
  const kill = setTimeout(() => child.kill('SIGKILL'), gracePeriodMs);
  expect(await ended).toBe(0);
  clearTimeout(kill);
}

it.runIf(hasHistory)('survives an ordinary week', { timeout: 900_000 }, async ({ annotate }) => {
  const [old, current] = [await buildRelease(previous.commit), await addShop(compiled)];
  const postgres = new StoppablePostgres('shop');
  onTestFinished(() => postgres.remove());
  await postgres.start();
  await query(postgres.url, 'create role shop login createrole');
  await query(postgres.url, 'create database shop owner shop');
  const shopUrl = Object.assign(new URL(postgres.url), { pathname: '/shop' }).href;
  const column = async (text: string) => (await query(shopUrl, text)).flat();

  const DATABASE_URL_FILE = join(await temporaryDirectory(), 'url');
  async function setPassword(password: string): Promise<void> {
    const { href } = Object.assign(new URL(shopUrl), { username: 'shop', password });
    await writeFile(`${DATABASE_URL_FILE}.new`, href);
    await query(postgres.url, `alter role shop password '${password}'`);
    await rename(`${DATABASE_URL_FILE}.new`, DATABASE_URL_FILE);
  }

  const mails = new MailService(undeliverable.to);
  await mails.start();
  const attemptsAt = ({ text }: Mail) => mails.attempted.filter((each) => each === text).length;

  const processes: { name: string; output(): string }[] = [];
  const readLog = (): string[] =>
    processes.flatMap(({ name, output }) =>
      (output().match(/.+/g) ?? []).map((line) => `${name}: ${line}`),
    );

  async function startServer(release: Release) {
    const server = await startServerProcess(release, { DATABASE_URL_FILE, LOG_LEVEL: 'info' });
    processes.push({ name: release === old ? 'old server' : 'server', output: server.output });
    const sqs = jsonClient(server.url);
    onTestFinished(() => sqs.destroy());
    return { ...server, sqs };
  }

  let running: Program[] = [];
  let deployCount = 0;
  /** Starts the shop's new processes, and stops the old ones once those have connected. */
  async function deploy({ shop }: Release): Promise<void> {
    const name = `shop ${deployCount}`;
    deployCount += 1;
    const replaced = running;
    running = [];
    for (const [role, words] of [
      ['worker', ['main.js', 'work']],
      ['web', ['customers.mjs']],
    ] as const) {
      const environment = { DATABASE_URL_FILE, MAIL_URL: mails.url, PGAPPNAME: `${name} ${role}` };
      const program = startProgram(process.execPath, words, { cwd: shop, environment });
      processes.push({ name, output: program.output });
      running.push(program);
      const names = 'select application_name from pg_stat_activity';
      await expect.poll(() => column(names), patience).toContain(environment.PGAPPNAME);
    }
    await Promise.all(replaced.map(terminate));
  }

  try {
    // The week begins on the previous release.
    await setPassword('first-secret');
    const oldServer = await startServer(old);
    await deploy(old);
    const deadLetterTargetArn = 'arn:aws:sqs:us-east-1:000000000000:failed';
    const { QueueUrl: parcelsUrl = '' } = await oldServer.sqs.createQueue({
      QueueName: 'parcels',
      Attributes: { RedrivePolicy: JSON.stringify({ deadLetterTargetArn, maxReceiveCount: 3 }) },
    });
    const warehouse = new Warehouse(oldServer.sqs, new URL(parcelsUrl).pathname);
    onTestFinished(() => warehouse.stop());
    async function workGoesOn(): Promise<void> {
      const [mailCount, parcelCount] = [mails.delivered.length, warehouse.received.size];
      await expect.poll(() => mails.delivered.length, patience).toBeGreaterThan(mailCount + 10);
      await expect.poll(() => warehouse.received.size, patience).toBeGreaterThan(parcelCount + 30);
    }
    await workGoesOn();
    expect(await column('select version from trunkline.schema_version')).toEqual([
      previous.version,
    ]);

    // The upgrade replaces the server, and then the shop's library.
    const server = await startServer(current);
    warehouse.sqs = server.sqs;
    await workGoesOn();
    expect(await oldServer.kill('SIGTERM')).toBe(0);
    await deploy(current);
    await workGoesOn();
    expect((await fetch(`${server.url}/health`)).status).toBe(200);
    expect(warehouse.failures).toEqual([]);

    // A worker on Knex makes thumbnails, and one picture kills it every time.
    await column(`select trunkline.create_queue('failed-pictures')`);
    const { QueueUrl: picturesUrl } = await server.sqs.createQueue({
      QueueName: 'pictures',
      Attributes: {
        RedrivePolicy: JSON.stringify({
          deadLetterTargetArn: `${deadLetterTargetArn}-pictures`,
          maxReceiveCount: 3,
        }),
      },
    });
    const upload = (MessageBody: string) =>
      server.sqs.sendMessage({ QueueUrl: picturesUrl, MessageBody });
    const thumbnails = () => column('select name from thumbnails order by name');
    function startThumbnails(): Program {
      const options = { cwd: current.shop, environment: { DATABASE_URL_FILE } };
      const program = startProgram(process.execPath, ['thumbnails.mjs'], options);
      processes.push({ name: 'thumbnails', output: program.output });
      return program;
    }
    await upload('a');
    const { MessageId: hugeId } = await upload('huge');
    await upload('b');
    await upload('c');
    for (let crashes = 0; crashes < 3; crashes += 1) {
      const { child } = startThumbnails();
      await expect.poll(() => child.signalCode, patience).toBe('SIGKILL');
    }
    const thumbnailWorker = startThumbnails();
    const pictures = `select queue_name, body from trunkline.queue_messages where queue_name like '%pictures'`;
    await expect.poll(() => column(pictures), patience).toEqual(['failed-pictures', 'huge']);
    expect(await thumbnails()).toEqual(['a', 'b', 'c']);
    await expect.poll(thumbnailWorker.output).toMatch(new RegExp(`dead-lettered.*${hugeId}`));
    await column(`select trunkline.purge_queue('failed-pictures')`);

    // The disk is full, so the provider makes the database read-only. The sessions from that time stay open.
    await query(postgres.url, 'alter database shop set default_transaction_read_only = on');
    await query(
      postgres.url,
      `select pg_terminate_backend(pid) from pg_stat_activity where usename = 'shop'`,
    );
    await sleep(readOnlyMs);
    await expect.poll(thumbnailWorker.output, patience).toContain('failed for the queue pictures');
    expect(thumbnailWorker.output()).not.toContain('has recovered');
    await query(postgres.url, 'alter database shop reset default_transaction_read_only');
    await column(`select trunkline.send_message('pictures', 'd')`);
    await expect.poll(thumbnails, patience).toEqual(['a', 'b', 'c', 'd']);
    await workGoesOn();
    await terminate(thumbnailWorker);
    const earlierLines = new Set(readLog());

    // One mail always fails, and another outlasts every deploy.
    mails.hold(isCatalog);
    const { QueueUrl } = await server.sqs.getQueueUrl({ QueueName: 'mail' });
    for (const mail of [undeliverable, catalog]) {
      await server.sqs.sendMessage({ QueueUrl, MessageBody: JSON.stringify(mail) });
    }
    const deadLetters = `select body from trunkline.queue_messages where queue_name = 'failed'`;
    await expect.poll(() => column(deadLetters), patience).toHaveLength(1);

    async function deployDuringCatalog(): Promise<void> {
      const attempts = attemptsAt(catalog);
      await deploy(current);
      await expect.poll(() => attemptsAt(catalog), patience).toBe(attempts + 1);
      await workGoesOn();
    }
    await deployDuringCatalog();

    await setPassword('second-secret');
    await workGoesOn();

    // The restart ends every connection that had the old password. Handlers finish while the database is down.
    mails.hold(() => true);
    await expect.poll(() => mails.heldCount, patience).toBeGreaterThanOrEqual(8);
    await postgres.without(async () => {
      mails.hold(isCatalog);
      await sleep(outageMs);
    });
    await workGoesOn();

    await deployDuringCatalog();
    await deployDuringCatalog();

    // The shop closes, and the queues drain.
    const [worker, web] = running;
    mails.hold(() => false);
    warehouse.isSending = false;
    await terminate(requireDefined(web));
    const remaining = 'select queue_name from trunkline.queue_messages';
    await expect.poll(() => column(remaining), patience).toEqual(['failed']);
    await warehouse.stop();
    await terminate(requireDefined(worker));
    expect(await server.kill('SIGTERM')).toBe(0);

    const orders = await column('select id from orders order by id');
    expect(await column('select order_id from invoices order by order_id')).toEqual(orders);
    expect(mails.delivered.toSorted()).toEqual(
      [catalog.text, ...orders.map((id) => `Your invoice for order ${id}.`)].toSorted(),
    );
    expect(await column('select sum(paid_cents)::integer from customers')).toEqual(
      await column('select sum(cents)::integer from orders where is_paid'),
    );
    expect(await column(deadLetters)).toEqual([JSON.stringify(undeliverable)]);
    expect([attemptsAt(undeliverable), attemptsAt(catalog)]).toEqual([3, 4]);
    expect([...warehouse.acknowledged].filter((body) => !warehouse.received.has(body))).toEqual([]);
    expect(new Set(warehouse.failures)).toEqual(new Set([503]));

    const log = readLog();
    const linesWith = (pattern: RegExp) => log.filter((line) => pattern.test(line));
    // The server may also have reported the sessions that the provider ended.
    const laterLinesWith = (pattern: RegExp) =>
      linesWith(pattern).filter((line) => !earlierLines.has(line));
    expect(laterLinesWith(/^server: .*cannot be reached.*get 503/)).toHaveLength(1);
    expect(
      laterLinesWith(/^server: .*reachable again after \d+ s\. \d+ requests got 503/),
    ).toHaveLength(1);
    expect(linesWith(/^server: .*use the new login/)).toHaveLength(1);
    expect(linesWith(/^shop.* dead-lettered.*responded with 500/)).toHaveLength(1);
    expect(linesWith(/^shop.* interrupted by a stop/)).toHaveLength(3);
    expect(linesWith(/-secret/)).toEqual([]);
    expect(log.length).toBeLessThan(70);
  } finally {
    await annotate(`The log of the week:\n${readLog().join('\n')}`);
  }
});
