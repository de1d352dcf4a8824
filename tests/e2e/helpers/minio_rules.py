"""Lifecycle rules as XML, including MinIO's elements, which boto3 can neither send nor read."""

import base64
import datetime
import hashlib
import xml.etree.ElementTree
from xml.sax.saxutils import escape

from helpers.wire import request

QUERY = [("lifecycle", "")]


def to_xml(name, value):
    """A dict holds elements, a list repeats one, and None leaves it out."""
    if value is None:
        return ""
    if isinstance(value, list):
        return "".join(to_xml(name, one) for one in value)
    if isinstance(value, dict):
        return f"<{name}>{''.join(to_xml(*item) for item in value.items())}</{name}>"
    return f"<{name}>{str(value).lower() if isinstance(value, bool) else escape(str(value))}</{name}>"


def put_rules(server, bucket, *rules):
    named = [{"ID": f"r{i}", "Status": "Enabled"} | rule for i, rule in enumerate(rules)]
    body = to_xml("LifecycleConfiguration", {"Rule": named}).encode()
    headers = {"content-md5": base64.b64encode(hashlib.md5(body).digest()).decode()}
    return request(server, "PUT", bucket, query=QUERY, headers=headers, body=body)


def _facts(element, path=()):
    name, text = element.tag.rsplit("}", 1)[-1], element.text or ""
    if name == "Tag":
        yield f"Tag/{element.findtext('{*}Key')}", element.findtext("{*}Value") or ""
    elif len(element) > 0:
        for child in element:
            yield from _facts(child, path if name in ("Rule", "Filter", "And") else (*path, name))
    elif name == "Date":
        yield "/".join((*path, name)), datetime.datetime.fromisoformat(text).isoformat()
    elif text and not (path and text in ("0", "false")):
        yield "/".join((*path, name)), text


def get_rules(server, bucket):
    """What each rule says, as {"Expiration/Days": "3"}, without the defaults that a server may spell out."""
    response = request(server, "GET", bucket, query=QUERY)
    if response.code == "NoSuchLifecycleConfiguration":
        return []
    assert response.status == 200, response
    return [dict(_facts(rule)) for rule in xml.etree.ElementTree.fromstring(response.body)]
