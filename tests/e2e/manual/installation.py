"""Runs the manual's commands. A machine is a folder with free ports of the loopback interface, and a bucket is a folder."""

import errno
import json
import os
import re
import socket
import subprocess
import time
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import urlencode
from urllib.request import ProxyHandler, build_opener

from pages import commands

TIMEOUT_SECONDS = 120
SETTINGS = {
    "RINGWOOD_CONFIG_FILE": "prometheus.yml",
    "RINGWOOD_SHARDS": "2",
    "RINGWOOD_STORAGE_LOCAL_RETENTION": "0s",
    "RINGWOOD_WEB_ENABLE_INFLUX_RECEIVER": "true",
    "RINGWOOD_RULES_ENABLE_CONFIG_API": "true",
}


def wait_until(what: str, condition: Callable[[], object]) -> None:
    """A request that fails counts as a condition that does not hold yet."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    failure = None
    while time.monotonic() < deadline:
        try:
            if condition():
                return
        except OSError as error:
            failure = error
        time.sleep(0.2)
    raise TimeoutError(f"waited in vain until {what}") from failure


@dataclass
class Machine:
    folder: Path
    http: str
    grpc: str
    process: subprocess.Popen[bytes] | None = None

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()

    def stop(self) -> None:
        assert self.process
        self.process.terminate()
        assert self.process.wait(TIMEOUT_SECONDS) == 0


class Installation:
    def __init__(self, binary: Path, folder: Path, cleanup: ExitStack) -> None:
        self.folder = folder
        self.cleanup = cleanup
        self.bucket = folder / "metrics"
        self.bucket.mkdir(parents=True)
        (folder / "ringwood").symlink_to(binary)
        self.machines: list[Machine] = []
        self.settings = dict(SETTINGS)
        self.names = {"s3://": f"file://{folder}/"}
        # The variables that the manual exports for servers.
        self.exports = ""
        # Those of them that commands need, too.
        self.tls_exports = ""
        # Stands for http://localhost:9090.
        self.url = ""

    def _reserve(self, port: int = 0) -> int:
        """A socket that does not listen keeps the port from other tests, and lets the server bind it."""
        holder = self.cleanup.enter_context(socket.socket())
        # The option is set afterwards, so that the bind fails if another test holds the port in the same way.
        holder.bind(("127.0.0.1", port))
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        return int(holder.getsockname()[1])

    def _address(self) -> str:
        return f"127.0.0.1:{self._reserve()}"

    def free_port(self, offsets: range) -> int:
        """Reserves a port, and those at these offsets from it."""
        while True:
            port = self._reserve()
            if port + offsets[-1] > 65535:
                continue
            try:
                for offset in offsets:
                    self._reserve(port + offset)
                return port
            except OSError as error:
                if error.errno != errno.EADDRINUSE:
                    raise

    def _fill(self, command: str) -> str:
        return re.sub("|".join(map(re.escape, self.names)), lambda name: self.names[name[0]], command)

    def _environment(self) -> dict[str, str]:
        return {"PATH": f"{self.folder}:{os.environ['PATH']}", "RINGWOOD_URL": self.url}

    def machine(self) -> Machine:
        machine = Machine(self.folder / str(len(self.machines)), self._address(), self._address())
        machine.folder.mkdir()
        (machine.folder / "prometheus.yml").write_text("scrape_configs: []")
        self.machines.append(machine)
        self.cleanup.callback(machine.kill)
        return machine

    def start(self, machine: Machine, command: str) -> None:
        environment = self._environment() | self.settings | {"RINGWOOD_WEB_LISTEN_ADDRESS": machine.http}
        if self.exports:
            environment["RINGWOOD_GRPC_LISTEN_ADDRESS"] = machine.grpc
        script = self._fill(f"{self.exports}\nexec {command}")
        with (machine.folder / "log").open("a") as log:
            machine.process = subprocess.Popen(
                ["sh", "-ec", script], cwd=machine.folder, env=environment, stdout=log, stderr=log
            )

    def serve(self, machine: Machine, command: str) -> None:
        """Starts the process that gets all requests."""
        self.url = f"http://{machine.http}"
        self.start(machine, command)
        wait_until("the process is ready", lambda: self.request("/-/ready"))

    def form_cluster(self) -> list[Machine]:
        """Follows the steps of Start, and returns the ingesters."""
        certificate, peers, bucket, tls, *starts, other_roles, status = commands("start/cluster.md")["A new cluster"]
        self.run(certificate)
        # All machines share the files that the manual copies to each.
        self.tls_exports = tls.replace("=tls/", f"={self.folder}/tls/")
        self.exports = f"{peers}\n{bucket}\n{self.tls_exports}"
        ingesters = [self.machine() for _ in starts]
        self.names |= {f"node-{number}:9095": machine.grpc for number, machine in enumerate(ingesters, 1)}
        for machine, command in zip(ingesters, starts):
            self.start(machine, command)
        querier = self.machine()
        self.serve(querier, other_roles.replace(":9091", querier.http))
        self.run(status)
        return ingesters

    def add_ingester(self) -> Machine:
        machine = self.machine()
        flags = f"--cluster.zone={machine.folder.name} --cluster.advertise-address={machine.grpc}"
        self.start(machine, f"ringwood --role=ingester {flags}")
        wait_until("the ingester has joined", lambda: machine.grpc in self.nodes())
        return machine

    def attempt(self, command: str, **placeholders: object) -> subprocess.CompletedProcess[str]:
        """Runs a command on a terminal, and answers its question with yes."""
        for name, value in placeholders.items():
            command = re.sub(rf"\b{name}\b", str(value), command)
        keyboard, terminal = os.openpty()
        try:
            os.write(keyboard, b"yes\n")
            result = subprocess.run(
                ["sh", "-ec", f"{self.tls_exports}\nexec {self._fill(command)}"],
                cwd=self.folder,
                env=self._environment(),
                stdin=terminal,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                text=True,
                timeout=TIMEOUT_SECONDS,
            )
        finally:
            os.close(keyboard)
            os.close(terminal)
        with (self.folder / "transcript").open("a") as transcript:
            transcript.write(f"$ {command}\n{result.stdout}")
        return result

    def run(self, command: str, **placeholders: object) -> str:
        result = self.attempt(command, **placeholders)
        assert result.returncode == 0, f"{command} has failed:\n{result.stdout}"
        return result.stdout

    def request(self, path: str, body: str | None = None) -> str:
        data = None if body is None else body.encode()
        with build_opener(ProxyHandler({})).open(self.url + path, data, TIMEOUT_SECONDS) as response:
            return str(response.read(), "utf-8")

    def status(self) -> Any:
        return json.loads(self.request("/api/v1/status/cluster"))["data"]

    def nodes(self) -> dict[str, int]:
        """The ids of the nodes by their addresses."""
        return {node["address"]: node["id"] for node in self.status()["nodes"]}

    def replicas(self, shard: int) -> set[int]:
        """The nodes of a shard, or none while they change."""
        [state] = [state for state in self.status()["shards"] if state["shard"] == shard]
        return set() if state["joining"] or state["leaving"] or state["rebuilding"] else set(state["replicas"])

    def count(self, metric: str) -> int:
        """The number of a metric's samples in the last two days."""
        query = urlencode({"query": f"sum(count_over_time({metric}[2d])) or vector(0)"})
        return int(json.loads(self.request(f"/api/v1/query?{query}"))["data"]["result"][0]["value"][1])
