// Listings of objects and versions, a page at a time.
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
}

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

/** Like listObjects, with deleted objects too. Entries of existing objects name no version. */
export async function listWithDeleted(request: ListRequest): Promise<ListPage> {
  const page = await list(request, { versions: "", "key-marker": request.cursor });
  const entries = entriesOf(page)
    .filter((entry) => entry.latest !== false)
    .map((entry) => (entry.kind === "object" ? { ...entry, versionId: undefined } : entry));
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
