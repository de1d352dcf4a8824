// The rights that concern no particular bucket. They decide what the navigation offers.

import { createContext } from "preact";
import { useContext } from "preact/hooks";
import { explain } from "../api/access";
import { hasStatus } from "../api/errors";
import { askRights, type Rights } from "../api/permissions";
import { getReadOnlyCause } from "../api/site";
import { type Load, useLoad } from "../lib/use-load";

const GLOBAL_ACTIONS = {
  administer: "admin:*",
  // Not an action of policies: the session does not come from a service account, a limited key or single sign-on.
  grantLasting: "console:GrantLastingAccess",
  serverInfo: "admin:ServerInfo",
  trace: "admin:ServerTrace",
  inspectData: "admin:InspectData",
  drain: "admin:Decommission",
  scrub: "admin:Heal",
  rebalance: "admin:Rebalance",
  configure: "admin:ConfigUpdate",
  dataUsage: "admin:DataUsageInfo",
  getQuota: "admin:GetBucketQuota",
  setQuota: "admin:SetBucketQuota",
  listTargets: "admin:ListNotificationTargets",
  setTarget: "admin:SetNotificationTarget",
  listSnapshots: "admin:ListSnapshots",
  createSnapshot: "admin:CreateSnapshot",
  deleteSnapshot: "admin:DeleteSnapshot",
  lockSnapshot: "admin:LockSnapshot",
  restoreSnapshot: "admin:RestoreSnapshot",
  kmsStatus: "admin:KMSKeyStatus",
  createKmsKey: "admin:KMSCreateKey",
  manageKmsKey: "admin:KMSManageKey",
  listUsers: "admin:ListUsers",
  createUser: "admin:CreateUser",
  deleteUser: "admin:DeleteUser",
  enableUser: "admin:EnableUser",
  disableUser: "admin:DisableUser",
  attachPolicy: "admin:AttachUserOrGroupPolicy",
  addToGroup: "admin:AddUserToGroup",
  removeFromGroup: "admin:RemoveUserFromGroup",
  getPolicy: "admin:GetPolicy",
  createPolicy: "admin:CreatePolicy",
  deletePolicy: "admin:DeletePolicy",
  listKeys: "admin:ListServiceAccounts",
  createKey: "admin:CreateServiceAccount",
  updateKey: "admin:UpdateServiceAccount",
  removeKey: "admin:RemoveServiceAccount",
};

/** With `createUser`, these apply to the keys and single sign-on subjects of any user. */
const ANY_KEY_ACTIONS = { createAnyKey: GLOBAL_ACTIONS.createKey, removeAnyKey: GLOBAL_ACTIONS.removeKey };

type ActionRights = Rights<typeof GLOBAL_ACTIONS & typeof ANY_KEY_ACTIONS>;

export type GlobalRights = ActionRights & {
  /** Why the site is read-only. The server then denies the rights that serve only for changes that it would refuse. */
  readOnly?: string | null;
};

const REFRESH_MS = 30_000;
const OUTAGE_RIGHTS = Object.fromEntries(
  Object.keys({ ...GLOBAL_ACTIONS, ...ANY_KEY_ACTIONS }).map((name) => [name, name === "serverInfo"]),
) as ActionRights;

async function loadRights(signal: AbortSignal): Promise<GlobalRights> {
  const [may, readOnly] = await Promise.all([askRights(GLOBAL_ACTIONS, {}, signal), getReadOnlyCause(signal)]);
  // askRights answers for the caller's own keys, which need no Allow. Those of other users do.
  const isGranted = async (action: string) => may.createUser && (await explain({ action })).allowed;
  const [createAnyKey, removeAnyKey] = await Promise.all([
    isGranted(ANY_KEY_ACTIONS.createAnyKey),
    isGranted(ANY_KEY_ACTIONS.removeAnyKey),
  ]);
  return { ...may, createAnyKey, removeAnyKey, readOnly };
}

/** Policies cannot be read without a quorum. The cluster page is offered then, because it shows what is wrong. */
export function useLoadGlobalRights(): Load<GlobalRights> {
  const { data, error, reload } = useLoad(loadRights, [], REFRESH_MS);
  const rights = data ?? (hasStatus(error, 503) ? OUTAGE_RIGHTS : undefined);
  return { data: rights, error: rights ? undefined : error, reload };
}

export const GlobalRightsContext = createContext<GlobalRights | undefined>(undefined);

export function useGlobalRights(): GlobalRights {
  const rights = useContext(GlobalRightsContext);
  if (!rights) throw new Error("useGlobalRights is called outside the shell");
  return rights;
}
