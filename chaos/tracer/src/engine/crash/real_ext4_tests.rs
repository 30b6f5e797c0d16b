//! Holds the model `ext4` to the real file system.
//!
//! A traced program makes a short random list of calls on a loop device. A copy of that device is then what a power cut would leave, and
//! the model has to be able to give the same files.

use std::collections::{BTreeMap, HashMap};
use std::fs;
use std::io::Write;
use std::os::unix::fs::{MetadataExt, symlink};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::{Choice, Inode, State, Unsynced, inode};
use crate::engine::Engine;
use crate::engine::thread::Thread;
use crate::{Model, Request, TracedArgs, TracerArgs, Watch};

const LISTS: u64 = 400;
const WATCH: Watch =
    Watch { disks: true, reads: false, clocks: false, drift: false, fast_clock: None, crash_states: None };
const FILES: [&str; 4] = ["a", "b", "c", "d/e"];
/// Evaluates its arguments, of which any may fail, and then waits with its files open.
const PROGRAM: &str = r#"
import ctypes, mmap, os, sys
libc, long, kept = ctypes.CDLL(None), ctypes.c_long, []
def on(name, flags, call):
    fd = os.open(name, flags)
    call(fd)
    os.close(fd)
def store(fd, at, data, synced):
    kept.append(mmap.mmap(fd, 0))
    kept[-1][at:at + 1] = data
    if synced is not None: kept[-1].flush(synced, 1)
for call in sys.argv[1:]:
    try: eval(call)
    except (OSError, ValueError, IndexError): pass
open("../done", "w")
sys.stdin.read()
"#;

fn draw_call(rng: &mut ChaCha8Rng, byte: u8) -> String {
    let [name, other] = [(); 2].map(|()| FILES.choose(rng).unwrap());
    let [at, len] =
        [[0, 100, 4096, 5000, 8192], [1, 100, 3000, 4096, 6000]].map(|choices| *choices.choose(rng).unwrap());
    let data = format!("bytes([{byte}]) * {len}");
    let on = |flags: &str, call: &str| format!("on('{name}', os.O_RDWR{flags}, lambda fd: {call})");
    let fallocate = |mode: u8| on("", &format!("libc.fallocate(fd, {mode}, long({at}), long({len}))"));
    match rng.random_range(0..25) {
        0..3 => on(" | os.O_CREAT", &format!("os.pwrite(fd, {data}, {at})")),
        3..6 => on(" | os.O_CREAT | os.O_APPEND", &format!("os.write(fd, {data})")),
        6 => on(" | os.O_DSYNC", &format!("os.pwrite(fd, {data}, {at})")),
        7 => on(" | os.O_CREAT | os.O_TRUNC", &format!("os.write(fd, {data})")),
        8 => format!("os.write(os.open('{name}', os.O_RDWR | os.O_TRUNC), {data})"),
        9 => format!("os.truncate('{name}', {at})"),
        10 => fallocate(*[0, 1].choose(rng).unwrap()),
        11 => fallocate(*[3, 16].choose(rng).unwrap()),
        12..15 => format!("os.rename('{name}', '{other}')"),
        15 => format!("os.link('{name}', '{other}')"),
        16 => format!("os.unlink('{name}')"),
        17 => format!("libc.renameat2(-100, b'{name}', -100, b'{other}', 2)"),
        18 | 19 => on("", "os.fsync(fd)"),
        20 | 21 => on("", "os.fdatasync(fd)"),
        22 => format!("on('{}', os.O_RDONLY, os.fsync)", [".", "d"].choose(rng).unwrap()),
        23 => on("", "libc.sync_file_range(fd, long(0), long(0), 7)"),
        _ => on(
            "",
            &format!("store(fd, {at}, bytes([{byte}]), {})", ["None", "0", "4096"].choose(rng).unwrap()),
        ),
    }
}

fn run(program: &str, arguments: &[&str], paths: &[&Path]) {
    let output = Command::new(program).args(arguments).args(paths).output().unwrap();
    assert!(output.status.success(), "{program}: {output:?}");
}

struct Mount(PathBuf);

impl Mount {
    fn new(image: &Path, at: PathBuf) -> Mount {
        fs::create_dir_all(&at).unwrap();
        // Otherwise the reads of the tracer would change inodes.
        run("mount", &["-o", "loop,noatime"], &[image, &at]);
        Mount(at)
    }
}

impl Drop for Mount {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("--lazy").arg(&self.0).status();
    }
}

/// By name: the number of the inode, and the content.
type Files = BTreeMap<&'static str, (u64, Vec<u8>)>;

fn read_files(data: &Path) -> Files {
    let read = |name: &&'static str| {
        Some((*name, (fs::metadata(data.join(name)).ok()?.ino(), fs::read(data.join(name)).unwrap())))
    };
    FILES.iter().filter_map(read).collect()
}

