import { hash } from 'node:crypto';
import { Readable } from 'node:stream';
import type { MountedRequest, MountedResponse } from '../frameworks.ts';

export interface Refusal {
  status: number;
  code: string;
  title: string;
  message: string;
}

export const signedOut: Refusal = {
  status: 401,
  code: 'SignedOut',
  title: 'You are not signed in',
  message: 'Sign in as a user who may see the console, and reload this page.',
};

export const internalFailure: Refusal = {
  status: 500,
  code: 'InternalFailure',
  title: 'The console could not answer',
  message: "The application's log has the details.",
};

/** The style is inline, because the console's files would be refused too. */
const style =
  'body { max-width: 32rem; margin: 20vh auto 0; padding: 0 1.5rem; font: 1rem/1.5 system-ui, sans-serif } h1 { font-size: 1.5rem }';

const headers: Record<string, string> = {
  'cache-control': 'no-store',
  'content-security-policy': `default-src 'self'; style-src 'sha256-${hash('sha256', style, 'base64')}'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; object-src 'none'`,
  'referrer-policy': 'same-origin',
  'x-content-type-options': 'nosniff',
  'x-frame-options': 'DENY',
};

/** Returns a page to a browser that asks for one, and JSON to other clients and for every route of the API. */
export function refuse(request: MountedRequest, prefix: string, refusal: Refusal): MountedResponse {
  const { status, code, message } = refusal;
  const isPage =
    request.header('accept')?.includes('text/html') && !request.url.startsWith(`${prefix}/api/`);
  const [type, text] = isPage
    ? ['text/html', writePage(refusal)]
    : ['application/json', JSON.stringify({ code, message })];
  return {
    status,
    headers: { ...headers, 'content-type': `${type}; charset=utf-8` },
    body: Readable.from([Buffer.from(text)]),
  };
}

function writePage({ title, message }: Refusal): string {
  return `<!doctype html>
<html lang="en">
  <head>
    <meta charset="utf-8">
    <meta name="viewport" content="width=device-width, initial-scale=1">
    <meta name="color-scheme" content="light dark">
    <title>${title} · Trunkline</title>
    <style>${style}</style>
  </head>
  <body>
    <main>
      <h1>${title}</h1>
      <p>${message}</p>
      <p><a href="">Reload</a></p>
    </main>
  </body>
</html>
`;
}
