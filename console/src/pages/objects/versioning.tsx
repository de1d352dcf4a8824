// What a write or a deletion destroys depends on the bucket's versioning, which can change while a page is open.
import { useState } from "preact/hooks";
import { currentVersioning, type Versioning } from "../../api/buckets";
import { isDenied } from "../../api/errors";
import type { Entry } from "../../api/listing";
import { formatCount, formatTime } from "../../lib/format";
import { type Load, useLoad } from "../../lib/use-load";
import { Notice } from "../../ui/notice";
import { planFor } from "./bulk";

const LOSSES_SHOWN_MAX = 100;

type KnownVersioning = Versioning | "unknown";

interface Consequences<T> extends Load<T> {
  versioning: KnownVersioning | undefined;
  /** Throws, and reloads, if the versioning is no longer that for which the data was loaded. */
  confirm: () => Promise<void>;
}

/** As useLoad, for a dialog that tells the user what an action will do. */
export function useConsequences<T>(
  bucket: string,
  load: (versioning: KnownVersioning, signal: AbortSignal) => Promise<T>,
  dependencies: unknown[] = [],
): Consequences<T> {
  const [versioning, setVersioning] = useState<KnownVersioning>();
  const { data, error, reload } = useLoad(async (signal) => {
    const basis = await currentVersioning(bucket, signal);
    setVersioning(basis);
    return { basis, value: await load(basis, signal) };
  }, dependencies);
  const confirm = async () => {
    if ((await currentVersioning(bucket)) === data?.basis) return;
    reload();
    throw new Error("Stopped, because someone has changed the bucket's versioning; read the consequences again.");
  };
  return { data: data?.value, error, reload, versioning, confirm };
}

/** "unknown": the user may not list versions, or there are too many. */
export type Losses = Entry[] | "unknown";

/** While versioning is suspended, writing or deleting a key destroys its null version, even if that is not current. */
export async function findNullVersions(bucket: string, selection: Entry[], signal: AbortSignal): Promise<Losses> {
  try {
    const { objects, complete } = await planFor(bucket, selection, true, signal);
    return complete ? objects.filter(({ kind, versionId }) => kind === "object" && versionId === "null") : "unknown";
  } catch (error) {
    if (isDenied(error)) return "unknown";
    throw error;
  }
}

/** Those of `losses` that belong to one of `objects`. */
export function lossesAmong(losses: Losses, objects: Entry[]): Losses {
  const keys = new Set(objects.map(({ key }) => key));
  return losses === "unknown" ? losses : losses.filter(({ key }) => keys.has(key));
}

export function LossNotice({ losses }: { losses: Losses }) {
  if (losses === "unknown") {
    return (
      <Notice tone="warn">
        Versioning is suspended, so this permanently deletes what was written under these names before versioning was
        enabled or while it was suspended. The console cannot list which objects that affects.
      </Notice>
    );
  }
  if (losses.length === 0) return null;
  const current = losses.filter(({ latest }) => latest).length;
  const older = losses.length - current;
  const counts = [current > 0 && formatCount(current, "object"), older > 0 && formatCount(older, "older version")];
  const lines = losses
    .slice(0, LOSSES_SHOWN_MAX)
    .map(({ key, latest, modified }) => (latest ? key : `${key} (the version of ${formatTime(modified as Date)})`));
  return (
    <Notice tone="warn">
      Versioning is suspended, so this <strong>permanently deletes {counts.filter(Boolean).join(" and ")}</strong>,
      written before versioning was enabled or while it was suspended:
      <ul>
        {lines.map((line) => (
          <li key={line} class="verbatim">
            {line}
          </li>
        ))}
        {losses.length > lines.length && <li>and {(losses.length - lines.length).toLocaleString()} more</li>}
      </ul>
    </Notice>
  );
}
