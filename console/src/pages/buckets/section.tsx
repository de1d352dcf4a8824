// Routes: /buckets, /buckets/NAME, /buckets/NAME/TAB and /buckets/NAME/object?key=KEY. NAME can be a snapshot's alias.
import type { Route } from "../../lib/router";
import { useLoad } from "../../lib/use-load";
import { Card, Page } from "../../ui/layout";
import { Loaded } from "../../ui/states";
import { BUCKETS_CRUMB } from "../links";
import { ObjectPage } from "../object/object-page";
import { SnapshotPage } from "../snapshots/snapshot-page";
import { BucketPage } from "./bucket-page";
import { loadBucketState } from "./bucket-state";
import { BucketListPage } from "./list-page";

const STATE_POLL_MS = 10_000;

function InBucket({ bucket, route: { path, query } }: { bucket: string; route: Route }) {
  const { data: state, ...load } = useLoad((signal) => loadBucketState(bucket, signal), [], STATE_POLL_MS);
  if (!state) {
    return (
      <Page title={bucket} crumbs={[BUCKETS_CRUMB]}>
        <Card flush>
          <Loaded of={{ ...load, data: state }}>{() => null}</Loaded>
        </Card>
      </Page>
    );
  }
  if (path[2] !== "object" && state.snapshot)
    return <SnapshotPage alias={bucket} snapshot={state.snapshot} query={query} />;
  if (path[2] !== "object")
    return <BucketPage bucket={bucket} state={state} reload={load.reload} tab={path[2]} query={query} />;
  const object = { bucket, key: query.get("key") ?? "", versionId: query.get("version") ?? undefined };
  return <ObjectPage key={object.key} object={object} tab={query.get("tab") ?? undefined} state={state} />;
}

export function BucketsSection({ route }: { route: Route }) {
  const bucket = route.path[1];
  return bucket ? <InBucket key={bucket} bucket={bucket} route={route} /> : <BucketListPage />;
}
