"""Generates upload forms in the shapes that SDKs and hand-written pages give them, and observes their outcome."""

import base64
import dataclasses
import datetime
import functools
import hashlib
import hmac
import json
import re
import typing
import urllib.parse
import zlib

import boto3
import botocore.config

from helpers import forms, wire

HOUR, DAY = datetime.timedelta(hours=1), datetime.timedelta(days=1)
BASIC, EXTENDED = "%Y%m%dT%H%M%SZ", "%Y-%m-%dT%H:%M:%SZ"
STORED_HEADERS = (
    "content-(type|length|disposition|encoding|language)|cache-control|expires|x-amz-(meta-.*|storage-class)"
)


@dataclasses.dataclass
class Form:
    """Everything but the credentials, so that two servers can get the same form."""

    bucket: str
    folder: str  # of this form alone
    name: str = "photo.png"
    key: str = "{folder}/{name}"
    style: str = "page"
    version: int = 4
    fields: dict = dataclasses.field(default_factory=dict)
    conditions: list = dataclasses.field(default_factory=list)
    content: bytes = b"hello"
    disposition: str = 'form-data; name="file"; filename="{name}"'
    lifetime: datetime.timedelta = HOUR
    time_format: str = EXTENDED
    age: datetime.timedelta = datetime.timedelta()
    scope_age: datetime.timedelta | None = None
    omitted: tuple = ()  # fields, together with their conditions
    headers: dict = dataclasses.field(default_factory=dict)
    edits: dict = dataclasses.field(default_factory=dict)  # of the "document", "policy", "fields" and "body"

    def edited(self, what, value):
        return self.edits.get(what, lambda same: same)(value)

    @property
    def full_key(self):
        return self.key.replace("{folder}", self.folder).replace("{name}", self.name)


@functools.cache
def client_of(access_key, secret_key, version):
    config = botocore.config.Config(signature_version="s3v4" if version == 4 else "s3")
    keys = {"aws_access_key_id": access_key, "aws_secret_access_key": secret_key}
    return boto3.client("s3", "us-east-1", endpoint_url="http://127.0.0.1", config=config, **keys)


def signed_by_boto3(form, signer):
    s3, seconds = client_of(signer.access_key, signer.secret_key, form.version), int(form.lifetime.total_seconds())
    return s3.generate_presigned_post(form.bucket, form.full_key, {**form.fields}, [*form.conditions], seconds)[
        "fields"
    ]


def signed_by_hand(form, signer):
    """MinIO's SDKs write every condition as a list, and those for Go and JavaScript send the bucket as a field."""
    now = datetime.datetime.now(datetime.UTC)
    day = (now - (form.age if form.scope_age is None else form.scope_age)).strftime("%Y%m%d")
    own = {"bucket": form.bucket}
    if form.version == 4:
        own["x-amz-algorithm"] = "AWS4-HMAC-SHA256"
        own["x-amz-credential"] = f"{signer.access_key}/{day}/us-east-1/s3/aws4_request"
        own["x-amz-date"] = (now - form.age).strftime(BASIC)
    own = {name: value for name, value in own.items() if name not in form.omitted}
    conditions = [{name: value} if form.style == "page" else ["eq", f"${name}", value] for name, value in own.items()]
    prefix, variable, _ = form.full_key.partition("${")
    conditions += [["starts-with" if variable else "eq", "$key", prefix], *form.conditions]
    document = {"expiration": (now + form.lifetime).strftime(form.time_format), "conditions": conditions}
    text = json.dumps(document, indent=2 if form.style == "page" else None, ensure_ascii=form.style == "minio-py")
    policy = form.edited("policy", base64.b64encode(form.edited("document", text).encode()).decode())
    fields = {"key": form.full_key} | form.fields | own | {"policy": policy}
    if form.style not in ("minio-go", "minio-js"):
        fields.pop("bucket", None)
    if form.version == 2:
        signature = base64.b64encode(hmac.digest(signer.secret_key.encode(), policy.encode(), "sha1")).decode()
        return fields | {"AWSAccessKeyId": signer.access_key, "signature": signature}
    secret = b"AWS4" + signer.secret_key.encode()
    for word in day, "us-east-1", "s3", "aws4_request", policy:
        secret = hmac.digest(secret, word.encode(), "sha256")
    return fields | {"x-amz-signature": secret.hex()}


