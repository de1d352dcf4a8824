"""For tests of replication to other S3 services: a server that hides what it is, and comparing histories."""

import contextlib
import hashlib
import json
import ssl
import types

from helpers.importing import proxy, versions
from helpers.replicating import replication

LABEL = "shale-source-version"
HEADERS = ("ContentType", "CacheControl", "ContentDisposition", "ContentLanguage", "ObjectLockMode")


@contextlib.contextmanager
def disguised(port, authority=None):
    """A target in front of a local server. `requests` records what is sent to keys, and `tamper`, if it is set, takes
    those requests as for importing.proxy. `tamper_bucket` takes the others. With a certificates.Authority, it has
    HTTPS."""
    target, tls = types.SimpleNamespace(ca=None, requests=[], tamper=None, tamper_bucket=None), None
    if authority is not None:
        target.ca, tls = authority.certificate, ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(*authority.give("disguised", port))

    def serve(method, path, forward):
        if "shale-replication" in path:
            return 400, [], b"<Error><Code>InvalidArgument</Code></Error>"
        is_of_key = "/" in path[1:].partition("?")[0] or "versions=" in path
        if is_of_key:
            target.requests.append((method, path))
        tamper = target.tamper if is_of_key else target.tamper_bucket
        try:
            return tamper(method, path, forward) if tamper else forward()
        except OSError:
            return None

    with proxy(port, serve, tls) as target.url:
        yield target


def writes(target):
    return [request for request in target.requests if request[0] not in ("GET", "HEAD")]


def facts_of(s3, bucket, entry):
    if entry.get("Marker"):
        return "marker"
    version = {"Bucket": bucket, "Key": entry["Key"], "VersionId": entry["VersionId"]}
    response = s3.get_object(**version)
    facts = {name: response.get(name) for name in (*HEADERS, "ObjectLockRetainUntilDate")}
    metadata = {name.lower(): value for name, value in response["Metadata"].items()}
    facts["metadata"] = {name: value for name, value in metadata.items() if name != LABEL}
    facts["hold"] = response.get("ObjectLockLegalHoldStatus") == "ON"
    facts["data"] = hashlib.sha256(response["Body"].read()).hexdigest()
    facts["tags"] = {tag["Key"]: tag["Value"] for tag in s3.get_object_tagging(**version)["TagSet"]}
    return facts


def histories(s3, bucket):
    """Each key's versions, newest first, with all that another service can keep of them."""
    return {key: [facts_of(s3, bucket, entry) for entry in entries] for key, entries in versions(s3, bucket).items()}


def bodies(s3, bucket, key):
    """Newest first; None for a delete marker."""
    return [
        None
        if entry.get("Marker")
        else s3.get_object(Bucket=bucket, Key=key, VersionId=entry["VersionId"])["Body"].read()
        for entry in versions(s3, bucket).get(key, [])
    ]


def verify(host, bucket, *flags, status=0):
    return json.loads(replication(host, "verify", bucket, "--json", *flags, keys=None, status=status))


def differences(host, bucket, *flags):
    return sorted((each["kind"], each["key"]) for each in verify(host, bucket, *flags, status=1)["differences"])
