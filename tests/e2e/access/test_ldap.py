"""Sign-in through LDAP, to STS and to the console, against OpenLDAP's server."""

import concurrent.futures
import contextlib
import itertools
import json
import socket
import subprocess
import types
import urllib.parse

import pytest
from helpers import slapd
from helpers.admin_api import admin
from helpers.browser import missing
from helpers.certificates import Authority
from helpers.clients import Mc
from helpers.clocks import LIBRARY as FAKETIME
from helpers.clocks import set_clock
from helpers.cluster import RoleCluster
from helpers.console_client import Console, allow, deny, send
from helpers.console_page import ConsolePage
from helpers.gcs import Client as GoogleClient
from helpers.importing import proxy, run_import
from helpers.releases import release, switch
from helpers.server import BINARY, NotStarted, Server
from helpers.sessions import client_of, session_of, sts
from helpers.sign_in import ALL, new_group, prepare, rights, write_archive
from helpers.slapd import GROUPS, LOOKUP_DN, LOOKUP_PASSWORD, PEOPLE, Slapd, group, person, unit
from helpers.webhdfs import WebHdfs
from helpers.wire import eventually

pytestmark = [
    pytest.mark.full,
    pytest.mark.apps,
    pytest.mark.skipif(not slapd.FILES.exists(), reason="./dev soak apps unpacks slapd"),
]

PASSWORD = "pass word&+%é"
ANN, BOB = f"cn=Smith\\, Ann (Sales),{PEOPLE}", f"cn=bob,{PEOPLE}"
ACCOUNTS = [
    person("Ann Smith", PASSWORD, name="Smith, Ann (Sales)", more="mail: ann@example.org\n"),
    *(person(name, PASSWORD) for name in ("bob", "root", "local", "guessed", "unmapped", "star*")),
    unit(f"ou=abroad,{PEOPLE}"),
    person("twin", PASSWORD),
    person("twin", PASSWORD, f"ou=abroad,{PEOPLE}", more="mail: twin@example.org\n"),
]
ENTRIES = [*ACCOUNTS, group("Writers", ANN), group("readers", ANN, BOB)]
WRONG = (403, "The user name or the password is wrong.")
_sources = (f"10.0.{1 + number // 250}.{1 + number % 250}" for number in itertools.count())


@pytest.fixture(scope="module")
def directory(tmp_path_factory, authority):
    with contextlib.closing(Slapd(tmp_path_factory.mktemp("slapd"), *authority.give("ldap", 1))) as started:
        yield started.serve(*ENTRIES)


@pytest.fixture(scope="module")
def settings(directory, authority):
    return {
        "SHALE_LDAP_SERVER": f"127.0.0.1:{directory.tls_port}",
        "SHALE_LDAP_CA": str(authority.certificate),
        "SHALE_LDAP_LOOKUP_DN": LOOKUP_DN,
        "SHALE_LDAP_LOOKUP_PASSWORD": LOOKUP_PASSWORD,
        "SHALE_LDAP_USER_BASE": f"{PEOPLE}; ou=abroad,{PEOPLE}",
        "SHALE_LDAP_USER_FILTER": "(&(objectClass=person)(|(uid=%s)(mail=%s)))",
        "SHALE_LDAP_GROUP_BASE": GROUPS,
        "SHALE_LDAP_GROUP_FILTER": "(&(objectClass=groupOfNames)(member=%d))",
    }


def map_groups(server):
    new_group(server, "readonly", f"ldap:group:cn=readers,{GROUPS}", "ldap:user:twin", "ldap:user:star?")
    new_group(server, "writeonly", "ldap:group:CN=writers, OU=Groups, DC=example, DC=org")
    return prepare(server)


@pytest.fixture(scope="module")
def site(tmp_path_factory, settings):
    folder = tmp_path_factory.mktemp("ldap")
    flags = ["--log-level", "debug", "--request-log", str(folder / "requests"), "--reactors", "1"]
    flags += ["--webhdfs-address", "127.0.0.1:0", "--gcs-address", "127.0.0.1:0", "--trusted-proxy", "127.0.0.1"]
    server = Server(folder / "drive", folder / "server.log", flags)
    server.environment = settings
    yield map_groups(server.start())
    server.stop()
    written = server.log() + (folder / "requests").read_text()
    assert "pass word" not in urllib.parse.unquote_plus(written) and LOOKUP_PASSWORD not in written


