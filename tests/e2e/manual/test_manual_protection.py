"""The guides to encryption, its keys and storage classes work as they are printed."""

import os

import pytest
from helpers.manual import assert_prints_what_it_shows, examples, run_isolated

pytestmark = [
    pytest.mark.full,
    pytest.mark.skipif(os.geteuid() != 0, reason="needs its own mount and network namespaces"),
]


@pytest.mark.soak
def test_the_guides_to_encryption_keys_and_storage_classes(tmp_path):
    pages = ["start/installation", "use/encryption", "operate/keys", "use/storage-classes"]
    output = run_isolated(tmp_path, "".join(examples(f"docs/{page}.md") for page in pages))
    assert_prints_what_it_shows("docs/use/encryption.md", output)
    assert_prints_what_it_shows("docs/use/storage-classes.md", output)
