"""Starts Shale on the drives of MinIO, and in its place."""

import pytest

from helpers.importing import client_of
from helpers.minio_process import KEYS, KMS_KEY, error_of

AS_MINIO = ["env", "-u", "SHALE_ROOT_USER", "-u", "SHALE_ROOT_PASSWORD", "bash", "-c", 'exec -a minio "$@"', "bash"]
UNDER_MINIOS_NAME = ["bash", "-c", 'exec -a minio "$@"', "bash"]


def with_minio(test):
    return pytest.mark.full(pytest.mark.apps(test))


def drives_in(folder):
    return sorted(path.parent for path in folder.glob("*/.minio.sys"))


def plain_files(folder, files):
    """A drive in the layout that MinIO used for single drives until October 2022."""
    for path, data in (files | {".minio.sys/format.json": b'{"version":"1","format":"fs"}'}).items():
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        (folder / path).write_bytes(data)
    return folder


def start(server, mode, key=KMS_KEY):
    server.environment = {"SHALE_IMPORT_MINIO": mode, "MINIO_KMS_SECRET_KEY": key}
    return server.start()


def swap(server, keys=KEYS, **variables):
    """Starts the server as the image does, and returns root's client."""
    server.wrapper, server.flags = AS_MINIO, ["--no-console"]
    server.environment = {"MINIO_ROOT_USER": keys[0], "MINIO_ROOT_PASSWORD": keys[1], "SHALE_IMPORT_MINIO": "on"}
    server.environment |= {"MINIO_KMS_SECRET_KEY": KMS_KEY} | variables
    return client_of(server.start().url, *map(str.strip, keys))


def read_or_error(s3, bucket, key, **more):
    return error_of(s3.get_object, Bucket=bucket, Key=key, **more) or (
        s3.get_object(Bucket=bucket, Key=key, **more)["Body"].read()
    )
