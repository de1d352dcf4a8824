// The accounts of teams (docs/reference/admin-api.json).
import { getJson, getPages, postJson } from "./http";

/** null: not set. */
export interface AccountSettings {
  quota: number | null;
  buckets: number | null;
  limits: { requests?: number; bytes?: number } | null;
  block_public: boolean | null;
  ceiling: object | null;
  kms_keys: string[] | null;
  targets: string[] | null;
}

export interface Account extends AccountSettings {
  name: string;
  number: string;
}

export interface AccountWithUse extends Account {
  /** null while the size of a bucket is unknown. `assigned_bytes` is what counts toward the quota. */
  use: { buckets: number; bytes: number; assigned_bytes: number } | null;
}

/** The name of the operator's account in the bill and the review. */
export const DEFAULT_ACCOUNT = "default";

export async function listAccounts(signal?: AbortSignal): Promise<Account[]> {
  return (await getPages<{ accounts: Account[] }>("admin/accounts", {}, signal)).flatMap(({ accounts }) => accounts);
}

export const getAccount = (name: string, signal?: AbortSignal) =>
  getJson<AccountWithUse>("admin/accounts/show", { query: { name }, signal });

/** Creates the account, or changes the given settings of an `existing` one. */
export const setAccount = (name: string, existing: boolean, settings: Partial<AccountSettings>) =>
  postJson<AccountWithUse>("admin/accounts/set", settings, { query: { name, existing: `${existing}` } });

export const removeAccount = (name: string) => postJson("admin/accounts/remove", undefined, { query: { name } });
