// Sends one file, in parallel parts if it is large. A later attempt continues after the parts that were stored.
import { ApiError, isTransient } from "../api/errors";
import { apiUrl, authorization, type Query } from "../api/http";
import { abortMultipart, completeMultipart, createMultipart, PARTS_MAX } from "../api/multipart";
import type { ObjectRef } from "../api/objects";
import { putBlob } from "../api/put-blob";
import { payloadHashHeader, targetQuery } from "../api/s3";
import { forEachConcurrently, Semaphore, sleep } from "../lib/concurrency";

const PART_BYTES_MIN = 8 * 2 ** 20;
/** Browsers open six connections to a host; two stay free for the pages. */
export const REQUESTS_MAX = 4;
const RETRY_DELAYS_MS = [500, 1000, 2000, 4000, 8000, 15_000, 15_000, 15_000];

/** Gives the condition of a write, just before each attempt at the request that stores the object. */
export type Condition = () => Promise<Record<string, string>>;

const connections = new Semaphore(REQUESTS_MAX);

export class Transfer {
  private readonly partBytes: number;
  private uploadId: string | undefined;
  /** By part index. */
  private readonly etags = new Map<number, string>();
  private readonly inFlightBytes = new Map<number, number>();
  private storedBytes = 0;
  private retrying = 0;

  constructor(
    readonly object: ObjectRef,
    readonly file: Blob,
    private readonly onChange: () => void,
  ) {
    this.partBytes = Math.max(PART_BYTES_MIN, Math.ceil(file.size / PARTS_MAX));
  }

  get sentBytes(): number {
    let sum = this.storedBytes;
    for (const bytes of this.inFlightBytes.values()) sum += bytes;
    return sum;
  }

  /** Whether a request has failed and waits for its next attempt. */
  get reconnecting(): boolean {
    return this.retrying > 0;
  }

  /** At most one call may be running. If `condition` fails, the parts are kept for a call with another. */
  async send(condition: Condition, signal: AbortSignal): Promise<void> {
    const type = { "Content-Type": this.file.type || "application/octet-stream" };
    if (this.file.size <= this.partBytes)
      return this.sendPart(0, {}, async () => ({ ...type, ...(await condition()) }), signal);

    // Not aborted by the signal: without the id in the response, the upload could not be discarded.
    this.uploadId ??= await this.retry(() => createMultipart(this.object, type), signal);
    const { uploadId } = this;
    const parts = Array.from({ length: Math.ceil(this.file.size / this.partBytes) }, (_, index) => index);
    try {
      await forEachConcurrently(
        parts.filter((index) => !this.etags.has(index)),
        REQUESTS_MAX,
        (index) => this.sendPart(index, { uploadId, partNumber: `${index + 1}` }, async () => ({}), signal),
      );
      signal.throwIfAborted();
      const etags = parts.map((index) => this.etags.get(index) as string);
      await this.retry(async () => completeMultipart(this.object, uploadId, etags, await condition()), signal);
      this.uploadId = undefined;
    } catch (error) {
      if (error instanceof ApiError && error.code === "NoSuchUpload") this.forget();
      throw error;
    }
  }

  /** Deletes the parts that the server has stored. */
  async discard(): Promise<void> {
    const { uploadId } = this;
    this.forget();
    if (uploadId) await abortMultipart(this.object, uploadId);
  }

  private forget(): void {
    this.uploadId = undefined;
    this.etags.clear();
    this.storedBytes = 0;
  }

  private async sendPart(index: number, query: Query, headers: Condition, signal: AbortSignal) {
    const body = this.file.slice(index * this.partBytes, (index + 1) * this.partBytes);
    const url = apiUrl("s3", { ...targetQuery(this.object), ...query });
    const onProgress = (bytes: number) => {
      this.inFlightBytes.set(index, bytes);
      this.onChange();
    };
    const attempt = async () => {
      signal.throwIfAborted();
      const all = { ...(await payloadHashHeader(body)), ...(await headers()), ...authorization() };
      return putBlob({ url, headers: all, body, signal, onProgress }).finally(() => this.inFlightBytes.delete(index));
    };
    this.etags.set(index, await this.retry(() => connections.run(attempt), signal));
    this.storedBytes += body.size;
    this.onChange();
  }

  /** Repeats a request after transient errors, for about a minute. */
  async retry<T>(request: () => Promise<T>, signal: AbortSignal): Promise<T> {
    for (const delay of RETRY_DELAYS_MS) {
      try {
        return await request();
      } catch (error) {
        if (!isTransient(error)) throw error;
      }
      this.retrying++;
      this.onChange();
      await sleep(delay, signal).finally(() => this.retrying--);
    }
    return request();
  }
}
