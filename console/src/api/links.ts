// URLs that work without a session's header: for previews, downloads and other people.
import { hasStatus, isDenied } from "./errors";
import { postJson, request } from "./http";
import { headObject, type ObjectRef } from "./objects";
import { currentSession, s3Endpoint } from "./session";

export interface Link {
  /** Absolute. */
  url: string;
  expires_ms: number;
  via: "console" | "s3";
  signed_with: "session" | "key";
}

export interface LinkOptions {
  seconds?: number;
  content_type?: string;
  /** An S3 endpoint for a presigned URL; empty for a link through the console. */
  endpoint?: string;
}

export async function createLink(
  purpose: "preview" | "download" | "share" | "upload",
  { bucket, key, versionId }: ObjectRef,
  options: LinkOptions = {},
): Promise<Link> {
  const link = await postJson<Link>("links", { purpose, bucket, key, version_id: versionId, ...options });
  // A presigned URL is left alone: parsing it would resolve a `..` in its key.
  return link.via === "s3" ? link : { ...link, url: new URL(link.url, document.baseURI).href };
}

/** The URL without a signature, if anonymous clients can read the object; otherwise null. */
export async function findPublicUrl(object: ObjectRef, signal: AbortSignal): Promise<string | null> {
  const { bucket, key, versionId } = object;
  const order = { purpose: "share", bucket, key, version_id: versionId, endpoint: s3Endpoint(currentSession()) };
  const { url } = await postJson<{ url: string | null }>("public-url", order, { signal });
  // No policy opens an object with SSE-KMS to them.
  return url && (await headObject(object, signal)).encryption.algorithm !== "aws:kms" ? url : null;
}

/** Without a `name`, the response names the file. */
export function saveAs(url: string, name = ""): void {
  const anchor = document.createElement("a");
  anchor.href = url;
  anchor.download = name;
  anchor.click();
}

/** The browser streams the object to disk, so its size does not matter. */
export async function download(object: ObjectRef): Promise<void> {
  saveAs((await createLink("download", object)).url);
}

/**
 * Whether the ticket is certain not to be that of an upload link. A GET stores nothing: the server refuses a damaged
 * ticket with 403, and the method of an intact one with 405. Expiry shows only when a file is sent.
 */
export async function isBrokenUploadTicket(ticket: string, signal: AbortSignal): Promise<boolean> {
  try {
    await (await request("GET", "link", { query: { t: ticket }, signal })).body?.cancel();
    return true; // a share link
  } catch (error) {
    return isDenied(error) || hasStatus(error, 404);
  }
}
