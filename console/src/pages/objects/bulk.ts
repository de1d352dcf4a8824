// Deleting, copying and moving many objects. Each acts on exactly the objects that were counted for the user.

import { copyObject } from "../../api/copy";
import { ApiError, hasStatus, isTransient, messageOf } from "../../api/errors";
import { type Entry, listHistory, listObjects, listVersions } from "../../api/listing";
import { abortIncomplete, type IncompleteUpload, listIncomplete } from "../../api/multipart";
import { DELETE_BATCH_MAX, deleteBatch, deleteObject, type Failure, fitsXml } from "../../api/objects";
import { protectionReader } from "../../api/protection";
import { canRename, renameObject } from "../../api/rename";
import { unchangedSince } from "../../api/versions";
import { forEachConcurrently } from "../../lib/concurrency";

export const OBJECTS_MAX = 100_000;
const LIST_PAGE = 1000;
const REQUESTS_AT_ONCE = 4;

export interface Plan {
  objects: Entry[];
  bytes: number;
  /** False if there are more than OBJECTS_MAX. */
  complete: boolean;
}

/** Receives the number of objects that were just handled, and those of them that failed. */
export type Report = (handled: number, failures: Failure[]) => void;

/** The objects in a selection and below its folders; with `versions`, every version and delete marker of them. */
export async function planFor(
  bucket: string,
  selection: Entry[],
  versions: boolean,
  signal: AbortSignal,
): Promise<Plan> {
  const objects: Entry[] = [];
  for (const entry of selection) {
    const recursive = entry.kind === "folder";
    if (!recursive && !versions) {
      if (entry.kind === "object") objects.push(entry);
      continue;
    }
    const list = versions ? (recursive ? listVersions : listHistory) : listObjects;
    let cursor: string | undefined;
    do {
      const page = await list({ bucket, prefix: entry.key, limit: LIST_PAGE, cursor, recursive, signal });
      objects.push(...page.entries);
      cursor = page.next;
    } while (cursor && objects.length <= OBJECTS_MAX);
    if (objects.length > OBJECTS_MAX) break;
  }
  const complete = objects.splice(OBJECTS_MAX).length === 0;
  return { objects, complete, bytes: objects.reduce((sum, object) => sum + object.bytes, 0) };
}

/** The delete markers that hide a version of a key in the selection or below its folders, about OBJECTS_MAX at most. */
export async function planUndelete(
  bucket: string,
  selection: Entry[],
  signal: AbortSignal,
): Promise<{ markers: Entry[]; complete: boolean }> {
  const markers: Entry[] = [];
  for (const { kind, key: prefix } of selection) {
    const recursive = kind === "folder";
    let onTop: Entry[] = []; // of the current key, until a version is found below them
    let cursor: string | undefined;
    do {
      const page = await (recursive ? listVersions : listHistory)({
        bucket,
        prefix,
        limit: LIST_PAGE,
        cursor,
        recursive,
        signal,
      });
      for (const entry of page.entries) {
        if (entry.latest) onTop = [];
        if (entry.kind === "object") for (const marker of onTop.splice(0)) markers.push(marker);
        else if (entry.latest || onTop.length > 0) onTop.push(entry);
      }
      cursor = page.next;
      if (cursor && markers.length >= OBJECTS_MAX) return { markers, complete: false };
    } while (cursor);
  }
  return { markers, complete: true };
}

/** The incomplete uploads of a bucket, at most OBJECTS_MAX. */
export async function incompleteUploadsOf(bucket: string, signal: AbortSignal): Promise<IncompleteUpload[]> {
  const uploads: IncompleteUpload[] = [];
  let cursor: string | undefined;
  do {
    const page = await listIncomplete(bucket, LIST_PAGE, cursor, signal);
    uploads.push(...page.uploads);
    cursor = page.next;
  } while (cursor && uploads.length < OBJECTS_MAX);
  return uploads;
}

/** An error that concerns one object is reported; one that would repeat for all others ends the operation. */
async function attempt(key: string, report: Report, work: () => Promise<void>): Promise<void> {
  try {
    await work();
    report(1, []);
  } catch (error) {
    const code = error instanceof ApiError ? error.code : "";
    if (isTransient(error) || hasStatus(error, 401) || code === "NoSuchBucket") throw error;
    report(1, [{ key, code, message: messageOf(error) }]);
  }
}

