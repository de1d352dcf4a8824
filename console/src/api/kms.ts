// Encryption keys (docs/operate/keys.md).
import { getJson, postJson } from "./http";

export interface MasterKey {
  provider: "generated" | "file" | "vault";
  name: string;
  fingerprint: string;
}

export interface KmsStatus {
  state: "unused" | "ok" | "rewrapping" | "changing" | "error";
  master_key: MasterKey | null;
  master_keys_in_use: { master_key: MasterKey }[];
  pass: { rewrapped: number; failed: number } | null;
  notes: string[];
  hosts: {
    id: string;
    address: string | null;
    online: boolean;
    configured: MasterKey | null;
    problem: string | null;
  }[];
}

export interface NamedKey {
  name: string;
  created: string;
  enabled: boolean;
  version: number;
  rewrap_pending: boolean;
}

export const getKmsStatus = (signal: AbortSignal) => getJson<KmsStatus>("admin/kms", { signal });
export const listNamedKeys = async (signal: AbortSignal) =>
  (await getJson<{ keys: NamedKey[] }>("admin/kms/keys", { signal })).keys;
export const changeNamedKey = (action: "create" | "rotate" | "disable" | "enable", name: string) =>
  postJson(`admin/kms/key/${action}`, undefined, { query: { name } });
