import { mdiArrowUp, mdiDeleteOutline, mdiPencilOutline, mdiPlus, mdiSignDirection } from "@mdi/js";
import { useState } from "preact/hooks";
import { getWebsite, type KeyChange, type RoutingRule, setWebsite } from "../../api/website";
import { isSame } from "../../lib/merge";
import { Button } from "../../ui/button";
import { confirmAction, FormDialog, openDialog } from "../../ui/dialog";
import { SelectField, TextField } from "../../ui/fields";
import { Card } from "../../ui/layout";
import { Menu } from "../../ui/menu";
import { Empty } from "../../ui/states";
import { Detailed, Table } from "../../ui/table";
import { replaceRule, type SaveRule } from "./rule-list";

export const PROTOCOLS: [string, string][] = [
  ["", "As requested"],
  ["https", "https"],
  ["http", "http"],
];
const KEY_CHANGES: [KeyChange, string][] = [
  ["", "Keep the key"],
  ["ReplaceKeyPrefixWith", "Replace the prefix"],
  ["ReplaceKeyWith", "Replace the whole key"],
];
const NEW_RULE: RoutingRule = {
  prefix: "",
  errorCode: "",
  protocol: "",
  host: "",
  keyChange: "ReplaceKeyPrefixWith",
  replacement: "",
  redirectCode: "",
};

function RuleDialog({ stored, save }: { stored?: RoutingRule; save: SaveRule<RoutingRule> }) {
  const [rule, setRule] = useState(stored ?? NEW_RULE);
  const field = (name: Exclude<keyof RoutingRule, "keyChange">) => ({
    value: rule[name],
    onChange: (value: string) => setRule({ ...rule, [name]: value }),
  });
  return (
    <FormDialog
      title={stored ? "Edit routing rule" : "Add a routing rule"}
      submit="Save rule"
      onSubmit={() => save(stored, rule)}
    >
      <div class="columns">
        <TextField label="If the key starts with" {...field("prefix")} hint="Empty for all keys." />
        <TextField label="Only after error" type="number" min={400} {...field("errorCode")} hint="Such as 404." />
      </div>
      <div class="columns">
        <SelectField label="Protocol" options={PROTOCOLS} {...field("protocol")} />
        <TextField label="Host name" placeholder="As requested" {...field("host")} />
      </div>
      <SelectField
        label="Key"
        options={KEY_CHANGES}
        value={rule.keyChange}
        onChange={(keyChange) => setRule({ ...rule, keyChange })}
      />
      {rule.keyChange && <TextField label="Replacement" {...field("replacement")} />}
      <TextField label="Redirect status" type="number" min={301} placeholder="301" {...field("redirectCode")} />
    </FormDialog>
  );
}

const conditionOf = (rule: RoutingRule) => `/${rule.prefix}*${rule.errorCode && ` after error ${rule.errorCode}`}`;

function redirectOf({ protocol, host, keyChange, replacement, prefix, redirectCode }: RoutingRule): string {
  const path = { "": `${prefix}*`, ReplaceKeyPrefixWith: `${replacement}*`, ReplaceKeyWith: replacement }[keyChange];
  return `${redirectCode || "301"} to ${host}/${path}${protocol && ` over ${protocol}`}`;
}

interface Props {
  bucket: string;
  rules: RoutingRule[];
  editable: boolean;
  reload: () => void;
}

export function RoutingCard({ bucket, rules, editable, reload }: Props) {
  const change = async (edit: (current: RoutingRule[]) => RoutingRule[]) => {
    try {
      const current = await getWebsite(bucket);
      if (!current?.index) throw new Error("Not saved, because someone else has turned off or redirected the website.");
      await setWebsite(bucket, { ...current, rules: edit(current.rules) });
    } finally {
      reload();
    }
  };
  const save: SaveRule<RoutingRule> = (before, after) => change((current) => replaceRule(current, before, after));
  const moveToTop = (rule: RoutingRule) =>
    change((current) => [
      ...current.filter((one) => isSame(one, rule)),
      ...current.filter((one) => !isSame(one, rule)),
    ]);
  const menu = (rule: RoutingRule) => (
    <Menu
      label={`Actions for ${conditionOf(rule)}`}
      items={[
        { label: "Edit", icon: mdiPencilOutline, run: () => openDialog(<RuleDialog stored={rule} save={save} />) },
        {
          label: "Move to top",
          icon: mdiArrowUp,
          run: () =>
            openDialog(
              <FormDialog title="Move this rule to the top?" submit="Move rule" onSubmit={() => moveToTop(rule)}>
                <p>It then takes precedence over all other rules.</p>
              </FormDialog>,
            ),
        },
        {
          label: "Delete",
          icon: mdiDeleteOutline,
          danger: true,
          run: () =>
            confirmAction("Delete this rule?", `It redirects ${conditionOf(rule)}.`, "Delete rule", () =>
              save(rule, undefined),
            ),
        },
      ]}
    />
  );
  const add = editable && (
    <Button icon={mdiPlus} onClick={() => openDialog(<RuleDialog save={save} />)}>
      Add rule
    </Button>
  );
  return (
    <Card flush title="Routing rules" description="The first matching rule redirects the request." actions={add}>
      {rules.length === 0 ? (
        <Empty icon={mdiSignDirection} title="No routing rules" />
      ) : (
        <Table
          label="Routing rules"
          rows={rules}
          rowKey={(rule) => `${rules.indexOf(rule)}`}
          columns={[
            {
              title: "Rule",
              kind: "main",
              cell: (rule) => <Detailed detail={redirectOf(rule)}>{conditionOf(rule)}</Detailed>,
            },
            editable && { title: "Actions", kind: "control", cell: menu },
          ]}
        />
      )}
    </Card>
  );
}
