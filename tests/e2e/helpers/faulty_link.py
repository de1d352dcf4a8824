"""A TCP relay on loopback that stalls or drops connections on request."""

import contextlib
import math
import socket
import threading


class FaultyLink:
    def __init__(self, port):
        self.target = ("127.0.0.1", port)
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.changed = threading.Condition()
        self.sockets = set()
        self.sent = 0  # bytes towards the server
        self.limit = math.inf
        threading.Thread(target=self._accept, daemon=True).start()

    def stall_after(self, more_bytes):
        with self.changed:
            self.limit = self.sent + more_bytes
            self.changed.notify_all()

    def flow(self):
        self.stall_after(math.inf)

    def wait_until_stalled(self):
        with self.changed:
            assert self.changed.wait_for(lambda: self.sent >= self.limit, 120), f"{self.sent} of {self.limit} bytes"

    def drop(self):
        """Cuts the connections that are open."""
        with self.changed:
            for one in self.sockets:
                with contextlib.suppress(OSError):
                    one.shutdown(socket.SHUT_RDWR)

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
        self.drop()
        self.flow()

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._relay, args=(self.listener.accept()[0],), daemon=True).start()

    def _relay(self, client):
        with client, contextlib.suppress(OSError), socket.create_connection(self.target) as server:
            with self.changed:
                self.sockets |= {client, server}
            responses = threading.Thread(target=self._copy, args=(server, client, False), daemon=True)
            responses.start()
            self._copy(client, server, True)
            responses.join()
            with self.changed:
                self.sockets -= {client, server}

    def _copy(self, source, target, metered):
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 18):
                if metered:
                    with self.changed:
                        self.changed.wait_for(lambda: self.sent < self.limit)
                        self.sent += len(data)
                        self.changed.notify_all()
                target.sendall(data)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_WR)
