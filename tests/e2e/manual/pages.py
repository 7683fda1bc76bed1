"""Reads commands from the pages of the manual."""

import re
from pathlib import Path

DOCS = Path(__file__).resolve().parents[3] / "docs"


def commands(page: str) -> dict[str, list[str]]:
    """The lines of a page's shell blocks, by the heading of their section."""
    found: dict[str, list[str]] = {}
    for section in (DOCS / page).read_text().split("\n## "):
        heading = section.partition("\n")[0]
        for block in re.findall(r"```sh\n(.*?)\n *```", section, re.DOTALL):
            found.setdefault(heading, []).extend(line.strip() for line in block.splitlines())
    return found


def runbook(alert: str, beginning: str) -> str:
    """The first command in the text of an alert's runbook that has this beginning."""
    match = re.search(f"`(ringwood {beginning}[^`]*)`", (DOCS / "runbooks" / f"{alert}.md").read_text())
    assert match, f"the runbook of {alert} has no command {beginning}"
    return match[1]
