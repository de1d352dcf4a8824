"""Configuring a build on a system that is not Debian. Nothing is compiled."""

import json
import os
import pathlib
import shutil
import subprocess

import pytest
from helpers.server import ROOT


@pytest.mark.full
@pytest.mark.soak
def test_plain_cmake_is_optimised(tmp_path):
    subprocess.run(["cmake", "-S", ROOT, "-B", tmp_path], check=True, capture_output=True)
    commands = json.loads((tmp_path / "compile_commands.json").read_text())
    assert all(" -O2 " in one["command"] for one in commands if one["file"].endswith("cli/main.c"))


def test_without_apt_dev_lists_every_missing_library(tmp_path):
    source, tools = tmp_path / "source", tmp_path / "bin"
    source.mkdir()
    tools.mkdir()
    for entry in ROOT.iterdir():
        if entry.name != "build":
            (source / entry.name).symlink_to(entry)
    for program in pathlib.Path("/usr/bin").iterdir():
        if not program.name.startswith(("apt", "dpkg", "ninja", "ccache")):
            (tools / program.name).symlink_to(program)
    assert shutil.which("cmake", path=tools)
    environment = os.environ | {"PATH": str(tools), "PKG_CONFIG_LIBDIR": str(tmp_path)}
    done = subprocess.run([source / "dev", "run"], env=environment, capture_output=True, text=True, timeout=120)
    assert done.returncode == 1
    for library in (
        "liburing",
        "libxml2",
        "OpenSSL",
        "ISA-L",
        "Zstandard",
        "Jansson",
        "xxHash",
        "libcurl",
        "cjose",
        "libldap",
        "LibYAML",
        "libzip",
        "libmpack",
        "libnats",
        "librdkafka",
        "librabbitmq",
    ):
        assert library in done.stderr


@pytest.mark.full
@pytest.mark.soak
def test_without_node_cmake_says_how_to_omit_the_console(tmp_path):
    def configure(*options):
        command = ["cmake", "-S", ROOT, "-B", tmp_path, "-DNODE_PROGRAM=", *options]
        return subprocess.run(command, capture_output=True, text=True)

    refused = configure()
    assert refused.returncode == 1
    assert "Node.js" in refused.stderr
    assert "-DSHALE_CONSOLE=OFF" in refused.stderr
    assert configure("-DSHALE_CONSOLE=OFF").returncode == 0


@pytest.mark.full
def test_without_a_network_the_build_says_how_to_omit_the_console(tmp_path):
    offline = {"npm_config_offline": "true", "npm_config_cache": str(tmp_path / "cache")}
    command = ["node", ROOT / "console/tools/install.mjs", "npm", tmp_path / "packages"]
    done = subprocess.run(command, env=os.environ | offline, capture_output=True, text=True, timeout=120)
    assert done.returncode == 1
    assert "check the connection to the npm registry" in done.stderr
    assert "-DSHALE_CONSOLE=OFF" in done.stderr


@pytest.mark.full
@pytest.mark.soak
def test_a_call_to_a_higher_layer_does_not_build(tmp_path):
    source, build = tmp_path / "source", tmp_path / "build"
    shutil.copytree(ROOT, source, ignore=shutil.ignore_patterns(".git", "build", "node_modules"))
    options = ["-DSHALE_CONSOLE=OFF", "-DCMAKE_BUILD_TYPE=None"]
    subprocess.run(["cmake", "-S", source, "-B", build, *options], check=True, capture_output=True)
    command = ["cmake", "--build", build, "--target", "layer_meta_format"]
    subprocess.run(command, check=True, capture_output=True)

    # The header is public, so the call compiles; only the client, a higher layer, defines the function.
    with (source / "meta/format/types.c").open("a") as file:
        file.write('#include "meta/client.h"\nvoid up(void);\nvoid up(void) { meta_client_free(NULL); }\n')
    refused = subprocess.run(command, capture_output=True, text=True)
    assert refused.returncode != 0
    assert "undefined reference to `meta_client_free'" in refused.stdout + refused.stderr
