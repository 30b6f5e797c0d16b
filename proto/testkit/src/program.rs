//! A function of a test as a program that other processes can start.

use std::env;
use std::process::{self, Command};
use std::thread;

/// Marks a process of the program.
const MARKER: &str = "WHITEWATER_TEST_PROGRAM";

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
    /// The test harness has written to the standard output of that process before.
    pub fn new(main: fn(&[&str])) -> Program {
        if env::var_os(MARKER).is_some() {
            let arguments: Vec<String> = env::args().skip_while(|word| word != "--").skip(1).collect();
            // On another thread, because the test's thread may be inside an asynchronous runtime.
            let ended =
                thread::spawn(move || main(&arguments.iter().map(String::as_str).collect::<Vec<_>>())).join();
            process::exit(i32::from(ended.is_err()));
        }
        let executable = env::current_exe().expect("the test executable has a path");
        let thread = thread::current();
        let test = thread.name().expect("the harness names a thread after its test");
        let executable = executable.to_str().expect("the path of the tests is UTF-8");
        // The harness takes the arguments after `--` for the names of further tests, and finds none.
        let words = [executable, "--exact", test, "--include-ignored", "--nocapture", "--"];
        Program { words: words.map(str::to_owned).into() }
    }

    /// The command that starts the program with these arguments.
    pub fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(&self.words[0]);
        command.args(&self.words[1..]).args(arguments).env(MARKER, "1");
        command
    }

    /// A command for `sh` that replaces the shell with the program. `arguments` is shell syntax, such as `"$@"`.
    pub fn exec(&self, arguments: &str) -> String {
        let quoted = |word: &String| format!("'{}'", word.replace('\'', r"'\''"));
        let words: Vec<String> = self.words.iter().map(quoted).collect();
        let words = words.join(" ");
        format!("exec env {MARKER}=1 {words} {arguments}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_gets_its_arguments_directly_and_through_a_shell() {
        let program = Program::new(|arguments| eprint!("{arguments:?}"));
        let mut shell = Command::new("sh");
        shell.args(["-c", &program.exec(r#""$@""#), "sh", "--a b", "it's"]);
        for mut command in [program.command(&["--a b", "it's"]), shell] {
            let output = command.output().unwrap();
            assert!(output.status.success(), "{output:?}");
            assert_eq!(String::from_utf8_lossy(&output.stderr), r#"["--a b", "it's"]"#);
        }
    }

    #[test]
    fn a_program_that_panics_fails() {
        let program = Program::new(|_| panic!("on purpose"));
        assert_eq!(program.command(&[]).output().unwrap().status.code(), Some(1));
    }
}
