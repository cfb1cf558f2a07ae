import type { RefObject } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';

/** Rows above and below the screen that are rendered, too, so that scrolling shows no gaps. */
const spareRows = 12;

/** A list of up to this many rows is rendered whole, so that the browser's own find reaches every row. */
const maxWhole = 300;

interface Rows {
  /** For the element that holds the rows. */
  container: RefObject<HTMLTableSectionElement | null>;
  first: number;
  /** The first one behind those that are rendered. */
  end: number;
}

/** Which rows of a long table are on the screen. All have the same height. */
export function useVirtualRows(count: number, rowHeight: number): Rows {
  const container = useRef<HTMLTableSectionElement>(null);
  const [range, setRange] = useState({ first: 0, end: 60 });
  const isWhole = count <= maxWhole;
  useLayoutEffect(() => {
    if (isWhole) {
      return;
    }
    const update = () => {
      const top = container.current?.getBoundingClientRect().top ?? 0;
      const first = Math.max(0, Math.floor(-top / rowHeight) - spareRows);
      const end = Math.max(0, Math.ceil((innerHeight - top) / rowHeight) + spareRows);
      setRange((before) =>
        before.first === first && before.end === end ? before : { first, end },
      );
    };
    update();
    addEventListener('scroll', update, { passive: true });
    addEventListener('resize', update);
    // Sections above the table come and go without any scrolling.
    const observer = new ResizeObserver(() => requestAnimationFrame(update));
    observer.observe(document.body);
    return () => {
      observer.disconnect();
      removeEventListener('scroll', update);
      removeEventListener('resize', update);
    };
  }, [rowHeight, isWhole]);
  if (isWhole) {
    return { container, first: 0, end: count };
  }
  const first = Math.min(range.first, Math.max(0, count - 1));
  return { container, first, end: Math.min(range.end, count) };
}
