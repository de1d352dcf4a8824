"""The chart in a real Kubernetes: installed, scaled, hurt, rolled and uninstalled while clients write and read."""

import base64
import concurrent.futures
import contextlib
import functools
import json
import os
import re
import shutil
import socket
import subprocess
import sys
import threading
import time
import urllib.error
import urllib.parse
import urllib.request

import boto3
import botocore.config
import botocore.exceptions
import pytest
import yaml
from chart import CHART, HELM, KUBECTL, ROOT, call, settings

sys.path.insert(0, str(ROOT / "tests/e2e"))
from helpers.certificates import Authority  # noqa: E402
from helpers.cluster import Client  # noqa: E402
from helpers.wire import eventually  # noqa: E402

USER, PASSWORD = "operator", "correct-horse-battery"
PODS = 4
SPARE = 3  # volumes for pods that lose theirs
IMAGE = {"image.repository": "docker.io/library/shale", "image.tag": "latest", "image.pullPolicy": "Never"}


class Service:
    """What clients see: one address, behind which pods come and go."""

    process = was_up = serves_s3 = True

    def __init__(self, url):
        self.url = url

    def is_ready(self):
        return True

    def client(self, keys=(USER, PASSWORD), **config):
        config = {"retries": {"total_max_attempts": 5, "mode": "standard"}, "connect_timeout": 5} | config
        return boto3.client(
            "s3",
            endpoint_url=self.url,
            region_name="us-east-1",
            aws_access_key_id=keys[0],
            aws_secret_access_key=keys[1],
            config=botocore.config.Config(**config),
        )


def volume(number, folder, storage_class):
    place = folder / f"volume-{storage_class}{number}"
    place.mkdir()
    node = call(KUBECTL, "get", "nodes", "-o", "jsonpath={.items[0].metadata.name}")
    term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}]}
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {"name": f"shale-test-{storage_class}{number}"},
        "spec": {
            "capacity": {"storage": "100Gi"},
            "accessModes": ["ReadWriteOnce"],
            "storageClassName": storage_class,
            "persistentVolumeReclaimPolicy": "Retain",
            "local": {"path": str(place)},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}},
        },
    }


def values_of(replicas, **more):
    values = {
        "replicas": replicas,
        "drives.size": "100Gi",
        "drives.storageClass": "shale-test",
        "root.user": USER,
        "root.password": PASSWORD,
        "resources.requests.cpu": "10m",
        "resources.requests.memory": "64Mi",
    }
    return settings(values | IMAGE | more)


def deploy(replicas, **more):
    return call(HELM, "upgrade", "--install", "shale", CHART, *values_of(replicas, **more))


def admin(pod, *words):
    return call(KUBECTL, "exec", f"shale-{pod}", "--", "shale", "admin", *words)


def routed_service():
    """kube-proxy routes the service's address some time after the first pod has become ready."""
    address = call(KUBECTL, "get", "service", "shale", "-o", "jsonpath={.spec.clusterIP}")

    def connects():
        with socket.socket() as probe:
            probe.settimeout(5)
            return probe.connect_ex((address, 9000)) == 0

    assert eventually(connects, 60)
    return Service(f"http://{address}:9000")


def is_whole(replicas):
    """All pods are there and run what was wanted last, and every block has its redundancy."""
    try:
        call(KUBECTL, "rollout", "status", "statefulset/shale", "--timeout=200s", seconds=240)
        return f"hosts   {replicas} of {replicas} online" in admin(0, "status")
    except AssertionError:
        return False


@pytest.fixture
def volumes(tmp_path):
    """Makes them for a release, and takes all of it away in the end: volumes(release, storage_class)."""
    made = []

    def make(release, storage_class):
        new = [volume(number, tmp_path, storage_class) for number in range(PODS + SPARE)]
        call(KUBECTL, "apply", "-f", "-", data=yaml.safe_dump_all(new))
        made.append((release, [one["metadata"]["name"] for one in new]))

    yield make
    for release, names in made:
        call(HELM, "uninstall", release, "--wait", "--ignore-not-found")
        call(KUBECTL, "delete", "pvc", "-l", f"app.kubernetes.io/instance={release}", "--wait=true")
        call(KUBECTL, "delete", "pv", *names)
        call(KUBECTL, "delete", "secret,job", "-l", f"app.kubernetes.io/instance={release}")


def test_every_shell_block_of_the_page(volumes, tmp_path):
    volumes("store", "")
    blocks = re.findall(r"^```sh\n(.*?)^```$", (ROOT / "docs/operate/kubernetes.md").read_text(), re.M | re.S)
    assert len(blocks) == 8
    programs = [f'{name}() {{ command "{program}" "$@"; }}\nexport -f {name}' for name, program in
                (("helm", HELM), ("kubectl", KUBECTL))]  # fmt: skip
    script = "set -euxo pipefail\n" + "\n".join(programs + blocks)
    # With the default requests, a node with two cores leaves the fifth pod pending.
    script = script.replace("helm install ", "helm install --set resources.requests.cpu=10m ")
    (tmp_path / "deploy").symlink_to(ROOT / "deploy")  # the blocks write into their directory
    output = call("bash", "-c", f"cd {tmp_path}\n{script}", seconds=1200)
    assert re.search(r"^STANDARD +2\+1 ", output, re.M), "three pods that were four use more parity than before"


def test_a_life_under_clients(volumes):
    volumes("shale", "shale-test")
    deploy(1)
    assert eventually(lambda: is_whole(1), 300)
    service = routed_service()
    service.client().create_bucket(Bucket="life")
    cluster = type("Cluster", (), {"hosts": [service]})()
    clients = [Client(cluster, "life", number) for number in range(2)]

    deploy(3)
    assert eventually(lambda: is_whole(3), 300)
    assert "all 3 hosts are in it" in admin(0, "status")  # they share the only node
    call(KUBECTL, "scale", "statefulset/shale", f"--replicas={PODS}")
    assert eventually(lambda: is_whole(PODS), 300)
    assert f"keep them with --set replicas={PODS}" in refusal(3)
    deploy(PODS)
    assert eventually(lambda: is_whole(PODS), 300)

    call(KUBECTL, "delete", "pod", "shale-2", "--force", "--grace-period=0")
    assert eventually(lambda: is_whole(PODS), 300)

    call(KUBECTL, "delete", "pvc", "drive-0-shale-1", "--wait=false")
    call(KUBECTL, "delete", "pod", "shale-1", "--force", "--grace-period=0")
    assert eventually(lambda: is_whole(PODS), 300)

    call(KUBECTL, "rollout", "restart", "statefulset/shale")
    assert eventually(lambda: is_whole(PODS), 300)

    for client in clients:
        client.end()
        client.check(service)


def has_gateways(count):
    """So many run the current template, and none is starting or stopping."""
    call(KUBECTL, "rollout", "status", "deployment/shale-gateway", "--timeout=200s", seconds=240)
    return len(gateway_pods()) == count


def gateway_pods():
    return call(KUBECTL, "get", "pods", "-l", "app.kubernetes.io/name=shale-gateway", "-o", "name").split()


