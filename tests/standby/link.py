"""A link between two sites: relays connections to loopback ports, with a delay in each direction.

  link.py ROUND_TRIP_MS PORT...    prints the relay's port for each one
"""
import asyncio
import contextlib
import functools
import subprocess
import sys


def addresses(cluster, round_trip_ms=100):
    """The addresses of the cluster's stores behind a link, which ends with the cluster."""
    relay = cluster.spawn(sys.executable, __file__, round_trip_ms,
                          *map(cluster.port, range(1, cluster.size + 1)), stdout=subprocess.PIPE)
    return ",".join(f"127.0.0.1:{int(port)}" for port in relay.stdout.readline().split())


async def carry(reader, writer, delay_s):
    now, in_flight = asyncio.get_running_loop().time, asyncio.Queue(1000)

    async def deliver():
        while (item := await in_flight.get())[1]:
            await asyncio.sleep(item[0] - now())
            if not writer.is_closing():
                writer.write(item[1])
        writer.close()
    delivery = asyncio.create_task(deliver())
    with contextlib.suppress(OSError):
        while data := await reader.read(1 << 20):
            await in_flight.put((now() + delay_s, data))
    await in_flight.put((0, b""))
    await delivery


async def relay(port, delay_s, client_reader, client_writer):
    try:
        reader, writer = await asyncio.open_connection("127.0.0.1", port, limit=1 << 20)
    except OSError:
        client_writer.close()
        return
    await asyncio.gather(carry(client_reader, writer, delay_s),
                         carry(reader, client_writer, delay_s))


async def main(round_trip_ms, *ports):
    servers = [await asyncio.start_server(
        functools.partial(relay, int(port), float(round_trip_ms) / 2000), "127.0.0.1", 0)
        for port in ports]
    print(*(server.sockets[0].getsockname()[1] for server in servers), flush=True)
    await asyncio.Event().wait()


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
