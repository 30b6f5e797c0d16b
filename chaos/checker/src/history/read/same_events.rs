//! The fast path for plain events agrees with the full parser: random histories, with mistakes, are read in both ways.

use std::io::Cursor;

use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::plain::Scalars;
use super::split::split;
use super::*;

/// Scalars that are valid in both syntaxes, in one or in neither, separated by `|`.
const UNUSUAL: &str = r#"nil|null|true|false|-1|-0|007|+1|1N|1.0|1e2|9999999999999999999|18446744073709551616|:a|:|::a|:a/b|:a'|a|-|""|"é"|":a"|"a\nb"|"\u0001"|"1"|"]"|\a|NaN|[]|[1]|[nil 1]|[1,2,3]|[[1]]|[1,[2,[3]]]|[[:r 1 nil]]|(1 2)|#{}|#{10 9 "a" nil}|{}|{:a "}"}|{"a":1}|[1}|#_1 2|#a 1|:nemesis|"nemesis"|:get|"OK""#;

const NAMES: &str =
    "process type f key value time error exception index raft-index term node found delete Value Time other";

/// Writes the events of one history, which keep its conventions except by mistake.
struct Writer {
    rng: ChaCha8Rng,
    is_json: bool,
    has_key_field: bool,
    has_key_in_value: bool,
    has_versions: bool,
    has_times: bool,
    has_numbers: bool,
}

impl Writer {
    fn new(seed: u64) -> Writer {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let keys = rng.random_range(0..3);
        Writer {
            is_json: rng.random(),
            has_key_field: keys == 1,
            has_key_in_value: keys == 2,
            has_versions: rng.random_bool(0.1),
            has_times: rng.random_bool(0.8),
            has_numbers: rng.random(),
            rng,
        }
    }

    fn line(&mut self, number: u64) -> String {
        let mut fields = self.fields(number);
        if self.rng.random_bool(0.2) {
            let (name, value) = (self.one_of(NAMES, ' '), self.one_of(UNUSUAL, '|'));
            fields.retain(|(other, _)| *other != name || self.rng.random_bool(0.1));
            fields.extend(self.rng.random_bool(0.9).then(|| (name, value.to_owned())));
        }
        fields.shuffle(&mut self.rng);
        let (colon, comma) = if self.is_json {
            (self.one_of(":|: ", '|'), self.one_of(",|, ", '|'))
        } else {
            (" ", self.one_of(" |, ", '|'))
        };
        let field = |(name, value): &(&str, String)| format!("{}{colon}{value}", self.word(name));
        let fields: Vec<String> = fields.iter().map(field).collect();
        let is_tagged = !self.is_json && self.rng.random_bool(0.1);
        let tag = if is_tagged { "#jepsen.history.Op" } else { "" };
        let mut line: Vec<char> = format!("{tag}{{{}}}", fields.join(comma)).chars().collect();
        if self.rng.random_bool(0.05) {
            let at = self.rng.random_range(0..line.len());
            let wrong = *b" ,:;\"\\#[]{}(0a-\r\x01".choose(&mut self.rng).unwrap();
            let end = at + self.rng.random_range(0..2);
            line.splice(at..end, self.rng.random_bool(0.7).then_some(char::from(wrong)));
        }
        line.into_iter().collect()
    }

    fn fields(&mut self, number: u64) -> Vec<(&'static str, String)> {
        let kind = match number {
            0 => "invoke",
            _ => self.one_of("invoke invoke ok ok fail info", ' '),
        };
        let f = self.one_of("read read write cas add append", ' ');
        let mut value = match (f, kind) {
            ("read", "invoke") => self.nil(),
            ("read", _) if self.rng.random() => self.collection(),
            ("cas", _) => format!("[{},{}]", self.scalar(), self.scalar()),
            _ => self.scalar(),
        };
        if self.has_versions {
            value = format!("[{},{value}]", self.nil());
        }
        if self.has_key_in_value {
            value = format!("[{}, {value}]", self.scalar());
        }
        let time = number * 10 + self.rng.random_range(0..30);
        let mut fields = vec![
            ("process", self.rng.random_range(0..3).to_string()),
            ("type", self.word(kind)),
            ("f", self.word(f)),
            ("value", value),
        ];
        fields.extend(self.has_key_field.then(|| ("key", self.scalar())));
        fields.extend(self.has_times.then(|| ("time", time.to_string())));
        fields.extend(self.has_numbers.then(|| ("index", number.to_string())));
        for name in ["error", "node", "found", "raft-index", "term", "other"] {
            fields.extend(self.rng.random_bool(0.1).then(|| (name, self.scalar())));
        }
        fields
    }

    fn collection(&mut self) -> String {
        let all: Vec<String> = (0..self.rng.random_range(0..4)).map(|_| self.scalar()).collect();
        if !self.is_json && self.rng.random() {
            return format!("#{{{}}}", all.join(" "));
        }
        format!("[{}]", all.join(","))
    }

    fn scalar(&mut self) -> String {
        match self.rng.random_range(0..40) {
            0 => self.one_of(UNUSUAL, '|').to_owned(),
            1..4 => self.nil(),
            4..10 => self.word("a"),
            10..16 => self.one_of(r#""a" "b""#, ' ').to_owned(),
            _ => self.rng.random_range(0..12).to_string(),
        }
    }

    fn nil(&self) -> String {
        String::from(if self.is_json { "null" } else { "nil" })
    }

    fn word(&self, word: &str) -> String {
        if self.is_json { format!("\"{word}\"") } else { format!(":{word}") }
    }

    fn one_of(&mut self, all: &'static str, separator: char) -> &'static str {
        let all: Vec<&str> = all.split(separator).collect();
        all.choose(&mut self.rng).unwrap()
    }
}

/// The marked events with their lines, and then the summary or the error. Every line begins with `space`.
fn read(lines: &[String], space: &str) -> Vec<String> {
    let text: String = lines.iter().flat_map(|line| [space, line, "\n"]).collect();
    let lines = Lines::of(Input::new(Cursor::new(text), None).unwrap()).unwrap();
    let mut all = Vec::new();
    let take = |line, event: Event<'_>| {
        all.push(format!("{line}: {event:?}"));
        Ok::<_, ReadError>(())
    };
    let end = Reader::new(String::from("history"), lines, None).for_each_marked(|_, _| {}, take);
    all.push(format!("{end:?}"));
    // Messages and values may quote the start of a line.
    let as_space = |one: &String| one.replace("\\t", " ");
    all.iter().map(as_space).collect()
}

#[test]
fn plain_events_agree_with_forms() {
    let is_plain = |line: &str| split(line, 0, line.len(), &mut Scalars::default()).is_some();
    let (seed, rounds) = (testkit::seed(), testkit::rounds(2_000));
    let mut plain = 0;
    for seed in seed..seed + rounds {
        let mut writer = Writer::new(seed);
        let lines: Vec<String> = (0..20).map(|number| writer.line(number)).collect();
        // A leading tab is whitespace like a space, but forces the full parser.
        assert!(!lines.iter().any(|line| is_plain(&format!("\t{line}"))));
        let [fast, general] = [" ", "\t"].map(|space| read(&lines, space));
        assert_eq!(fast, general, "seed {seed}:\n{}", lines.join("\n"));
        plain += lines.iter().take(fast.len() - 1).filter(|line| is_plain(line)).count() as u64;
    }
    assert!(plain > 2 * rounds, "only {plain} events were plain");
}
