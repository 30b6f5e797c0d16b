"""Tests of `.ci/site`, `.ci/release-notes` and `.ci/publish`, each in a small repository of its own. `.ci/run publishing` runs them."""

import hashlib
import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

SCRIPTS = Path(__file__).resolve().parent
URL = "http://127.0.0.1/owner/name"
CHANGELOG = """# Changelog

## 1.2.30

Later.

## 1.2.3 (abc1234)

* A [page](../docs/a.md#usage), [this one](#older),
  and [a definition][install].
* ![A picture](../docs/a.svg), `code](a.md)` and [another site](https://127.0.0.1/a.md).

```
one](a.md)
two
```

## 1.2.2

Older.

[install]: UPGRADING.md
"""
# Stands in for `gh`, and prints its arguments and the files that do not outlive the script.
GH = """#!/bin/sh
echo "$@"
for file; do case $file in */notes.md | */SHA256SUMS) cat "$file" ;; esac; done
"""


class Repository(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(SCRIPTS, self.root / ".ci")
        self.write("Cargo.toml", '[workspace.package]\nversion = "1.2.3"\n')
        self.write(".github/CHANGELOG.md", CHANGELOG)

    def write(self, name: str, text: str) -> Path:
        file = self.root / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        return file

    def script(self, code: int, *command: str) -> str:
        """What a script of `.ci` prints, which has to end with this exit code."""
        variables = {"GITHUB_SERVER_URL": "http://127.0.0.1", "GITHUB_REPOSITORY": "owner/name"}
        variables["PATH"] = f"{self.root}/bin:{os.environ['PATH']}"
        done = subprocess.run(
            [f".ci/{command[0]}", *command[1:]], cwd=self.root, env={**os.environ, **variables}, capture_output=True, text=True, check=False
        )
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout + done.stderr


class Site(Repository):
    def setUp(self) -> None:
        super().setUp()
        (self.root / "target").mkdir()
        (self.root / "target/tools").symlink_to(SCRIPTS.parent / "target/tools")
        other_table = "| news |\n|---|\n| [changes](.github/CHANGELOG.md) |\n"
        self.write("README.md", f"# Top\n\n{other_table}\n| page |\n|---|\n| [A](chaos/docs/a.md), [changes](.github/CHANGELOG.md) |\n")
        self.write(".github/CHANGELOG.md", "# Changelog\n\nSee [the top](../README.md#top).\n")
        self.write("chaos/docs/a.svg", "<svg/>")
        self.write("src/a.rs", "// ```\nfn named() {}\n")

    def build(self, code: int, page: str) -> str:
        self.write("chaos/docs/a.md", f"# A\n\n{page}\n")
        subprocess.run(["git", "init", "--quiet"], cwd=self.root, check=True)
        subprocess.run(["git", "add", "README.md", ".github", "chaos", "src"], cwd=self.root, check=True)
        return self.script(code, "site", "out")

    def test_pages_pictures_and_files_are_in_the_site(self) -> None:
        self.build(0, "![A](a.svg), [a file](../../src/a.rs), [a directory](../../src) and `code](nowhere.md)`")
        for name, text in [("chaos/docs/a.svg", "<svg/>"), ("files/src/a.rs.html", "fn named"), ("files/src.html", "fn named")]:
            self.assertIn(text, (self.root / "out" / name).read_text())
        self.assertRegex((self.root / "out/toc.html").read_text(), "(?s)README.html.*chaos/docs/a.html.*github/CHANGELOG.html")

    def test_other_markdown_is_shown_as_a_file(self) -> None:
        self.write("src/notes.md", "# Notes\n\n[Not followed](nowhere.md)\n")
        self.build(0, "[notes](../../src/notes.md#notes)")
        self.assertIn("(nowhere.md)", (self.root / "out/files/src/notes.md.html").read_text())

    def test_what_a_reader_could_not_follow_fails_the_build(self) -> None:
        self.write("untracked.yaml", "")
        for page, error in [
            ("[a](b.md)", "chaos/docs/a.md links to chaos/docs/b.md, which Git does not track"),
            ("[a](../../untracked.yaml)", "links to untracked.yaml, which Git does not track"),
            ("[a](../../README.md#bottom)", "that page has no such heading"),
            ("[a](#bottom)", "that page has no such heading"),
            ('<img src="b.png">', "links to b.png, which is not in the site"),
            ("![a](https://127.0.0.1/a.png)", "loads https://127.0.0.1/a.png"),
        ]:
            with self.subTest(page):
                self.assertIn(error, self.build(1, page))
                self.assertFalse((self.root / "out").exists())

    def test_a_page_that_the_table_lacks_fails_the_build(self) -> None:
        self.write("chaos/docs/b.md", "# B\n")
        self.assertIn("table of pages lacks chaos/docs/b.md", self.build(1, "[b](b.md)"))

    def test_only_an_earlier_site_is_replaced(self) -> None:
        self.build(0, "")
        self.build(0, "")
        self.assertIn("holds something other than the site", self.script(1, "site", "chaos"))
        self.assertTrue((self.root / "chaos/docs/a.md").exists())


class Notes(Repository):
    def test_notes_are_one_section_with_whole_addresses(self) -> None:
        files = f"{URL}/blob/v1.2.3"
        self.assertEqual(
            self.script(0, "release-notes", "v1.2.3", URL),
            f"* A [page]({files}/docs/a.md#usage), [this one]({files}/.github/CHANGELOG.md#older), and [a definition][install].\n"
            f"* ![A picture]({URL}/raw/v1.2.3/docs/a.svg), `code](a.md)` and [another site](https://127.0.0.1/a.md).\n\n"
            f"```\none](a.md)\ntwo\n```\n\n[install]: {files}/.github/UPGRADING.md\n",
        )

    def test_a_tag_has_to_be_the_version(self) -> None:
        for tag in ["v1.2.2", "1.2.3", "v1.2.30"]:
            self.assertIn("but Cargo.toml has version 1.2.3", self.script(1, "release-notes", tag, URL))

    def test_a_version_needs_its_section(self) -> None:
        for changelog in ["## 1.2.30\n\nLater.\n", "## 1.2.3-rc.1\n\nEarlier.\n", "## 1.2.3\n\n## 1.2.2\n\nOlder.\n"]:
            self.write(".github/CHANGELOG.md", changelog)
            self.assertIn("says nothing under a heading `## 1.2.3`", self.script(1, "release-notes", "v1.2.3", URL))


class Publish(Repository):
    def setUp(self) -> None:
        super().setUp()
        self.write("bin/gh", GH).chmod(0o755)
        self.sums: dict[str, str] = {}
        for folder in ["amd64", "arm64"]:
            names = [f"whitewater-1.2.3-{folder}-linux.tar.gz", f"whitewater-1.2.3-{folder}-image.tar", f"whitewater_1.2.3_{folder}.deb"]
            for name in names:
                self.write(f"{folder}/{name}", name)
                self.sums[f"{folder}/{name}"] = f"{hashlib.sha256(name.encode()).hexdigest()}  {name}\n"
            self.write(f"{folder}/SHA256SUMS", "".join(self.sums[f"{folder}/{name}"] for name in names))

    def refusal(self, *arguments: str) -> str:
        printed = self.script(1, "publish", *arguments)
        self.assertNotIn("release create", printed)
        return printed

    def test_all_files_are_attached_with_one_list_of_checksums(self) -> None:
        printed = self.script(0, "publish", "v1.2.3", "amd64", "arm64")
        self.assertIn(f"release create v1.2.3 --repo {URL} --verify-tag", printed)
        self.assertIn(" ".join(self.sums), printed)
        self.assertIn("".join(self.sums.values()), printed)
        self.assertIn("* A [page]", printed)

    def test_a_wrong_tag_is_refused(self) -> None:
        self.assertIn("the tag is v1.2.4", self.refusal("v1.2.4", "amd64", "arm64"))

    def test_a_missing_architecture_is_refused(self) -> None:
        self.assertIn("none of the folders has whitewater-1.2.3-arm64", self.refusal("v1.2.3", "amd64"))

    def test_a_changed_file_is_refused(self) -> None:
        self.write("arm64/whitewater_1.2.3_arm64.deb", "changed")
        self.assertIn("is not the file that was packed", self.refusal("v1.2.3", "amd64", "arm64"))


if __name__ == "__main__":
    unittest.main()
