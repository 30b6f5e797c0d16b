//! Takes passwords and tokens out of the files that a cluster leaves behind.

use std::path::Path;

/// Masks the known secrets in the logs and configuration files below a directory, once the nodes have ended. Their data is evidence, and
/// stays as it is.
pub fn mask_files(directory: &Path) {
    for entry in std::fs::read_dir(directory).into_iter().flatten().flatten() {
        if entry.file_name() == "data" {
            continue;
        }
        let path = entry.path();
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            mask_files(&path);
        } else if let Err(error) = edges::secrets::mask_file(&path) {
            tracing::warn!("{} may still contain a password: {error}", path.display());
        }
    }
}
