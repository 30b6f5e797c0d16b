//! `line-store ADDRESS FILE [--data=memory]`: the store of the examples, for the tests of `loadgen` and `chaos`.
//!
//! The store is the test executable itself, in a process of its own, so that nothing has to be built or installed.

#![allow(clippy::unwrap_used)]

use std::collections::HashMap;
use std::fs::File;
use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::Command;
use std::sync::Mutex;
use std::{env, thread};

use nix::sys::prctl::set_pdeathsig;
use nix::sys::signal::Signal;
use testkit::Program;

/// Marks a test that finds the store in `PATH`; its value is the launcher.
const LAUNCHER: &str = "LINE_STORE_LAUNCHER";

/// Runs the calling test again with `line-store` in its `PATH`, which a running test cannot change. There, this returns a program that
/// starts others like `node-exec`. In the first process, it returns `None` once the test has passed.
pub(super) fn install() -> Option<String> {
    let store = Program::new(line_store).exec(r#""$@""#);
    if let Ok(launcher) = env::var(LAUNCHER) {
        return Some(launcher);
    }
    let (folder, tests) = (tempfile::tempdir().unwrap(), env::current_exe().unwrap());
    let launcher = folder.path().join("launcher");
    write_script(&folder.path().join("line-store"), &store);
    write_script(&launcher, "shift 4; exec \"$@\"");
    let path = format!("{}:{}", folder.path().display(), env::var("PATH").unwrap());
    let mut again = Command::new(tests);
    again.args(["--exact", thread::current().name().unwrap()]);
    let output = again.env("PATH", path).env(LAUNCHER, launcher).output().unwrap();
    let printed = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    assert!(printed.contains("ok. 1 passed"), "{printed}");
    None
}

/// Not written by this process: a child that another test starts meanwhile would keep the file open for writing, and then it cannot be
/// executed.
fn write_script(path: &Path, line: &str) {
    let write = r#"printf '#!/bin/sh\n%s\n' "$1" > "$0" && chmod +x "$0""#;
    let written = Command::new("sh").args(["-c", write]).arg(path).arg(line).status();
    assert!(written.unwrap().success());
}

/// The process of the store.
fn line_store(arguments: &[&str]) {
    set_pdeathsig(Signal::SIGKILL).unwrap();
    let (address, file) = match *arguments {
        [address, file] => (address, file),
        [address, _, "--data=memory"] => (address, "/dev/null"),
        _ => panic!("usage: line-store ADDRESS FILE [--data=memory]"),
    };
    let store = &Mutex::new(Store::open(file));
    let listener = TcpListener::bind(address).unwrap();
    thread::scope(|scope| {
        for stream in listener.incoming().flatten() {
            scope.spawn(move || serve(&stream, store));
        }
    });
}

fn serve(mut stream: &TcpStream, store: &Mutex<Store>) -> Option<()> {
    stream.set_nodelay(true).ok()?;
    let mut requests = BufReader::new(stream);
    loop {
        let line = whole_line(&mut requests)?;
        let (number, request) = line.split_once(' ')?;
        let response = store.lock().unwrap().execute(request);
        stream.write_all(format!("{number} {response}\n").as_bytes()).ok()?;
    }
}

/// The next line, unless it was cut off.
fn whole_line(reader: &mut impl BufRead) -> Option<String> {
    let mut line = String::new();
    reader.read_line(&mut line).ok()?;
    line.strip_suffix('\n').map(str::to_owned)
}

struct Store {
    values: HashMap<String, String>,
    writes: u64,
    /// The log has a line for each write.
    log: File,
}

impl Store {
    fn open(file: &str) -> Store {
        let log = File::options().create(true).append(true).open(file).unwrap();
        let (mut values, mut writes, mut length) = (HashMap::new(), 0, 0);
        let mut earlier = BufReader::new(File::open(file).unwrap());
        while let Some(line) = whole_line(&mut earlier) {
            let (key, value) = line.split_once(' ').unwrap();
            values.insert(key.to_owned(), value.to_owned());
            (writes, length) = (writes + 1, length + line.len() as u64 + 1);
        }
        // A kill may have cut off the last write.
        if log.metadata().unwrap().len() > length {
            log.set_len(length).unwrap();
        }
        Store { values, writes, log }
    }

    fn execute(&mut self, request: &str) -> String {
        match request.splitn(3, ' ').collect::<Vec<_>>()[..] {
            ["put", key, value] => {
                self.log.write_all(format!("{key} {value}\n").as_bytes()).unwrap();
                self.values.insert(key.to_owned(), value.to_owned());
                self.writes += 1;
                "ok".to_owned()
            }
            ["get", key] => match self.values.get(key) {
                Some(value) => format!("value {value}"),
                None => "absent".to_owned(),
            },
            ["status", ..] => format!("writes {}", self.writes),
            _ => "error unknown request".to_owned(),
        }
    }
}
