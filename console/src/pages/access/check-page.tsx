// "Why is this denied?" The question is in the URL, so that it can be sent to an administrator.

import { mdiShieldSearch } from "@mdi/js";
import { useLayoutEffect, useState } from "preact/hooks";
import { type Directory, explain, getDirectory } from "../../api/access";
import { listBuckets } from "../../api/buckets";
import { currentSession } from "../../api/session";
import { isSame } from "../../lib/merge";
import { link, navigate, type Route } from "../../lib/router";
import { useLoad } from "../../lib/use-load";
import { useGlobalRights } from "../../shell/global-rights";
import { SelectField, TextField } from "../../ui/fields";
import { Form } from "../../ui/form";
import { Card, Page } from "../../ui/layout";
import { Empty, Loaded } from "../../ui/states";
import { Verdict } from "./verdict";

type Fields = Record<"user" | "action" | "bucket" | "key", string>;

/** No user can have this name. */
const ANONYMOUS = "*";
const COMMON_ACTIONS = [
  ..."GetObject PutObject DeleteObject ListBucket ListBucketVersions GetObjectVersion DeleteObjectVersion".split(" "),
  ..."GetObjectTagging PutObjectTagging AbortMultipartUpload CreateBucket DeleteBucket PutBucketPolicy".split(" "),
].map((name) => `s3:${name}`);

const isListing = (action: string) => /^s3:ListBucket/i.test(action);
const takesBucket = (action: string) => !/^(admin:|s3:ListAllMyBuckets$)/i.test(action);

function ask({ user, action, bucket, key }: Fields) {
  const resource = takesBucket(action) && {
    bucket,
    ...(isListing(action) ? { prefix: key } : { key: key || undefined }),
  };
  const other = user !== "" && user !== currentSession().user;
  return explain({ action, ...resource, ...(other && { user: user === ANONYMOUS ? "" : user }) });
}

function useMayAskForOthers(): boolean {
  const may = useGlobalRights();
  return may.listUsers && may.getPolicy;
}

function QuestionForm({
  fields,
  setFields,
  onAsk,
  directory,
}: {
  fields: Fields;
  setFields: (fields: Fields) => void;
  onAsk: () => void;
  directory: Directory | undefined;
}) {
  const mayAskForOthers = useMayAskForOthers();
  const bind = (name: keyof Fields) => ({
    value: fields[name],
    onChange: (value: string) => setFields({ ...fields, [name]: value }),
  });
  const users = directory?.users ?? [];
  const buckets = useLoad(listBuckets, []).data ?? [];
  const who: [string, string][] = [
    ["", "Myself"],
    [ANONYMOUS, "An anonymous client"],
    ...users.map(({ name }): [string, string] => [name, name]),
  ];
  return (
    <Form submit="Check" onSubmit={async () => onAsk()}>
      <div class="columns">
        {mayAskForOthers && <SelectField label="User" options={who} {...bind("user")} />}
        <TextField label="Action" required suggestions={COMMON_ACTIONS} {...bind("action")} />
        {takesBucket(fields.action) && (
          <>
            <TextField label="Bucket" required suggestions={buckets.map(({ name }) => name)} {...bind("bucket")} />
            <TextField label={isListing(fields.action) ? "Prefix" : "Key"} {...bind("key")} />
          </>
        )}
      </div>
    </Form>
  );
}

/** The URL names the user, so that it means the same to whoever opens it. */
const withUser = (fields: Fields): Fields => ({ ...fields, user: fields.user || (currentSession().user ?? "") });

export function CheckPage({ route: { query } }: { route: Route }) {
  const value = (name: keyof Fields) => query.get(name) ?? "";
  const asked: Fields = { user: value("user"), action: value("action"), bucket: value("bucket"), key: value("key") };
  const answer = useLoad(async () => asked.action && ask(asked), [query.toString()]);
  const mayAskForOthers = useMayAskForOthers();
  const directory = useLoad(async (signal) => (mayAskForOthers ? getDirectory(signal) : undefined), []).data;
  const initial = { ...asked, action: asked.action || "s3:GetObject" };
  const [fields, setFields] = useState(initial);
  // A verdict is shown only beside the question that it answers.
  const answered = isSame(withUser(fields), withUser(asked));
  useLayoutEffect(() => {
    if (!answered) setFields(initial);
  }, [query.toString()]);
  const onAsk = () => {
    navigate(link(["check"], withUser(fields)), { replace: true });
    answer.reload();
  };
  return (
    <Page title="Check access" subtitle="Find out why a request is allowed or denied, without making it.">
      <Card>
        <QuestionForm fields={fields} setFields={setFields} onAsk={onAsk} directory={directory} />
      </Card>
      <Card>
        <Loaded of={answered ? answer : { ...answer, data: "" as const, error: undefined }}>
          {(explanation) =>
            explanation ? (
              <Verdict explanation={explanation} user={withUser(asked).user} directory={directory} />
            ) : (
              <Empty icon={mdiShieldSearch} title="Why is this denied?">
                Describe a request to see the statement that decides it.
              </Empty>
            )
          }
        </Loaded>
      </Card>
    </Page>
  );
}
