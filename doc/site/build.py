"""Builds the manual as a site: build.py SOURCE SITE. `make doc` runs this.

The pages are written for a checkout, and link to files outside doc/, which MkDocs cannot follow. So this script
copies the manual into the folder SOURCE, and adds a page under project/ for each such file. SOURCE already has the
pages of the commands. The script fails if the finished site has a broken link.
"""
import json
import os
import re
import shutil
import sys
from pathlib import Path

from mkdocs.commands.build import build
from mkdocs.config import load_config

from links import broken_links

HERE = Path(__file__).resolve().parent
DOC = HERE.parent
PROJECT = DOC.parent
NOT_SEARCHED = ("dev/", "project/")
LANGUAGES = {".lua": "lua", ".js": "js", ".ts": "ts", ".html": "html", ".py": "python", ".yml": "yaml", ".yaml": "yaml"}
IMAGES = (".png", ".svg")

CODE_OR_LINK = re.compile(r'```.*?```|(?P<before>\]\(|<img src=")(?P<path>[^)"#:\s]+)(?=[)"#])', re.S)
HEADING_OR_ROW = re.compile(r"^#{2,3} (?P<heading>.*)|^\| (?P<cell>.*?) \|", re.M)
PAGE_LINK = re.compile(r"\[([^\]]+)\]\(([^)#]+\.md)\)")


def place_of(path):
    """Where a file or folder of the project is in the site's source."""
    if path.is_relative_to(DOC):
        return path.relative_to(DOC)
    place = "project" / path.relative_to(PROJECT)
    if path.is_dir():
        return place / "files.md"  # a generated list of the folder's files
    if path.suffix in (".md", *IMAGES):
        return place
    return place.with_name(place.name + ".md")


def listing(folder):
    """A page that links to a folder's files."""
    names = sorted(entry.name for entry in folder.iterdir() if not entry.name.startswith("."))
    sources = [name for name in names if not name.endswith(".data") and name != "node_modules"]
    return f"# {folder.relative_to(PROJECT)}\n\n" + "".join(f"- [`{name}`]({name})\n" for name in sources)


def copy_page(path, source):
    """Writes the page for a file or folder. Returns the paths to which it links."""
    place = place_of(path)
    linked = []

    def redirect(match):
        if not match["path"]:
            return match[0]
        target = ((path if path.is_dir() else path.parent) / match["path"]).resolve()
        if not target.exists():
            sys.exit(f"{path.relative_to(PROJECT)}: {match['path']} does not exist")
        linked.append(target)
        return match["before"] + os.path.relpath(place_of(target), place.parent)

    copy = source / place
    copy.parent.mkdir(parents=True, exist_ok=True)
    if path.suffix in IMAGES:
        shutil.copyfile(path, copy)
    elif path.is_dir():
        copy.write_text(CODE_OR_LINK.sub(redirect, listing(path)))
    elif path.suffix == ".md":
        copy.write_text(CODE_OR_LINK.sub(redirect, path.read_text()))
    else:
        language = LANGUAGES.get(path.suffix, "text")
        copy.write_text(f"# {path.relative_to(PROJECT)}\n\n````{language}\n{path.read_text()}\n````\n")
    return linked


def copy_pages(source):
    """Copies the manual, and all that its links reach."""
    waiting = list(DOC.rglob("*.md"))
    copied = set()
    while waiting:
        path = waiting.pop()
        if path not in copied:
            copied.add(path)
            waiting += copy_page(path, source)


def page_entries(text):
    return [{title.replace("`", ""): page} for title, page in PAGE_LINK.findall(text)]


def menu(source):
    """The menu has a section for each table of pages in the index, which names them in its first column."""
    sections = {}
    for match in HEADING_OR_ROW.finditer((source / "README.md").read_text()):
        if match["heading"]:
            entries = sections[match["heading"]] = []
        else:
            entries += page_entries(match["cell"])
    commands = re.sub(r"\]\(phub-", "](commands/phub-", (source / "commands/README.md").read_text().partition("|")[2])
    sections["Commands"] = [{"All commands": "commands/README.md"}, *page_entries(commands)]
    return [{"Contents": "README.md"}] + [{title: entries} for title, entries in sections.items() if entries]


def anchor_of(heading, separator):
    """The anchor that GitHub gives to a heading, which the pages' links use."""
    return re.sub(r"[^\w -]", "", heading.lower()).replace(" ", separator)


def search_entry(section, page_title):
    """A result names its page, since many pages have a section such as "Errors".

    The text repeats the heading, because the search gives a heading no more weight than any word of a text.
    """
    heading = section["title"]
    title = heading if heading == page_title else f"{heading} – {page_title}"
    return {"location": section["location"], "title": title, "text": f"{section['text']} {heading}"}


def refine_search(site):
    """Users find sections, and neither the pages for contributors nor source files."""
    path = site / "search/search_index.json"
    index = json.loads(path.read_text())
    titles = {entry["location"]: entry["title"] for entry in index["docs"]}
    sections = []
    for entry in index["docs"]:
        page, _, anchor = entry["location"].partition("#")
        if anchor and not page.startswith(NOT_SEARCHED):
            sections.append(search_entry(entry, titles[page]))
    index["docs"] = sections
    path.write_text(json.dumps(index))


def main(source, site):
    copy_pages(source)
    config = load_config(str(HERE / "mkdocs.yml"), docs_dir=str(source), site_dir=str(site), nav=menu(source))
    config["mdx_configs"]["toc"]["slugify"] = anchor_of
    config["theme"].static_templates.discard("404.html")  # its links need to know where the site is served
    build(config)
    refine_search(site)
    problems = broken_links(site)
    if problems:
        sys.exit("\n".join(problems))


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve(), Path(sys.argv[2]).resolve())
