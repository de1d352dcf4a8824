import { mdiClose, mdiLogout, mdiMenu } from "@mdi/js";
import { useEffect, useState } from "preact/hooks";
import type { Session } from "../api/session";
import { link, route } from "../lib/router";
import { IconButton } from "../ui/button";
import { Icon } from "../ui/icon";
import { Logo } from "./logo";
import type { Section } from "./sections";
import { ThemeButton } from "./theme-button";

interface SidebarProps {
  session: Session;
  sections: Section[];
  current: string;
  onSignOut: () => void;
}

/** On narrow screens it is a bar at the top that unfolds. */
export function Sidebar({ session, sections, current, onSignOut }: SidebarProps) {
  const [open, setOpen] = useState(false);
  useEffect(() => route.subscribe(() => setOpen(false)), []);
  const name = session.user ?? "root";
  return (
    <header class={`sidebar ${open ? "open" : ""}`}>
      <div class="sidebar-head">
        <a href={link([])}>
          <Logo />
        </a>
        <button
          type="button"
          class="button quiet square"
          aria-label="Navigation"
          aria-expanded={open}
          onClick={() => setOpen(!open)}
        >
          <Icon path={open ? mdiClose : mdiMenu} />
        </button>
      </div>
      <nav aria-label="Sections">
        {sections.map(({ path, title, icon, group }, index) => [
          group !== sections[index - 1]?.group && <p key={group}>{group}</p>,
          <a key={path} href={link([path])} aria-current={path === current ? "page" : undefined}>
            <Icon path={icon} />
            {title}
          </a>,
        ])}
      </nav>
      <div class="account">
        <span class="avatar" aria-hidden="true">
          {name[0]}
        </span>
        <div class="grow">
          <strong title={name}>{name}</strong>
          {session.account && <span class="hint">Account {session.account}</span>}
          <span class="hint">Shale {session.version}</span>
        </div>
        <ThemeButton />
        <IconButton icon={mdiLogout} label="Sign out" onClick={onSignOut} />
      </div>
    </header>
  );
}
