"""The target of an example site: serves the metrics of an imaginary shop, whose load rises and falls."""

import argparse
import math
import random
import signal
import time
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

# The load is 1 plus these sine waves. Each has an amplitude, and a period in seconds.
WAVES = ((0.3, 140), (0.2, 53), (0.1, 11))
# After a bad release, each user has a series. These many users come in each second, until all have come.
USERS_PER_SECOND = 2000
ALL_USERS = 30_000
# Each user logs in once in this many seconds.
LOGIN_PERIOD = 100


class Shop:
    def __init__(self, orders_per_second: float, failing_share: float) -> None:
        self.orders_per_second = orders_per_second
        self.failing_share = failing_share
        self.opened = time.monotonic()
        # Shifts the waves, so that each shop has its own curve.
        self.shift = random.uniform(0, 3600)
        # When a release has added the label `user`.
        self.exploded: float | None = None

    def explode(self) -> None:
        self.exploded = self.exploded or time.monotonic()

    def logins(self) -> str:
        if self.exploded is None:
            return ""
        seconds = time.monotonic() - self.exploded
        users = range(min(ALL_USERS, int(seconds * USERS_PER_SECOND)))
        lines = (
            f'shop_logins_total{{user="{user}"}} {1 + int((seconds + user % LOGIN_PERIOD) / LOGIN_PERIOD)}\n'
            for user in users
        )
        return "# HELP shop_logins_total Logins.\n# TYPE shop_logins_total counter\n" + "".join(lines)

    def orders(self, start: float, end: float) -> float:
        """The number of orders between two times, which are seconds since the shop has opened."""
        return self.orders_per_second * (integral_of_load(end + self.shift) - integral_of_load(start + self.shift))

    def metrics(self) -> str:
        now = time.monotonic() - self.opened
        orders = self.orders(0, now)
        families = (
            ("shop_orders_total", "counter", "Orders that were placed.", orders),
            ("shop_failed_orders_total", "counter", "Orders whose payment has failed.", orders * self.failing_share),
            ("shop_open_orders", "gauge", "Orders that are being processed.", self.orders(now - 3, now)),
        )
        return "".join(
            f"# HELP {name} {meaning}\n# TYPE {name} {kind}\n{name} {int(value)}\n"
            for name, kind, meaning, value in families
        )


def integral_of_load(seconds: float) -> float:
    waves = (amplitude * period / math.tau * math.cos(math.tau * seconds / period) for amplitude, period in WAVES)
    return seconds - sum(waves)


def serve(shop: Shop, port: int) -> None:
    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            body = (shop.metrics() + shop.logins()).encode()
            # send_response would log each scrape.
            self.send_response_only(HTTPStatus.OK)
            self.send_header("Content-Type", "text/plain; version=0.0.4")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    signal.signal(signal.SIGUSR1, lambda _signal, _frame: shop.explode())
    ThreadingHTTPServer(("127.0.0.1", port), Handler).serve_forever()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("port", type=int)
    parser.add_argument("orders_per_second", type=float)
    parser.add_argument("failing_share", type=float)
    options = parser.parse_args()
    serve(Shop(options.orders_per_second, options.failing_share), options.port)


if __name__ == "__main__":
    main()
