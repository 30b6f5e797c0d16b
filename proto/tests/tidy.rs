//! Rules of the repository, as tests.

#![allow(clippy::unwrap_used)]

mod layers;
mod wire;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

fn read(path: impl AsRef<Path>) -> String {
    let path = root().join(path);
    fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// All files below the directories of the repository with this ending.
fn files(ending: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut folders: Vec<PathBuf> =
        [".github", "proto", "server", "loadgen", "chaos", "reports"].map(PathBuf::from).into();
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(root().join(&folder)).unwrap() {
            let path = folder.join(entry.unwrap().file_name());
            if root().join(&path).is_dir() {
                // What the fuzzer builds is nobody's text.
                folders.extend((!path.ends_with("target")).then_some(path));
            } else if path.extension().is_some_and(|extension| extension == ending) {
                found.push(path);
            }
        }
    }
    found.sort();
    assert!(!found.is_empty());
    found
}

#[test]
fn the_top_level_holds_nothing_else() {
    let allowed = [
        ".cargo",
        ".ci",
        ".clippy.toml",
        ".config",
        ".git",
        ".git-blame-ignore-revs",
        ".github",
        ".gitignore",
        ".python-version",
        ".rustfmt.toml",
        "Cargo.lock",
        "Cargo.toml",
        "LICENSE",
        "README.md",
        "build.rs",
        "chaos",
        "data",
        "loadgen",
        // The README has its reader save it.
        "my-first.yaml",
        "proto",
        "reports",
        "server",
        "target",
    ];
    for entry in fs::read_dir(root()).unwrap() {
        let name = entry.unwrap().file_name().into_string().unwrap();
        assert!(allowed.contains(&name.as_str()), "{name} does not belong at the top level");
    }
}

fn manuals() -> impl Iterator<Item = PathBuf> {
    files("md").into_iter().chain([PathBuf::from("README.md")])
}

/// The scripts of the tiers of tests, and of the measurements.
const TIERS: [&str; 4] = [".ci/run", ".ci/release", ".ci/nightly", ".ci/measure"];

/// A block marked `sh` holds commands for a fresh clone. Other blocks may hold placeholders.
#[test]
fn every_command_in_the_manuals_is_run_by_a_tier() {
    let scripts = TIERS.map(read).concat() + &read(".ci/lib.sh");
    let commands = Vec::from_iter(scripts.lines().map(|line| line.trim_start().trim_start_matches("check ")));
    let mut count = 0;
    for manual in manuals() {
        for block in read(&manual).split("```sh\n").skip(1) {
            for command in block.split("```").next().unwrap().lines() {
                // A script may add options.
                let is_run = |line: &&str| *line == command || line.starts_with(&format!("{command} "));
                assert!(
                    commands.iter().any(is_run),
                    "{} shows a command that none of {TIERS:?} runs: {command}",
                    manual.display()
                );
                count += 1;
            }
        }
    }
    assert!(count > 10, "only {count} commands found");
}

/// A step that is defined and not listed would never run, and one that is not documented would not be found.
#[test]
fn every_step_of_a_tier_is_listed_and_documented() {
    let manual = read(".github/CONTRIBUTING.md");
    for tier in TIERS {
        let script = read(tier);
        let defined = script.lines().filter_map(|line| line.strip_prefix("step_")?.strip_suffix("() {"));
        let defined: Vec<String> = defined.map(|name| name.replace('_', "-")).collect();
        let listed = format!("run_steps '{}' \"$@\"\n", defined.join(" "));
        assert!(script.ends_with(&listed), "{tier} has to end with: {listed}");
        let documented = format!("| `{tier}` | `{}` |", defined.join("`, `"));
        assert!(manual.contains(&documented), "CONTRIBUTING.md lacks: {documented}");
    }
}

/// Under `set -e`, a script goes on if a command fails before `&&` or after `!`, and `|| [ $? …` accepts a failure.
#[test]
fn no_check_of_a_tier_is_unable_to_fail() {
    for tier in TIERS {
        for line in read(tier).lines().map(str::trim) {
            let is_toothless = line.starts_with("! ")
                || (line.contains(" && ") && !line.starts_with('('))
                || line.contains("|| true")
                || line.contains("$?");
            assert!(!is_toothless, "{tier}: use `check`, `lacks` or `exits_with`: {line}");
        }
    }
}