@pytest.fixture
def start(new_server, settings):
    def start(**changes):
        server = new_server(flags=["--reactors", "1", "--trusted-proxy", "127.0.0.1"])
        server.environment = settings | {
            name if "TLS_" in name else f"SHALE_LDAP_{name}": value for name, value in changes.items()
        }
        return server.start()

    return start


def forwarded(source):
    return {"X-Forwarded-For": source, "X-Forwarded-Proto": "https"}


def sign_in(server, name, password=PASSWORD, source=None):
    """Each call comes from another address, so that the limit on failed sign-ins stays out of the way."""
    fields = {"LDAPUsername": name, "LDAPPassword": password}
    return sts(server, "AssumeRoleWithLDAPIdentity", forwarded(source or next(_sources)), **fields)


def outcome(answer):
    return answer[0], answer[1].get("Message")


def to_console(server, name, password=PASSWORD, source="127.0.0.1"):
    console = Console(server.admin_port, headers=forwarded(source))
    return console.call("POST", "api/ldap/login", {"username": name, "password": password})


def test_groups_and_users_are_mapped_to_policies(site):
    assert rights(session_of(site, sign_in(site, "ann smith"))) == {"read", "write"}
    assert rights(session_of(site, sign_in(site, "bob"))) == {"read"}
    assert 'No policy is mapped to "unmapped"' in sign_in(site, "unmapped")[1]["Message"]
    for identity in ("ldap:user: UnMapped", f"ldap:user:CN=unmapped, {PEOPLE}"):
        name = new_group(site, "writeonly", identity)
        assert rights(session_of(site, sign_in(site, "unmapped"))) == {"write"}
        admin(site, "group", "remove", name)
    assert "an LDAP group is a DN" in admin(
        site, "group", "admit", new_group(site, "readonly", "a:user:b"), "ldap:group:readers", status=1
    )


def test_the_parameters_can_be_in_the_url(site):
    for password, status in ((PASSWORD, 200), (PASSWORD + "x", 403)):
        fields = {"Action": "AssumeRoleWithLDAPIdentity", "LDAPUsername": "bob", "LDAPPassword": password}
        response = send(site.port, "POST", "/?" + urllib.parse.urlencode(fields | {"Version": "2011-06-15"}))
        assert response.status == status and b"LDAPPassword" not in response.body


def test_every_spelling_of_a_name_is_one_user(site):
    for name in ("Ann Smith", " ANN   smith ", "Ann@Example.org", "\uff21nn Smith"):
        assert "assumed-role/ldap:ann=20smith/" in sign_in(site, name)[1]["Arn"]


@pytest.mark.parametrize(
    "name, password",
    [
        *(("bob", password) for password in ("", "\0", f"{PASSWORD}\0", " ", "wrong", "x" * 5000)),
        *((name, PASSWORD) for name in ("", " ", "bo*", "*", "bob)(uid=*", "\\62ob", "bob\0", "star*", "b" * 5000)),
        *((name, PASSWORD) for name in ("nobody", "twin", "twin@example.org", BOB)),
    ],
    ids=lambda text: ascii(text[:20]),
)
def test_what_never_signs_in(site, name, password):
    assert outcome(sign_in(site, name, password)) == WRONG
    assert to_console(site, name, password, next(_sources)).status in (400, 401)


def test_an_account_is_never_a_local_user_or_root(site):
    admin(site, "user", "set", "local", "readwrite")
    admin(site, "user", "subjects", "local", "*")
    new_group(site, "readonly", "ldap:user:local", "ldap:user:root")
    for name in ("local", "root"):
        (session,) = to_console(site, name).json["sessions"]
        assert (session["user"], session["root"], session["method"]) == (f"ldap:{name}", False, "ldap")
        assert rights(session_of(site, sign_in(site, name))) == {"read"}


