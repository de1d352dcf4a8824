"""A long-distance line in front of a server: a TCP relay that counts, delays, limits and drops."""

import asyncio
import contextlib
import threading
import time

PIECE_BYTES = 64 << 10


class SlowLine:
    """Use it in place of `server` as a target. The rate and the counts are of the bytes toward the server."""

    def __init__(self, server):
        self.server, self.ca = server, server.ca
        self.round_trip_seconds = self.bytes_per_second = self.drop_every_bytes = 0.0
        self.is_down = False
        self.carried = self.drops = self.connections_max = 0
        self._writers, self._free_at, self._since_drop = set(), 0.0, 0
        self._loop = asyncio.new_event_loop()
        self._listener = self._loop.run_until_complete(
            asyncio.start_server(self._serve, server.address, 0, backlog=512)
        )
        self.url = f"{server.url.rpartition(':')[0]}:{self._listener.sockets[0].getsockname()[1]}"
        self._thread = threading.Thread(target=self._loop.run_forever, daemon=True)
        self._thread.start()

    def drop(self):
        """End every connection."""
        self._loop.call_soon_threadsafe(self._drop)

    def close(self):
        asyncio.run_coroutine_threadsafe(self._close(), self._loop).result()
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()

    async def _close(self):
        self._listener.close()
        while asyncio.all_tasks() - {asyncio.current_task()}:
            self._drop()
            await asyncio.sleep(0.01)

    def _drop(self):
        self.drops, self._since_drop = self.drops + 1, 0
        for writer in self._writers:
            writer.transport.abort()

    async def _serve(self, reader, writer):
        with contextlib.suppress(OSError), contextlib.closing(writer):
            if self.is_down:
                return
            far_reader, far_writer = await asyncio.open_connection(self.server.address, self.server.port)
            self._writers |= {writer, far_writer}
            self.connections_max = max(self.connections_max, len(self._writers) // 2)
            await asyncio.gather(self._pump(reader, far_writer, True), self._pump(far_reader, writer, False))
            self._writers -= {writer, far_writer}

    async def _pump(self, reader, writer, is_inward):
        def deliver(data):
            if not writer.is_closing():
                writer.write(data)

        with contextlib.suppress(OSError), contextlib.closing(writer):
            while (data := await reader.read(PIECE_BYTES)) and not writer.is_closing():
                if is_inward:
                    await self._carry(len(data))
                self._loop.call_later(self.round_trip_seconds / 2, deliver, data)
                await writer.drain()
            await asyncio.sleep(self.round_trip_seconds / 2 + 0.001)

    async def _carry(self, count):
        self.carried += count
        self._since_drop += count
        if self.bytes_per_second:
            self._free_at = max(self._free_at, time.monotonic()) + count / self.bytes_per_second
            await asyncio.sleep(self._free_at - time.monotonic())
        if 0 < self.drop_every_bytes <= self._since_drop:
            self._since_drop = 0
            self._drop()
