// The signed-in user. The only secret that is stored is the session's token, and only for the life of the tab.
import { Store } from "../lib/store";

export interface Session {
  token: string;
  /** null for root. A team's member has it without the account. */
  user: string | null;
  /** The team; null in the default account. */
  account: string | null;
  root: boolean;
  method: "key" | "oidc" | "ldap";
  access_key: string | null;
  expires_ms: number;
  version: string;
  link_seconds_max: number;
  s3_url: string | null;
  s3_port: number;
  s3_tls: boolean;
  needs_payload_hash: boolean;
  /** null if the server has no website endpoint. */
  website: { domain: string; port: number | null; tls: boolean } | null;
}

type EndReason = "expired" | "signed-out";

// Several clusters can share an origin behind one proxy.
export const STORAGE_KEY = `shale.session:${location.pathname}`;

export const session = new Store<Session | undefined>(undefined);
export const endReason = new Store<EndReason | undefined>(undefined);

/** For code that runs only while signed in. */
export function currentSession(): Session {
  if (!session.value) throw new Error("The session has ended; sign in again.");
  return session.value;
}

/** Where clients reach the S3 API. Unless it is configured, this is a guess from the console's own address. */
export const s3Endpoint = ({ s3_url, s3_tls, s3_port }: Session): string =>
  s3_url ?? `${s3_tls ? "https" : "http"}://${location.hostname}:${s3_port}`;

export function beginSession(value: Session): void {
  sessionStorage.setItem(STORAGE_KEY, JSON.stringify(value));
  endReason.set(undefined);
  session.set(value);
}

export function endSession(reason: EndReason): void {
  sessionStorage.removeItem(STORAGE_KEY);
  endReason.set(reason);
  session.set(undefined);
}
