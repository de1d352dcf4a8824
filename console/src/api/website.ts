// A bucket's static website.
import { getXmlSetting, putSetting } from "./s3";
import { currentSession } from "./session";
import { child, children, leaf, node, optionalLeaf, text } from "./xml";

export type KeyChange = "" | "ReplaceKeyPrefixWith" | "ReplaceKeyWith";

/** Empty texts are absent, except `replacement`: an empty one removes the prefix or the key. */
export interface RoutingRule {
  prefix: string;
  errorCode: string;
  protocol: string;
  host: string;
  keyChange: KeyChange;
  replacement: string;
  redirectCode: string;
}

/** It has either `index`, or `redirectHost` and at most `redirectProtocol`. */
export interface Website {
  index: string;
  errorKey: string;
  redirectHost: string;
  redirectProtocol: string;
  rules: RoutingRule[];
}

function parseRule(rule: Element): RoutingRule {
  const condition = child(rule, "Condition");
  const redirect = child(rule, "Redirect");
  const keyChange = (["ReplaceKeyPrefixWith", "ReplaceKeyWith"] as const).find((name) => child(redirect, name)) ?? "";
  return {
    prefix: text(condition, "KeyPrefixEquals"),
    errorCode: text(condition, "HttpErrorCodeReturnedEquals"),
    protocol: text(redirect, "Protocol"),
    host: text(redirect, "HostName"),
    keyChange,
    replacement: text(redirect, keyChange),
    redirectCode: text(redirect, "HttpRedirectCode"),
  };
}

/** null if the bucket has no website. */
export async function getWebsite(bucket: string, signal?: AbortSignal): Promise<Website | null> {
  const root = await getXmlSetting({ bucket }, "website", signal);
  if (!root) return null;
  const redirect = child(root, "RedirectAllRequestsTo");
  return {
    index: text(child(root, "IndexDocument"), "Suffix"),
    errorKey: text(child(root, "ErrorDocument"), "Key"),
    redirectHost: text(redirect, "HostName"),
    redirectProtocol: text(redirect, "Protocol"),
    rules: children(child(root, "RoutingRules"), "RoutingRule").map(parseRule),
  };
}

const optionalNode = (name: string, content: string): string => (content ? node(name, content) : "");

function ruleXml(rule: RoutingRule): string {
  const condition =
    optionalLeaf("KeyPrefixEquals", rule.prefix) + optionalLeaf("HttpErrorCodeReturnedEquals", rule.errorCode);
  return node(
    "RoutingRule",
    optionalNode("Condition", condition),
    node(
      "Redirect",
      optionalLeaf("Protocol", rule.protocol),
      optionalLeaf("HostName", rule.host),
      rule.keyChange ? leaf(rule.keyChange, rule.replacement) : "",
      optionalLeaf("HttpRedirectCode", rule.redirectCode),
    ),
  );
}

function websiteXml(website: Website): string {
  const redirect = optionalLeaf("HostName", website.redirectHost) + optionalLeaf("Protocol", website.redirectProtocol);
  return node(
    "WebsiteConfiguration",
    optionalNode("RedirectAllRequestsTo", redirect),
    optionalNode("IndexDocument", optionalLeaf("Suffix", website.index)),
    optionalNode("ErrorDocument", optionalLeaf("Key", website.errorKey)),
    optionalNode("RoutingRules", website.rules.map(ruleXml).join("")),
  );
}

export function setWebsite(bucket: string, website: Website | null): Promise<void> {
  return putSetting({ bucket }, "website", website ? websiteXml(website) : undefined);
}

/** Where this server serves the bucket's website; undefined if it has no website endpoint. */
export function websiteUrl(bucket: string): string | undefined {
  const endpoint = currentSession().website;
  if (!endpoint) return undefined;
  const isDefaultPort = !endpoint.port || endpoint.port === (endpoint.tls ? 443 : 80);
  return `${endpoint.tls ? "https" : "http"}://${bucket}.${endpoint.domain}${isDefaultPort ? "" : `:${endpoint.port}`}/`;
}
