//! `chaos pack`, and the commands that read its files.

use std::fs;
use std::io::{Read, Write};

use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use tar::{EntryType, Header};

use crate::runs::{Scratch, chaos, printed, text};

/// Runs a command as this user, and asserts that it leaves no temporary file.
#[track_caller]
fn run_as(user: &str, scratch: &Scratch, line: &str, code: i32) -> String {
    let temporary = tempfile::tempdir().unwrap();
    let mut command = chaos(&Vec::from_iter(line.split(' ')));
    command.current_dir(scratch.folder.path()).env("TMPDIR", temporary.path()).env("USER", user);
    let said = printed(&command.output().unwrap(), code);
    assert_eq!(fs::read_dir(temporary.path()).unwrap().count(), 0);
    said
}

#[track_caller]
fn run(scratch: &Scratch, line: &str, code: i32) -> String {
    run_as("annabel", scratch, line, code)
}

fn stale_reads() -> Scratch {
    let scratch = Scratch::new();
    let file = scratch.write("name: stale\nduration: 3s\nworkload: { reads: serializable }\n");
    printed(&scratch.run(&file, &["--engine", "sim", "--seed", "1"]), 1);
    scratch
}

#[test]
fn a_packed_run_has_its_verdict_and_starts_nothing() {
    let scratch = stale_reads();
    assert_eq!(run(&scratch, "pack run", 0), "run.tar.gz\n");
    assert_eq!(run(&scratch, "check run.tar.gz --json", 1), run(&scratch, "check run --json", 1));
    for line in ["replay run.tar.gz --trust", "shrink run.tar.gz --trust", "pack run.tar.gz"] {
        assert!(run(&scratch, line, 2).contains("packed"));
    }
    for line in ["check run.tar.gz --report run.tar.gz", "pack run --out run/facts.json"] {
        assert!(run(&scratch, line, 2).contains("would overwrite"));
    }
    assert!(run_as("leader", &scratch, "pack run --out attachment", 0).contains("a name stays"));
    run(&scratch, "check attachment", 1);
}

#[test]
fn a_packed_run_has_nothing_of_its_machine() {
    let scratch = Scratch::new();
    let home = scratch.folder.path().join("private plans");
    fs::create_dir(&home).unwrap();
    let script = "echo \"marker: $USER on host=$(uname -n); in $0, /dev/shm/bob/a and /home/bob/lab/file with $DB_PASSWORD\"; \
        echo stored > \"$1/rows\"; exit 3";
    fs::write(home.join("dies"), script).unwrap();
    let store = "name: mine\nports: [api]\nclient: { builtin: redis }\n\
        node:\n  command: [sh, '{here}/dies', '{data}', '{api}', --token,\n    SeCrEt77]\n  env:\n    DB_PASSWORD: SeCrEt99\n\
        settings: { cookie: '' }\nsetup: { command: [echo, a], keep: { cookie: {} } }\n";
    fs::write(home.join("mine.yaml"), store).unwrap();
    scratch.write("name: a\nduration: 5s\ncluster: { nodes: 1, target: private plans/mine.yaml }\n");
    assert!(run(&scratch, "run scenario.yaml --out run", 5).contains("annabel"));
    run(&scratch, "pack run", 0);
    fs::remove_dir_all(home).unwrap();
    assert!(run(&scratch, "check run.tar.gz", 5).contains("marker"));

    let (file, mut content) = (fs::File::open(scratch.folder.path().join("run.tar.gz")).unwrap(), Vec::new());
    GzDecoder::new(file).read_to_end(&mut content).unwrap();
    let content = text(&content).replace("host=localhost", "");
    assert!(content.contains("run/nodes/n1/log") && content.contains("/masked/chaos"));
    let host = format!("host={};", fs::read_to_string("/proc/sys/kernel/hostname").unwrap().trim());
    let directory = scratch.folder.path().file_name().unwrap().to_str().unwrap();
    for private in
        ["annabel", "bob", "plans", "SeCrEt", "/rows", &host, directory, env!("CARGO_BIN_EXE_chaos")]
    {
        assert!(!content.contains(private), "{private} is in {content}");
    }
}

