//! Which parts of the code may know which others.

use std::collections::BTreeSet;
use std::path::Path;

use crate::{crates, files, read, root, without_tests};

/// Modules that import each other, directly or through others, are one: nobody can read, test or replace any of them alone.
#[test]
fn top_modules_have_no_cycle_of_imports() {
    let mut imports = BTreeSet::new();
    for path in files("rs") {
        let Some((package, within)) = path.to_str().unwrap().split_once("/src/") else {
            continue;
        };
        let top = within.split(['/', '.']).next().unwrap();
        if top == "main" {
            continue;
        }
        let root = read(Path::new(package).join("src/lib.rs"));
        // Tests may look at everything.
        if root.contains(&format!("#[cfg(test)]\nmod {top};"))
            || within.split('/').any(|part| ["tests", "tests.rs"].contains(&part))
        {
            continue;
        }
        for imported in imported(&without_tests(&read(&path))) {
            imports.insert((format!("{package}::{top}"), format!("{package}::{imported}")));
        }
    }
    assert!(imports.len() > 100, "imports are not found: {imports:?}");
    assert!(imports.iter().any(|(from, _)| from.starts_with("chaos/checker::")));
    let found = in_cycles(imports);
    assert!(found.is_empty(), "{found:?}: put what they need into a module below them");
}

#[test]
fn a_cycle_of_three_modules_is_found() {
    let imports = [("main", "a"), ("a", "b"), ("b", "c"), ("c", "a"), ("c", "leaf"), ("d", "d")];
    let imports = imports.map(|(from, to)| (from.to_owned(), to.to_owned()));
    let found = in_cycles(imports.clone().into());
    assert_eq!(found, imports[1..4].iter().cloned().collect());
}

/// What remains of the imports without modules that import nothing, or that nothing imports.
fn in_cycles(mut imports: BTreeSet<(String, String)>) -> BTreeSet<(String, String)> {
    imports.retain(|(from, to)| from != to);
    loop {
        let (importing, imported): (BTreeSet<String>, BTreeSet<String>) = imports.iter().cloned().unzip();
        let before = imports.len();
        imports.retain(|(from, to)| imported.contains(from) && importing.contains(to));
        if imports.len() == before {
            return imports;
        }
    }
}

/// The modules that a text names from the root of its crate on.
fn imported(code: &str) -> BTreeSet<String> {
    let name = |text: &str| -> String {
        let letters = text.trim_start().chars();
        letters.take_while(|c| c.is_alphanumeric() || *c == '_').collect()
    };
    let mut found = BTreeSet::new();
    for rest in code.split("crate::").skip(1) {
        let Some(list) = rest.strip_prefix('{') else {
            found.insert(name(rest));
            continue;
        };
        let mut depth = 0;
        found.insert(name(list));
        for (at, letter) in list.char_indices() {
            match letter {
                '{' => depth += 1,
                '}' if depth == 0 => break,
                '}' => depth -= 1,
                ',' if depth == 0 => {
                    found.insert(name(&list[at + 1..]));
                }
                _ => {}
            }
        }
    }
    found
}

/// A new kind of fault or of store is one file, and its names in the lists of its directory: nothing else in the suite knows which there
/// are.
#[test]
fn faults_and_stores_are_known_to_their_own_folder_only() {
    // What a scenario is for that names no store. `Store::File` stands for all others.
    let usual = "Store::Raft";
    for (folder, list) in [("chaos/scenario/src/fault", "Fault::"), ("chaos/scenario/src/store", "Store::")] {
        let kinds = files("rs").into_iter().filter(|path| path.starts_with(folder));
        assert!(kinds.count() > 1, "{folder} is elsewhere now");
        for path in files("rs") {
            if path.starts_with(folder) || within_suite(&path).is_none() {
                continue;
            }
            let code = without_tests(&read(&path)).replace(usual, "").replace("Store::File", "");
            let named = code.split(list).skip(1);
            let named = named.filter(|rest| rest.starts_with(|letter: char| letter.is_ascii_uppercase()));
            let named: Vec<&str> =
                named.map(|rest| rest.split(|c: char| !c.is_alphanumeric()).next().unwrap()).collect();
            assert!(named.is_empty(), "{} knows {named:?}", path.display());
        }
    }
}