def test_failed_sign_ins_are_limited(site, directory):
    new_group(site, "readonly", "ldap:user:guessed")
    source = next(_sources)
    for name in ("guessed", "GUESSED", " guessed", "\uff47uessed"):
        assert outcome(sign_in(site, name, "wrong", source)) == WRONG
    assert to_console(site, "guessed", "wrong", source).status == 401
    # One failure is forgotten every 30 seconds, so a slow machine needs further ones.
    assert eventually(lambda: sign_in(site, "guessed", "wrong", source)[0] == 503)
    binds = directory.log().count('BIND dn="cn=guessed')
    answers = [sign_in(site, name, "wrong", source)[1]["Code"] for name in 5 * ["guessed", "\uff47uessed"]]
    assert directory.log().count('BIND dn="cn=guessed') - binds == answers.count("AccessDenied") < 5
    assert sign_in(site, "guessed")[0] == 200


def test_leaving_a_group_or_the_directory(start, directory):
    server = map_groups(start())
    root = Console(server.admin_port).login()
    before = session_of(server, sign_in(server, "ann smith"))
    new_group(server, root.add_policy(allow("admin:CreateServiceAccount")), "ldap:user:ann smith")
    console = Console(server.admin_port, to_console(server, "ann smith").json["sessions"][0]["token"])
    made = console.ok("POST", "api/admin/access/key?user=ldap:ann%3D20smith")
    key = client_of("s3", server, made["access_key"], made["secret_key"])
    bob = session_of(server, sign_in(server, "bob"))
    assert rights(before) == rights(key) == {"read", "write"}
    try:
        directory.serve(ACCOUNTS[0], unit(f"ou=abroad,{PEOPLE}"), group("readers", ANN))
        assert rights(session_of(server, sign_in(server, "ann smith"))) == {"read"}
        assert rights(before) == rights(key) == set()
        assert outcome(sign_in(server, "bob")) == WRONG and rights(bob) == {"read"}
        admin(server, "user", "remove", "ldap:bob")
        assert rights(bob) == set()
    finally:
        directory.serve(*ENTRIES)
    admin(server, "user", "disable", "ldap:ann=20smith")
    assert "is disabled" in sign_in(server, "ann smith")[1]["Message"]


def test_sessions_are_bearer_tokens_of_the_other_protocols(site):
    given = sign_in(site, "bob")[1]
    token = "~".join(given[name] for name in ("AccessKeyId", "SecretAccessKey", "SessionToken"))
    hadoop = WebHdfs(site, f"Bearer {token}")
    assert hadoop.read("/shared/k") == b"" and hadoop.call("CREATE", "/shared/new", b"").status == 403
    google = GoogleClient(site, token)
    assert [google.call(method, "/storage/v1/b/shared/o/k").status for method in ("GET", "DELETE")] == [200, 403]


def test_mc_attaches_policies(start, tmp_path):
    server = prepare(start())
    mc = Mc(types.SimpleNamespace(hosts=[server]), tmp_path)
    for line in (f"readonly --group CN=readers,{GROUPS}", f"readonly writeonly --user {BOB}", "writeonly --user Local"):
        for _ in range(2):
            assert mc.run(f"idp ldap policy attach s {line}").returncode == 0
    assert mc.run("idp ldap policy attach s readwrite missing --user local").returncode != 0
    sessions = [session_of(server, sign_in(server, name)) for name in ("ann smith", "bob", "local")]
    assert [rights(one) for one in sessions] == [{"read"}, {"read", "write"}, {"write"}]
    assert mc.run(f"idp ldap policy detach s writeonly --user {BOB}").returncode == 0
    assert [rights(one) for one in sessions] == [{"read"}, {"read"}, {"write"}]

    def entities(flags):
        return mc.json(f"idp ldap policy entities s {flags}")[0]["result"]

    readers = f"cn=readers,{GROUPS}"
    found = entities(f"--user {BOB} --group {readers} --group cn=none,{GROUPS} --policy readonly")
    assert found["userMappings"] == [{"user": BOB, "policies": ["readonly"]}]
    assert found["groupMappings"] == [{"group": readers, "policies": ["readonly"]}]
    assert found["policyMappings"] == [{"policy": "readonly", "users": [BOB], "groups": [readers]}]
    assert [one["policy"] for one in entities("")["policyMappings"]] == ["readonly", "writeonly"]