def serving_pods():
    path = "jsonpath={.items[*].endpoints[?(@.conditions.ready==true)].targetRef.name}"
    names = call(KUBECTL, "get", "endpointslices", "-l", "kubernetes.io/service-name=shale", "-o", path)
    return {f"pod/{name}" for name in names.split()}


def start_clients(bucket):
    service = routed_service()
    service.client().create_bucket(Bucket=bucket)
    return service, [Client(type("Cluster", (), {"hosts": [service]})(), bucket, number) for number in range(2)]


def pod_field(pod, path):
    return call(KUBECTL, "get", "pod", f"shale-{pod}", "--ignore-not-found", "-o", f"jsonpath={{{path}}}")


def evict(pod):
    """As `kubectl drain` does. False: the disruption budget forbids it."""
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": f"shale-{pod}"}}
    command = [KUBECTL, "create", "--raw", f"/api/v1/namespaces/default/pods/shale-{pod}/eviction", "-f", "-"]
    done = subprocess.run(command, input=json.dumps(eviction), capture_output=True, text=True, check=False)
    assert done.returncode == 0 or "disruption budget" in done.stderr, done.stderr
    return done.returncode == 0


@contextlib.contextmanager
def default_client(keys=(USER, PASSWORD)):
    """Stores objects, and keeps reading all of them and adding more. Unlike `Client` it excuses no error."""
    s3, stopping, stored = routed_service().client(keys, retries=None, connect_timeout=60), threading.Event(), []

    def put(size):
        body = os.urandom(size)
        s3.put_object(Bucket="kept", Key=str(len(stored)), Body=body)
        stored.append(body)

    def get(number):
        assert s3.get_object(Bucket="kept", Key=str(number))["Body"].read() == stored[number]

    def run():
        while not stopping.wait(0.1):
            put(40_000)
            get(len(stored) % 60)
            get(len(stored) // 2)

    s3.create_bucket(Bucket="kept")
    for _ in range(60):
        put(1 << 20)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        running = pool.submit(run)
        try:
            yield
        finally:
            stopping.set()
        running.result()
    assert len(stored) > 70
    for number in range(len(stored)):
        get(number)
    print(f"{len(stored)} objects are intact")


def test_every_pod_is_evicted_and_loses_its_volume(volumes):
    def bound_volumes():
        return set(call(KUBECTL, "get", "pvc", "-o", "jsonpath={.items[*].spec.volumeName}").split())

    volumes("shale", "shale-test")
    deploy(3)
    assert eventually(lambda: is_whole(3), 300)
    before = bound_volumes()
    with default_client():
        for pod in range(3):
            # Kubernetes keeps the claim until its pod has ended.
            call(KUBECTL, "delete", "pvc", f"drive-0-shale-{pod}", "--wait=false")
            assert eventually(functools.partial(evict, pod), 300, 0.5)
        assert eventually(lambda: len(bound_volumes() - before) == 3 and is_whole(3), 300, 1)


def test_fast_drives_are_added_to_a_running_release(volumes):
    def fast_drives():
        answer = json.loads(admin(0, "drives", "--json"))
        return [drive for drive in answer["drives"] + answer["others"] if drive["fast"] and drive["state"] == "ok"]

    volumes("shale", "shale-test")
    volumes("shale", "shale-fast")
    deploy(3)
    assert eventually(lambda: is_whole(3), 300)
    values = {"fastDrives.count": 1, "fastDrives.storageClass": "shale-fast"}
    with default_client():
        with pytest.raises(AssertionError, match="--cascade=orphan"):
            deploy(3, **values)
        call(KUBECTL, "delete", "statefulset", "shale", "--cascade=orphan")
        assert "do not have the new drives yet" in deploy(3, **values)
        for pod in range(3):
            call(KUBECTL, "delete", "pod", f"shale-{pod}", seconds=300)
            assert eventually(lambda pod=pod: pod_field(pod, ".status.containerStatuses[0].ready") == "true", 300, 1)
        assert eventually(lambda: is_whole(3) and len(fast_drives()) == 3, 300, 1)
    admin(0, "classes", "set", "HOT", "2+1", "--drives", "fast")
    s3 = routed_service().client()

    def lands_on_fast_drives():
        s3.put_object(Bucket="kept", Key="hot", Body=os.urandom(1 << 20), StorageClass="HOT")
        return admin(0, "where", "kept/hot").count("/fast/0/drive") == 3

    assert eventually(lands_on_fast_drives, 60, 1)
    with pytest.raises(AssertionError, match="cannot reduce fastDrives.count"):
        deploy(3)


def test_a_degraded_cluster_serves_and_gives_up_no_needed_pod(volumes):
    volumes("shale", "shale-test")
    deploy(3)
    assert eventually(lambda: is_whole(3), 300)
    node = pod_field(0, ".spec.nodeName")
    with default_client():
        call(KUBECTL, "cordon", node)
        try:
            restart(0)  # its successor stays pending
            assert not evict(1)
            assert eventually(lambda: serving_pods() == {"pod/shale-1", "pod/shale-2"}, 30, 1)
            needed = pod_field(2, ".metadata.uid")
            call(KUBECTL, "rollout", "restart", "statefulset/shale")
            time.sleep(20)  # several times what a pod takes to stop
            assert pod_field(2, ".metadata.uid") == needed and "ready" in admin(2, "ready")
        finally:
            call(KUBECTL, "uncordon", node)
        assert eventually(lambda: pod_field(2, ".metadata.uid") != needed and is_whole(3), 300, 1)


def test_the_released_chart_is_upgraded_under_a_client(volumes, tmp_path):
    """RELEASED_IMAGE_TAG names the image of that release, if the node has it."""
    volumes("shale", "shale-test")
    call("git", "-C", ROOT, "archive", "-o", tmp_path / "chart.tgz", "d715903:deploy/helm")
    released = {"image.tag": os.environ.get("RELEASED_IMAGE_TAG", "latest")}
    call(HELM, "install", "shale", tmp_path / "chart.tgz", *values_of(3, **released))
    assert eventually(lambda: is_whole(3), 300)
    with default_client():
        call(HELM, "upgrade", "shale", CHART, "--reuse-values", *settings(IMAGE))
        assert eventually(lambda: is_whole(3), 300)
    version = yaml.safe_load((CHART / "Chart.yaml").read_text())["version"]
    assert all(f"shale-{version}" in pod_field(pod, ".metadata.labels") for pod in range(3))


def test_one_and_two_pods_are_rolled_without_waiting(volumes):
    volumes("shale", "shale-test")
    deploy(1)
    assert eventually(lambda: is_whole(1), 300)
    client, body = routed_service().client(), os.urandom(100_000)
    client.create_bucket(Bucket="small")
    client.put_object(Bucket="small", Key="object", Body=body)
    for replicas in (2, 3):  # each restarts the pods with a longer host list
        deploy(replicas)
        assert eventually(functools.partial(is_whole, replicas), 300, 1)
    assert client.get_object(Bucket="small", Key="object")["Body"].read() == body


def test_gateways_are_added_scaled_killed_and_rolled_under_clients(volumes):
    volumes("shale", "shale-test")
    deploy(3)
    assert eventually(lambda: is_whole(3), 300)
    service, clients = start_clients("gateways")
    servers = ("get", "pods", "-l", "app.kubernetes.io/name=shale", "-o", "jsonpath={.items[*].metadata.uid}")
    before = call(KUBECTL, *servers)

    gateways = {"gateways.enabled": "true", "gateways.replicas": 2}
    deploy(3, **gateways, **{"gateways.takeTraffic": "false"})
    assert eventually(lambda: has_gateways(2), 300)
    assert not serving_pods() & set(gateway_pods())

    # An autoscaler enforces its minimum even without a metrics server.
    running = set(gateway_pods())
    deploy(3, **gateways, **{"gateways.autoscaling.enabled": "true", "gateways.autoscaling.minReplicas": 3})
    assert eventually(lambda: has_gateways(3) and serving_pods() == set(gateway_pods()), 300)
    assert running < set(gateway_pods())
    call(KUBECTL, "delete", gateway_pods()[0], "--force", "--grace-period=0")
    assert eventually(lambda: has_gateways(3), 300)
    call(KUBECTL, "rollout", "restart", "deployment/shale-gateway")
    assert eventually(lambda: has_gateways(3), 300)

    deploy(3)
    assert eventually(lambda: not gateway_pods(), 300)
    assert call(KUBECTL, *servers) == before
    for client in clients:
        client.end()
        client.check(service)


AUTOSCALED = {"gateways.enabled": "true", "gateways.autoscaling.enabled": "true"}


def change(values, chart=CHART):
    return call(HELM, "upgrade", "shale", chart, "--reuse-values", *settings(values))


def scale_gateways(count):
    """Through the same subresource as the autoscaler, which without metrics only enforces its limits."""
    call(KUBECTL, "scale", "deployment/shale-gateway", f"--replicas={count}")


def wanted_gateways():
    return get("deployment/shale-gateway")["spec"]["replicas"]


def test_a_release_with_autoscaled_gateways_is_upgraded_and_rolled_back_under_a_client(volumes, tmp_path):
    """From the released chart to this one, with a version as Flux gives it, and back. See RELEASED_IMAGE_TAG above."""

    def settles(count, image_tag, mark):
        assert wanted_gateways() == count
        assert eventually(lambda: is_whole(3) and has_gateways(count), 300, 2)
        pods = get("pods", "-l", "app.kubernetes.io/instance=shale")["items"]
        assert {pod["spec"]["containers"][0]["image"].rpartition(":")[2] for pod in pods} == {image_tag}
        assert {pod["metadata"]["annotations"].get("mark") for pod in pods} == {mark}

    assert call(HELM, "version", "--short").startswith("v4.")
    volumes("shale", "shale-test")
    released, released_tag = tmp_path / "released.tgz", os.environ.get("RELEASED_IMAGE_TAG", "latest")
    call("git", "-C", ROOT, "archive", "-o", released, "d715903:deploy/helm")
    call(HELM, "package", CHART, "--version", "1.0.0+0123456789ab", "--destination", tmp_path)
    (chart,) = tmp_path.glob("shale-*.tgz")
    values = AUTOSCALED | {"gateways.autoscaling.minReplicas": 1, "image.tag": released_tag}
    call(HELM, "install", "shale", released, *values_of(3, **values))
    change({}, released)  # revision 2, in which that chart records the number
    scale_gateways(2)
    settles(2, released_tag, None)
    with default_client():
        change(IMAGE | {"holdUpgrade": "true"}, chart)
        settles(2, "latest", None)
        change({"podAnnotations.mark": "bad"}, chart)
        settles(2, "latest", "bad")
        scale_gateways(3)
        call(HELM, "rollback", "shale")
        settles(3, "latest", None)
        call(HELM, "rollback", "shale", 2, "--force-conflicts")
        settles(1, released_tag, None)


UNSCHEDULED = {"nodeSelector.absent": "label", "extraEnv[0].name": "SHALE_ZONE", "extraEnv[0].value": "east"}


def test_autoscaling_is_turned_on_and_off(volumes):
    volumes("shale", "shale-test")
    deploy(1, **UNSCHEDULED, **{"gateways.enabled": "true", "gateways.replicas": 4})
    assert "needs --force-conflicts" in change(AUTOSCALED)
    assert wanted_gateways() == 4
    scale_gateways(6)
    assert "--force-conflicts" not in change({})
    assert wanted_gateways() == 6

    for count in (3, 5):
        notes = change({"gateways.autoscaling.enabled": "false", "gateways.replicas": count})
        assert eventually(lambda count=count: wanted_gateways() == count, 60, 2)
    call(HELM, "rollback", "shale", 3)
    assert wanted_gateways() == 5 and get("hpa/shale-gateway")["spec"]["maxReplicas"] == 10

    call(HELM, "rollback", "shale")
    run_remedy(notes.partition("Autoscaling is off")[2])
    call(HELM, "upgrade", "shale", CHART, "--reuse-values", "--set=gateways.replicas=3", "--force-conflicts")
    assert wanted_gateways() == 3 and not get("hpa")["items"]
    change({"gateways.replicas": 2})
    assert wanted_gateways() == 2


@pytest.mark.parametrize("server_side", ["true", "false"])
def test_a_rollback_keeps_the_autoscalers_number(volumes, server_side):
    """Helm 4 goes on applying a release on the client if Helm 3 has installed it."""
    volumes("shale", "shale-test")
    call(HELM, "install", "shale", CHART, f"--server-side={server_side}", *values_of(1, **UNSCHEDULED, **AUTOSCALED))
    for count in (3, 6):
        scale_gateways(count)
        change({"podAnnotations.mark": count})
        assert wanted_gateways() == count
    for revision in (2, 1):
        call(HELM, "rollback", "shale", revision)
        assert wanted_gateways() == 6
    change({"gateways.autoscaling.enabled": "false", "gateways.replicas": 4})
    assert eventually(lambda: wanted_gateways() == 4, 60, 2)
    call(HELM, "rollback", "shale")
    assert wanted_gateways() == 4 and get("hpa/shale-gateway")["spec"]["maxReplicas"] == 10


def test_roles_apart_serve_through_the_loss_of_a_pod_of_each(volumes):
    volumes("shale", "shale-test")
    apart = {"gateways.enabled": "true", "meta.enabled": "true"}

    def is_up():
        call(KUBECTL, "rollout", "status", "statefulset/shale-meta", "--timeout=200s", seconds=240)
        call(KUBECTL, "rollout", "status", "statefulset/shale", "--timeout=200s", seconds=240)
        command = [KUBECTL, "exec", "shale-meta-0", "--", "shale", "admin", "status"]
        return has_gateways(2) and subprocess.run(command, capture_output=True, check=False).returncode == 0

    deploy(3, **apart)
    assert eventually(is_up, 300)
    service, clients = start_clients("apart")
    for pod in ("pod/shale-meta-1", "pod/shale-2", gateway_pods()[0]):
        call(KUBECTL, "delete", pod, "--force", "--grace-period=0")
        assert eventually(is_up, 300)
    for client in clients:
        client.end()
        client.check(service)

    assert "cannot change meta.enabled" in refusal(3, **{"gateways.enabled": "true"})
    assert "cannot reduce replicas from 3 to 2" in refusal(2, **apart)
    assert "cannot reduce meta.replicas from 3 to 2" in refusal(3, **apart, **{"meta.replicas": 2})


def refusal(replicas, **more):
    command = [HELM, "upgrade", "shale", CHART, *values_of(replicas, **more)]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode != 0
    return done.stderr


def run_remedy(message):
    """Runs the commands that a message names, exactly as they are printed."""
    commands = re.findall(r"^ +(kubectl .*|for pod .*)$", message, re.M)
    assert commands, message
    return call("bash", "-ec", "\n".join([f'kubectl() {{ command "{KUBECTL}" "$@"; }}', *commands]), seconds=600)


def has_exited_as_removed(pod):
    path = "jsonpath={.status.containerStatuses[0]..terminated.exitCode}"
    return "3" in call(KUBECTL, "get", "pod", f"shale-{pod}", "-o", path).split()


def test_one_pod_grows_to_four_shrinks_to_three_and_grows_again(volumes):
    volumes("shale", "shale-test")
    deploy(1)
    assert eventually(lambda: is_whole(1), 300)
    service = routed_service()
    service.client().create_bucket(Bucket="scale")
    original = os.urandom(3_000_000)
    service.client().put_object(Bucket="scale", Key="original", Body=original)
    deploy(4)
    assert eventually(lambda: is_whole(4), 300)

    client = Client(type("Cluster", (), {"hosts": [service]})(), "scale", 0)
    assert "cannot reduce replicas" in refusal(3, confirmScaleDown=1000)
    assert "removed shale-3." in run_remedy(refusal(3))
    assert eventually(lambda: has_exited_as_removed(3), 120)
    deploy(3)
    assert eventually(lambda: is_whole(3), 300)
    client.end()

    # The pod that received the original is expendable now.
    call(KUBECTL, "delete", "pvc", "drive-0-shale-0", "--wait=false")
    restart(0)
    assert eventually(lambda: is_whole(3), 300)
    assert service.client().get_object(Bucket="scale", Key="original")["Body"].read() == original

    assert "1+2" in admin(0, "redundancy")
    admin(0, "redundancy", "set", "auto", "--allow-lower-parity")
    assert eventually(lambda: "2+1" in admin(0, "redundancy") and is_whole(3), 300)

    assert "drive-0-shale-3" in run_remedy(refusal(4))
    deploy(4)
    assert eventually(lambda: is_whole(4), 300)
    client.check(service)


def restart(pod):
    call(KUBECTL, "delete", "pod", f"shale-{pod}")


def secret():
    return call(KUBECTL, "get", "secret", "shale", "-o", "jsonpath={.data}")


def test_rendered_manifests_can_be_applied_again(volumes):
    volumes("shale", "shale-test")

    def apply(verb):
        rendered = call(HELM, "template", "shale", CHART, *values_of(3, clusterSecret="c" * 32))
        return call(KUBECTL, verb, "-f", "-", data=rendered)

    apply("apply")
    try:
        assert eventually(lambda: is_whole(3), 300)
        before = secret()
        apply("apply")
        assert secret() == before
        restart(1)
        assert eventually(lambda: is_whole(3), 300)
    finally:
        apply("delete")


def test_upgrades_keep_the_generated_secret(volumes, tmp_path):
    volumes("shale", "shale-test")
    deploy(1)
    before = secret()
    certificate, key = Authority(tmp_path).give("admin", 1)
    call(KUBECTL, "create", "secret", "tls", "admin", f"--cert={certificate}", f"--key={key}")
    call(KUBECTL, "label", "secret", "admin", "app.kubernetes.io/instance=shale")
    deploy(1, **{"admin.tlsSecretName": "admin", "admin.requireCredentials": "true"})
    assert secret() == before
    assert eventually(lambda: is_whole(1), 300)
    assert "admin: https://" in call(KUBECTL, "logs", "shale-0")

    assert "cannot change clusterSecret" in refusal(1, clusterSecret="d" * 32)
    call(KUBECTL, "delete", "secret", "shale")
    assert "Secret shale is missing" in refusal(1)


def test_a_typo_in_provisioning_fails_the_upgrade_and_changes_nothing(volumes):
    volumes("shale", "shale-test")
    deploy(1, **{"provision.content.buckets.uploads.versioning": "true"})
    assert eventually(lambda: is_whole(1), 300)
    state = ("get", "statefulset/shale", "secret/shale-provision", "-o", "jsonpath={.items[*]['spec','data']}")
    before = call(KUBECTL, *state)
    assert "provision.json" in before and "provision-checksum" in before
    assert "pre-upgrade hooks failed" in refusal(1, **{"provision.content.buckets.uploads.versionin": "true"})
    assert "unknown key 'versionin'" in call(KUBECTL, "logs", "-l", "app.kubernetes.io/name=shale-check")
    assert call(KUBECTL, *state) == before


@pytest.fixture
def expandable_class():
    """Kubernetes then accepts larger claims, although nothing expands a local volume."""
    storage_class = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "shale-test"}}
    storage_class |= {"provisioner": "kubernetes.io/no-provisioner", "allowVolumeExpansion": True}
    call(KUBECTL, "apply", "-f", "-", data=json.dumps(storage_class))
    yield
    call(KUBECTL, "delete", "storageclass", "shale-test")


