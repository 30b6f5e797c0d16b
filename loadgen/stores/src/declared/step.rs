//! Commands of a store file that run to their end, such as `prepare` and `setup`.

use std::fmt;
use std::io;
use std::process::Command;
use std::time::Duration;

use edges::secrets::{mask_options, mask_setting, mask_settings};
use notation::template;
use storefile::Placeholders;
use storefile::model::Text;

use crate::target::{Log, StepOutput, run_to_end};

/// A command with its placeholders replaced. It is displayed as a shell would take it, with its place in the file.
#[derive(Debug)]
pub struct Step {
    /// The program and its arguments, to be shown: passwords and tokens are masked.
    pub words: Vec<String>,
    /// The command's place in the file, as `my-store.yaml:12`.
    pub place: String,
    pub(super) command: Command,
}

impl Step {
    /// Runs the command. Nothing that it has started is left afterwards, even if this future is dropped.
    pub async fn run(self, limit: Duration) -> io::Result<StepOutput> {
        run_to_end(self.command, limit).await
    }

    /// Runs the command, and demands the exit code 0. An error has the command, and the cause in its output.
    pub async fn succeed(self, limit: Duration) -> Result<StepOutput, String> {
        let shown = self.to_string();
        let ran = self.run(limit).await.map_err(|error| format!("cannot run {shown}: {error}"))?;
        let how = match ran.exit {
            Some(exit) if exit.is_success() => return Ok(ran),
            Some(exit) => format!("ended with {exit}"),
            None => format!("did not end within {}", humantime::format_duration(limit)),
        };
        let printed = [&ran.output, &ran.errors].map(|text| Log::new(text).excerpt()).concat();
        Err(if printed.is_empty() {
            format!("{shown} {how}, and printed nothing")
        } else {
            format!("{shown} {how}, and printed: {}", printed.join(" | "))
        })
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}` ({})", record::format::command(&self.words), self.place)
    }
}

/// Like [`Placeholders::words_with`], for messages and records. A secret is known by the name of its setting or variable, so it is masked
/// wherever the command has it.
pub(super) fn shown_words(
    values: &Placeholders,
    node: usize,
    command: &[Text],
    additional: &[String],
) -> Vec<String> {
    let mut masked = values.clone();
    masked.settings = mask_settings(masked.settings);
    let mut words = masked.words_with(node, command, &mask_options(additional));
    for text in command {
        for name in template::names(text) {
            let variable = notation::variables::named_by(name);
            if let Some((variable, value)) = variable.zip(values.value(node, name)) {
                let shown = mask_setting(variable, &value);
                for word in &mut words {
                    *word = word.replace(&value, &shown);
                }
            }
        }
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    fn step(script: &str) -> Step {
        let mut command = Command::new("sh");
        command.args(["-c", script]);
        Step {
            words: ["sh", "-c", script].map(str::to_owned).to_vec(),
            place: "a.yaml:3".to_owned(),
            command,
        }
    }

    #[tokio::test]
    async fn an_error_has_the_command_its_place_and_its_output() {
        let long = Duration::from_secs(60);
        assert_eq!(step("echo n2; echo x >&2").succeed(long).await.unwrap().output, "n2\n");
        assert_eq!(
            step("echo 'a'; echo b >&2; exit 3").succeed(long).await.unwrap_err(),
            r"`sh -c 'echo '\''a'\''; echo b >&2; exit 3'` (a.yaml:3) ended with exit code 3, and printed: a | b"
        );
        let slow = step("sleep 60").succeed(Duration::from_millis(10)).await;
        assert!(slow.unwrap_err().ends_with("did not end within 10ms, and printed nothing"));
    }
}
