import type { Connection, Target, TargetDefinition } from "../../api/notifications";
import { Checkbox, SelectField, TextField } from "../../ui/fields";

const MECHANISMS = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"];

export function typeOfUrl(url: string): Target["type"] {
  if (/^(nats|tls):/i.test(url)) return "nats";
  if (/^kafkas?:/i.test(url)) return "kafka";
  return /^amqps?:/i.test(url) ? "amqp" : "webhook";
}

/** The settings of all types, so that none is lost while the URL is being typed. */
export function brokerSettings(stored?: Connection | null) {
  return {
    subject: stored?.subject ?? "",
    jetstream: stored?.jetstream ?? false,
    topic: stored?.topic ?? "",
    sasl_mechanism: stored?.sasl_mechanism ?? "PLAIN",
    exchange: stored?.exchange ?? "",
    routing_key: stored?.routing_key ?? "",
    exchange_type: stored?.exchange_type ?? "",
    durable: stored?.durable ?? true,
    auto_delete: stored?.auto_delete ?? false,
    mandatory: stored?.mandatory ?? true,
  };
}
type Settings = ReturnType<typeof brokerSettings>;

export function brokerDefinition(type: Target["type"], settings: Settings): TargetDefinition {
  const { subject, jetstream, topic, sasl_mechanism, ...amqp } = settings;
  return {
    webhook: {},
    nats: { subject, jetstream },
    kafka: { topic, sasl_mechanism },
    amqp: amqp.exchange_type ? amqp : { ...amqp, durable: true, auto_delete: false },
  }[type];
}

interface Props {
  type: Target["type"];
  value: Settings;
  onChange: (update: (current: Settings) => Settings) => void;
}

export function BrokerFields({ type, value, onChange }: Props) {
  const bind = <Field extends keyof Settings>(field: Field) => ({
    value: value[field],
    onChange: (changed: Settings[Field]) => onChange((current) => ({ ...current, [field]: changed })),
  });
  switch (type) {
    case "webhook":
      return null;
    case "nats":
      return (
        <>
          <TextField label="Subject" required {...bind("subject")} />
          <Checkbox label="JetStream" hint="Wait until a stream has stored each message." {...bind("jetstream")} />
        </>
      );
    case "kafka":
      return (
        <>
          <TextField label="Topic" required {...bind("topic")} />
          <SelectField
            label="SASL mechanism"
            options={MECHANISMS.map((name) => [name, name])}
            {...bind("sasl_mechanism")}
          />
        </>
      );
    case "amqp":
      return (
        <>
          <TextField label="Exchange" hint="Without one, the routing key names a queue." {...bind("exchange")} />
          <TextField label="Routing key" {...bind("routing_key")} />
          <TextField
            label="Declare the exchange as"
            suggestions={["direct", "fanout", "topic", "headers"]}
            hint="If this is empty, the exchange must exist."
            {...bind("exchange_type")}
          />
          {value.exchange_type && <Checkbox label="Durable" {...bind("durable")} />}
          {value.exchange_type && <Checkbox label="Auto-delete" {...bind("auto_delete")} />}
          <Checkbox label="Mandatory" hint="Keep an event until a queue takes it." {...bind("mandatory")} />
        </>
      );
  }
}
