// Users, groups, policies and access keys (docs/reference/admin-api.json).
import { getJson, postJson, type Query, readText, request } from "./http";
import type { Question } from "./permissions";

export interface User {
  name: string;
  policies: string[];
  groups: string[];
  subjects?: string[];
  disabled?: boolean;
}

/** Whether the user stands for an identity of a provider, and gets its rights when it signs in. */
export const isExternal = ({ name }: User) => name.includes(":");

export interface Group {
  name: string;
  policies: string[];
  identities?: string[];
  disabled?: boolean;
}

export interface AccessKey {
  access_key: string;
  user: string;
  name?: string;
  policy?: unknown;
  expires?: string;
  /** The key or session that created it, and with which it ends. */
  maker?: string;
  disabled?: boolean;
}

export interface Directory {
  users: User[];
  groups: Group[];
  policies: string[];
  keys: AccessKey[];
}

export interface Explanation {
  allowed: boolean;
  reason: "explicit_deny" | "no_allow" | "user_disabled" | "waiting" | "root" | "policy" | "acl";
  policy: { kind: "user" | "group" | "bucket"; name: string; group: string | null } | null;
  statement_number: number | null;
  statement: unknown;
}

export const BUILT_IN_POLICIES = ["readonly", "readwrite", "writeonly"];

export const getDirectory = (signal?: AbortSignal) => getJson<Directory>("admin/access", { signal });

/** Creates the user or group, or changes the given fields of an `existing` one. Lists are separated by commas. */
export const setRecord = (kind: "user" | "group", name: string, existing: boolean, fields: Query) =>
  postJson(`admin/access/${kind}`, undefined, { query: { name, existing: `${existing}`, ...fields } });

export const removeRecord = (kind: "user" | "group" | "policy" | "key", name: string) =>
  postJson("admin/access/remove", undefined, { query: { [kind]: name } });

export async function getPolicy(name: string, signal?: AbortSignal): Promise<string> {
  return readText(await request("GET", "admin/access/policy", { query: { name }, signal }));
}

/** The text is sent as typed, so that the server's errors name its lines. */
export async function setPolicy(name: string, body: string): Promise<void> {
  await request("POST", "admin/access/policy", {
    query: { name },
    body,
    headers: { "Content-Type": "application/json" },
  });
}

export async function listKeys(user: string, signal?: AbortSignal): Promise<AccessKey[]> {
  return (await getJson<{ keys: AccessKey[] }>("admin/access/keys", { query: { user }, signal })).keys;
}

export async function listAllKeys(signal: AbortSignal): Promise<AccessKey[]> {
  const all: AccessKey[] = [];
  for (let after: string | undefined = ""; after !== undefined;) {
    const page: { keys: AccessKey[]; next?: string } = await getJson("admin/access/keys", { query: { after }, signal });
    all.push(...page.keys);
    after = page.next;
  }
  return all;
}

/** Root has only one key, so its further keys belong to this user. The server creates it with the first. */
export const USER_OF_ROOT = "root-service-accounts";

export type NewKey = AccessKey & { secret_key: string };

export function createKey(user: string, options: Pick<AccessKey, "name" | "expires" | "policy">): Promise<NewKey> {
  const hasOptions = Object.values(options).some((value) => value !== undefined);
  return postJson("admin/access/key", hasOptions ? options : undefined, { query: { user } });
}

/** Without `user` the question is about the caller; "" is an anonymous client. */
export const explain = (question: Question & { user?: string }) => postJson<Explanation>("explain", question);
