"""A server for each file that delivers to targets."""

import pytest
from helpers.server import Server


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    folder = tmp_path_factory.mktemp("targets")
    server = Server(folder / "drive", folder / "server.log", ["--reactors", "1", "--log-level", "debug"]).start()
    server.s3 = server.client()
    yield server
    try:
        server.stop()
    finally:
        server.kill9()