def test_starttls_and_plaintext(start, directory):
    plain = f"127.0.0.1:{directory.port}"
    for changes, binds_over_tls in (({"STARTTLS": "on"}, True), ({"PLAINTEXT": "on", "CA": ""}, False)):
        server = map_groups(start(SERVER=plain, **changes))
        assert sign_in(server, "bob")[0] == 200
        last = [line for line in directory.log().splitlines() if f'BIND dn="{BOB}" mech=' in line][-1]
        assert last.endswith(" ssf=0") != binds_over_tls


def test_a_remote_client_needs_https(new_server, settings):
    server = new_server(flags=["--trusted-proxy", "127.0.0.1"])
    server.environment = settings
    command = ["curl", "-s", "--noproxy", "*", map_groups(server.start()).url, "-H", "X-Forwarded-For: 192.0.2.7"]
    command += ["-d", "Action=AssumeRoleWithLDAPIdentity", "-d", "LDAPUsername=bob"]
    command += ["--data-urlencode", f"LDAPPassword={PASSWORD}"]
    for scheme, expected in (("http", "not encrypted"), ("https", "<SessionToken>")):
        assert expected in subprocess.check_output([*command, "-H", f"X-Forwarded-Proto: {scheme}"], text=True)


def test_doctor_checks_the_settings(settings, tmp_path):
    environment = settings | {"SHALE_LDAP_USER_FILTER": "(uid=bob)"}
    command = [BINARY, "doctor", "--address", "127.0.0.1:0", "--admin-address", "127.0.0.1:0", tmp_path]
    done = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode != 0 and "--ldap-user-filter must be" in " ".join((done.stdout + done.stderr).split())


def test_no_password_goes_to_a_server_that_is_not_verified(start, directory, tmp_path):
    other = str(Authority(tmp_path).certificate)
    plain = f"127.0.0.1:{directory.port}"
    binds = directory.log().count("BIND")
    for changes in (
        {"CA": other, "LDAPTLS_REQCERT": "never"},
        {"CA": "", "SERVER": plain, "STARTTLS": "on", "PLAINTEXT": "on"},
        {"SERVER": f"127.0.0.2:{directory.tls_port}"},  # an address that the certificate lacks
        {"SERVER": plain},
    ):
        server = start(**changes)
        assert sign_in(server, "bob")[0] == 503 and "the TLS handshake failed" in server.log(), changes
        server.kill9()
    assert directory.log().count("BIND") == binds


def test_referrals_are_not_followed(start, directory):
    with socket.create_server(("127.0.0.1", 0)) as elsewhere:
        away = f"ou=away,{PEOPLE}"
        url = f"ldap://127.0.0.1:{elsewhere.getsockname()[1]}/{away}"
        try:
            directory.serve(
                *ENTRIES, f"dn: {away}\nobjectClass: referral\nobjectClass: extensibleObject\nou: away\nref: {url}\n"
            )
            assert sign_in(map_groups(start()), "bob")[0] == 200
            server = start(USER_BASE=away)
            assert sign_in(server, "bob")[0] == 503 and "Referral" in server.log()
        finally:
            directory.serve(*ENTRIES)
        elsewhere.setblocking(False)
        with pytest.raises(BlockingIOError):
            elsewhere.accept()


def test_a_directory_that_hangs_delays_nothing_else(start):
    with socket.create_server(("127.0.0.1", 0)) as silent, concurrent.futures.ThreadPoolExecutor(80) as pool:
        server = prepare(start(SERVER=f"127.0.0.1:{silent.getsockname()[1]}"))
        waiting = [pool.submit(sign_in, server, "bob", source="127.0.0.1") for _ in range(80)]
        silent.settimeout(60)
        with silent.accept()[0]:
            assert rights(server.client()) == {"read", "write"} and Console(server.admin_port).login()
            assert {one.result()[1]["Code"] for one in waiting} == {"ServiceUnavailable"}
        assert "has not responded in time" in server.log()
        last = pool.submit(sign_in, server, "bob")
        server.stop()
        concurrent.futures.wait([last])


def test_the_log_explains_a_wrong_lookup_account(start):
    server = start(LOOKUP_PASSWORD="outdated-secret")
    assert sign_in(server, "bob")[0] == 503 and to_console(server, "bob").status == 502
    assert "binding as --ldap-lookup-dn failed: Invalid credentials" in server.log()
    assert "outdated-secret" not in server.log()


