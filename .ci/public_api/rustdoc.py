"""Gets rustdoc's JSON for the libraries of the working tree or of a commit."""

import gc
import json
import os
import shlex
import shutil
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Json = Any

CHECKOUT = Path(__file__).resolve().parent.parent.parent
# The versions of rustdoc's JSON that this program has been tried with.
FORMAT_VERSIONS = (57,)

# Only rustdoc gets RUSTC_BOOTSTRAP: build scripts watch the variable, so Cargo would check the dependencies again.
# Private items are there to resolve private aliases, and so that rustdoc's lints see every comment.
RUSTDOC = """#!/bin/sh
RUSTC_BOOTSTRAP=1 exec {rustdoc} "$@" -Z unstable-options --output-format json --document-hidden-items
"""


class Failure(Exception):
    """What went wrong, and what to do about it."""


@dataclass(frozen=True)
class Documentation:
    """What the compiler knows about one state of the workspace."""

    crates: dict[str, Json]
    # The encoded `FileDescriptorSet` of the `.proto` files.
    descriptors: bytes


def of_working_tree() -> Documentation:
    return read(document(CHECKOUT, "working-tree", {}))


def of_commit(commit: str) -> Documentation:
    compiler = output(["rustc", "--version"]).split()[1]
    name = f"{commit}-{compiler}"
    if not (folder(name) / "descriptors.bin").exists():
        with tempfile.TemporaryDirectory() as checkout:
            archive = subprocess.run(["git", "archive", commit], cwd=CHECKOUT, stdout=subprocess.PIPE, check=True)
            # Cargo tells checkouts apart neither by path nor by content. New modification times separate this one from
            # other commits, and a wrapper, which is part of the names of artifacts, from the working tree.
            subprocess.run(["tar", "--extract", "--touch"], cwd=checkout, input=archive.stdout, check=True)
            document(Path(checkout), name, {"RUSTC_WORKSPACE_WRAPPER": "env"})
    return read(folder(name))


def document(checkout: Path, name: str, environment: dict[str, str]) -> Path:
    """Documents all libraries with all features, and returns the folder with the results."""
    results = folder(name)
    shutil.rmtree(results, ignore_errors=True)
    results.mkdir(parents=True)
    target = results.parent.parent
    wrapper = results.parent / "rustdoc"
    wrapper.write_text(RUSTDOC.format(rustdoc=shlex.quote(os.environ.get("RUSTDOC", "rustdoc"))))
    wrapper.chmod(0o755)
    packages = metadata(checkout)["packages"]
    libraries = [one["name"] for package in packages for one in package["targets"] if one["kind"] == ["lib"]]
    for library in libraries:
        (target / "doc" / f"{library}.json").unlink(missing_ok=True)
        # Cargo would skip a library whose page is up to date.
        (target / "doc" / library / "index.html").unlink(missing_ok=True)
    command = ["cargo", "doc", "--locked", "--workspace", "--all-features", "--no-deps", "--document-private-items"]
    command += ["--target-dir", str(target), "--message-format=json-render-diagnostics"]
    messages = output(command, checkout, {**environment, "RUSTDOC": str(wrapper)})
    for library in libraries:
        (target / "doc" / f"{library}.json").rename(results / f"{library}.json")
    proto = next(package["id"] for package in packages if package["name"] == "proto")
    for message in map(json.loads, messages.splitlines()):
        if message["reason"] == "build-script-executed" and message["package_id"] == proto:
            shutil.copy(Path(message["out_dir"]) / "descriptors.bin", results)
    return results


def read(results: Path) -> Documentation:
    # The files hold millions of objects without cycles. Searching them for garbage takes longer than reading them.
    gc.disable()
    crates = {file.stem: read_crate(file) for file in sorted(results.glob("*.json"))}
    return Documentation(crates, (results / "descriptors.bin").read_bytes())


def read_crate(file: Path) -> Json:
    crate = json.loads(file.read_bytes())
    if crate["format_version"] not in FORMAT_VERSIONS:
        raise Failure(
            f"this rustdoc writes version {crate['format_version']} of its JSON format, which is unknown here.\n"
            "Run this command with Rust 1.95 (RUSTUP_TOOLCHAIN=1.95.0). Or read the changelog of the crate\n"
            "`rustdoc-types`, adapt .ci/public_api, and add the version to FORMAT_VERSIONS in rustdoc.py."
        )
    # Most entries only repeat, for each type, the implementations that all types have.
    items = crate["index"].items()
    crate["index"] = {id: item for id, item in items if not item["inner"].get("impl", {}).get("blanket_impl")}
    return crate


def folder(name: str) -> Path:
    return Path(metadata(CHECKOUT)["target_directory"]) / "public-api" / name


def metadata(checkout: Path) -> Json:
    return json.loads(output(["cargo", "metadata", "--no-deps", "--format-version=1"], checkout))


def output(command: list[str], directory: Path = CHECKOUT, environment: dict[str, str] | None = None) -> str:
    variables = {**os.environ, **(environment or {})}
    result = subprocess.run(command, cwd=directory, env=variables, stdout=subprocess.PIPE, text=True, check=False)
    if result.returncode != 0:
        raise Failure(f"`{shlex.join(command)}` failed")
    return result.stdout
