import { setTimeout as sleep } from 'node:timers/promises';
import { limits } from '../../sqs/limits.ts';
import { budgets, smallBodyBytes } from '../byte-budget.ts';
import type { ReceiveRequest } from './message-statements.ts';

const { responses } = budgets;

/** XML escapes a character of a message with up to six bytes, and JSON with up to two. */
const xmlWeight = 3;

/** Under a raised size limit, one statement would otherwise take all the room, however small its messages are. */
const maxReservedBytes = 80 * 1024 * 1024;

const roomCheckMs = 50;

/** Reserves memory for the messages of one receive statement. */
export class ReceiveAllowance {
  readonly #holder: string;
  readonly #requests: readonly ReceiveRequest[];
  readonly #largestMessageBytes: number;
  #reservedBytes = 0;

  constructor(holder: string, requests: readonly ReceiveRequest[], largestMessageBytes: number) {
    this.#holder = holder;
    this.#requests = requests;
    this.#largestMessageBytes = largestMessageBytes;
  }

  /** Returns how many bytes the statement may deliver, or null if it cannot exceed them and need not measure. */
  reserve(): number | null {
    this.release();
    const wanted = this.#requests.reduce((sum, { limit }) => sum + limit, 0);
    const possibleBytes = wanted * this.#largestMessageBytes;
    const isAlone = responses.isEmpty && this.#requests.length === 1;
    const allowedBytes = isAlone ? possibleBytes : Math.min(possibleBytes, this.#share());
    const weight = this.#requests.some(({ isXml }) => isXml) ? xmlWeight : 1;
    this.#reservedBytes = Math.min(allowedBytes * weight, maxReservedBytes);
    responses.reserve(this.#reservedBytes);
    return allowedBytes < possibleBytes ? allowedBytes : null;
  }

  release(): void {
    responses.reserve(-this.#reservedBytes);
    this.#reservedBytes = 0;
  }

  #share(): number {
    if (!responses.isShort) {
      return limits.receiveMaxMessages.maximum * limits.messageSizeBytes;
    }
    return responses.hasRoom(this.#holder) ? this.#largestMessageBytes : smallBodyBytes;
  }
}

/** Waits until a holder may have another large response, or no longer wants one. */
export async function waitForRoom(holder: string, isWanted: () => boolean): Promise<void> {
  while (!responses.hasRoom(holder) && isWanted()) {
    await sleep(roomCheckMs);
  }
}
