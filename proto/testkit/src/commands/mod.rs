//! Tries every command and flag of a program with broken streams, special files, endless input, ambiguous units and passwords, and
//! in the background of a terminal. Every command that a manual shows has to parse.
//!
//! Commands and flags are found in the program's `--help`, and the name of a value says what it is: `FILE`, `DIR`, `DURATION`, `BYTES`.
//! So a new flag is covered automatically, and a new command fails the test until it has an example.

mod manuals;
mod tree;
mod trial;

use std::cell::{Cell, RefCell};
use std::collections::HashSet;
use std::fs;
use std::io;
use std::os::unix::fs::{FileTypeExt, symlink};
use std::path::Path;
use std::process::Command;

use tree::{Node, Value};
use trial::Stream::{Closed, Full, Kept};
use trial::{Ended, Trial};

use crate::Terminal;

const USAGE: Option<i32> = Some(2);
const ENVIRONMENT: Option<i32> = Some(5);
const ERROR_BYTES_MAX: usize = 10_000;
/// A path that cannot exist: nothing can be created below a regular file, not even by root.
const IMPOSSIBLE: &str = "../plain/below";
/// A login whose password has a comma, at which parsers of lists split it.
const LOGIN: &str = "app:SeCrEt,SeCrEt@127.0.0.1:0";
/// Runs a command in the background with SIGHUP ignored, and keeps sending it that. `wait` also returns if the job is stopped.
const UNATTENDED: &str = r#"trap '' HUP; set -m; "$@" & job=$!
    while kill -HUP $job; do sleep 0.01; done 2>/dev/null &
    wait $job; code=$?; kill -KILL $job 2>/dev/null; exit $code"#;

/// A program, and how to call its commands.
#[derive(Debug)]
pub struct Commands<'a> {
    /// The path of the program.
    pub program: &'a str,
    /// Each run gets a new directory in this one, so examples name its files as `../NAME`.
    pub folder: &'a Path,
    /// Arguments with which a command ends soon, and always with the same exit code.
    pub examples: &'a [&'a str],
    /// Valid arguments that would take long. They are only run with a value that has to be refused.
    pub slow_examples: &'a [&'a str],
    /// The values named `FILE` that are written, such as `export --out`. All others are read.
    pub outputs: &'a [&'a str],
    /// The directories that need not exist.
    pub optional_directories: &'a [&'a str],
}

impl Commands<'_> {
    /// Runs all checks, and panics with a list of the failures.
    pub fn check(&self) {
        let mut nodes = tree::walk(self.program, Vec::new());
        // A command that the help leaves out is known by its example.
        for example in self.examples.iter().chain(self.slow_examples) {
            let words = Vec::from_iter(example.split(' ').take(1).map(str::to_owned));
            let is_command = !nodes[0].is_leaf && example.starts_with(char::is_alphabetic);
            if is_command && nodes.iter().all(|node| node.words != words) {
                nodes.extend(tree::walk(self.program, words));
            }
        }
        let check = Check {
            commands: self,
            nodes: &nodes,
            trials: Cell::new(0),
            parsed: RefCell::default(),
            wrong: RefCell::default(),
        };
        let checked = fs::write(self.folder.join("plain"), "").and_then(|()| check.version());
        let checked = checked.and_then(|()| nodes.iter().try_for_each(|node| check.command(node)));
        let checked = checked.and_then(|()| check.manuals());
        checked.expect("the test can use its directory");
        let named = nodes.iter().flat_map(|node| node.values.iter().map(move |value| name_of(node, value)));
        let named: Vec<String> = named.collect();
        for name in self.outputs.iter().chain(self.optional_directories) {
            assert!(named.iter().any(|known| known == name), "{name} is not among {named:?}");
        }
        let wrong = check.wrong.into_inner();
        assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    }
}

struct Check<'a> {
    commands: &'a Commands<'a>,
    nodes: &'a [Node],
    trials: Cell<u32>,
    /// Commands that share a flag share its parser, so it is tried once.
    parsed: RefCell<HashSet<Value>>,
    wrong: RefCell<Vec<String>>,
}

