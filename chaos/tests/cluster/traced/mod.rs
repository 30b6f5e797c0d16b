//! The tracer: on single calls of `probe.py`, and in whole runs.

#![cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]

mod clocks;
mod power;
mod rules;
pub(crate) mod runs;
mod states;
mod stores;

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use tempfile::TempDir;
use tracer::{Model, Report, Request, Tracer, Watch};

const DISKS: Watch =
    Watch { disks: true, reads: false, clocks: false, drift: false, fast_clock: None, crash_states: None };

/// `probe.py` below a tracer, in its data directory.
struct Probe {
    tracer: Tracer,
    process: Child,
    answers: Receiver<String>,
    folder: TempDir,
}

impl Probe {
    fn start(watch: Watch) -> Probe {
        let folder = tempfile::tempdir().unwrap();
        let data = folder.path().join("data");
        fs::create_dir(&data).unwrap();
        let tracer = Tracer::start(env!("CARGO_BIN_EXE_chaos").as_ref(), watch, &data).unwrap();
        let (process, answers) = spawn(&tracer, data);
        Probe { tracer, process, answers, folder }
    }

    fn data(&self) -> PathBuf {
        self.folder.path().join("data")
    }

    fn kill(&mut self) {
        self.process.kill().unwrap();
        self.process.wait().unwrap();
    }

    fn restart(&mut self) {
        self.kill();
        (self.process, self.answers) = spawn(&self.tracer, self.data());
    }

    fn ask(&self, request: Request) -> Report {
        self.tracer.ask(&request).unwrap()
    }

    fn send(&self, expression: &str) {
        writeln!(self.process.stdin.as_ref().unwrap(), "{expression}").unwrap();
    }

    fn answer(&self) -> String {
        self.answers.recv_timeout(Duration::from_secs(60)).unwrap()
    }

    fn evaluate(&self, expression: &str) -> String {
        self.send(expression);
        self.answer()
    }

    /// Makes these calls, which have to succeed.
    fn run(&self, calls: &str) {
        assert_eq!(self.evaluate(&format!("bool([{calls}])")), "True", "{calls}");
    }

    fn cut(&self, model: Model, torn: Option<u64>) -> Report {
        self.ask(Request::CutPower { model, torn })
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.data().join(name)).unwrap()
    }

    /// All names, each file with its content.
    fn files(&self) -> String {
        let entries = fs::read_dir(self.data()).unwrap().map(|entry| {
            let name = entry.unwrap().file_name().into_string().unwrap();
            if self.data().join(&name).is_dir() { name + "/" } else { format!("{name}={}", self.read(&name)) }
        });
        let mut entries: Vec<String> = entries.collect();
        entries.sort();
        entries.join(" ")
    }
}

impl Drop for Probe {
    fn drop(&mut self) {
        self.kill();
    }
}

fn spawn(tracer: &Tracer, data: PathBuf) -> (Child, Receiver<String>) {
    let mut command = tracer
        .enclose(Command::new("python3").args(["-IS", "-c", include_str!("probe.py")]).current_dir(data));
    let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    tracer.ask(&Request::Attach(process.id().cast_signed())).unwrap();
    let (lines, (sender, answers)) = (BufReader::new(process.stdout.take().unwrap()).lines(), channel());
    std::thread::spawn(move || lines.map_while(Result::ok).try_for_each(|line| sender.send(line)));
    (process, answers)
}
