"""Reads commands from the pages of the manual."""

import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
DOCS = ROOT / "docs"


def commands(page: str) -> dict[str, list[str]]:
    """The lines of a page's shell blocks, by the heading of their section."""
    found: dict[str, list[str]] = {}
    for section in (DOCS / page).read_text().split("\n## "):
        heading = section.partition("\n")[0]
        for block in _blocks(section, "sh"):
            found.setdefault(heading, []).extend(line.strip() for line in block.splitlines())
    return found


def blocks(page: str, language: str) -> list[str]:
    """The contents of a page's code blocks in this language."""
    return _blocks((DOCS / page).read_text(), language)


def runbook(alert: str, beginning: str) -> str:
    """The first command in the text of an alert's runbook that has this beginning."""
    match = re.search(f"`(ringwood {beginning}[^`]*)`", (DOCS / "runbooks" / f"{alert}.md").read_text())
    assert match, f"the runbook of {alert} has no command {beginning}"
    return match[1]


def _blocks(text: str, language: str) -> list[str]:
    return re.findall(rf"```{language}\n(.*?)\n *```", text, re.DOTALL)
