//! Tests that start a program and read its words, in the format of Cram.
//!
//! ```text
//! A line that is not indented says what the commands show.
//!
//!   $ cat >a.yaml <<END
//!   > durration: 5s
//!   > END
//!   $ chaos validate a.yaml
//!   error[scenario]: unknown field `durration`[..]
//!   ...
//!   [2]
//! ```
//!
//! Each command runs in a `bash` of its own, and all of a file in one new directory, which the output calls `[DIR]`. `$PACKAGE` is the
//! directory of the package. Standard output and standard error are one text. An exit code other than 0 follows it in brackets.
//! `[..]` stands for any text within a line, and `...` for any lines; `UPDATE_GOLDEN=1` keeps both where they still fit.
//! Commands can call the functions of `transcript.sh`, and those of the package's `tests/functions.sh`.

use std::path::Path;
use std::process::{Command, Stdio};
use std::{env, fs};

use snapbox::filter::NormalizeToExpected;

use crate::golden;

const INDENT: &str = "  ";

/// Declares a test for each `NAME.t` in `tests/transcripts`, and one that no file is left out. `PATH` begins with the folder of the program.
///
/// After `with` comes a function that prepares each test. It returns what has to stay alive, and variables, which the output shows by name.
#[macro_export]
macro_rules! transcripts {
    ($program:literal: $($name:ident),+ $(,)?) => {
        fn nothing() -> ((), [(&'static str, String); 0]) {
            ((), [])
        }
        $crate::transcripts!($program with nothing: $($name),+);
    };
    ($program:literal with $prepare:ident: $($name:ident),+ $(,)?) => {
        $(#[test]
        fn $name() {
            let (_alive, variables) = $prepare();
            let program = env!(concat!("CARGO_BIN_EXE_", $program));
            $crate::transcript(env!("CARGO_MANIFEST_DIR"), program, stringify!($name), &variables);
        })+

        #[test]
        fn every_transcript_is_a_test() {
            let files = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/transcripts")).unwrap();
            assert_eq!(files.count(), [$(stringify!($name)),+].len());
        }
    };
}

/// Runs the commands of a transcript, and asserts that they print what it shows. [`transcripts!`] calls it.
pub fn transcript(package: &str, program: &str, name: &str, variables: &[(&str, String)]) {
    let file = Path::new(package).join("tests/transcripts").join(name).with_extension("t");
    let text = fs::read_to_string(&file).expect("the transcript can be read");
    let scratch = tempfile::tempdir().expect("there is a place for temporary files");
    let shell = Shell { package, program: Path::new(program), directory: scratch.path(), variables };
    let (mut lines, mut written) = (text.split_inclusive('\n').peekable(), String::new());
    while let Some(line) = lines.next() {
        written += line;
        let Some(first) = line.strip_prefix("  $ ") else {
            assert!(!line.starts_with(INDENT), "{}: `{line}` follows no command", file.display());
            continue;
        };
        let mut script = first.to_owned();
        while let Some(line) = lines.next_if(|line| line.starts_with("  > ") || *line == "  >\n") {
            written += line;
            script += line.strip_prefix("  > ").unwrap_or("\n");
        }
        let is_output = |line: &&str| *line == "\n" || line.starts_with(INDENT) && !line.starts_with("  $ ");
        let mut shown = String::new();
        while let Some(line) = lines.next_if(is_output) {
            shown += line.strip_prefix(INDENT).unwrap_or(line);
        }
        for line in shell.run(&script, shown.trim_end()).lines() {
            written += &(format!("{INDENT}{line}").trim_end().to_owned() + "\n");
        }
        written += &"\n".repeat(shown.lines().rev().take_while(|line| line.is_empty()).count());
    }
    golden(file, &written);
}

struct Shell<'a> {
    package: &'a str,
    program: &'a Path,
    directory: &'a Path,
    variables: &'a [(&'a str, String)],
}

impl Shell<'_> {
    /// What a script prints, with the wildcards of `shown` where they fit, and then its exit code, which no wildcard stands for.
    fn run(&self, script: &str, shown: &str) -> String {
        let programs = self.program.parent().expect("a program lies in a folder");
        let output = Command::new("bash")
            .args(["-o", "pipefail", "-c", &format!("exec 2>&1; {script}")])
            .current_dir(self.directory)
            .env("PATH", format!("{}:{}", programs.display(), env::var("PATH").unwrap_or_default()))
            .envs([("PACKAGE", self.package), ("LC_ALL", "C.UTF-8"), ("COLUMNS", "100")])
            .env("BASH_ENV", concat!(env!("CARGO_MANIFEST_DIR"), "/src/transcript.sh"))
            .envs(self.variables.iter().cloned())
            // The results of a test do not belong in the summary of the CI job.
            .env_remove("GITHUB_STEP_SUMMARY")
            .stdin(Stdio::null())
            .output()
            .expect("bash starts");
        let mut printed = String::from_utf8_lossy(&output.stdout)
            .replace(&*self.directory.to_string_lossy(), "[DIR]")
            .replace(self.package, "$PACKAGE");
        for (name, value) in self.variables {
            printed = printed.replace(value, &format!("${name}"));
        }
        let is_code =
            |line: &&str| line.starts_with('[') && line.trim_matches(['[', ']']).parse::<u8>().is_ok();
        let shown = shown
            .lines()
            .next_back()
            .filter(is_code)
            .map_or(shown, |code| &shown[..shown.len() - code.len()]);
        let tidy =
            |text: &str| String::from_iter(text.trim_end().lines().flat_map(|line| [line.trim_end(), "\n"]));
        let fitted =
            NormalizeToExpected::new().redact().normalize(tidy(&printed).into(), &tidy(shown).into());
        match output.status.code().expect("no signal has ended the command") {
            0 => fitted.to_string(),
            code => format!("{fitted}[{code}]\n"),
        }
    }
}
