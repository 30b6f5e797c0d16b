//! Sampling of processes that listen, are killed and restart.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};

use testkit::Program;

use super::accumulators::Accumulators;
use super::sampler::Pages;
use super::watched::{CurrentPid, Watched};

const S: u64 = 1_000_000_000;

/// The process that the tests sample. It listens at an address, uses some CPU time, and exits when its standard input ends.
fn listen(arguments: &[&str]) {
    let listener = TcpListener::bind(arguments[0]).unwrap();
    use_cpu_time();
    let mut output = std::io::stdout();
    writeln!(output, "\nlistens at {}", listener.local_addr().unwrap()).unwrap();
    output.flush().unwrap();
    std::io::stdin().read_to_end(&mut Vec::new()).unwrap();
}

/// Uses at least 30 ms. The kernel counts CPU time in ticks of 10 ms.
fn use_cpu_time() {
    while hosts::proc::process_cpu().unwrap() < 30_000_000 {
        std::hint::black_box((0..1_000_000_u64).sum::<u64>());
    }
}

/// A worker process of a server, like a PostgreSQL backend. Afterwards it `ends` or `stays`.
fn work(arguments: &[&str]) {
    use_cpu_time();
    let mut output = std::io::stdout();
    writeln!(output, "\nhas worked").unwrap();
    output.flush().unwrap();
    if arguments == ["stays"] {
        std::io::stdin().read_to_end(&mut Vec::new()).unwrap();
    }
}

struct Server {
    child: Child,
    address: SocketAddr,
}

