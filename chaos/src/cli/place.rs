//! `--on`: where the nodes run.

use hosts::place::Inventory;
use scenario::{RunOption, admit_options};

use super::run::RunArgs;

/// Reads the file given with `--on`, if any. Returns an error message if that fails, or if an option does not suit the place or engine.
pub(super) fn load_place(arguments: &RunArgs) -> Result<Option<Inventory>, String> {
    let place = arguments.on.as_deref().map(Inventory::load).transpose();
    let place = place.map_err(|error| error.to_string())?;
    let given = [
        arguments.on.as_ref().map(|_| RunOption::On),
        arguments.counted_runs().map(|_| RunOption::Seeds),
        arguments.toxiproxy.as_ref().map(|_| RunOption::Toxiproxy),
        arguments.proxy_api.map(|_| RunOption::ProxyApi),
        arguments.node_arguments.first().map(|_| RunOption::NodeArguments),
        arguments.results.is_set().then_some(RunOption::ResultFiles),
    ];
    let given: Vec<RunOption> = given.into_iter().flatten().collect();
    match admit_options(&given, place.as_ref(), arguments.engine).first() {
        Some(refusal) => Err(format!("error: {refusal}")),
        None => Ok(place),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::path::Path;

    use clap::Parser;

    use super::super::run::options;
    use super::super::{Cli, Command};
    use super::*;

    fn parse(arguments: &[&str]) -> Result<RunArgs, clap::Error> {
        let command = ["chaos", "run"].iter().chain(arguments);
        match Cli::try_parse_from(command)?.command {
            Command::Run(arguments) => Ok(arguments),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn only_real_processes_run_elsewhere() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("lab.yaml");
        std::fs::write(&file, "ssh: { hosts: [db1, db2] }").unwrap();
        let on = ["leader-kill", "--on", file.to_str().unwrap()];
        assert!(load_place(&parse(&on).unwrap()).unwrap().is_some());
        assert!(load_place(&parse(&on[..1]).unwrap()).unwrap().is_none());
        let simulated = parse(&[&on[..], &["--engine", "sim"]].concat()).unwrap();
        let error = load_place(&simulated).unwrap_err();
        assert!(error.contains("--on is not possible with --engine sim"), "{error}");
    }

    #[test]
    fn a_sweep_writes_no_result_files() {
        let junit = ["leader-kill", "--engine", "sim", "--junit", "junit.xml"];
        assert!(load_place(&parse(&junit).unwrap()).is_ok());
        let sweep = parse(&[&junit[..], &["--seeds", "2"]].concat()).unwrap();
        assert_eq!(
            load_place(&sweep).unwrap_err(),
            "error: --junit and --summary do not support --count-only or --seeds; use --repeat alone"
        );
    }

    #[test]
    fn an_external_cluster_gets_no_arguments() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("lab.yaml");
        std::fs::write(&file, "ssh: { hosts: [db1], running: {} }").unwrap();
        let on = ["leader-kill", "--on", file.to_str().unwrap()];
        assert!(load_place(&parse(&on).unwrap()).is_ok());
        let with_argument = parse(&[&on[..], &["--node-arg=--quiet"]].concat()).unwrap();
        let error = load_place(&with_argument).unwrap_err();
        assert!(error.starts_with("error: --node-arg has no effect"), "{error}");
    }

    #[test]
    fn the_command_that_repeats_a_run_names_the_file() {
        let arguments = parse(&["leader-kill", "--on", "lab.yaml"]).unwrap();
        let command = options(&arguments, "leader-kill", "run".into(), 7).unwrap().command;
        let again = Cli::try_parse_from(&command).unwrap().command;
        let Command::Run(again) = again else { panic!("{command:?}") };
        assert_eq!(again.on.as_deref(), Some(Path::new("lab.yaml")), "{command:?}");
        assert_eq!(again.seed, Some(7));
    }

    #[test]
    fn options_that_need_this_machine_are_refused() {
        for other in [&["--toxiproxy=localhost"][..], &["--proxy-api=127.0.0.1:0"], &["--seeds=5"]] {
            let arguments = [&["leader-kill", "--on", "lab.yaml"][..], other].concat();
            assert!(parse(&arguments).is_err(), "{other:?}");
        }
        assert!(parse(&["--gallery", "--on", "lab.yaml"]).is_err());
    }
}
