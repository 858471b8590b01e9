"""A link between two sites: relays connections to loopback ports, with a delay and a rate.

  link.py ROUND_TRIP_MS BYTES_PER_SECOND PORT...    prints the relay's port for each one

The connections share the rate in each direction; 0 is unlimited. Each line of standard input is
answered with the bytes that were carried to the ports and from them.
"""
import asyncio
import contextlib
import functools
import socket
import subprocess
import sys
import threading


class Link:
    """A link to the cluster's stores. It ends with the cluster."""

    def __init__(self, cluster, round_trip_ms=100, rate=0, ports=None):
        ports = ports or map(cluster.port, range(1, cluster.size + 1))
        self.relay = cluster.spawn(sys.executable, __file__, round_trip_ms, rate, *ports,
                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.ends = [f"127.0.0.1:{int(port)}" for port in self.relay.stdout.readline().split()]
        self.addresses = ",".join(self.ends)

    def carried(self):
        """The bytes so far: to the stores, and from them."""
        with open(self.relay.stdin.fileno(), "w", closefd=False) as request:
            request.write("\n")
        return tuple(map(int, self.relay.stdout.readline().split()))


def addresses(cluster, round_trip_ms=100):
    return Link(cluster, round_trip_ms).addresses


class Direction:
    def __init__(self, delay_s, rate):
        self.delay_s, self.rate = delay_s, rate
        self.bytes = self.free_at = 0
        # As the socket buffers of a real link, which grow only with its rate.
        self.buffer = 32 << 10 if rate else 1 << 20

    async def transmit(self, size):
        """Returns the time of arrival."""
        now = asyncio.get_running_loop().time
        self.bytes += size
        if self.rate:
            self.free_at = max(self.free_at, now() - 0.05) + size / self.rate
            await asyncio.sleep(self.free_at - now())
        return now() + self.delay_s

    def adopt(self, sock):
        if self.rate:
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, self.buffer)


async def carry(reader, writer, direction):
    now, in_flight = asyncio.get_running_loop().time, asyncio.Queue(1000)

    async def deliver():
        while (item := await in_flight.get())[1]:
            await asyncio.sleep(item[0] - now())
            if not writer.is_closing():
                writer.write(item[1])
        writer.close()
    delivery = asyncio.create_task(deliver())
    with contextlib.suppress(OSError):
        while not writer.is_closing() and (data := await reader.read(direction.buffer)):
            await in_flight.put((await direction.transmit(len(data)), data))
    await in_flight.put((0, b""))
    await delivery


async def relay(port, to_store, from_store, client_reader, client_writer):
    try:
        reader, writer = await asyncio.open_connection("127.0.0.1", port, limit=from_store.buffer)
    except OSError:
        client_writer.close()
        return
    to_store.adopt(client_writer.get_extra_info("socket"))
    from_store.adopt(writer.get_extra_info("socket"))
    await asyncio.gather(carry(client_reader, writer, to_store),
                         carry(reader, client_writer, from_store))


def report(directions):
    for _ in sys.stdin:
        print(*(direction.bytes for direction in directions), flush=True)


async def main(round_trip_ms, rate, *ports):
    directions = [Direction(float(round_trip_ms) / 2000, float(rate)) for _ in range(2)]
    servers = [await asyncio.start_server(functools.partial(relay, int(port), *directions),
                                          "127.0.0.1", 0, limit=directions[0].buffer)
               for port in ports]
    print(*(server.sockets[0].getsockname()[1] for server in servers), flush=True)
    threading.Thread(target=report, args=[directions], daemon=True).start()
    await asyncio.Event().wait()


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
