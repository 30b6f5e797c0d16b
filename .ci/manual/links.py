"""Checks a built site:

    links.py FOLDER

Every link within it has to lead to a file and a heading that exist, and no page may load anything from another address.
"""

import os
import sys
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit


class Page(HTMLParser):
    def __init__(self, file: Path) -> None:
        super().__init__()
        self.anchors: set[str] = set()
        # Each address, with its element.
        self.links: list[tuple[str, str]] = []
        self.feed(file.read_text(encoding="utf-8"))

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        for name, value in attrs:
            if value and name == "id":
                self.anchors.add(value)
            elif value and name in ("href", "src"):
                self.links.append((tag, value))


def problem(site: Path, pages: dict[Path, Page], file: Path, tag: str, address: str) -> str | None:
    url = urlsplit(address)
    if url.scheme or url.netloc:
        return None if tag == "a" or url.scheme == "data" else f"loads {address}, which a reader without a network cannot"
    # As a browser does. In the package, pictures and records are symbolic links.
    target = Path(os.path.normpath(file.parent / unquote(url.path))) if url.path else file
    if not target.is_relative_to(site) or not target.is_file():
        return f"links to {address}, which is not in the site"
    if url.fragment and target in pages and unquote(url.fragment) not in pages[target].anchors:
        return f"links to {address}, but that page has no such heading"
    return None


def main() -> None:
    site = Path(sys.argv[1]).resolve()
    pages = {file: Page(file) for file in sorted(site.rglob("*.html"))}
    if site / "index.html" not in pages:
        sys.exit(f"error: {site} has no index.html")
    links = [(file, tag, address) for file, page in pages.items() for tag, address in page.links]
    errors = [f"error: {link[0].relative_to(site)} {text}" for link in links if (text := problem(site, pages, *link))]
    if errors:
        sys.exit("\n".join(errors))
    print(f"{len(pages)} pages with {len(links)} links; none is dead", file=sys.stderr)


if __name__ == "__main__":
    main()
