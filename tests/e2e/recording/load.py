"""The samples of the recorded cluster: a scrape target of the site east, an HA pair of west, and pushes and deltas of north."""

import json
import struct
import threading
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, HTTPServer
from itertools import count

from processes import HOST, Cluster, now_ms

type Labels = dict[str, str]

SERIES = 10
TICK_MS = 1000
PUSH_PAUSE_SECONDS = 0.2
# The value of the series `replica` tells which replica of the pair has sent a sample.
REPLICAS = (("a", 1, 0), ("b", 2, 300))


class Target(HTTPServer):
    """A page whose values are its number of scrapes, like those of tests/e2e/cluster/pages.rs."""

    def __init__(self) -> None:
        scrapes = count(1)

        class Page(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                value = next(scrapes)
                self.send_response(200)
                self.send_header("Content-Type", "text/plain; version=0.0.4")
                self.end_headers()
                self.wfile.write("".join(f'page_total{{n="{n}"}} {value}\n' for n in range(SERIES)).encode())

            def log_message(self, format: str, *args: object) -> None:
                """Scrapes are not worth a line of output."""

        super().__init__((HOST, 0), Page)
        threading.Thread(target=self.serve_forever, daemon=True).start()


class Senders:
    """Pushes until `stop`, and notes what the cluster has acknowledged."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.start_ms = now_ms()
        # The samples that must be stored, as time in ms and value, by tenant and selector.
        self.acknowledged: dict[tuple[str, str], list[tuple[int, int]]] = {}
        # This count includes a last delta without a response.
        self.sent_deltas = 0
        self._stopped = threading.Event()
        self._pool = ThreadPoolExecutor(max_workers=3)
        senders = (self._push_counters, self._push_pair, self._push_deltas)
        self._senders = [self._pool.submit(sender) for sender in senders]

    def stop(self) -> None:
        """Waits for the requests that are under way, and raises the error of a sender that has failed."""
        self._stopped.set()
        self._pool.shutdown()
        for sender in self._senders:
            sender.result()

    def _push_counters(self) -> None:
        series = [{"__name__": "requests_total", "cluster": "north", "n": str(n)} for n in range(SERIES)]
        for value in count(1):
            for tenant in ("anonymous", "team-a"):
                time_ms = now_ms()
                if not self._write(tenant, [(labels, value) for labels in series], time_ms):
                    return
                for labels in series:
                    self._note(tenant, f'requests_total{{n="{labels["n"]}"}}', time_ms, value)
            self._stopped.wait(PUSH_PAUSE_SECONDS)

    def _push_pair(self) -> None:
        for tick in count():
            for replica, value, delay_ms in REPLICAS:
                time_ms = self.start_ms + tick * TICK_MS + delay_ms
                self._wait_for(time_ms)
                target = {"__replica__": replica, "cluster": "west", "instance": "shop", "job": "pair"}
                scrape = [({"__name__": "up"} | target, 1), ({"__name__": "replica"} | target, value)]
                if not self._write("anonymous", scrape, time_ms):
                    return
                if replica == "a":
                    self._note("anonymous", "replica", time_ms, value)

    def _push_deltas(self) -> None:
        for number in count(1):
            end_ms = self.start_ms + number * TICK_MS
            self._wait_for(end_ms)
            self.sent_deltas = number
            if not self._send("anonymous", "/api/v1/otlp/v1/metrics", deltas(end_ms), "application/json"):
                return
            self._note("anonymous", "orders_total", end_ms, number)

    def _wait_for(self, time_ms: int) -> None:
        self._stopped.wait(max(0, time_ms - now_ms()) / 1000)

    def _note(self, tenant: str, selector: str, time_ms: int, value: int) -> None:
        self.acknowledged.setdefault((tenant, selector), []).append((time_ms, value))

    def _write(self, tenant: str, samples: list[tuple[Labels, int]], time_ms: int) -> bool:
        return self._send(tenant, "/api/v1/write", write_request(samples, time_ms), "application/x-protobuf")

    def _send(self, tenant: str, path: str, body: bytes, content_type: str) -> bool:
        """Repeats a request until it is acknowledged. Returns False if the senders are stopped before that."""
        while not self._stopped.is_set():
            try:
                self.cluster.request(tenant, path, body, content_type)
                return True
            except OSError as error:
                print(f"{path}: {error}", flush=True)
                self._stopped.wait(1)
        return False


def deltas(end_ms: int) -> bytes:
    """An OTLP request that adds one order, and its duration, for the tick that ends at a time."""
    point = {
        "startTimeUnixNano": str((end_ms - TICK_MS) * 1_000_000),
        "timeUnixNano": str(end_ms * 1_000_000),
        "attributes": [{"key": "cluster", "value": {"stringValue": "north"}}],
    }
    duration = {"count": "1", "sum": 1.5, "scale": 0, "positive": {"offset": 0, "bucketCounts": ["1"]}}
    delta = {"aggregationTemporality": 1}
    metrics = [
        {"name": "orders", "sum": delta | {"isMonotonic": True, "dataPoints": [point | {"asInt": "1"}]}},
        {"name": "order_seconds", "exponentialHistogram": delta | {"dataPoints": [point | duration]}},
    ]
    return json.dumps({"resourceMetrics": [{"scopeMetrics": [{"metrics": metrics}]}]}).encode()


def write_request(samples: list[tuple[Labels, int]], time_ms: int) -> bytes:
    """A request of remote write 1.0. Its Snappy block is one literal with a length of four bytes."""
    message = b""
    for labels, value in samples:
        pairs = (field(1, name.encode()) + field(2, text.encode()) for name, text in sorted(labels.items()))
        sample = b"\x09" + struct.pack("<d", value) + b"\x10" + varint(time_ms)
        message += field(1, b"".join(field(1, pair) for pair in pairs) + field(2, sample))
    return varint(len(message)) + b"\xfc" + struct.pack("<I", len(message) - 1) + message


def field(number: int, content: bytes) -> bytes:
    return bytes([number << 3 | 2]) + varint(len(content)) + content


def varint(number: int) -> bytes:
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + varint(number >> 7)
