//! Keeps the passwords in a command line out of the process list, of records and of errors.
//!
//! A program that finds a password replaces itself at once with a copy whose arguments are masked, and hands the real ones over in a pipe.
//! From then on, [`std::env::args`] has no secret, and neither has the environment that children inherit.

use std::ffi::OsString;
use std::io::{self, Write};
use std::os::fd::{AsRawFd, RawFd};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::process::CommandExt;
use std::process::ExitCode;
use std::{env, fs, process};

use clap::error::ErrorKind;
use clap::{ArgMatches, Command, Parser};
use edges::say;
use edges::secrets::{MASK, mask_options, program_of};
use nix::fcntl::{FcntlArg, FdFlag, OFlag, fcntl};

use crate::endpoints::{mask, mask_text};

/// `PID:FD`: the pipe with the real arguments, and the process for which they are meant.
const PIPE_VARIABLE: &str = "WHITEWATER_ARGUMENTS";
/// The options whose value is a target.
const TARGET_OPTIONS: [&str; 2] = ["--target", "--endpoints"];
/// The other options whose value may be a URL.
const URL_OPTIONS: [&str; 2] = ["--node-arg", "--new-node-arg"];
/// The options whose value is a text of the user, however much it looks like a URL.
const TEXT_OPTIONS: [&str; 2] = ["--key-prefix", "--name"];
/// The option of a drill whose value is a command.
const HEAL_OPTION: &str = "--heal";
/// The exit code for wrong arguments.
const USAGE: u8 = 2;

/// [`edges::arguments::main`] for a program that takes targets. Call it before anything else, because the program may start again.
pub fn main<P: Parser>(run: impl FnOnce(P) -> ExitCode) -> ExitCode {
    main_expanding(Ok, run)
}

/// Like [`main`], with the arguments that `expand` makes of the given ones. It returns an error message.
pub fn main_expanding<P: Parser>(
    expand: impl FnOnce(Vec<OsString>) -> Result<Vec<OsString>, String>,
    run: impl FnOnce(P) -> ExitCode,
) -> ExitCode {
    let (mut command, shown) = (P::command(), Vec::from_iter(env::args_os()));
    let subcommand = shown.get(1).and_then(|name| command.find_subcommand(name));
    // Hidden subcommands pass command lines on, which must not be masked.
    if subcommand.is_some_and(Command::is_hide_set) {
        return edges::arguments::main(run);
    }
    let given = match own_pipe().map_or_else(|| expand(shown.clone()), |_| Ok(shown.clone())) {
        Ok(given) => given,
        Err(error) => {
            say!("error: {error}");
            return ExitCode::from(USAGE);
        }
    };
    match real(shown, &given) {
        Ok(None) => edges::arguments::main(run),
        // The masked arguments are checked first.
        Ok(Some(real)) => edges::arguments::main(|_: P| {
            match matches(&mut command, &real).and_then(|found| P::from_arg_matches(&found)) {
                Ok(arguments) => run(arguments),
                Err(error) => {
                    say!("{}", error.to_string().trim_end());
                    ExitCode::from(USAGE)
                }
            }
        }),
        Err(error) => {
            say!("error: cannot hide a password from the process list ({error}); pass it with --token-file");
            ExitCode::from(USAGE)
        }
    }
}

/// [`Command::try_get_matches_from`] with errors that have no secret: they come from parsing the masked arguments.
///
/// # Errors
/// If the arguments are invalid.
pub fn matches(
    command: &mut Command,
    arguments: &[impl Into<OsString> + Clone],
) -> Result<ArgMatches, clap::Error> {
    let arguments: Vec<OsString> = arguments.iter().cloned().map(Into::into).collect();
    let masked = masked(&arguments);
    if masked == arguments {
        return command.try_get_matches_from_mut(arguments);
    }
    command.try_get_matches_from_mut(arguments).map_err(|_| {
        let of_masked = command.try_get_matches_from_mut(masked).err();
        of_masked.unwrap_or_else(|| {
            let text = format!("{}\n", crate::endpoints::INVALID_SECRET);
            clap::Error::raw(ErrorKind::ValueValidation, text)
        })
    })
}

