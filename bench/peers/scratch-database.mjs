import pg from 'pg';

/** Runs the work on a new database beside that of DATABASE_URL, as a test file would, and drops it. */
export async function inScratchDatabase(work) {
  const name = `trunkline_bench_${process.pid}_scratch`;
  const client = new pg.Client(process.env.DATABASE_URL);
  await client.connect();
  await client.query(`create database ${name} template template0`);
  try {
    await work(Object.assign(new URL(process.env.DATABASE_URL), { pathname: name }).href);
  } finally {
    await client.query(`drop database ${name}`).finally(() => client.end());
  }
}
