"""Follows docs/start/fleet.md with the real Makefile, and checks what the page promises."""

import json
import os
import signal
import socket
import subprocess
import time
from typing import Any
from urllib.parse import urlencode

from installation import Installation, wait_until
from pages import ROOT, blocks, commands

PAGE = "start/fleet.md"
[START, LIST_SITES], [SHOW_ALERT], [CUT], [RESTORE], [STOP] = commands(PAGE).values()
[GRAPH] = blocks(PAGE, "promql")
_DIAGRAM, ALERT_TABLE = blocks(PAGE, "text")

CUT_OFF = "eu-west-1"
SITES = {CUT_OFF, "us-east-1", "ap-south-1"}
PORT_OFFSETS = range(601, 613)


def fleet(machine: Installation) -> None:
    port = check_out(machine)
    machine.cleanup.callback(machine.run, STOP)
    refuse_busy_port(machine, port + PORT_OFFSETS[-1])
    start_after_reboot(machine)
    follow_outage(machine)

    os.kill(int((machine.folder / "data/fleet/gateway.pid").read_text()), signal.SIGKILL)
    wait_until("the crash is noticed", lambda: "has ended" in machine.attempt(RESTORE).stdout)
    machine.run(STOP)
    wait_until("all ports are closed", lambda: not any(is_listening(port + offset) for offset in (0, *PORT_OFFSETS)))


def check_out(machine: Installation) -> int:
    """Makes the folder look like the repository after a build, and returns the port that stands for 9090."""
    for name in ("Makefile", "deploy", "tests"):
        (machine.folder / name).symlink_to(ROOT / name)
    (machine.folder / "target/debug").mkdir(parents=True)
    (machine.folder / "target/debug/ringwood").symlink_to(machine.folder / "ringwood")
    port = machine.free_port(PORT_OFFSETS)
    machine.names["make "] = f"make --assume-old=build --assume-old=fleet-packages PORT={port} "
    machine.url = f"http://127.0.0.1:{port}"
    return port


def refuse_busy_port(machine: Installation, port: int) -> None:
    with socket.create_server(("127.0.0.1", port)):
        expect_refusal(machine, START, f"Port {port} is in use")
    expect_refusal(machine, CUT, "The fleet is not running")


def start_after_reboot(machine: Installation) -> None:
    """A pid file is left, and another program has that pid."""
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as stranger:
        (machine.folder / "data/fleet/centre.pid").write_text(str(stranger.pid))
        assert "a new fleet replaces it" in machine.run(START)
        assert stranger.poll() is None, "the start has stopped another program"
    wait_until("all sites are listed", lambda: SITES <= set(machine.run(LIST_SITES).split()))


def follow_outage(machine: Installation) -> None:
    wait_until("the graph has all sites", lambda: sites_in_graph(machine) == SITES)
    wait_until("the alert fires", lambda: firing(machine))
    wait_until("the query shows the alert", lambda: machine.attempt(SHOW_ALERT).stdout.split() == ALERT_TABLE.split())
    alerts = firing(machine)

    expect_refusal(machine, CUT.replace(CUT_OFF, "atlantis"), 'There is no site "atlantis"')
    cut_at = int(time.time())
    machine.run(CUT)
    second_start = machine.run(START)
    assert "already running" in second_start and f"{CUT_OFF} is cut off" in second_start, second_start
    wait_until("only the line of that site ends", lambda: sites_in_graph(machine) == SITES - {CUT_OFF})
    wait_until("Sites shows it as silent", lambda: site_state(machine) == "silent")
    # From now on, an evaluation for that site would resolve its alert.
    wait_for_evaluation(machine, "us-east-1")
    wait_until(f"{alerts} still fires", lambda: firing(machine) == alerts)

    machine.run(RESTORE)
    restored_at = int(time.time())
    wait_until("the graph has no gap", lambda: sites_without_gap(machine, cut_at, restored_at) == SITES)
    wait_until("Sites shows it as on time", lambda: site_state(machine) == "onTime")
    wait_for_evaluation(machine, CUT_OFF)
    wait_until(f"{alerts} has kept its start", lambda: firing(machine) == alerts)


def expect_refusal(machine: Installation, command: str, reason: str) -> None:
    result = machine.attempt(command)
    assert result.returncode != 0 and reason in result.stdout, result.stdout


def wait_for_evaluation(machine: Installation, site: str) -> None:
    query = f'timestamp(RULE_GROUP_EVALUATED{{site="{site}"}}) > {time.time()}'
    wait_until(f"the rule is evaluated for {site}", lambda: api(machine, "query", query=query)["result"])


def firing(machine: Installation) -> dict[str, str]:
    """The start of each firing alert, by site. The series ALERTS would show an old value for the lookback."""
    alerts = api(machine, "alerts")["alerts"]
    return {alert["labels"]["cluster"]: alert["activeAt"] for alert in alerts if alert["state"] == "firing"}


def site_state(machine: Installation) -> str | None:
    """What the page Sites reads about the site that the tutorial cuts off."""
    senders = api(machine, "status/sites")["senders"]
    return next((sender["state"] for sender in senders if sender["labels"]["cluster"] == CUT_OFF), None)


def sites_in_graph(machine: Installation) -> set[str]:
    now = int(time.time())
    return sites_without_gap(machine, now, now)


def sites_without_gap(machine: Installation, start: int, end: int) -> set[str]:
    lines = api(machine, "query_range", query=GRAPH, start=start, end=end, step=1)["result"]
    return {line["metric"]["cluster"] for line in lines if len(line["values"]) == end - start + 1}


def api(machine: Installation, route: str, **parameters: object) -> Any:
    return json.loads(machine.request(f"/api/v1/{route}?{urlencode(parameters)}"))["data"]


def is_listening(port: int) -> bool:
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", port)) == 0