def send(server, form):
    # boto3 offers no way to make these choices.
    is_plain = not (form.edits or form.omitted or form.age) and form.time_format == EXTENDED
    is_plain &= "${" not in form.key.removesuffix("${filename}")
    sign = signed_by_boto3 if form.style == "boto3" and is_plain else signed_by_hand
    fields = form.edited("fields", list(sign(form, server.signer).items()))
    extra = "Content-Type: text/plain; charset=utf-8\r\n" if form.style == "minio-java" else ""
    body = b"".join(forms.part(name, value, headers=extra) for name, value in fields)
    disposition = form.disposition.replace("{name}", form.name)
    body += f"--{forms.BOUNDARY}\r\nContent-Disposition: {disposition}\r\nContent-Type: image/x-part\r\n\r\n".encode()
    body += form.content + f"\r\n--{forms.BOUNDARY}--\r\n".encode()
    return forms.send(server, form.bucket, form.edited("body", body), form.headers)


def outcome(server, form):
    """The response, and the objects in the form's folder."""
    response = send(server, form)
    found = {"status": response.status}
    if response.status < 400:
        url = urllib.parse.urlsplit(response.headers.get("location", ""))
        found["location"] = [urllib.parse.unquote(url.path), url.path.count("/"), url.fragment]
        is_encrypted = "x-amz-server-side-encryption" in form.fields  # MinIO then redirects with its sealed ETag
        found["query"] = sorted(
            (n, "" if n == "etag" and is_encrypted else v) for n, v in urllib.parse.parse_qsl(url.query)
        )
        found["document"] = sorted(re.findall("<(Bucket|Key)>(.*?)<", response.body.decode()))
    with wire.Connection(server) as connection:
        query = [("prefix", f"{form.folder}/"), ("encoding-type", "url")]
        for key in re.findall("<Key>(.*?)<", connection.request("GET", f"/{form.bucket}", query).body.decode()):
            key = urllib.parse.unquote_plus(key)
            path = f"/{form.bucket}/{urllib.parse.quote(key)}"
            stored = connection.request("GET", path)
            tags = connection.request("GET", path, [("tagging", "")]).body.decode()
            found["key"] = [*found.get("key", []), key]
            found["content"] = hashlib.sha256(stored.body).hexdigest()
            found["tags"] = sorted(re.findall("<Key>(.*?)</Key><Value>(.*?)<", tags))
            found |= {
                n.lower(): v.strip() for n, v in stored.headers.items() if re.fullmatch(STORED_HEADERS, n.lower())
            }
            found["x-amz-storage-class"] = found.get("x-amz-storage-class") or "STANDARD"
    return found


# --- habits: each changes one aspect of a form ---


def having(**changes):
    return lambda form: vars(form).update(changes)


def condition(*conditions):
    return lambda form: form.conditions.extend(conditions)


def field(name, value, prefix=None, covered=True):
    def apply(form):
        form.fields[name] = value
        if covered:
            form.conditions.append({name: value} if prefix is None else ["starts-with", f"${name}", prefix])

    return apply


def edit(what, change):
    return lambda form: form.edits.update({what: change})


def both(*habits):
    return lambda form: [habit(form) for habit in habits]


def size(low, high):
    return condition(["content-length-range", low, high])


def size_text(text):
    return both(size(0, "SIZE"), edit("document", lambda document: document.replace('"SIZE"', text)))


def file_named(parameters):
    return having(key="{folder}/${filename}", disposition=f"form-data; {parameters}")


def after_file(part):
    end = f"--{forms.BOUNDARY}--".encode()
    return edit("body", lambda body: body.replace(end, part + end))


def encoded(digest):
    return base64.b64encode(digest).decode()


def capitalize_members(policy):
    return encoded(re.sub(b'"(expiration|conditions)"', lambda name: name[0].title(), base64.b64decode(policy)))


STRAY = [
    field("x-amz-algorithm", "AWS4-HMAC-SHA256"),
    field("x-amz-credential", "other/20200101/us-east-1/s3/aws4_request"),
    field("x-amz-date", "20200101T000000Z"),
]
TAGS = "<Tagging><TagSet><Tag><Key>a</Key><Value>b c</Value></Tag></TagSet></Tagging>"
CRC = both(
    having(content=b"hello"),
    field("x-amz-checksum-algorithm", "CRC32"),
    field("x-amz-checksum-crc32", encoded(zlib.crc32(b"hello").to_bytes(4))),
)

