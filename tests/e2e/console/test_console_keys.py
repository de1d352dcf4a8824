"""The console's page of encryption keys, in Chromium."""

import pytest
from helpers.browser import missing
from helpers.console_tour import Tour
from helpers.key_management import described

pytestmark = [pytest.mark.full, pytest.mark.skipif(missing() is not None, reason=str(missing()))]


def test_a_key_is_created_rotated_and_disabled(browser, new_server):
    node = new_server().start()
    page = browser
    page.load(node.admin_port, "encryption")
    page.sign_in()
    page.shows("does not protect a stolen drive")
    page.click("Create key")
    page.fill({"Name": "finance"})
    page.submit("Create key")
    page.click("Actions for finance", "Rotate")
    page.submit("Rotate key")
    page.click("Actions for finance", "Disable")
    page.submit("Disable key")
    page.shows("Disabled")
    Tour(browser).check("encryption-keys", "Version 2")
    key = described(node, "/kms/key?name=finance")
    assert (key["version"], key["enabled"]) == (2, False)
