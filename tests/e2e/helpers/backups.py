"""Makes and restores backups of the metadata."""

import json
import shutil

import jsonschema

from helpers.admin_api import API
from helpers.commands import admin, shale
from helpers.server import ACCESS_KEY, SECRET_KEY

S3_KEYS = {"SHALE_BACKUP_ACCESS_KEY": ACCESS_KEY, "SHALE_BACKUP_SECRET_KEY": SECRET_KEY}


def folder(tmp_path, name="backups"):
    (tmp_path / name).mkdir()
    return tmp_path / name


def schedule(host, tmp_path):
    (tmp_path / "backups").mkdir()
    admin(host, "backup", "schedule", tmp_path / "backups", "manual")
    return tmp_path / "backups"


def backup_status(host):
    status, text = host.admin("/backup")
    if status != 200:
        return {}
    jsonschema.validate(json.loads(text), API["components"]["schemas"]["Backup"])
    return json.loads(text)


def destroy_replicas(host):
    host.kill9()
    for drive in host.directories:
        shutil.rmtree(drive / "meta", ignore_errors=True)
        (drive / "seal-key").unlink(missing_ok=True)


def restore(host, source, *flags, **more):
    return shale("meta", "restore", "--from", source, *flags, *host.directories, **more)
