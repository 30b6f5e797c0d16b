//! The copy of this program on a host, in `~/.cache/whitewater`. It is called `NAME-CHECKSUM`.
//!
//! It may be run as root, so it is used only if nobody else can have written it, and if it has the checksum in its name. Any other file of
//! that name is replaced.

use std::fs::File;
use std::io;
use std::process::{Output, Stdio};
use std::time::Duration;

use tokio::process::Command;
use tokio::time::timeout;

use super::login::Login;
use super::remote::Script;
use crate::place::command::{failed, last_lines, run};
use crate::place::{HostSystem, PlaceError};

/// Time for the first login, which can be slow. `ssh` gives up before and says why, unless the host hangs.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(60);
/// The exit code of `ssh` if it could not run the command.
const SSH_FAILED: i32 = 255;
/// The exit code of a shell if a program exists but cannot be started.
const NOT_STARTED: i32 = 126;
/// Takes the first two arguments of all scripts: `folder` is the directory of the copy, and `program` its name.
const VARIABLES: &str = r#"folder="${1:-${XDG_CACHE_HOME:-$HOME/.cache}}/whitewater"; program=$2; shift 2"#;
/// Begins the description of a host. A login may print anything before.
const SYSTEM: &str = "whitewater host: ";
/// How to move the cache.
const OTHER_CACHE: &str = "name a directory of that user's own with `cache` in the file given with --on";
/// The exit code of the scripts if other users could replace the program.
const NOT_PRIVATE: i32 = 77;
/// Functions for all scripts:
///
/// * `look PATH` sets `mode`, `owner` and `group`, and does not follow a link.
/// * `shared` tells whether others may write to what was looked at. A group with the name of the user has no other members.
/// * `private` sets `folder` to the real path of the cache, which has to exist. It exits unless that belongs to this user, and no other
///   user can rename it or a directory above it. Whoever can do that to the home directory has the login anyway.
/// * `own FILE` tells whether this is a program that only this user can write.
/// * `sum FILE` prints the checksum, or fails if the host has no program for that.
const FUNCTIONS: [&str; 7] = [
    r#"me=$(id -u)"#,
    r#"look() { set -- $(ls -ldn "$1"); mode=$1; owner=$3; group=$4; }"#,
    concat!(
        r#"shared() { case $mode in ????????w*|?????w*+) true;; "#,
        r#"?????w*) if [ "$group $(id -gn)" = "$(id -g) $(id -un)" ]; then false; fi;; *) false;; esac; }"#,
    ),
    r#"refuse() { echo "$1 $2" >&2; exit 77; }"#,
    concat!(
        r#"private() { real=$(cd -P "$folder" 2>/dev/null && pwd -P) || real=$folder; "#,
        r#"for path in "$folder" "$real"; do look "$path"; "#,
        r#"[ "$owner" = "$me" ] || refuse "$path" "belongs to user $owner"; done; "#,
        r#"folder=$real; home=$(cd -P "$HOME" 2>/dev/null && pwd -P) || home=; path=${folder%/*}; "#,
        r#"until [ -z "$path" ] || [ "$path" = "$home" ]; do look "$path"; "#,
        r#"[ "$owner" = 0 ] || [ "$owner" = "$me" ] || refuse "$path" "belongs to user $owner"; "#,
        r#"case $mode in ?????????[tT]*) ;; *) if shared; then refuse "$path" "can be written by other users"; fi;; esac; "#,
        r#"path=${path%/*}; done; look "$folder"; "#,
        r#"if shared; then chmod go-w "$folder" || refuse "$folder" "can be written by other users"; fi; }"#,
    ),
    r#"own() { [ -f "$1" ] && [ -x "$1" ] && look "$1" && [ "$owner" = "$me" ] && case $mode in -????-??-*) true;; *) false;; esac; }"#,
    r#"sum() { set -- $({ sha256sum <"$1" || openssl dgst -sha256 -r <"$1"; } 2>/dev/null); [ $# -gt 0 ] && echo "$1"; }"#,
];

/// What the first login has found.
#[derive(Debug)]
pub(super) struct Found {
    pub(super) has_program: bool,
    pub(super) system: HostSystem,
}

/// This program as it is running, even if its file was replaced, and its size.
pub(super) fn open() -> io::Result<(File, u64)> {
    let file = File::open("/proc/self/exe")?;
    let bytes = file.metadata()?.len();
    Ok((file, bytes))
}

/// The copy on a host.
#[derive(Debug, Clone, Copy)]
pub(super) struct Cached<'a> {
    pub(super) name: &'a str,
    /// The directory that the inventory file names instead of `~/.cache`.
    pub(super) cache: Option<&'a str>,
}