impl Server {
    fn start(program: &Program, address: &str) -> Server {
        let mut child =
            program.command(&[address]).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let address = lines
            .map(Result::unwrap)
            .find_map(|line| Some(line.strip_prefix("listens at ")?.parse().unwrap()));
        Server { child, address: address.unwrap() }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn open(watched: Vec<Watched>) -> Accumulators {
    let pages = Arc::new(Pages::new(watched.len()));
    Accumulators::open(watched, pages)
}

#[test]
fn a_server_is_found_by_its_port_even_after_a_restart() {
    let program = Program::new(listen);
    let one = Server::start(&program, "127.0.0.1:0");
    let address = one.address.to_string();
    let first_pid = one.child.id();
    let mut accumulators = open(vec![Watched::this_process(), Watched::server("node1", &address)]);
    accumulators.sample(0);
    accumulators.sample(S);
    drop(one);
    accumulators.sample(2 * S);
    // No process listens, and the next search is due one second later, in sample time.
    accumulators.sample(2 * S + S / 4);
    let two = Server::start(&program, &address);
    accumulators.sample(3 * S);
    accumulators.sample(4 * S);
    accumulators.sample(5 * S);
    let second_pid = two.child.id();
    let resources = accumulators.close(S, 10);
    let node = &resources.processes[1];
    assert_eq!(node.pids, [first_pid, second_pid]);
    let pid = |index: usize| {
        let process = resources.samples[index].processes[1].as_ref();
        process.map(|process| process.pid)
    };
    assert_eq!(
        (0..7).map(pid).collect::<Vec<_>>(),
        [Some(first_pid), Some(first_pid), None, None, None, Some(second_pid), Some(second_pid)]
    );
    // The first process was older than the sampling, so its earlier usage does not count. All usage of the second one
    // counts.
    assert!(node.cpu >= Some(30_000_000), "{node:?}");
    let so_far: Vec<u64> = resources
        .samples
        .iter()
        .filter_map(|sample| sample.processes[1].as_ref())
        .map(|process| process.cpu_user + process.cpu_system)
        .collect();
    assert!(so_far.is_sorted(), "{so_far:?}");
    assert_eq!(resources.notes, Vec::<String>::new());
}

#[test]
fn a_late_process_is_sampled_from_its_start() {
    let program = Program::new(listen);
    let socket = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = socket.local_addr().unwrap().to_string();
    drop(socket);
    let mut accumulators = open(vec![Watched::server("node1", &address)]);
    accumulators.sample(0);
    let server = Server::start(&program, &address);
    accumulators.sample(S);
    let resources = accumulators.close(S, 0);
    assert_eq!(resources.processes[0].pids, [server.child.id()]);
    assert!(resources.processes[0].cpu >= Some(30_000_000));
}

#[test]
fn a_process_without_a_port_is_not_searched_again() {
    let program = Program::new(listen);
    let one = Server::start(&program, "127.0.0.1:0");
    let watched =
        Watched { name: "node1".into(), pid: Some(one.child.id()), listens: None, ..Watched::server("", "") };
    let mut accumulators = open(vec![watched]);
    accumulators.sample(0);
    drop(one);
    (1..5).for_each(|second| accumulators.sample(second * S));
    let resources = accumulators.close(S, 0);
    assert_eq!(resources.processes[0].pids.len(), 1);
    assert!(resources.samples[1..].iter().all(|sample| sample.processes == [None]));
    assert_eq!(resources.notes, Vec::<String>::new());
}

impl CurrentPid for Mutex<Option<u32>> {
    fn current_pid(&self) -> Option<u32> {
        *self.lock().unwrap()
    }
}

#[test]
fn a_server_with_an_owner_is_followed_through_a_restart_at_once() {
    let program = Program::new(listen);
    let one = Server::start(&program, "127.0.0.1:0");
    let first_pid = one.child.id();
    let owner = Arc::new(Mutex::new(Some(first_pid)));
    let mut accumulators = open(vec![Watched::owned("n1", owner.clone())]);
    accumulators.sample(0);
    drop(one);
    accumulators.sample(1);
    accumulators.sample(2);
    let two = Server::start(&program, "127.0.0.1:0");
    *owner.lock().unwrap() = Some(two.child.id());
    accumulators.sample(3);
    let resources = accumulators.close(S, 0);
    let pids = resources.samples.iter().map(|sample| Some(sample.processes[0].as_ref()?.pid));
    assert_eq!(Vec::from_iter(pids), [Some(first_pid), None, None, Some(two.child.id())]);
    assert_eq!(resources.notes, Vec::<String>::new());
}

/// The server only starts child processes: one that ends, and one that is still there at the end.
#[test]
fn processes_that_a_server_has_started_are_part_of_it() {
    let program = Program::new(work);
    let script = format!("read start; ({}); ({}); exit", program.exec("ends"), program.exec("stays"));
    let mut server = Command::new("sh")
        .args(["-c", &script])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let watched = Watched { pid: Some(server.id()), listens: None, ..Watched::server("postgres", "") };
    let mut accumulators = open(vec![Watched::this_process(), watched]);
    accumulators.sample(0);
    let mut input = server.stdin.take().unwrap();
    writeln!(input, "start").unwrap();
    let mut lines = BufReader::new(server.stdout.take().unwrap()).lines();
    for _ in 0..2 {
        assert!(lines.any(|line| line.unwrap() == "has worked"));
    }
    accumulators.sample(S);
    drop(input);
    server.wait().unwrap();
    let resources = accumulators.close(S, 1);
    let postgres = &resources.processes[1];
    assert_eq!(postgres.pids, [server.id()]);
    assert!(postgres.cpu >= Some(60_000_000), "{postgres:?}");
    assert!(postgres.threads.iter().any(|thread| thread.cpu > 0), "{postgres:?}");
    let last = resources.samples.last().unwrap().processes[1].as_ref().unwrap();
    assert!(last.threads > 1 && last.rss_bytes > 0, "{last:?}");
}

/// Sampling should take at most 0.1 % of a core; the limit here leaves room for a busy machine and an unoptimised
/// build. This measures CPU time, not wall time.
#[test]
fn a_sample_costs_little() {
    const SAMPLES: u64 = 200;
    let program = Program::new(listen);
    let server = Server::start(&program, "127.0.0.1:0");
    let watched = vec![Watched::this_process(), Watched::server("node1", &server.address.to_string())];
    let mut accumulators = open(watched);
    (0..SAMPLES).for_each(|second| accumulators.sample(second * S));
    let resources = accumulators.close(S, 0);
    let cost = resources.sampling_cpu.unwrap() / SAMPLES;
    println!("{cost} ns of CPU time per sample");
    assert!(cost < 20_000_000, "{cost} ns of CPU time per sample");
}