#[test]
fn only_the_testkit_reads_seeds() {
    // Put together here, so that this file does not find itself.
    let variable = ["\"WHITEWATER", "_SEED"].concat();
    for path in files("rs").into_iter().filter(|path| !path.starts_with("proto/testkit")) {
        let text = read(&path);
        assert!(!text.contains(&variable), "{}: use `testkit::seed`", path.display());
        assert!(
            text.matches(&["proptest", "!"].concat()).count() <= text.matches("testkit::properties(").count(),
            "{}: configure each property test with `testkit::properties`",
            path.display()
        );
    }
}

/// The links in a text of a manual within the repository: the file from the root on, and the heading, if any.
fn links(manual: &Path, text: &str) -> Vec<(PathBuf, String)> {
    let mut found = Vec::new();
    for link in text.split("](").skip(1) {
        let link = link.split(')').next().unwrap();
        if link.starts_with("https://") {
            continue;
        }
        let (relative, heading) = link.split_once('#').unwrap_or((link, ""));
        let mut file = manual.to_owned();
        if !relative.is_empty() {
            file.pop();
        }
        for part in relative.split('/').filter(|part| !part.is_empty()) {
            if part == ".." {
                assert!(file.pop(), "{}: {link} leaves the repository", manual.display());
            } else {
                file.push(part);
            }
        }
        found.push((file, heading.to_owned()));
    }
    found
}

#[test]
fn links_in_the_manuals_lead_somewhere() {
    let mut broken = Vec::new();
    for manual in manuals() {
        for (file, heading) in links(&manual, &read(&manual)) {
            let exists = root().join(&file).exists();
            if !exists || !(heading.is_empty() || anchors(&read(&file)).contains(&heading)) {
                broken.push(format!("{} links to {}#{heading}", manual.display(), file.display()));
            }
        }
    }
    assert!(broken.is_empty(), "{broken:#?}");
}

/// The folder of the manual.
const DOCS: &str = "chaos/docs";

/// The pages of the manual, which `.ci/site` builds a site of.
fn pages() -> impl Iterator<Item = PathBuf> {
    manuals().filter(|file| {
        let elsewhere = ["README.md", ".github/CHANGELOG.md", ".github/CONTRIBUTING.md"];
        file.parent() == Some(Path::new(DOCS)) || elsewhere.iter().any(|page| file == Path::new(page))
    })
}

#[test]
fn every_page_is_in_the_table_of_the_readme() {
    let (readme, home) = (read("README.md"), Path::new("README.md"));
    let tables = readme.split("\n\n").filter(|paragraph| paragraph.starts_with('|'));
    let missing = tables.map(|table| {
        let listed = BTreeSet::from_iter(links(home, table).into_iter().map(|(file, _)| file));
        Vec::from_iter(pages().filter(|page| page != home && !listed.contains(page)))
    });
    let missing = missing.min_by_key(Vec::len).unwrap();
    assert!(missing.is_empty(), "add to the README's table of pages: {missing:?}");
}

#[test]
fn the_manual_is_in_one_folder() {
    let others =
        [".github/UPGRADING.md", "chaos/mutants/score.md", "server/CHECKLIST.md", "server/tests/formats"];
    let pages = BTreeSet::from_iter(pages());
    let mut stray = Vec::from_iter(manuals());
    stray.retain(|file| !pages.contains(file) && !others.iter().any(|other| file.starts_with(other)));
    assert!(stray.is_empty(), "move to a page in {DOCS}, or to the comment of a module: {stray:?}");
}

/// The names by which links refer to the headings of a text, as on GitHub and GitLab.
fn anchors(text: &str) -> Vec<String> {
    // Comments in code begin like headings.
    let prose = text.split("```").step_by(2);
    let headings = prose.flat_map(str::lines).filter_map(|line| line.strip_prefix('#'));
    let names = headings.map(|heading| heading.trim_start_matches('#').trim().to_lowercase());
    let is_kept = |letter: &char| letter.is_alphanumeric() || "-_".contains(*letter);
    names.map(|name| name.replace(' ', "-").chars().filter(is_kept).collect()).collect()
}

