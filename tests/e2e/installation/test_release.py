"""The version, the files of `./dev release`, and the workflows that build them."""

import concurrent.futures
import os
import pathlib
import platform
import re
import shutil
import socket
import ssl
import struct
import subprocess
import sys

import pytest
import yaml
from helpers.certificates import Authority
from helpers.errors import error_of
from helpers.network import Network
from helpers.programs import program
from helpers.releases import VERSION
from helpers.server import BINARY, LEAVE_DISKS, ROOT, make_artifact, run
from helpers.sessions import of_pod
from helpers.web_identity import ISSUER_FLAGS, Provider, served

# Its C library is older than the build's, and it has neither OpenSSL 3 nor CA certificates.
OLDER_SUITE = "bullseye"
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="needs namespaces")


def test_the_version_is_the_second_word():
    assert re.fullmatch(
        rf"shale {VERSION} \(commit ([0-9a-f]{{12}}(-dirty)?|unknown), format {VERSION.split('.')[1]}\)",
        run(BINARY, "--version"),
    )


def test_the_check_finds_a_stale_copy_and_a_format_without_a_version(tmp_path):
    features, chart = "meta/include/meta/features.h", "deploy/helm/shale/Chart.yaml"
    notes = "docs/reference/releases.md"
    for name in [
        "packaging/version.py",
        "README.md",
        "CMakeLists.txt",
        "deploy/kubernetes.yaml",
        features,
        chart,
        notes,
    ]:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, tmp_path / name)

    def complaint():
        return subprocess.run(
            [sys.executable, tmp_path / "packaging/version.py", "--check"], capture_output=True, text=True
        ).stderr

    def change(name, pattern, replacement):
        (tmp_path / name).write_text(re.sub(pattern, replacement, (tmp_path / name).read_text()))

    assert complaint() == ""
    change(features, r"(LATEST = FEATURE_LEVEL_)\d+", r"\g<1>99")
    assert "set the version 0.99.0" in complaint()
    change("CMakeLists.txt", VERSION, "0.99.0")
    assert "has no entry" in complaint()
    change(notes, VERSION, "0.99.0")
    assert "names another version" in complaint()
    run(sys.executable, tmp_path / "packaging/version.py")
    assert complaint() == ""
    assert VERSION not in (tmp_path / chart).read_text() + (tmp_path / "deploy/kubernetes.yaml").read_text()


def test_the_commit_is_that_of_the_sources_or_unknown(tmp_path):
    source = tmp_path / "source"
    (source / "unpacked").mkdir(parents=True)
    shutil.copy(ROOT / ".gitattributes", source)
    shutil.copytree(ROOT / "cmake", source / "cmake")
    git = ["git", "-C", source, "-c", "user.name=test", "-c", "user.email=test@example.org"]

    def commit_of(folder, script=source):
        command = ["cmake", f"-DSOURCE={folder}", "-P", script / "cmake/commit.cmake"]
        subprocess.run(command, cwd=tmp_path, check=True)
        return (tmp_path / "commit.c").read_text().split('"')[1], (tmp_path / "commit.c").stat().st_mtime_ns

    for words in ["init -q", "add .", "commit -qm first"]:
        run(*git, *words.split())
    head = run(*git, "rev-parse", "HEAD")[:12]
    assert commit_of(source)[0] == head
    assert commit_of(source) == commit_of(source)  # so that nothing is compiled again
    assert commit_of(source / "unpacked")[0] == "unknown"
    run(*git, "archive", "-o", tmp_path / "archive.tar", "HEAD")
    run("tar", "-xf", tmp_path / "archive.tar", "-C", source / "unpacked")
    assert commit_of(source / "unpacked", source / "unpacked")[0] == head
    (source / ".gitattributes").write_text("")
    assert commit_of(source)[0] == f"{head}-dirty"


@pytest.mark.full
@pytest.mark.apps
def test_the_workflows_are_valid():
    run(program("actionlint"), *(ROOT / ".github/workflows").iterdir())


