"""The pytest fixture of docs/start/tests.md. test_docker.py runs its other examples."""

from helpers.manual import FIXTURE, run_example
from helpers.server import SMALL_SEGMENTS


def test_the_fixture_starts_a_server(tmp_path):
    run_example(tmp_path, FIXTURE, **SMALL_SEGMENTS)
