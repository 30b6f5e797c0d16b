//! Tests every script, through every kind of login: each shell, with and without `sudo`, with and without a banner.

use std::fs;
use std::path::Path;

use tokio::io::AsyncReadExt;
use tokio::process::Command;

use super::login::Login;
use super::program::{self, Cached};
use super::remote::{Remote, Script};
use crate::place::connection::{HostProcess, wait_for_agent};

/// An agent that prints its arguments, writes an error, and exits.
const AGENT: &str = r#"#!/bin/sh
[ "$1" = --version ] && exit
echo 'whitewater agent'
printf '%s\n' "$SSH_CONNECTION" "$@"
echo 'its last words' >&2
"#;
/// A fake `sudo`. Like the real one, it takes options, and passes on few variables.
const SUDO: &str = r#"#!/bin/sh
while [ "$1" != -- ]; do shift; done
shift
exec env -i PATH="$PATH" HOME="$HOME/root" "$@"
"#;
const CONNECTION: &str = "10.0.0.1 50000 10.0.0.2 22";
/// A path full of shell metacharacters.
const FOLDER: &str = r#"/it's a "b"/$HOME/`id`/$(id)/!!/!x/\/\\n/*?/{a,b}/~/;#&|<>%ü''\"#;
/// What logins print to both streams, for `printf`.
const GREETINGS: [&str; 3] = ["", r"Welcome\n\n8 cores\n", r"\033]0;title\007 \377 no line break"];

/// Writes an executable through `sh`. If this process wrote it, a child that another test starts meanwhile would keep the file open, and
/// then it could not be executed.
async fn write_program(path: &Path, text: &str) {
    let mut write = Command::new("sh");
    write.args(["-c", r#"printf %s "$1" >"$0" && chmod +x "$0""#]);
    assert!(write.arg(path).arg(text).status().await.unwrap().success());
}

/// Finds that the program is missing, copies it, finds it, and starts it.
async fn use_host(shell: &str, sudo: bool, greeting: &str) {
    let home = tempfile::tempdir().unwrap();
    let (home, case) = (home.path(), format!("{shell}, sudo: {sudo}, {greeting}"));
    write_program(&home.join("sudo"), SUDO).await;
    fs::write(home.join("agent"), AGENT).unwrap();
    let name = format!("chaos-{}", record::binary_sha256(&home.join("agent")).unwrap());
    let cached = Cached { name: &name, cache: None };
    let remote = Remote { options: &[], sudo };
    let log_in = |script: Script| {
        let mut command = Command::new("sh");
        let sshd = r#"printf "$1"; printf "$1" >&2; exec $2 -c "$3""#;
        command.args(["-c", sshd, "sh", greeting, shell, &remote.for_login_shell(&script)]);
        let path = format!("{}:{}", home.display(), std::env::var("PATH").unwrap());
        command.env_clear().env("HOME", home).env("PATH", path);
        command.env("SSH_CONNECTION", CONNECTION);
        command
    };
    let login = Login::new("db1", remote);
    let search = async || program::search(&login, log_in(cached.search())).await.expect(&case);
    assert!(!search().await.has_program, "{case}");
    let mut copy = log_in(cached.copy(AGENT.len() as u64));
    copy.stdin(fs::File::open(home.join("agent")).unwrap());
    program::copy(&login, copy).await.expect(&case);
    let found = search().await;
    assert!(found.has_program, "{case}");
    assert!(found.system.os.unwrap().starts_with("Linux "), "{case}");
    let owner = if sudo { "root" } else { "." };
    assert!(home.join(owner).join(".cache/whitewater").join(&name).exists());

    let agent = log_in(cached.start(&["agent", "--folder", FOLDER]));
    let (process, mut pipes) = HostProcess::start(agent).unwrap();
    wait_for_agent(&mut pipes).await.expect(&case);
    let mut told = String::new();
    pipes.read_to_string(&mut told).await.unwrap();
    assert_eq!(told, format!("{CONNECTION}\nagent\n--folder\n{FOLDER}\n"), "{case}");
    assert_eq!(process.last_lines().await, "its last words", "{case}");
}

async fn use_hosts(shells: &[&str]) {
    for shell in shells {
        for greeting in GREETINGS {
            use_host(shell, false, greeting).await;
            use_host(shell, true, greeting).await;
        }
    }
}

#[tokio::test]
async fn every_script_runs_after_every_login() {
    use_hosts(&["sh"]).await;
}

#[tokio::test]
#[ignore = "needs bash, dash, zsh, tcsh, fish, ksh and busybox"]
async fn every_script_runs_after_every_login_with_every_shell() {
    use_hosts(&["bash", "dash", "zsh", "tcsh", "fish", "ksh", "busybox ash"]).await;
}

#[tokio::test]
async fn a_login_that_runs_no_script_is_quoted() {
    let remote = Remote { options: &[], sudo: true };
    for (login, expected) in [
        (
            "echo This account is currently not available.; exit 1",
            "This account is currently not available; the login has not run the command",
        ),
        (
            "echo Please login as the user admin",
            "Please login as the user admin; the login has not run the command",
        ),
        ("echo sudo: a password is required >&2; exit 1", "`NOPASSWD: ALL`"),
        ("echo sh: 1: exec: sudo: not found >&2; exit 127", "`NOPASSWD: ALL`"),
    ] {
        let mut command = Command::new("sh");
        command.args(["-c", login]);
        let error = program::search(&Login::new("db1", remote), command).await;
        let error = error.unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}
