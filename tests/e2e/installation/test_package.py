"""The Debian package: installed, started as its systemd unit says, upgraded and removed, in a copy of this system."""

import os
import re
import shutil
import subprocess
import sys

import pytest
from helpers.server import LEAVE_DISKS, ROOT, make_artifact

LIFE = r"""
set -euo pipefail
ip link set lo up
mount -t tmpfs tmpfs "$SCRATCH"
mkdir "$SCRATCH"/{upper,work,root}
mount -t overlay overlay -o "lowerdir=/,upperdir=$SCRATCH/upper,workdir=$SCRATCH/work" "$SCRATCH/root"
for folder in dev proc; do mount --rbind /$folder "$SCRATCH/root/$folder"; done
cp "$PACKAGE" "$NEWER" "$SCRATCH/root/"
inside() { chroot "$SCRATCH/root" "$@"; }
unit() { sed -n "s/^$1=//p" "$SCRATCH/root/lib/systemd/system/shale.service"; }
start() {
    inside install -d -o "$(unit User)" -g "$(unit Group)" -m "$(unit StateDirectoryMode)" \
        "/var/lib/$(unit StateDirectory)"
    chroot "$SCRATCH/root" setpriv --reuid="$(unit User)" --regid="$(unit Group)" --init-groups --no-new-privs \
        bash -c "set -a; . $(unit EnvironmentFile); umask $(unit UMask); exec $(unit ExecStart)" > "$SCRATCH/log" 2>&1 &
    server=$!
    timeout 30 bash -c 'until curl -fs -o /dev/null http://127.0.0.1:9001/health/ready; do sleep 0.1; done' ||
        { cat "$SCRATCH/log" >&2; exit 1; }
}
stop() { kill "$server"; wait "$server"; }
trap 'kill $(jobs -p) 2> /dev/null || true' EXIT
export AWS_ACCESS_KEY_ID=operator AWS_SECRET_ACCESS_KEY=correct-horse-battery AWS_DEFAULT_REGION=us-east-1
export AWS_ENDPOINT_URL=http://127.0.0.1:9000

inside dpkg -i "/$(basename "$PACKAGE")"
inside ls /usr/share/{bash-completion/completions/shale,zsh/vendor-completions/_shale}
inside ls /usr/share/fish/vendor_completions.d/shale.fish
inside setpriv --reuid=65534 head -c1 /usr/share/shale/{prometheus/alerts.yaml,grafana/shale.json} \
    /usr/share/shale/proxy/{nginx.conf,nginx-sysctl.conf,haproxy.cfg}
settings=$SCRATCH/root/etc/default/shale
[ "$(stat -c %a "$settings")" = 640 ]
printf 'SHALE_ROOT_USER=%s\nSHALE_ROOT_PASSWORD=%s\n' "$AWS_ACCESS_KEY_ID" "$AWS_SECRET_ACCESS_KEY" >> "$settings"
start
head -c 3000000 /dev/urandom > "$SCRATCH/sample"
aws s3 mb s3://photos
aws s3 cp --quiet "$SCRATCH/sample" s3://photos/sample
inside shale admin status
inside shale admin user set app readonly # needs the admin socket, because the shell has no root credentials
stop

inside dpkg -i --force-confold "/$(basename "$NEWER")"
grep -q correct-horse-battery "$settings"
start
aws s3 cp --quiet s3://photos/sample - | cmp - "$SCRATCH/sample"
stop

inside dpkg -r shale
[ ! -e "$SCRATCH/root/usr/bin/shale" ]
inside dpkg -P shale
[ ! -e "$settings" ]
[ -s "$SCRATCH/root/var/lib/shale/drive/superblock" ]
"""


def make_later_version(package, folder):
    subprocess.run(["dpkg-deb", "-R", package, folder], check=True)
    control = folder / "DEBIAN/control"
    control.write_text(re.sub(r"^(Version: .*)$", r"\1.1", control.read_text(), flags=re.M))
    newer = folder.with_suffix(".deb")
    subprocess.run(["dpkg-deb", "--root-owner-group", "-Znone", "-b", folder, newer], check=True, capture_output=True)
    return newer


@pytest.mark.full
@pytest.mark.soak
@pytest.mark.skipif(os.geteuid() != 0 or not shutil.which("dpkg-deb"), reason="installs into a copy of this Debian")
def test_the_life_of_the_debian_package(tmp_path):
    package = make_artifact("package")
    (tmp_path / "scratch").mkdir()
    environment = {n: v for n, v in os.environ.items() if not n.startswith(("SHALE_", "AWS_"))} | {
        "PATH": f"{os.path.dirname(sys.executable)}:{os.environ['PATH']}",
        "SCRATCH": str(tmp_path / "scratch"),
        "PACKAGE": package,
        "NEWER": str(make_later_version(package, tmp_path / "newer")),
    }
    command = ["unshare", "--mount", "--net", "bash", "-xc", f"{LEAVE_DISKS}\n{LIFE}"]
    done = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=300, check=False)
    assert done.returncode == 0, f"{done.stdout[-3000:]}\n{done.stderr[-6000:]}"


@pytest.mark.full
@pytest.mark.soak  # it compiles everything without a cache
@pytest.mark.skipif(os.geteuid() != 0, reason="becomes another user")
def test_a_plain_user_installs_it_from_a_repository(open_folder):
    steps = f"""
        set -euo pipefail
        git config --global safe.directory '*'  # of another user
        git clone -q file://{ROOT} shale
        cd shale
        ./dev install > ../log
        (cd .. && shale/dev install relative > log && relative/bin/shale --version)
        ~/.local/bin/shale server --address 127.0.0.1:0 --admin-address 127.0.0.1:0 ~/data > ~/says &
        timeout 30 bash -c 'until grep -q ready ~/says; do sleep 0.1; done'
        kill $!
        wait $!
    """
    command = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "bash", "-c", steps]
    environment = {"PATH": os.environ["PATH"], "HOME": str(open_folder)}
    subprocess.run(command, cwd=open_folder, env=environment, check=True, timeout=1200)


@pytest.mark.skipif(not shutil.which("systemd-analyze"), reason="no systemd here")
def test_systemd_reads_the_unit_without_a_complaint(tmp_path):
    text = (ROOT / "packaging/shale.service.in").read_text().replace("@CMAKE_INSTALL_FULL_BINDIR@", "/usr/bin")
    unit = tmp_path / "shale.service"
    unit.write_text(text.replace("/usr/bin/shale", "/bin/true"))
    done = subprocess.run(["systemd-analyze", "verify", "--man=no", unit], capture_output=True, text=True, check=False)
    complaints = [line for line in done.stderr.splitlines() if "shale.service" in line]
    assert complaints == []
