//! `chaos hunt`.

mod arguments;
mod progress;

use std::error::Error;
use std::path::PathBuf;
use std::process::ExitCode;

use edges::streams::print_coloured;
use hunt::hunter::{Admitted, Directory, Options, named_directory};
use record::format::plural;
use record::{Hunt, Outcome};
use reports::document::{Depth, Place};
use scenario::Span;

use self::progress::Progress;
use super::run::parse_flags;
use super::{exit_code, print_stderr, usage_error};

pub(super) use self::arguments::HuntArgs;

pub(super) fn main(mut arguments: HuntArgs) -> ExitCode {
    super::start_logging();
    let (admitted, named) = match admit(&mut arguments) {
        Ok(admitted) => admitted,
        Err(error) => return usage_error(error),
    };
    let folder = match Directory::lock(named.clone(), &admitted.store_name()) {
        Ok(Some(folder)) => folder,
        Ok(None) => {
            let folder = named.unwrap_or_default();
            return usage_error(format!(
                "error: the hunt in {} is still running; stop it first",
                folder.display()
            ));
        }
        Err(error) => return exit_code(Err(error)),
    };
    match admitted.first_record(&folder, parse_options) {
        Ok(record) => exit_code(hunt(&arguments, admitted, &folder, record)),
        Err(error) => usage_error(error),
    }
}

/// Checks the options before anything is written. Also returns the directory that they name, or else an error message.
fn admit(arguments: &mut HuntArgs) -> Result<(Admitted, Option<PathBuf>), String> {
    arguments.error().map_or(Ok(()), Err)?;
    let folder = named_directory(arguments.out.as_deref(), arguments.resume)?;
    let options = arguments.options();
    let (place, store) = (options.flags.load_place(&[])?, arguments.store.store()?);
    let admitted = Admitted::new(options, store.as_ref(), place)?;
    arguments.results.open()?;
    Ok((admitted, folder))
}

fn parse_options(command: &[String]) -> Option<Options> {
    HuntArgs::parse(command).ok().map(|arguments| arguments.options())
}

fn hunt(
    arguments: &HuntArgs,
    admitted: Admitted,
    folder: &Directory,
    record: Hunt,
) -> Result<Outcome, Box<dyn Error>> {
    let interruptible = super::interruptible("healing faults and writing the page")?;
    print_stderr(&first_line(arguments.time, &record, folder));
    let record =
        admitted.hunt(folder, record, parse_flags, &interruptible, &Progress::new(&arguments.results))?;
    report(arguments, &record, folder)
}

fn first_line(time: Span, record: &Hunt, folder: &Directory) -> String {
    let shard = record.shard.map(|shard| format!(", as shard {shard}"));
    let (store, folder) = (record::format::printable(&record.store), folder.path().display());
    if record.end.is_final() {
        return format!(
            "the hunt in {folder} began at {}, and has ended; this is its result",
            record::format::printable(&record.started_at)
        );
    }
    let (verb, after) = match record.checkpoint {
        None => ("hunting", String::new()),
        Some(_) => {
            let (time, runs) =
                (record::format::duration(record.duration), plural(record.counts.runs(), "run"));
            ("resuming the hunt", format!(", after {time} and {runs}"))
        }
    };
    format!(
        "{verb} in {store} for {time} with `episodes: {}`{}{after}: {folder} (seed {})",
        record.generator,
        shard.unwrap_or_default(),
        record.seed
    )
}

/// Writes and prints the result. Trouble with the output does not hide a find.
fn report(arguments: &HuntArgs, record: &Hunt, folder: &Directory) -> Result<Outcome, Box<dyn Error>> {
    let written = folder.write(record);
    reports::index::link_back(folder.path());
    let document = reports::hunt_document(record, folder.path(), Place::Nowhere);
    let written = std::iter::once(written).chain(arguments.results.finish(&document));
    print_coloured(if arguments.json {
        format!("{}\n", serde_json::to_string(record)?)
    } else {
        document.text(Depth::Brief, arguments.color)
    });
    let mut outcome = record.outcome;
    for error in written.filter_map(Result::err) {
        print_stderr(&format!("error: {}", record::with_causes(&*error)));
        outcome = outcome.max(Outcome::Error);
    }
    Ok(outcome)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use hunt::hunter::resumed;
    use record::HuntEnd;
    use scenario::Store;

    use super::*;

    /// Of the first release with hunts: runs 1 and 4 are counted, 3 was interrupted, and 2 was under way.
    fn earlier() -> Hunt {
        serde_json::from_str(include_str!("../../../../reports/tests/fixtures/hunt-version-1/hunt.json"))
            .unwrap()
    }

    fn resume(hunt: Hunt, options: &str) -> Result<Hunt, String> {
        let command = format!("chaos hunt --resume {options}");
        let options = parse_options(&Vec::from_iter(command.split(' ').map(str::to_owned))).unwrap();
        resumed(hunt, Path::new("out"), &options, &Store::built_in("etcd").unwrap(), parse_options)
    }

    #[test]
    fn a_hunt_of_an_earlier_release_repeats_the_runs_that_it_has_not_finished() {
        let hunt = resume(earlier(), "--target etcd --for 600s --jobs 2").unwrap();
        let checkpoint = hunt.checkpoint.unwrap();
        assert_eq!((checkpoint.started_runs, checkpoint.open_runs), (4, vec![2, 3]));
        assert_eq!(checkpoint.to_shrink, ["runs/4"]);
        assert_eq!((hunt.counts.runs(), hunt.counts.episodes, hunt.end), (2, 30, HuntEnd::Unfinished));

        let mut longer = earlier();
        longer.counts.outcomes.insert(Outcome::Pass, 5000);
        let checkpoint = resume(longer, "--target etcd").unwrap().checkpoint.unwrap();
        assert_eq!((checkpoint.started_runs, checkpoint.open_runs), (5002 + 1024, vec![3]));
    }

    #[test]
    fn other_options_are_refused_with_what_differs() {
        for (options, why) in [
            ("--for 1h", "--for 3600s instead of --for 600s"),
            ("--strict --seed 7", "--seed 7 instead of no --seed, --strict instead of no --strict"),
            ("--shard 1/2", "--shard 1/2 instead of no --shard"),
            ("--with password=SeCrEt", "password="),
        ] {
            let error = resume(earlier(), options).unwrap_err();
            assert!(error.contains(why) && !error.contains("SeCrEt"), "{error}");
        }
        let newer = Hunt { generator: 99, ..earlier() };
        assert!(resume(newer, "--target etcd").unwrap_err().contains("no generator 99"));
    }
}
