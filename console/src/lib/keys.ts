// Object keys seen as paths. A key is never normalized: `a//b` and `a/../b` are names like any other.

/** The prefix up to and including the last slash before the name: `a/b/` for `a/b/c` and for `a/b/c/`. */
export function parentOf(key: string): string {
  return key.slice(0, key.slice(0, -1).lastIndexOf("/") + 1);
}

/** The last segment, with its slash if it has one. */
export const nameOf = (key: string): string => key.slice(parentOf(key).length);

/** `a/` for `a`. The empty path stays: it is the top of the bucket. */
export const asFolder = (path: string): string => (path === "" || path.endsWith("/") ? path : `${path}/`);

/** `a/`, `a/b/` for `a/b/`. */
export function ancestry(prefix: string): string[] {
  return [...prefix.matchAll(/\//g)].map((slash) => prefix.slice(0, slash.index + 1));
}

/** A folder's name for display. A folder whose name is empty, as in `a//b`, shows as `/`. */
export const folderName = (prefix: string): string => nameOf(prefix).slice(0, -1) || "/";

/** Splits a prefix into its folder and the start of a name in it. */
export function splitPrefix(prefix: string): [folder: string, rest: string] {
  const at = prefix.lastIndexOf("/") + 1;
  return [prefix.slice(0, at), prefix.slice(at)];
}