#[test]
fn nothing_is_left_to_do() {
    // Put together here, so that this file does not find itself.
    let markers = [["TO", "DO"], ["FIX", "ME"], ["XX", "X"]].map(|halves| halves.concat());
    for path in files("rs").into_iter().chain(files("proto")) {
        let text = read(&path);
        for (number, line) in text.lines().enumerate() {
            for marker in &markers {
                assert!(!line.contains(marker.as_str()), "{}:{}: {marker}", path.display(), number + 1);
            }
        }
    }
}

/// Long files decay. Where one is longer for a reason, its head says so with the words `long because`.
#[test]
fn files_stay_readable() {
    for path in files("rs") {
        let text = read(&path);
        let lines = text.lines().count();
        let excused = text.lines().take(30).any(|line| line.contains("long because"));
        assert!(
            lines <= 600 || excused,
            "{} has {lines} lines: split it by what it is about",
            path.display()
        );
    }
}

/// The compiler does not miss a file of tests that nobody declared: it would never run.
#[test]
fn every_file_of_tests_is_part_of_a_test_program() {
    for path in files("rs") {
        let folder = path.parent().unwrap();
        let name = path.file_stem().unwrap().to_str().unwrap();
        let program = folder.join("main.rs");
        if (folder.ends_with("tests") || folder.ends_with("tests/cluster"))
            && name != "main"
            && root().join(&program).is_file()
        {
            let declared = read(&program).lines().any(|line| line == format!("mod {name};"));
            assert!(declared, "{} lacks `mod {name};`", program.display());
        }
    }
}

const TRACER: &str = "chaos/tracer";

#[test]
fn no_crate_opts_out_of_the_lints() {
    // The fuzzer is a workspace of its own.
    for manifest in files("toml")
        .into_iter()
        .filter(|path| path.ends_with("Cargo.toml"))
        .filter(|path| !path.starts_with("server/fuzz") && !path.starts_with(TRACER))
    {
        assert!(read(&manifest).contains("[lints]\nworkspace = true"), "{}", manifest.display());
    }
    assert!(read("Cargo.toml").contains("unsafe_code = \"forbid\""));
    let workspace =
        read("Cargo.toml").replace("[workspace.lints", "[lints").replace("\"forbid\"", "\"deny\"");
    let lints = workspace.lines().skip_while(|line| *line != "[lints.rust]");
    let lints = lints.filter(|line| !line.starts_with('#')).take_while(|line| !line.starts_with("[profile"));
    let own = read(Path::new(TRACER).join("Cargo.toml"));
    assert!(
        own.trim_end().ends_with(Vec::from_iter(lints).join("\n").trim_end()),
        "the tracer has other lints than the workspace"
    );
}

#[test]
fn the_tracer_has_four_uses_of_unsafe_code_and_explains_them() {
    let mut uses = Vec::new();
    for path in files("rs").into_iter().filter(|path| path.starts_with(TRACER)) {
        let (text, name) = (read(&path), path.file_name().unwrap().display());
        assert_eq!(text.matches("unsafe_code").count(), text.matches("// SAFETY: ").count(), "{name}");
        let found = ["unsafe ", "unsafe(", "asm!"].into_iter().flat_map(|word| text.matches(word));
        uses.extend(found.map(|word| format!("{name}: {}", word.trim())));
    }
    uses.sort();
    assert_eq!(uses, ["aarch64.rs: unsafe", "thread.rs: unsafe", "vdso.rs: asm!", "vdso.rs: unsafe"]);
}

#[test]
fn records_and_pages_know_no_network_and_no_async() {
    for path in files("rs")
        .into_iter()
        .filter(|path| path.starts_with("reports/src") || path.starts_with("reports/record/src"))
    {
        let text = read(&path);
        for word in ["tokio", "async fn", "std::net", "tonic::"] {
            assert!(!text.contains(word), "{} mentions {word}", path.display());
        }
    }
}