def test_volumes_grow_and_drives_are_added_under_clients(expandable_class, volumes):
    def pod_ids():
        return call(
            KUBECTL, "get", "pods", "-l", "app.kubernetes.io/name=shale", "-o", "jsonpath={.items[*].metadata.uid}"
        )

    volumes("shale", "shale-test")
    deploy(3, **{"drives.size": "50Gi"})
    assert eventually(lambda: is_whole(3), 300, 2)
    service = routed_service()
    service.client().create_bucket(Bucket="drives")
    client = Client(type("Cluster", (), {"hosts": [service]})(), "drives", 0)

    before = pod_ids()
    run_remedy(refusal(3))
    assert "WARNING" not in deploy(3)
    assert eventually(lambda: is_whole(3), 300, 2) and pod_ids() == before
    sizes = call(KUBECTL, "get", "pvc", "-o", "jsonpath={.items[*].spec.resources.requests.storage}")
    assert sizes.split() == ["100Gi"] * 3

    run_remedy(refusal(3, **{"drives.count": 2}).partition("Then repeat")[0])
    run_remedy(deploy(3, **{"drives.count": 2}).partition("WARNING")[2])
    client.end()
    assert eventually(lambda: is_whole(3), 300, 2)
    for pod in range(3):
        assert [drive["state"] for drive in json.loads(admin(pod, "drives", "--json"))["drives"]] == ["ok", "ok"]
    client.check(service)
    assert "cannot reduce drives.count" in refusal(3)


