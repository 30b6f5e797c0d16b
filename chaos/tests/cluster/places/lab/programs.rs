//! Labs with more programs on their hosts or in their image.

use std::fs;
use std::path::Path;

use super::{Lab, scripts, static_etcd};

impl Lab {
    /// Five hosts on which the static etcd precedes this machine's etcd in `PATH`. Runs use the given `chaos`.
    pub(crate) fn with_hosts_for(chaos: &Path) -> Lab {
        let lab = Lab::start("hosts.sh", chaos.to_owned());
        lab.install("etcd", &static_etcd());
        lab
    }

    /// Puts a program into the `PATH` of all hosts.
    pub(crate) fn install(&self, name: &str, program: &Path) {
        fs::copy(program, self.folder.path().join("programs").join(name)).unwrap();
    }

    /// Podman with an image of only the static etcd, the given `chaos` and its libraries, if any. Runs use that `chaos`.
    pub(crate) fn with_containers_for(chaos: &Path) -> Lab {
        let programs = [chaos, &static_etcd()].map(|program| program.display().to_string());
        Lab::start("containers.sh", chaos.to_owned()).with_image(&programs.each_ref().map(String::as_str))
    }

    /// Podman with an image of these programs and their libraries. The `chaos` of the tests is run, which is not static.
    pub(crate) fn with_image_of(programs: &[&str]) -> Lab {
        Lab::start("containers.sh", env!("CARGO_BIN_EXE_chaos").into()).with_image(programs)
    }

    /// Like `with_image_of`, plus the test build of `chaos` and its libraries. Unlike the static build, it has planted bugs.
    pub(crate) fn with_test_build_in_containers(programs: &[&str]) -> Lab {
        Lab::with_image_of(&[programs, &[env!("CARGO_BIN_EXE_chaos")]].concat())
    }

    fn with_image(self, programs: &[&str]) -> Lab {
        let mut make = self.command(Path::new("sh"));
        make.arg(scripts().join("image.sh")).arg(self.folder.path());
        let made = make.args(programs).output().unwrap();
        assert!(made.status.success(), "{made:?}");
        self
    }
}
