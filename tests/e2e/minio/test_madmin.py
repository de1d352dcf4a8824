"""tests/madmin makes the calls of MinIO's Terraform provider. Shale must respond as a real MinIO does."""

import datetime
import json
import re
import subprocess

import pytest
from helpers.minio_process import KEYS, running_minio
from helpers.minio_swap import UNDER_MINIOS_NAME
from helpers.programs import MADMIN, program

pytestmark = [pytest.mark.full, pytest.mark.apps]

EXPIRY = f"{datetime.date.today() + datetime.timedelta(days=30)}T12:00:00+02:00"
# Times and measurements, which are no part of a resource's definition.
VOLATILE = {"updatedAt", "timestamp", "CreateDate", "UpdateDate", "lastOnline", "isOnline", "latency", "totalDowntime"}


def normalize(value, name=""):
    """Without the order of sets, and without the difference between absent and empty."""
    if isinstance(value, list):
        return sorted(map(normalize, value), key=str) or None
    if name in ("policy", "policyName") and value:
        return normalize(json.loads(value) if value.startswith("{") else value.split(","))
    if not isinstance(value, dict):
        return value
    if "error" in value and value["error"] != "XMinioInvalidIAMCredentials":  # whose whole message is compared
        return {"error": value["error"], "message": re.findall(r"^.*? does not exist\.", value["message"])}
    ignored = VOLATILE | ({"policy"} if value.get("impliedPolicy") else set())  # MinIO shows the user's
    return {field: normalize(one, field) for field, one in value.items() if field not in ignored}


def run(source, target):
    addresses = [one.url.removeprefix("http://") for one in (source, target)]
    command = [program("madmin", MADMIN), *addresses, *KEYS]
    done = subprocess.run(command, env={"EXPIRY": EXPIRY}, capture_output=True, text=True, timeout=900)
    assert done.returncode == 0, done.stderr
    (target_id,) = set(re.findall(r"arn:minio:replication::([\w-]+):", done.stdout))
    return normalize(json.loads(done.stdout.replace(target_id, "ID").replace(addresses[1], "TARGET")))


@pytest.fixture(scope="module")
def expected(tmp_path_factory):
    folder = tmp_path_factory.mktemp("minio")
    with running_minio(folder / "source") as source, running_minio(folder / "target") as target:
        steps = run(source, target)
    failed = {step for step, result in steps.items() if isinstance(result, dict) and "error" in result}
    assert {step.split(":")[0] for step in failed} == {"refused", "missing"}, failed
    assert steps["copied bytes"] == 3
    # Deliberate differences. MinIO hides the policies of a disabled group, so that their attachments look
    # destroyed. Its listing and its description of a key with a blank policy disagree, as do its two messages.
    steps["changed: group"]["policy"] = steps["attached: group"]["policy"]
    for key in "key-of-busy", f"key-of-{KEYS[0]}":
        steps[f"created: list {key}"]["accounts"][0]["impliedPolicy"] = steps[f"created: {key}"]["impliedPolicy"]
        steps[f"missing: remove {key}"]["message"] = steps[f"missing: {key}"]["message"]
    return steps


@pytest.mark.parametrize("replaces_minio", [True, False])
def test_responses_equal_minios(new_server, expected, replaces_minio):
    servers = [new_server(), new_server()]
    for server in servers:
        server.environment = {"SHALE_ROOT_USER": KEYS[0], "SHALE_ROOT_PASSWORD": KEYS[1]}
        server.wrapper = UNDER_MINIOS_NAME if replaces_minio else []
        server.start()
    strict = {"lenient: settings without effect": {"error": "NotImplemented", "message": []}}
    wanted, found = expected | ({} if replaces_minio else strict), run(*servers)
    differences = [f"{step}: {found[step]} != {result}" for step, result in wanted.items() if found[step] != result]
    assert not differences, "\n".join(differences)
