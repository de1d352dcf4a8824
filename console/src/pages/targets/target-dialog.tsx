import { useState } from "preact/hooks";
import { changeTarget, type Target, type TargetDefinition, type WhenFull } from "../../api/notifications";
import { FormDialog } from "../../ui/dialog";
import { Checkbox, CodeField, SelectField, TextField } from "../../ui/fields";
import { BrokerFields, brokerDefinition, brokerSettings, typeOfUrl } from "./broker-fields";

const DEFAULT_MAX_EVENTS = 100_000;

/** Secrets cannot be read back, so an edit either keeps the whole connection or replaces it. */
export function TargetDialog({ target, onChange }: { target?: Target; onChange: () => void }) {
  const [name, setName] = useState(target?.name ?? "");
  const [connects, setConnects] = useState(target === undefined);
  const [fields, setFields] = useState({ url: "", token: "", user: "", password: "", ca: "" });
  const [broker, setBroker] = useState(brokerSettings(target?.connection));
  const [maxEvents, setMaxEvents] = useState(`${target?.max_events ?? DEFAULT_MAX_EVENTS}`);
  const [whenFull, setWhenFull] = useState<WhenFull>(target?.when_full ?? "reject");
  const bind = (field: keyof typeof fields) => ({
    value: fields[field],
    onChange: (value: string) => setFields((current) => ({ ...current, [field]: value })),
  });
  const url = fields.url.trim();
  const type = typeOfUrl(url);
  const takesToken = type === "webhook" || type === "nats";
  const usesTls = /^(https|tls|kafkas|amqps):/i.test(url);
  const connection: TargetDefinition = {
    ...fields,
    ...brokerDefinition(type, broker),
    url,
    token: takesToken ? fields.token : "",
    ca: usesTls ? fields.ca : "",
  };
  const submit = () =>
    changeTarget(target ? "update" : "add", name, {
      ...(connects && connection),
      max_events: Number(maxEvents),
      when_full: whenFull,
    }).then(onChange);
  return (
    <FormDialog title={target ? `Edit ${name}` : "Add a target"} submit="Save target" onSubmit={submit}>
      {target ? (
        <Checkbox label="Replace the URL, credentials and CA" value={connects} onChange={setConnects} />
      ) : (
        <TextField label="Name" required value={name} onChange={setName} hint="1 to 64 letters, digits and . _ -" />
      )}
      {connects && (
        <>
          <TextField
            label="URL"
            required
            {...bind("url")}
            hint="http:// or https:// for a webhook; nats:// or tls:// for NATS; kafka:// or kafkas:// for Kafka; amqp:// or amqps:// for AMQP."
          />
          <BrokerFields type={type} value={broker} onChange={setBroker} />
          {takesToken && (
            <TextField
              label="Token"
              type="password"
              autocomplete="new-password"
              {...bind("token")}
              hint="Optional. Give either a token, or a user and a password."
            />
          )}
          <TextField label="User" {...bind("user")} />
          <TextField label="Password" type="password" autocomplete="new-password" {...bind("password")} />
          {usesTls && <CodeField label="CA certificates" rows={3} {...bind("ca")} hint="Optional, in PEM format." />}
        </>
      )}
      <TextField
        label="Queue limit (events)"
        type="number"
        min={1}
        required
        value={maxEvents}
        onChange={setMaxEvents}
      />
      <SelectField
        label="When the queue is full"
        value={whenFull}
        onChange={setWhenFull}
        options={[
          ["reject", "Reject the writes that cause events"],
          ["drop", "Drop the events"],
        ]}
      />
    </FormDialog>
  );
}
