"""Follows docs/operate/too-many-series.md on the example fleet, and checks what the page promises."""

import json

from fleet import api, check_out
from installation import Installation, wait_until
from pages import blocks, commands

PAGE = "operate/too-many-series.md"
SECTIONS = commands(PAGE)
[START, EXPLODE, DOCTOR] = SECTIONS["1. See it"]
[FIND] = SECTIONS["2. Find it"]
[DROP, LIST] = SECTIONS["3. Stop it"]
[SUM, REMOVE] = SECTIONS["4. Keep the totals"]
[DELETE, STOP] = SECTIONS["5. Clean up"]
[RATE] = blocks(PAGE, "promql")

ALL_USERS = 30_000
LOGINS_PER_SECOND = 300


def explosion(machine: Installation) -> None:
    check_out(machine)
    machine.cleanup.callback(machine.run, STOP)
    machine.run(START)
    wait_until("the shops are scraped", lambda: value(machine, 'count(up{job="shop"} == 1)') == 3)
    machine.run(EXPLODE)
    printed = DROP.removeprefix("target/debug/")
    wait_until("the doctor prints the command", lambda: printed in machine.attempt(DOCTOR).stdout)
    assert "eu-west-1" in machine.run(FIND)

    assert "No rule reads these series" in machine.run(DROP)
    wait_until("the series have ended", lambda: value(machine, "absent(shop_logins_total)") == 1)
    wait_until("the list counts all series", lambda: str(ALL_USERS) in machine.run(LIST).split())
    assert value(machine, "count(shop_orders_total)") == 3

    [entry] = json.loads(machine.run(f"{LIST} --output=json"))["entries"]
    assert "1 series will remain" in machine.run(SUM)
    machine.run(REMOVE, ID=entry["id"])
    wait_until("the total has the rate of all users", lambda: abs(value(machine, RATE) - LOGINS_PER_SECOND) < 30)
    assert value(machine, "count(shop_logins_total)") == 1

    machine.run(DELETE)
    wait_until("only the total is left", lambda: value(machine, "count(last_over_time(shop_logins_total[1h]))") == 1)


def value(machine: Installation, query: str) -> float:
    """The value of the first series, or 0 if there is none."""
    return next((float(sample["value"][1]) for sample in api(machine, "query", query=query)["result"]), 0)
