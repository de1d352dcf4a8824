"""Maps people of an identity provider to policies, and finds out which rights they get."""

import json
import zipfile

from helpers.admin_api import admin
from helpers.names import unique

ALL = "arn:aws:s3:::*"


def prepare(server):
    server.client().create_bucket(Bucket="shared")
    server.client().put_object(Bucket="shared", Key="k")
    return server


def new_group(server, policy, *identities):
    name = unique("group")
    admin(server, "group", "set", name, policy)
    admin(server, "group", "admit", name, *identities)
    return name


def rights(s3):
    """What the client can do in the bucket `shared`."""
    calls = {"read": s3.get_object, "write": s3.put_object}
    allowed = set()
    for name, call in calls.items():
        try:
            call(Bucket="shared", Key="k")
            allowed.add(name)
        except s3.exceptions.ClientError as error:
            assert error.response["ResponseMetadata"]["HTTPStatusCode"] in (400, 403)
    return allowed


def write_archive(path, policies, users=None, groups=None, keys=None):
    """As `mc admin cluster iam export` writes it. `users` and `groups` map DNs to policies."""
    files = {
        "policies": {name: {"Version": "2012-10-17", "Statement": rules} for name, rules in policies.items()},
        "users": {},
        "groups": {},
        "user_mappings": {},
        "svcaccts": keys or {},
        "stsuser_mappings": {dn: {"policy": names} for dn, names in (users or {}).items()},
        "group_mappings": {dn: {"policy": names} for dn, names in (groups or {}).items()},
    }
    with zipfile.ZipFile(path, "w") as archive:
        for name, content in files.items():
            archive.writestr(f"iam-assets/{name}.json", json.dumps(content))
    return path


def mappings(server):
    found = {}
    for group in json.loads(server.admin("/access")[1])["groups"]:
        for identity in group.get("identities", []):
            found.setdefault(identity, []).extend(group["policies"])
    return {identity: sorted(policies) for identity, policies in found.items()}
