//! The file of `--ycsb`: the properties of YCSB's core workload, with its defaults. A record becomes one value with the bytes of all fields.

use std::collections::BTreeMap;
use std::path::PathBuf;

use reports::text_file;

use super::{Given, Setting};

/// Each operation with the property of its share, and the default of that.
const OPERATIONS: [(&str, &str, f64); 5] = [
    ("get", "readproportion", 0.95),
    ("put", "updateproportion", 0.05),
    ("insert", "insertproportion", 0.0),
    ("scan", "scanproportion", 0.0),
    ("rmw", "readmodifywriteproportion", 0.0),
];
/// The weight of an operation with the share 1.
const WHOLE: f64 = 1e6;
/// These properties are read only with some values of others.
const CONDITIONAL: [&str; 7] = [
    "scanlengthdistribution",
    "minscanlength",
    "hotspotdatafraction",
    "hotspotopnfraction",
    "exponential.percentile",
    "exponential.frac",
    "minfieldlength",
];

/// A value of this size has room for its header, unless its key is unusually long.
const VALUE_BYTES_MIN: u64 = 64;

/// Later files take precedence. Returns an error message.
pub(super) fn read(paths: &[PathBuf], given: &Given<'_>) -> Result<Vec<Setting>, String> {
    if given.has("preset") {
        return Err("--ycsb and --preset both name the workload; leave one out".to_owned());
    }
    let mut properties = Properties::default();
    for path in paths {
        let text =
            text_file::read(path).map_err(|error| format!("cannot read {}: {error}", path.display()))?;
        properties.add(&path.display().to_string(), &text);
    }
    let (settings, files) = (properties.settings(given)?, properties.files.join(" with "));
    if !properties.is_workload {
        return Err(format!(
            "{files} has no property of a YCSB workload, such as recordcount=1000"
        ));
    }
    let unread = properties.unread.keys().map(String::as_str);
    let unused = Vec::from_iter(unread.filter(|name| !CONDITIONAL.contains(name)));
    if !unused.is_empty() {
        edges::say!(
            "warning: these properties of {files} have no effect: {}",
            unused.join(", ")
        );
    }
    Ok(settings)
}

#[derive(Default)]
struct Properties {
    files: Vec<String>,
    /// The file and line of each property, and its value.
    unread: BTreeMap<String, (String, String)>,
    /// Whether any property was known.
    is_workload: bool,
}

impl Properties {
    /// In the format of Java: a name ends at `=`, `:` or a blank, and a backslash continues a line.
    fn add(&mut self, file: &str, text: &str) {
        self.files.push(file.to_owned());
        let mut lines = (1..).zip(text.lines().map(str::trim));
        while let Some((number, line)) = lines.next() {
            if line.is_empty() || line.starts_with(['#', '!']) {
                continue;
            }
            let mut line = line.to_owned();
            while line.ends_with('\\') {
                line.pop();
                line += lines.next().map_or("", |(_, next)| next);
            }
            let (name, rest) = line.split_at(line.find(['=', ':', ' ', '\t']).unwrap_or(line.len()));
            let rest = rest.trim_start();
            let value = rest.strip_prefix(['=', ':']).unwrap_or(rest).trim();
            self.unread
                .insert(name.to_owned(), (format!("{file}:{number}"), value.to_owned()));
        }
    }

