//! Finds the cause of a failure in what a node or a command has printed.
//!
//! The cause may be anywhere: etcd prints it before its usage text, Java between stack traces, and MariaDB before the lines of its
//! shutdown. No verdict depends on the choice of lines, but only on [whether the process has crashed](Log::shows_crash).

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::Path;

use edges::secrets::mask_line;
use edges::text::without_colours;
use nix::sys::signal::Signal;

use crate::target::Exit;

/// How many bytes are read from each end of a long log.
const PART_BYTES: u64 = 256 << 10;
/// A log of at most so many lines is shown whole.
const WHOLE_LINES_MAX: usize = 6;
/// The longest line that is shown whole. A longer one loses its middle.
const LINE_CHARS_MAX: usize = 300;
/// Stands for what is left out.
const GAP: &str = "…";

/// The log levels below a warning. They are matched case-sensitively.
const QUIET: [&str; 10] = ["INFO", "INF", "info", "DEBUG", "DBG", "debug", "TRACE", "LOG", "NOTICE", "Note"];
/// The log levels of warnings. These and the higher levels are matched case-insensitively.
const WARNINGS: [&str; 3] = ["warn", "warning", "wrn"];
const ERRORS: [&str; 4] = ["error", "err", "severe", "exception"];
const FATAL: [&str; 6] = ["fatal", "ftl", "panic", "panicked", "critical", "emerg"];
/// Phrases that indicate a failure in a line without a level.
const COMPLAINTS: [&str; 18] = [
    "cannot",
    "can't",
    "could not",
    "unable",
    "failed",
    "invalid",
    "unknown",
    "unrecognized",
    "unexpected",
    "bad ",
    "missing",
    "denied",
    "refused",
    "not defined",
    "not found",
    "no such",
    "already in use",
    "must be",
];
/// The fields in which a JSON line may have its level.
const LEVEL_FIELDS: [&str; 5] = ["level", "@level", "levelname", "severity", "error_severity"];
/// MongoDB's field for the first letter of the level. Other programs may have anything under that name.
const LETTER_FIELD: &str = "s";
/// The fields that follow the level, and those that explain nothing.
const LEADING_FIELDS: [&str; 5] = ["msg", "message", "@message", "error", "err"];
const IGNORED_FIELDS: [&str; 6] = ["ts", "t", "time", "timestamp", "caller", "stacktrace"];

/// The signals by which no program gives up.
const CRASH_SIGNALS: [Signal; 3] = [Signal::SIGSEGV, Signal::SIGBUS, Signal::SIGFPE];
/// How Go, the JVM and Python begin a line about such a signal, or about an error that their runtime has found.
const CRASH_REPORTS: [&str; 11] = [
    "panic: runtime error:",
    "[signal SIG",
    "SIGSEGV: ",
    "SIGBUS: ",
    "SIGFPE: ",
    "panic: assignment to entry in nil map",
    "panic: interface conversion:",
    "# A fatal error has been detected by the Java Runtime Environment",
    "Fatal Python error: Segmentation fault",
    "Fatal Python error: Bus error",
    "Fatal Python error: Floating",
];
/// How AddressSanitizer, the JVM, Rust, Redis, MariaDB and PostgreSQL mention such a signal within a line.
const CRASH_MENTIONS: [&str; 9] = [
    "ERROR: AddressSanitizer: ",
    "java.lang.InternalError: a fault occurred in",
    " has overflowed its stack",
    " crashed by signal: 11,",
    " crashed by signal: 7,",
    " got signal 11 ;",
    " got signal 7 ;",
    " was terminated by signal 11:",
    " was terminated by signal 7:",
];

/// What a node or a command has printed, without stack frames and usage texts.
#[derive(Debug, Default)]
pub struct Log {
    lines: Vec<Line>,
    reports_crash: bool,
}

#[derive(Debug)]
struct Line {
    text: String,
    severity: Severity,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Severity {
    Quiet,
    /// The line has no level, so it may continue the line before.
    Plain,
    Warning,
    Complaint,
    Error,
    Fatal,
}

impl Log {
    /// The file at `path`, from this byte on. A file that cannot be read is empty.
    pub fn read(path: &Path, from: u64) -> Log {
        let bytes = both_ends(path, from).unwrap_or_default();
        Log::new(&String::from_utf8_lossy(&bytes))
    }

