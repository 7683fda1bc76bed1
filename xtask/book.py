"""Builds the manual into a site with search, in target/book/site. The chapters are the pages that docs/README.md lists."""

import argparse
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import unquote

ROOT = Path(__file__).resolve().parents[1]
CONTENTS = ROOT / "docs/README.md"
BOOK = ROOT / "target/book"
# A code span, which has no links, or the path of a relative link.
LINK = re.compile(r"`[^`\n]*`|\]\((?P<path>[\w./-]+)(?=[#)])")


def staged(path: Path) -> Path:
    """The place of a file in the book's sources, which have the layout of the repository."""
    target = BOOK / "src" / path.relative_to(ROOT)
    target.parent.mkdir(parents=True, exist_ok=True)
    return target


def stage_page(page: Path) -> None:
    """Copies a page, with the images and source files that it links to."""

    def follow(link: re.Match[str]) -> str:
        if link["path"]:
            target = (page.parent / link["path"]).resolve()
            if target.is_dir():
                return f"{link[0]}/index.md"
            if target.suffix != ".md":
                shutil.copyfile(target, staged(target))
        return link[0]

    staged(page).write_text(LINK.sub(follow, page.read_text()))


def title_of(page: Path) -> str:
    return page.read_text().partition("\n")[0].removeprefix("# ")


def stage_chapter(title: str, path: Path) -> Iterator[str]:
    """Stages a page, or a folder with a list of its pages, and yields the lines for SUMMARY.md."""
    if not path.is_dir():
        stage_page(path)
        yield f"- [{title}]({path.relative_to(ROOT)})"
        return
    pages = sorted(path.glob("*.md"))
    links = "".join(f"- [{title_of(page)}]({page.name})\n" for page in pages)
    staged(path / "index.md").write_text(f"# {title}\n\n{links}")
    yield f"- [{title}]({path.relative_to(ROOT)}/index.md)"
    for page in pages:
        yield from (f"  {line}" for line in stage_chapter(title_of(page), page))


def stage_book() -> None:
    summary = [*stage_chapter("Ringwood", ROOT / "README.md"), *stage_chapter("Contents", CONTENTS)]
    for line in CONTENTS.read_text().splitlines():
        if line.startswith("## "):
            summary.append(f"\n# {line.removeprefix('## ')}\n")
        elif row := re.match(r"\| \[(.+?)\]\((.+?)\)", line):
            summary.extend(stage_chapter(row[1], (CONTENTS.parent / row[2]).resolve()))
    staged(ROOT / "SUMMARY.md").write_text("\n".join(summary))
    shutil.copyfile(ROOT / "docs/book.toml", BOOK / "book.toml")


def problems() -> Iterator[str]:
    for page in CONTENTS.parent.rglob("*.md"):
        if not staged(page).exists():
            yield f"{page.relative_to(ROOT)} is not listed in docs/README.md"
    texts = {page.resolve(): page.read_text() for page in (BOOK / "site").rglob("*.html")}
    for page, text in texts.items():
        for link in re.findall(r'<(?:a href|img src)="([^":]+)"', text):
            path, _, anchor = unquote(link).partition("#")
            target = (page.parent / path).resolve() if path else page
            if not target.exists() or (anchor and f'id="{anchor}"' not in texts.get(target, "")):
                yield f"{page}: the link {link} leads nowhere"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("mdbook", help="the path of the program")
    options = parser.parse_args()
    if BOOK.exists():
        shutil.rmtree(BOOK)
    stage_book()
    subprocess.run([options.mdbook, "build", BOOK], check=True)
    sys.exit("\n".join(problems()) or 0)


if __name__ == "__main__":
    main()
