// The cluster's problems, above every page.
import { getProblems, type Problem, type Problems } from "../api/problems";
import { sentence } from "../lib/format";
import { useLoad } from "../lib/use-load";
import { Advice } from "../pages/cluster/advice";
import { Badge, Notice } from "../ui/notice";

const POLL_MS = 5000;

function Item({ of: { code, severity, state, message, remedy } }: { of: Problem }) {
  const label = state === "unknown" ? state : severity;
  return (
    <li data-code={code} data-state={state}>
      <Badge tone={label === "critical" ? "bad" : "warn"}>{label}</Badge>
      <div>
        <Advice text={`${message}; ${remedy}`} />
      </div>
      <code>{code}</code>
    </li>
  );
}

/** Shows the worst problem, and all of them when it is opened. */
export function ProblemList({ of: { health, problems }, open = false }: { of: Problems; open?: boolean }) {
  if (problems.length === 0) return null;
  const listed = problems.filter(({ remedy }) => remedy !== null);
  const unchecked = problems.filter(({ remedy }) => remedy === null).map(({ code }) => code);
  const worst = problems.find(({ state, severity }) => (state === "unknown" ? state : severity) === health);
  const others = listed.filter((one) => one !== worst).length;
  return (
    <section class="problems" aria-label="Problems">
      <Notice tone={health === "critical" ? "bad" : "warn"}>
        <details open={open}>
          <summary>
            <strong>{worst ? sentence(worst.message) : "Some checks could not run"}</strong>
            {others > 0 && ` (and ${others} more)`}
          </summary>
          <ul>
            {listed.map((one) => (
              <Item key={one.code + one.message} of={one} />
            ))}
          </ul>
          {unchecked.length > 0 && <p>Cannot check for {unchecked.join(", ")}.</p>}
        </details>
      </Notice>
    </section>
  );
}

export function ProblemBanner() {
  const { data, error } = useLoad(getProblems, [], POLL_MS);
  if (error === undefined) return data ? <ProblemList of={data} /> : null;
  // The last result could claim a health that no longer exists.
  return (
    <section class="problems" aria-label="Problems">
      <Notice tone="warn">The state of the cluster is unknown, because the server did not report it.</Notice>
    </section>
  );
}