    /// A log with this text.
    pub fn new(text: &str) -> Log {
        let (mut lines, mut is_usage) = (Vec::new(), false);
        for raw in text.lines().map(without_colours) {
            let (is_indented, text) = (raw.starts_with([' ', '\t']), readable(raw.trim()));
            let severity = if is_indented { Severity::Plain } else { severity(&text) };
            let is_frame =
                is_indented && ["at ", "File \"", "... ", "^"].iter().any(|start| text.starts_with(start));
            let is_noise = text.is_empty() || is_frame || (is_usage && severity < Severity::Complaint);
            is_usage |= text.to_lowercase().starts_with("usage:") || text.starts_with("Usage of ");
            if !is_noise {
                lines.push(Line { text, severity });
            }
        }
        Log { lines, reports_crash: reports_crash(text) }
    }

    /// Whether the process that has printed this and then ended has crashed, and did not give up. Runtimes and wrappers turn a signal into
    /// an exit code. Programs also give up by an abort, a panic or an exception, so these alone are no crash.
    pub fn shows_crash(&self, exit: Exit) -> bool {
        self.reports_crash || CRASH_SIGNALS.into_iter().any(|signal| exit.is_due_to(signal))
    }

    /// All lines of the log.
    pub fn lines(&self) -> impl Iterator<Item = &str> {
        self.lines.iter().map(|line| line.text.as_str())
    }

    /// The few lines that say why the process has failed: the errors, or else the first line, and the last ones.
    pub fn excerpt(&self) -> Vec<String> {
        let (mut chosen, count) = (self.errors(), self.lines.len());
        let last = if chosen.is_empty() || count <= WHOLE_LINES_MAX {
            chosen.extend((0..count).take(1));
            WHOLE_LINES_MAX - 1
        } else {
            2
        };
        chosen.extend(count.saturating_sub(last)..count);
        self.shown(&chosen)
    }

    /// The [excerpt](Log::excerpt) in one line.
    pub fn cause(&self) -> String {
        if self.lines.is_empty() { "(empty)".to_owned() } else { self.excerpt().join(" | ") }
    }

    /// For nodes that run but do not serve, each given with its name: a sentence with the errors of the first log with the highest
    /// severity.
    pub fn worst<'a>(logs: impl IntoIterator<Item = (&'a str, Log)>) -> Option<String> {
        let (name, log) = logs.into_iter().min_by_key(|(_, log)| std::cmp::Reverse(log.severity()))?;
        let errors = log.shown(&log.errors());
        (!errors.is_empty()).then(|| format!("from the log of {name}: {}", errors.join(" | ")))
    }

    fn severity(&self) -> Option<Severity> {
        self.lines.iter().map(|line| line.severity).max()
    }

    /// The numbers of the first two errors, which are often the cause of the others, of the first fatal one and of the last one.
    fn errors(&self) -> BTreeSet<usize> {
        let worst = self.severity().unwrap_or(Severity::Quiet);
        let least = worst.clamp(Severity::Complaint, Severity::Error);
        // Repetitions differ in their times and addresses.
        let mut seen = BTreeSet::new();
        let errors: Vec<usize> = (0..self.lines.len())
            .filter(|number| self.lines[*number].severity >= least)
            .filter(|number| seen.insert(self.lines[*number].text.replace(char::is_numeric, "")))
            .collect();
        let fatal = errors.iter().find(|number| self.lines[**number].severity == Severity::Fatal);
        let mut chosen = BTreeSet::new();
        for (number, continued) in [(errors.first(), 1), (errors.get(1), 0), (fatal, 3), (errors.last(), 1)] {
            let Some(&number) = number else { continue };
            let continues =
                |next: &usize| matches!(self.lines[*next].severity, Severity::Plain | Severity::Complaint);
            chosen.insert(number);
            chosen.extend((number + 1..self.lines.len()).take(continued).take_while(continues));
            // Such a line only announces the cause.
            chosen.extend(
                (number + 1..self.lines.len()).take(usize::from(self.lines[number].text.ends_with(':'))),
            );
        }
        chosen
    }

    fn shown(&self, chosen: &BTreeSet<usize>) -> Vec<String> {
        let mut shown = Vec::new();
        for &number in chosen {
            if !shown.is_empty() && !chosen.contains(&(number - 1)) {
                shown.push(GAP.to_owned());
            }
            shown.push(shortened(&mask_line(&self.lines[number].text)));
        }
        shown
    }
}