# A form gets at most one habit of each group. Both servers store it, with the same outcome.
ACCEPTED = {
    "size": {
        "an integer size": size(1, 1048576),
        "a size as a float": size(0.0, 1572864.0),
        "a size with a fraction": size(0.5, 104857.6),
        "a size with an exponent": size_text("1.048576E7"),
        "sizes as strings": size("1", "1048576"),
        "a negative minimum": size(-1, 1048576),
        "the largest safe integer": size(0, 2**53 - 1),
        "a size beyond 64 bits": size_text("1e21"),
        "the exact size": both(having(content=b"hello"), size(5, 5.0)),
    },
    "type": {
        "a type": field("Content-Type", "image/jpeg"),
        "a type by prefix": field("content-type", "image/webp", "image/"),
        "any type": field("Content-Type", "text/plain; charset=utf-8", ""),
        "an empty type": field("Content-Type", "", ""),
        "a type with codecs": field("Content-Type", "video/webm;codecs=vp8,opus", "video/"),
        "any type, but none sent": condition(["starts-with", "$Content-Type", ""]),
    },
    "metadata": {
        "metadata": field("x-amz-meta-Owner", "Ann Lee"),
        "empty metadata": field("x-amz-meta-note", "", ""),
        "metadata with an underscore": field("x-amz-meta-user_id", "7", ""),
        "padded metadata": field("x-amz-meta-title", " a  b ", ""),
        "the file name in metadata": field("x-amz-meta-name", "${filename}"),
        "optional metadata": condition(["starts-with", "$x-amz-meta-tag", ""]),
        "metadata that must be empty": condition({"x-amz-meta-tag": ""}),
    },
    "headers": {
        "caching": both(
            field("Cache-Control", "max-age=60, public"), field("Expires", "Thu, 01 Dec 2044 16:00:00 GMT")
        ),
        "a disposition": field("Content-Disposition", 'attachment; filename="a b.txt"', "attachment"),
        "the file name in a disposition": field("Content-Disposition", "inline; filename=${filename}", ""),
        "an encoding and a language": both(field("Content-Encoding", "br"), field("Content-Language", "de")),
        "a digest": both(having(content=b"hello"), field("Content-MD5", encoded(hashlib.md5(b"hello").digest()))),
        "a checksum": CRC,
        "tags": field("tagging", TAGS),
        "a storage class": field("x-amz-storage-class", "STANDARD"),
        "reduced redundancy": field("x-amz-storage-class", "REDUCED_REDUNDANCY"),
        "an empty storage class": field("x-amz-storage-class", ""),
        "encryption": field("x-amz-server-side-encryption", "AES256"),
        "an empty token": field("x-amz-security-token", ""),
    },
    "acl": {
        "a private ACL": field("acl", "private"),
        "a public ACL": field("acl", "public-read"),
        "an ACL as a header": field("x-amz-acl", "bucket-owner-full-control"),
        "an empty ACL": field("acl", "", ""),
        "an unknown ACL": field("acl", "public"),
    },
    "response": {
        **{f"status {text!r}": field("success_action_status", text) for text in ("200", "201", "204", "302", "")},
        "a redirect": field("success_action_redirect", "https://app.test/done"),
        "a redirect with a query": field("success_action_redirect", "https://app.test/done?id=1#top", "https://"),
        "a relative redirect": field("success_action_redirect", "/done"),
        "a redirect to an app": field("success_action_redirect", "myapp://done/now"),
        "an empty redirect": field("success_action_redirect", "", ""),
        "the former name of redirects": field("redirect", "https://app.test/done"),
    },
    "page": {
        "an ignored field": field("x-ignore-csrf", "token", covered=False),
        "the fields of an upload widget": both(field("name", "a.png", ""), field("utf8", "✓", "")),
        "a field that only Flash sends": condition(["starts-with", "$Filename", ""]),
        "a length field": field("Content-Length", "5", ""),
        "two conditions in one object": both(
            field("x-amz-meta-a", "1", covered=False),
            field("x-amz-meta-b", "2", covered=False),
            condition({"x-amz-meta-a": "1", "x-amz-meta-b": "2"}),
        ),
        "an empty condition": condition({}),
        "an operator in capitals": both(
            field("x-amz-meta-a", "1", covered=False), condition(["EQ", "$X-Amz-Meta-A", "1"])
        ),
    },
    "key": {
        "a key from the file name": having(key="{folder}/${filename}"),
        "a key with a leading slash": having(key="/{folder}/{name}"),
        "a deep key": having(key="{folder}/a b/c+d/{name}"),
        "a key with another extension": having(key="{folder}/${filename}.pdf"),
        "a key without an extension": having(key="{folder}/v1.2/data"),
        "a file name with folders": file_named('name="file"; filename="a/b/{name}"'),
        "a file name with quotes": file_named(r'name="file"; filename="a \"b\".txt"'),
        "a file name with a browser's quotes": file_named('name="file"; filename="a %22b%22.txt"'),
        "the file name of .NET": file_named(
            "name=file; filename=\"=?utf-8?B?w7wudHh0?=\"; filename*=utf-8''%C3%BC.txt"
        ),
        "only an extended file name": file_named("name=\"file\"; filename*=UTF-8''%C3%BC%20x.png"),
        "a Windows path": file_named(r'name="file"; filename="C:\dir\a.png"'),
        "a web page whose name the signer chose": having(name="page.html"),
        "a final semicolon": file_named('name="file"; filename="{name}";'),
        "no file name": having(disposition='form-data; name="file"'),
    },
    "signature": {
        "version 2": having(version=2),
        "version 2 beside fields of version 4": both(having(version=2), *STRAY),
        "version 2 beside a signature of version 4": both(
            having(version=2), field("x-amz-signature", "", covered=False)
        ),
        "version 4 beside an access key": field("AWSAccessKeyId", "other"),
        "a date in local time": having(age=-9 * HOUR),
        "a date of another day than the scope": having(age=DAY, scope_age=datetime.timedelta()),
        "a form that is ten days old": having(age=10 * DAY),
        "no date": having(omitted=("x-amz-date",)),
        "no algorithm": having(omitted=("x-amz-algorithm",)),
    },
    "expiry": {
        "milliseconds": having(time_format="%Y-%m-%dT%H:%M:%S.000Z"),
        "microseconds and a zone": having(time_format="%Y-%m-%dT%H:%M:%S.%f+00:00"),
        "nanoseconds": having(time_format="%Y-%m-%dT%H:%M:%S.%f123Z"),
        "a lifetime of years": having(lifetime=4000 * DAY),
    },
    "encoding": {
        "a policy in lines": edit("policy", lambda text: re.sub("(.{60})", "\\1\n", text) + "\n"),
        "a signature with a line end": edit(
            "fields", lambda pairs: [(name, value + "\r\n" * (name == "signature")) for name, value in pairs]
        ),
        "names in capitals": edit("fields", lambda pairs: [(name.title(), value) for name, value in pairs]),
        "fields in reverse": edit("fields", lambda pairs: pairs[::-1]),
        "a button after the file": after_file(forms.part("submit", "Upload")),
        "a preamble": edit("body", lambda body: b"\r\n" + body),
        "no final line end": edit("body", lambda body: body[:-2]),
        "a quoted boundary": having(
            headers={"content-type": f'multipart/form-data; charset=utf-8; boundary="{forms.BOUNDARY}"'}
        ),
        "members in capitals": edit("policy", capitalize_members),
    },
}


