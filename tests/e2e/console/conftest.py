"""A browser and a server for each file. These tests do not use the shared server."""

import pytest
from helpers.console_client import Console
from helpers.console_page import ConsolePage
from helpers.server import Server


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    folder = tmp_path_factory.mktemp("console")
    (folder / "drive").mkdir()
    started = Server(folder / "drive", folder / "server.log").start()
    yield started
    started.kill9()


@pytest.fixture(scope="module")
def s3(server):
    return server.client()


@pytest.fixture(scope="module")
def admin(server):
    return Console(server.admin_port).login()


@pytest.fixture(scope="module")
def browser(tmp_path_factory):
    started = ConsolePage(tmp_path_factory.mktemp("browser"))
    yield started
    started.close()


@pytest.fixture
def signed_out(browser):
    yield browser
    browser.base = None
    assert browser.faults() == []


@pytest.fixture
def page(browser, server):
    """Signed in as root. The session is kept between tests."""
    if browser.base is None:
        browser.load(server.admin_port)
        browser.sign_in()
    browser.dismiss_messages()
    yield browser
    assert browser.faults() == []
