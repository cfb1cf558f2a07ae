import { ConnectionError, type ConnectionParameters } from '../../config/connection-string.ts';
import { isDatabaseError } from '../statements/is-database-error.ts';

export function isTlsUnsupported(error: Error): boolean {
  return error.message === 'The server does not support SSL connections';
}

/** The server rejected an encrypted or unencrypted connection as such. Poolers say so with various SQLSTATEs. */
export function isTransportRejected(error: Error): boolean {
  return isDatabaseError(error) && error.code !== '3D000' && error.code !== '28P01'
    ? /pg_hba\.conf|\b(SSL|TLS)\b|sslmode/.test(error.message)
    : isTlsUnsupported(error);
}

/** Returns the cause and remedy of a failure that lies in the connection parameters; undefined for any other. */
export function adviceFor(error: Error, parameters: ConnectionParameters): string | undefined {
  const { message } = error;
  const { sslmode = '', sslrootcert } = parameters;
  const isTlsOptional = sslmode === 'allow' || sslmode === 'prefer';
  if (error instanceof ConnectionError) {
    return message;
  }
  if (isTlsUnsupported(error)) {
    return parameters.channel_binding === 'require'
      ? 'the server does not support TLS, which channel_binding=require needs'
      : `the server does not support TLS. Enable it there, or set sslmode=disable to connect without encryption`;
  }
  if (isTransportRejected(error)) {
    return sslmode === 'disable'
      ? `${message}. If the server requires TLS, replace sslmode=disable with sslmode=verify-full`
      : `${message}. Check that the server's access rules allow this address, user, database and sslmode`;
  }
  if (isDatabaseError(error)) {
    return message.includes('client certificate')
      ? `${message}. Add sslcert=/path/to/client.crt and sslkey=/path/to/client.key`
      : undefined;
  }
  if (message.includes('client password must be')) {
    return 'the server requires a password. Add it to the connection string, or set PGPASSWORD or PGPASSFILE';
  }
  const code = 'code' in error ? String(error.code) : '';
  const canRelax = sslrootcert !== 'system' && parameters.uselibpqcompat !== 'true';
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') {
    const relax =
      canRelax && sslmode !== 'verify-full'
        ? `, or add uselibpqcompat=true to skip this check, as psql does with sslmode=${sslmode}`
        : '';
    return `the server's certificate is for another host (${message}). Use a host name that it lists${relax}`;
  }
  if (/^ERR_(OSSL|SSL|TLS)_/.test(code)) {
    return `TLS failed (${message.trim()}). Check sslcert, sslkey, sslpassword and the TLS versions`;
  }
  if (/CERT|CRL|^UNABLE_TO_|^INVALID_(CA|PURPOSE)$/.test(code)) {
    const remedy = /EXPIRED|NOT_YET_VALID|REVOKED/.test(code)
      ? 'Renew it'
      : `${sslrootcert === undefined ? 'Add' : 'Use'} sslrootcert=/path/to/ca.pem with the authority that signed it`;
    const relax =
      canRelax && (isTlsOptional || (sslmode === 'require' && sslrootcert === undefined))
        ? `, or add uselibpqcompat=true to skip verification, as psql does with sslmode=${sslmode}`
        : '';
    return `the server's certificate is not trusted (${message}). ${remedy}${relax}`;
  }
  return undefined;
}