/// The contents as runs of equal bytes.
fn shown(files: &Files) -> String {
    let runs = |bytes: &[u8]| {
        Vec::from_iter(bytes.chunk_by(u8::eq).map(|run| format!("{}×{}", run.len(), run[0]))).join(" ")
    };
    Vec::from_iter(files.iter().map(|(name, (_, bytes))| format!("{name}: {}", runs(bytes)))).join("; ")
}

/// Makes the calls below the tracer. Returns when they are done.
fn trace(engine: &mut Engine, data: &Path, done: &Path, calls: &[String]) -> std::process::Child {
    // A thread that the test starts before it is traced would stay untraced.
    let mut program = Command::new("sh");
    program.args(["-c", r#"read -r line; exec "$0" "$@""#]).arg(std::env::current_exe().unwrap());
    program.args(["--ignored", "--nocapture", "become_the_traced_program"]).current_dir(data);
    program
        .env("TRACED_CALLS", calls.join("\n"))
        .env("TRACER", fs::read_link("/proc/thread-self").unwrap().file_name().unwrap());
    let child = program.stdin(Stdio::piped()).stdout(Stdio::null()).spawn().unwrap();
    engine.obey(Request::Attach(child.id().cast_signed())).unwrap();
    writeln!(child.stdin.as_ref().unwrap()).unwrap();
    while !done.exists() {
        assert!(!engine.threads.is_empty(), "the program has ended");
        engine.disk.advance();
        match Thread::poll_any() {
            Some((thread, stop)) => engine.handle(thread, stop),
            None => std::thread::sleep(std::time::Duration::from_micros(200)),
        }
    }
    child
}

#[test]
#[ignore = "a part of the next test"]
fn become_the_traced_program() {
    let (Ok(calls), Ok(tracer)) = (std::env::var("TRACED_CALLS"), std::env::var("TRACER")) else {
        return;
    };
    let program =
        ["python3", "-IS", "-c", PROGRAM].into_iter().chain(calls.lines()).map(Into::into).collect();
    crate::exec_traced(&TracedArgs { watch: WATCH, tracer: tracer.parse().unwrap(), program }).unwrap();
}

/// The state in which so many changes survive, and each file has its choices. Also returns how many options each of these had.
fn state_of(
    unsynced: &Unsynced,
    changes: usize,
    chosen: &HashMap<Inode, Vec<usize>>,
) -> (State, HashMap<Inode, Vec<usize>>) {
    let mut options = HashMap::<Inode, Vec<usize>>::new();
    let state = unsynced.state(Model::Ext4, &mut |choice, count| match choice {
        Choice::Change(index, _) => usize::from(index < changes),
        Choice::Length(file) | Choice::Data(file) => {
            let asked = options.entry(file).or_default();
            asked.push(count);
            chosen.get(&file).and_then(|chosen| chosen.get(asked.len() - 1)).copied().unwrap_or(0)
        }
    });
    (state, options)
}

/// Tries all choices for a file that has `now`, until it has `wanted`.
fn choices_for(
    unsynced: &Unsynced,
    changes: usize,
    file: Inode,
    now: &[u8],
    wanted: &[u8],
) -> Option<Vec<usize>> {
    let mut chosen = Vec::new();
    loop {
        let ((state, mut options), mut bytes) =
            (state_of(unsynced, changes, &[(file, chosen.clone())].into()), now.to_vec());
        if let Some(patch) = state.patches.iter().find(|patch| patch.inode == file) {
            bytes.resize(patch.len as usize, 0);
            patch
                .bytes
                .iter()
                .for_each(|(at, part)| bytes[*at as usize..][..part.len()].copy_from_slice(part));
        }
        if bytes == wanted {
            return Some(chosen);
        }
        let options = options.remove(&file)?;
        chosen.resize(options.len(), 0);
        let last = (0..options.len()).rfind(|index| chosen[*index] + 1 < options[*index])?;
        chosen.truncate(last + 1);
        chosen[last] += 1;
    }
}

/// A state of the model that is the `real` one. `now` has the contents of all files that may be in it.
fn find_state(
    unsynced: &Unsynced,
    data: &Path,
    now: &HashMap<Inode, Vec<u8>>,
    real: &Files,
) -> Option<State> {
    let entry = |name: &str| {
        let path = data.join(name);
        (inode(&fs::metadata(path.parent().unwrap()).unwrap()), path.file_name().unwrap().to_owned())
    };
    (0..=unsynced.count_changes(Model::Ext4)).find_map(|changes| {
        let mut names = HashMap::<_, _>::from_iter(
            FILES.map(|name| (entry(name), fs::metadata(data.join(name)).ok().as_ref().map(inode))),
        );
        for naming in state_of(unsynced, changes, &HashMap::new()).0.lost_namings.iter().rev() {
            let exchanged =
                naming.from.as_ref().and_then(|from| names.insert(from.clone(), naming.subject)?);
            names.insert(
                naming.to.clone(),
                if naming.exchanges { exchanged } else { naming.previous.as_ref().map(inode) },
            );
        }
        let mut chosen = HashMap::new();
        for name in FILES {
            match (names[&entry(name)], real.get(name)) {
                (None, None) => {}
                (Some(file), Some((number, wanted))) if file.1 == *number => {
                    drop(chosen.insert(file, choices_for(unsynced, changes, file, &now[&file], wanted)?))
                }
                _ => return None,
            }
        }
        Some(state_of(unsynced, changes, &chosen).0)
    })
}

/// Returns whether the real disk lacked anything, or else what it had that the model cannot give.
fn try_list(folder: &Path, mount: &Mount, calls: &[String]) -> Result<bool, String> {
    let (data, done) = (mount.0.join("data"), folder.join("done"));
    let _ = (fs::remove_dir_all(&data), fs::remove_file(&done));
    fs::create_dir_all(data.join("d")).unwrap();
    fs::write(data.join("a"), [1; 8192]).and_then(|()| fs::write(data.join("b"), [2; 4500])).unwrap();
    run("sync", &["--file-system"], &[&data]);
    // Through a link, so that the tracer has its own files elsewhere.
    let mut engine = Engine::new(&TracerArgs { watch: WATCH, data: folder.join("data") }).unwrap();
    let mut program = trace(&mut engine, &data, &done, calls);
    let device = fs::metadata(&data).unwrap().dev();
    let in_flight =
        format!("/sys/dev/block/{}:{}/inflight", rustix::fs::major(device), rustix::fs::minor(device));
    testkit::eventually("an idle device", || {
        fs::read_to_string(&in_flight)
            .unwrap()
            .split_whitespace()
            .all(|count| count == "0")
            .then_some(())
            .ok_or("it writes")
    });
    run("cp", &["--sparse=always"], &[&folder.join("disk"), &folder.join("copy")]);
    engine.kill_all();
    let _ = program.wait();
    let real = read_files(&Mount::new(&folder.join("copy"), folder.join("after")).0.join("data"));
    fs::remove_file(folder.join("copy")).unwrap();

    let (journal, whole) = (&mut engine.disk.journal, read_files(&data));
    let removed = journal
        .removed_files()
        .map(|file| (inode(&file.metadata().unwrap()), fs::read(super::path_of(file)).unwrap()));
    let now =
        whole.values().map(|(number, bytes)| ((device, *number), bytes.clone())).chain(removed).collect();
    let state = find_state(&journal.unsynced().unwrap(), &data, &now, &real)
        .ok_or_else(|| format!("ext4: {}\nthe program saw: {}", shown(&real), shown(&whole)))?;
    journal.undo(&state).unwrap();
    assert_eq!(shown(&read_files(&data)), shown(&real), "{calls:#?}");
    Ok(real != whole)
}

#[test]
#[ignore = "needs root, a loop device and mkfs.ext4; `.ci/release file-systems` runs it"]
fn the_model_can_give_whatever_a_real_ext4_leaves() {
    let (seed, folder) = (testkit::seed(), tempfile::tempdir().unwrap());
    let (folder, mut rng) = (folder.path(), ChaCha8Rng::seed_from_u64(seed));
    fs::File::create(folder.join("disk")).unwrap().set_len(32 << 20).unwrap();
    run("mkfs.ext4", &["-q", "-T", "default", "-E", "lazy_itable_init=0"], &[&folder.join("disk")]);
    let mount = Mount::new(&folder.join("disk"), folder.join("before"));
    symlink(mount.0.join("data"), folder.join("data")).unwrap();
    symlink(folder.join("done"), mount.0.join("done")).unwrap();
    let (mut losses, mut wrong) = (0, Vec::new());
    for _ in 0..LISTS {
        let calls = Vec::from_iter((10..rng.random_range(13..19)).map(|byte| draw_call(&mut rng, byte)));
        match try_list(folder, &mount, &calls) {
            Ok(has_lost) => losses += u64::from(has_lost),
            Err(result) => wrong.push(format!("{}\n{result}", calls.join("\n"))),
        }
    }
    println!("ext4 has lost something in {losses} of {LISTS} lists");
    assert!(wrong.is_empty(), "the model cannot give {} results:\n\n{}", wrong.len(), wrong.join("\n\n"));
    assert!(losses > LISTS / 4, "the copies show no power cut");
}
