"""The processes of the recorded cluster. tests/e2e/cluster/old_data/killed_cluster.rs starts the same ones on their folders."""

import json
import os
import socket
import subprocess
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from typing import Any
from urllib.parse import urlencode
from urllib.request import ProxyHandler, Request, build_opener

TIMEOUT_SECONDS = 300
# Meta stores the addresses of the processes, and a later binary calls them until it learns the new ones. No test listens on
# this loopback address, so these calls can't reach the processes of another test.
HOST = "127.0.77.1"
INGESTERS = ("ingester-1", "ingester-2", "ingester-3")
# The settings of a real cluster, such as its bucket or its proxy, must not reach the recorded one.
ENVIRONMENT = {"PATH": os.environ["PATH"]}


def wait_until(what: str, condition: Callable[[], object]) -> None:
    """A request that fails counts as a condition that does not hold yet."""
    print(f"waiting until {what}", flush=True)
    deadline = time.monotonic() + TIMEOUT_SECONDS
    failure = None
    while time.monotonic() < deadline:
        try:
            if condition():
                return
        except OSError as error:
            failure = error
        time.sleep(0.5)
    raise TimeoutError(f"waited in vain until {what}") from failure


def now_ms() -> int:
    return time.time_ns() // 1_000_000


class Cluster:
    """Three ingesters, a centre that receives, queries and evaluates, a gateway, and the scraper of an edge site."""

    def __init__(self, binary: Path, folder: Path, cleanup: ExitStack) -> None:
        self.binary = binary
        self.folder = folder
        self.cleanup = cleanup
        self.running: dict[str, subprocess.Popen[bytes]] = {}
        self.flags = self._flags()
        self.web = {name: self._address() for name in self.flags}
        for name in [*self.flags, "bucket"]:
            (folder / name).mkdir()
        cleanup.callback(lambda: self.kill(*self.running))

    def _address(self) -> str:
        """A socket that does not listen keeps the port from other programs, and lets the server bind it."""
        holder = self.cleanup.enter_context(socket.socket())
        holder.bind((HOST, 0))
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        return f"{HOST}:{holder.getsockname()[1]}"

    def _flags(self) -> dict[str, list[str]]:
        peers = [self._address() for _ in INGESTERS]
        gateway = self._address()
        member = [f"--cluster.peers={','.join(peers)}", f"--bucket.url=file://{self.folder}/bucket"]
        # Within a minute, the cluster has blocks, runs, snapshots, and sites with their own slots.
        ingester = [
            "--role=ingester",
            "--cluster.bootstrap-expect=3",
            "--shards=4",
            "--block.duration=20s",
            "--storage.local-retention=20s",
            "--storage.max-replay-bytes=64KiB",
            "--compaction.wait-for-shards=1s",
            "--placement.shrink-tenants-after=5s",
        ]
        ingesters = {
            name: [*member, *ingester, f"--cluster.zone={zone}", f"--grpc.listen-address={peer}"]
            for name, zone, peer in zip(INGESTERS, "abc", peers, strict=True)
        }
        return ingesters | {
            "centre": [
                *member,
                "--role=querier,ruler,receiver",
                "--config.file=prometheus.yml",
                "--web.enable-pushgateway",
                "--rules.enable-config-api",
                "--enable-feature=otlp-deltatocumulative",
            ],
            "gateway": [*member, "--role=gateway", f"--grpc.listen-address={gateway}"],
            "edge": [
                "--role=scraper",
                "--config.file=prometheus.yml",
                "--scrape.name=edge",
                "--scrape.ring=east",
                "--scrape.buffer-path=buffer",
                f"--cluster.gateway={gateway}",
            ],
        }

    def start(self) -> None:
        for name, flags in self.flags.items():
            with (self.folder / name / "log").open("a") as log:
                command = [str(self.binary), *flags, f"--web.listen-address={self.web[name]}"]
                self.running[name] = subprocess.Popen(
                    command, cwd=self.folder / name, env=ENVIRONMENT, stdout=log, stderr=log
                )
        wait_until("all processes are ready", lambda: all(self._is_ready(name) for name in self.flags))

    def _is_ready(self, name: str) -> bool:
        if self.running[name].poll() is not None:
            raise RuntimeError(f"{name} has ended:\n{(self.folder / name / 'log').read_text()}")
        with build_opener(ProxyHandler({})).open(f"http://{self.web[name]}/-/ready", timeout=TIMEOUT_SECONDS):
            return True

    def kill(self, *names: str) -> None:
        """Sends SIGKILL to all of these processes before it waits for any."""
        processes = [self.running.pop(name) for name in names]
        for process in processes:
            process.kill()
        for process in processes:
            process.wait()

    def run(self, *arguments: str) -> None:
        """Runs a command of `ringwood ctl` or `ringwood tool` for this cluster."""
        command = [str(self.binary), *arguments, f"--url=http://{self.web['centre']}"]
        subprocess.run(command, cwd=self.folder, env=ENVIRONMENT, stdin=subprocess.DEVNULL, check=True)

    def request(self, tenant: str, path: str, body: bytes | None = None, content_type: str = "text/plain") -> bytes:
        headers = {"X-Read-Consistency": "strong", "Content-Type": content_type}
        # The state of the cluster is shown only to a request that names no tenant.
        if tenant != "anonymous":
            headers["X-Scope-OrgID"] = tenant
        request = Request(f"http://{self.web['centre']}{path}", body, headers)
        with build_opener(ProxyHandler({})).open(request, timeout=TIMEOUT_SECONDS) as response:
            return bytes(response.read())

    def api(self, route: str, tenant: str = "anonymous", **parameters: object) -> Any:
        return json.loads(self.request(tenant, f"/api/v1/{route}?{urlencode(parameters)}"))["data"]
