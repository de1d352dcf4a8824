// Every host at a glance. In a large cluster, only the first few that need attention are named.
import { type Cluster, hostName } from "../../api/cluster";
import { link } from "../../lib/router";
import { sortHosts } from "./conditions";

const NAMED_MAX = 8;
const NAMED_AMONG_MANY_MAX = 4;

export function HostMap({ cluster: { hosts, network } }: { cluster: Cluster }) {
  const sorted = sortHosts(hosts, network);
  const hasMany = hosts.length > NAMED_MAX;
  const named = hasMany ? sorted.filter(({ tone }) => tone !== "good").slice(0, NAMED_AMONG_MANY_MAX) : sorted;
  const healthy = sorted.filter(({ tone }) => tone === "good").length;
  const summary = `${healthy} of ${hosts.length} without problems`;
  return (
    <section class="card panel" aria-label="Hosts">
      <div class="row">
        <h2 class="grow">Hosts</h2>
        <span class="hint">{summary}</span>
      </div>
      {hasMany && (
        <div class="host-squares" role="img" aria-label={summary}>
          {sorted.map(({ host, text, tone }) => (
            <span key={host.id} class={tone} title={`${hostName(host)}: ${text}`} />
          ))}
        </div>
      )}
      <div class="host-tiles">
        {named.map(({ host, text, tone }) => (
          <a
            key={host.id}
            class={tone}
            href={link(["cluster", "hosts"], { search: host.address ?? undefined })}
            title={hostName(host)}
          >
            <span>{hostName(host)}</span>
            <span class="status">{text}</span>
          </a>
        ))}
      </div>
    </section>
  );
}
