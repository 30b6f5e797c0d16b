use super::*;

/// A command line in which `A` and `B` are files with these texts.
fn command_line(line: &str, texts: [&str; 2]) -> Result<CommandLine, String> {
    let folder = tempfile::tempdir().unwrap();
    for (name, text) in ["A", "B"].into_iter().zip(texts) {
        let text = text.replace("ycsb: B", &format!("ycsb: {}/B", folder.path().display()));
        std::fs::write(folder.path().join(name), text).unwrap();
    }
    let words = ["loadgen"].into_iter().chain(line.split(' ')).map(|word| match word {
        "A" | "B" => folder.path().join(word).into(),
        word => word.into(),
    });
    CommandLine::expanded(words.collect())
}

fn joined(line: &CommandLine) -> String {
    line.words[1..].join(" ".as_ref()).into_string().unwrap()
}

fn expanded(line: &str, texts: [&str; 2]) -> Result<String, String> {
    command_line(line, texts).map(|line| joined(&line))
}

#[test]
fn a_file_of_options_is_read_as_people_write_it() {
    for (line, text, expected) in [
        ("run --config A", "x-a: &a 200\nrate: *a\nthresholds:\n  # - a\n", "run --rate=200"),
        ("run --config A", "stages: [1s@5, 2s@9]\nmix: { get: '9' }", "run --mix=get=9 --stages=1s@5,2s@9"),
        ("run --config A -qd2s", "duration: 1m", "run -qd2s"),
        ("run --config A --preset ycsb-c", "mix: put=1\npreload: false", "run --no-preload --preset ycsb-c"),
        ("run --config A", "preload: false", "run"),
        ("load --config A", "duration: 1m\nkey-space: 5", "load --key-space=5"),
        ("compare -- --config A", "target: raft://\nrate: 5", "compare -- --rate=5"),
    ] {
        assert_eq!(expanded(line, [text, ""]).as_deref(), Ok(expected), "{text}");
    }
    let error = expanded("run --config A", ["thresholds:\n  - response: p99<2ms", ""]).unwrap_err();
    assert!(error.contains("a list of texts, each in quotes"), "{error}");
}

#[test]
fn a_later_file_of_ycsb_overrides_only_its_own_properties() {
    let workload =
        "workload=core\nrecordcount=9\nreadproportion=0.5\nupdateproportion=0.5\nreadallfields=True";
    for (second, flags, expected) in [
        ("recordcount=500", "", "--key-space=500 "),
        ("scanlengthdistribution=zipfian", "", "--key-space=9 "),
        ("fieldlengthdistribution=uniform", "", "--value-size=64..1000 "),
        ("fieldcount=1\nfieldlength=8", "", "--value-size=64 "),
        ("fieldlengthdistribution=zipfian", " --value-size 99", "--value-size 99"),
        ("target=500\nthreadcount=8", " --closed", "--clients=8 "),
        ("operationcount=0", "", "--until-stopped"),
    ] {
        let line = expanded(&format!("run --ycsb A --ycsb B{flags}"), [workload, second]).unwrap();
        assert!(line.contains("--mix=get=500000,put=500000 ") && line.contains(expected), "{line}");
    }
    let error = expanded("run --ycsb A --preset ycsb-c", [workload, ""]).unwrap_err();
    assert!(error.ends_with("leave one out"), "{error}");
}

#[test]
fn only_options_without_a_loop_get_the_default_load() {
    let completed = |line: &str| {
        let options = Vec::from_iter(line.split(' ').map(str::to_owned));
        with_default_load(&options, &[("closed", None), ("duration", Some("10s"))]).join(" ")
    };
    assert_eq!(completed("-d 1s"), "--closed -d 1s");
    assert_eq!(completed("-n 5"), "--closed -n 5");
    assert_eq!(completed("-r 5"), "-r 5");
}

