//! Database servers for tests: each in a directory and at a port of its own, which are gone after the test.

use std::ffi::OsStr;
use std::fs::{self, Permissions};
use std::io::Write;
use std::net::TcpListener;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tempfile::TempDir;

/// The settings of logins: `scram` and `hashed` need a password, all others none.
const LOGINS: &str = "host all scram 127.0.0.1/32 scram-sha-256\n\
     host all hashed 127.0.0.1/32 md5\n\
     host all all 127.0.0.1/32 trust\n";

const ROLES: &str = "CREATE ROLE scram LOGIN SUPERUSER PASSWORD 'one'\n\
     SET password_encryption = md5\n\
     CREATE ROLE hashed LOGIN SUPERUSER PASSWORD 'two'\n";

/// An account with a password, beside `root`, which has none.
const ACCOUNT: &str = "FLUSH PRIVILEGES;\n\
     CREATE USER me@'127.0.0.1' IDENTIFIED BY 'secret';\n\
     GRANT ALL ON *.* TO me@'127.0.0.1';\n";

/// A cluster of one node, which syncs nothing to disk.
const ALONE: [&str; 10] = [
    "--bind-address=127.0.0.1",
    "--socket=",
    "--innodb-flush-log-at-trx-commit=0",
    "--innodb-autoinc-lock-mode=2",
    "--binlog-format=ROW",
    "--wsrep-on=ON",
    "--wsrep-provider=/usr/lib/galera/libgalera_smm.so",
    "--wsrep-new-cluster",
    "--wsrep-node-address=127.0.0.1",
    "--wsrep-provider-options=gmcast.listen_addr=tcp://127.0.0.1:0",
];

/// The data of a server, which may be started several times.
pub(crate) struct Data {
    folder: TempDir,
    port: u16,
}

/// A running server. It is stopped when dropped.
pub(crate) struct Server {
    process: Child,
    pub(crate) address: String,
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = kill(Pid::from_raw(self.process.id() as i32), Signal::SIGQUIT);
        let _ = self.process.wait();
    }
}

impl Data {
    /// A new database cluster of PostgreSQL.
    pub(crate) fn postgres() -> Data {
        let data = Data::new();
        let create = ["--username=postgres", "--no-sync", "--locale=C", "--encoding=UTF8", "-D"];
        run(data.postgres_program("initdb").args(create).arg(data.path()), "");
        let alone = ["--single", "postgres", "-D"];
        run(data.postgres_program("postgres").args(alone).arg(data.path()), ROLES);
        fs::write(data.path().join("pg_hba.conf"), LOGINS).unwrap();
        data
    }

    /// Starts PostgreSQL with these settings.
    pub(crate) fn start_postgres(&self, settings: &[&str]) -> Server {
        let mut command = self.postgres_program("postgres");
        let port = self.port.to_string();
        command.args(["-h", "127.0.0.1", "-p", &port, "-D"]).arg(self.path());
        for setting in ["fsync=off", "unix_socket_directories="].iter().chain(settings) {
            command.args(["-c", setting]);
        }
        self.start(&mut command)
    }

    /// A new MariaDB server without databases.
    pub(crate) fn mariadb() -> Data {
        let data = Data::new();
        let create = ["--auth-root-authentication-method=normal", "--skip-test-db"];
        run(data.mariadb_program("mariadb-install-db").args(create), "");
        run(data.mariadb_program("mariadbd").arg("--bootstrap"), ACCOUNT);
        data
    }

    /// Starts MariaDB as a Galera cluster with a node of this name.
    pub(crate) fn start_galera(&self, name: &str) -> Server {
        let mut command = self.mariadb_program("mariadbd");
        command.args(ALONE).arg(format!("--port={}", self.port));
        command.arg("--wsrep-cluster-address=gcomm://").arg(format!("--wsrep-node-name={name}"));
        self.start(&mut command)
    }

    /// Where the server keeps its data.
    pub(crate) fn path(&self) -> PathBuf {
        self.folder.path().join("data")
    }

    fn new() -> Data {
        let folder = tempfile::tempdir().unwrap();
        // The user of the server creates its own directory inside.
        fs::set_permissions(folder.path(), Permissions::from_mode(0o777)).unwrap();
        let free = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = free.local_addr().unwrap().port();
        Data { folder, port }
    }

    /// A program of the newest version.
    fn postgres_program(&self, name: &str) -> Command {
        let versions = fs::read_dir("/usr/lib/postgresql").unwrap();
        let newest = versions.map(|version| version.unwrap().path()).max().unwrap();
        self.program("postgres", newest.join("bin").join(name))
    }

    fn mariadb_program(&self, name: &str) -> Command {
        let mut command = self.program("mysql", name);
        command
            .arg("--no-defaults")
            // Any MariaDB that starts deletes the temporary tables in its `tmpdir`.
            .arg(format!("--tmpdir={}", self.folder.path().display()))
            .arg(format!("--datadir={}", self.path().display()));
        command
    }

    /// A program that runs as `user`, because servers refuse to run as root. It is stopped with the test.
    fn program(&self, user: &str, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new("setpriv");
        if fs::metadata("/proc/self").unwrap().uid() == 0 {
            command.args(["--reuid", user, "--regid", user, "--init-groups"]);
        }
        command.args(["--pdeathsig", "QUIT"]).arg(program);
        command.current_dir(self.folder.path());
        command
    }

    fn start(&self, command: &mut Command) -> Server {
        let log = fs::File::create(self.folder.path().join("log")).unwrap();
        Server {
            process: command.stdout(log.try_clone().unwrap()).stderr(log).spawn().unwrap(),
            address: format!("127.0.0.1:{}", self.port),
        }
    }
}

/// Runs a program to its end. It must succeed.
fn run(command: &mut Command, input: &str) {
    let pipes = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut process = pipes.spawn().unwrap();
    process.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
    let output = process.wait_with_output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
}