def test_the_user_of_the_pods_can_be_changed(volumes):
    volumes("shale", "shale-test")
    deploy(1)
    assert eventually(lambda: is_whole(1), 300, 2)
    client, data = routed_service().client(), os.urandom(100_000)
    client.create_bucket(Bucket="user")
    client.put_object(Bucket="user", Key="before", Body=data)
    deploy(1, **{"podSecurityContext.runAsUser": 1000680000})
    assert eventually(lambda: is_whole(1), 300, 2)
    assert call(KUBECTL, "get", "pod", "shale-0", "-o", "jsonpath={.spec.securityContext.runAsUser}") == "1000680000"
    client = routed_service().client()
    client.put_object(Bucket="user", Key="after", Body=data)
    assert [client.get_object(Bucket="user", Key=key)["Body"].read() for key in ("before", "after")] == [data] * 2


@pytest.fixture
def tenants():
    call(KUBECTL, "create", "namespace", "shop")
    call(KUBECTL, "create", "namespace", "rival")
    yield
    call(KUBECTL, "delete", "--ignore-not-found", "namespace", "shop", "rival", "early", "late", seconds=300)
    call(KUBECTL, "delete", "--ignore-not-found", "crd", "buckets.shale.internal", "bucketaccesses.shale.internal")


def await_reason(namespace, resource, reason):
    condition = f'--for=jsonpath={{.status.conditions[?(@.type=="Ready")].reason}}={reason}'
    call(KUBECTL, "-n", namespace, "wait", resource, condition, "--timeout=100s")
    return call(KUBECTL, "-n", namespace, "get", resource, "-o", "jsonpath={.status.conditions[0].message}")


