import type { ClientBase, Connection, Submittable } from 'pg';

/** What a program relies on that runs a statement: types of what goes in, names and types of what comes out. */
export interface StatementDescription {
  parameters: string[];
  columns: Record<string, string>;
}

interface Column {
  name: string;
  dataTypeID: number;
}

interface Found {
  parameters: number[];
  columns: Column[];
}

/** Lets PostgreSQL parse a statement and describe it, without running it. */
class Description implements Submittable {
  readonly #text: string;
  readonly #resolve: (found: Found) => void;
  readonly #reject: (error: Error) => void;
  readonly #found: Found = { parameters: [], columns: [] };

  constructor(text: string, resolve: (found: Found) => void, reject: (error: Error) => void) {
    this.#text = text;
    this.#resolve = resolve;
    this.#reject = reject;
  }

  submit(connection: Connection): void {
    connection.once('parameterDescription', ({ dataTypeIDs }: { dataTypeIDs: number[] }) => {
      this.#found.parameters = dataTypeIDs;
    });
    connection.parse({ name: '', text: this.#text, types: [] }, true);
    connection.describe({ type: 'S', name: '' }, true);
    connection.sync();
  }

  handleRowDescription({ fields }: { fields: Column[] }): void {
    this.#found.columns = fields;
  }

  handleReadyForQuery(): void {
    this.#resolve(this.#found);
  }

  handleError(error: Error, connection: Connection): void {
    connection.removeAllListeners('parameterDescription');
    this.#reject(error);
  }
}

/** @throws the database's error for a statement that it cannot run */
export async function describeStatement(
  client: ClientBase,
  text: string,
): Promise<StatementDescription> {
  const { parameters, columns } = await new Promise<Found>((resolve, reject) => {
    client.query(new Description(text, resolve, reject));
  });
  const { rows } = await client.query<{ types: string[] }>(
    `select array(
      select format_type(type.id, null)
      from unnest($1::oid[]) with ordinality as type (id, position)
      order by type.position
    ) as types`,
    [[...parameters, ...columns.map(({ dataTypeID }) => dataTypeID)]],
  );
  const types = rows[0]?.types ?? [];
  return {
    parameters: types.slice(0, parameters.length),
    columns: Object.fromEntries(
      columns.map(({ name }, index) => [name, types[parameters.length + index] ?? '']),
    ),
  };
}

/** What is wrong with a statement on this database for a program that relies on the description. */
export async function findFault(
  client: ClientBase,
  text: string,
  expected: StatementDescription,
): Promise<string | undefined> {
  let found: StatementDescription;
  try {
    found = await describeStatement(client, text);
  } catch (error) {
    return `${text}: ${error instanceof Error ? error.message : error}`;
  }
  if (found.parameters.join() !== expected.parameters.join()) {
    return `${text}: takes (${found.parameters}), and took (${expected.parameters})`;
  }
  // Callers read columns by position, and a prepared statement fails when its result gains one.
  const [names, expectedNames] = [found, expected].map(({ columns }) =>
    Object.keys(columns).join(),
  );
  // Kysely does neither, so a table that only it reads whole may grow.
  const mayGrow = text.startsWith('select * from "trunkline".');
  if (names !== expectedNames && !mayGrow) {
    return `${text}: returns (${names}), and returned (${expectedNames})`;
  }
  const changed = Object.entries(expected.columns)
    .filter(([name, type]) => found.columns[name] !== type)
    .map(([name, type]) => `${name} was ${type} and is ${found.columns[name] ?? 'gone'}`);
  return changed.length > 0 ? `${text}: ${changed.join(', ')}` : undefined;
}
