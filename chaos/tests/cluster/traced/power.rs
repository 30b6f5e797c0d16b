//! What a power cut leaves, in each model.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::time::{Duration, Instant};

use tracer::{Model, Request};

use super::{DISKS, Probe};

/// A probe whose disk has the file `a` with the text `old`.
pub(super) fn with_old_file() -> Probe {
    let probe = Probe::start(DISKS);
    probe.run("write('a', 'old'), sync('a'), sync('.')");
    probe
}

#[test]
fn synced_changes_survive_and_others_are_undone() {
    // The calls, and what is left of them with `ext4` and with `posix`.
    for (calls, ext4, posix) in [
        ("write('a', 'new'), os.truncate('a', 5000), write('a', '!', 4999, os.O_DSYNC)", "a=old!", "a=old!"),
        ("mapped('a', 'new'), os.truncate('a', 5000)", "a=old", "a=old"),
        ("write('a', 'longer')", "a=old", "a=old"),
        ("os.truncate('a', 0), sync('.'), write('a', 'new'), write_out('a')", "a=", "a=old"),
        ("write('a', 'new'), sync('a'), write('a', '!', flags=os.O_APPEND)", "a=new", "a=new"),
        ("write('a', 'newer', flags=os.O_DSYNC)", "a=newer", "a=newer"),
        ("os.writev(os.open('a', os.O_WRONLY), [b'n', b'ewer'])", "a=old", "a=old"),
        ("write('b', 'new'), sync('b')", "a=old b=new", "a=old"),
        ("write('b', 'new'), sync('.')", "a=old b=", "a=old b="),
        ("write('b', 'new'), os.rename('b', 'a'), sync('.')", "a=", "a="),
        ("write('b', ''), write('a', 'new', flags=os.O_DSYNC)", "a=new", "a=new"),
        ("write('b', ''), write('a', '!', 5000, os.O_DSYNC)", "a=old! b=", "a=old!"),
        ("os.mkdir('d'), sync('.'), write('b', ''), write('d/c', ''), sync('d')", "a=old b= d/", "a=old d/"),
        ("write('b', 'new'), sync('b'), sync('.'), exchange('a', 'b')", "a=old b=new", "a=old b=new"),
        ("write('a', 'new'), punch('a', 1 << 30, 4096)", "a=old", "a=old"),
        ("punch('a', 0, 4096)", "a=old", "a=old"),
        ("submit('a', 'newer')", "a=old", "a=old"),
        ("submit('a', 'newer', os.O_DSYNC), submit('a', 'bad')", "a=newer", "a=newer"),
        ("write('a', 'new'), os.write(os.open('a', os.O_WRONLY | os.O_DSYNC), b'')", "a=old", "a=old"),
        (
            "os.symlink('a', 'b'), sync('.'), write('b', '', flags=os.O_TRUNC), os.unlink('b')",
            "a=old b=old",
            "a=old b=old",
        ),
        ("protected('a', 'new')", "a=old", "a=old"),
        (
            "os.truncate('a', 16 << 20), sync('a'), mapped('a', 'new').flush(4096, 1), os.truncate('a', 3)",
            "a=old",
            "a=old",
        ),
        ("write('b', 'new'), sync('b'), os.rename('b', 'a')", "a=old b=new", "a=old"),
        ("write('a', 'n', flags=os.O_TRUNC), os.chmod('a', 0o400), os.unlink('a')", "a=old", "a=old"),
        ("os.truncate('a', 1), sync('a'), os.posix_fallocate(os.open('a', os.O_RDWR), 0, 9)", "a=o", "a=o"),
        ("os.mkdir('d'), os.link('a', 'd/b'), os.symlink('a', 'c'), os.rename('d', 'e')", "a=old", "a=old"),
        ("mapped('a', 'new').flush(), mapped('a', 'bad')", "a=new", "a=new"),
        ("os.system('cp a b; sync b .; cat b >> a')", "a=old b=old", "a=old b=old"),
        ("write('a', 'new'), os.rename('a', '../a'), sync('../a'), os.rename('../a', 'b')", "b=new", "b=new"),
    ] {
        for (model, expected) in [(Model::Ext4, ext4), (Model::Posix, posix)] {
            let left = testkit::eventually("a cut before ext4 commits by itself", || {
                let (probe, began) = (with_old_file(), Instant::now());
                probe.run(calls);
                probe.cut(model, None);
                (began.elapsed() < Duration::from_secs(5)).then(|| probe.files()).ok_or(began.elapsed())
            });
            assert_eq!(left.replace('\0', ""), expected, "{model}: {calls}");
        }
    }
}

