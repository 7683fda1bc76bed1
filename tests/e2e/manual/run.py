"""Runs the scenarios that follow pages of the manual, all at once."""

import argparse
import shutil
import sys
import tempfile
import time
import traceback
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import recovery
from explosion import explosion
from fleet import fleet
from installation import Installation

SCENARIOS: list[Callable[[Installation], None]] = [*recovery.SCENARIOS, fleet, explosion]


def passes(scenario: Callable[[Installation], None], binary: Path) -> bool:
    folder = Path(tempfile.mkdtemp(prefix="manual-"))
    start = time.monotonic()
    try:
        with ExitStack() as cleanup:
            scenario(Installation(binary, folder, cleanup))
    except Exception:  # noqa: BLE001 (any error fails this scenario, and the other scenarios still run)
        print(f"FAILED {scenario.__name__}: the logs are in {folder}\n{traceback.format_exc()}", flush=True)
        return False
    shutil.rmtree(folder)
    print(f"passed {scenario.__name__} in {time.monotonic() - start:.0f} s", flush=True)
    return True


def main() -> None:
    by_name = {scenario.__name__: scenario for scenario in SCENARIOS}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--only", nargs="+", choices=by_name, default=list(by_name))
    options = parser.parse_args()
    if not options.binary.is_file():
        parser.error(f"{options.binary} is not a file")
    # Several scenarios only wait, for the 30 seconds in which a recovery watches the bucket.
    with ThreadPoolExecutor(len(SCENARIOS)) as pool:
        results = list(pool.map(lambda name: passes(by_name[name], options.binary.resolve()), options.only))
    sys.exit(0 if all(results) else 1)


if __name__ == "__main__":
    main()
