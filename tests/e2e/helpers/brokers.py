"""Kafka and RabbitMQ on loopback, from build/brokers, with consumers that share no library with Shale.

Each has a plain port and one with TLS and passwords, and keeps its ports and its data across a restart.
"""

import contextlib
import importlib
import os
import signal
import subprocess
import sys
import time
import types

from helpers.server import PORTS, ROOT
from helpers.wire import eventually

HOME = ROOT / "build/brokers"
USER, PASSWORD = "ann", "p@ss:word/91f0"
START_SECONDS = 300


def client_library(name):
    if str(HOME / "python") not in sys.path:
        sys.path.append(str(HOME / "python"))
    return importlib.import_module(name)


class Broker:
    def __init__(self, folder):
        folder.mkdir(exist_ok=True)
        self.folder, self.process = folder, None
        self.port, self.tls_port = next(PORTS), next(PORTS)

    def run(self, command, environment, ready):
        log = self.folder / "broker.log"
        with open(log, "wb") as out:
            streams = {"stdin": subprocess.DEVNULL, "stdout": out, "stderr": out}
            self.process = subprocess.Popen(command, env=environment, cwd=self.folder, **streams)
        eventually(lambda: ready in log.read_text() or self.process.poll() is not None, START_SECONDS, 0.2)
        assert ready in log.read_text(), log.read_text()[-3000:]

    def kill9(self):
        if self.process is not None:
            self.process.kill()
            self.process.wait()

    @contextlib.contextmanager
    def frozen(self):
        self.process.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.process.send_signal(signal.SIGCONT)

    @contextlib.contextmanager
    def running(self):
        try:
            self.start()
            yield self
        finally:
            self.kill9()


