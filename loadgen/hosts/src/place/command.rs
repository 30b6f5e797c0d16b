//! Commands that prepare a host, and what to say if one fails.

use std::process::Output;

use record::format::printable;
use tokio::process::Command;

use super::PlaceError;
use crate::process::Exit;

/// The marker that a script first prints to standard error on a host. Earlier output comes from the login, and explains no error.
pub(super) const LOGGED_IN: &str = "whitewater: logged in";
/// The program that runs another one without a controlling terminal.
pub(super) const NEW_SESSION: &str = "setsid";
/// The number of lines to quote from a program that has failed.
const LINES_QUOTED: usize = 3;
/// The exit code of Podman and Docker for their own errors, such as a wrong option.
pub(super) const ENGINE_FAILED: i32 = 125;

/// Lets Ctrl-C in the terminal reach only this process, and kills the command when it is dropped.
pub(super) fn detached(command: &mut Command) -> &mut Command {
    // `setsid` creates a process group itself. As a group leader it would have to fork, and nobody could kill its child.
    if command.as_std().get_program() != NEW_SESSION {
        command.process_group(0);
    }
    command.kill_on_drop(true)
}

/// Runs a command to its end. Dropping the future kills it.
pub(super) async fn run(command: &mut Command) -> Result<Output, PlaceError> {
    let output = detached(command).output().await;
    output.map_err(|source| PlaceError::NotStarted {
        program: command.as_std().get_program().display().to_string(),
        source,
    })
}

/// The error for a command that has failed on a host. `advice` is used unless the cause is that this program cannot run there.
pub(super) fn failed(host: &str, output: &Output, advice: &str) -> PlaceError {
    let stderr = last_lines(output);
    let unfit = incompatibility_advice(output.status.code(), &stderr);
    PlaceError::Host {
        host: host.to_owned(),
        said: stderr,
        advice: unfit.unwrap_or_else(|| advice.to_owned()),
    }
}

/// What to do if a host cannot run this program.
fn incompatibility_advice(code: Option<i32>, stderr: &str) -> Option<String> {
    if let Some(library) = missing_library(stderr) {
        return Some(format!(
            "this program needs the library {library}, which is missing there: install it, or build a program \
             that needs no library with `.ci/build-static`"
        ));
    }
    let stderr = stderr.to_lowercase();
    if stderr.contains("exec format error") {
        return Some(format!(
            "this program is for {}, and the processor there is another: build it for that one, and start it on a \
             machine of that kind",
            std::env::consts::ARCH
        ));
    }
    if stderr.contains("netavark: no such file") {
        return Some(
            "check that `iptables` is installed, which Podman runs to set up the network".to_owned(),
        );
    }
    let lacks_library = code == Some(127) || stderr.contains("glibc") || stderr.contains("no such file");
    (lacks_library && code != Some(ENGINE_FAILED)).then(|| {
        "this program lacks its C library there; build one that needs none with `.ci/build-static`".to_owned()
    })
}

/// The library that the dynamic loader has not found.
fn missing_library(stderr: &str) -> Option<&str> {
    let (before, _) = stderr.split_once(": cannot open shared object file")?;
    before.rsplit(' ').next()
}

/// The last lines that a program has written to standard error, or else how it has ended.
pub(super) fn last_lines(output: &Output) -> String {
    last_lines_of(&output.stderr).unwrap_or_else(|| Exit::from(output.status).to_string())
}

/// The last lines of the output after the login; `None` if nothing was printed.
pub(super) fn last_lines_of(printed: &[u8]) -> Option<String> {
    let text = String::from_utf8_lossy(printed);
    let text = text.rsplit(LOGGED_IN).next().unwrap_or_default();
    let lines = text.lines().map(|line| line.trim().trim_end_matches('.'));
    // Podman's prefix would be all that the headline of a verdict quotes.
    let lines = lines.map(|line| line.trim_start_matches("Error: "));
    let lines: Vec<&str> = lines.filter(|line| !line.is_empty()).collect();
    let last = &lines[lines.len().saturating_sub(LINES_QUOTED)..];
    (!last.is_empty()).then(|| printable(&last.join(" | ")))
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt;
    use std::process::ExitStatus;

    use super::*;

    #[test]
    fn a_program_that_does_not_run_there_has_its_own_advice() {
        let error = |code: i32, stderr: &str| {
            let output =
                Output { status: ExitStatus::from_raw(code << 8), stdout: Vec::new(), stderr: stderr.into() };
            failed("db1", &output, "check the options").to_string()
        };
        let expected = "cannot use db1: 2 | 3 | 4; check the options";
        assert_eq!(error(1, "1\n2\n\n3\n4.\n"), expected);
        assert_eq!(error(5, ""), "cannot use db1: exit code 5; check the options");
        let after_login = format!("no such file: .profile{LOGGED_IN}\n\u{1b}[2Jfull\n");
        let expected = "cannot use db1: \u{fffd}[2Jfull; check the options";
        assert_eq!(error(1, &after_login), expected);
        let stderr = "chaos: libc.so.6: version `GLIBC_2.38' not found";
        assert!(error(1, stderr).ends_with("`.ci/build-static`"));
        assert!(error(127, "sh: chaos: not found").ends_with("`.ci/build-static`"));
        let another = error(126, "sh: 1: chaos: Exec format error");
        let own = format!("this program is for {}", std::env::consts::ARCH);
        assert!(another.contains(&own), "{another}");
        // The caller knows the cause better, so its advice stays.
        assert!(error(126, "sh: 1: chaos: Permission denied").ends_with("; check the options"));
        let volume = error(125, "Error: statfs /data: no such file or directory");
        assert!(volume.ends_with("; check the options"), "{volume}");
        let network = error(
            125,
            "Error: unable to start container 69bc: netavark: No such file or directory (os error 2)",
        );
        assert!(network.starts_with("cannot use db1: unable to start"), "{network}");
        assert!(network.contains("`iptables` is installed"), "{network}");
    }

    #[test]
    fn a_missing_library_is_named() {
        let stderr = "/chaos: error while loading shared libraries: libgcc_s.so.1: cannot open shared object file: No such \
                      file or directory";
        let advice = incompatibility_advice(Some(127), stderr).unwrap_or_default();
        assert!(advice.contains("library libgcc_s.so.1, which") && !advice.contains("C library"), "{advice}");
    }
}
