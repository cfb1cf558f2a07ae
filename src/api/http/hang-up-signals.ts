import { setMaxListeners } from 'node:events';
import type { Socket } from 'node:net';

/** Signals that clients have hung up: one for each connection, with one listener for all of its requests. */
export class HangUpSignals {
  readonly #signals = new WeakMap<Socket, AbortSignal>();

  /**
   * Returns a signal that aborts when the connection closes. The response gets no close event while it waits behind
   * earlier responses of the connection.
   */
  of(socket: Socket): AbortSignal {
    let signal = this.#signals.get(socket);
    if (signal === undefined) {
      const controller = new AbortController();
      if (socket.destroyed) {
        controller.abort();
      }
      socket.once('close', () => controller.abort());
      signal = controller.signal;
      // Any number of polls of the connection may wait at once, and each listens.
      setMaxListeners(0, signal);
      this.#signals.set(socket, signal);
    }
    return signal;
  }
}