@pytest.fixture(scope="module")
def dist():
    return pathlib.Path(make_artifact("release"))


@pytest.mark.full
@pytest.mark.soak
def test_every_file_has_the_version_and_a_checksum(dist):
    architecture = run("dpkg", "--print-architecture")
    (package,) = dist.glob(f"shale_{VERSION}-*_{architecture}.deb")
    image, chart = f"shale-{VERSION}-image-{architecture}.tar.gz", f"shale-{VERSION}.tgz"
    variant = f"shale-minio-{VERSION}-image-{architecture}.tar.gz"
    names = {package.name, image, variant, chart, f"shale-{VERSION}-linux-{architecture}.tar.gz"}
    checked = subprocess.run(["sha256sum", "-c", "SHA256SUMS"], cwd=dist, check=True, capture_output=True, text=True)
    assert set(checked.stdout.splitlines()) == {f"{name}: OK" for name in names}
    assert {path.name for path in dist.iterdir()} == names | {"SHA256SUMS"}
    run("dpkg", "--compare-versions", run("dpkg-deb", "-f", package, "Version"), "gt", "0.1.0-99999")
    assert f"/shale:{VERSION}" in run("tar", "-xOf", dist / image, "manifest.json")
    assert f"/shale-minio:{VERSION}" in run("tar", "-xOf", dist / variant, "manifest.json")
    description = yaml.safe_load(run("tar", "-xOf", dist / chart, "shale/Chart.yaml"))
    assert description["version"] == description["appVersion"] == VERSION


@pytest.mark.full
@pytest.mark.soak
def test_the_package_upgrades_with_the_system_and_with_each_commit(dist):
    (package,) = dist.glob("*.deb")
    assert re.fullmatch(r"[\w.-]+", package.name)  # GitHub would rename it, and SHA256SUMS would not match
    version, system = run("dpkg-deb", "-f", package, "Version"), platform.freedesktop_os_release()
    assert package.name.startswith(f"shale_{version}_")
    commits = int(re.fullmatch(rf"{VERSION}-(\d+)\.{system['ID']}{system['VERSION_ID']}", version)[1])
    later_system = version.removesuffix(system["VERSION_ID"]) + "99"
    run("dpkg", "--compare-versions", f"{VERSION}-{commits}", "lt", version)  # the form of 0.11.0
    run("dpkg", "--compare-versions", version, "lt", later_system)
    run("dpkg", "--compare-versions", later_system, "lt", version.replace(f"-{commits}.", f"-{commits + 1}."))


def unpack_tarball(dist, target):
    (tarball,) = dist.glob("shale-*-linux-*.tar.gz")
    target.mkdir(parents=True)
    run("tar", "-xf", tarball, "--strip-components=1", "-C", target)


def store_an_object(server):
    body, client = os.urandom(3_000_000), server.client()
    client.create_bucket(Bucket="photos")
    client.put_object(Bucket="photos", Key="sample", Body=body)
    assert server.restart().client().get_object(Bucket="photos", Key="sample")["Body"].read() == body


@pytest.mark.full
@pytest.mark.soak
def test_the_tarball_runs_anywhere_with_only_its_own_libraries(dist, new_server, tmp_path):
    top = tmp_path / "a directory/shale"
    unpack_tarball(dist, top)
    (tmp_path / "link").symlink_to(top / "bin/shale")
    server = new_server()
    server.wrapper = ["sh", "-c", 'shift; exec "$0" "$@"', str(tmp_path / "link")]
    store_an_object(server.start())

    process = pathlib.Path(f"/proc/{server.pid}")
    libraries = re.findall(r" (/.*\.so[.\d]*)$", (process / "maps").read_text(), re.M)
    assert {pathlib.Path(library).parent for library in libraries} == {top / "lib"}
    assert (process / "comm").read_text() == "shale\n"
    assert f'"shale {VERSION}"' in (top / "share/man/man1/shale.1").read_text()
    for licence in ["doc/shale/copyright", "doc/libc6/copyright", "common-licenses/LGPL-2.1"]:
        assert (top / "share" / licence).stat().st_size > 0
    assert "glibc=" in (top / "share/doc/shale/bundled-sources").read_text()
    assert ssl.create_default_context(cafile=top / "share/ca-certificates.crt").get_ca_certs()

    moved = top.rename(tmp_path / "a:b")
    assert "move the directory" in subprocess.run([moved / "bin/shale"], capture_output=True, text=True).stderr


