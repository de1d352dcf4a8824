// The sections of the console: the navigation and the first level of routing.
import {
  mdiAccountGroupOutline,
  mdiAccountOutline,
  mdiBellOutline,
  mdiDatabaseOutline,
  mdiDomain,
  mdiHomeSwitchOutline,
  mdiKeyChainVariant,
  mdiKeyOutline,
  mdiScriptTextOutline,
  mdiServerOutline,
  mdiShieldKeyOutline,
  mdiShieldSearch,
} from "@mdi/js";
import type { ComponentType } from "preact";
import type { Session } from "../api/session";
import type { Route } from "../lib/router";
import { CheckPage } from "../pages/access/check-page";
import { GroupsPage } from "../pages/access/groups-page";
import { AllKeysPage, MyKeysPage } from "../pages/access/keys-card";
import { PoliciesPage } from "../pages/access/policies-page";
import { UsersPage } from "../pages/access/users-page";
import { AccountsSection, accountTabs } from "../pages/accounts/section";
import { BucketsSection } from "../pages/buckets/section";
import { ClusterPage } from "../pages/cluster/cluster-page";
import { KeysPage } from "../pages/keys/keys-page";
import { SitePage } from "../pages/site/site-page";
import { TargetsPage } from "../pages/targets/targets-page";
import type { GlobalRights } from "./global-rights";

export interface Section {
  /** The first segment of its routes. */
  path: string;
  title: string;
  icon: string;
  /** The heading above it in the navigation. */
  group: "Storage" | "Access" | "System";
  offered: (may: GlobalRights, session: Session) => boolean;
  Page: ComponentType<{ route: Route }>;
}

export const SECTIONS: Section[] = [
  {
    path: "buckets",
    title: "Buckets",
    icon: mdiDatabaseOutline,
    group: "Storage",
    offered: () => true,
    Page: BucketsSection,
  },
  {
    path: "accounts",
    title: "Accounts",
    icon: mdiDomain,
    group: "Access",
    offered: (may, session) => !session.account && accountTabs(may).length > 0,
    Page: AccountsSection,
  },
  {
    path: "accounts",
    title: "Account",
    icon: mdiDomain,
    group: "Access",
    offered: (may, session) => Boolean(session.account) && accountTabs(may).length > 0,
    Page: AccountsSection,
  },
  {
    path: "users",
    title: "Users",
    icon: mdiAccountOutline,
    group: "Access",
    offered: (may) => may.listUsers,
    Page: UsersPage,
  },
  {
    path: "groups",
    title: "Groups",
    icon: mdiAccountGroupOutline,
    group: "Access",
    offered: (may) => may.listUsers,
    Page: GroupsPage,
  },
  {
    path: "policies",
    title: "Policies",
    icon: mdiScriptTextOutline,
    group: "Access",
    offered: (may) => may.listUsers && may.getPolicy,
    Page: PoliciesPage,
  },
  {
    path: "access-keys",
    title: "Access keys",
    icon: mdiKeyChainVariant,
    group: "Access",
    offered: (may) => may.listUsers,
    Page: AllKeysPage,
  },
  {
    path: "keys",
    title: "My keys",
    icon: mdiKeyOutline,
    group: "Access",
    offered: (may, session) => !session.root && may.listKeys,
    Page: MyKeysPage,
  },
  {
    path: "check",
    title: "Check access",
    icon: mdiShieldSearch,
    group: "Access",
    offered: () => true,
    Page: CheckPage,
  },
  {
    path: "cluster",
    title: "Cluster",
    icon: mdiServerOutline,
    group: "System",
    offered: (may) => may.serverInfo,
    Page: ClusterPage,
  },
  {
    path: "site",
    title: "Site",
    icon: mdiHomeSwitchOutline,
    group: "System",
    offered: (may) => may.administer,
    Page: SitePage,
  },
  {
    path: "targets",
    title: "Notifications",
    icon: mdiBellOutline,
    group: "System",
    offered: (may) => may.listTargets,
    Page: TargetsPage,
  },
  {
    path: "encryption",
    title: "Encryption keys",
    icon: mdiShieldKeyOutline,
    group: "System",
    offered: (may) => may.kmsStatus,
    Page: KeysPage,
  },
];
