"""The shell blocks of docs/start/moving-from-minio.md, between two servers. test_import_minio.py runs the rest."""

import os
import re
import subprocess

from server import ACCESS_KEY, BINARY, ROOT, SECRET_KEY

PAGE = ROOT / "docs/start/moving-from-minio.md"


def test_the_objects_of_another_server_are_copied(new_server, noise, tmp_path):
    old, new = new_server().start(), new_server().start()
    objects = {"a": b"", "dir/ö 1": noise[:1000], "large": noise}
    s3 = old.client()
    for bucket in ("photos", "letters"):
        s3.create_bucket(Bucket=bucket)
        for key, body in objects.items():
            s3.put_object(Bucket=bucket, Key=key, Body=body, ContentType="image/x", Metadata={"by": "me"})
    names = {f"{side}_{what}": value for side in ("OLD", "NEW") for what, value in
             (("USER", ACCESS_KEY), ("PASSWORD", SECRET_KEY))}  # fmt: skip
    environment = {"PATH": os.environ["PATH"], "HOME": str(tmp_path), "OLD_ENDPOINT": old.url, "NEW_ENDPOINT": new.url}
    environment["PATH"] = f"{BINARY.parent}:{environment['PATH']}"
    environment["NEW_ADMIN"] = f"{new.address}:{new.admin_port}"
    blocks = re.findall(r"^```sh\n(.*?)^```$", PAGE.read_text(), re.M | re.S)
    blocks = [block for block in blocks if not block.startswith("mc ")]
    assert len(blocks) == 3
    script = "set -euo pipefail\n" + "\n".join(blocks)
    subprocess.run(["bash", "-c", script], env=environment | names, check=True, timeout=200)
    copied = new.client()
    for bucket in ("photos", "letters"):
        for key, body in objects.items():
            answer = copied.get_object(Bucket=bucket, Key=key)
            assert answer["Body"].read() == body
            assert answer["ContentType"] == "image/x" and answer["Metadata"]["by"] == "me"