    fn take<T>(
        &mut self,
        name: &str,
        expected: &str,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Result<Option<T>, String> {
        let Some((place, text)) = self.unread.remove(name) else {
            return Ok(None);
        };
        self.is_workload = true;
        parse(&text)
            .map(Some)
            .ok_or_else(|| format!("{place}: {name} is `{text}`; use {expected}"))
    }

    fn count(&mut self, name: &str) -> Result<Option<u64>, String> {
        self.take(name, "a whole number", |text| text.parse().ok())
    }

    fn number(&mut self, name: &str, default: f64) -> Result<f64, String> {
        let parse = |text: &str| text.parse().ok().filter(|number| (0.0..=1000.0).contains(number));
        Ok(self
            .take(name, "a number from 0 to 1000", parse)?
            .unwrap_or(default))
    }

    /// The first of `words` is the default.
    fn word(&mut self, name: &str, words: &[&'static str]) -> Result<&'static str, String> {
        let parse = |text: &str| words.iter().copied().find(|word| word.eq_ignore_ascii_case(text));
        Ok(self.take(name, &words.join(" or "), parse)?.unwrap_or(words[0]))
    }

    fn settings(&mut self, given: &Given<'_>) -> Result<Vec<Setting>, String> {
        self.take("workload", "site.ycsb.workloads.CoreWorkload", |class| {
            // The short name is that of go-ycsb.
            (class.ends_with("CoreWorkload") || class == "core").then_some(())
        })?;
        // A value is read and written whole.
        self.word("readallfields", &["true", "false"])?;
        self.word("writeallfields", &["true", "false"])?;
        let mut weights = Vec::new();
        for (operation, name, default) in OPERATIONS {
            let weight = (self.number(name, default)? * WHOLE).round();
            weights.extend((weight > 0.0).then(|| format!("{operation}={weight}")));
            if operation == "scan" && weight > 0.0 {
                self.word("scanlengthdistribution", &["uniform"])?;
                self.word("minscanlength", &["1"])?;
            }
        }
        if weights.is_empty() {
            return Err(format!(
                "{}: all proportions are 0; raise one, such as readproportion",
                self.files.join(" with ")
            ));
        }
        let operations = self.count("operationcount")?;
        let mut positive = |name| self.count(name).map(|count| count.filter(|count| *count > 0));
        let rate = positive("target")?.filter(|_| !given.has("closed") && !given.has("clients"));
        let (clients, seconds) = (
            positive("threadcount")?.unwrap_or(1),
            positive("maxexecutiontime")?,
        );
        let values = [
            ("key-space", positive("recordcount")?.map(|keys| keys.to_string())),
            (
                "operations",
                operations
                    .filter(|count| *count > 0)
                    .map(|count| count.to_string()),
            ),
            ("duration", seconds.map(|seconds| format!("{seconds}s"))),
            (
                "scan-length-max",
                Some(positive("maxscanlength")?.unwrap_or(1000).to_string()),
            ),
            ("rate", rate.map(|rate| rate.to_string())),
            ("clients", rate.is_none().then(|| clients.to_string())),
            ("mix", Some(weights.join(","))),
            ("keys", Some(self.key_choice()?)),
            (
                "value-size",
                (!given.has("value-size"))
                    .then(|| self.value_size())
                    .transpose()?,
            ),
        ];
        let values = values
            .into_iter()
            .filter_map(|(name, value)| Some((name.to_owned(), Some(value?))));
        let switches = ["preload"].into_iter().chain(rate.is_none().then_some("closed"));
        let switches =
            switches.chain((operations == Some(0) && seconds.is_none()).then_some("until-stopped"));
        Ok(values
            .chain(switches.map(|name| (name.to_owned(), None)))
            .collect())
    }

    fn key_choice(&mut self) -> Result<String, String> {
        let distributions = [
            "uniform",
            "zipfian",
            "latest",
            "sequential",
            "hotspot",
            "exponential",
        ];
        Ok(match self.word("requestdistribution", &distributions)? {
            "zipfian" => "zipfian-ycsb".to_owned(),
            "hotspot" => format!(
                "hotspot:{}/{}",
                self.number("hotspotdatafraction", 0.2)?,
                self.number("hotspotopnfraction", 0.8)?
            ),
            "exponential" => format!(
                "exponential:{},{}",
                self.number("exponential.percentile", 95.0)?,
                self.number("exponential.frac", 6.0 / 7.0)?
            ),
            same => same.to_owned(),
        })
    }

    fn value_size(&mut self) -> Result<String, String> {
        let fields = self.count("fieldcount")?.unwrap_or(10);
        let longest = fields.saturating_mul(self.count("fieldlength")?.unwrap_or(100));
        let shortest = match self.word("fieldlengthdistribution", &["constant", "uniform"])? {
            "uniform" => fields.saturating_mul(self.count("minfieldlength")?.unwrap_or(1)),
            _ => longest,
        };
        if shortest < VALUE_BYTES_MIN {
            edges::say!(
                "warning: values have at least {VALUE_BYTES_MIN} bytes instead of {shortest}, because each holds its key and a checksum"
            );
        }
        let [shortest, longest] = [shortest, longest].map(|bytes| bytes.max(VALUE_BYTES_MIN));
        Ok(if shortest == longest {
            longest.to_string()
        } else {
            format!("{shortest}..{longest}")
        })
    }
}