def secret_data(namespace):
    text = call(KUBECTL, "-n", namespace, "get", "secret", "uploads", "--ignore-not-found", "-o", "jsonpath={.data}")
    return {key: base64.b64decode(value).decode() for key, value in json.loads(text or "{}").items()}


def read_as(variables, service):
    """The object, or the code of the error."""
    keys = {name.lower(): variables[name] for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")}
    client = boto3.client("s3", endpoint_url=service.url, region_name=variables["AWS_REGION"], **keys)
    try:
        return client.get_object(Bucket=variables["BUCKET_NAME"], Key="object")["Body"].read()
    except botocore.exceptions.ClientError as error:
        return error.response["Error"]["Code"]


def apply_leniently(namespace, kind, name, verb="apply", **members):
    """As Helm 3 and client libraries do."""
    resource = {"apiVersion": "shale.internal/v1alpha1", "kind": kind, "metadata": {"name": name}} | members
    call(KUBECTL, "-n", namespace, verb, "--validate=false", "-f", "-", data=json.dumps(resource))


def check_misspelled_fields(service):
    spec = {"bucket": "shop-uploads", "access": "ReadOnly"}
    for members in (
        {"spec": spec | {"prefx": "logs/"}},
        {"spec": spec | {"prefix": None}},
        {"spec": spec, "prefix": "logs/"},
        {"spec": spec, "metadata": {"name": "typo", "prefix": "logs/"}},
    ):
        with pytest.raises(AssertionError, match=r"spec\.prefix: Required value"):
            apply_leniently("shop", "BucketAccess", "typo", **members)
    spec["prefix"] = ""
    apply_leniently("shop", "BucketAccess", "typo", spec=spec | {"prefx": "logs/"})
    apply_leniently("shop", "BucketAccess", "outside", spec=spec, prefix="logs/")
    assert "'spec.prefx'" in await_reason("shop", "bucketaccess/typo", "InvalidSpec")
    assert "'prefix'" in await_reason("shop", "bucketaccess/outside", "InvalidSpec")
    assert call(KUBECTL, "-n", "shop", "get", "secrets", "-o", "name").split() == ["secret/uploads"]

    for name, field, more in (
        ("shop-typo", "NewerVersions", {"NewerVersions": 5}),
        ("shop-null", "NewerNoncurrentVersions", {"NewerNoncurrentVersions": None}),
        ("shop-odd", "odd", {"odd": {"\0": 1e20}}),
    ):
        rule = {"Status": "Enabled", "Filter": {"Prefix": ""}}
        rule["NoncurrentVersionExpiration"] = {"NoncurrentDays": 1} | more
        apply_leniently("shop", "Bucket", name, "create", spec={"lifecycle": [rule]})  # `apply` drops a null
        assert field in await_reason("shop", f"bucket/{name}", "InvalidSpec")
    assert [one["Name"] for one in service.client().list_buckets()["Buckets"]] == ["shop-uploads"]


def check_later_namespaces(service):
    def share(*shares):
        apply_leniently("shop", "Bucket", "shop-uploads", spec={"sharedWith": shares})

    def ask(namespace, reason):
        spec = {"bucket": "shop-uploads", "access": "ReadOnly", "prefix": ""}
        apply_leniently(namespace, "BucketAccess", "uploads", spec=spec)
        message = await_reason(namespace, "bucketaccess/uploads", reason)
        assert bool(secret_data(namespace)) == (reason == "Provisioned")
        return message

    call(KUBECTL, "scale", "deployment/shale-controller", "--replicas=0")
    assert eventually(lambda: "shale-controller" not in call(KUBECTL, "get", "pods", "-o", "name"), 100, 1)
    call(KUBECTL, "create", "namespace", "early")
    share({"namespace": "early"}, {"namespace": "late"})
    time.sleep(1)  # the resolution of the API server's timestamps
    call(KUBECTL, "create", "namespace", "late")
    call(KUBECTL, "scale", "deployment/shale-controller", "--replicas=1")
    ask("early", "Provisioned")
    uid = re.search(r"uid: ([-0-9a-f]+)", ask("late", "ShareVoid"))[1]
    assert "late" in await_reason("shop", "bucket/shop-uploads", "ShareVoid")
    share({"namespace": "early"}, {"namespace": "late", "uid": uid})
    ask("late", "Provisioned")
    assert read_as(secret_data("late"), service) == b"kept"

    service.client().create_bucket(Bucket="legacy")
    admin(0, "tenants", "assign", "legacy", "late", uid)
    call(KUBECTL, "delete", "namespace", "late")
    call(KUBECTL, "create", "namespace", "late")
    ask("late", "ShareVoid")
    apply_leniently("late", "Bucket", "legacy")
    admin(0, *await_reason("late", "bucket/legacy", "NamespaceRecreated").split("`")[1].split()[2:])
    call(KUBECTL, "-n", "late", "label", "bucket/legacy", "pass=now")  # sooner than --resync
    await_reason("late", "bucket/legacy", "Provisioned")


def check_confinement_and_restore(service):
    account = "--as=system:serviceaccount:default:shale-controller"
    await_reason("rival", "bucket/shop-uploads", "NamespaceNotServed")
    for namespace in ("shop", "rival", "default"):
        rights = call(KUBECTL, "-n", namespace, "auth", "can-i", "--list", account)
        assert ("secrets" in rights) == (namespace == "shop")

    former = secret_data("shop")
    backup = json.loads(call(KUBECTL, "-n", "shop", "get", "roles,rolebindings,secrets,shale", "-o", "json"))
    for item in backup["items"]:  # as Velero restores them
        item["metadata"] = {key: item["metadata"].get(key) for key in ("name", "labels", "annotations")}
    call(KUBECTL, "delete", "namespace", "shop")
    assert eventually(lambda: read_as(former, service) == "InvalidAccessKeyId", 100, 1)
    call(KUBECTL, "create", "namespace", "shop")
    call(KUBECTL, "-n", "shop", "create", "-f", "-", data=json.dumps(backup))
    admin(0, *await_reason("shop", "bucket/shop-uploads", "NamespaceRecreated").split("`")[1].split()[2:])
    await_reason("shop", "bucketaccess/uploads", "Provisioned")
    assert read_as(secret_data("shop"), service) == b"kept"


def test_an_application_in_another_namespace_gets_its_bucket(volumes, tenants):
    volumes("shale", "shale-test")
    values = {"controller.enabled": "true", "console.enabled": "true", "podSecurityContext.runAsUser": 1000680000}
    deploy(1, **values)
    call(
        KUBECTL,
        "wait",
        "--for=condition=Established",
        "crd/buckets.shale.internal",
        "crd/bucketaccesses.shale.internal",
    )
    assert eventually(lambda: is_whole(1), 300, 2)
    service = routed_service()
    example = re.search(r"```yaml\n(.*?)```", (ROOT / "docs/use/kubernetes-buckets.md").read_text(), re.S)[1]
    call(KUBECTL, "-n", "shop", "apply", "-f", "-", data=example)

    # The application knows nothing but the Secret. It stores objects, reads them and exits with 0.
    arguments = [
        "bench",
        "--bucket=$(BUCKET_NAME)",
        "--operations=put,get",
        "--seconds=1",
        "--rate=5",
        "--connections=1",
    ]
    container = {
        "name": "app",
        "image": "docker.io/library/shale:latest",
        "imagePullPolicy": "Never",
        "args": arguments,
    }
    spec = {"restartPolicy": "OnFailure", "containers": [container | {"envFrom": [{"secretRef": {"name": "uploads"}}]}]}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "app"}, "spec": spec}
    call(KUBECTL, "-n", "shop", "wait", "--for=condition=Ready", "bucketaccess/uploads", "--timeout=100s")
    call(KUBECTL, "-n", "shop", "apply", "-f", "-", data=json.dumps(pod))
    call(KUBECTL, "-n", "shop", "wait", "--for=jsonpath={.status.phase}=Succeeded", "pod/app", "--timeout=100s")
    assert service.client().list_object_versions(Bucket="shop-uploads")["Versions"]
    table = call(KUBECTL, "-n", "shop", "get", "shale")
    assert re.search(r"uploads +shop-uploads +ReadWrite +True +Provisioned", table), table

    call(KUBECTL, "-n", "rival", "apply", "-f", "-", data=example)
    await_reason("rival", "bucket/shop-uploads", "BucketTaken")
    await_reason("rival", "bucketaccess/uploads", "NotShared")
    assert not secret_data("rival")

    service.client().put_object(Bucket="shop-uploads", Key="object", Body=b"kept")
    first = secret_data("shop")
    call(KUBECTL, "-n", "shop", "delete", "secret", "uploads")
    assert eventually(lambda: secret_data("shop") == first, 100, 1) and read_as(first, service) == b"kept"
    call(KUBECTL, "-n", "shop", "delete", "-f", "-", data=example)
    assert eventually(lambda: read_as(first, service) == "InvalidAccessKeyId" and not secret_data("shop"), 100, 1)
    call(KUBECTL, "-n", "shop", "apply", "-f", "-", data=example)
    call(KUBECTL, "-n", "shop", "wait", "--for=condition=Ready", "bucketaccess/uploads", "--timeout=100s")
    assert read_as(secret_data("shop"), service) == b"kept"
    check_misspelled_fields(service)
    check_later_namespaces(service)
    assert "cannot watch" not in call(KUBECTL, "logs", "deployment/shale-controller")
    deploy(1, **values, **{"controller.namespaces": "{shop}"})
    check_confinement_and_restore(service)

    console = call(KUBECTL, "get", "--raw", "/api/v1/namespaces/default/services/shale-console:console/proxy/console/")
    assert "<html" in console


