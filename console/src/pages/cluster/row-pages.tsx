// Pages of a list that is loaded as a whole.
import { useEffect, useState } from "preact/hooks";
import { formatCount } from "../../lib/format";
import { Pager, usePaging } from "../../ui/pager";

/** Returns to the first page when `view`, which stands for the filter and the order, changes. */
export function useRowPages<T>(all: T[], size: number, noun: string, view = "") {
  const [cursor, setCursor] = useState<string>();
  useEffect(() => setCursor(undefined), [view]);
  const start = Number(cursor) < all.length ? Number(cursor) : 0;
  const paging = usePaging(start > 0 ? cursor : undefined, setCursor);
  const end = Math.min(start + size, all.length);
  const summary = `${all.length > size ? `${start + 1}–${end} of ` : ""}${formatCount(all.length, noun)}`;
  return {
    rows: all.slice(start, end),
    pager: <Pager paging={paging} next={end < all.length ? `${end}` : undefined} summary={summary} />,
  };
}
