import type { BucketMarks } from "../../api/buckets";
import { currentSession } from "../../api/session";
import { Badge } from "../../ui/notice";

export function Marks({ public_by, versioned, account }: BucketMarks) {
  return (
    <>
      {account && !currentSession().account && <Badge>Account {account}</Badge>}
      {public_by && <Badge tone="warn">{public_by === "acl" ? "Public by ACL" : "Public"}</Badge>}
      {versioned && <Badge tone="info">Versioned</Badge>}
    </>
  );
}