class Kafka(Broker):
    type = "kafka"

    def __init__(self, folder, certificate, key):
        super().__init__(folder)
        controller = f"127.0.0.1:{next(PORTS)}"
        self.address = f"127.0.0.1:{self.port}"
        self.url, self.tls_url = f"kafka://{self.address}", f"kafkas://127.0.0.1:{self.tls_port}"
        (folder / "pair.pem").write_text(key.read_text() + certificate.read_text())
        module = "org.apache.kafka.common.security"
        (folder / "kafka.properties").write_text(f"""
            node.id=1
            process.roles=broker,controller
            controller.quorum.voters=1@{controller}
            controller.listener.names=CONTROLLER
            listeners=PLAINTEXT://{self.address},SASL_SSL://127.0.0.1:{self.tls_port},CONTROLLER://{controller}
            listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT
            log.dirs={folder}/data
            log.cleaner.dedupe.buffer.size=2097152
            auto.create.topics.enable=false
            ssl.keystore.type=PEM
            ssl.keystore.location={folder}/pair.pem
            sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
            listener.name.sasl_ssl.plain.sasl.jaas.config=\
                {module}.plain.PlainLoginModule required user_{USER}="{PASSWORD}";
            listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config={module}.scram.ScramLoginModule required;
            listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config={module}.scram.ScramLoginModule required;
        """)
        self.java = ["java", "-Xmx384m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]
        self.java += ["-cp", (HOME / "classpath").read_text()]
        command = [*self.java, "kafka.tools.StorageTool", "format", "-c", "kafka.properties", "-t", 21 * "s" + "A"]
        command += [f"--add-scram=SCRAM-SHA-{bits}=[name={USER},password={PASSWORD}]" for bits in (256, 512)]
        done = subprocess.run(command, cwd=folder, check=False, timeout=START_SECONDS, capture_output=True)
        assert done.returncode == 0, done.stderr[-3000:]

    def start(self):
        self.run([*self.java, "kafka.Kafka", "kafka.properties"], None, "Kafka Server started")

    def flags(self, name):
        return ["--topic", name]

    def create(self, name, **settings):
        admin = client_library("kafka.admin")
        with contextlib.closing(admin.KafkaAdminClient(bootstrap_servers=self.address)) as client:
            client.create_topics([admin.NewTopic(name, 3, 1, topic_configs=settings)])

    def messages(self, name):
        """All of the topic, in the order of each partition."""
        kafka, found = client_library("kafka"), []
        with contextlib.closing(kafka.KafkaConsumer(bootstrap_servers=self.address)) as consumer:
            partitions = [kafka.TopicPartition(name, number) for number in range(3)]
            consumer.assign(partitions)
            consumer.seek_to_beginning()
            count, until = sum(consumer.end_offsets(partitions).values()), time.monotonic() + START_SECONDS
            while len(found) < count:
                assert time.monotonic() < until
                found += [record for records in consumer.poll(1000).values() for record in records]
        return [
            types.SimpleNamespace(
                body=one.value, id=dict(one.headers).get("X-Shale-Event-Id"), routing=(one.key, one.partition)
            )
            for one in found
        ]


class RabbitMQ(Broker):
    type = "amqp"

    def __init__(self, folder, certificate, key):
        super().__init__(folder)
        self.url, self.tls_url = f"amqp://127.0.0.1:{self.port}/s%2F3", f"amqps://127.0.0.1:{self.tls_port}/s%2F3"
        self.settings = {
            "listeners.tcp.1": f"127.0.0.1:{self.port}",
            "listeners.ssl.1": f"127.0.0.1:{self.tls_port}",
            "distribution.listener.interface": "127.0.0.1",
            "ssl_options.certfile": certificate,
            "ssl_options.keyfile": key,
            "default_vhost": "s/3",
            "default_user": USER,
            "default_pass": PASSWORD,
            "heartbeat": 5,
        }
        erlang = HOME / "rabbitmq/usr/lib/erlang"
        self.epmd = next(erlang.glob("erts-*/bin/epmd"))
        self.environment = {
            "PATH": f"{erlang}/bin:{os.environ['PATH']}",
            "HOME": str(folder),
            "LANG": "C.UTF-8",
            "ERL_ROOTDIR": str(erlang),
            "ERL_EPMD_ADDRESS": "127.0.0.1",
            "ERL_EPMD_PORT": str(next(PORTS)),
            "ERL_LIBS": str(next(HOME.glob("rabbitmq/usr/lib/rabbitmq/lib/*/plugins"))),
            "RABBITMQ_NODENAME": "rabbit@localhost",
            "RABBITMQ_DIST_PORT": str(next(PORTS)),
            "RABBITMQ_CONFIG_FILE": str(folder / "rabbitmq.conf"),
            "RABBITMQ_ENABLED_PLUGINS_FILE": str(folder / "plugins"),
            "RABBITMQ_MNESIA_BASE": str(folder / "data"),
            "RABBITMQ_LOG_BASE": str(folder),
            "RABBITMQ_LOGS": "-",
        }

    @contextlib.contextmanager
    def running(self):
        """Erlang would otherwise start its name server as a daemon."""
        with subprocess.Popen([self.epmd], env=self.environment) as names:
            try:
                with super().running():
                    yield self
            finally:
                names.kill()

    def start(self, settings=None):
        lines = [f"{name} = {value}\n" for name, value in (self.settings | (settings or {})).items()]
        (self.folder / "rabbitmq.conf").write_text("".join(lines))
        command = "erl -noinput -boot start_sasl +sbwt none +sbwtdcpu none +sbwtdio none -s rabbit boot"
        self.run(command.split(), self.environment, "Server startup complete")

    def restart(self, settings=None):
        """In an orderly way. A kill can lose the queues that were declared in the last seconds."""
        self.process.terminate()
        self.process.wait(START_SECONDS)
        self.start(settings)

    def control(self, *words):
        script = next(HOME.glob("rabbitmq/usr/lib/rabbitmq/lib/*/escript/rabbitmqctl"))
        command = ["escript", script, "--silent", *words]
        return subprocess.check_output(command, env=self.environment, text=True, timeout=START_SECONDS)

    def accepted_connections(self):
        return (self.folder / "broker.log").read_text().count("accepting AMQP connection")

    @contextlib.contextmanager
    def channel(self):
        pika = client_library("pika")
        parameters = pika.ConnectionParameters("127.0.0.1", self.port, "s/3", pika.PlainCredentials(USER, PASSWORD))
        with pika.BlockingConnection(parameters) as connection:
            yield connection.channel()

    def flags(self, name):
        return ["--routing-key", name, "--target-user", USER]

    def create(self, name, **settings):
        with self.channel() as channel:
            channel.queue_declare(name, durable=True, arguments=settings)

    def messages(self, name):
        """Empties the queue."""
        with self.channel() as channel:
            count = channel.queue_declare(name, passive=True).method.message_count
            deliveries = channel.consume(name, auto_ack=True, inactivity_timeout=START_SECONDS)
            return [
                types.SimpleNamespace(
                    body=body,
                    id=sent.message_id,
                    routing=(way.exchange, way.routing_key, sent.content_type, sorted((sent.headers or {}).items())),
                )
                for way, sent, body in (next(deliveries) for _ in range(count))
            ]


def secrets_for(flags):
    return {"SHALE_TARGET_PASSWORD": PASSWORD} if "--target-user" in flags else {}
