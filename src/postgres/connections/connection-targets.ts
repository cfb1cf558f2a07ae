import { existsSync } from 'node:fs';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { type ConnectionOptions, rootCertificates, type SecureVersion } from 'node:tls';
import {
  ConnectionError,
  type ConnectionParameters,
  validated,
} from '../../config/connection-string.ts';
import { readAsciiFile } from '../../config/input/text.ts';

/** A server to try, and the transports to try it with, in order. False is an unencrypted connection. */
export interface Target {
  host: string;
  port: number;
  transports: (ConnectionOptions | false)[];
}

/** pg reads the variables for user, password, database, options and application name itself. */
const variables = {
  host: 'PGHOST',
  port: 'PGPORT',
  sslmode: 'PGSSLMODE',
  sslrootcert: 'PGSSLROOTCERT',
  sslcert: 'PGSSLCERT',
  sslkey: 'PGSSLKEY',
  sslcrl: 'PGSSLCRL',
  sslnegotiation: 'PGSSLNEGOTIATION',
  channel_binding: 'PGCHANNELBINDING',
  require_auth: 'PGREQUIREAUTH',
  target_session_attrs: 'PGTARGETSESSIONATTRS',
};

/** Fills in what the string leaves out from libpq's environment variables. */
export function withEnvironment(given: ConnectionParameters): ConnectionParameters {
  const inherited = Object.fromEntries(
    Object.entries(variables).map(([name, variable]) => [name, process.env[variable] || undefined]),
  );
  if (given.sslmode === 'disable') {
    // A variable meant for another server must not lock us out of the embedded one.
    inherited.channel_binding = undefined;
  }
  // PGSSLMODE=allow has never turned on verification, unlike sslmode=allow.
  const inheritedMode = inherited.sslmode === 'allow' ? undefined : inherited.sslmode;
  return validated({
    ...inherited,
    ...given,
    sslmode: given.sslmode ?? impliedMode(given) ?? inheritedMode,
  });
}

/** The mode that pg derives from other parameters. */
function impliedMode({
  ssl,
  sslrootcert,
  sslcert,
  sslkey,
  sslnegotiation,
}: ConnectionParameters): string | undefined {
  if (sslrootcert || sslcert || sslkey) {
    return 'verify-full';
  }
  if (ssl === '0' || ssl === 'false') {
    return 'disable';
  }
  if (ssl === 'no-verify') {
    return ssl;
  }
  return ssl || sslnegotiation === 'direct' ? 'verify-full' : undefined;
}

/**
 * Reads certificate files on every call, so that new connections pick up renewed ones.
 *
 * @throws {ConnectionError}
 */
export function targetsOf(parameters: ConnectionParameters): Target[] {
  const ports = (parameters.port ?? '').split(',').map((port) => Number(port || 5432));
  const addresses = parameters.hostaddr?.split(',');
  const names = parameters.host?.split(',') ?? addresses ?? defaultHosts(parameters);
  if (ports.length > 1 && ports.length !== names.length) {
    throw new ConnectionError('give one port for all hosts, or one for each');
  }
  return names.map((name, index) => {
    const host = addresses?.[index] || name || 'localhost';
    return {
      host,
      port: ports[index] ?? ports[0] ?? 5432,
      transports: transportsOf(parameters, host, name || host),
    };
  });
}

/** pg defaults to localhost, libpq to a socket whose directory depends on its build. */
function defaultHosts({ port = '5432', sslmode = 'disable' }: ConnectionParameters): string[] {
  const directory = process.platform === 'linux' ? '/var/run/postgresql' : '/tmp';
  return sslmode === 'disable' && existsSync(join(directory, `.s.PGSQL.${port}`))
    ? ['localhost', directory]
    : ['localhost'];
}

