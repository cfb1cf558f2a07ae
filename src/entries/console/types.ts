export interface ConsoleUser {
  /** Recorded in `queue_events` with each change. */
  name: string;
  /** Whether the user may retry, cancel, pause, purge and so on. Every user may read all queues and messages. */
  mayChange: boolean;
}

type Verdict = ConsoleUser | undefined | null | false;

export interface ConsoleOptions<Request> {
  /** A connection string. Its role must own the schema, or have privileges on everything in it. */
  databaseUrl: string;
  /** The console's full path in the application, such as `/admin/jobs`, without any prefix that a proxy strips. */
  path: string;
  /**
   * The origin at which browsers reach the console, such as `http://intranet.example.com`. It is needed over plain HTTP
   * behind a proxy that replaces the `Host` header.
   */
  origin?: string | undefined;
  /**
   * Called for every request, with the first argument that the framework passes to a handler: its request, or Hono's
   * context. Without a user the response has the status 401, and after an error 500.
   *
   * @param response Fastify's reply, or the response of Express or `node:http`, on which to set cookies and headers
   */
  // biome-ignore lint/suspicious/noExplicitAny: each framework has its own type of response.
  authorize(request: Request, response?: any): Verdict | Promise<Verdict>;
}

export interface ConsoleHandler<Request> {
  /** Resolves to a `Response` unless it is given a response of Node.js or Fastify to write to. */
  // biome-ignore lint/suspicious/noExplicitAny: no other type satisfies the handler types of all frameworks.
  (request: Request, response?: any): Promise<any>;
  /** Closes the connections, which otherwise keep the process alive for a minute after the last request. */
  close(): Promise<void>;
}
