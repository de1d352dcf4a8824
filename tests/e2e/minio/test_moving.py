"""The examples of docs/start/moving-from-minio.md, between two servers. test_import_minio.py runs the rest."""

import os
import subprocess

from helpers.manual import moving_script
from helpers.server import ACCESS_KEY, BINARY, SECRET_KEY


def test_the_objects_of_another_server_are_copied(new_server, noise, tmp_path):
    old, new = new_server().start(), new_server().start()
    objects = {"a": b"", "dir/ö 1": noise[:1000], "large": noise}
    s3 = old.client()
    for bucket in ("photos", "letters"):
        s3.create_bucket(Bucket=bucket)
        for key, body in objects.items():
            s3.put_object(Bucket=bucket, Key=key, Body=body, ContentType="image/x", Metadata={"by": "me"})
    environment = {"PATH": f"{BINARY.parent}:{os.environ['PATH']}", "HOME": str(tmp_path)}
    lines = moving_script(old.url, (ACCESS_KEY, SECRET_KEY), new).splitlines()
    # Only MinIO can export its users.
    commands = "\n".join(line for line in lines if "iam export" not in line and "iam-info.zip" not in line)
    assert commands.count("shale import") == 3
    subprocess.run(["bash", "-c", commands], env=environment, check=True, timeout=200)
    copied = new.client()
    for bucket in ("photos", "letters"):
        for key, body in objects.items():
            answer = copied.get_object(Bucket=bucket, Key=key)
            assert answer["Body"].read() == body
            assert answer["ContentType"] == "image/x" and answer["Metadata"]["by"] == "me"