impl Cached<'_> {
    /// These commands in one line, after [`FUNCTIONS`] and [`VARIABLES`].
    fn script(self, commands: &[&str], arguments: &[&str]) -> Script {
        let arguments = [&[self.cache.unwrap_or_default(), self.name][..], arguments].concat();
        Script {
            text: [&FUNCTIONS[..], &[VARIABLES], commands].concat().join("; "),
            arguments: arguments.into_iter().map(str::to_owned).collect(),
        }
    }

    /// Describes the host, and succeeds if the program is there and can be trusted. That also marks the program as used.
    pub(super) fn search(self) -> Script {
        let describe = format!(r#"echo "{SYSTEM}$(nproc) $(uname -sr)""#);
        let commands = [
            describe.as_str(),
            r#"[ -d "$folder" ] || exit 1"#,
            "private",
            r#"own "$folder/$program" && [ "$(sum "$folder/$program")" = "${program##*-}" ] || exit 1"#,
            r#"touch "$folder/$program" || true"#,
        ];
        self.script(&commands, &[])
    }

    /// Stores standard input as the program, and removes its other versions, which have the same name and another checksum, if they were
    /// not used for a week. The copy is checked before it runs, because a connection that breaks looks like the end of the file.
    pub(super) fn copy(self, bytes: u64) -> Script {
        let commands = [
            "set -e",
            "umask 077",
            r#"mkdir -p "$folder""#,
            "private",
            r#"new="$folder/new-$$""#,
            r#"clean() { rm -rf "$new"; }"#,
            "clean",
            "trap clean EXIT",
            r#"cat > "$new""#,
            r#"test "$(wc -c < "$new")" -eq "$1""#,
            r#"found=$(sum "$new") || found=${program##*-}"#,
            r#"[ "$found" = "${program##*-}" ] || { echo "the copy has the wrong checksum $found" >&2; exit 1; }"#,
            r#"chmod 700 "$new""#,
            r#""$new" --version > /dev/null"#,
            r#"if [ -d "$folder/$program" ]; then rm -rf "$folder/$program"; fi"#,
            r#"mv -f "$new" "$folder/$program""#,
            r#"find "$folder" -name "${program%-*}-*" -mtime +7 -exec rm -f "{}" +"#,
        ];
        self.script(&commands, &[&bytes.to_string()])
    }

    /// Starts the program with these arguments.
    pub(super) fn start(self, arguments: &[&str]) -> Script {
        let commands = [
            "private",
            r#"own "$folder/$program" || refuse "$folder/$program" "was removed or replaced since it was checked""#,
            // `nft` is in a directory that some logins leave out, and `sudo` may leave out the directories of a store's programs.
            r#"export PATH="$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/sbin""#,
            r#"exec "$folder/$program" "$@""#,
        ];
        self.script(&commands, arguments)
    }
}

/// The error for a script that has exited with [`NOT_PRIVATE`].
fn not_private(login: &Login, output: &Output) -> PlaceError {
    PlaceError::Host {
        host: login.host.clone(),
        said: last_lines(output),
        advice: format!(
            "this program is not run from a directory in which another user could replace it: correct that, or {OTHER_CACHE}"
        ),
    }
}

/// Runs [`Cached::search`].
pub(super) async fn search(login: &Login, mut command: Command) -> Result<Found, PlaceError> {
    let Ok(searched) = timeout(ANSWER_TIMEOUT, run(command.stdin(Stdio::null()))).await else {
        return Err(login.unanswered(ANSWER_TIMEOUT));
    };
    let searched = searched?;
    let Some(system) = system(&String::from_utf8_lossy(&searched.stdout)) else {
        return Err(if searched.status.code() == Some(SSH_FAILED) {
            login.failed(&searched)
        } else {
            login.without_script(&searched)
        });
    };
    let has_program = match searched.status.code() {
        Some(0) => true,
        Some(1) => false,
        Some(NOT_PRIVATE) => return Err(not_private(login, &searched)),
        _ => return Err(login.failed(&searched)),
    };
    Ok(Found { has_program, system })
}

/// Reads a line such as `8 Linux 6.1.0` after [`SYSTEM`]. `None` if the script has not run.
fn system(printed: &str) -> Option<HostSystem> {
    let (_, rest) = printed.rsplit_once(SYSTEM)?;
    let (cores, os) = rest.lines().next()?.split_once(' ')?;
    Some(HostSystem { os: (!os.is_empty()).then(|| os.to_owned()), cores: cores.parse().ok() })
}