#[test]
fn the_journal_outlives_the_process_but_not_its_data_directory() {
    let mut probe = with_old_file();
    probe.run("write('a', 'newer')");
    probe.restart();
    assert_eq!(probe.evaluate("read('a')"), "newer");
    assert_eq!((probe.cut(Model::Posix, None).loss.bytes, probe.files().as_str()), (5, "a=old"));

    probe.restart();
    probe.run("write('b', 'new')");
    fs::remove_dir_all(probe.data()).unwrap();
    fs::create_dir(probe.data()).unwrap();
    fs::write(probe.data().join("b"), "restored").unwrap();
    probe.restart();
    probe.cut(Model::Posix, None);
    assert_eq!(probe.files(), "b=restored");
}

#[test]
fn ext4_tears_whole_pages_and_keeps_a_prefix_and_posix_tears_sectors() {
    const FILES: usize = 60;
    let seed = testkit::seed();
    for (model, unit) in [(Model::Ext4, 4096), (Model::Posix, 512)] {
        let probe = Probe::start(DISKS);
        probe.run(&format!("write(str(n), 's' * 4096 + 'o' * 8192) for n in range({FILES})"));
        probe.ask(Request::SyncAll);
        probe.run(&format!("write(str(n), 'n' * 20480, 4096) for n in range({FILES})"));
        let loss = probe.cut(model, Some(seed)).loss;
        assert!(loss.bytes > 0 && loss.bytes_survived > 0, "{loss:?}");
        let texts = BTreeSet::from_iter((0..FILES).map(|number| probe.read(&number.to_string())));
        for text in &texts {
            assert!(text.starts_with(&"s".repeat(4096)) && !text[..12288].contains('\0'));
            assert!(text.as_bytes().chunks(unit).all(|part| *part == vec![part[0]; unit]));
        }
        assert!(
            texts.iter().any(|text| text.contains("on")),
            "{model}: a later write survives an earlier one"
        );
        assert_eq!(texts.iter().any(|text| text.contains('\0')), model == Model::Posix);
    }
}

#[test]
fn what_cannot_be_seen_is_kept_and_named_until_it_is_synced() {
    let probe = with_old_file();
    probe.ask(Request::Ignore(vec!["*messages".to_owned()]));
    probe.run(
        "write('../vote', 'n1'), write('../term', '1'), sync('../term'), sync('..'), os.mkdir('../log')",
    );
    probe.run("write('../temporary', 'x'), os.unlink('../temporary'), write('b', 'new')");
    probe.run("write('../messages', ''), os.rename('../messages', 'messages')");
    probe.run("write('a', 'o' * (65 << 20)), sync('a'), mapped('a', 'new')");
    let outside = probe.folder.path().canonicalize().unwrap();
    assert_eq!(
        Vec::from_iter(probe.cut(Model::Posix, None).unseen),
        [
            format!("the creation of {}/log (outside of the data directory)", outside.display()),
            format!("writes to {}/vote (outside of the data directory)", outside.display()),
            "writes to a (mapped into memory, with more than 64 MiB of data)".to_owned()
        ]
    );
    assert!(probe.read("a").starts_with("new") && !probe.data().join("b").exists());
}

#[test]
fn a_replaced_file_comes_back_as_the_same_inode_and_the_loss_names_the_missing_syncs() {
    let probe = with_old_file();
    let inode = || fs::metadata(probe.data().join("a")).unwrap().ino();
    let before = inode();
    probe.run("write('b', 'new'), sync('b'), sync('.'), os.rename('b', 'a'), write('a', '!')");
    let undone = probe.cut(Model::Posix, None).loss.undone;
    assert_eq!(
        undone,
        ["write to a (the file was not synced)", "rename of b to a (its directory was not synced)"]
    );
    assert_eq!((inode(), probe.files().as_str()), (before, "a=old b=new"));
}