def older_root():
    """The unpacked base system, made once. tests/tools/fresh_system.sh makes complete ones."""
    root = ROOT / f"build/root-{OLDER_SUITE}"
    if not (root / "debootstrap/suite").exists():
        shutil.rmtree(root, ignore_errors=True)
        run("debootstrap", "--foreign", "--variant=minbase", OLDER_SUITE, root, "http://deb.debian.org/debian")
    return root


def answer_queries(listener):
    """A name server that gives every name the address 127.0.0.1, until it gets an empty datagram."""
    while (received := listener.recvfrom(512))[0]:
        query, client = received
        question = query[12 : query.index(0, 12) + 5]
        wants_ipv4 = question[-4:-2] == b"\0\1"
        record = struct.pack(">HHHIH4B", 0xC00C, 1, 1, 60, 4, 127, 0, 0, 1) if wants_ipv4 else b""
        listener.sendto(query[:2] + struct.pack(">5H", 0x8180, 1, wants_ipv4, 0, 0) + question + record, client)


@pytest.fixture
def own_network(dist):
    """This thread in a network of its own, with a name server."""
    older_root()  # while the mirror can be reached
    network = Network(1)
    try:
        network.enter(network.names[0])
        with socket.socket(type=socket.SOCK_DGRAM) as listener, concurrent.futures.ThreadPoolExecutor(1) as pool:
            listener.bind(("127.0.0.1", 53))
            pool.submit(answer_queries, listener)
            yield
            listener.sendto(b"", listener.getsockname())
    finally:
        network.close()


@pytest.mark.full
@pytest.mark.soak
@needs_root
def test_the_tarball_runs_on_another_system(dist, own_network, new_server, tmp_path):
    root = tmp_path / "root"
    run("cp", "-a", older_root(), root)
    unpack_tarball(dist, root / "opt/shale")
    shutil.copy(BINARY, root / "plain")
    assert subprocess.run(["chroot", root, "/plain", "--version"], capture_output=True).returncode == 127

    # Name services and CA certificates are configured as on Red Hat's systems.
    (root / "etc/nsswitch.conf").write_text("hosts: files myhostname resolve [!UNAVAIL=return] dns\n")
    (root / "etc/resolv.conf").write_text("nameserver 127.0.0.1\n")
    (root / "etc/hosts").write_text("127.0.0.1 listed.test\n")
    authority, provider = Authority(tmp_path), Provider(tmp_path)
    (root / "etc/pki/tls/certs").mkdir(parents=True)
    shutil.copy(authority.certificate, root / "etc/pki/tls/certs/ca-bundle.crt")

    script = f"""{LEAVE_DISKS}
        mount --bind "$0" "$0"
        mount -t proc proc "$0/proc"
        shift
        exec chroot "$0" /opt/shale/bin/shale "$@" """
    inside = ["env", "-u", "SSL_CERT_FILE", "-u", "SSL_CERT_DIR", "unshare", "--mount", "sh", "-ec", script, str(root)]
    with served(tmp_path, *authority.give("web", 1)) as url:
        server = new_server("/drive", [*ISSUER_FLAGS, "--web-identity-keys", url])
        server.wrapper = inside
        store_an_object(server.start())
        # The token is verified first, which takes the keys; only then is the role found missing.
        assert error_of(of_pod, server, provider.token()) == (403, "AccessDenied"), server.log()
    for name in ["listed.test", "resolved.test"]:
        run(*inside, "shale", "admin", "ready", "--address", f"{name}:{server.admin_port}")
