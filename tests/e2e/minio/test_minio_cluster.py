"""The image in the place of a distributed MinIO, with the command lines of its compose file and its chart."""

import contextlib
import http.client
import os
import re
import shutil

import pytest
from helpers.images import Image
from helpers.minio_services import BODY, Container, client
from helpers.network import Network
from helpers.problems import assert_problems, console, gauges
from helpers.programs import program
from helpers.server import Server
from helpers.wire import eventually

HOSTS = 4
SECONDS = 120
ROOT = {"MINIO_ROOT_USER": "operator", "MINIO_ROOT_PASSWORD": "operator-secret"}
COMPOSE = {"command": "server --console-address :9001 http://minio{1...4}/data{1...2}", "volumes": ["/data1", "/data2"]}

pytestmark = [pytest.mark.full, pytest.mark.apps, pytest.mark.skipif(os.geteuid() != 0, reason="needs namespaces")]


@pytest.fixture(scope="module")
def image(tmp_path_factory):
    return Image(tmp_path_factory.mktemp("image"), "--minio")


class Node(Container):
    def __init__(self, image, folder, service, network, number):
        super().__init__(image, folder, service, network.inside(number))
        self.network, self.number, self.address = network, number, network.address(number)

    @contextlib.contextmanager
    def from_inside(self):
        """The admin listener serves only loopback clients."""
        host = Server([], self.folder / "log")
        host.port, host.admin_port = 9000, 9001
        self.network.enter(self.network.names[self.number])
        yield host
        self.network.enter(self.network.hub)

    def status(self, path):
        assert self.process.poll() is None, self.log()
        connection = http.client.HTTPConnection(self.address, 9000, timeout=10)
        with contextlib.suppress(OSError), contextlib.closing(connection):
            connection.request("GET", path)
            return connection.getresponse().status

    def wait_for(self, probe):
        assert eventually(lambda: self.status(f"/minio/health/{probe}") == 200, SECONDS), self.log()

    def s3(self):
        return client(self.service, self.address)

    def stop(self):
        if self.process is not None:
            self.__exit__()


@pytest.fixture
def new_nodes(image, tmp_path):
    with contextlib.ExitStack() as stack:
        network = stack.enter_context(contextlib.closing(Network(HOSTS)))
        network.enter(network.hub)

        def new_nodes(service, name="minio{}", hostname="minio{}"):
            names = "".join(f"{network.address(i)} {name.format(i + 1)}\n" for i in range(HOSTS))
            nodes = []
            for i in range(HOSTS):
                own = {"hostname": hostname.format(i + 1), "files": {"/etc/hosts": f"127.0.0.1 localhost\n{names}"}}
                nodes.append(Node(image, tmp_path / str(i), service | own, network, i))
                stack.callback(nodes[i].stop)
            return nodes

        yield new_nodes


def start(nodes, **changes):
    for node in nodes:
        node.stop()
        node.service |= changes
        node.start()
    for node in nodes:
        node.wait_for("cluster")


def stop(nodes):
    for node in nodes:
        node.stop()


def store(node):
    node.s3().create_bucket(Bucket="app")
    node.s3().put_object(Bucket="app", Key="object", Body=BODY)


def check(nodes):
    for node in nodes:
        assert node.s3().get_object(Bucket="app", Key="object")["Body"].read() == BODY


def test_a_cluster_without_a_secret_admits_only_its_listed_hosts(new_nodes):
    *listed, stranger = new_nodes(COMPOSE)
    start(listed, command=COMPOSE["command"].replace("1...4", "1...3"))
    stranger.start()
    assert eventually(lambda: "admits only the addresses of its listed hosts" in stranger.log(), SECONDS)
    assert stranger.status("/minio/health/cluster") != 200


def test_the_compose_file_forms_one_cluster_even_if_its_first_node_returns_empty(new_nodes):
    nodes = new_nodes(COMPOSE)
    first = nodes[0]
    for node in nodes[:0:-1]:
        node.start()
    nodes[1].wait_for("ready")
    assert nodes[1].status("/minio/health/cluster") == 503
    start([first])
    assert all(node.execute(["mc", "ready", "local"]).returncode == 0 for node in nodes)
    assert "the cluster has no secret" in first.log()
    generated = first.execute(["sh", "-c", "cut -d= -f2 /data?/.shale/root-credentials"]).stdout
    nodes[2].service["key"] = generated.split()
    store(nodes[2])
    with first.from_inside() as host, console(host, *generated.split()) as page:
        assert_problems(host, "cluster_secret_missing", signed_in=page)

    start(nodes, environment=ROOT, key=None)
    check(nodes)
    with first.from_inside() as host:
        assert eventually(lambda: gauges(host).get("cluster_secret_missing") == 0, SECONDS)

    stop(nodes)
    for volume in first.volumes.values():
        shutil.rmtree(volume)
        volume.mkdir()
    first.start().wait_for("live")
    assert first.status("/") == 503
    start(nodes[1:])
    first.wait_for("cluster")
    check(nodes)


