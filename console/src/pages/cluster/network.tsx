// The bad links between hosts, as a graph and as a list.
import { type Host, hostName, type Link } from "../../api/cluster";
import { formatCount } from "../../lib/format";
import { Card } from "../../ui/layout";
import { Badge } from "../../ui/notice";
import { Table } from "../../ui/table";
import { byText, LINK_STATES } from "./conditions";
import { useRowPages } from "./row-pages";

const VERTICES_MAX = 8;
const LABEL_LENGTH_MAX = 22;
const PAGE_LINKS = 3;
const [WIDTH, HEIGHT, RADIUS_X, RADIUS_Y] = [460, 140, 70, 58];

/** The hosts of each vertex. A large cluster shows only hosts with bad links, and merges those that have the same. */
function groupHosts(hosts: Host[], links: Link[]): string[][] {
  const names = hosts.map(hostName).sort(byText);
  if (names.length <= VERTICES_MAX) return names.map((name) => [name]);
  const groups = new Map<string, { names: string[]; degree: number }>();
  for (const name of names) {
    const own = links.flatMap(({ a, b, state }) => (a === name ? [b + state] : b === name ? [a + state] : []));
    const key = own.sort().join();
    if (key) groups.set(key, { names: [...(groups.get(key)?.names ?? []), name], degree: own.length });
  }
  // Each vertex is followed by its neighbours, so that the limit leaves out whole links.
  const byWeight = [...groups.values()]
    .sort((x, y) => y.degree * y.names.length - x.degree * x.names.length)
    .map((one) => one.names);
  const chosen = new Set<string[]>();
  for (const group of byWeight) {
    if (chosen.size >= VERTICES_MAX - 1) break;
    for (const one of [group, ...byWeight.filter((other) => between(links, group, other).length > 0)]) chosen.add(one);
  }
  return [...chosen].slice(0, VERTICES_MAX);
}

function between(links: Link[], one: string[], other: string[]): Link[] {
  return links.filter(({ a, b }) => (one.includes(a) && other.includes(b)) || (one.includes(b) && other.includes(a)));
}

function labelOf([first = "", ...others]: string[]): string {
  if (others.length > 0) return formatCount(others.length + 1, "host");
  return first.length > LABEL_LENGTH_MAX ? `${first.slice(0, LABEL_LENGTH_MAX - 1)}…` : first;
}

export function LinkGraph({ hosts, links }: { hosts: Host[]; links: Link[] }) {
  const vertices = groupHosts(hosts, links).map((names, index, all) => {
    const angle = (2 * Math.PI * (index + 0.5)) / all.length;
    return { names, x: WIDTH / 2 - RADIUS_X * Math.sin(angle), y: HEIGHT / 2 - RADIUS_Y * Math.cos(angle) };
  });
  const edges = vertices.flatMap((from, index) =>
    vertices.slice(index + 1).map((to) => ({ from, to, bad: between(links, from.names, to.names) })),
  );
  const omitted = links.length - edges.reduce((sum, edge) => sum + edge.bad.length, 0);
  return (
    <section class="card panel" aria-label="Network">
      <div class="row">
        <h2 class="grow">{formatCount(links.length, "bad link")}</h2>
        {[...new Set(links.map((one) => one.state))].map((state) => (
          <span key={state} class={`link-key hint ${LINK_STATES[state].tone}`}>
            <svg aria-hidden="true" width="22" height="4">
              <line class={`link ${state}`} x1="0" y1="2" x2="22" y2="2" />
            </svg>
            {LINK_STATES[state].text}
          </span>
        ))}
      </div>
      <svg class="link-graph" viewBox={`0 0 ${WIDTH} ${HEIGHT}`} role="img" aria-label="Graph of the bad links">
        {edges.map(
          ({ from, to, bad: [first] }) =>
            first && (
              <line
                key={first.a + first.b}
                class={`link ${first.state} ${LINK_STATES[first.state].tone}`}
                x1={from.x}
                y1={from.y}
                x2={to.x}
                y2={to.y}
              />
            ),
        )}
        {vertices.map(({ names, x, y }) => {
          const isLeft = x < WIDTH / 2 - 1;
          const isBlamed = links.some(({ blamed }) => blamed !== null && names.includes(blamed));
          return (
            <g key={names[0]} class={isBlamed ? "bad" : undefined}>
              <title>{names.join(", ")}</title>
              <circle cx={x} cy={y} r={names.length > 1 ? 9 : 6} />
              <text x={x + (isLeft ? -14 : 14)} y={y + 4} text-anchor={isLeft ? "end" : "start"}>
                {labelOf(names)}
              </text>
            </g>
          );
        })}
      </svg>
      {omitted > 0 && <p class="hint">Not drawn: {formatCount(omitted, "link")}.</p>}
    </section>
  );
}

export function LinkList({ links }: { links: Link[] }) {
  // The many links of one bad host must not bury the others.
  const sorted = [...links].sort((left, right) => Number(left.blamed !== null) - Number(right.blamed !== null));
  const { rows, pager } = useRowPages(sorted, PAGE_LINKS, "link");
  return (
    <Card flush>
      <Table
        label="Bad links"
        rows={rows}
        rowKey={({ a, b }) => `${a} ${b}`}
        columns={[
          { title: "Between", kind: "main", cell: ({ a, b }) => `${a} and ${b}` },
          {
            title: "State",
            cell: ({ state }) => <Badge tone={LINK_STATES[state].tone}>{LINK_STATES[state].text}</Badge>,
          },
        ]}
      />
      {pager}
    </Card>
  );
}
