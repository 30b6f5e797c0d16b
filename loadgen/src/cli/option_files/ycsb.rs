//! The file of `--ycsb`: the properties of YCSB's core workload, with its defaults. A record becomes one value with the bytes of all fields.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use record::text_file;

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

/// The properties that limit the load.
const LIMITS: [&str; 4] = ["target", "threadcount", "operationcount", "maxexecutiontime"];

/// The workload files of a command. Later ones take precedence.
#[derive(Default)]
pub(super) struct Files {
    /// An option file names these, and another workload has replaced them. Only their limits still hold.
    pub(super) replaced: Vec<PathBuf>,
    pub(super) chosen: Vec<PathBuf>,
}

impl Files {
    pub(super) fn names(&self) -> String {
        let paths = self.replaced.iter().chain(&self.chosen);
        Vec::from_iter(paths.map(|path| path.display().to_string())).join(" with ")
    }

    /// Returns an error message.
    pub(super) fn read(&self, given: &Given<'_>) -> Result<Vec<Setting>, String> {
        let (mut properties, files) = (Properties::default(), self.names());
        self.replaced.iter().try_for_each(|path| properties.add(path))?;
        properties.unread.retain(|name, _| LIMITS.contains(&name.as_str()));
        if self.chosen.is_empty() {
            properties.has_only_limits = true;
            return properties.load(given);
        }
        if given.has("preset") {
            return Err("--ycsb and --preset both name the workload; leave one out".to_owned());
        }
        self.chosen.iter().try_for_each(|path| properties.add(path))?;
        let settings = [properties.load(given)?, properties.workload(given, &files)?].concat();
        if !properties.is_workload {
            return Err(format!("{files} has no property of a YCSB workload, such as recordcount=1000"));
        }
        let unread = properties.unread.keys().map(String::as_str);
        let unused = Vec::from_iter(unread.filter(|name| !CONDITIONAL.contains(name)));
        if !unused.is_empty() {
            edges::say!("warning: these properties of {files} have no effect: {}", unused.join(", "));
        }
        Ok(settings)
    }
}

#[derive(Default)]
struct Properties {
    /// The file and line of each property, and its value.
    unread: BTreeMap<String, (String, String)>,
    /// Whether any property was known.
    is_workload: bool,
    /// Whether a preset is the workload, so that the defaults of YCSB do not apply.
    has_only_limits: bool,
}

impl Properties {
    /// In the format of Java: a name ends at `=`, `:` or a blank, and a backslash continues a line.
    fn add(&mut self, path: &Path) -> Result<(), String> {
        let file = path.display();
        let text = text_file::read(path).map_err(|error| format!("cannot read {file}: {error}"))?;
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
            self.unread.insert(name.to_owned(), (format!("{file}:{number}"), value.to_owned()));
        }
        Ok(())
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
        parse(&text).map(Some).ok_or_else(|| format!("{place}: {name} is `{text}`; use {expected}"))
    }

    fn count(&mut self, name: &str) -> Result<Option<u64>, String> {
        self.take(name, "a whole number", |text| text.parse().ok())
    }

    /// A count of 0 is the same as none.
    fn positive(&mut self, name: &str) -> Result<Option<u64>, String> {
        Ok(self.count(name)?.filter(|count| *count > 0))
    }

    fn number(&mut self, name: &str, default: f64) -> Result<f64, String> {
        let parse = |text: &str| text.parse().ok().filter(|number| (0.0..=1000.0).contains(number));
        Ok(self.take(name, "a number from 0 to 1000", parse)?.unwrap_or(default))
    }

    /// The first of `words` is the default.
    fn word(&mut self, name: &str, words: &[&'static str]) -> Result<&'static str, String> {
        let parse = |text: &str| words.iter().copied().find(|word| word.eq_ignore_ascii_case(text));
        Ok(self.take(name, &words.join(" or "), parse)?.unwrap_or(words[0]))
    }

    /// The pace and the length of the run. What the files only imply is left out where it does not fit, so that it causes no warning.
    fn load(&mut self, given: &Given<'_>) -> Result<Vec<Setting>, String> {
        let (rate, seconds) = (self.positive("target")?, self.positive("maxexecutiontime")?);
        let operations = self.count("operationcount")?;
        let is_closed = given.has("closed") || (rate.is_none() && given.takes("closed"));
        let clients = self.positive("threadcount")?.or((is_closed && !self.has_only_limits).then_some(1));
        let switches = [("closed", is_closed), ("until-stopped", operations == Some(0) && seconds.is_none())];
        let switches =
            switches.into_iter().filter(|(name, is_on)| *is_on && !self.has_only_limits && given.takes(name));
        let mut settings = Vec::from_iter(switches.map(|(name, _)| (name.to_owned(), None)));
        for (name, number, unit) in [
            ("operations", operations.filter(|count| *count > 0), ""),
            ("duration", seconds, "s"),
            // This property is one of go-ycsb.
            ("warmup", self.positive("warmuptime")?, "s"),
            ("rate", rate, ""),
            ("clients", clients, ""),
        ] {
            settings.extend(number.map(|number| (name.to_owned(), Some(format!("{number}{unit}")))));
        }
        Ok(settings)
    }

    fn workload(&mut self, given: &Given<'_>, files: &str) -> Result<Vec<Setting>, String> {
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
            return Err(format!("{files}: all proportions are 0; raise one, such as readproportion"));
        }
        let values = [
            ("mix", Some(weights.join(","))),
            ("key-space", self.positive("recordcount")?.map(|keys| keys.to_string())),
            ("scan-length-max", Some(self.positive("maxscanlength")?.unwrap_or(1000).to_string())),
            ("keys", Some(self.key_choice()?)),
            ("value-size", (!given.has("value-size")).then(|| self.value_size()).transpose()?),
        ];
        let values = values.into_iter().filter_map(|(name, value)| Some((name.to_owned(), Some(value?))));
        let preload = given.takes("preload").then(|| ("preload".to_owned(), None));
        Ok(values.chain(preload).collect())
    }

    fn key_choice(&mut self) -> Result<String, String> {
        let distributions = ["uniform", "zipfian", "latest", "sequential", "hotspot", "exponential"];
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
        Ok(if shortest == longest { longest.to_string() } else { format!("{shortest}..{longest}") })
    }
}
