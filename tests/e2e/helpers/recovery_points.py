"""Marks, lists and merges the recovery points of a site."""

import datetime
import json

from helpers.replicating import admin
from helpers.sites import status_of


def mark_point():
    """The present time as an argument, and as part of an alias."""
    now = datetime.datetime.now(datetime.UTC)
    return now.isoformat(timespec="milliseconds").replace("+00:00", "Z"), now.strftime("at-%Y%m%d-%H%M%S-%f")[:-3]


def points(host):
    return json.loads(admin(host, "site", "points", "--json"))


def summary(host):
    return status_of(host)["recovery_points"]


def merge(host, name, bucket, more=""):
    status, body = host.admin(f"/site/merge?point={name}&bucket={bucket}{more}", "POST")
    return {one["key"]: one["result"] for one in json.loads(body)["changes"]} if status == 200 else body
