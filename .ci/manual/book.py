"""Writes the sources of the site for mdBook:

    book.py FOLDER

They are the pages of the manual, a page for each file or directory to which those link, and `SUMMARY.md`, the table of contents. That has
the order of the README's table of pages, so a new page needs no entry but the one there.
"""

import posixpath
import re
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

CHECKOUT = Path(__file__).resolve().parents[2]
HOME = "README.md"
# The pages of the manual. Other Markdown is shown as any file is.
PAGE = re.compile(r"(README|chaos/docs/[^/]+|\.github/(CHANGELOG|CONTRIBUTING))\.md")
# Where the pages of source files are. `book.toml` keeps them out of the search.
FILES = "files"
# A browser shows these itself.
PICTURES = (".png", ".svg")
# With `rust`, mdBook would hide the lines that begin with `# `.
LANGUAGES = {".rs": "rs", ".yaml": "yaml", ".yml": "yaml", ".py": "python", ".go": "go", ".java": "java", ".toml": "toml", ".json": "json"}

# Code, which stays as it is; or the address of an inline link or of a link definition.
CODE_OR_LINK = re.compile(
    r"^ *(?P<fence>`{3,})[^`\n]*\n(?s:.*?)^ *(?P=fence)$|(?P<ticks>`+)(?s:.+?)(?P=ticks)"
    r"|(?P<before>\]\(|^\[[^\]\n]+\]: +)(?P<address>[^)\s]+)",
    re.MULTILINE,
)


def rewrite_links(page: str, text: str, rewrite: Callable[[str, str], str]) -> str:
    """Replaces each link within the repository. `rewrite` gets its path from the root on, and its `#heading` or nothing."""

    def replace(found: re.Match[str]) -> str:
        address = found["address"]
        if address is None or re.match("[a-z]+:", address):
            return found[0]
        path, mark, heading = address.partition("#")
        path = posixpath.normpath(posixpath.join(posixpath.dirname(page), path)) if path else page
        return found["before"] + rewrite(path, mark + heading)

    return CODE_OR_LINK.sub(replace, text)


def tracked_files() -> list[str]:
    # Git refuses the checkout of another user otherwise, also to root.
    names = subprocess.check_output(["git", "-c", f"safe.directory={CHECKOUT}", "ls-files", "-z"], cwd=CHECKOUT, text=True)
    return [name for name in names.split("\0") if (CHECKOUT / name).is_file()]


def visible(path: str) -> str:
    """Many servers hide a directory whose name begins with a dot."""
    return re.sub(r"(^|/)\.", r"\1", path)


def text_of(path: str) -> str | None:
    try:
        return (CHECKOUT / path).read_text(encoding="utf-8")
    except UnicodeDecodeError:
        return None


def listing(path: str, text: str) -> str:
    fence = "`" * max(3, 1 + max(map(len, re.findall("`+", text)), default=0))
    return f"{fence}{LANGUAGES.get(Path(path).suffix, 'text')}\n{text.rstrip()}\n{fence}\n"


class Book:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.tracked = tracked_files()
        self.pages = {path: text_of(path) or "" for path in self.tracked if PAGE.fullmatch(path)}
        # The page of each file or directory to which a page links.
        self.listings: dict[str, str] = {}
        self.errors: list[str] = []

    def write(self, name: str, content: str | bytes) -> str:
        file = self.folder / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(content.encode() if isinstance(content, str) else content)
        return name

    def add_page(self, page: str) -> None:
        def rewrite(path: str, heading: str) -> str:
            name = self.add_target(path)
            if name is None:
                self.errors.append(f"{page} links to {path}, which Git does not track; correct the link, or add the file")
            if path in self.listings:
                # A file is shown as code, without its headings.
                heading = ""
            return posixpath.relpath(name or path, posixpath.dirname(visible(page)) or ".") + heading

        self.write(visible(page), rewrite_links(page, self.pages[page], rewrite))

    def add_target(self, path: str) -> str | None:
        """Adds what a link leads to, and returns its name in the book."""
        if path in self.pages:
            return visible(path)
        if path in self.tracked:
            text = None if path.endswith(PICTURES) else text_of(path)
            if text is None:
                return self.write(visible(path), (CHECKOUT / path).read_bytes())
            parts = [listing(path, text)]
        else:
            parts = list(self.directory(path))
            if not parts:
                return None
        self.listings[path] = self.write(f"{FILES}/{visible(path)}.md", "\n".join([f"# `{path}`\n", *parts]))
        return self.listings[path]

    def directory(self, path: str) -> Iterator[str]:
        for file in self.tracked:
            if file.startswith(f"{path}/"):
                text = text_of(file)
                yield f"## `{file.removeprefix(f'{path}/')}`\n\n" + ("This file is not text.\n" if text is None else listing(file, text))

    def linked(self, text: str) -> list[str]:
        """The other pages to which a part of the README links, in its order."""
        found: list[str] = []

        def note(path: str, _heading: str) -> str:
            found.append(path)
            return ""

        rewrite_links(HOME, text, note)
        return [path for path in dict.fromkeys(found) if path in self.pages and path != HOME]

    def title(self, page: str) -> str:
        heading = re.search("^# (.+)", self.pages[page], flags=re.MULTILINE)
        if heading is None:
            self.errors.append(f"{page} has no title; begin it with a line `# Title`")
        return heading[1] if heading else page

    def build(self) -> None:
        # The table of pages is the one that links to most of them.
        tables = re.findall(r"(?:^\|.*\n)+", self.pages[HOME], flags=re.MULTILINE)
        listed = [HOME, *max(map(self.linked, ["", *tables]), key=len)]
        contents = [f"- [{self.title(page)}]({visible(page)})" for page in listed]
        for page in self.pages:
            self.add_page(page)
            if page not in listed:
                self.errors.append(f"the README's table of pages lacks {page}; add it there")
        files = sorted(self.listings.items())
        index = "".join(f"* [`{path}`]({name.removeprefix(f'{FILES}/')})\n" for path, name in files)
        title = "Files that the manual names"
        self.write(f"{FILES}/index.md", f"# {title}\n\n{index}")
        contents += ["", "---", "", f"- [{title}]({FILES}/index.md)", *(f"  - [`{path}`]({name})" for path, name in files)]
        self.write("SUMMARY.md", "\n".join(contents) + "\n")


def main() -> None:
    book = Book(Path(sys.argv[1]))
    book.build()
    if book.errors:
        sys.exit("\n".join(f"error: {error}" for error in book.errors))


if __name__ == "__main__":
    main()
