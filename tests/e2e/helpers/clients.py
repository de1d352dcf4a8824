"""aws-cli, boto3, s3cmd, rclone, mc and curl with their default settings, and files for them to transfer."""

import hashlib
import itertools
import json
import os
import random
import shutil
import subprocess

import boto3
import pytest

from helpers import aws_cli
from helpers.programs import program
from helpers.server import ACCESS_KEY, SECRET_KEY


def make_file(path, size):
    """1 MiB of noise again and again, turned a little each time; returns its path and SHA-256."""
    noise = random.Random(2).randbytes(1 << 20)
    digest = hashlib.sha256()
    with open(path, "wb") as file:
        for index in range(0, size, 1 << 20):
            turn = (index >> 20) * 4099 % len(noise)
            piece = (noise[turn:] + noise[:turn])[: size - index]
            file.write(piece)
            digest.update(piece)
    return path, digest.hexdigest()


def sha256_of(path):
    with open(path, "rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def output_of(done):
    assert done.returncode == 0, f"{done.args}\n{done.stdout.decode()}\n{done.stderr.decode()}"
    return done.stdout


def call(*command, environment=None):
    if shutil.which(command[0]) is None:
        pytest.skip(f"not installed: {command[0]}")
    return output_of(subprocess.run(list(map(str, command)), capture_output=True, env=environment, timeout=180))


def curl(url, *arguments):
    """Status, and the body where no -o says otherwise."""
    out = call("curl", "-s", "-S", "-w", "\n%{http_code}", *arguments, url).decode()
    body, status = out.rsplit("\n", 1)
    return int(status), body


def aws(server, *arguments):
    """aws-cli at its defaults; its answer as JSON, None when it says nothing."""
    environment = os.environ | {
        "AWS_ACCESS_KEY_ID": server.signer.access_key,
        "AWS_SECRET_ACCESS_KEY": server.signer.secret_key,
        "AWS_DEFAULT_REGION": "us-east-1",
    }
    command = ["--endpoint-url", f"http://127.0.0.1:{server.port}", "--output", "json", *arguments]
    done = aws_cli.run(command, environment)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout) if done.stdout.strip() else None


class Aws:
    name = "aws-cli"

    def __init__(self, server, folder):
        self.environment = {
            "PATH": os.environ["PATH"],
            "HOME": str(folder),
            "AWS_ACCESS_KEY_ID": ACCESS_KEY,
            "AWS_SECRET_ACCESS_KEY": SECRET_KEY,
            "AWS_ENDPOINT_URL": server.url,
            "AWS_DEFAULT_REGION": "us-east-1",
            "AWS_EC2_METADATA_DISABLED": "true",
        } | ({"AWS_CA_BUNDLE": str(server.ca)} if server.ca else {})

    def run(self, *arguments):
        return output_of(aws_cli.run(arguments, self.environment))

    def make_bucket(self, bucket):
        self.run("s3", "mb", f"s3://{bucket}")

    def put(self, path, bucket, key):
        self.run("s3", "cp", "--no-progress", path, f"s3://{bucket}/{key}")

    def get(self, bucket, key, path):
        self.run("s3", "cp", "--no-progress", f"s3://{bucket}/{key}", path)

    def get_range(self, bucket, key, first, last, path):
        self.run("s3api", "get-object", "--bucket", bucket, "--key", key, "--range", f"bytes={first}-{last}", path)

    def keys(self, bucket):
        out = self.run("s3api", "list-objects-v2", "--bucket", bucket, "--output", "json")
        return {entry["Key"] for entry in json.loads(out or "{}").get("Contents", [])}

    def listing(self, bucket, prefix):
        lines = self.run("s3", "ls", f"s3://{bucket}/{prefix}").decode().splitlines()
        prefixes = {prefix + line.split("PRE ", 1)[1] for line in lines if line.lstrip().startswith("PRE ")}
        return {prefix + line[31:] for line in lines if not line.lstrip().startswith("PRE ")}, prefixes

    def copy(self, bucket, source, target):
        self.run("s3", "cp", "--no-progress", f"s3://{bucket}/{source}", f"s3://{bucket}/{target}")

    def delete(self, bucket, key):
        self.run("s3", "rm", f"s3://{bucket}/{key}")

    def presign_get(self, bucket, key):
        return self.run("s3", "presign", f"s3://{bucket}/{key}").decode().strip()

    def remove_bucket(self, bucket):
        self.run("s3", "rb", "--force", f"s3://{bucket}")


