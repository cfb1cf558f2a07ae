import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { endsWithin } from '../../../core/timers.ts';

const cancelRequestCode = 80_877_102;
/** How long the server has to confirm a cancel request or a disconnect. */
const confirmationTimeoutMs = 500;
const leftoverTimeoutMs = 1_000;
const leftoverPollMs = 2;

/** What a `pg` client has beyond the members that applications use. */
interface Session {
  host?: unknown;
  port?: unknown;
  processID?: unknown;
  secretKey?: unknown;
  readyForQuery?: unknown;
  end?(): Promise<void>;
}

/**
 * Gives the statements that failed work has left running some time to end, inside the transaction that is about to be
 * rolled back. Canceling them rejects promises that nothing may await any more, which would end the process.
 */
export async function letStatementsEnd(client: object, mayWait: () => boolean): Promise<void> {
  const session: Session = client;
  const deadlineMs = performance.now() + leftoverTimeoutMs;
  // Unlike the client's 'drain' event, a timer cannot fire between two consecutive statements.
  while (session.readyForQuery === false && mayWait() && performance.now() < deadlineMs) {
    await sleep(leftoverPollMs);
  }
}

/**
 * Rolls back a client's transaction by closing its connection, and waits briefly for its locks to be released. After a
 * ROLLBACK, the client would run its queued and later statements outside the transaction. Never rejects.
 *
 * @param mayCancel whether a running statement is certain not to commit. Unless it is canceled, its backend does not
 * notice that the connection has closed.
 */
export async function closeClient(client: object, mayCancel: boolean): Promise<void> {
  const session: Session = client;
  const isBusy = (): boolean => mayCancel && session.readyForQuery !== true;
  // A pooler forwards a cancel request only while its client is connected.
  if (isBusy()) {
    await cancelStatement(session);
  }
  // The request may have arrived between two statements.
  const canceled = isBusy() && cancelStatement(session);
  const closed = Promise.resolve(session.end?.()).catch(() => {});
  await Promise.all([canceled, endsWithin(closed, confirmationTimeoutMs)]);
}

/** Sends a CancelRequest, on a best-effort basis. */
async function cancelStatement({ host, port, processID, secretKey }: Session): Promise<void> {
  if (typeof host !== 'string' || typeof processID !== 'number' || typeof secretKey !== 'number') {
    return;
  }
  const request = Buffer.alloc(16);
  for (const [index, field] of [
    request.length,
    cancelRequestCode,
    processID,
    secretKey,
  ].entries()) {
    request.writeInt32BE(field, index * 4);
  }
  const socket = host.startsWith('/')
    ? connect(`${host}/.s.PGSQL.${port}`)
    : connect(Number(port), host);
  socket.on('error', () => {});
  socket.setTimeout(4 * confirmationTimeoutMs, () => socket.destroy());
  socket.resume().write(request);
  await endsWithin(new Promise((resolve) => socket.once('close', resolve)), confirmationTimeoutMs);
}