/// The macros of the standard library panic on a closed or full stream, and nothing else keeps a store's text from the terminal.
#[test]
fn programs_print_through_edges() {
    for path in files("rs") {
        let name = path.to_str().unwrap();
        let is_test = name.contains("test") || name.contains("differential");
        if !name.contains("/src/") || name.starts_with("proto/") || is_test {
            continue;
        }
        let code: String = without_tests(&read(&path)).split_whitespace().collect();
        let code = code.replace("std::", "");
        for way in ["print!(", "println!(", "writeln!(io::stderr()", "io::stderr().write"] {
            assert!(!code.contains(way), "{name} has {way}: use `edges::say!` or `edges::streams::print`");
        }
    }
}

/// The crates that Cargo builds with these options, each with its version and its features.
fn crates(options: &[&str]) -> BTreeSet<String> {
    let tree = Command::new(env!("CARGO"))
        .args(["tree", "--offline", "--locked", "--prefix=none", "--format={p} {f}"])
        .args(options)
        .current_dir(root())
        .output()
        .unwrap();
    assert!(tree.status.success(), "{}", String::from_utf8_lossy(&tree.stderr));
    let tree = String::from_utf8(tree.stdout).unwrap();
    tree.lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
}

/// It is the one library for strangers, who build all that it needs.
#[test]
fn the_checker_builds_at_most_33_crates() {
    let crates = crates(&["--package=checker", "--edges=normal,build"]);
    assert!((2..=33).contains(&crates.len()), "{} crates: {crates:?}", crates.len());
}

/// A crate that gets further features from the tests is compiled again, and with it everything above it.
#[test]
fn tests_compile_no_library_again() {
    let of_tests = crates(&["--edges=normal,build,dev"]);
    let mut again = crates(&["--edges=normal,build"]);
    again.retain(|name| !of_tests.contains(name) && !name.starts_with("testkit "));
    assert!(again.is_empty(), "{again:?}: turn on in chaos/Cargo.toml what the tests turn on");
}

/// A source file without comments and without the tests at its end.
fn without_tests(text: &str) -> String {
    let mut code = String::new();
    let mut lines = text.lines().peekable();
    while let Some(line) = lines.next() {
        if line.starts_with("#[cfg(test)]")
            && lines.peek().is_some_and(|next| next.starts_with("mod ") && next.ends_with('{'))
        {
            break;
        }
        code += line.split("//").next().unwrap();
        code.push('\n');
    }
    code
}

/// Whether a word is a date such as `2026-12-20`, or a hash such as that of a commit.
fn is_date_or_hash(word: &str) -> bool {
    let shape = word.replace(|c: char| c.is_ascii_digit(), "0");
    let is_hash = word.len() >= 7 && word.chars().all(|c| c.is_ascii_hexdigit());
    shape == "0000-00-00" || is_hash && shape.contains('0') && shape.contains(char::is_alphabetic)
}

/// A page says what holds now. What was measured, and what has changed, have a page each. Examples may show anything.
#[test]
fn no_page_is_a_diary() {
    let months = "January February March April May June July August September October November December";
    let mut found = Vec::new();
    for page in pages().filter(|page| !page.ends_with("results.md") && !page.ends_with("CHANGELOG.md")) {
        let text = read(&page);
        let prose = text.split("```").step_by(2).flat_map(str::split_whitespace);
        let prose = prose.filter(|word| !word.contains("https://"));
        let words =
            Vec::from_iter(prose.flat_map(|word| word.split(|c: char| !c.is_alphanumeric() && c != '-')));
        for (word, next) in words.iter().zip(words.iter().skip(1).chain([&""])) {
            let is_dated = months.split(' ').any(|month| month == *word) && next.parse::<u16>().is_ok();
            if is_dated || is_date_or_hash(word) || word.eq_ignore_ascii_case("unexplained") {
                found.push(format!("{}: {word} {next}", page.display()));
            }
        }
    }
    assert!(found.is_empty(), "move to results.md or the changelog: {found:#?}");
}