class Boto3:
    name = "boto3"

    def __init__(self, server, _folder):
        self.s3 = boto3.client(
            "s3",
            endpoint_url=server.url,
            aws_access_key_id=ACCESS_KEY,
            aws_secret_access_key=SECRET_KEY,
            verify=str(server.ca) if server.ca else None,
        )

    def make_bucket(self, bucket):
        self.s3.create_bucket(Bucket=bucket)

    def put(self, path, bucket, key):
        self.s3.upload_file(str(path), bucket, key)

    def get(self, bucket, key, path):
        self.s3.download_file(bucket, key, str(path))

    def get_range(self, bucket, key, first, last, path):
        answer = self.s3.get_object(Bucket=bucket, Key=key, Range=f"bytes={first}-{last}")
        path.write_bytes(answer["Body"].read())

    def keys(self, bucket):
        pages = self.s3.get_paginator("list_objects_v2").paginate(Bucket=bucket)
        return {entry["Key"] for page in pages for entry in page.get("Contents", [])}

    def listing(self, bucket, prefix):
        page = self.s3.list_objects_v2(Bucket=bucket, Prefix=prefix, Delimiter="/")
        return (
            {entry["Key"] for entry in page.get("Contents", [])},
            {entry["Prefix"] for entry in page.get("CommonPrefixes", [])},
        )

    def copy(self, bucket, source, target):
        self.s3.copy({"Bucket": bucket, "Key": source}, bucket, target)

    def delete(self, bucket, key):
        self.s3.delete_object(Bucket=bucket, Key=key)

    def presign_get(self, bucket, key):
        return self.s3.generate_presigned_url("get_object", Params={"Bucket": bucket, "Key": key})

    def remove_bucket(self, bucket):
        for key in self.keys(bucket):
            self.delete(bucket, key)
        self.s3.delete_bucket(Bucket=bucket)


class S3cmd:
    name = "s3cmd"

    def __init__(self, server, folder):
        self.config = folder / "s3cfg"
        endpoint = f"127.0.0.1:{server.port}"
        self.config.write_text(
            f"[default]\naccess_key = {ACCESS_KEY}\nsecret_key = {SECRET_KEY}\n"
            f"host_base = {endpoint}\nhost_bucket = {endpoint}\n"
            + (
                f"use_https = True\nsignurl_use_https = True\nca_certs_file = {server.ca}\n"
                if server.ca
                else "use_https = False\n"
            )
        )

    def run(self, *arguments):
        return call("s3cmd", "-c", self.config, "--no-progress", *arguments)

    def make_bucket(self, bucket):
        self.run("mb", f"s3://{bucket}")

    def put(self, path, bucket, key):
        self.run("put", path, f"s3://{bucket}/{key}")

    def get(self, bucket, key, path):
        self.run("get", "--force", f"s3://{bucket}/{key}", path)

    def get_range(self, bucket, key, first, last, path):
        whole = path.with_suffix(".whole")
        self.get(bucket, key, whole)
        # s3cmd asks for a range only to continue a download.
        path.write_bytes(whole.read_bytes()[:first])
        self.run("get", "--continue", f"s3://{bucket}/{key}", path)
        path.write_bytes(path.read_bytes()[first : last + 1])

    def keys(self, bucket):
        lines = self.run("ls", "--recursive", f"s3://{bucket}").decode().splitlines()
        return {line.split(f"s3://{bucket}/", 1)[1] for line in lines}

    def listing(self, bucket, prefix):
        lines = self.run("ls", f"s3://{bucket}/{prefix}").decode().splitlines()
        names = [(line.split()[0] == "DIR", line.split(f"s3://{bucket}/", 1)[1]) for line in lines]
        return {name for is_prefix, name in names if not is_prefix}, {name for is_prefix, name in names if is_prefix}

    def copy(self, bucket, source, target):
        self.run("cp", f"s3://{bucket}/{source}", f"s3://{bucket}/{target}")

    def delete(self, bucket, key):
        self.run("rm", f"s3://{bucket}/{key}")

    def presign_get(self, bucket, key):
        return self.run("signurl", f"s3://{bucket}/{key}", "+600").decode().strip()

    def remove_bucket(self, bucket):
        self.run("rb", "--force", "--recursive", f"s3://{bucket}")


