"""buildah builds deploy/Dockerfile, on a base that debootstrap makes in place of Docker's, and runs the images."""

import json
import os
import re
import shutil
import subprocess
import tempfile

import pytest
from helpers.images import Container, Image
from helpers.network import Network
from helpers.programs import CONTAINER_TOOLS, program
from helpers.server import ACCESS_KEY, ROOT, SECRET_KEY, run
from helpers.wire import eventually

pytestmark = [pytest.mark.full, pytest.mark.containers]

POLICY = f"--signature-policy={CONTAINER_TOOLS.parent}/etc/containers/policy.json"


def base_system():
    """Made once. apt reaches the mirror as it does on this machine."""
    root = ROOT / "build/dockerfile-base"
    settings = root / "etc/apt/apt.conf.d/90host"
    if not settings.exists():
        shutil.rmtree(root, ignore_errors=True)
        run("unshare", "--mount", "debootstrap", "--variant=minbase", "bookworm", root)
        # As in Docker's image.
        with (root / "etc/apt/sources.list").open("a") as sources:
            sources.write("deb http://deb.debian.org/debian-security bookworm-security main\n")
        settings.write_text("\n".join(re.findall(r"(?i).*::(?:Proxy|Check-).*", run("apt-config", "dump", "Acquire"))))
    return root


@pytest.fixture(scope="module")
def buildah():
    """The command, with a store of its own that has the image debian:12."""
    with tempfile.TemporaryDirectory(dir=ROOT / "build") as store:
        command = ["unshare", "--mount", "env", "BUILDAH_ISOLATION=chroot", program("buildah", CONTAINER_TOOLS)]
        command += ["--root", f"{store}/images", "--runroot", f"{store}/run", "--storage-driver", "overlay"]
        base = run(*command, "from", POLICY, "scratch")
        run(*command, "copy", base, base_system(), "/")
        # This machine may reach npm's registry through a proxy with its own certificate authority.
        authorities = os.environ.get("NODE_EXTRA_CA_CERTS", "/etc/ssl/certs/ca-certificates.crt")
        run(*command, "copy", base, authorities, "/etc/authorities.crt")
        run(*command, "config", "--env", "NODE_EXTRA_CA_CERTS=/etc/authorities.crt", base)
        # With the same locale, this machine's ccache has the object files.
        locale = [f"--env={name}={value}" for name, value in os.environ.items() if name.startswith(("LANG", "LC_"))]
        run(*command, "config", *locale, base)
        run(*command, "commit", POLICY, "--rm", base, "debian:12")
        yield command


@pytest.fixture(scope="module")
def context(tmp_path_factory):
    """The current commit as Git for Windows checks it out, with a build folder that must not be used."""
    folder = tmp_path_factory.mktemp("context")
    run("git", "clone", "--depth=1", "-c", "core.autocrlf=true", "-c", "core.symlinks=false", f"file://{ROOT}", folder)
    (folder / "build/release").mkdir(parents=True)
    (folder / "build/release/build.ninja").write_text("from another machine")
    return folder


@pytest.mark.parametrize("variant", ["shale", "minio"])
def test_the_image_stores_an_object_on_its_volume(buildah, context, variant, tmp_path):
    is_minio = variant == "minio"
    options = [POLICY, "--pull-never", "--layers", "--format=docker", *(["--target=minio"] if is_minio else [])]
    options.append(f"--volume={run('ccache', '--get-config', 'cache_dir')}:/root/.cache/ccache")
    command = [*buildah, "build", *options, "-f", "deploy/Dockerfile", "-t", variant, "."]
    subprocess.run(command, cwd=context, check=True, timeout=7200)

    config = json.loads(run(*buildah, "inspect", "--type=image", variant))["Docker"]["config"]
    for setting, value in Image(tmp_path, *(["--minio"] if is_minio else [])).config.items():
        assert set(value) <= set(config["Env"]) if setting == "Env" else value == config[setting], setting

    # buildah creates the volume as Docker does, with the owner and mode that /data has in the image.
    name = run(*buildah, "from", POLICY, "--pull-never", variant)
    prefix = variant.upper()
    root = [f"-e{prefix}_ROOT_USER={ACCESS_KEY}", f"-e{prefix}_ROOT_PASSWORD={SECRET_KEY}"]
    # A chroot would show this machine's processes, among which the variant's health check looks for its server.
    inside = ["unshare", "--pid", "--kill-child", "--mount-proc", *buildah, "run", *root, name, "--"]
    server = [*inside, *config["Entrypoint"], *(config["Cmd"] or [])]
    network, body = Network(1), os.urandom(3_000_000)
    container = Container(tmp_path / "log", server, {})
    container.address = network.address(0)
    try:
        network.enter(network.names[0])
        container.start()
        assert eventually(lambda: "\nready\n" in container.log(), 120), container.log()
        run("timeout", "--signal=KILL", 120, *inside, *config["Healthcheck"]["Test"][1:])
        s3 = container.client()
        s3.create_bucket(Bucket="photos")
        s3.put_object(Bucket="photos", Key="key", Body=body)
        assert s3.get_object(Bucket="photos", Key="key")["Body"].read() == body
    finally:
        container.kill9()
        network.close()