impl Check<'_> {
    /// `--version` prints the name, the version and a commit of this checkout, or `unknown` if there is no checkout.
    fn version(&self) -> io::Result<()> {
        let words = ["--version".to_owned()];
        let ended = self.run(&words)?;
        let name = Path::new(self.commands.program).file_name().unwrap_or_default();
        let start = format!("{} {} (commit ", name.display(), env!("CARGO_PKG_VERSION"));
        let printed = String::from_utf8_lossy(&ended.stdout);
        let commit = printed.strip_prefix(&start).and_then(|rest| rest.strip_suffix(")\n"));
        let exists = |commit: &str| {
            let mut git = Command::new("git");
            git.args(["-C", env!("CARGO_MANIFEST_DIR"), "cat-file", "commit", commit]);
            git.output().is_ok_and(|output| output.status.success())
        };
        let is_right = commit.is_some_and(|commit| match commit {
            "unknown" => !exists("HEAD"),
            _ => exists(commit.trim_end_matches("-modified")),
        });
        let expected = format!("`{start}HASH)` instead of {printed:?}");
        self.expect(is_right && ended.code == Some(0), &words, &expected, &ended);
        Ok(())
    }

    /// With `--help` behind them, the flags and values of a command are parsed, and nothing else happens. The files that it reads even
    /// then have to be in the test's directory.
    fn manuals(&self) -> io::Result<()> {
        let name = Path::new(self.commands.program).file_name().unwrap_or_default();
        let commands = manuals::commands_of(&name.to_string_lossy(), self.commands.folder)?;
        assert!(!commands.is_empty(), "no manual shows a command of {name:?}");
        for words in commands {
            let mut command = Command::new(self.commands.program);
            command.args(&words).arg("--help");
            let output = command.current_dir(self.commands.folder).output()?;
            if !output.status.success() {
                let error = String::from_utf8_lossy(&output.stderr);
                (self.wrong.borrow_mut()).push(format!("a manual shows {words:?}: {error}"));
            }
        }
        Ok(())
    }

    fn command(&self, node: &Node) -> io::Result<()> {
        let quick = self.example(node, self.commands.examples);
        let slow = self.example(node, self.commands.slow_examples);
        assert!(!node.is_leaf || quick.is_some() || slow.is_some(), "{:?} needs an example", node.words);
        for last in ["--help", "--no-such-flag"] {
            self.broken_streams(&[&node.words[..], &[last.to_owned()]].concat())?;
        }
        self.hides_password(&[&node.words[..], &[LOGIN.to_owned(), "--help".to_owned()]].concat())?;
        if let Some(example) = &quick {
            let usual = self.broken_streams(example)?;
            self.unattended(example, usual)?;
        }
        for value in &node.values {
            if self.parsed.borrow_mut().insert(value.clone()) {
                self.parsing(node, value)?;
            }
            let Some(example) = slow.as_ref().or(quick.as_ref()) else {
                continue;
            };
            let with = |given: &str| with_value(example, node, value.flag.as_deref(), given);
            let name = name_of(node, value);
            match value.name.as_str() {
                "FILE" if self.commands.outputs.contains(&name.as_str()) => {
                    self.refused_at_once(&with(IMPOSSIBLE), "plain")?;
                    if slow.is_none() {
                        self.special_files(&with)?;
                    }
                }
                "FILE" => self.endless_input(node, with("/dev/stdin"))?,
                "DIR" | "FOLDER" if !self.commands.optional_directories.contains(&name.as_str()) => {
                    for (given, said) in [(IMPOSSIBLE, "plain"), ("-", "`-`"), ("~/new", "`~`")] {
                        self.refused_at_once(&with(given), said)?;
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Checks that broken streams do not change the exit code, unless a successful command has lost its output. Returns the usual code.
    fn broken_streams(&self, words: &[String]) -> io::Result<Option<i32>> {
        let usual = self.run(words)?;
        self.expect(usual.code.is_some_and(|code| code != 101), words, "to end", &usual);
        let is_lost = usual.code == Some(0) && !usual.stdout.is_empty();
        let lost = if is_lost { ENVIRONMENT } else { usual.code };
        for (streams, code) in
            [([Closed, Closed], usual.code), ([Kept, Full], usual.code), ([Full, Kept], lost)]
        {
            let ended = self.trial(words)?.run(streams)?;
            let is_told = streams[0] != Full || !is_lost || ended.stderr.contains("No space left");
            self.expect(ended.code == code && is_told, words, &format!("{code:?} with {streams:?}"), &ended);
        }
        Ok(usual.code)
    }

    /// Checks that `&`, `timeout` and `nohup` do not change the exit code.
    fn unattended(&self, words: &[String], usual: Option<i32>) -> io::Result<()> {
        let line = words.iter().map(String::as_str);
        let line: Vec<&str> = [self.commands.program].into_iter().chain(line).collect();
        let mut terminal = Terminal::start(&self.trial(words)?.folder, UNATTENDED, &line)?;
        let ended = Ended {
            code: terminal.exit_code(),
            stdout: Vec::new(),
            stderr: terminal.text(),
            has_read_all: false,
            files: 0,
        };
        let expected = format!("{usual:?} in the background of a terminal, with signals ignored");
        self.expect(ended.code == usual, words, &expected, &ended);
        Ok(())
    }

    /// With `--help` at the end, values are parsed, and nothing else happens.
    fn parsing(&self, node: &Node, value: &Value) -> io::Result<()> {
        let Some(flag) = &value.flag else {
            return Ok(());
        };
        let with =
            |given: &str| [&node.words[..], &[flag.clone(), given.to_owned(), "--help".to_owned()]].concat();
        let words = with(&format!("\u{1b}[2J\u{202e}{}", "y".repeat(2 * ERROR_BYTES_MAX)));
        let ended = self.run(&words)?;
        let is_brief = ended.stderr.len() < ERROR_BYTES_MAX && !ended.stderr.contains(['\u{1b}', '\u{202e}']);
        self.expect(is_brief && [Some(0), USAGE].contains(&ended.code), &words, "a short error", &ended);
        self.hides_password(&with(LOGIN))?;
        let units: &[(&str, Option<&str>)] = match value.name.as_str() {
            "DURATION" | "TIME" => &[("1s500ms", None), ("1M", Some("ambiguous")), ("30", Some("no unit"))],
            "BYTES" | "SIZE" => &[("64KiB", None), ("1kB", Some("ambiguous")), ("1Mb", Some("ambiguous"))],
            _ => &[],
        };
        for (given, refusal) in units {
            let words = with(given);
            let ended = self.run(&words)?;
            let is_right = match refusal {
                Some(refusal) => ended.code == USAGE && ended.stderr.contains(refusal),
                None => ended.code == Some(0),
            };
            self.expect(is_right, &words, refusal.unwrap_or("to be accepted"), &ended);
        }
        Ok(())
    }

    fn hides_password(&self, words: &[String]) -> io::Result<()> {
        let ended = self.run(words)?;
        self.expect(!ended.stderr.contains("SeCrEt"), words, "no password", &ended);
        Ok(())
    }

    fn refused_at_once(&self, words: &[String], said: &str) -> io::Result<()> {
        let ended = self.run(words)?;
        let has_done_nothing = ended.stdout.is_empty() && ended.files == 0;
        let is_refused = [USAGE, ENVIRONMENT].contains(&ended.code) && ended.stderr.contains(said);
        self.expect(is_refused && has_done_nothing, words, "a refusal before anything starts", &ended);
        Ok(())
    }

    fn endless_input(&self, node: &Node, mut words: Vec<String>) -> io::Result<()> {
        let mut ended = self.run(&words)?;
        // A certificate needs its key.
        if let Some((_, missing)) = ended.stderr.split_once("required arguments were not provided") {
            for flag in missing.lines().filter_map(|line| line.strip_prefix("  ")?.strip_suffix(" <FILE>")) {
                words = with_value(&words, node, Some(flag), "/dev/stdin");
            }
            ended = self.run(&words)?;
        }
        let is_refused = [USAGE, ENVIRONMENT].contains(&ended.code) && ended.stderr.len() < ERROR_BYTES_MAX;
        self.expect(
            is_refused && !ended.has_read_all,
            &words,
            "a limit, or to be listed as an output",
            &ended,
        );
        Ok(())
    }

    fn special_files(&self, with: &dyn Fn(&str) -> Vec<String>) -> io::Result<()> {
        let words = with("link");
        let trial = self.trial(&words)?;
        let link = trial.folder.join("link");
        symlink("file", &link)?;
        let usual = trial.run([Kept, Kept])?;
        let content = fs::read(&link).unwrap_or_default();
        self.expect(link.is_symlink() && !content.is_empty(), &words, "to follow the link", &usual);
        // Times and names within a document differ from run to run.
        let ends =
            |text: &[u8]| (text.first_chunk::<4>().copied(), text.last_chunk::<4>().copied(), lines(text));

        for given in ["-", "/dev/fd/1"] {
            let words = with(given);
            let ended = self.run(&words)?;
            let is_right = ended.code == usual.code && ends(&ended.stdout) == ends(&content);
            self.expect(is_right, &words, "nothing but the file on standard output", &ended);
        }

        let words = with("pipe");
        let trial = self.trial(&words)?;
        let pipe = trial.folder.join("pipe");
        assert!(Command::new("mkfifo").arg(&pipe).status()?.success());
        let copy = trial.folder.with_extension("copy");
        let mut reader = Command::new("timeout");
        let mut reader = reader.args(["60", "cat"]).arg(&pipe).stdout(fs::File::create(&copy)?).spawn()?;
        let ended = trial.run([Kept, Kept])?;
        // If the program never opened the pipe, the reader still waits for a writer.
        drop(fs::File::options().read(true).write(true).open(&pipe)?);
        reader.wait()?;
        let is_right = fs::metadata(&pipe)?.file_type().is_fifo() && ends(&fs::read(copy)?) == ends(&content);
        self.expect(is_right && ended.code == usual.code, &words, "the file once in the pipe", &ended);

        // A program that replaces a pipe would do that to the devices of this machine.
        if !is_right {
            return Ok(());
        }
        let lost = if usual.code == Some(0) { ENVIRONMENT } else { usual.code };
        for (device, code) in [("/dev/null", usual.code), ("/dev/full", lost)] {
            let words = with(device);
            let ended = self.run(&words)?;
            self.expect(ended.code == code, &words, &format!("{code:?}"), &ended);
        }
        Ok(())
    }

    /// The words of the example for exactly this command, not for a subcommand.
    fn example(&self, node: &Node, examples: &[&str]) -> Option<Vec<String>> {
        let mut examples = examples.iter().map(|line| line.split(' ').map(str::to_owned).collect::<Vec<_>>());
        examples.find(|words| {
            let fitting = self.nodes.iter().filter(|other| words.starts_with(&other.words));
            fitting.max_by_key(|other| other.words.len()).is_some_and(|best| best.words == node.words)
        })
    }

    fn trial(&self, words: &[String]) -> io::Result<Trial> {
        self.trials.set(self.trials.get() + 1);
        let folder = self.commands.folder.join(format!("trial-{}", self.trials.get()));
        fs::create_dir(&folder)?;
        let mut command = Command::new(self.commands.program);
        command.args(words);
        Ok(Trial { folder, command })
    }

    fn run(&self, words: &[String]) -> io::Result<Ended> {
        self.trial(words)?.run([Kept, Kept])
    }

    fn expect(&self, is_right: bool, words: &[String], expected: &str, ended: &Ended) {
        if !is_right {
            let (line, Ended { code, stderr, files, .. }) = (words.join(" "), ended);
            let wrong = format!(
                "`{line:.200}`: expected {expected}; got {code:?}, {files} files, and: {stderr:.400}"
            );
            self.wrong.borrow_mut().push(wrong);
        }
    }
}

/// The number of lines of a text; `None` for anything else.
fn lines(content: &[u8]) -> Option<usize> {
    str::from_utf8(content).ok().map(|text| text.lines().count())
}

/// The name of a value, such as `export --out`, or only the command for its last argument.
fn name_of(node: &Node, value: &Value) -> String {
    let words: Vec<String> = node.words.iter().chain(&value.flag).cloned().collect();
    words.join(" ")
}

/// An example with another value for a flag, or for its last argument.
fn with_value(example: &[String], node: &Node, flag: Option<&str>, given: &str) -> Vec<String> {
    let mut words = example.to_vec();
    let Some(flag) = flag else {
        words.pop();
        words.push(given.to_owned());
        return words;
    };
    match words.iter().position(|word| word == flag) {
        Some(at) => words[at + 1] = given.to_owned(),
        None => {
            words.insert(node.words.len(), given.to_owned());
            words.insert(node.words.len(), flag.to_owned());
        }
    }
    words
}