@pytest.mark.parametrize(
    "changes, cause",
    [
        ({"GROUP_FILTR": "x"}, "did you mean SHALE_LDAP_GROUP_FILTER"),
        ({"PLAINTEXT": "flase"}, "expected on or off"),
        ({"SERVER": ""}, "without --ldap-server"),
        ({"SERVER": "ldaps://127.0.0.1"}, "HOST or HOST:PORT"),
        ({"SERVER": "127.0.0.1:70000"}, "HOST or HOST:PORT"),
        ({"LOOKUP_PASSWORD": ""}, "set both"),
        ({"USER_BASE": "people"}, "--ldap-user-base must be DNs"),
        ({"USER_FILTER": "(uid=bob)"}, "--ldap-user-filter must be"),
        ({"USER_FILTER": "(&(uid=%s)"}, "--ldap-user-filter must be"),
        ({"GROUP_FILTER": "(objectClass=group)"}, "--ldap-group-filter must be"),
        ({"GROUP_FILTER": ""}, "without --ldap-group-filter"),
        ({"CA": "/missing"}, "cannot load --ldap-ca"),
    ],
)
def test_a_wrong_setting_stops_the_start(start, changes, cause):
    with pytest.raises(NotStarted, match=cause):
        start(**changes)


def test_without_a_directory(server):
    assert sign_in(server, "bob")[0] == 501 and to_console(server, "bob").status == 404


@pytest.mark.skipif(missing() is not None, reason=str(missing()))
def test_the_sign_in_page(new_server, settings, tmp_path):
    server = new_server(flags=["--web-identity-client-id", "c", "--web-identity-display-name", "<b>Staff</b>"])
    discovery = "https://127.0.0.1:1/.well-known/openid-configuration"
    server.environment = settings | {"SHALE_WEB_IDENTITY_DISCOVERY": discovery}
    map_groups(server.start())
    with contextlib.closing(ConsolePage(tmp_path)) as page:
        page.load(server.admin_port)
        page.shows("Continue with <b>Staff</b>")
        page.fill({"User name": "Bob", "Password": "wrong"})
        page.press("Enter")
        page.shows(WRONG[1])
        page.fill({"Password": PASSWORD})
        page.press("Enter")
        page.shows("ldap:bob")
        page.click("Sign out", "Use an access key")
        page.sign_in()


def test_a_session_from_a_gateway_is_valid_on_every_host(tmp_path, settings):
    cluster = RoleCluster(tmp_path, "***g")
    gateway = cluster.hosts[-1]
    gateway.environment = gateway.environment | settings
    try:
        cluster.start()
        map_groups(cluster.hosts[0])
        answer = sign_in(gateway, "bob")
        sessions = [session_of(host, answer) for host in cluster.hosts]
        assert [rights(one) for one in sessions] == 4 * [{"read"}]
        admin(cluster.hosts[1], "user", "remove", "ldap:bob")
        assert eventually(lambda: not any(map(rights, sessions)), 60)
    finally:
        cluster.kill9()


def test_minios_variables_configure_the_directory(new_server, settings):
    names = {"SERVER": "SERVER_ADDR", "LOOKUP_DN": "LOOKUP_BIND_DN", "LOOKUP_PASSWORD": "LOOKUP_BIND_PASSWORD"}
    names |= {"USER_BASE": "USER_DN_SEARCH_BASE_DN", "USER_FILTER": "USER_DN_SEARCH_FILTER"}
    names |= {"GROUP_BASE": "GROUP_SEARCH_BASE_DN", "GROUP_FILTER": "GROUP_SEARCH_FILTER"}
    server = new_server(flags=["--ldap-ca", settings["SHALE_LDAP_CA"]])
    server.environment = {f"MINIO_IDENTITY_LDAP_{new}": settings[f"SHALE_LDAP_{old}"] for old, new in names.items()}
    map_groups(server.start())
    assert rights(session_of(server, sign_in(server, "bob"))) == {"read"}
    assert outcome(sign_in(server, "bob", "wrong")) == WRONG
    server.environment["MINIO_IDENTITY_LDAP_SERVER_INSECURE"] = "of"
    with pytest.raises(NotStarted, match="expected on or off"):
        server.restart()


@pytest.fixture
def changing(directory):
    yield directory
    directory.serve(*ENTRIES)


