// Routes: /accounts, /accounts?name=NAME, /accounts/bill and /accounts/review. A team sees only its own account.
import { currentSession } from "../../api/session";
import { link, type Route } from "../../lib/router";
import { type GlobalRights, useGlobalRights } from "../../shell/global-rights";
import { NotFound } from "../../shell/not-found";
import { Page, Tabs } from "../../ui/layout";
import { AccountPage, OwnAccount } from "./account-page";
import { AccountsTab } from "./accounts-tab";
import { BillTab } from "./bill-tab";
import { ReviewTab } from "./review-tab";

const OverviewTab = () => {
  const { account } = currentSession();
  return account ? <OwnAccount name={account} /> : <AccountsTab />;
};

export function accountTabs(may: GlobalRights) {
  return [
    { path: undefined, text: "Overview", Tab: OverviewTab, offered: may.dataUsage },
    { path: "bill", text: "Bill", Tab: BillTab, offered: may.dataUsage },
    { path: "review", text: "Review", Tab: ReviewTab, offered: may.listUsers },
  ].filter((tab) => tab.offered);
}

const href = (path?: string) => link(path ? ["accounts", path] : ["accounts"]);

export function AccountsSection({ route: { path, query } }: { route: Route }) {
  const may = useGlobalRights();
  const { account } = currentSession();
  const tabs = accountTabs(may);
  const name = query.get("name");
  if (name && !path[1] && !account && may.dataUsage) return <AccountPage key={name} name={name} />;
  const open = path[1] ? tabs.find((tab) => tab.path === path[1]) : tabs[0];
  if (!open) return <NotFound />;
  return (
    <Page title={account ? `Account ${account}` : "Accounts"}>
      <Tabs
        label="Accounts"
        current={href(open.path)}
        tabs={tabs.map((tab) => ({ text: tab.text, href: href(tab.path) }))}
      />
      <open.Tab query={query} />
    </Page>
  );
}
