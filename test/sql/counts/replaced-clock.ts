import type { Connection } from '../../support/sessions.ts';

/** Makes every PL/pgSQL function of Trunkline read the time from a function with this body. */
export async function replaceClock(connection: Connection, body: string): Promise<void> {
  const { rows } = await connection.query<{ definition: string }>(
    `select regexp_replace(
      pg_get_functiondef(oid), '(pg_catalog[.])?clock_timestamp', 'public.test_clock', 'g'
    ) as definition
    from pg_proc
    where pronamespace = 'trunkline'::regnamespace and prosrc like '%clock_timestamp%'`,
  );
  await connection.query(
    `create function public.test_clock() returns timestamptz language plpgsql set jit = off as $$ ${body} $$;
    ${rows.map(({ definition }) => definition).join(';')}`,
  );
}
