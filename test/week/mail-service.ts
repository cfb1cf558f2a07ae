import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';

export interface Mail {
  to: string;
  text: string;
}

/** The service that the shop posts its mails to. The test decides how long each of the shop's handlers waits for it. */
export class MailService {
  url = '';
  /** The texts of all requests, and of those that succeeded. */
  readonly attempted: string[] = [];
  readonly delivered: string[] = [];
  readonly #held = new Map<ServerResponse, Mail>();
  readonly #rejectedAddress: string;
  #isHeld: (mail: Mail) => boolean = () => false;

  constructor(rejectedAddress: string) {
    this.#rejectedAddress = rejectedAddress;
  }

  get heldCount(): number {
    return this.#held.size;
  }

  async start(): Promise<void> {
    const server = createServer(async (request, response) => {
      const mail = (await json(request)) as Mail;
      this.attempted.push(mail.text);
      this.#held.set(response, mail);
      response.once('close', () => this.#held.delete(response));
      this.hold(this.#isHeld);
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => {
      server.close().closeAllConnections();
    });
    this.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  }

  /** From now on, keeps these mails waiting and responds to all others. */
  hold(isHeld: (mail: Mail) => boolean): void {
    this.#isHeld = isHeld;
    for (const [response, mail] of this.#held) {
      if (!isHeld(mail)) {
        const isAccepted = mail.to !== this.#rejectedAddress;
        this.#held.delete(response);
        response.writeHead(isAccepted ? 200 : 500, { connection: 'close' }).end();
        if (isAccepted) {
          this.delivered.push(mail.text);
        }
      }
    }
  }
}