def accepts(service, password):
    keys = {"aws_access_key_id": USER, "aws_secret_access_key": password}
    try:
        return bool(boto3.client("s3", "us-east-1", endpoint_url=service.url, **keys).list_buckets())
    except botocore.exceptions.ClientError as error:
        assert error.response["Error"]["Code"] == "SignatureDoesNotMatch"
        return False


def has_pods(count):
    return len(call(KUBECTL, "get", "pods", "-l", "app.kubernetes.io/name=shale", "-o", "name").split()) == count


def store_something(service):
    service.client().create_bucket(Bucket="kept")
    service.client().put_object(Bucket="kept", Key="object", Body=bytes(1 << 20))


def test_settings_apply_whole_or_not_at_all_and_a_held_pod_says_why(volumes):
    volumes("shale", "shale-test")
    deploy(3, **{"settings.SHALE_REDUNDANCY": "4+2"})
    call(KUBECTL, "rollout", "status", "statefulset/shale", "--timeout=400s", seconds=420)
    service = routed_service()
    store_something(service)
    call(HELM, "upgrade", "shale", CHART, "--reuse-values", "--set", "root.password=another-password")
    call(KUBECTL, "rollout", "status", "statefulset/shale", "--timeout=400s", seconds=420)
    assert accepts(service, "another-password") and not accepts(service, PASSWORD)
    assert re.search(r"^STANDARD +2\+1 ", admin(0, "redundancy"), re.M)

    def remedies():
        return re.findall(
            "cannot stop yet: .*`shale admin (hosts announce-stop .*)`", call(KUBECTL, "describe", "pods")
        )

    call(KUBECTL, "scale", "statefulset/shale", "--replicas=1")
    assert eventually(lambda: has_pods(2) and remedies(), 400, 3)
    admin(0, *remedies()[-1].split())
    assert eventually(lambda: has_pods(1), 200, 3)


def test_the_storage_pods_alone_can_be_scaled_to_zero(volumes):
    volumes("shale", "shale-test")
    deploy(3, **{"gateways.enabled": "true", "gateways.replicas": 1, "meta.enabled": "true", "meta.replicas": 1})
    for workload in ("statefulset/shale", "deployment/shale-gateway"):
        call(KUBECTL, "rollout", "status", workload, "--timeout=400s", seconds=420)
    store_something(routed_service())
    call(KUBECTL, "scale", "statefulset/shale", "--replicas=0")
    assert eventually(lambda: has_pods(0), 200, 3)


def create(*objects):
    call(KUBECTL, "apply", "-f", "-", data=yaml.safe_dump_all(objects))


def claim(name, storage_class="shale-test"):
    """The label makes `volumes` delete it."""
    spec = {"accessModes": ["ReadWriteOnce"], "storageClassName": storage_class}
    spec["resources"] = {"requests": {"storage": "100Gi"}}
    metadata = {"name": name, "labels": {"app.kubernetes.io/instance": "shale"}}
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec}


