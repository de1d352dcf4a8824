// Requests to the console's routes. URLs are relative to the page, so a proxy can mount it anywhere.
import { connectionError, parseError } from "./errors";
import { endSession, session } from "./session";

export type Query = Record<string, string | undefined>;

export interface RequestOptions {
  query?: Query;
  headers?: Record<string, string>;
  body?: string;
  signal?: AbortSignal | undefined;
  /** Lets the request outlive the page. */
  keepalive?: boolean;
}

export function apiUrl(path: string, query: Query = {}): string {
  const parameters = Object.entries(query)
    .flatMap(([name, value]) => (value === undefined ? [] : [`${name}=${encodeURIComponent(value)}`]))
    .join("&");
  return `api/${path}${parameters && `?${parameters}`}`;
}

export function authorization(): Record<string, string> {
  return session.value ? { Authorization: `Bearer ${session.value.token}` } : {};
}

/** Ends the session if the server rejected its token. `sent` are the headers of the request. */
export function checkSession(status: number, sent: Record<string, string>): void {
  if (status === 401 && session.value && sent.Authorization === authorization().Authorization) endSession("expired");
}

/** Throws an ApiError unless the status is 2xx. */
export async function request(method: string, path: string, options: RequestOptions = {}): Promise<Response> {
  const { query, ...init } = options;
  const headers = { ...authorization(), ...init.headers };
  // Constructed first, because an invalid header name is not a connection error.
  const outgoing = new Request(apiUrl(path, query), { ...init, method, headers, cache: "no-store" });
  const response = await fetch(outgoing).catch(lostConnection);
  if (response.ok) return response;
  checkSession(response.status, headers);
  throw parseError(response.status, response.headers.get("Content-Type"), await readText(response));
}

function lostConnection(error: unknown): never {
  throw error instanceof TypeError ? connectionError() : error;
}

export const readText = (response: Response): Promise<string> => response.text().catch(lostConnection);

export async function getJson<T>(path: string, options?: RequestOptions): Promise<T> {
  return JSON.parse(await readText(await request("GET", path, options)));
}

/** Every page of a route that takes `after` and returns `next`. */
export async function getPages<T>(path: string, query: Query, signal?: AbortSignal): Promise<[T, ...T[]]> {
  const get = (after?: string) => getJson<T & { next?: string | null }>(path, { query: { ...query, after }, signal });
  let page = await get(query.after);
  const pages: [T, ...T[]] = [page];
  while (page.next) {
    page = await get(page.next);
    pages.push(page);
  }
  return pages;
}

export async function postJson<T>(path: string, value?: unknown, options?: RequestOptions): Promise<T> {
  const content =
    value === undefined ? {} : { body: JSON.stringify(value), headers: { "Content-Type": "application/json" } };
  return JSON.parse(await readText(await request("POST", path, { ...options, ...content })));
}
