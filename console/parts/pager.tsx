import { useFilters } from '../addresses.ts';
import { formatCount } from '../format.ts';

/** Returns the offset of the page that the URL names. A page resets `page` whenever it changes a filter. */
export function useOffset(pageSize: number): number {
  const page = Number(useFilters().filters['page']);
  return Number.isSafeInteger(page) && page > 1 ? (page - 1) * pageSize : 0;
}

interface PagerProps {
  pageSize: number;
  /** The rows on this page. */
  count: number;
  hasMore: boolean;
  total?: number;
}

/** Shows nothing for a list that fits on one page. */
export function Pager({ pageSize, count, hasMore, total }: PagerProps) {
  const { setFilters } = useFilters();
  const offset = useOffset(pageSize);
  const page = offset / pageSize + 1;
  const open = (number: number) => setFilters({ page: number > 1 ? String(number) : undefined });
  if (page === 1 && !hasMore) {
    return null;
  }
  return (
    <div class="pager">
      <span class="muted" role="status">
        {count === 0 ? 'Past the end' : `${formatCount(offset + 1)}–${formatCount(offset + count)}`}
        {count > 0 && total !== undefined && ` of ${formatCount(total)}`}
      </span>
      <button type="button" disabled={page === 1} onClick={() => open(count === 0 ? 1 : page - 1)}>
        {count === 0 ? 'First page' : 'Previous'}
      </button>
      <button type="button" disabled={!hasMore} onClick={() => open(page + 1)}>
        Next
      </button>
    </div>
  );
}