fn reports_crash(text: &str) -> bool {
    // Other programs give up with these words too, and the machine may be to blame for a lack of memory.
    let is_of_go = text.contains("\ngoroutine ");
    let lacks_memory = |line: &str| line.contains("out of memory") || line.contains("cannot allocate memory");
    let is_fatal = |line: &str| is_of_go && line.contains("fatal error: ") && !lacks_memory(line);
    // Go does not begin a new line for its report.
    let reports = |line: &str, start: &str| {
        line.starts_with(start) || is_of_go && start.starts_with("panic") && line.contains(start)
    };
    text.lines().map(str::trim_start).any(|line| {
        is_fatal(line)
            || CRASH_REPORTS.iter().any(|start| reports(line, start))
            || CRASH_MENTIONS.iter().any(|words| line.contains(words))
    })
}

fn both_ends(path: &Path, from: u64) -> io::Result<Vec<u8>> {
    let (mut file, mut bytes) = (File::open(path)?, Vec::new());
    file.seek(SeekFrom::Start(from))?;
    (&file).take(PART_BYTES).read_to_end(&mut bytes)?;
    let last_part = file.metadata()?.len().saturating_sub(PART_BYTES);
    if last_part > from + PART_BYTES {
        file.seek(SeekFrom::Start(last_part))?;
        bytes.push(b'\n');
    }
    file.take(PART_BYTES).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// A line of JSON as `level: message: error: name=value`, and any other as it is.
fn readable(line: &str) -> String {
    let Ok(mut fields) = serde_json::from_str::<serde_json::Map<String, serde_json::Value>>(line) else {
        return line.to_owned();
    };
    let text = |value: serde_json::Value| {
        value.as_str().map_or_else(|| value.to_string(), |text| text.replace('\n', " "))
    };
    fields.retain(|name, _| !IGNORED_FIELDS.contains(&name.as_str()));
    let has_letter = fields.get(LETTER_FIELD).and_then(|value| level_name(value.as_str()?)).is_some();
    let mut names = LEVEL_FIELDS.into_iter().chain(has_letter.then_some(LETTER_FIELD));
    let level = names.find_map(|name| fields.remove(name)).map(text);
    let mut parts = Vec::from_iter(level.map(|level| level_name(&level).map_or(level, str::to_owned)));
    parts.extend(LEADING_FIELDS.iter().filter_map(|name| fields.remove(*name)).map(text));
    let others: Vec<String> =
        fields.into_iter().map(|(name, value)| format!("{name}={}", text(value))).collect();
    parts.extend((!others.is_empty()).then(|| others.join(" ")));
    parts.join(": ")
}

/// The name of a level that is given by its first letter.
fn level_name(level: &str) -> Option<&'static str> {
    Some(match level {
        "F" => "fatal",
        "E" => "error",
        "W" => "warning",
        "I" => "info",
        "D" | "D1" | "D2" | "D3" | "D4" | "D5" => "debug",
        _ => return None,
    })
}