def describe(pod):
    return call(KUBECTL, "describe", "pod", f"shale-{pod}")


def test_a_pod_that_was_slow_to_start_says_at_once_why_it_is_held(volumes):
    volumes("shale", "shale-test")
    create(claim("drive-0-shale-2", "missing"))
    deploy(3)
    assert eventually(lambda: "Startup probe failed: not ready" in describe(1), 200, 3)
    call(KUBECTL, "delete", "pvc/drive-0-shale-2", "pod/shale-2")
    assert eventually(lambda: is_whole(3), 300, 2)
    store_something(routed_service())
    node = pod_field(0, ".spec.nodeName")
    call(KUBECTL, "cordon", node)
    try:
        restart(0)
        call(KUBECTL, "delete", "pod", "shale-1", "--wait=false")
        assert eventually(lambda: "cannot stop yet" in describe(1), 30, 1)
    finally:
        call(KUBECTL, "uncordon", node)
    assert eventually(lambda: not pod_field(1, ".metadata.deletionTimestamp") and is_whole(3), 300, 2)


def test_a_pod_with_the_claim_of_a_removed_host_waits_and_says_why(volumes):
    volumes("shale", "shale-test")
    deploy(4)
    assert eventually(lambda: is_whole(4), 300, 2)
    service = routed_service()
    store_something(service)
    admin(0, "hosts", "remove", "shale-3", "--allow-lower-parity", "--wait")
    assert eventually(lambda: has_exited_as_removed(3), 120, 1)
    call(KUBECTL, "scale", "statefulset/shale", "--replicas=3")  # as a GitOps tool does, without the chart's checks
    assert eventually(lambda: has_pods(3), 60, 1)
    call(KUBECTL, "scale", "statefulset/shale", "--replicas=4")
    assert eventually(lambda: "delete the volume claims of this pod" in describe(3), 200, 3)
    assert pod_field(3, ".status.containerStatuses[0].restartCount") == "0" and len(serving_pods()) == 3

    call(KUBECTL, "delete", "pvc", "drive-0-shale-3", "--wait=false")
    restart(3)
    assert eventually(lambda: is_whole(4), 300, 2)
    assert service.client().get_object(Bucket="kept", Key="object")["Body"].read() == bytes(1 << 20)


def test_an_existing_claim_keeps_its_data_for_a_release_of_another_name(volumes):
    volumes("shale", "shale-test")
    create(claim("kept"))
    values = {"drives.existingClaim": "kept", "drives.storageClass": "", "commonLabels.team": "storage"}
    deploy(1, **values)
    assert eventually(lambda: is_whole(1), 300, 2)
    store_something(routed_service())
    assert "existingClaim=kept" in refusal(1)
    values |= {"fullnameOverride": "other", "service.type": "NodePort", "service.nodePort": 30900}
    assert "cannot rename shale to other" in refusal(1, **values)
    call(HELM, "uninstall", "shale", "--wait")
    assert eventually(lambda: has_pods(0), 100, 1)

    deploy(1, **values)
    call(KUBECTL, "rollout", "status", "statefulset/other", "--timeout=100s")
    node = call(KUBECTL, "get", "pod", "other-0", "-o", "jsonpath={.status.hostIP}")
    client = Service(f"http://{node}:30900").client(retries={"total_max_attempts": 10})
    assert client.get_object(Bucket="kept", Key="object")["Body"].read() == bytes(1 << 20)
    assert call(KUBECTL, "get", "pvc", "-o", "name").split() == ["persistentvolumeclaim/kept"]


def test_a_users_key_is_not_affected_by_a_change_of_the_root_password(volumes):
    volumes("shale", "shale-test")
    deploy(3)
    assert eventually(lambda: is_whole(3), 300, 2)
    admin(0, "user", "set", "app", "readwrite")
    key = json.loads(admin(0, "key", "add", "app", "--json"))
    service = routed_service()
    with default_client(keys=(key["access_key"], key["secret_key"])):
        call(HELM, "upgrade", "shale", CHART, "--reuse-values", "--set", "root.password=another-password")
        assert eventually(lambda: is_whole(3), 300, 2)
    assert accepts(service, "another-password") and not accepts(service, PASSWORD)


def status_of(url, keys=None):
    headers = {"Authorization": "Basic " + base64.b64encode(":".join(keys).encode()).decode()} if keys else {}
    try:
        with urllib.request.urlopen(urllib.request.Request(url, None, headers), timeout=60) as response:
            return response.status
    except urllib.error.HTTPError as error:
        return error.code


@contextlib.contextmanager
def forwarded(pod, port):
    """Yields the local address of `kubectl port-forward`."""
    command = [KUBECTL, "port-forward", "--address=127.0.0.1", pod, f":{port}"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as tunnel:
        try:
            yield re.search(r"127\.0\.0\.1:\d+", tunnel.stdout.readline())[0]
        finally:
            tunnel.kill()


def test_a_forwarded_port_lends_no_rights(volumes):
    volumes("shale", "shale-test")
    deploy(1)
    assert eventually(lambda: is_whole(1), 300, 2)
    admin(0, "user", "set", "app", "readonly")
    with forwarded("shale-0", 9001) as address:
        assert status_of(f"http://{address}/access") == 401
        assert status_of(f"http://{address}/access", (USER, PASSWORD)) == 200
        assert status_of(f"http://{address}/console/") == 200


def test_the_variables_of_services_neither_stop_nor_configure_a_pod(volumes):
    """The chart turns these variables off, but a pod that a user writes has them."""
    for release in ("shale", "shale-admin", "shale-tls"):
        volumes(release, release)
        call(HELM, "install", release, CHART, *values_of(1, **{"drives.storageClass": release}))
    # The drive's name shows that the pod has them.
    drive = "/data/$(SHALE_SERVICE_PORT)-$(SHALE_ADMIN_SERVICE_PORT)-$(SHALE_TLS_PORT_9000_TCP_PROTO)"
    container = {"name": "shale", "image": "docker.io/library/shale:latest", "imagePullPolicy": "Never"}
    container |= {"args": ["server", drive], "readinessProbe": {"exec": {"command": ["shale", "admin", "ready"]}}}
    container["readinessProbe"] |= {"periodSeconds": 2, "timeoutSeconds": 30}
    create({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "plain"}, "spec": {"containers": [container]}})
    try:
        pods = ("plain", "shale-0", "shale-admin-0", "shale-tls-0")
        call(KUBECTL, "wait", "--for=condition=Ready", "--timeout=200s", "pod", *pods, seconds=240)
        # This pod has no credentials in its variables, so only the admin socket can admit the command.
        plain = functools.partial(call, KUBECTL, "exec", "plain", "--", "shale", "admin")
        assert "/data/9000-9000-tcp" in plain("drives")
        plain("user", "set", "app", "readwrite")
        key = json.loads(plain("key", "add", "app", "--json"))
        address = get("pod", "plain")["status"]["podIP"]
        assert Service(f"http://{address}:9000").client((key["access_key"], key["secret_key"])).list_buckets()["Owner"]
        assert status_of(f"http://{address}:9001/access") == 401
    finally:
        call(KUBECTL, "delete", "pod", "plain")


