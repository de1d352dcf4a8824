// The frame around the pages of a signed-in user.
import type { ComponentChildren } from "preact";
import { useEffect, useErrorBoundary, useRef } from "preact/hooks";
import type { Session } from "../api/session";
import { signOut } from "../api/sign-in";
import { leaveGuard, route } from "../lib/router";
import { useStore } from "../lib/store";
import { confirmAction, DialogHost } from "../ui/dialog";
import { Failed, Loaded } from "../ui/states";
import { ToastHost } from "../ui/toast";
import { clearUploads, isFinished, uploads } from "../uploads/queue";
import { UploadPanel } from "../uploads/upload-panel";
import { GlobalRightsContext, useLoadGlobalRights } from "./global-rights";
import { NotFound } from "./not-found";
import { ProblemBanner } from "./problem-banner";
import { SECTIONS } from "./sections";
import { Sidebar } from "./sidebar";
import { StandbyBanner } from "./standby-banner";

/** Keeps the navigation usable when a page throws. */
function ErrorBoundary({ children }: { children: ComponentChildren }) {
  const [error, reset] = useErrorBoundary(console.error);
  useEffect(() => (error ? route.subscribe(reset) : undefined), [error]);
  return error ? <Failed error={error} retry={reset} /> : children;
}

function leave(): void {
  const now = async () => {
    clearUploads();
    signOut();
  };
  const losses = [
    !uploads.value.every(isFinished) && "Uploads that have not finished will be canceled.",
    leaveGuard.value && "Your changes have not been saved.",
  ].filter(Boolean);
  if (losses.length === 0) void now();
  else confirmAction("Sign out?", losses.join(" "), "Sign out", now);
}

export function Shell({ session }: { session: Session }) {
  const current = useStore(route);
  const rights = useLoadGlobalRights();
  const may = rights.data;
  const sections = may ? SECTIONS.filter((section) => section.offered(may, session)) : [];
  const path = current.path[0] ?? "buckets";
  const Page = sections.find((section) => section.path === path)?.Page ?? NotFound;

  const main = useRef<HTMLElement>(null);
  useEffect(() => scrollTo(0, 0), [current.path.join("/")]);
  // A followed link often disappears with its page; the keyboard then continues from the new one.
  useEffect(() => {
    if (document.activeElement === document.body) main.current?.focus({ preventScroll: true });
  }, [current]);

  return (
    <GlobalRightsContext.Provider value={may}>
      <div class="shell">
        <button type="button" class="button skip" onClick={() => main.current?.focus()}>
          Skip to content
        </button>
        <Sidebar session={session} sections={sections} current={path} onSignOut={leave} />
        <main ref={main} tabIndex={-1}>
          {/* The cluster pages have the same list below their tabs. */}
          {may?.serverInfo && path !== "cluster" && <ProblemBanner />}
          {may?.readOnly && <StandbyBanner cause={may.readOnly} />}
          <ErrorBoundary>
            <Loaded of={rights}>{() => <Page route={current} />}</Loaded>
          </ErrorBoundary>
        </main>
      </div>
      <UploadPanel />
      <DialogHost />
      <ToastHost />
    </GlobalRightsContext.Provider>
  );
}