#[test]
fn a_limit_holds_under_another_option_or_the_command_is_refused() {
    for (line, texts, expected) in [
        ("run --ycsb A --clients 4", ["target=100", ""], "--rate=100 … --max-in-flight 4"),
        ("run --ycsb A -qc4", ["target=100", ""], "--rate=100 … --max-in-flight=4 -q"),
        ("run --concurrency=4 --config A", ["qps: 100", ""], "--max-in-flight=4 --rate=100"),
        ("run --ycsb A --config B", ["target=100", "clients: 4"], "--rate=100 … --max-in-flight=4"),
        ("run --ycsb A", ["target=100\nthreadcount=8", ""], "--rate=100 … --max-in-flight=8"),
        ("run --ycsb A", ["warmuptime=3", ""], "--warmup=3s"),
        ("run --config A -r5", ["clients: 8\nmax-in-flight: 1k", ""], "run --max-in-flight=8 -r5"),
        ("run --config A -r5", ["clients: 1k\nmax-in-flight: 8", ""], "run --max-in-flight=8 -r5"),
        ("run --config A -r5", ["stages: 2s@9", ""], "limits the duration … add --duration"),
        ("run --config A -r5 -d1s", ["stages: 2s@9", ""], "run -r5 -d1s"),
        ("run --config A -c4 --max-in-flight 9", ["rate: 5", ""], "leave one out"),
        (
            "run --config A --preset ycsb-c",
            ["ycsb: B", "target=100\nrecordcount=9"],
            "run --rate=100 --preset",
        ),
        ("search --config A", ["rate: 100", ""], "search --max-rate=100"),
        ("search --config A", ["stages: 2s@9", ""], "limits the rate … add --max-rate"),
        ("coordinate -- --ycsb A -d1s", ["operationcount=9", ""], "agents end together"),
    ] {
        let result = expanded(line, texts).unwrap_or_else(|error| error);
        assert!(expected.split(" … ").all(|part| result.contains(part)), "{line}: {result}");
    }
}

/// Each flag of each command beside each limit. The value of the limit, which has 77 in it, has to reach the command line.
#[test]
fn no_flag_drops_a_limit_that_it_does_not_replace() {
    const RATE: &str = "rate stages closed rates max-rate";
    const IN_FLIGHT: &str = "clients max-in-flight";
    // The probes of these two commands have their own length.
    const OPERATIONS: &str = "operations until-stopped search sweep";
    const DURATION: &str = "duration stages until-stopped search";
    let limits = [
        ("--config A", "rate: 77", RATE),
        ("--config A", "stages: 77s@77", "stages rates max-rate"),
        ("--config A", "arrival: burst:77@1s", "arrival closed rates max-rate"),
        ("--config A", "arrival: replay:77", "arrival rates max-rate"),
        ("--config A", "closed: true\nclients: 77", IN_FLIGHT),
        ("--config A", "max-in-flight: 77", IN_FLIGHT),
        ("--config A", "operations: 77", OPERATIONS),
        ("--config A", "duration: 77s", DURATION),
        ("--config A", "connections: 77", "connections"),
        ("--config A", "catch-up: 77x", "catch-up search sweep"),
        ("--ycsb A", "target=77", RATE),
        ("--ycsb A", "threadcount=77", IN_FLIGHT),
        ("--ycsb A", "operationcount=77", OPERATIONS),
        ("--ycsb A", "maxexecutiontime=77", DURATION),
    ];
    let takers = PROGRAM.get_subcommands().filter(|command| named(command, "config").is_some());
    let (mut kept, mut refused) = (0, 0);
    for command in takers {
        let name = command.get_name();
        for flag in command.get_arguments().filter_map(Arg::get_long) {
            let value = if ["config", "ycsb"].contains(&flag) { " B" } else { "" };
            let other = if flag == "config" { "seed: 1" } else { "recordcount=9" };
            for (file, text, replacing) in limits {
                let line = format!("{name} {file} --{flag}{value}");
                match command_line(&line, [text, other]) {
                    Ok(expanded) if joined(&expanded).contains("77") => kept += 1,
                    Ok(expanded) => {
                        let is_replaced = replacing.split(' ').any(|one| one == flag || one == name);
                        assert!(is_replaced || name == "load", "`{line}` drops `{text}`");
                        let is_same = replacing.split(' ').next() == Some(flag) || text.starts_with(flag);
                        assert!(
                            is_same || !expanded.warnings.is_empty(),
                            "`{line}` is silent about `{text}`"
                        );
                    }
                    Err(error) => {
                        assert!(
                            error.ends_with("to replace that limit") || flag == "preset",
                            "{line}: {error}"
                        );
                        refused += 1;
                    }
                }
            }
        }
    }
    assert!(kept > refused && refused > 0, "{kept} kept, {refused} refused");
}

#[test]
fn a_setting_that_another_option_drops_is_named() {
    let run = PROGRAM.find_subcommand("run").unwrap();
    let flags = || run.get_arguments().filter_map(Arg::get_long);
    for flag in flags() {
        let words = ["loadgen", "run", &format!("--{flag}")].map(OsString::from);
        let given = Given::at(&words, 1).unwrap();
        for name in flags().filter(|name| *name != flag) {
            let said = match precedence::merge(&given, "A", vec![(name.to_owned(), None)]) {
                Ok(merged) if merged.kept.iter().any(|(kept, _)| kept == name) => continue,
                Ok(merged) => merged.warnings.concat(),
                Err(error) => error,
            };
            assert!(said.contains(&format!("--{name} of A")), "--{flag} drops {name}: {said}");
        }
    }
}