/// Runs [`Cached::copy`].
pub(super) async fn copy(login: &Login, mut command: Command) -> Result<(), PlaceError> {
    let copied = run(&mut command).await?;
    let advice = match copied.status.code() {
        Some(0) => return Ok(()),
        Some(SSH_FAILED) => return Err(login.failed(&copied)),
        Some(NOT_PRIVATE) => return Err(not_private(login, &copied)),
        Some(NOT_STARTED) => {
            "no program can be started in the cache there (by default `~/.cache/whitewater`), perhaps because its file system \
             is mounted with `noexec`:"
        }
        _ => {
            "this program is copied to the cache there (by default `~/.cache/whitewater`), which has to be possible: make room, or"
        }
    };
    Err(failed(&login.host, &copied, &format!("{advice} {OTHER_CACHE}")))
}

#[cfg(test)]
mod tests {
    use std::fs::{self, Permissions};
    use std::io::Write;
    use std::os::unix::fs::{PermissionsExt, symlink};
    use std::path::Path;
    use std::time::SystemTime;

    use super::super::remote::Remote;
    use super::*;

    /// A program that does nothing.
    const PROGRAM: &[u8] = b"#!/bin/sh\n";

    /// The name of [`PROGRAM`] on a host.
    const NAME: &str = "chaos-a8076d3d28d21e02012b20eaf7dbf75409a6277134439025f282e368e3305abf";

    const CACHED: Cached<'static> = Cached { name: NAME, cache: None };
    const REMOTE: Remote<'static> = Remote { options: &[], sudo: false };

    fn login() -> Login {
        Login::new("db1", REMOTE)
    }

    /// Runs a script as `sshd` does, but on this machine.
    fn run_here(script: &Script, cache: &Path) -> Command {
        let mut command = Command::new("sh");
        command.args(["-c", &REMOTE.for_login_shell(script)]);
        command.env("XDG_CACHE_HOME", cache);
        command
    }

    /// Copies these bytes as the program, if it is missing.
    async fn install(given: &[u8], cache: &Path) -> Result<(), PlaceError> {
        let found = search(&login(), run_here(&CACHED.search(), cache)).await?;
        assert!(found.system.os.is_some_and(|os| os.starts_with("Linux ")));
        if found.has_program {
            return Ok(());
        }
        let mut file = tempfile::NamedTempFile::new().unwrap();
        file.write_all(given).unwrap();
        let mut command = run_here(&CACHED.copy(PROGRAM.len() as u64), cache);
        command.stdin(file.reopen().unwrap());
        copy(&login(), command).await
    }

    fn names_in(folder: &Path) -> Vec<String> {
        let names = fs::read_dir(folder).unwrap();
        let names = names.map(|entry| entry.unwrap().file_name().into_string().unwrap());
        let mut names: Vec<String> = names.collect();
        names.sort();
        names
    }

    fn write_unused_for(days: u64, path: &Path) {
        let file = File::create(path).unwrap();
        let then = SystemTime::now() - Duration::from_secs(days * 24 * 60 * 60);
        file.set_modified(then).unwrap();
    }

    #[tokio::test]
    async fn the_program_is_copied_once_and_replaces_those_that_nobody_uses() {
        let cache = tempfile::tempdir().unwrap();
        let (cache, folder) = (cache.path(), cache.path().join("whitewater"));
        fs::create_dir(&folder).unwrap();
        write_unused_for(9, &folder.join("chaos-old"));
        write_unused_for(2, &folder.join("chaos-other"));
        write_unused_for(9, &folder.join("loadgen-old"));
        // The connection breaks.
        let error = install(&PROGRAM[..5], cache).await.unwrap_err().to_string();
        assert!(error.contains("cannot use db1: exit code 1"), "{error}");
        assert_eq!(names_in(&folder), ["chaos-old", "chaos-other", "loadgen-old"]);

        install(PROGRAM, cache).await.unwrap();
        assert_eq!(names_in(&folder), [NAME, "chaos-other", "loadgen-old"]);
        // The program is cached, so nothing is copied.
        install(&[], cache).await.unwrap();
        assert_eq!(fs::read(folder.join(NAME)).unwrap(), PROGRAM);
    }

    #[tokio::test]
    async fn a_program_that_is_used_is_not_old() {
        let cache = tempfile::tempdir().unwrap();
        install(PROGRAM, cache.path()).await.unwrap();
        let program = cache.path().join("whitewater").join(NAME);
        let long_ago = SystemTime::UNIX_EPOCH;
        File::open(&program).unwrap().set_modified(long_ago).unwrap();
        install(&[], cache.path()).await.unwrap();
        assert!(fs::metadata(&program).unwrap().modified().unwrap() > long_ago);
    }

