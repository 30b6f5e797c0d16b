//! A function of a test as a program that other processes can start.

use std::env;
use std::process::{self, Command};
use std::thread;

/// Marks a process of the program. Its value is the arguments, one in each line.
const ARGUMENTS: &str = "WHITEWATER_TEST_ARGUMENTS";

/// A program that needs no build: it is the calling test again, in a process of its own.
#[derive(Debug)]
pub struct Program {
    /// The test executable, and the arguments that select the test.
    words: Vec<String>,
}

impl Program {
    /// Makes `main` a program. Call it on the thread of the test, before anything that has an effect: a process of the program runs
    /// the test up to here, then runs `main` with its arguments, and exits.
    ///
    /// The test harness has written to the standard output of that process before. An argument cannot contain a line break.
    pub fn new(main: fn(&[&str])) -> Program {
        if let Ok(arguments) = env::var(ARGUMENTS) {
            // On another thread, because that of the test may be inside an asynchronous runtime.
            let ended = thread::spawn(move || main(&arguments.lines().collect::<Vec<_>>())).join();
            process::exit(i32::from(ended.is_err()));
        }
        let executable = env::current_exe().expect("the test executable has a path");
        let thread = thread::current();
        let test = thread.name().expect("the harness names a thread after its test");
        let executable = executable.to_str().expect("the path of the tests is UTF-8");
        let words = [executable, "--exact", test, "--include-ignored", "--nocapture"];
        Program {
            words: words.map(str::to_owned).into(),
        }
    }

    /// The command that starts it with these arguments.
    pub fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(&self.words[0]);
        command.args(&self.words[1..]);
        command.env(ARGUMENTS, arguments.join("\n"));
        command
    }

    /// A command for `sh` that replaces the shell with the program. `arguments` is shell syntax, such as `"$@"`.
    pub fn exec(&self, arguments: &str) -> String {
        let quoted = |word: &String| format!("'{}'", word.replace('\'', r"'\''"));
        let words: Vec<String> = self.words.iter().map(quoted).collect();
        let words = words.join(" ");
        format!(r#"exec env {ARGUMENTS}="$(printf '%s\n' {arguments})" {words}"#)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn a_program_gets_its_arguments_directly_and_through_a_shell() {
        let program = Program::new(|arguments| eprint!("{arguments:?}"));
        let mut shell = Command::new("sh");
        shell.args(["-c", &program.exec(r#""$@""#), "sh", "a b", "it's"]);
        for mut command in [program.command(&["a b", "it's"]), shell] {
            let output = command.output().unwrap();
            assert!(output.status.success(), "{output:?}");
            assert_eq!(String::from_utf8_lossy(&output.stderr), r#"["a b", "it's"]"#);
        }
    }

    #[test]
    fn a_program_that_panics_fails() {
        let program = Program::new(|_| panic!("on purpose"));
        assert_eq!(program.command(&[]).output().unwrap().status.code(), Some(1));
    }
}
