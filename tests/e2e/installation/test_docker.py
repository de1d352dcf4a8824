"""The README's container and the compose files on Docker Engine, which `./dev soak docker` starts."""

import contextlib
import os
import re
import subprocess

import boto3
import botocore.config
import pytest
import yaml
from helpers.manual import SERVICE, TESTCONTAINERS, run_example
from helpers.programs import program
from helpers.server import ROOT
from helpers.wire import eventually

pytestmark = [pytest.mark.full, pytest.mark.containers]

USER, PASSWORD = "operator", "correct-horse-battery"
VARIABLES = {"SHALE_ROOT_USER": USER, "SHALE_ROOT_PASSWORD": PASSWORD, "SHALE_CLUSTER_SECRET": "c" * 32}
BODY = bytes(range(256)) * 4000
SECONDS = 300


def call(*command):
    assert "SHALE_DOCKER" in os.environ, "run ./dev soak docker; these tests must not use this machine's engine"
    done = subprocess.run(command, env=os.environ | VARIABLES, capture_output=True, text=True, timeout=SECONDS)
    assert done.returncode == 0, done.stderr[-3000:]
    return done.stdout.strip()


def docker(*arguments):
    return call(program("docker", ROOT / "build/docker/usr"), *arguments)


def client(port, user=USER, password=PASSWORD):
    config = botocore.config.Config(retries={"mode": "standard", "total_max_attempts": 10})
    keys = {"aws_access_key_id": user, "aws_secret_access_key": password}
    return boto3.client("s3", "us-east-1", endpoint_url=f"http://127.0.0.1:{port}", config=config, **keys)


def store(port, bucket):
    client(port).create_bucket(Bucket=bucket)
    client(port).put_object(Bucket=bucket, Key="object", Body=BODY)


def is_stored(port, bucket):
    return client(port).get_object(Bucket=bucket, Key="object")["Body"].read() == BODY


@pytest.fixture(scope="module", autouse=True)
def images():
    for name in ("shale", "shale-minio"):
        docker("load", "-i", ROOT / f"build/image/{name}.tar")


@contextlib.contextmanager
def healthy_container(arguments):
    name = docker("run", *arguments.split())
    try:
        assert eventually(lambda: docker("inspect", "-f", "{{.State.Health.Status}}", name) == "healthy", SECONDS, 1)
        yield name
        docker("stop", "-t", "60", name)
        assert docker("wait", name) == "0"
    finally:
        docker("rm", "-f", name)


def test_the_container_of_the_readme_keeps_its_data():
    (arguments,) = re.findall(r"^ +docker run (.*)$", (ROOT / "README.md").read_text(), re.M)
    with healthy_container(arguments):
        store(9000, "first")
    with healthy_container(arguments):
        assert is_stored(9000, "first")


def test_the_image_for_minios_place_has_its_log_line_and_its_client():
    variables = f"-e MINIO_ROOT_USER={USER} -e MINIO_ROOT_PASSWORD={PASSWORD}"
    with healthy_container(f"-d -p 127.0.0.1:9000:9000 {variables} shale-minio --compat server /data") as name:
        assert "API: " in docker("logs", name)
        store(9000, "first")
        docker(
            "exec", name, "sh", "-c", "wait-for-port 9000 && mc mb data/second && mc cp local/first/object local/second"
        )
        assert is_stored(9000, "second")


@pytest.mark.parametrize(("file", "victim"), [("compose.yaml", "shale3"), ("compose-roles.yaml", "store1")])
def test_a_compose_file_starts_and_tolerates_the_loss_of_a_container(file, victim):
    compose = [program("docker-compose", ROOT / "build/compose"), "-f", ROOT / "deploy" / file]
    try:
        call(*compose, "up", "--detach", "--wait")
        store(9001, "before")
        call(*compose, "kill", victim)
        store(9002, "after")
        assert is_stored(9002, "before") and is_stored(9001, "after")
    finally:
        call(*compose, "down", "--volumes", "--timeout", "0")


def test_the_example_for_testcontainers(tmp_path):
    variables = {"DOCKER_HOST": os.environ["DOCKER_HOST"], "PYTHONPATH": ROOT / "build/docker/python"}
    variables |= {"TESTCONTAINERS_CONNECTION_MODE": "docker_host", "TESTCONTAINERS_HOST_OVERRIDE": "127.0.0.1"}
    variables["TESTCONTAINERS_RYUK_DISABLED"] = "true"  # its image is in a registry
    run_example(tmp_path, TESTCONTAINERS, **variables)


def test_the_example_of_a_ci_service():
    service = yaml.safe_load(SERVICE)["services"]["s3"]
    variables = " ".join(f"-e {name}={value}" for name, value in service["env"].items())
    with healthy_container(f"-d -p {service['ports'][0]} {variables} {service['options']} {service['image']}"):
        client(9000, "test", "test-secret").put_object(Bucket="uploads", Key="object", Body=BODY)