def test_a_service_account_signs_in_only_under_its_issuer(volumes):
    def sign_in():
        sts = boto3.client("sts", "us-east-1", endpoint_url=routed_service().url, config=unsigned)
        role = {"RoleArn": "arn:aws:iam::000000000000:role/backup", "RoleSessionName": "test"}
        return sts.assume_role_with_web_identity(WebIdentityToken=token, **role)

    volumes("shale", "shale-test")
    unsigned = botocore.config.Config(signature_version=botocore.UNSIGNED)
    keys = call(KUBECTL, "get", "--raw", "/openid/v1/jwks")
    issuer = json.loads(call(KUBECTL, "get", "--raw", "/.well-known/openid-configuration"))["issuer"]
    token = call(KUBECTL, "create", "token", "default", "--audience=sts.amazonaws.com").strip()
    call(KUBECTL, "create", "configmap", "identity", f"--from-literal=keys.json={keys}")
    try:
        deploy(1, **{"webIdentity.configMap": "identity", "webIdentity.issuer": "https://other.invalid"})
        assert eventually(lambda: is_whole(1), 300, 2)
        admin(0, "user", "set", "backup", "readwrite")
        admin(0, "user", "subjects", "backup", "system:serviceaccount:default:default")
        with pytest.raises(botocore.exceptions.ClientError, match="InvalidIdentityToken"):
            sign_in()
        assert any(issuer in line and "other.invalid" in line for line in call(KUBECTL, "logs", "shale-0").split("\n"))
        deploy(1, **{"webIdentity.configMap": "identity", "webIdentity.issuer": issuer})
        assert eventually(lambda: is_whole(1), 300, 2)
        assert sign_in()["SubjectFromWebIdentityToken"] == "system:serviceaccount:default:default"
    finally:
        call(KUBECTL, "delete", "configmap", "identity")


@pytest.fixture
def operator_kinds():
    """The definitions of the Prometheus Operator, without their schemas."""
    version = {"name": "v1", "served": True, "storage": True}
    version["schema"] = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    names = []
    for kind in ("ServiceMonitor", "PrometheusRule"):
        spec = {"group": "monitoring.coreos.com", "scope": "Namespaced", "versions": [version]}
        spec["names"] = {"kind": kind, "plural": f"{kind.lower()}s"}
        names.append(f"{kind.lower()}s.monitoring.coreos.com")
        header = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition"}
        create(header | {"metadata": {"name": names[-1]}, "spec": spec})
    call(KUBECTL, "wait", "--for=condition=Established", "crd", *names)
    yield
    call(KUBECTL, "delete", "crd", *names)


def get(*words):
    return json.loads(call(KUBECTL, "get", *words, "-o", "json"))


def scrape_job(monitor):
    """What the operator makes of a ServiceMonitor, for the pods that exist now."""
    (endpoint,) = monitor["endpoints"]
    source = endpoint["authorization"]["credentials"]
    token = base64.b64decode(get("secret", source["name"])["data"][source["key"]]).decode()
    selector = ",".join(map("=".join, monitor["selector"]["matchLabels"].items()))
    groups = []
    for one in get("endpointslices", "-l", selector)["items"]:
        service = one["metadata"]["labels"]["kubernetes.io/service-name"]
        (port,) = [port["port"] for port in one["ports"] if port["name"] == endpoint["port"]]
        targets = [f"{pod['addresses'][0]}:{port}" for pod in one["endpoints"]]
        groups.append({"targets": targets, "labels": {"job": service, "service": service, "namespace": "default"}})
    job = {"job_name": "monitor", "scrape_interval": endpoint["interval"], "static_configs": groups}
    return job | {"authorization": {"credentials": token}}


@contextlib.contextmanager
def prometheus(folder, job, rules):
    """Yields a function that calls its API."""
    config = {"global": {"evaluation_interval": "2s"}, "rule_files": ["rules.json"], "scrape_configs": [job]}
    (folder / "rules.json").write_text(json.dumps(rules))
    (folder / "prometheus.yml").write_text(json.dumps(config))

    def ask(path, **query):
        with urllib.request.urlopen(
            f"http://127.0.0.1:19090/api/v1/{path}?{urllib.parse.urlencode(query)}"
        ) as response:
            return json.load(response)["data"]

    def is_up():
        with contextlib.suppress(OSError):
            return ask("rules")["groups"]

    flags = ["--config.file=prometheus.yml", "--storage.tsdb.path=data", "--web.listen-address=127.0.0.1:19090"]
    with subprocess.Popen(["prometheus", *flags], cwd=folder) as process:
        try:
            assert eventually(is_up, 60, 1)
            yield ask
        finally:
            process.kill()


@pytest.mark.skipif(not shutil.which("prometheus"), reason="no prometheus here")
def test_prometheus_scrapes_with_its_token_and_alerts_without_a_quorum(operator_kinds, volumes, tmp_path):
    volumes("shale", "shale-test")
    values = {f"{name}.enabled": "true" for name in ("serviceMonitor", "prometheusRule", "grafanaDashboard")}
    values |= {"serviceMonitor.labels.release": "stack", "prometheusRule.labels.release": "stack"}
    values |= {"serviceMonitor.interval": "3s", "admin.requireCredentials": "true", "safeStop.waitSeconds": 0}
    deploy(3, **values, **{"gateways.enabled": "true", "gateways.replicas": 1})
    assert eventually(lambda: is_whole(3) and has_gateways(1), 300, 2)
    store_something(routed_service())
    monitor, rules = get("servicemonitors,prometheusrules", "-l", "release=stack")["items"]
    (dashboard,) = get("configmaps", "-l", "grafana_dashboard=1")["items"][0]["data"].values()
    job = scrape_job(monitor["spec"])
    headers = {"Authorization": f"Bearer {job['authorization']['credentials']}"}
    with pytest.raises(urllib.error.HTTPError, match="401"):
        urllib.request.urlopen(
            urllib.request.Request(f"http://{pod_field(0, '.status.podIP')}:9001/cluster", None, headers)
        )

    with prometheus(tmp_path, job, rules["spec"]) as ask:

        def query(text):
            return ask("query", query=text.replace("$__rate_interval", "1m"))["result"]

        def alerts():
            return {alert["labels"]["alertname"] for alert in ask("alerts")["alerts"]}

        def are_rules_evaluated():
            return {rule["health"] for group in ask("rules")["groups"] for rule in group["rules"]} == {"ok"}

        queries = [target["expr"] for panel in json.loads(dashboard)["panels"] for target in panel["targets"]]
        assert eventually(lambda: len(query("up == 1")) == 4 and are_rules_evaluated(), 60, 2)
        assert eventually(lambda: all(query(text) for text in queries if "!=" not in text), 60, 2)
        outage = {"ShaleHostDown", "ShaleNobodyLeads"}
        assert not alerts() & (outage | {"ShaleNoGateway"})
        call(KUBECTL, "scale", "statefulset/shale", "--replicas=1")
        assert eventually(lambda: outage <= alerts(), 120, 2), alerts()
