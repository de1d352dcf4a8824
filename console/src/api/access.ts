// Users, groups, policies and access keys (docs/reference/admin-api.json).
import { listAccounts } from "./accounts";
import { isDenied } from "./errors";
import { getJson, getPages, postJson, type Query, readText, request } from "./http";
import type { Question } from "./permissions";
import { currentSession } from "./session";

export interface User {
  name: string;
  policies: string[];
  groups: string[];
  subjects?: string[];
  disabled?: boolean;
  /** Documents by name. Only the IAM API changes these and `trust`. */
  inline?: Record<string, unknown>;
  /** Who can assume it. It makes the record a role, which has neither keys nor groups. */
  trust?: unknown;
}

export const isRole = ({ trust }: User) => trust !== undefined;

/** Whether the user stands for an identity of a provider, and gets its rights when it signs in. */
export const isExternal = ({ name }: User) => name.includes(":");

export interface Group {
  name: string;
  policies: string[];
  identities?: string[];
  inline?: Record<string, unknown>;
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
  /** Absent or null if it is unknown. */
  created?: string | null;
  /** Absent or null if no use is recorded. */
  last_used?: string | null;
}

/** The operator sees a team's records as ACCOUNT/NAME, also in the lists of users and groups. */
export interface Directory {
  /** The accounts that names begin with. It is empty for a team, which sees only its own names. */
  teams: Set<string>;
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

const MANAGED_POLICIES = [
  "aws:AdministratorAccess",
  "aws:AmazonS3FullAccess",
  "aws:AmazonS3ReadOnlyAccess",
  "aws:IAMFullAccess",
  "aws:IAMReadOnlyAccess",
];
export const BUILT_IN_POLICIES = ["readonly", "readwrite", "writeonly", ...MANAGED_POLICIES];

const prefixOf = (name: string): string => /^([a-z][a-z0-9-]+)\//.exec(name)?.[1] ?? "";

/** The account that has the record of this name; "" for that of the caller. */
export const teamOf = ({ teams }: Directory, name: string): string => (teams.has(prefixOf(name)) ? prefixOf(name) : "");

/** The name in the directory of the policy that the user or group `holder` calls `name`. */
export function qualifyPolicy(directory: Directory, holder: string, name: string): string {
  const team = teamOf(directory, holder);
  return team && !BUILT_IN_POLICIES.includes(name) ? `${team}/${name}` : name;
}

/** A user's prefix is always an account. That of a group or policy can be a part of its name. */
async function findTeams({ users, groups, policies }: Directory, signal?: AbortSignal): Promise<Set<string>> {
  if (currentSession().account) return new Set();
  const teams = new Set(users.map(({ name }) => prefixOf(name)).filter(Boolean));
  const others = [...groups.map(({ name }) => name), ...policies].map(prefixOf).filter(Boolean);
  if (others.every((prefix) => teams.has(prefix))) return teams;
  const accounts = await listAccounts(signal).catch((error) => (isDenied(error) ? [] : Promise.reject(error)));
  return new Set([...teams, ...accounts.map(({ name }) => name)]);
}

export async function getDirectory(signal?: AbortSignal): Promise<Directory> {
  const directory = await getJson<Directory>("admin/access", { signal });
  directory.teams = await findTeams(directory, signal);
  if (directory.teams.size === 0) return directory;
  directory.policies = [...new Set([...directory.policies, ...MANAGED_POLICIES])];
  for (const holder of [...directory.users, ...directory.groups])
    holder.policies = holder.policies.map((name) => qualifyPolicy(directory, holder.name, name));
  for (const user of directory.users) {
    const team = teamOf(directory, user.name);
    if (team) user.groups = user.groups.map((name) => `${team}/${name}`);
  }
  return directory;
}

/** Creates the user or group, or changes the given fields of an `existing` one. Lists are separated by commas. */
export const setRecord = (kind: "user" | "group", name: string, existing: boolean, fields: Query) =>
  postJson(`admin/access/${kind}`, undefined, { query: { name, existing: `${existing}`, ...fields } });

export const removeRecord = (kind: "user" | "group" | "policy" | "key", name: string) =>
  postJson("admin/access/remove", undefined, { query: { [kind]: name } });

export async function getPolicy(name: string, signal?: AbortSignal): Promise<string> {
  return readText(await request("GET", "admin/access/policy", { query: { name }, signal }));
}

/** The text is sent as typed, so that the server's errors name its lines. Returns its warnings. */
export async function setPolicy(name: string, body: string): Promise<string[]> {
  const response = await request("POST", "admin/access/policy", {
    query: { name },
    body,
    headers: { "Content-Type": "application/json" },
  });
  const { warnings = [] }: { warnings?: string[] } = JSON.parse(await readText(response));
  return warnings;
}

export async function listKeys(user: string, signal?: AbortSignal): Promise<AccessKey[]> {
  return (await getJson<{ keys: AccessKey[] }>("admin/access/keys", { query: { user }, signal })).keys;
}

export async function listAllKeys(signal: AbortSignal): Promise<AccessKey[]> {
  const pages = await getPages<{ keys: AccessKey[] }>("admin/access/keys", { after: "" }, signal);
  return pages.flatMap(({ keys }) => keys);
}

export const setKeyDisabled = ({ access_key, user }: AccessKey, disabled: boolean) =>
  postJson("admin/access/key", { access_key, disabled }, { query: { user, existing: "true" } });

/** Root has only one key, so its further keys belong to this user. The server creates it with the first. */
export const USER_OF_ROOT = "root-service-accounts";

export type NewKey = AccessKey & { secret_key: string };

export function createKey(user: string, options: Pick<AccessKey, "name" | "expires" | "policy">): Promise<NewKey> {
  const hasOptions = Object.values(options).some((value) => value !== undefined);
  return postJson("admin/access/key", hasOptions ? options : undefined, { query: { user } });
}

/** Without `user` the question is about the caller; "" is an anonymous client. */
export const explain = (question: Question & { user?: string }) => postJson<Explanation>("explain", question);
