"""packaging/publish.sh pushes a release to a registry on loopback; skopeo and helm pull it back."""

import json
import os
import shutil
import socket
import subprocess

import pytest
import yaml
from helpers.certificates import Authority
from helpers.programs import CONTAINER_TOOLS, HELM, program
from helpers.releases import VERSION
from helpers.server import PORTS, ROOT, make_artifact, run
from helpers.wire import eventually

pytestmark = [pytest.mark.full, pytest.mark.containers]

USER, PASSWORD = "maintainer", "a password for tests"
PASSWORD_BCRYPT = "$2b$04$2aS7yDa9Up8j./RjAMTCHell0rjN7l.k061e8WKM.dSn6WjIx4BeO"
ARCHITECTURES = ["amd64", "arm64"]


def image_file(suffix, architecture):
    return f"shale{suffix}-{VERSION}-image-{architecture}.tar.gz"


@pytest.fixture(scope="module")
def release(tmp_path_factory):
    """The files of ./dev release. The images for the other architecture are relabelled copies."""
    folder = shutil.copytree(make_artifact("release"), tmp_path_factory.mktemp("release") / "dist")
    native = run("dpkg", "--print-architecture")
    (other,) = set(ARCHITECTURES) - {native}
    for suffix in ["", "-minio"]:
        files = tmp_path_factory.mktemp("image")
        run("tar", "-xf", folder / image_file(suffix, native), "-C", files)
        config = files / json.loads((files / "manifest.json").read_text())[0]["Config"]
        config.write_text(json.dumps(json.loads(config.read_text()) | {"architecture": other}))
        run("tar", "-I", "gzip -1", "-cf", folder / image_file(suffix, other), "-C", files, *os.listdir(files))
    subprocess.run("sha256sum shale* >SHA256SUMS", shell=True, cwd=folder, check=True)
    return folder


@pytest.fixture
def registry(tmp_path, monkeypatch):
    """The address of a registry that requires HTTPS and a password."""
    authority, port = Authority(tmp_path), next(PORTS)
    certificate, key = authority.give("registry", 1)
    (tmp_path / "users").write_text(f"{USER}:{PASSWORD_BCRYPT}\n")
    config = {
        "version": "0.1",
        "storage": {"filesystem": {"rootdirectory": tmp_path / "stored"}},
        "http": {"addr": f"127.0.0.1:{port}", "tls": {"certificate": certificate, "key": key}},
        "auth": {"htpasswd": {"realm": "test", "path": tmp_path / "users"}},
    }
    (tmp_path / "registry.yml").write_text(json.dumps(config, default=str))
    for tool in [program("buildah", CONTAINER_TOOLS), program("helm", HELM)]:
        monkeypatch.setenv("PATH", os.path.dirname(tool), prepend=":")
    monkeypatch.setenv("SSL_CERT_FILE", str(authority.certificate))
    monkeypatch.setenv("HOME", str(tmp_path))
    policy = tmp_path / ".config/containers/policy.json"  # an installed buildah has one in /etc
    policy.parent.mkdir(parents=True)
    shutil.copy(CONTAINER_TOOLS.parent / "etc/containers/policy.json", policy)

    def is_listening():
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    with subprocess.Popen(["docker-registry", "serve", tmp_path / "registry.yml"]) as process:
        try:
            assert eventually(is_listening, 60)
            yield f"127.0.0.1:{port}"
        finally:
            process.kill()


def publish(*arguments, password=PASSWORD):
    environment = os.environ | {"REGISTRY_USER": USER, "REGISTRY_PASSWORD": password}
    command = [ROOT / "packaging/publish.sh", *arguments]
    return subprocess.run(command, env=environment, capture_output=True, text=True, timeout=1200)


def test_both_images_and_the_chart_can_be_pulled(release, registry, tmp_path):
    name, credentials = f"{registry}/some-owner/store", f"{USER}:{PASSWORD}"

    def ask(*words):
        return json.loads(run("skopeo", *words, "--creds", credentials))

    for flags, tags in [([], [VERSION]), (["--latest"], [VERSION, "latest"])]:
        done = publish(*flags, release, VERSION, f"{registry}/Some-Owner/Store")
        assert done.returncode == 0, done.stderr
        for suffix in ["", "-minio"]:
            assert sorted(ask("list-tags", f"docker://{name}{suffix}")["Tags"]) == tags

    for suffix in ["", "-minio"]:
        source = f"docker://{name}{suffix}:{VERSION}"
        index = ask("inspect", "--raw", source)
        assert index == ask("inspect", "--raw", f"docker://{name}{suffix}:latest")
        platforms = [{"architecture": architecture, "os": "linux"} for architecture in ARCHITECTURES]
        assert [entry["platform"] for entry in index["manifests"]] == platforms
        for architecture in ARCHITECTURES:
            pulled = tmp_path / f"{architecture}{suffix}"
            copy = ["copy", "--src-creds", credentials, "--dest-decompress", source, f"dir:{pulled}"]
            run("skopeo", "--override-arch", architecture, *copy)
            original = run("tar", "-xOf", release / image_file(suffix, architecture), "--wildcards", "[0-9a-f]*.json")
            config = ask("inspect", "--raw", "--config", f"dir:{pulled}")
            assert config == json.loads(original) and "Healthcheck" in config["config"]
            (layer,) = config["rootfs"]["diff_ids"]
            run("tar", "-tf", pulled / layer.removeprefix("sha256:"), "usr/bin/shale")

    run("helm", "registry", "login", "--username", USER, "--password", PASSWORD, registry)
    rendered = run(
        "helm", "template", "store", f"oci://{name}/charts/shale", "--version", VERSION, "--set=existingSecret=s"
    )
    images = {yaml.safe_load(line)["image"] for line in rendered.splitlines() if " image: " in line}
    assert images == {f"{name}:{VERSION}"}


def test_nothing_is_pushed_without_intact_files_and_the_password(release, registry, tmp_path):
    folder = shutil.copytree(release, tmp_path / "dist")

    def refusal(version=VERSION, name=f"{registry}/owner/shale", **options):
        done = publish(folder, version, name, **options)
        assert done.returncode != 0 and not list(tmp_path.glob("stored/**/blobs"))
        return done.stderr

    assert "usage" in refusal(name=registry)
    assert "REGISTRY_PASSWORD" in refusal(password="")
    assert "invalid username/password" in refusal(password="wrong")
    assert "shale-0.1.0.tgz is missing" in refusal(version="0.1.0")
    image = folder / image_file("-minio", "arm64")
    os.truncate(image, 1000)
    assert f"{image.name} does not match" in refusal()
    image.unlink()
    assert f"{image.name} is missing" in refusal()