def test_dns_are_equal_exactly_if_the_directory_says_so(start, changing):
    stored = [
        "Ärzte",
        "Weiß",
        "ΟΔΟΣ",
        "İk",
        "Отдел кадров",
        "ﬁle",
        "a\\,b",
        "co\u00adop",
        "x™",
        "\U0001d622",
        "Ⴀ",
        "각",
    ]
    others = ["äRZTE", "A\u0308rzte", "Arzte", "Ärzte\u00a0", "WEIß", "Weiss", "Weiẞ", "οδοσ", "οδος", "ik", "\u0131k"]
    others += ["ОТДЕЛ\u00a0 КАДРОВ", "FILE", "a\uff0cb", "coop", "xtm", "a", "ⴀ", "\u1100\u1161\u11a8", "\uff0a"]
    changing.serve(
        *ACCOUNTS, *(f"dn: cn={name},{GROUPS}\nobjectClass: groupOfNames\nmember: {BOB}\n" for name in stored)
    )
    server = start()
    groups = {new_group(server, "readonly", f"ldap:group:cn={name},{GROUPS}"): name for name in stored + others}
    assert sign_in(server, "bob")[0] == 200
    known = {changing.normalize(f"cn={name}") for name in stored}
    expected = {name for name in stored + others if changing.normalize(f"cn={name}") in known}
    (user,) = json.loads(server.admin("/access")[1])["users"]
    assert {groups[name] for name in user["groups"]} == expected
    assert "äRZTE" in expected and "Weiss" not in expected


def test_names_and_mappings_of_the_previous_release_stay(new_server, settings, changing):
    changing.serve(*ACCOUNTS, person("Émile", PASSWORD), person("Øy", PASSWORD), group("Ärzte", f"cn=Émile,{PEOPLE}"))
    server = new_server()
    server.wrapper, server.environment = release(11), settings
    name = new_group(prepare(server.start()), "readonly", f"ldap:group:cn=Ärzte,{GROUPS}", "ldap:user:Øy")
    old = session_of(server, sign_in(server, "émile"))
    assert sign_in(server, "øy")[0] == 200
    admin(server, "user", "disable", "ldap:=C3=98y")
    switch(server, [])
    assert "is disabled" in sign_in(server, "øy")[1]["Message"]
    assert rights(session_of(server, sign_in(server, "ÉMILE"))) == rights(old) == {"read"}
    admin(server, "group", "expel", name, f"ldap:group:cn=ärzte,{GROUPS}")
    assert rights(old) == set()


def lasting_key(server, dn):
    query = urllib.parse.urlencode({"user": dn, "ldap-username": "typed"}, quote_via=urllib.parse.quote)
    status, text = server.admin(f"/access/key?{query}", "POST")
    assert status == 200, text
    made = json.loads(text)
    pair = made["access_key"], made["secret_key"]
    return pair, client_of("s3", server, *pair)


def test_a_lasting_key_follows_its_account(start, changing):
    server = map_groups(start(USER_FILTER="(&(uid=%s)(!(title=locked)))"))
    root = Console(server.admin_port).login()
    new_group(server, "readonly", "ldap:user:local")
    (pair, ann), (_, bob), (_, local) = (lasting_key(server, dn) for dn in (ANN, BOB, f"cn=local,{PEOPLE}"))
    assert [rights(one) for one in (ann, bob, local)] == [{"read", "write"}, {"read"}, {"read"}]
    for disabled in (True, False):
        root.ok("POST", "api/admin/access/key?user=ldap:ann%3D20smith", {"access_key": pair[0], "disabled": disabled})
        assert (rights(ann) == set()) == disabled
    limit = new_group(server, root.add_policy(deny("s3:GetObject")), f"ldap:group:cn=writers,{GROUPS}")
    assert rights(ann) == {"write"}
    admin(server, "group", "remove", limit)
    locked = person("local", PASSWORD, more="title: locked\n")
    changing.serve(ACCOUNTS[0], locked, unit(f"ou=abroad,{PEOPLE}"), group("readers", ANN, BOB))
    server.restart()  # the first check is at the start
    assert eventually(lambda: [rights(one) for one in (ann, bob, local)] == [{"read"}, set(), set()], 60)
    assert json.loads(server.admin("/access/keys?user=ldap:bob")[1])["keys"][0]["disabled"]
    assert server.admin(f"/access/key?user={urllib.parse.quote(BOB)}&ldap-username=bob", "POST")[0] == 409
    changing.serve(*ENTRIES)
    assert sign_in(server, "bob")[0] == sign_in(server, "ann smith")[0] == 200
    assert [rights(one) for one in (ann, lasting_key(server, BOB)[1], bob)] == [{"read", "write"}, {"read"}, set()]
    admin(server, "user", "disable", "ldap:ann=20smith")
    assert rights(ann) == set()
    server.restart()  # a filter that was only mistyped must not destroy keys
    assert eventually(lambda: rights(local) == {"read"}, 60)


