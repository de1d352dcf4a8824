import { type ObjectRef, writeCondition } from "./objects";
import { s3 } from "./s3";

/** RenameObject takes no folder markers. */
export const canRename = (key: string, newKey: string): boolean => !key.endsWith("/") && !newKey.endsWith("/");

/** Fails if the source no longer has `etag`, or if the destination exists and `replace` is false. */
export async function renameObject(source: ObjectRef, etag: string, newKey: string, replace: boolean): Promise<void> {
  const headers = {
    "x-amz-rename-source": `/${source.bucket}/${encodeURIComponent(source.key)}`,
    "x-amz-rename-source-if-match": etag,
    ...(!replace && writeCondition(null)),
  };
  await s3("PUT", { bucket: source.bucket, key: newKey }, { query: { renameObject: "" }, headers });
}
