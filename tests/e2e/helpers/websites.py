"""Buckets that are published as static websites."""

import itertools
import json
import re
import types

from helpers.wire import send_unsigned

DOMAIN = "sites.test"
INDEX = {"IndexDocument": {"Suffix": "index.html"}}
_numbers = itertools.count(1)


def website_endpoint(server):
    output = server.log_path.with_suffix(".out").read_text()
    return types.SimpleNamespace(port=int(re.search(r"^websites: .*:(\d+)/$", output, re.M)[1]))


def public_policy(bucket, prefix="", **more):
    allow = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject"}
    statement = allow | {"Resource": f"arn:aws:s3:::{bucket}/{prefix}*"} | more
    return json.dumps({"Version": "2012-10-17", "Statement": [statement]})


class Site:
    """A bucket with a website. Each object contains its key."""

    def __init__(self, server, s3, configuration, keys=(), public=True, name=None):
        self.s3, self.endpoint = s3, website_endpoint(server)
        self.bucket = name or f"site-{next(_numbers)}"
        self.host = f"{self.bucket}.{DOMAIN}:81"
        s3.create_bucket(Bucket=self.bucket, ObjectOwnership="ObjectWriter")
        s3.put_bucket_website(Bucket=self.bucket, WebsiteConfiguration=configuration)
        if public:
            s3.put_bucket_policy(Bucket=self.bucket, Policy=public_policy(self.bucket))
        for key in keys:
            self.put(key)

    def put(self, key, **arguments):
        return self.s3.put_object(**{"Bucket": self.bucket, "Key": key, "Body": key.encode()} | arguments)

    def send(self, target, headers=None, method="GET"):
        return send_unsigned(self.endpoint, method, target, {"Host": self.host} | (headers or {}))

    def get(self, target, headers=None):
        """The status, and the Location, the code of a built-in page, or the body."""
        response = self.send(target, headers)
        if response.body.startswith(b"<html>") and "Location" not in response.headers:
            return response.status, response.headers["x-amz-error-code"]
        return response.status, response.headers["Location"] or response.body.decode()
