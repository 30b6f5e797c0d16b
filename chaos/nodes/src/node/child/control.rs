//! The pipes to a node: it receives fault commands on standard input, and replies on standard output.
//!
//! Closing standard input ends the node (`--exit-with-stdin`), so the pipes stay open as long as the node should run.

use hosts::process::Child;
use server::faults::{Answer, Command};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::process::{ChildStdin, ChildStdout};

pub(super) struct Control {
    commands: ChildStdin,
    lines: Lines<BufReader<ChildStdout>>,
    /// The number of replies that have not arrived yet.
    pending: u32,
    latest: Option<Answer>,
}

impl Control {
    /// Takes the pipes of a process that was just started.
    pub(super) fn of(child: &mut Child) -> Option<Control> {
        let (commands, replies) = child.take_pipes()?;
        Some(Control { commands, lines: BufReader::new(replies).lines(), pending: 0, latest: None })
    }

    pub(super) async fn send(&mut self, command: Command) -> Result<(), String> {
        let text = serde_json::to_string(&command).expect("a command can be written as JSON");
        self.pending += 1;
        let written = self.commands.write_all(format!("{text}\n").as_bytes()).await;
        written.map_err(|error| format!("cannot write to its control pipe: {error}"))
    }

    /// Waits for the reply to the latest command, and discards earlier replies.
    pub(super) async fn response(&mut self) -> Result<Answer, String> {
        while let Some(answer) = self.next_response().await {
            self.pending = self.pending.saturating_sub(1);
            if self.pending == 0 {
                return answer;
            }
        }
        Err("ended before it replied".to_owned())
    }

    /// The last reply before the node ended.
    pub(super) async fn last_response(&mut self) -> Option<Answer> {
        while self.next_response().await.is_some() {}
        self.latest.clone()
    }

    /// The next reply; `None` once the pipe is closed.
    async fn next_response(&mut self) -> Option<Result<Answer, String>> {
        while let Ok(Some(line)) = self.lines.next_line().await {
            // Other output is meant for people.
            if line.starts_with('{') {
                let answer: Result<Answer, String> = serde_json::from_str(&line)
                    .unwrap_or_else(|error| Err(format!("{line:?} is not a valid reply: {error}")));
                self.latest = answer.as_ref().ok().cloned().or(self.latest.take());
                return Some(answer);
            }
        }
        None
    }
}
