//! Podman in the place of Kubernetes, with an image of the reference store.

use std::path::Path;
use std::process::Command;

use super::{Lab, scripts, static_chaos};

impl Lab {
    /// Podman with an image of this name, for what `chaos manifests --store` prints.
    pub(crate) fn with_store_image(name: &str) -> Lab {
        let chaos = static_chaos();
        // `.ci/build-static` puts `chaos` and `server` into the same directory.
        let server = chaos.with_file_name("server");
        let lab = Lab::start("pods.sh", chaos);
        let mut make = lab.command(Path::new("sh"));
        make.arg(scripts().join("store_image.sh")).arg(lab.folder.path()).arg(server).arg(name);
        let made = make.output().unwrap();
        assert!(made.status.success(), "{made:?}");
        lab
    }

    /// `podman` inside of the lab.
    pub(crate) fn podman(&self, arguments: &[&str]) -> Command {
        let mut podman = self.command(Path::new("podman"));
        podman.args(arguments);
        podman
    }
}
