"""Every protocol makes the same decisions (protocol_matrix.py)."""

import pytest
from helpers.access_site import running_site
from helpers.protocol_adapters import ADAPTERS, FLAGS
from helpers.protocol_matrix import CASES, check


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    yield from running_site(tmp_path_factory.mktemp("matrix"), 1, FLAGS)


@pytest.mark.parametrize("case", CASES, ids=lambda case: case.name)
@pytest.mark.parametrize("protocol", ADAPTERS)
def test_the_decisions_are_those_of_the_table(site, protocol, case):
    check(site, ADAPTERS[protocol](site), case)
