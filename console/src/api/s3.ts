// S3 operations through the console's origin. The server signs them with the session's temporary credentials.
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, utf8ToBytes } from "@noble/hashes/utils.js";
import { type ApiError, hasStatus, parseError } from "./errors";
import { type Query, type RequestOptions, readText, request } from "./http";
import { currentSession } from "./session";
import { parseXml } from "./xml";

export interface Target {
  bucket?: string;
  key?: string;
  versionId?: string | undefined;
}

const HASH_CHUNK_BYTES = 1 << 20;

export const targetQuery = ({ bucket, key, versionId }: Target): Query => ({ bucket, key, versionId });

/** The header that a server with --refuse-unsigned-payload needs. crypto.subtle does not exist over plain HTTP. */
export async function payloadHashHeader(body: Blob): Promise<Record<string, string>> {
  if (!currentSession().needs_payload_hash) return {};
  const hash = sha256.create();
  for (let offset = 0; offset < body.size; offset += HASH_CHUNK_BYTES) {
    hash.update(new Uint8Array(await body.slice(offset, offset + HASH_CHUNK_BYTES).arrayBuffer()));
  }
  return { "x-amz-content-sha256": bytesToHex(hash.digest()) };
}

export function checksumHeader(body: string): Record<string, string> {
  return { "x-amz-checksum-sha256": btoa(String.fromCharCode(...sha256(utf8ToBytes(body)))) };
}

export async function s3(method: string, target: Target, options: RequestOptions = {}): Promise<Response> {
  const hash = options.body === undefined ? {} : await payloadHashHeader(new Blob([options.body]));
  const query = { ...targetQuery(target), ...options.query };
  return request(method, "s3", { ...options, query, headers: { ...hash, ...options.headers } });
}

export async function s3Xml(method: string, target: Target, options?: RequestOptions): Promise<Element> {
  const body = await readText(await s3(method, target, options));
  const root = parseXml(body);
  // Copies and completions can fail after their status 200 was sent.
  if (root.localName === "Error") throw parseError(500, "application/xml", body);
  return root;
}

/** Reads a subresource such as `cors`; undefined if it is not configured. */
export async function getSetting(target: Target, name: string, signal?: AbortSignal): Promise<string | undefined> {
  try {
    return await readText(await s3("GET", target, { query: { [name]: "" }, signal }));
  } catch (error) {
    if (hasStatus(error, 404) && !/^NoSuch(Bucket|Key|Version)$/.test((error as ApiError).code)) return undefined;
    throw error;
  }
}

export async function getXmlSetting(target: Target, name: string, signal?: AbortSignal): Promise<Element | undefined> {
  const body = await getSetting(target, name, signal);
  return body ? parseXml(body) : undefined;
}

/** Replaces a subresource, or deletes it if `body` is undefined. */
export async function putSetting(target: Target, name: string, body: string | undefined, headers = {}): Promise<void> {
  await s3(body === undefined ? "DELETE" : "PUT", target, { query: { [name]: "" }, body, headers });
}