/// The severity of a line. The first word that is a log level decides.
fn severity(line: &str) -> Severity {
    let level = |word: &str| {
        let is_in = |words: &[&str]| words.iter().any(|one| one.eq_ignore_ascii_case(word));
        let levels = [
            (QUIET.contains(&word), Severity::Quiet),
            (is_in(&WARNINGS), Severity::Warning),
            (is_in(&FATAL), Severity::Fatal),
            (is_in(&ERRORS) || word.ends_with("Exception") || word.ends_with("Error"), Severity::Error),
        ];
        levels.into_iter().find_map(|(holds, severity)| holds.then_some(severity))
    };
    let mut words = line.split(|character: char| !character.is_ascii_alphanumeric());
    words.find_map(level).unwrap_or_else(|| {
        let line = line.to_lowercase();
        if COMPLAINTS.iter().any(|complaint| line.contains(complaint)) {
            Severity::Complaint
        } else {
            Severity::Plain
        }
    })
}

fn shortened(line: &str) -> String {
    let count = line.chars().count();
    if count <= LINE_CHARS_MAX {
        return line.to_owned();
    }
    let head: String = line.chars().take(LINE_CHARS_MAX * 2 / 3).collect();
    let tail: String = line.chars().skip(count - LINE_CHARS_MAX / 3).collect();
    format!("{head}{GAP}{tail}")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What programs print, and the words that name the cause.
    const FAILURES: &[(&str, &str)] = &[
        (
            "flag provided but not defined: -heartbeat_interval\nUsage:\n\n  etcd [flags]\nMember:\n  --name 'default'\n    Fatal if unknown.",
            "not defined: -heartbeat_interval",
        ),
        (
            "usage: store [-h]\n   [--port PORT]\nstore: error: unrecognized arguments: -x",
            "unrecognized arguments: -x",
        ),
        (
            "*** FATAL CONFIG FILE ERROR (Redis 7.0.15) ***\nReading the configuration file, at line 2\n>>> 'foo bar'\nBad directive",
            ">>> 'foo bar' | Bad directive",
        ),
        (
            "12:00 ERROR Main: Invalid config\nConfigException: Error processing zoo.cfg\n\tat a.b(C.java:1)\n\
             Caused by: java.lang.NumberFormatException: For input string: \"x\"\n\t... 2 more",
            "For input string: \"x\"",
        ),
        (
            "0 [Warning] failed to set a limit\n0 [ERROR] mariadbd: unknown variable 'a=1'\n0 [ERROR] Aborting",
            "variable 'a=1'",
        ),
        (
            "UTC [7] FATAL:  could not access file \"a\"\nTraceback (most recent call last):\n  File \"a.py\"\n    raise A()\nPatroniFatalException: 'Failed'",
            "could not access file \"a\"",
        ),
        ("nats-server: nats.conf:2:2: unknown field \"foo\"", "unknown field \"foo\""),
        (
            r#"{"level":"fatal","ts":"1","caller":"a.go:1","msg":"discovery failed","error":"address already in use","stacktrace":"a\nb"}"#,
            "fatal: discovery failed: address already in use |",
        ),
        ("thread 'main' panicked at a.rs:1:1:\nthe term went back", "a.rs:1:1: | the term went back"),
        (
            "==== PANIC (internal error) ====\npanicked at system.rs:2:6:\nUnable to read the ID: Corrupt file\n\
             Please report this error.\nVERSION: 1",
            "system.rs:2:6: | Unable to read the ID: Corrupt file",
        ),
        ("\u{1b}[31mERROR\u{1b}[0m no licence", "ERROR no licence"),
    ];

    #[test]
    fn the_cause_is_found_at_the_beginning_in_the_middle_and_at_the_end() {
        let noise = "12:00 INFO no error so far\n12:00 WARN cannot reach a peer\n".repeat(50);
        let noise = noise.as_str();
        for (printed, words) in FAILURES {
            for (before, after) in [("", noise), (noise, noise), (noise, "")] {
                let cause = Log::new(&format!("{before}{printed}\n{after}")).cause() + " |";
                assert!(cause.contains(words) && cause.len() < 600, "{words}: {cause}");
            }
        }
    }

    #[test]
    fn a_crash_is_told_from_giving_up_whatever_the_exit_code() {
        let shows_crash = |printed: &str, status| Log::new(printed).shows_crash(Exit::from_raw(status));
        for printed in [
            "panic: runtime error: index out of range [4] with length 1\n\ngoroutine 1 [running]:",
            "panic: cannot sync\n\tpanic: runtime error: invalid memory address or nil pointer dereference",
            "unexpected fault address 0x7f\nfatal error: fault\n[signal SIGBUS: bus error code=0x2]",
            "fatal error: concurrent map writes\n\ngoroutine 7 [running]:",
            "SIGSEGV: segmentation violation\nPC=0x7f m=0 sigcode=1",
            "#\n# A fatal error has been detected by the Java Runtime Environment:\n#",
            "Fatal Python error: Segmentation fault",
            "thread 'main' has overflowed its stack",
            "UTC [7] LOG:  startup process (PID 9) was terminated by signal 11: Segmentation fault",
        ] {
            assert!(shows_crash(printed, 2 << 8), "{printed}");
        }
        for printed in [
            "panic: cannot sync: input/output error\n\ngoroutine 1 [running]:",
            "http: panic serving 127.0.0.1:9: runtime error: index out of range\ngoroutine 1 [running]:",
            "fatal error: runtime: out of memory\n\ngoroutine 1 [running]:",
            "fatal error: cannot write the log",
            "INFO installed a handler for SIGSEGV",
        ]
        .into_iter()
        .chain(FAILURES.iter().map(|(printed, _)| *printed))
        {
            assert!(!shows_crash(printed, 2 << 8), "{printed}");
        }
        for (signal, is_crash) in [(Signal::SIGSEGV, true), (Signal::SIGBUS, true), (Signal::SIGABRT, false)]
        {
            let (direct, of_wrapper) = (signal as i32, (128 + signal as i32) << 8);
            assert_eq!([direct, of_wrapper].map(|status| shows_crash("", status)), [is_crash; 2]);
        }
    }

    #[test]
    fn the_level_of_a_json_line_counts_before_its_words() {
        for (field, quiet, fatal) in
            [("s", "I", "F"), ("@level", "info", "fatal"), ("severity", "INFO", "fatal")]
        {
            let lines = [(quiet, "no error so far"), (fatal, "Invariant failure"), (quiet, "panic is off")];
            let lines = lines.map(|(level, message)| format!(r#"{{"{field}":"{level}","msg":"{message}"}}"#));
            assert_eq!(
                Log::worst([("n1", Log::new(&lines.join("\n")))]).unwrap(),
                "from the log of n1: fatal: Invariant failure"
            );
        }
    }

    #[test]
    fn a_field_that_holds_no_level_keeps_its_name() {
        assert_eq!(readable(r#"{"s":"shard-7","msg":"moved"}"#), "moved: s=shard-7");
    }

    #[test]
    fn an_excerpt_has_no_secrets() {
        let log = Log::new("ERROR cannot reach redis://me:word@a:1 now\nERROR bad password=a word");
        assert_eq!(log.cause(), "ERROR cannot reach redis://me:***@a:1 now | ERROR bad password=***");
    }

    #[test]
    fn a_log_without_errors_is_shown_by_its_ends() {
        assert_eq!(Log::new("\n").cause(), "(empty)");
        assert_eq!(Log::new("1\n2\n\n3\n4\n5\n6\n").cause(), "1 | 2 | 3 | 4 | 5 | 6");
        assert_eq!(Log::new("1\n2\n3\n4\n5\n6\n7\n").cause(), "1 | … | 3 | 4 | 5 | 6 | 7");
        let logs = |last| [("n1", Log::new("up")), ("n2", Log::new(last))];
        assert_eq!(Log::worst(logs("WARN slow")), None);
        assert_eq!(Log::worst(logs("ERROR full")).unwrap(), "from the log of n2: ERROR full");
    }

    #[test]
    fn only_the_last_start_counts_however_long_its_log_is() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let (earlier, long) = ("FATAL earlier\n", "x".repeat(3 * PART_BYTES as usize));
        std::fs::write(&file, format!("{earlier}ERROR first\n{long}\nlast\n")).unwrap();
        let cause = Log::read(file.path(), earlier.len() as u64).cause();
        assert!(cause.starts_with("ERROR first") && cause.ends_with("last") && cause.len() < 700, "{cause}");
    }
}
