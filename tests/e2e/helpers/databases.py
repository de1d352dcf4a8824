"""Running the clients that `./dev soak databases` installs into build/databases."""

import json
import os
import shlex
import socket
import subprocess
import sys

from helpers.server import ROOT
from helpers.wire import eventually

HOME = ROOT / "build/databases"
SOURCES = ROOT / "tests/databases"
PROGRAMS = HOME / "programs/bin"  # from environment.yml
SECONDS_MAX = 900
PACKAGES_USED_BY_CASSANDRA = [
    *(f"java.base/java.{name}" for name in ("io", "lang", "lang.reflect", "net", "nio", "util", "util.concurrent")),
    *(f"java.base/jdk.internal.{name}" for name in ("loader", "math", "misc", "module", "ref", "reflect", "util.jar")),
    "java.base/java.util.concurrent.atomic",
    "java.base/sun.nio.ch",
    "java.management.rmi/com.sun.jmx.remote.internal.rmi",
    "java.management/com.sun.jmx.remote.security",
    "java.rmi/sun.rmi.registry",
    "java.rmi/sun.rmi.server",
    "jdk.management/com.sun.management.internal",
]


def run(folder, *command, stdin=None, **variables):
    """The output of a client that must succeed. It inherits no settings or credentials."""
    assert [name for _, name in socket.if_nameindex()] == ["lo"], "not isolated; run ./dev soak databases"
    environment = {"PATH": f"{folder}:{os.environ['PATH']}", "HOME": str(folder), "TMPDIR": str(folder)}
    done = subprocess.run(
        list(map(str, command)),
        cwd=folder,
        env=environment | variables,
        input=stdin,
        capture_output=True,
        text=True,
        timeout=SECONDS_MAX,
    )
    assert done.returncode == 0, done.stdout[-3000:] + done.stderr[-5000:]
    return done.stdout


def python(folder, script, *arguments):
    return run(folder, sys.executable, SOURCES / script, *arguments, PYTHONPATH=HOME / "python")


class Cassandra:
    """One node on the default ports. Maven's artifact has no scripts, so this writes those that Medusa calls."""

    def __init__(self, folder):
        self.folder = folder
        self.config = folder / "cassandra.yaml"
        self.config.write_text(f"""
cluster_name: test
num_tokens: 1
partitioner: org.apache.cassandra.dht.Murmur3Partitioner
endpoint_snitch: SimpleSnitch
listen_address: 127.0.0.1
rpc_address: 127.0.0.1
storage_port: 7000
native_transport_port: 9042
seed_provider:
  - class_name: org.apache.cassandra.locator.SimpleSeedProvider
    parameters: [{{seeds: "127.0.0.1:7000"}}]
commitlog_sync: periodic
commitlog_sync_period: 10s
commitlog_directory: {folder}/commitlog
saved_caches_directory: {folder}/saved_caches
data_file_directories: [{folder}/data]
auto_snapshot: false
read_request_timeout: 60s
range_request_timeout: 60s
write_request_timeout: 60s
request_timeout: 60s
""")
        (folder / "logback.xml").write_text(
            '<configuration><appender name="out" class="ch.qos.logback.core.ConsoleAppender"><encoder>'
            '<pattern>%msg%n</pattern></encoder></appender><root level="WARN"><appender-ref ref="out"/></root>'
            "</configuration>"
        )
        classpath = (HOME / "classpath").read_text()
        jamm = next(jar for jar in classpath.split(":") if "/jamm/" in jar)
        java = [f"{PROGRAMS}/java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx1g"]
        java += ["-cp", f"{folder}:{classpath}"]
        java += [f"--add-opens={package}=ALL-UNNAMED" for package in PACKAGES_USED_BY_CASSANDRA]
        daemon = [
            *java,
            f"-javaagent:{jamm}",
            f"-Dcassandra.config={self.config.as_uri()}",
            f"-Dcassandra.storagedir={folder}",
            "-Dcassandra.jmx.local.port=7199",
            "-Dcassandra.skip_wait_for_gossip_to_settle=0",
            "-Dcassandra-foreground=yes",
            "org.apache.cassandra.service.CassandraDaemon",
        ]
        scripts = {
            # Medusa's first argument is an option for the JVM.
            "nodetool": f'option=$1\nshift\nexec {shlex.join(java)} "$option" org.apache.cassandra.tools.NodeTool "$@"',
            "start-cassandra": f"{shlex.join(daemon)} </dev/null >>cassandra.log 2>&1 &\necho $! >pid",
            "stop-cassandra": '[ ! -f pid ] || kill -9 "$(cat pid)"\nrm -f pid',
        }
        for name, text in scripts.items():
            (folder / name).write_text(f"#!/bin/sh\ncd {shlex.quote(str(folder))}\n{text}\n")
            (folder / name).chmod(0o755)

    def start(self):
        run(self.folder, "start-cassandra")

    def stop(self):
        run(self.folder, "stop-cassandra")

    def is_listening(self):
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", 9042)) == 0

    def cql(self, *statements):
        assert eventually(self.is_listening, 300), (self.folder / "cassandra.log").read_text()[-5000:]
        return json.loads(run(self.folder, PROGRAMS / "python", SOURCES / "cql.py", stdin="\n".join(statements)))
