"""Wrong signatures are throttled per source and correctly signed requests are not."""

import concurrent.futures

import pytest
from helpers.access_site import StsSigner
from helpers.server import ACCESS_KEY, SECRET_KEY
from helpers.wire import Connection, Signer

pytestmark = pytest.mark.full


def signed(signer, method, path, headers, body=b""):
    def attempt(host, secret, client):
        connection = Connection(host)
        try:
            return connection.request(method, path, [], headers | client, body, signer=signer(secret)).status
        finally:
            connection.close()

    return attempt


FORM = {"content-type": "application/x-www-form-urlencoded"}
WAYS = {
    "s3": (signed(lambda secret: Signer(ACCESS_KEY, secret), "GET", "/", {}), 403, 503),
    "sts": (
        signed(lambda secret: StsSigner(ACCESS_KEY, secret), "POST", "/", FORM, b"Action=GetCallerIdentity"),
        403,
        503,
    ),
    "mc": (
        signed(
            lambda secret: Signer(ACCESS_KEY, secret, ""),
            "GET",
            "/minio/admin/v3/groups",
            {"user-agent": "madmin-go/3"},
        ),
        403,
        503,
    ),
}


@pytest.mark.parametrize("way", WAYS)
def test_a_flood_of_failures_is_refused_and_the_right_secret_is_not(new_server, way):
    host = new_server(flags=["--trusted-proxy", "127.0.0.1"]).start()
    attempt, wrong, refused = WAYS[way]
    guesser, neighbour = ({"x-forwarded-for": address} for address in ("2001:db8::1", "2001:db8:0:1::1"))
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        guesses = [
            pool.submit(attempt, host, "a-wrong-secret", {"x-forwarded-for": f"2001:db8::{n}"}) for n in range(80)
        ]
        guesses[-1].result()
        assert attempt(host, SECRET_KEY, guesser) == 200
        assert attempt(host, "a-wrong-secret", neighbour) == wrong
    assert {guess.result() for guess in guesses} == {wrong, refused}
    assert "throttling failed authentication source=[2001:db8::" in host.log()