# Both servers refuse these. The first item is the group that the habit takes the place of.
REFUSED = {
    "a file that is too large": ("size", both(having(content=b"hello"), size(0, 4.0))),
    "a file that exceeds a fraction": ("size", both(having(content=b"hello"), size(0, 4.9))),
    "a file that is too small": ("size", size(1e6, 2e6)),
    "another type": ("type", field("Content-Type", "text/html", "image/")),
    "a required type that is missing": ("type", condition(["starts-with", "$Content-Type", "image/"])),
    "a type without a condition": ("type", field("Content-Type", "text/html", covered=False)),
    "metadata without a condition": ("metadata", field("x-amz-meta-role", "admin", covered=False)),
    "required metadata that is missing": ("metadata", condition({"x-amz-meta-user": "ann"})),
    "a redirect without a condition": ("response", field("success_action_redirect", "/x", covered=False)),
    "a button before the file": ("page", field("submit", "Upload", covered=False)),
    "the second condition of an object fails": (
        "page",
        both(field("x-amz-meta-a", "1"), condition({"x-amz-meta-a": "1", "x-amz-meta-b": "2"})),
    ),
    "another key": ("key", condition(["starts-with", "$key", "other/"])),
    "another bucket": ("page", condition({"bucket": "other"})),
    "no condition on the bucket": ("signature", having(omitted=("bucket",))),
    "stray fields without conditions": (
        "signature",
        both(having(version=2), field("x-amz-algorithm", "AWS4-HMAC-SHA256", covered=False)),
    ),
    "an expired policy": ("expiry", having(lifetime=-HOUR)),
    "a wrong digest": ("headers", field("Content-MD5", encoded(bytes(16)))),
    "a wrong signature": (
        "encoding",
        edit("fields", lambda pairs: [(n, "0000" + v[4:] if "signature" in n else v) for n, v in pairs]),
    ),
    "no key": ("encoding", edit("fields", lambda pairs: [pair for pair in pairs if pair[0] != "key"])),
}


