import { expect, it } from 'vitest';
import { startServerProcess, useCompiledServer } from '../../support/compiled-server.ts';
import { useDatabase } from '../../support/database.ts';
import { createQueue } from '../../support/plain-requests.ts';

const database = useDatabase();
const compiled = useCompiledServer();

// The bundler removes calls of built-in functions whose results are unused, even if they serve to throw.
it('refuses invalid UTF-8 after bundling', async () => {
  const { url } = await startServerProcess(compiled, { DATABASE_URL: database.url });
  const queueUrl = await createQueue(url, 'forms');
  const send = async (body: string) =>
    (await fetch(`${queueUrl}?Action=SendMessage&MessageBody=${body}`)).text();
  expect(await send('caf%E9')).toContain('MalformedInput');
  expect(await send('caf%EF%BF%BD')).toContain('MessageId');
});