#[test]
fn the_commands_of_an_earlier_release_are_packed_without_their_arguments_and_output() {
    let scratch = Scratch::new();
    let content = |path: &std::path::Path| {
        let mut content = Vec::new();
        GzDecoder::new(fs::File::open(path).unwrap()).read_to_end(&mut content).unwrap();
        content
    };
    let earlier = content(
        concat!(env!("CARGO_MANIFEST_DIR"), "/records/redis/drill-sentinel-failover.tar.gz").as_ref(),
    );
    tar::Archive::new(&earlier[..]).unpack(scratch.folder.path()).unwrap();
    run(&scratch, "pack run", 0);
    run(&scratch, "check run.tar.gz", 0);
    let packed = text(&content(&scratch.folder.path().join("run.tar.gz")));
    for part in ["36323", "sentinel failover", "printed: OK"] {
        assert!(text(&earlier).contains(part) && !packed.contains(part), "{part}");
    }
    assert!(packed.contains("after command cli at 5.02 s"));
}

#[test]
fn a_packed_run_names_no_file_outside_itself() {
    let scratch = stale_reads();
    let (outside, file) = (scratch.write("private: words"), scratch.out().join("scenario.yaml"));
    let scenario = fs::read_to_string(&file).unwrap();
    for target in [outside.clone(), format!("{{ recorded: {{ path: a.yaml, copy: {outside} }} }}")] {
        fs::write(&file, scenario.replace("target: raft", &format!("target: {target}"))).unwrap();
        let mut archive = tar::Builder::new(GzEncoder::new(Vec::new(), flate2::Compression::fast()));
        archive.append_dir_all("run", scratch.out()).unwrap();
        let bytes = archive.into_inner().unwrap().finish().unwrap();
        fs::write(scratch.folder.path().join("run.tar.gz"), bytes).unwrap();
        let said = run(&scratch, "check run.tar.gz", 2);
        assert!(said.contains("outside itself") && !said.contains("private"), "{said}");
    }
}

/// An archive with nothing but a header, this many times.
fn headers(name: &str, kind: EntryType, bytes: u64, times: usize) -> Vec<u8> {
    let mut header = Header::new_ustar();
    header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
    header.set_entry_type(kind);
    header.set_size(bytes);
    header.set_cksum();
    let mut archive = GzEncoder::new(Vec::new(), flate2::Compression::fast());
    archive.write_all(&header.as_bytes().repeat(times)).unwrap();
    archive.finish().unwrap()
}

#[test]
fn a_wrong_archive_gets_a_short_refusal() {
    let scratch = stale_reads();
    run(&scratch, "pack run", 0);
    let file = scratch.folder.path().join("run.tar.gz");
    let whole = fs::read(&file).unwrap();
    let mut wrong_checksum = whole.clone();
    wrong_checksum[whole.len() - 6] ^= 1;
    for (content, why) in [
        (b"some text, and no archive".to_vec(), "damaged"),
        (whole[..whole.len() / 2].to_vec(), "damaged"),
        (wrong_checksum, "damaged"),
        (headers("run/history.jsonl", EntryType::Regular, 9, 1), "damaged"),
        (headers("run/history.jsonl", EntryType::Regular, 2 << 30, 1), "1 GiB"),
        (headers("run", EntryType::Directory, 0, 1001), "1,000 files"),
        (headers("run/../../beside", EntryType::Regular, 0, 1), "outside"),
        (headers("run/nodes", EntryType::Symlink, 0, 1), "link"),
        (headers("run/notes", EntryType::Regular, 0, 2), "twice"),
        (headers("run/notes", EntryType::Regular, 0, 1), "no single run"),
    ] {
        fs::write(&file, content).unwrap();
        let said = run(&scratch, "check run.tar.gz", 2);
        assert!(said.contains(why) && said.len() < 200, "{why}: {said}");
    }
}
