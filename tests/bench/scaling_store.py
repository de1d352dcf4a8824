"""The store of scaling.py: a fixed part that the requests read, and a part that grows with the scale."""

import base64
import hashlib
import json
import pathlib
import random
import urllib.parse

from cost import harness

# isort: split
from helpers import admin_api, gcs, snapshots, webhdfs  # on the path that cost adds
from helpers.console_client import Console
from helpers.wire import Answer, Connection, Signer

USERS, BUCKETS, UPLOADS, PARTS, VERSIONS, KEYS = 15, 15, 15, 50, 50, 100  # at scale 1
PART_BYTES = 5 << 20
TAGS = "<Tagging><TagSet><Tag><Key>team</Key><Value>a</Value></Tag></TagSet></Tagging>"
LIFECYCLE_RULE = (
    "<Rule><ID>{0}</ID><Status>Enabled</Status><Filter><Prefix>{0}/</Prefix></Filter>"
    "<Expiration><Days>900</Days></Expiration></Rule>"
)


def lifecycle(*prefixes: str) -> str:
    return f"<LifecycleConfiguration>{''.join(map(LIFECYCLE_RULE.format, prefixes))}</LifecycleConfiguration>"


def policy(bucket: str, **principal: object) -> str:
    """Ten statements, as a team might have them."""
    actions = ["s3:GetObject", "s3:PutObject", "s3:DeleteObject", "s3:ListBucket"]
    arn = f"arn:aws:s3:::{bucket}"
    statements = [{"Effect": "Allow", "Action": actions, "Resource": [arn, f"{arn}/{i}/*"]} for i in range(10)]
    return json.dumps({"Version": "2012-10-17", "Statement": [one | principal for one in statements]})


def bucket_policy(bucket: str) -> str:
    return policy(bucket, Principal={"AWS": "arn:aws:iam::000000000000:user/user-0"})


def signer_of(user: int) -> Signer:
    return Signer(f"key-of-{user}", f"secret-of-{user}")


class Store:
    """A server with one drive, and a client for each of its interfaces."""

    def __init__(self, folder: pathlib.Path, scale: int) -> None:
        folder.mkdir()
        self.folder, self.scale, self.name_count = folder, scale, 0
        flags = ["--io", "threads", "--reactors", "1", *gcs.LISTENER, *webhdfs.LISTENER]
        self.server = harness.Server(folder / "drive", folder / "log", flags)
        self.long_upload = self.snapshot = ""

    def connect(self) -> None:
        """Just before the first request, because the server closes a connection that stays unused."""
        self.gcs = gcs.Client.with_secret(self.server)
        self.hdfs = webhdfs.WebHdfs(self.server)
        self.console = Console(self.server.admin_port).login()
        self.connection = Connection(self.server, timeout=300)

    def new_name(self) -> str:
        self.name_count += 1
        return f"new-{self.name_count:04}"

    def ask(self, line: str, body: str | bytes = b"", signer: Signer | None = None, **headers: str) -> Answer:
        """`line` is a method and a target. The names of headers have _ for -."""
        method, target = line.split()
        path, _, query = target.partition("?")
        data = body.encode() if isinstance(body, str) else body
        fields = {name.replace("_", "-"): value for name, value in headers.items()}
        if data:
            fields["content-md5"] = base64.b64encode(hashlib.md5(data).digest()).decode()
        return self.connection.request(method, path, urllib.parse.parse_qsl(query, True), fields, data, signer=signer)

    def s3(self, line: str, body: str | bytes = b"", signer: Signer | None = None, **headers: str) -> Answer:
        answer = self.ask(line, body, signer, **headers)
        assert answer.status < 300, (line, answer)
        return answer

    def admin(self, target: str, body: str = "") -> bytes:
        response = admin_api.send_locally(self.server, "POST", target, body, {"Content-Type": "application/json"})
        assert response.status == 200, (target, response)
        return response.body

    def begin_upload(self, path: str) -> str:
        """The target of its further requests."""
        return f"{path}?uploadId={self.s3(f'POST {path}?uploads').text('UploadId')}"

    def copy_parts(self, upload: str, count: int) -> str:
        """The document that completes the upload."""
        parts = ""
        for number in range(1, count + 1):
            etag = self.s3(f"PUT {upload}&partNumber={number}", x_amz_copy_source="/data/large").text("ETag")
            parts += f"<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>"
        return f"<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>"

    def add_bucket(self, name: str) -> None:
        self.s3(f"PUT /{name}")
        self.s3(f"PUT /{name}?policy", bucket_policy(name))
        self.s3(f"PUT /{name}?lifecycle", lifecycle(*(f"{name}-{i}" for i in range(10))))
        self.s3(f"PUT /{name}/0/object", b"x" * 4096)

    def add_user(self, number: int) -> None:
        """It has a policy of its own, and the policy "data" through a group of its own."""
        signer = signer_of(number)
        self.admin(f"/access/policy?name=policy-{number}", policy(f"bucket-{number}"))
        self.admin(f"/access/group?name=group-{number}&policies=data")
        self.admin(f"/access/user?name=user-{number}&policies=policy-{number}&groups=group-{number}")
        key = {"access_key": signer.access_key, "secret_key": signer.secret_key}
        self.admin(f"/access/key?user=user-{number}", json.dumps(key))

    def fill(self) -> None:
        self.admin("/access/policy?name=data", policy("data"))
        for number in range(USERS * self.scale):
            self.add_user(number)
        self.connect()
        for name in ("data", "settings", *(f"bucket-{number}" for number in range(BUCKETS * self.scale))):
            self.add_bucket(name)
        self.s3("PUT /data/large", random.Random(1).randbytes(PART_BYTES))
        for number in range(10):
            self.s3(f"PUT /data/few/{number}", b"few")
        for number in range(KEYS * self.scale):
            self.s3(f"PUT /data/many/{number:05}", b"many")
        upload = self.begin_upload("/data/parts")
        self.s3(f"POST {upload}", self.copy_parts(upload, PARTS * self.scale))
        self.long_upload = self.begin_upload("/data/upload")
        self.copy_parts(self.long_upload, PARTS * self.scale)
        for number in range(UPLOADS * self.scale):
            self.begin_upload(f"/data/uploads/{number:05}")
        self.snapshot = snapshots.take(self.server, "data", "old")
        self.s3("PUT /data/few/0", b"changed")
        self.s3("PUT /versions", x_amz_bucket_object_lock_enabled="true")
        for _ in range(VERSIONS * self.scale):
            self.s3("PUT /versions/key", b"version")
        self.s3("PUT /versions/later", b"version")
