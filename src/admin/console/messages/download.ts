import { Readable } from 'node:stream';
import type { FastifyReply } from 'fastify';
import { holdResponse } from '../../../api/http/hold-response.ts';
import { budgets } from '../../../engine/byte-budget.ts';
import { waitForRoom } from '../../../engine/messages/receive-allowance.ts';
import { pageBytes } from '../../../postgres/stores/export-messages.ts';

/** All downloads together count as one queue. */
const holder = 'downloads';

/** Returns a stream of lines that holds one page at a time, and reads the next only when the server has room for it. */
export function toDownload(reply: FastifyReply, pages: AsyncIterator<string[]>): Readable {
  const download: Readable = Readable.from(slicesOfPages(), { objectMode: false });
  return download;

  async function* slicesOfPages(): AsyncGenerator<Buffer> {
    for (let page = await readPage(); page !== undefined; page = await readPage()) {
      try {
        yield* page.slices;
      } finally {
        page.release();
      }
    }
  }

  async function readPage(): Promise<ReturnType<typeof holdResponse> | undefined> {
    await waitForRoom(holder, () => !download.destroyed);
    if (download.destroyed) {
      return undefined;
    }
    budgets.responses.add(holder, pageBytes);
    try {
      const { done, value } = await pages.next();
      // Emptying the array frees the strings, which the paused iterator would keep.
      return done
        ? undefined
        : holdResponse(reply, holder, Buffer.from(`${value.splice(0).join('\n')}\n`));
    } finally {
      budgets.responses.add(holder, -pageBytes);
    }
  }
}
