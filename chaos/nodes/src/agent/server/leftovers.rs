//! Removes what an agent leaves behind if it is killed. The system kills its nodes then, but not the processes that they have started.

use std::path::Path;
use std::process::ExitCode;
use std::{fs, io};

use hosts::process::ProcessGroups;

use crate::node::CleanupGuard;

/// Has the processes of the nodes in this directory killed, and the directory removed, when this process ends.
pub(super) fn remove_at_the_end(folder: &Path) -> io::Result<CleanupGuard> {
    let program = quoted(&std::env::current_exe()?)?;
    let folder = quoted(&fs::canonicalize(folder)?)?;
    CleanupGuard::arm(&format!("{program} kill-nodes {folder} && rm -rf {folder}"))
}

/// `chaos kill-nodes`: kills the nodes in this directory, and all that they have started. Fails if a process is still there.
pub fn kill_nodes(folder: &Path) -> ExitCode {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
    match runtime.map(|runtime| runtime.block_on(ProcessGroups::kill_all(folder))) {
        Ok(Ok(_)) => ExitCode::SUCCESS,
        _ => ExitCode::FAILURE,
    }
}

/// A path as one word for a shell.
fn quoted(path: &Path) -> io::Result<String> {
    let text = path.to_str().ok_or(io::ErrorKind::InvalidFilename)?;
    Ok(record::format::command(&[text.to_owned()]))
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn a_shell_reads_a_path_as_it_is() {
        let path = r#"/the nodes/it's "$HOME" \ `true` *"#;
        let script = format!("printf %s {}", quoted(Path::new(path)).unwrap());
        let printed = Command::new("sh").args(["-c", &script]).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&printed.stdout), path);
    }
}
