/** Replaces http-server.ts in `trunkline-library`, which has no server. */
export function startHttpServer(): never {
  throw new TypeError(
    "The option `http` needs a server, which trunkline-library does not have. Install the full package for your tests, and import startTestDatabase from 'trunkline/testing'.",
  );
}