class Difference(typing.NamedTuple):
    groups: str  # that the habit takes the place of
    habit: typing.Callable
    minio_status: int = 204
    shale_status: int = 204
    parts: tuple = ()  # of the outcome, if both store the form


def stricter(group, habit, status):
    return Difference(group, habit, 204, status)


def malformed(group, habit):
    return Difference(group, habit, 403, 400)


KMS = both(
    field("x-amz-server-side-encryption", "aws:kms"),
    field("x-amz-server-side-encryption-aws-kms-key-id", "vault-key", covered=False),
)
# Each is in the table of docs/reference/s3-compatibility.md.
DIFFERENT = {
    "a maximum of 0": stricter("size", size(0, 0), 400),
    "a negative maximum": stricter("size", size(0, -1), 400),
    "two size limits": stricter("size", both(size(100000, 200000), size(0, 200000)), 400),
    "a condition that MinIO skips": stricter("page", condition({"x-custom": "fr"}), 403),
    "a list of types": stricter("type", field("Content-Type", "image/png, text/html", "image/"), 403),
    "a KMS key without a condition": stricter("headers", KMS, 403),
    "a second file": stricter("encoding", after_file(forms.file_part(b"more")), 400),
    "bare line feeds": stricter("encoding", edit("body", lambda body: body.replace(b"\r\n", b"\n")), 400),
    "large metadata": stricter("metadata", field("x-amz-meta-text", 3000 * "x", ""), 400),
    "a line break in metadata": stricter("metadata", field("x-amz-meta-text", "a\r\nb", ""), 400),
    "a size that is no number": malformed("size", size(0, None)),
    "a size with a unit": malformed("size", size(0, "5MB")),
    "a number in a condition": malformed("response", condition({"success_action_status": 201})),
    "an unknown operator": malformed("page", condition(["ends-with", "$key", ""])),
    "an expiry without a zone": malformed("expiry", having(time_format="%Y-%m-%dT%H:%M:%S")),
    "a repeated key": malformed("encoding key", edit("fields", lambda pairs: [*pairs, ("key", "other")])),
    "a web page whose name the sender chose": Difference(
        "key type", having(key="{folder}/${filename}", name="page.html"), parts=("content-type",)
    ),
    "a rare extension": Difference("key type", having(name="a.wpd"), parts=("content-type",)),
    "tags as a header": Difference("headers", field("x-amz-tagging", "a=b&c=d"), parts=("tags",)),
    "accented metadata": Difference("metadata", field("x-amz-meta-city", "Köln"), parts=("x-amz-meta-city",)),
    "a variable without a file name": Difference(
        "key type", having(key="{folder}/a${filename}", disposition='form-data; name="file"'), parts=("key", "location")
    ),
    "a file field in capitals": Difference(
        "key encoding", having(disposition='form-data; name="File"; filename="a"'), 500
    ),
    "a prefix of the bucket": Difference("page", condition(["starts-with", "$bucket", ""]), 403),
    "an empty path component": Difference("key", having(key="{folder}//{name}"), 400),
}

STYLES = ("boto3", "minio-py", "minio-js", "minio-go", "minio-java", "page")
NAMES = ("photo.png", "IMG 01.JPG", "report.pdf", "größe.txt", "a+b&c.csv", "clip.mp4", "blob", "x.tar.gz", "a.unknown")


def with_habit(bucket, folder, name):
    form = Form(bucket, folder)
    habits = {name: habit for group in ACCEPTED.values() for name, habit in group.items()}
    (habits.get(name) or (REFUSED | DIFFERENT)[name][1])(form)
    return form


def generate(random, bucket, number):
    """A form and the names of its habits, of which only the last can be in REFUSED or DIFFERENT."""
    form = Form(bucket, f"form{number}", random.choice(NAMES), style=random.choice(STYLES))
    form.content = random.randbytes(random.choice((1, 5, 3000, 70000)))
    special = random.choice([*REFUSED, *DIFFERENT]) if random.random() < 0.25 else None
    taken, last, *_ = (REFUSED | DIFFERENT).get(special, ("", both()))
    taken += " response" * (special in DIFFERENT)  # their statuses are those of the default response
    names = []
    for group in random.sample([group for group in ACCEPTED if group not in taken.split()], random.randint(1, 5)):
        names.append(random.choice(list(ACCEPTED[group])))
        ACCEPTED[group][names[-1]](form)
    last(form)
    return form, names + [special] * (special is not None)
