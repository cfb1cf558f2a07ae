/** The database cannot be used. The message says why and what to do. */
export class ConnectionError extends Error {
  override readonly name = 'ConnectionError';
}

/** Connection parameters under libpq's names. `host` and `port` are comma-separated lists. */
export type ConnectionParameters = Readonly<Partial<Record<string, string>>>;

const urlScheme = /^[a-z][\w+.-]*:\/\//i;
const tlsVersions = ['TLSv1', 'TLSv1.1', 'TLSv1.2', 'TLSv1.3'];

const allowedValues: Record<string, readonly string[]> = {
  sslmode: ['disable', 'allow', 'prefer', 'require', 'verify-ca', 'verify-full', 'no-verify'],
  sslnegotiation: ['postgres', 'direct'],
  ssl_min_protocol_version: tlsVersions,
  ssl_max_protocol_version: tlsVersions,
  channel_binding: ['disable', 'prefer', 'require'],
  gssencmode: ['disable', 'prefer'],
  target_session_attrs: ['any', 'read-write', 'read-only', 'primary', 'standby', 'prefer-standby'],
};

/** Ignoring these would skip a check or reach another server. Other unknown parameters are ignored, as in pg. */
const unsupported = {
  service: 'write out the host, user and database',
  sslcrldir: 'use sslcrl',
  requirepeer: 'remove it',
};

/**
 * Parses a URL or `keyword=value` pairs. pg's own parser accepts neither pairs nor several hosts.
 *
 * @throws {ConnectionError} whose message quotes nothing from the string, since any part may be a password
 */
export function parseConnectionString(text: string): ConnectionParameters {
  return validated(Object.fromEntries(entriesOf(text.trim()).filter(([, value]) => value)));
}

/** @throws {ConnectionError} */
export function validated(parameters: ConnectionParameters): ConnectionParameters {
  for (const [name, allowed] of Object.entries(allowedValues)) {
    const value = parameters[name];
    if (value !== undefined && !allowed.includes(value)) {
      throw new ConnectionError(`${name} must be one of ${allowed.join(', ')}`);
    }
  }
  for (const [name, advice] of Object.entries(unsupported)) {
    if (name in parameters) {
      throw new ConnectionError(`the connection parameter ${name} is not supported: ${advice}`);
    }
  }
  if (parameters.port?.split(',').some((port) => !/^\d*$/.test(port) || Number(port) > 65_535)) {
    throw new ConnectionError(
      'the port must be a number up to 65535, and special characters in a URL must be escaped (/ as %2F)',
    );
  }
  return parameters;
}

/** Returns why a setting is not a connection string, or undefined if it is one. */
export function connectionStringProblem(text: string): string | undefined {
  try {
    if (!/^postgres(ql)?:\/\/|(^|\s)(host|hostaddr|dbname|service)\s*=/.test(text)) {
      throw malformed();
    }
    parseConnectionString(text);
    return undefined;
  } catch (error) {
    if (error instanceof ConnectionError) {
      return error.message;
    }
    throw error;
  }
}

/** Adds a parameter unless the string already has it. */
export function withDefaultParameter(text: string, name: string, value: string): string {
  if (name in parseConnectionString(text)) {
    return text;
  }
  return urlScheme.test(text)
    ? `${text.trim()}${splitUrl(text).query === undefined ? '?' : '&'}${name}=${encodeURIComponent(value)}`
    : `${name}='${value.replace(/['\\]/g, '\\$&')}' ${text}`;
}

type Entry = [name: string, value: string | undefined];

function entriesOf(text: string): Entry[] {
  // The first two forms are pg's own, which callers of migrate() may use.
  if (text.startsWith('/')) {
    const [host, dbname] = text.split(' ');
    return Object.entries({ host, dbname });
  }
  if (text.startsWith('socket:')) {
    const url = Object.fromEntries(urlEntries(text.replace(/^socket:(\/\/)?/, '')));
    return Object.entries({ ...url, host: `/${url.dbname}`, dbname: url.db });
  }
  return urlScheme.test(text) ? urlEntries(text) : keywordEntries(text);
}

/** As in libpq, a password may contain an unescaped `#` or `?`. As in pg, it may contain `@`. */
function splitUrl(
  text: string,
): Record<'credentials' | 'hosts' | 'path', string> & { query: string | undefined } {
  const rest = text.replace(urlScheme, '');
  const [authority = ''] = rest.split(/\/|\?[a-z_]+=/, 1);
  const at = authority.lastIndexOf('@');
  const [location, query] = splitOnce(rest.slice(at + 1), '?');
  const [hosts, path = ''] = splitOnce(location, '/');
  return { credentials: rest.slice(0, Math.max(at, 0)), hosts, path, query };
}

function urlEntries(text: string): Entry[] {
  const { credentials, hosts, path, query } = splitUrl(text);
  const [user, password = ''] = splitOnce(credentials, ':');
  const addresses = hosts
    .split(',')
    .map((address) => /^\[(.+)\](?::(.*))?$/.exec(address)?.slice(1) ?? splitOnce(address, ':'));
  return [
    ['user', decode(user)],
    ['password', decode(password)],
    ['host', decode(addresses.map(([host]) => host).join())],
    ['port', addresses.map(([, port]) => port).join()],
    ['dbname', decode(path)],
    ...new URLSearchParams(query),
  ];
}

function keywordEntries(text: string): Entry[] {
  const pair = /([a-z_]+)\s*=\s*(?:'((?:\\.|[^'\\])*)'|(?!')((?:\\.|[^\s\\])*))\s*/gy;
  if (text.replace(pair, '') !== '') {
    throw malformed();
  }
  return [...text.matchAll(pair)].map(([, name = '', quoted, bare]) => [
    name,
    (quoted ?? bare)?.replace(/\\(.)/g, '$1'),
  ]);
}

/** A `%` that starts no escape stands for itself, as in pg. */
function decode(text: string): string {
  try {
    return text.replace(/(%[\da-f]{2})+/gi, (escapes) => decodeURIComponent(escapes));
  } catch {
    throw new ConnectionError('the URL has an invalid percent escape: write a literal % as %25');
  }
}

function splitOnce(text: string, separator: string): [string, string?] {
  const index = text.indexOf(separator);
  return index < 0 ? [text] : [text.slice(0, index), text.slice(index + 1)];
}

function malformed(): ConnectionError {
  return new ConnectionError(
    'the connection string must be a URL such as postgresql://user:password@host:5432/database, or pairs such as host=localhost dbname=app',
  );
}
