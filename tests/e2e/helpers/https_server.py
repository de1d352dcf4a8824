"""A server with HTTPS, whose certificate can be replaced while it runs."""

import os
import signal
import socket
import ssl
import time

from helpers.server import Server

RELOAD_SECONDS_MAX = 10


class HttpsServer(Server):
    """Its files of certificate and key are copies, to be replaced."""

    def __init__(self, folder, authority, pair, flags=()):
        (folder / "drive").mkdir()
        self.certificate, self.key = folder / "certificate.pem", folder / "key.pem"
        super().__init__(
            folder / "drive",
            folder / "server.log",
            ["--tls-cert", str(self.certificate), "--tls-key", str(self.key), *flags],
        )
        self.ca = authority.certificate
        self.replace(pair)

    def replace(self, pair):
        for source, target in zip(pair, (self.certificate, self.key)):
            new = target.with_suffix(".new")
            new.write_bytes(source.read_bytes())
            os.replace(new, target)

    def hang_up(self):
        self.process.send_signal(signal.SIGHUP)

    def context(self):
        return ssl.create_default_context(cafile=self.ca)

    def connect(self):
        plain = socket.create_connection(("127.0.0.1", self.port), timeout=30)
        return self.context().wrap_socket(plain, server_hostname="127.0.0.1")

    def serial(self):
        with self.connect() as connection:
            return int(connection.getpeercert()["serialNumber"], 16)

    def wait_for_serial(self, serial):
        until = time.monotonic() + RELOAD_SECONDS_MAX
        while self.serial() != serial:
            assert time.monotonic() < until, f"still the old certificate\n{self.log()[-2000:]}"
            time.sleep(0.05)

    def reloads(self, result):
        return self.metrics()[f'shale_tls_reloads_total{{server="s3",result="{result}"}}']

    def wait_for_refusals(self, count):
        until = time.monotonic() + RELOAD_SECONDS_MAX
        while self.reloads("refused") < count:
            assert time.monotonic() < until, self.log()[-2000:]
            time.sleep(0.05)
