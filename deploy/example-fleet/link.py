"""The network link of an example site: forwards TCP connections between two ports of 127.0.0.1 until it is stopped."""

import argparse
import asyncio
import logging
from contextlib import closing
from functools import partial

HOST = "127.0.0.1"


async def copy(source: asyncio.StreamReader, destination: asyncio.StreamWriter) -> None:
    with closing(destination):
        while data := await source.read(65536):
            destination.write(data)
            await destination.drain()


async def forward(gateway_port: int, from_site: asyncio.StreamReader, to_site: asyncio.StreamWriter) -> None:
    with closing(to_site):
        try:
            from_gateway, to_gateway = await asyncio.open_connection(HOST, gateway_port)
            await asyncio.gather(copy(from_site, to_gateway), copy(from_gateway, to_site))
        except OSError as error:
            logging.getLogger(__name__).warning("a connection has failed: %s", error)


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("port", type=int)
    parser.add_argument("gateway_port", type=int)
    options = parser.parse_args()
    server = await asyncio.start_server(partial(forward, options.gateway_port), HOST, options.port)
    await server.serve_forever()


if __name__ == "__main__":
    asyncio.run(main())
