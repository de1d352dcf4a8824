// The daily usage of accounts and buckets (docs/reference/admin-api.json).
import { getPages, request } from "./http";
import { saveAs } from "./links";

export interface BillRow {
  /** null for the whole period. */
  day: string | null;
  account: string;
  number: string;
  /** null for the whole account. */
  bucket: string | null;
  /** By storage class, the mean over the days of the row. */
  stored_bytes: Record<string, number>;
  reads: number;
  writes: number;
  listings: number;
  bytes_in: number;
  bytes_out: number;
}

/** Days are YYYY-MM-DD in UTC. */
export interface Bill {
  from: string;
  to: string;
  rows: BillRow[];
  /** The stored bytes were not measured on these. */
  unsampled_days: string[];
}

export type BillQuery = {
  from: string;
  /** undefined: today. */
  to: string | undefined;
  account: string | undefined;
  bucket: string | undefined;
  by: "account" | "bucket";
  per: "period" | "day";
};

const KEEP_FILE_MS = 60_000;

export async function getBill(query: BillQuery, signal: AbortSignal): Promise<Bill> {
  const pages = await getPages<Bill>("admin/bill", query, signal);
  return {
    ...pages[0],
    rows: pages.flatMap(({ rows }) => rows),
    unsampled_days: [...new Set(pages.flatMap(({ unsampled_days }) => unsampled_days))].sort(),
  };
}

/** The request needs the session's header, so the file passes through the page. */
export async function downloadBill(query: BillQuery, fileName: string): Promise<void> {
  const response = await request("GET", "admin/bill", { query: { ...query, format: "csv" } });
  const url = URL.createObjectURL(await response.blob());
  saveAs(url, fileName);
  setTimeout(() => URL.revokeObjectURL(url), KEEP_FILE_MS);
}
