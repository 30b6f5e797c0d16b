//! A directory with a certificate, free ports, and the servers that shell commands start there.

use std::fs::{self, File, Permissions};
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::PermissionsExt;
use std::process::{Child, Command, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tempfile::TempDir;

/// Precedes every command. `$P0` … are the ports. As root, `$AS_POSTGRES` changes the user: PostgreSQL and PgBouncer demand that.
const PRELUDE: &str = r#"
    PATH=$(ls -d /usr/lib/postgresql/*/bin 2>/dev/null | tail -n 1):$PATH:/usr/sbin
    [ "$(id -u)" != 0 ] || AS_POSTGRES='setpriv --reuid postgres --regid postgres --init-groups --pdeathsig QUIT'
    REDIS='redis-server --bind 127.0.0.1 --repl-diskless-sync-delay 0'
    NATS='nats-server -a 127.0.0.1 -sd nats'
"#;

const PORTS: usize = 12;

/// A directory with servers, which end when the lab is dropped.
pub(super) struct Lab {
    servers: Vec<Child>,
    folder: TempDir,
    ports: Vec<u16>,
}

impl Lab {
    /// `cert.pem` and `key.pem` are for 127.0.0.1, and the certificate is its own authority.
    pub(super) fn new() -> Lab {
        let folder = tempfile::tempdir().unwrap();
        fs::set_permissions(folder.path(), Permissions::from_mode(0o777)).unwrap();
        let issued = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        let listeners = [(); PORTS].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let lab = Lab {
            servers: Vec::new(),
            folder,
            ports: listeners.map(|listener| listener.local_addr().unwrap().port()).into(),
        };
        lab.write("cert.pem", &issued.cert.pem());
        lab.write("key.pem", &issued.signing_key.serialize_pem());
        lab
    }

    pub(super) fn write(&self, name: &str, text: &str) {
        fs::write(self.folder.path().join(name), text).unwrap();
    }

    pub(super) fn address(&self, server: usize) -> String {
        format!("127.0.0.1:{}", self.ports[server])
    }

    /// Starts server number N, whose script ends with `exec`, and waits until it listens at `$PN`, which is also `$PORT`.
    pub(super) fn start(&mut self, script: &str) {
        let number = self.servers.len();
        let path = self.folder.path().join(format!("{number}.log"));
        let log = File::create(&path).unwrap();
        let mut command = self.command(script);
        command.env("PORT", self.ports[number].to_string());
        command.env("SPARE_PORT", self.ports[PORTS - 1 - number].to_string());
        let server = command.stdout(log.try_clone().unwrap()).stderr(log).spawn();
        self.servers.push(server.unwrap());
        let address = self.address(number);
        testkit::eventually("the server to listen", || {
            let (ended, log) = (self.servers[number].try_wait().unwrap(), fs::read_to_string(&path).unwrap());
            assert_eq!(ended, None, "{script}: {log}");
            TcpStream::connect(&address).map_err(|_| log)
        });
    }

    pub(super) fn signal(&self, server: usize, signal: Signal) {
        kill(Pid::from_raw(self.servers[server].id() as i32), signal).unwrap();
    }

    /// The exit code of a script, and all that it has printed.
    pub(super) fn run(&self, script: &str) -> (Option<i32>, String) {
        let output = self.command(script).output().unwrap();
        let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        (output.status.code(), printed)
    }

    /// Repeats a script until it succeeds.
    pub(super) fn until(&self, script: &str) {
        testkit::eventually(script, || match self.run(script) {
            (Some(0), _) => Ok(()),
            failed => Err(failed),
        });
    }

    fn command(&self, script: &str) -> Command {
        let mut command = Command::new("setpriv");
        command.args(["--pdeathsig", "KILL", "sh", "-ec", &format!("{PRELUDE}{script}")]);
        let ports = self.ports.iter().enumerate();
        command.envs(ports.map(|(number, port)| (format!("P{number}"), port.to_string())));
        command.env("LOADGEN", env!("CARGO_BIN_EXE_loadgen"));
        command.current_dir(self.folder.path()).stdin(Stdio::null());
        command
    }
}

impl Drop for Lab {
    fn drop(&mut self) {
        for server in self.servers.iter_mut().rev() {
            if let Ok(None) = server.try_wait() {
                // PostgreSQL then ends its other processes, and frees its shared memory.
                let is_postgres = fs::read_to_string(format!("/proc/{}/comm", server.id()))
                    .is_ok_and(|name| name == "postgres\n");
                let signal = if is_postgres { Signal::SIGQUIT } else { Signal::SIGKILL };
                let _ = kill(Pid::from_raw(server.id() as i32), signal);
                let _ = server.wait();
            }
        }
    }
}
