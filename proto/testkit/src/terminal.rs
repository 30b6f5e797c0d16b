//! A shell script on a terminal of its own, which `script` of util-linux provides.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use crate::eventually;

/// A terminal of 80 columns, on which `bash` runs a script. Dropping it closes the terminal, as a logout does.
#[derive(Debug)]
pub struct Terminal {
    script: Child,
    screen: PathBuf,
    /// How much of the screen's text [`Terminal::wait_for`] has passed.
    seen: usize,
}

impl Terminal {
    /// Runs `script` in `folder`, with `words` as `"$@"`. The script has job control only after `set -m`.
    pub fn start(folder: &Path, script: &str, words: &[&str]) -> io::Result<Terminal> {
        let quoted = |word: &&str| format!("'{}'", word.replace('\'', r"'\''"));
        // Tests that run under `nohup` would pass on their ignored SIGHUP.
        let shell = ["env", "--default-signal=HUP", "bash", "-c", script, "bash"];
        let line: Vec<String> = shell.iter().chain(words).map(quoted).collect();
        let line = format!("stty rows 24 cols 80; exec {}", line.join(" "));
        let screen = folder.join("screen");
        let script = Command::new("script")
            .args(["--quiet", "--flush", "--return", "--command", &line, "/dev/null"])
            .current_dir(folder)
            .envs([("SHELL", "/bin/sh"), ("TERM", "xterm")])
            .env_remove("CI")
            .env_remove("GITHUB_STEP_SUMMARY")
            .stdin(Stdio::piped())
            .stdout(File::create(&screen)?)
            .spawn()?;
        Ok(Terminal { script, screen, seen: 0 })
    }

    /// Everything that was written to the terminal.
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&fs::read(&self.screen).unwrap_or_default()).into_owned()
    }

    /// Waits until `wanted` is written, after what was waited for before.
    #[track_caller]
    pub fn wait_for(&mut self, wanted: &str) {
        self.seen += eventually(&format!("{wanted:?} on the terminal"), || {
            let new = self.text().split_off(self.seen);
            new.find(wanted).map(|at| at + wanted.len()).ok_or(new)
        });
    }

    /// Types on the terminal.
    pub fn press(&mut self, keys: &str) -> io::Result<()> {
        let input = self.script.stdin.as_mut().expect("it is piped");
        input.write_all(keys.as_bytes())
    }

    /// Waits for the end of the script, and returns its exit code.
    #[track_caller]
    pub fn exit_code(&mut self) -> Option<i32> {
        eventually("the script on the terminal to end", || match self.script.try_wait() {
            Ok(Some(status)) => Ok(status.code()),
            _ => Err(self.text()),
        })
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        let _ = self.script.kill();
        let _ = self.script.wait();
    }
}
