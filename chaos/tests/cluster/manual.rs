//! The `console` blocks of the manual print what they show.
//!
//! The blocks of a page run in order, in one new directory that has copies of `chaos/records` and `chaos/examples`. A block that begins
//! with a comment that names a file is saved there. Each `$ ` line runs in a `bash` of its own, and goes on in the next line after a `\`.
//! Each line that is shown has to occur in the output, apart from what [`testkit::form_of`] removes. `…` stands for text that is left
//! out, and `[exit code 1]` ends the output of a command that fails.

use std::io::{Read, Seek};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::{env, fs};

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use testkit::{Block, form_of};

use crate::runs::text;

const PACKAGE: &str = env!("CARGO_MANIFEST_DIR");
/// No command takes so long, however busy the machine is. `timeout` then ends with exit code 124.
const TIME_MAX: &str = "5m";

/// Declares a test for each page, so that they run side by side.
macro_rules! pages {
    ($($test:ident: $page:literal,)+) => {
        const PAGES: &[&str] = &[$($page),+];

        $(#[test]
        fn $test() {
            follow($page);
        })+
    };
}

pages! {
    readme: "README.md",
    ci: "chaos/docs/ci.md",
    compare: "chaos/docs/compare.md",
    failures: "chaos/docs/failures.md",
    fault_models: "chaos/docs/fault-models.md",
    files: "chaos/docs/files.md",
    first_hour: "chaos/docs/first-hour.md",
    measure: "chaos/docs/measure.md",
    reports: "chaos/docs/reports.md",
    results: "chaos/docs/results.md",
    scenarios: "chaos/docs/scenarios.md",
    verdicts: "chaos/docs/verdicts.md",
}

#[test]
fn no_page_is_left_out() {
    let mut pages = vec!["README.md".to_owned()];
    for folder in [".github", "chaos/docs"] {
        let files = fs::read_dir(Path::new(PACKAGE).join("..").join(folder)).unwrap();
        pages.extend(files.map(|file| format!("{folder}/{}", file.unwrap().file_name().display())));
    }
    pages.retain(|page| page.ends_with(".md") && !PAGES.contains(&page.as_str()));
    pages.retain(|page| blocks(page).iter().any(|block| block.language == "console"));
    assert!(pages.is_empty(), "add to `pages!` in {}: {pages:?}", file!());
}

fn blocks(page: &str) -> Vec<Block> {
    Block::all_of(&fs::read_to_string(Path::new(PACKAGE).join("..").join(page)).unwrap())
}

/// Does what a page tells its reader, and panics with all that differs.
fn follow(page: &str) {
    let scratch = tempfile::tempdir().unwrap();
    let folder = scratch.path();
    // Not links: a command may write beside what it reads.
    fs::create_dir(folder.join("chaos")).unwrap();
    let mut copy = Command::new("cp");
    copy.args(["-RL", "records", "examples"]).arg(folder.join("chaos")).current_dir(PACKAGE);
    assert!(copy.status().unwrap().success());

    let (blocks, mut failures) = (blocks(page), Vec::new());
    assert!(blocks.iter().any(|block| block.language == "console"), "{page} has no example");
    for block in blocks {
        if block.language != "console" {
            block.save_if_named(folder).unwrap();
            continue;
        }
        for example in examples(&block.text) {
            failures.extend(example.failure(folder).map(|wrong| format!("{page}: {wrong}")));
        }
    }
    assert!(failures.is_empty(), "\n{}", failures.join("\n"));
}

/// A command, and what a page shows of its output.
struct Example<'a> {
    command: String,
    shown: Vec<&'a str>,
    code: i32,
}

fn examples(block: &str) -> Vec<Example<'_>> {
    let mut examples = Vec::new();
    for line in block.lines() {
        if let Some(command) = line.strip_prefix("$ ") {
            examples.push(Example { command: command.to_owned(), shown: Vec::new(), code: 0 });
            continue;
        }
        let Some(example) = examples.last_mut() else { panic!("`{line}` follows no command") };
        if example.command.ends_with('\\') {
            example.command.extend(["\n", line]);
        } else if let Some(code) = line.strip_prefix("[exit code ") {
            example.code = code.trim_end_matches(']').parse().expect(line);
        } else {
            example.shown.push(line);
        }
    }
    examples
}

impl Example<'_> {
    /// Runs the command, and says what differs from the page.
    fn failure(&self, folder: &Path) -> Option<String> {
        let (code, printed) = run(&self.command, folder);
        let form = form_of(&printed);
        let is_missing = |line: &&&str| !line.split('…').all(|part| form.contains(&form_of(part)));
        let missing = self.shown.iter().filter(is_missing);
        let mut wrong = Vec::from_iter(missing.map(|line| format!("missing: {line}")));
        if code != Some(self.code) {
            wrong.push(format!("exit code: {code:?}, but the page shows {}", self.code));
        }
        (!wrong.is_empty()).then(|| format!("$ {}\n{}\noutput:\n{printed}", self.command, wrong.join("\n")))
    }
}

/// The exit code of a command, and its standard output and standard error as one text.
fn run(command: &str, folder: &Path) -> (Option<i32>, String) {
    let programs = Path::new(env!("CARGO_BIN_EXE_chaos")).parent().unwrap();
    for program in ["loadgen", "reports", "server"] {
        assert!(programs.join(program).is_file(), "there is no {program} beside chaos; run `cargo build`");
    }
    // A pipe would stay open as long as any process that the command has left behind.
    let mut output = tempfile::tempfile().unwrap();
    let mut child = Command::new("timeout")
        .args(["--kill-after=30s", TIME_MAX, "bash", "-c", command])
        .current_dir(folder)
        .env("PATH", format!("{}:{}", programs.display(), env::var("PATH").unwrap()))
        // The results of a test do not belong in the summary of the CI job.
        .env_remove("GITHUB_STEP_SUMMARY")
        .stdin(Stdio::null())
        .stdout(output.try_clone().unwrap())
        .stderr(output.try_clone().unwrap())
        .process_group(0)
        .spawn()
        .unwrap();
    let status = child.wait().unwrap();
    // This fails if the command has left nothing behind.
    let _ = killpg(Pid::from_raw(child.id() as i32), Signal::SIGKILL);
    let mut printed = Vec::new();
    output.rewind().unwrap();
    output.read_to_end(&mut printed).unwrap();
    (status.code(), text(&printed))
}