@pytest.mark.skipif(FAKETIME is None, reason="needs libfaketime")
def test_a_lasting_key_outlives_only_a_short_outage(start, changing):
    server = map_groups(start(SERVER=f"127.0.0.1:{changing.port}", PLAINTEXT="on", CA=""))  # certificates expire
    pair, bob = lasting_key(server, BOB)
    server.environment |= {"SHALE_LDAP_LOOKUP_DN": ANN, "SHALE_LDAP_LOOKUP_PASSWORD": PASSWORD}  # it sees no entry
    server.restart()
    assert eventually(lambda: "cannot look up an account" in server.log(), 60) and rights(bob) == {"read"}

    def is_suspended():
        return json.loads(server.admin("/access/keys?user=ldap:bob")[1])["keys"][0].get("disabled", False)

    changing.stop()
    server.environment |= {"SHALE_LDAP_LOOKUP_DN": LOOKUP_DN, "SHALE_LDAP_LOOKUP_PASSWORD": LOOKUP_PASSWORD}
    set_clock(server, 2)
    server.restart()
    assert is_suspended() and Console(server.admin_port).try_login(*pair).status != 200
    changing.serve(*ENTRIES)
    assert eventually(lambda: not is_suspended(), 120)
    assert Console(server.admin_port).try_login(*pair).status == 200


def test_a_deny_that_cannot_be_imported_denies_everything(start, new_server, tmp_path):
    server = prepare(start())
    unknown = deny("s3:PutObject", ALL, Condition={"Resembles": {"ldap:user": ["x"]}})
    policies = {"all": [allow("s3:*", ALL)], "odd": [unknown]}
    groups = {f"cn=readers,{GROUPS}": "all", f"cn=Writers,{GROUPS}": "odd"}
    archive = write_archive(tmp_path / "iam.zip", policies, {f"cn=local,{PEOPLE}": "all"}, groups)
    run_import(new_server().start().url, server, "--iam", archive, status=3)
    sessions = [session_of(server, sign_in(server, name)) for name in ("ann smith", "bob", "local")]
    assert [rights(one) for one in sessions] == [set(), {"read", "write"}, {"read", "write"}]
    mc = Mc(types.SimpleNamespace(hosts=[server]), tmp_path)
    mc.text(f"idp ldap policy detach s odd --group cn=writers,{GROUPS}")
    mc.text("idp ldap policy detach s all --user LOCAL")
    assert [rights(one) for one in sessions] == [{"read", "write"}, {"read", "write"}, set()]


def test_an_interrupted_import_grants_no_allow_without_its_deny(start, new_server, tmp_path):
    source, server = new_server().start(), prepare(start())
    policies = {"wide": [allow("s3:*", ALL), deny("s3:DeleteObject", ALL)], "limit": [deny("s3:PutObject", ALL)]}
    archive = write_archive(tmp_path / "iam.zip", policies, {BOB: "wide,limit"})

    def cut(method, path, forward):
        return (500, [], b"{}") if "attach=limit" in path else forward()

    with proxy(server.admin_port, cut) as url:
        behind = types.SimpleNamespace(url=server.url, address=server.address, admin_port=url.rpartition(":")[2])
        run_import(source.url, behind, "--iam", archive, status=1)
    early = session_of(server, sign_in(server, "bob"))
    assert rights(early) == set()
    run_import(source.url, server, "--iam", archive)
    assert rights(early) == set() and "unfinished" not in server.admin("/access")[1]
    assert rights(session_of(server, sign_in(server, "bob"))) == {"read"}