/// The sources of `chaos` that know scenarios or records.
const SUITE: [&str; 7] =
    ["src", "scenario/src", "nodes/src", "runner/src", "judge/src", "judge/analysis/src", "hunt/src"];

/// The path of such a file below its `src`.
fn within_suite(path: &Path) -> Option<&str> {
    SUITE.iter().find_map(|folder| path.strip_prefix(Path::new("chaos").join(folder)).ok()?.to_str())
}

/// The files of the suite that have one of these words outside their tests.
fn files_naming(words: &[&str]) -> Vec<String> {
    let names = files("rs").into_iter().filter_map(|path| {
        let name = within_suite(&path)?;
        let code = without_tests(&read(&path));
        (!name.contains("tests") && words.iter().any(|word| code.contains(word))).then(|| name.to_owned())
    });
    names.collect()
}

/// A verdict follows from the record alone, and whoever changes a check builds nothing else to test it.
#[test]
fn the_judge_depends_on_nothing_that_starts_a_process_or_opens_a_socket() {
    let ours = ["analysis", "checker", "edges", "judge", "notation", "record", "storefile"];
    for line in crates(&["--package=judge", "--package=analysis", "--edges=normal,dev"]) {
        let words = Vec::from_iter(line.split([' ', ',']));
        let is_ours = line.contains(root().to_str().unwrap());
        assert!(
            !is_ours || ours.contains(&words[0]),
            "{line}: move the plain data down, or tell it in the `Brief`"
        );
        // Tokio needs `mio` for sockets, processes and signals.
        assert!(!["hyper", "mio", "nix", "rustls", "socket2", "tonic"].contains(&words[0]), "{line}");
    }
}

#[test]
fn no_check_sees_a_fault() {
    let of_checks = ["verdict/", "workloads/", "history/"];
    let mut seeing =
        files_naming(&["FaultWindow", "FaultEffect", "RecordedFault", "record.windows", "record.plan"]);
    seeing.retain(|name| of_checks.iter().any(|folder| name.starts_with(folder)));
    // These store the faults, make the timeline of them, or judge whether they have worked.
    let of_faults = ["commands", "copied", "faults", "partitions", "run_record", "validity"];
    assert_eq!(seeing, of_faults.map(|file| format!("verdict/{file}.rs")), "ask the `Timeline`");
}

#[test]
fn few_files_know_a_workload() {
    for words in [
        &[".locks", "\"locks\"", "locks::", "LockExpiry", "MutualExclusion"][..],
        &[
            ".transactions",
            "\"transactions\"",
            "workloads::transactions",
            "LostAppends",
            "CheckName::Isolation",
        ],
    ] {
        let mut others = files_naming(words);
        others.retain(|name| !name.starts_with("workloads/"));
        assert!((1..=6).contains(&others.len()), "ask the list of workloads: {others:?}");
    }
}

/// A copy of a built-in store's file is judged like the original.
#[test]
fn no_verdict_depends_on_who_wrote_the_store_file() {
    for folder in [
        "judge",
        "nodes/src/processes",
        "runner/src/run/drive",
        "runner/src/folder",
        "scenario/src/fault",
        "scenario/src/file/brief.rs",
        "scenario/src/testbed",
        "scenario/src/workloads",
    ] {
        let folder = Path::new("chaos").join(folder);
        assert!(root().join(&folder).exists(), "{} is elsewhere now", folder.display());
        for path in files("rs").into_iter().filter(|path| path.starts_with(&folder)) {
            let code = without_tests(&read(&path));
            let asks = ["user_file", "is_built_in", "builtin::has"].iter().any(|way| code.contains(way));
            assert!(!asks, "{}: decide by a field of the store file", path.display());
        }
    }
}

#[test]
fn imports_are_found_however_they_are_written() {
    let code = "use crate::one::{two, three};\nuse crate::{four, five::{six, seven}, eight};\nfn f() { crate::nine::g() }\n\
                // crate::ten\n#[cfg(test)]\nmod tests {\n use crate::eleven;\n}\n";
    let found: Vec<String> = imported(&without_tests(code)).into_iter().collect();
    assert_eq!(found, ["eight", "five", "four", "nine", "one"]);
}