    fn set_mode(path: &Path, mode: u32) {
        fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
    }

    #[tokio::test]
    async fn a_copy_that_is_not_what_its_name_says_is_replaced() {
        let cache = tempfile::tempdir().unwrap();
        let (cache, folder) = (cache.path(), cache.path().join("whitewater"));
        let (program, elsewhere) = (folder.join(NAME), cache.join("elsewhere"));
        install(PROGRAM, cache).await.unwrap();
        fs::copy(&program, &elsewhere).unwrap();
        let damages: [&dyn Fn(); 5] = [
            &|| fs::write(&program, "").unwrap(),
            // A file of the right size with other contents.
            &|| fs::write(&program, "exit 9 #.\n").unwrap(),
            &|| set_mode(&program, 0o777),
            &|| {
                fs::remove_file(&program).and(symlink(&elsewhere, &program)).unwrap();
            },
            &|| fs::remove_file(&program).and(fs::create_dir(&program)).unwrap(),
        ];
        for (number, damage) in damages.iter().enumerate() {
            damage();
            set_mode(&folder, 0o777);
            install(PROGRAM, cache).await.unwrap();
            let mode = |path: &Path| fs::symlink_metadata(path).unwrap().permissions().mode();
            assert_eq!((mode(&program), mode(&folder) & 0o022), (0o100_700, 0), "{number}");
            assert_eq!(fs::read(&program).unwrap(), PROGRAM, "{number}");
        }
        fs::remove_file(&program).unwrap();
        let error = install(b"exit 9 #.\n", cache).await.unwrap_err().to_string();
        assert!(error.contains("wrong checksum") && !program.exists(), "{error}");
    }

    #[tokio::test]
    async fn nothing_is_run_from_a_folder_that_others_could_replace() {
        let cache = tempfile::tempdir().unwrap();
        let cache = &cache.path().canonicalize().unwrap();
        let start_agent = async || run(&mut run_here(&CACHED.start(&[]), cache)).await.unwrap();
        // As in `/var/tmp`, where only its owner can rename a directory.
        set_mode(cache, 0o1777);
        install(PROGRAM, cache).await.unwrap();
        assert!(start_agent().await.status.success());
        set_mode(cache, 0o777);
        let expected = format!("{} can be written by other users", cache.display());
        let error = install(PROGRAM, cache).await.unwrap_err().to_string();
        assert!(error.contains(&expected) && error.contains("with `cache`"), "{error}");
        assert_eq!(last_lines(&start_agent().await), expected);
    }

    #[tokio::test]
    async fn a_program_that_cannot_be_started_is_explained() {
        let ended = async |script: &str| {
            let mut command = Command::new("sh");
            command.args(["-c", script]);
            copy(&login(), command).await.unwrap_err().to_string()
        };
        let noexec = ended("echo 'sh: 9: new-1: Permission denied' >&2; exit 126").await;
        assert!(noexec.contains("`noexec`: name a directory"), "{noexec}");
        let full = ended("echo 'cat: No space left on device' >&2; exit 1").await;
        assert!(full.contains("make room"), "{full}");
        let other = ended("echo 'sh: 9: new-1: Exec format error' >&2; exit 126").await;
        assert!(other.contains("the processor there is another"), "{other}");
        let refused = ended("echo 'db1: Permission denied (publickey).' >&2; exit 255").await;
        assert!(refused.contains("`ssh-copy-id db1`"), "{refused}");
    }

    #[test]
    fn the_system_is_found_among_what_a_login_prints() {
        let known = system("Welcome!whitewater host: 8 Linux 6.1.0-18-amd64\nGoodbye\n").unwrap();
        assert_eq!((known.os.as_deref(), known.cores), (Some("Linux 6.1.0-18-amd64"), Some(8)));
        let without_nproc = system("whitewater host:  Linux 6.1.0\n").unwrap();
        assert_eq!(without_nproc.os.as_deref(), Some("Linux 6.1.0"));
        assert_eq!(system("8 Linux 6.1.0\n"), None);
    }

    #[tokio::test]
    async fn the_file_may_name_another_cache() {
        let folder = tempfile::tempdir().unwrap();
        let cache = folder.path().join("it's mine");
        install(PROGRAM, &cache).await.unwrap();
        let cached = Cached { cache: cache.to_str(), ..CACHED };
        let found = search(&login(), run_here(&cached.search(), folder.path())).await;
        assert!(found.unwrap().has_program);
    }
}