/// The arguments that the user has given, if this process runs with masked ones. Does not return if the process list should show
/// something else than `shown`: the `given` ones, without their secrets.
fn real(shown: Vec<OsString>, given: &[OsString]) -> io::Result<Option<Vec<OsString>>> {
    if let Some(pipe) = own_pipe() {
        let handed = fs::read(format!("/dev/fd/{pipe}"))?;
        nix::unistd::close(pipe)?;
        let handed = handed.split(|byte| *byte == 0).chain(std::iter::repeat(&[][..]));
        let restored = shown.into_iter().zip(handed).map(|(shown, handed)| match handed {
            [] => shown,
            real => OsString::from_vec(real.to_vec()),
        });
        return Ok(Some(restored.collect()));
    }
    let masked = masked(given);
    if masked == shown {
        return Ok(None);
    }
    let (reader, mut writer) = io::pipe()?;
    // Nobody reads the pipe yet, so a write that does not fit must fail instead of blocking.
    fcntl(&writer, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
    fcntl(&reader, FcntlArg::F_SETFD(FdFlag::empty()))?;
    for (at, real) in given.iter().enumerate() {
        if *real != masked[at] && !is_stray_url(given, at) {
            writer.write_all(real.as_bytes())?;
        }
        writer.write_all(&[0])?;
    }
    drop(writer);
    Err(process::Command::new(env::current_exe()?)
        .arg0(&shown[0])
        .args(&masked[1..])
        .env(PIPE_VARIABLE, format!("{}:{}", process::id(), reader.as_raw_fd()))
        .exec())
}

fn own_pipe() -> Option<RawFd> {
    let variable = env::var(PIPE_VARIABLE).ok()?;
    let (pid, pipe) = variable.split_once(':')?;
    pipe.parse().ok().filter(|_| pid.parse() == Ok(process::id()))
}

/// The arguments as the list of processes and the records show them.
pub fn masked(arguments: &[OsString]) -> Vec<OsString> {
    let one = |(at, argument): (usize, &OsString)| {
        let text = argument.to_string_lossy();
        let masked = match text.split_once('=') {
            _ if is_in_command(arguments, at) && !text.is_empty() => MASK.to_owned(),
            Some((HEAL_OPTION, _)) if is_drill(arguments) => format!("{HEAL_OPTION}={MASK}"),
            _ if is_target(arguments, at) => mask(&text),
            Some((option, value)) if TARGET_OPTIONS.contains(&option) => format!("{option}={}", mask(value)),
            _ if follows(arguments, at, &TEXT_OPTIONS) => return argument.clone(),
            Some((option, _)) if TEXT_OPTIONS.contains(&option) => return argument.clone(),
            _ if follows_secret_flag(arguments, at) => mask_node_argument(&text),
            _ => mask_text(&text),
        };
        if masked == text { argument.clone() } else { masked.into() }
    };
    arguments.iter().enumerate().map(one).collect()
}

/// The argument for a node at this position, and the position at which its option begins.
fn node_argument(arguments: &[OsString], at: usize) -> Option<(&str, usize)> {
    let text = arguments[at].to_str()?;
    if follows(arguments, at, &URL_OPTIONS) {
        return Some((text, at - 1));
    }
    let (option, value) = text.split_once('=')?;
    URL_OPTIONS.contains(&option).then_some((value, at))
}

/// Whether a node gets this argument after a flag that takes a secret, as in `--node-arg=--requirepass --node-arg=word`.
fn follows_secret_flag(arguments: &[OsString], at: usize) -> bool {
    let pair = node_argument(arguments, at).and_then(|(value, begins)| {
        let (flag, _) = (0..begins).rev().find_map(|before| node_argument(arguments, before))?;
        Some([flag, value].map(str::to_owned))
    });
    pair.is_some_and(|pair| mask_options(&pair)[1] == MASK)
}

fn mask_node_argument(text: &str) -> String {
    match text.split_once('=').filter(|(option, _)| URL_OPTIONS.contains(option)) {
        Some((option, _)) => format!("{option}={MASK}"),
        None => MASK.to_owned(),
    }
}

/// Whether a URL stands where none belongs, such as in place of a run. It stays masked, because an error will repeat it.
fn is_stray_url(arguments: &[OsString], at: usize) -> bool {
    let text = arguments[at].to_string_lossy();
    let is_url = text.split_once("://").is_some_and(|(before, _)| !before.contains('='));
    is_url && !is_drill(arguments) && !is_target(arguments, at) && !follows(arguments, at, &URL_OPTIONS)
}

/// Whether the subcommand is the one that takes its target without an option, and a command after `--`.
fn is_drill(arguments: &[OsString]) -> bool {
    arguments.get(1).is_some_and(|subcommand| subcommand == "drill")
}

fn is_target(arguments: &[OsString], at: usize) -> bool {
    let is_operand = |argument: &OsString| !argument.as_bytes().starts_with(b"-");
    follows(arguments, at, &TARGET_OPTIONS) || (is_drill(arguments) && at == 2 && is_operand(&arguments[at]))
}

/// Whether an argument belongs to a command of a drill, and is more than the name of its program.
fn is_in_command(arguments: &[OsString], at: usize) -> bool {
    let Some(dashes) = arguments[..at].iter().position(|argument| argument == "--") else {
        return is_drill(arguments) && follows(arguments, at, &[HEAL_OPTION]);
    };
    let words = Vec::from_iter(arguments[dashes + 1..=at].iter().map(|word| word.to_string_lossy()));
    let last = words.len() - 1;
    // A whole command may have been quoted by mistake.
    is_drill(arguments) && (program_of(&words) != Some(last) || words[last].contains(char::is_whitespace))
}

fn follows(arguments: &[OsString], at: usize, options: &[&str]) -> bool {
    at > 0 && options.iter().any(|option| arguments[at - 1] == *option)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_that_looks_like_a_secret_stays_as_it_is() {
        let texts = ["run", "--key-prefix", "cache://tenant:blue/", "--name=token=a"].map(OsString::from);
        assert_eq!(masked(&texts), texts);
    }

    #[test]
    fn a_drill_gets_the_secrets_of_its_url_and_its_command_but_does_not_show_them() {
        let words = |line: &str| Vec::from_iter(line.split(' ').map(OsString::from));
        let line = "chaos drill redis://:WORD@a --heal WORD --heal=WORD -- A=WORD ctl WORD https://WORD";
        let shown = "chaos drill redis://:***@a --heal *** --heal=*** -- *** ctl *** ***";
        assert_eq!(masked(&words(line)), words(shown));
        assert!(!is_stray_url(&words(line), 2) && !is_stray_url(&words(line), 10));
    }

    #[test]
    fn the_argument_of_a_node_after_its_flag_for_a_password_is_masked() {
        let words = |line: &str| Vec::from_iter(line.split(' ').map(OsString::from));
        for line in [
            "run --node-arg=--requirepass --node-arg=WORD --node-arg=1",
            "run --node-arg --requirepass --node-arg WORD --node-arg 1",
        ] {
            assert_eq!(masked(&words(line)), words(&line.replace("WORD", MASK)));
        }
    }
}