class Rclone:
    name = "rclone"

    def __init__(self, server, folder):
        self.environment = {
            "PATH": os.environ["PATH"],
            "HOME": str(folder),
            "RCLONE_CONFIG": str(folder / "no-config"),
            "RCLONE_CONFIG_SHALE_TYPE": "s3",
            "RCLONE_CONFIG_SHALE_PROVIDER": "Other",
            "RCLONE_CONFIG_SHALE_ENDPOINT": server.url,
            "RCLONE_CONFIG_SHALE_ACCESS_KEY_ID": ACCESS_KEY,
            "RCLONE_CONFIG_SHALE_SECRET_ACCESS_KEY": SECRET_KEY,
        } | ({"RCLONE_CA_CERT": str(server.ca)} if server.ca else {})

    def run(self, *arguments):
        return call("rclone", *arguments, environment=self.environment)

    def make_bucket(self, bucket):
        self.run("mkdir", f"shale:{bucket}")

    def put(self, path, bucket, key):
        self.run("copyto", path, f"shale:{bucket}/{key}")

    def get(self, bucket, key, path):
        self.run("copyto", f"shale:{bucket}/{key}", path)

    def get_range(self, bucket, key, first, last, path):
        path.write_bytes(self.run("cat", "--offset", first, "--count", last - first + 1, f"shale:{bucket}/{key}"))

    def keys(self, bucket):
        return set(self.run("lsf", "--recursive", "--files-only", f"shale:{bucket}").decode().splitlines())

    def listing(self, bucket, prefix):
        lines = self.run("lsf", f"shale:{bucket}/{prefix}").decode().splitlines()
        names = {prefix + line for line in lines}
        return {name for name in names if name[-1] != "/"}, {name for name in names if name[-1] == "/"}

    def copy(self, bucket, source, target):
        self.run("copyto", f"shale:{bucket}/{source}", f"shale:{bucket}/{target}")

    def delete(self, bucket, key):
        self.run("deletefile", f"shale:{bucket}/{key}")

    def presign_get(self, bucket, key):
        return self.run("link", "--expire", "10m", f"shale:{bucket}/{key}").decode().strip()

    def remove_bucket(self, bucket):
        self.run("purge", f"shale:{bucket}")


class Mc:
    """Knows only the alias `s`."""

    def __init__(self, site, home):
        self.hosts = itertools.cycle(site.hosts)
        self.home = home

    def run(self, line, user=ACCESS_KEY, password=SECRET_KEY, given=""):
        alias = {"url": next(self.hosts).url, "accessKey": user, "secretKey": password, "api": "s3v4", "path": "auto"}
        (self.home / "config.json").write_text(json.dumps({"version": "10", "aliases": {"s": alias}}))
        return subprocess.run(
            [program("mc"), "--config-dir", self.home, "--no-color", *line.split()],
            cwd=self.home,
            env={"HOME": str(self.home), "PATH": "/usr/bin:/bin"},
            input=given,
            capture_output=True,
            text=True,
            timeout=120,
            check=False,
        )

    def text(self, line, **credentials):
        done = self.run(line, **credentials)
        assert done.returncode == 0, done
        return done.stdout

    def json(self, line, **credentials):
        return [json.loads(one) for one in self.text(f"--json {line}", **credentials).splitlines()]

    def error(self, line, **credentials):
        done = self.run(line, **credentials)
        assert done.returncode != 0, done
        return done.stderr
