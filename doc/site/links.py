"""Finds the broken links of a built site. MkDocs checks neither anchors nor the files of its theme."""
import os
from html.parser import HTMLParser
from urllib.parse import unquote, urlsplit


class Page(HTMLParser):
    """The anchors of an HTML file, and the addresses to which it refers."""

    def __init__(self, path):
        super().__init__()
        self.anchors = set()
        self.links = set()
        self.feed(path.read_text())

    def handle_starttag(self, tag, attrs):
        for name, value in attrs:
            if name == "id":
                self.anchors.add(value)
            elif name in ("href", "src"):
                self.links.add(value)


def broken_links(site):
    """Returns a message for each link to a file or an anchor that the site lacks."""
    pages = {str(path): Page(path) for path in sorted(site.rglob("*.html"))}
    problems = []
    for path, page in pages.items():
        for link in sorted(page.links):
            url = urlsplit(link)
            if url.scheme:
                continue
            folder = site if url.path.startswith("/") else os.path.dirname(path)
            target = os.path.normpath(f"{folder}/{unquote(url.path)}") if url.path else path
            anchors = pages[target].anchors if target in pages else set()
            lacks_anchor = url.fragment and unquote(url.fragment) not in anchors
            if lacks_anchor or not os.path.exists(target):
                problems.append(f"{os.path.relpath(path, site)}: broken link {link}")
    return problems
