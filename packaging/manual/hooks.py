"""MkDocs hooks: the menus, links that leave docs/, and a search index that loads without a server."""

# MkDocs is not among the linters' packages, so its objects have no types here.
# ruff: noqa: ANN401

import json
import os
import re
from pathlib import Path
from typing import Any

from mkdocs.structure.files import File  # type: ignore[import-not-found]

ROOT = Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"
LINK = re.compile(r"(?<=\]\()[^)#:\s]+(?=[)#])")
# Markers for tests, unless they are quoted as code.
COMMENT = re.compile(r"(?<!`)<!--.*?-->", re.DOTALL)
# The folder for files outside docs/ that a page links to.
SOURCE = "source/"


def groups(part: str, prefix: str) -> list[Any]:
    """A group for each third-level heading, with the pages that begin a list item."""
    found = []
    for section in part.split("\n### ")[1:]:
        title = section.partition("\n")[0]
        pages = re.findall(r"^- \[.*?\]\((\w+/[\w-]+\.md)\)", section, re.MULTILINE)
        found.append({title: [prefix + page for page in pages]})
    return found


def menu(prefix: str) -> list[Any]:
    """A contents page, then a part for each of its second-level headings that has groups of pages."""
    contents = f"{prefix}README.md"
    items: list[Any] = [contents]
    for part in (DOCS / contents).read_text(encoding="utf-8").split("\n## ")[1:]:
        title = part.partition("\n")[0]
        if children := groups(part, prefix):
            items.append({title: children})
    return items


def on_config(config: Any) -> None:
    config.nav = [{"en": menu("")}, {"zh": menu("zh/")}]


def address(path: Path) -> str:
    if path.is_relative_to(DOCS):
        return str(path.relative_to(DOCS))
    return SOURCE + str(path.relative_to(ROOT)) + ("" if path.suffix in (".md", ".csv") else ".txt")


def on_files(files: Any, config: Any) -> None:
    pending = sorted(DOCS.rglob("*.md"))
    while pending:
        page = pending.pop()
        for link in LINK.findall(page.read_text(encoding="utf-8")):
            target = (page.parent / link).resolve()
            if target.is_file() and address(target) not in files.src_uris:
                files.append(File.generated(config, address(target), abs_src_path=str(target)))
                if target.suffix == ".md":
                    pending.append(target)


def on_page_markdown(markdown: str, page: Any, **_: Any) -> str:
    def moved(link: re.Match[str]) -> str:
        target = (Path(page.file.abs_src_path).parent / link[0]).resolve()
        return os.path.relpath(address(target), Path(page.file.src_uri).parent)

    return LINK.sub(moved, COMMENT.sub("", markdown))


def on_post_build(config: Any) -> None:
    index = Path(config.site_dir) / "search/search_index.json"
    entries = json.loads(index.read_bytes())["docs"]
    pages = {it["location"]: it for it in entries if "#" not in it["location"]}
    sections = []
    for entry in entries:
        page = pages[entry["location"].partition("#")[0]]
        if entry is not page:
            # A line break within Chinese text is no space.
            text = re.sub(r"(?<=[\u3000-\uffef]) (?=[\u3000-\uffef])", "", entry["text"])
            sections.append({**entry, "page": page["title"], "text": text})
    # A page that is opened as a file may load scripts, but no JSON.
    script = f"window.manualSections = {json.dumps(sections, ensure_ascii=False)};\n"
    index.with_name("sections.js").write_text(script, encoding="utf-8")
    index.unlink()