def test_the_pools_of_the_chart_form_a_cluster_that_admits_only_its_password(new_nodes):
    pools = " ".join(f"http://store-{{{pods}}}.store-svc.default.svc/export" for pods in ("1...2", "3...4"))
    line = f"/usr/bin/docker-entrypoint.sh minio server {pools} -S /etc/minio/certs/ --address :9000"
    pod = {"entrypoint": ["/bin/sh", "-ce", line], "user": "1000:1000", "owner": 1000, "volumes": ["/export"]}
    nodes = new_nodes(pod | {"environment": ROOT}, "store-{}.store-svc.default.svc", "store-{}")
    start(nodes)
    store(nodes[3])
    check(nodes)
    script = """
        cd /tmp && user=$MINIO_ROOT_USER password=$MINIO_ROOT_PASSWORD
        recover() { env "$@" shale recover --dry-run --cluster 'store-{1...4}.store-svc.default.svc:9100'; }
        recover
        env | grep ^MINIO_ROOT_ >variables && echo "$user" >user && echo "$password" >password
        unset MINIO_ROOT_USER MINIO_ROOT_PASSWORD
        recover MINIO_ROOT_USER_FILE=user MINIO_ROOT_PASSWORD_FILE=password
        recover MINIO_CONFIG_ENV_FILE=variables
        recover MINIO_ACCESS_KEY="$user" MINIO_SECRET_KEY="$password " MINIO_ROOT_USER_FILE=access_key
    """
    done = nodes[0].execute(["sh", "-exc", script])
    assert done.returncode == 0, done

    changed = ROOT | {"MINIO_ROOT_PASSWORD": "another-secret"}
    nodes[3].stop()
    nodes[3].service["environment"] = changed
    nodes[3].start()
    assert eventually(lambda: "root credentials of `minio server`" in nodes[3].log(), SECONDS), nodes[3].log()
    check(nodes[:3])
    start(nodes[2::-1], environment=changed)
    nodes[3].wait_for("cluster")
    check(nodes)


def test_bitnamis_variables_form_a_cluster_of_hosts_that_know_only_their_address(new_nodes):
    variables = {"MINIO_DISTRIBUTED_MODE_ENABLED": "yes", "MINIO_DISTRIBUTED_NODES": "minio1,minio2;minio3 minio4"}
    nodes = new_nodes({"environment": ROOT | variables, "volumes": ["/bitnami/minio/data"]}, hostname="c0ffee{}")
    for _ in ("empty", "used"):
        stop(nodes)
        for node in nodes:  # like a StatefulSet, which waits for each pod
            node.start().wait_for("ready")
        for node in nodes:
            node.wait_for("cluster")
    assert nodes[1].execute(["sh", "-c", "mkdir /bitnami/minio/data/made && mc ls local/made"]).returncode == 0
    nodes[2].s3().head_bucket(Bucket="made")
    store(nodes[0])
    check(nodes)


def test_on_used_volumes_the_nodes_name_a_command_that_imports_them(new_nodes):
    nodes = new_nodes(COMPOSE)
    for node in nodes:
        node.files["/usr/local/bin/minio"] = program("minio")
    start(nodes, environment=ROOT | {"MINIO_CI_CD": "1", "MINIO_UPDATE": "off", "MINIO_BROWSER": "off"})
    store(nodes[0])
    stop(nodes)
    for node in nodes:
        del node.files["/usr/local/bin/minio"]
        assert node.start().process.wait(SECONDS) == 1 and "SHALE_IMPORT_MINIO=skip" in node.log()
        for path in COMPOSE["volumes"]:
            assert not (node.volumes[path] / ".shale").exists()
    (advice,) = {re.search("`(shale import .*)`", node.log())[1] for node in nodes}

    for node in nodes:
        for path in COMPOSE["volumes"]:
            nodes[0].volumes[f"/mnt/{node.service['hostname']}{path}"] = node.volumes[path]
    start(nodes, environment=ROOT | {"SHALE_IMPORT_MINIO": "skip"})
    done = nodes[0].execute(["sh", "-c", advice])
    assert done.returncode in (0, 3), done
    start(nodes, environment=ROOT)
    check(nodes)