/** `confirm` runs before each request, and ends the operation by throwing. */
export async function deleteAll(
  bucket: string,
  objects: Entry[],
  report: Report,
  signal: AbortSignal,
  confirm?: () => Promise<void>,
): Promise<void> {
  // Oldest first: if this stops midway, no old version has become the current one.
  const ordered = objects
    .map((entry) => ({ key: entry.key, versionId: entry.versionId, ...unchangedSince(entry) }))
    .reverse();
  // A conditional delete fails for an object that is already gone.
  const reportRemaining: Report = (handled, failures) =>
    report(
      handled,
      failures.filter(({ code }) => code !== "NoSuchKey"),
    );
  const batched = ordered.filter(({ key }) => fitsXml(key));
  for (let at = 0; at < batched.length; at += DELETE_BATCH_MAX) {
    await confirm?.();
    signal.throwIfAborted();
    const batch = batched.slice(at, at + DELETE_BATCH_MAX);
    reportRemaining(batch.length, await deleteBatch(bucket, batch));
  }
  for (const { key, versionId, ...condition } of ordered.filter((object) => !fitsXml(object.key))) {
    await confirm?.();
    signal.throwIfAborted();
    await attempt(key, reportRemaining, () => deleteObject({ bucket, key, versionId }, condition));
  }
}

export async function abortAll(
  bucket: string,
  uploads: IncompleteUpload[],
  report: Report,
  signal: AbortSignal,
): Promise<void> {
  await forEachConcurrently(uploads, REQUESTS_AT_ONCE, async (upload) => {
    signal.throwIfAborted();
    await attempt(upload.key, report, () => abortIncomplete(bucket, upload));
  });
}

export interface CopyJob {
  bucket: string;
  objects: Entry[];
  targetBucket: string;
  targetKey: (key: string) => string;
  move: boolean;
  replace: boolean;
  /** Gives each copy the ACL, retention and legal hold of its source. */
  keepProtection: boolean;
}

export async function copyAll(job: CopyJob, report: Report, signal: AbortSignal): Promise<void> {
  const { bucket, objects, targetBucket, targetKey } = job;
  const sources = new Set(objects.map(({ key }) => key));
  if (bucket === targetBucket && objects.some(({ key }) => sources.has(targetKey(key)))) {
    throw new Error("The destination overlaps the source; choose another bucket or path.");
  }
  const protectionOf = job.keepProtection ? await protectionReader(bucket) : undefined;
  await forEachConcurrently(objects, REQUESTS_AT_ONCE, async ({ key, bytes, etag = "", storageClass }) => {
    signal.throwIfAborted();
    await attempt(key, report, async () => {
      const target = { bucket: targetBucket, key: targetKey(key) };
      const protection = (await protectionOf?.(key)) ?? {};
      // A rename keeps the class; anything else is a new object, which gets the default of its bucket.
      const isRename = job.move && targetBucket === bucket;
      const options = {
        replaces: job.replace ? undefined : null,
        protection,
        storageClass: isRename ? storageClass : undefined,
      };
      const isProtected = Object.keys(protection).length > 0;
      const explain = (error: unknown): never => {
        if (isProtected && (hasStatus(error, 400) || hasStatus(error, 403))) {
          throw new Error(`Cannot move it with its ACL, retention or legal hold: ${messageOf(error)}`);
        }
        if (!hasStatus(error, 412)) throw error;
        throw new Error(job.replace ? "The source has changed." : "The destination exists, or the source has changed.");
      };
      // Only a copy can set protection. It is also what remains until an upgrade is complete (501).
      if (isRename && !isProtected && canRename(key, target.key)) {
        const isRenamed = await renameObject({ bucket, key }, etag, target.key, job.replace).then(
          () => true,
          (error) => !hasStatus(error, 501) && explain(error),
        );
        if (isRenamed) return;
      }
      await copyObject({ bucket, key, bytes, etag }, target, options).catch(explain);
      // The condition keeps an object that was overwritten after it had been copied.
      if (job.move) await deleteObject({ bucket, key }, { etag });
    });
  });
}
