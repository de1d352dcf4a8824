// Listings of objects and versions, a page at a time.
import { isDenied } from "./errors";
import { getJson, type Query } from "./http";
import { s3Xml } from "./s3";
import { children, text } from "./xml";

export interface Entry {
  /** "deleted" is a delete marker. */
  kind: "folder" | "object" | "deleted";
  key: string;
  bytes: number;
  modified?: Date;
  etag?: string;
  storageClass?: string;
  versionId?: string;
  latest?: boolean;
  /** Of a folder: all objects below it are deleted. */
  emptied?: boolean;
}

export const isDeleted = ({ kind, emptied }: Entry): boolean => kind === "deleted" || emptied === true;

export interface ListPage {
  entries: Entry[];
  /** The cursor of the next page; undefined on the last. */
  next: string | undefined;
}

export interface ListRequest {
  bucket: string;
  prefix: string;
  limit: number;
  cursor?: string | undefined;
  /** Lists the objects in subfolders instead of the folders. */
  recursive?: boolean;
  signal?: AbortSignal;
}

// Keys are requested URL-encoded, because XML cannot represent all of them.
const keyOf = (parent: Element, name: string) => decodeURIComponent(text(parent, name));

function list({ bucket, prefix, limit, recursive, signal }: ListRequest, query: Query): Promise<Element> {
  const common = { prefix, delimiter: recursive ? undefined : "/", "max-keys": `${limit}`, "encoding-type": "url" };
  return s3Xml("GET", { bucket }, { query: { ...query, ...common }, signal });
}

function entriesOf(page: Element): Entry[] {
  const folders = children(page, "CommonPrefixes").map(
    (one): Entry => ({ kind: "folder", key: keyOf(one, "Prefix"), bytes: 0 }),
  );
  const objects = [...page.children]
    .filter((one) => ["Contents", "Version", "DeleteMarker"].includes(one.localName))
    .map(
      (one): Entry => ({
        kind: one.localName === "DeleteMarker" ? "deleted" : "object",
        key: keyOf(one, "Key"),
        bytes: Number(text(one, "Size")),
        modified: new Date(text(one, "LastModified")),
        etag: text(one, "ETag"),
        storageClass: text(one, "StorageClass"),
        versionId: text(one, "VersionId") || undefined,
        latest: text(one, "IsLatest") !== "false",
      }),
    );
  return [...folders, ...objects];
}

export async function listObjects(request: ListRequest): Promise<ListPage> {
  const page = await list(request, { "list-type": "2", "continuation-token": request.cursor });
  return { entries: entriesOf(page), next: text(page, "NextContinuationToken") || undefined };
}

/** Every version and delete marker, newest first within a key. */
export async function listVersions(request: ListRequest): Promise<ListPage> {
  const markers = Object.fromEntries(new URLSearchParams(request.cursor));
  const page = await list(request, { ...markers, versions: "" });
  const next = new URLSearchParams({ "key-marker": keyOf(page, "NextKeyMarker") });
  if (text(page, "NextVersionIdMarker")) next.set("version-id-marker", text(page, "NextVersionIdMarker"));
  return { entries: entriesOf(page), next: text(page, "IsTruncated") === "true" ? next.toString() : undefined };
}

/** The order of listings, which is that of UTF-8 and so of code points. JavaScript's `<` compares UTF-16. */
function precedes(first: string, second: string): boolean {
  const [a = [], b = []] = [first, second].map((key) => [...key].map((one) => one.codePointAt(0) ?? 0));
  const at = a.findIndex((point, index) => point !== b[index]);
  return at < 0 ? a.length < b.length : (a[at] ?? 0) < (b[at] ?? -1);
}

/** Those of a page's folders, in order, that an ordinary listing of the same range lacks. */
async function findEmptied(request: ListRequest, folders: string[]): Promise<Set<string>> {
  const emptied = new Set(folders);
  let query: Query = { "start-after": request.cursor };
  for (const last = folders.at(-1); last !== undefined;) {
    const page = await list(request, { "list-type": "2", ...query });
    const keys = entriesOf(page).map(({ key }) => key);
    for (const key of keys) emptied.delete(key);
    query = { "continuation-token": text(page, "NextContinuationToken") };
    if (!query["continuation-token"] || keys.some((key) => !precedes(key, last))) break;
  }
  return emptied;
}

/** Like listObjects, with deleted objects too. Entries of existing objects name no version. */
export async function listWithDeleted(request: ListRequest): Promise<ListPage> {
  const page = await list(request, { versions: "", "key-marker": request.cursor });
  const listed = entriesOf(page).filter((entry) => entry.latest !== false);
  const folders = listed.filter(({ kind }) => kind === "folder").map(({ key }) => key);
  const emptied = await findEmptied(request, folders).catch((error) =>
    isDenied(error) ? new Set() : Promise.reject(error),
  );
  const entries = listed.map((entry) =>
    entry.kind === "object" ? { ...entry, versionId: undefined } : { ...entry, emptied: emptied.has(entry.key) },
  );
  // A cursor without a version skips the older versions of the last key.
  return { entries, next: text(page, "IsTruncated") === "true" ? keyOf(page, "NextKeyMarker") : undefined };
}

/** The versions of exactly one key. */
export async function listHistory(request: ListRequest): Promise<ListPage> {
  const page = await listVersions(request);
  const entries = page.entries.filter((entry) => entry.kind !== "folder" && entry.key === request.prefix);
  return { entries, next: entries.length === page.entries.length ? page.next : undefined };
}

/** The prefixes that the user's policies allow listing. */
export async function listablePrefixes(bucket: string, signal?: AbortSignal): Promise<string[]> {
  return (await getJson<{ prefixes: string[] }>("prefixes", { query: { bucket }, signal })).prefixes;
}
