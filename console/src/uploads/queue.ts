// The uploads of this tab. They continue while the user moves between pages.
import { currentVersioning } from "../api/buckets";
import { hasStatus, isDenied, isTransient } from "../api/errors";
import { headObject, isConflict, writeCondition } from "../api/objects";
import { session } from "../api/session";
import { Store } from "../lib/store";
import { toastError } from "../ui/toast";
import { REQUESTS_MAX, Transfer } from "./transfer";

/** "exists": the key is taken, and the user has to decide whether to replace the object. */
export type UploadState = "queued" | "running" | "paused" | "exists" | "failed" | "done" | "canceled";

export interface Upload {
  readonly id: number;
  readonly transfer: Transfer;
  state: UploadState;
  /**
   * What it may replace: nothing, the object with this ETag, anything, or anything while the bucket keeps versions.
   * In state "exists": if the user agrees.
   */
  replaces: "nothing" | { etag: string } | "anything" | "versioned";
  /** Whether the key has been looked at before sending. */
  checked: boolean;
  error?: unknown;
  /** Set until the current attempt has ended, which is some time after it was aborted. */
  attempt?: AbortController | undefined;
}

export interface PickedFile {
  /** Relative to the destination folder. It ends in a slash for an empty folder. */
  path: string;
  file: Blob;
}

const REDRAW_MS = 200;
const CONFLICTS_MAX = 3;

/** Its items change in place; subscribers hear of that at most every REDRAW_MS. */
export const uploads = new Store<Upload[]>([]);
/** Counts finished uploads, so that listings can reload. */
export const completedUploads = new Store(0);

let lastId = 0;
let running = 0;
/** No upload before this index is queued. */
let firstQueued = 0;
let redrawPending = false;

export const isFinished = ({ state }: Upload): boolean => state === "done" || state === "canceled";

function changed(): void {
  if (redrawPending) return;
  redrawPending = true;
  setTimeout(() => {
    redrawPending = false;
    uploads.set(uploads.value);
  }, REDRAW_MS);
}

/** `unreadable` is the result if the user may not read the key, or the object needs an SSE-C key. */
function findExisting(
  { transfer }: Upload,
  unreadable: Upload["replaces"],
  signal: AbortSignal,
): Promise<Upload["replaces"]> {
  return transfer
    .retry(() => headObject(transfer.object, signal), signal)
    .then(
      ({ etag }) => ({ etag }),
      (error) => {
        if (hasStatus(error, 404)) return "nothing";
        if (isDenied(error) || hasStatus(error, 400)) return unreadable;
        throw error;
      },
    );
}

const keepsVersions = async ({ transfer }: Upload, signal: AbortSignal): Promise<boolean> =>
  (await currentVersioning(transfer.object.bucket, signal)) === "Enabled";

async function conditionOf(upload: Upload, signal: AbortSignal): Promise<Record<string, string>> {
  const { replaces } = upload;
  if (replaces === "anything" || (replaces === "versioned" && (await keepsVersions(upload, signal)))) return {};
  return writeCondition(typeof replaces === "string" ? null : replaces.etag);
}

/** Returns false if the user has to decide first. */
async function store(upload: Upload, signal: AbortSignal): Promise<boolean> {
  const { transfer } = upload;
  const mustAsk = async (unreadable: Upload["replaces"]) => {
    const found = await findExisting(upload, unreadable, signal);
    const isVersioned = found !== "nothing" && (await transfer.retry(() => keepsVersions(upload, signal), signal));
    signal.throwIfAborted();
    Object.assign(upload, { replaces: isVersioned ? "versioned" : found, checked: true });
    return found !== "nothing" && !isVersioned;
  };
  // This only saves sending a file in vain. The condition of the write is what protects an object.
  if (!upload.checked && (await mustAsk("nothing"))) return false;
  for (let conflicts = 1; ; conflicts++) {
    try {
      await transfer.send(() => conditionOf(upload, signal), signal);
      return true;
    } catch (error) {
      if (!isConflict(error) || conflicts === CONFLICTS_MAX) throw error;
    }
    if (transfer.object.key.endsWith("/")) return true; // the folder exists
    if (await mustAsk("anything")) return false;
  }
}

function discard({ transfer }: Upload): void {
  // Without the right to abort, the parts are left to a lifecycle rule.
  transfer.discard().catch((error) => isDenied(error) || toastError(error));
}

async function run(upload: Upload, signal: AbortSignal): Promise<void> {
  try {
    if (!(await store(upload, signal))) {
      upload.state = "exists";
      return;
    }
    upload.state = "done"; // also if a pause or cancel came too late
    completedUploads.set(completedUploads.value + 1);
  } catch (error) {
    if (upload.state === "running") Object.assign(upload, { state: "failed", error });
    if (upload.state === "canceled") discard(upload);
  }
}

function startNext(): void {
  for (; running < REQUESTS_MAX && firstQueued < uploads.value.length; firstQueued++) {
    const upload = uploads.value[firstQueued] as Upload;
    if (upload.state !== "queued" || upload.attempt) continue;
    running++;
    upload.state = "running";
    upload.attempt = new AbortController();
    void run(upload, upload.attempt.signal).then(() => {
      running--;
      upload.attempt = undefined;
      if (upload.state === "queued") firstQueued = 0; // resumed while the attempt was ending
      startNext();
      changed();
    });
  }
}

function update(list: Upload[]): void {
  uploads.set(list);
  firstQueued = 0;
  startNext();
  changed();
}

/** An existing object is replaced without a question only if the bucket keeps it as a version. */
export function enqueue(bucket: string, prefix: string, files: PickedFile[]): void {
  const added = files.map(
    ({ path, file }): Upload => ({
      id: ++lastId,
      transfer: new Transfer({ bucket, key: prefix + path }, file, changed),
      state: "queued",
      replaces: "nothing",
      checked: path.endsWith("/"),
    }),
  );
  update([...(uploads.value.every(isFinished) ? [] : uploads.value), ...added]);
}

export function pause(list: Upload[]): void {
  for (const upload of list.filter(({ state }) => state === "queued" || state === "running")) {
    upload.state = "paused";
    upload.attempt?.abort();
  }
  update(uploads.value);
}

/** Continues paused uploads, retries failed ones, and replaces the objects of those in state "exists". */
export function resume(list: Upload[]): void {
  for (const upload of list.filter(({ state }) => ["paused", "failed", "exists"].includes(state))) {
    Object.assign(upload, { state: "queued", error: undefined });
  }
  update(uploads.value);
}

export function cancel(list: Upload[]): void {
  for (const upload of list.filter((one) => !isFinished(one))) {
    upload.state = "canceled";
    if (upload.attempt) upload.attempt.abort();
    else discard(upload);
  }
  update(uploads.value);
}

/** Cancels everything and deletes the stored parts at once, while the page and the session still exist. */
export function clearUploads(): void {
  const list = uploads.value;
  cancel(list);
  for (const upload of list) discard(upload);
  update([]);
}

addEventListener("beforeunload", (event) => uploads.value.every(isFinished) || event.preventDefault());
addEventListener("pagehide", clearUploads);
addEventListener("online", () => resume(uploads.value.filter(({ error }) => isTransient(error))));

// When a session expires its uploads pause; only the same user can continue them.
let owner: string | null | undefined;
session.subscribe(() => {
  if (!session.value) return pause(uploads.value);
  if (session.value.user !== owner) update([]);
  owner = session.value.user;
});
