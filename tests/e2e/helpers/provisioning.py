"""Applies a provisioning file, to a running server or at its start."""

import itertools
import re
import subprocess

from helpers.server import BINARY


def admin(server, *words, status=0, **variables):
    command = [BINARY, "admin", "--address", f"127.0.0.1:{server.admin_port}", *words]
    done = subprocess.run(command, env=variables, capture_output=True, text=True, timeout=60)
    assert done.returncode == status, done.stdout + done.stderr
    return done.stdout + done.stderr


def apply(server, tmp_path, text, *flags, status=0, **variables):
    (tmp_path / "file.yaml").write_text(text)
    return admin(server, "provision", "apply", tmp_path / "file.yaml", *flags, status=status, **variables)


def start_with(server, tmp_path, text):
    """Returns the items that the server skipped."""
    (tmp_path / "start.yaml").write_text(text)
    server.flags = [*itertools.takewhile(lambda flag: flag != "--provision", server.flags)]
    server.flags += ["--provision", str(tmp_path / "start.yaml")]
    if server.process is not None:
        server.stop()
    earlier = len(server.log()) if server.log_path.exists() else 0
    skipped = re.findall(r"provision: skipped (.*?): ", server.start().log()[earlier:])
    assert server.metrics()["shale_provision_skipped_items"] == len(skipped)
    return skipped