function transportsOf(
  parameters: ConnectionParameters,
  host: string,
  name: string,
): Target['transports'] {
  if (host.startsWith('/') || parameters.sslmode === 'disable') {
    return [false];
  }
  const tls: ConnectionOptions = {
    host: name,
    servername: isIP(name) ? undefined : name,
    cert: readParameterFile(parameters, 'sslcert', 'postgresql.crt'),
    key: readParameterFile(parameters, 'sslkey', 'postgresql.key'),
    passphrase: parameters.sslpassword,
    minVersion: parameters.ssl_min_protocol_version as SecureVersion | undefined,
    maxVersion: parameters.ssl_max_protocol_version as SecureVersion | undefined,
  };
  const unverified = { ...tls, rejectUnauthorized: false };
  const mode = effectiveMode(parameters, host);
  if (mode === 'no-verify') {
    return [unverified];
  }
  if (mode === 'allow' || mode === 'prefer') {
    if (parameters.channel_binding === 'require') {
      return [unverified];
    }
    return mode === 'allow' ? [false, unverified] : [unverified, false];
  }
  const ca =
    parameters.sslrootcert === 'system'
      ? systemCertificates()
      : readParameterFile(parameters, 'sslrootcert', 'root.crt');
  const verified = { ...tls, ca, crl: readParameterFile(parameters, 'sslcrl', 'root.crl') };
  if (mode === 'verify-full') {
    return [verified];
  }
  if (ca !== undefined) {
    return [{ ...verified, checkServerIdentity: () => undefined }];
  }
  if (mode === 'verify-ca') {
    throw new ConnectionError(
      'sslmode=verify-ca needs a certificate authority. Add sslrootcert=/path/to/ca.pem',
    );
  }
  return [unverified];
}

/** Returns the mode in libpq's sense. In pg, and so in 0.1.0, every mode that enables TLS verifies in full. */
function effectiveMode(
  { sslmode, sslrootcert, uselibpqcompat }: ConnectionParameters,
  host: string,
): string {
  if (sslrootcert === 'system' && sslmode !== 'no-verify') {
    // Anyone can get a certificate from a public authority, so the host name always counts.
    return 'verify-full';
  }
  if (sslmode === undefined) {
    // Encryption costs processor time, and on loopback protects nothing.
    return /^(localhost|127(\.\d+){3}|::1)$/.test(host) ? 'allow' : 'prefer';
  }
  return sslmode === 'no-verify' || uselibpqcompat === 'true' ? sslmode : 'verify-full';
}

/** Reads the file that a parameter names, or else libpq's default file if there is one. */
function readParameterFile(
  parameters: ConnectionParameters,
  name: string,
  defaultFile: string,
): string | undefined {
  const path = parameters[name];
  if (path === undefined) {
    return readOptionalFile(process.env.HOME && join(process.env.HOME, '.postgresql', defaultFile));
  }
  if (path.includes('-----')) {
    // A key pasted in place of its path must not reach the log.
    throw new ConnectionError(`${name} must be the path of a file, not its contents`);
  }
  let content: string;
  try {
    content = readAsciiFile(path);
  } catch (error) {
    throw new ConnectionError(`the ${name} file ${error instanceof Error ? error.message : error}`);
  }
  if (!content.includes('-----BEGIN')) {
    throw new ConnectionError(`the ${name} file ${path} is not in PEM format`);
  }
  return content;
}

function readOptionalFile(path: string | undefined): string | undefined {
  try {
    return (path && existsSync(path) && readAsciiFile(path)) || undefined;
  } catch {
    return undefined;
  }
}

/** Of Debian, Red Hat, and Alpine or macOS. `getCACertificates` would not notice a renewed file. */
const systemBundles = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/ssl/cert.pem',
];

function systemCertificates(): string[] {
  const bundle = readOptionalFile(process.env.SSL_CERT_FILE || systemBundles.find(existsSync));
  const extra = readOptionalFile(process.env.NODE_EXTRA_CA_CERTS);
  return [...(bundle ? [bundle] : rootCertificates), ...(extra ? [extra] : [])];
}
