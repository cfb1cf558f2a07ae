import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { generate } from 'selfsigned';
import { onTestFinished } from 'vitest';
import type { CertificateFiles } from '../../src/config/config.ts';

export interface TestCertificate {
  cert: string;
  private: string;
}

/** A certificate for the name and for 127.0.0.1, which signs itself. */
export async function createCertificate(name = 'localhost'): Promise<TestCertificate> {
  return await generate([{ name: 'commonName', value: name }], {
    algorithm: 'sha256',
    extensions: [
      {
        name: 'subjectAltName',
        altNames: [
          { type: 2, value: name },
          { type: 7, ip: '127.0.0.1' },
        ],
      },
    ],
  });
}

/** Writes a certificate and its key to files that are removed after the test. */
export async function writeCertificate({
  cert,
  private: key,
}: TestCertificate): Promise<CertificateFiles & { directory: string }> {
  const directory = await mkdtemp(join(tmpdir(), 'trunkline-certificate-'));
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  const files = { certFile: join(directory, 'tls.crt'), keyFile: join(directory, 'tls.key') };
  await writeFile(files.certFile, cert);
  await writeFile(files.keyFile, key);
  return { ...files, directory };
}
