"""Build an image for `docker load`, `podman load` or `ctr images import`, without a container runtime:
image.py DOCKERFILE ROOTFS NAME[,NAME...] OUT.tar

The image configuration is taken from the last stage of the Dockerfile."""

import hashlib
import io
import json
import pathlib
import platform
import re
import sys
import tarfile
from typing import Any

ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}
NS_PER_S = 10**9
OWNER = 10001  # of /data


def instructions(dockerfile: str) -> list[tuple[str, str]]:
    last_stage = re.split(r"^FROM .*$", dockerfile, flags=re.M)[-1]
    return re.findall(r"^([A-Z]+) +(.*)$", last_stage, re.M)


def health(text: str) -> dict[str, Any]:
    flags, command = text.split(" CMD ")
    seconds = {name: int(value) * NS_PER_S for name, value in re.findall(r"--([a-z-]+)=(\d+)s", flags)}
    return {
        "Test": ["CMD", *json.loads(command)],
        "Interval": seconds["interval"],
        "Timeout": seconds["timeout"],
        "StartPeriod": seconds["start-period"],
    }


def settings(dockerfile: str) -> dict[str, Any]:
    out: dict[str, Any] = {}
    for name, value in instructions(dockerfile):
        if name == "USER":
            out["User"] = value
        elif name == "ENV":
            out["Env"] = value.split()
        elif name == "EXPOSE":
            out["ExposedPorts"] = {f"{port}/tcp": {} for port in value.split()}
        elif name == "VOLUME":
            out["Volumes"] = {path: {} for path in json.loads(value)}
        elif name == "HEALTHCHECK":
            out["Healthcheck"] = health(value)
        elif name in ("ENTRYPOINT", "CMD"):
            out[name.capitalize()] = json.loads(value)
        elif name != "COPY":
            sys.exit(f"image.py: unsupported Dockerfile instruction {name}")
    return out


def make_layer(root: pathlib.Path) -> bytes:
    """The same bytes for the same files."""
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as layer:
        for path in sorted(root.rglob("*")):
            entry = layer.gettarinfo(path, str(path.relative_to(root)))
            entry.mtime = 0
            entry.uid = entry.gid = OWNER if entry.name == "data" else 0
            entry.uname = entry.gname = ""
            if entry.isreg():
                with path.open("rb") as file:
                    layer.addfile(entry, file)
            else:
                layer.addfile(entry)
    return out.getvalue()


def main() -> None:
    if len(sys.argv) != 5:
        sys.exit(__doc__)
    dockerfile, root, names, out = sys.argv[1:]
    layer = make_layer(pathlib.Path(root))
    layer_hash = hashlib.sha256(layer).hexdigest()
    config = {
        "architecture": ARCHITECTURES[platform.machine()],
        "os": "linux",
        "config": settings(pathlib.Path(dockerfile).read_text()),
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{layer_hash}"]},
    }
    text = json.dumps(config).encode()
    config_name = f"{hashlib.sha256(text).hexdigest()}.json"
    manifest = [{"Config": config_name, "RepoTags": names.split(","), "Layers": [f"{layer_hash}/layer.tar"]}]
    files = {
        config_name: text,
        f"{layer_hash}/layer.tar": layer,
        "manifest.json": json.dumps(manifest).encode(),
    }
    draft = pathlib.Path(f"{out}.new")  # somebody may be reading the previous image
    with tarfile.open(draft, "w") as archive:
        for path, data in files.items():
            entry = tarfile.TarInfo(path)
            entry.size = len(data)
            archive.addfile(entry, io.BytesIO(data))
    draft.replace(out)


if __name__ == "__main__":
    main()
