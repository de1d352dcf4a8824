"""The guides to users, quotas, rate limits, notifications and websites work after the installation guide alone."""

import os

import pytest
from helpers.manual import assert_prints_what_it_shows, examples, run_isolated

pytestmark = [
    pytest.mark.full,
    pytest.mark.skipif(os.geteuid() != 0, reason="needs its own mount and network namespaces"),
]


def run_guide(folder, page):
    return run_isolated(folder, examples("docs/start/installation.md") + examples(page))


@pytest.mark.parametrize(
    "page", ["docs/use/users.md", "docs/use/accounts.md", "docs/use/quotas.md", "docs/use/notifications.md"]
)
def test_the_examples_of_a_guide_work(tmp_path, page):
    run_guide(tmp_path, page)


@pytest.mark.parametrize("page", ["docs/use/rate-limits.md", "docs/use/websites.md"])
def test_a_guide_prints_what_it_shows(tmp_path, page):
    assert_prints_what_it_shows(page, run_guide(tmp_path, page))
