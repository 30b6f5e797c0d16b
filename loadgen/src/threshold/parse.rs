//! Parser for thresholds.
//!
//! Every error marks the wrong part and says what is expected there. The parser never guesses a unit and never ignores
//! an unknown part.

use std::ops::Range;
use std::str::FromStr;
use std::time::Duration;

use record::{Operation, OutcomeKind};
use strum::VariantArray as _;

use super::error::ThresholdError;
use super::expression::{
    Abort, Aggregation, Comparison, Limit, Metric, MetricKind, Percentile, Selector, Tag, Threshold, Unit,
};

/// Maximum length of an expression in bytes.
const LENGTH_MAX: usize = 500;

impl FromStr for Threshold {
    type Err = ThresholdError;

    fn from_str(expression: &str) -> Result<Threshold, ThresholdError> {
        Parser::new(expression)?.threshold(None)
    }
}

impl Threshold {
    /// Parses a threshold whose metric may be missing, as in `p99<20ms`; it then defaults to `metric`.
    pub(crate) fn parse_with_default(expression: &str, metric: Metric) -> Result<Threshold, ThresholdError> {
        Parser::new(expression)?.threshold(Some(metric))
    }
}

struct Parser<'a> {
    text: &'a str,
    at: usize,
}

/// A token and its byte range.
type Token<'a> = (&'a str, Range<usize>);

impl<'a> Parser<'a> {
    fn new(text: &'a str) -> Result<Parser<'a>, ThresholdError> {
        let parser = Parser { text, at: 0 };
        match text.char_indices().find(|(at, c)| *at >= LENGTH_MAX || c.is_control()) {
            Some((at, c)) if c.is_control() => {
                // Cut the text: a terminal would interpret the character and shift the marker.
                let visible = Parser { text: &text[..at], at };
                Err(visible.error(at..at, "control character after this position"))
            }
            Some((at, _)) => {
                Err(parser.error(at..text.len(), format!("the expression is longer than {LENGTH_MAX} bytes")))
            }
            None => Ok(parser),
        }
    }

    fn threshold(mut self, default: Option<Metric>) -> Result<Threshold, ThresholdError> {
        let selector = match default {
            Some(metric) if !self.text.contains(':') => {
                Selector { metric, operation: None, outcome: None, phase: None, endpoint: None }
            }
            _ => {
                let selector = self.selector()?;
                self.expect(':', "a colon and an aggregation, as in `:p99<20ms`")?;
                selector
            }
        };
        let metric = selector.metric;
        let aggregation = self.aggregation(metric)?;
        let comparison = self.comparison()?;
        let limit = self.limit(metric, aggregation)?;
        let mut threshold = Threshold {
            selector,
            aggregation,
            comparison,
            limit,
            over: None,
            abort: None,
            allow_empty: false,
        };
        while self.clause(&mut threshold)? {}
        Ok(threshold)
    }

    fn selector(&mut self) -> Result<Selector, ThresholdError> {
        let (name, range) = self.token(|c| c.is_alphanumeric() || c == '_' || c == '-');
        let metric =
            name.parse().map_err(|_| self.unknown("metric", name, range, &join_names(Metric::VARIANTS)))?;
        let mut selector = Selector { metric, operation: None, outcome: None, phase: None, endpoint: None };
        if self.take('{') {
            if !self.text[self.at..].contains('}') {
                return Err(self.error(self.at - 1..self.at, "this `{` is not closed"));
            }
            loop {
                self.tag(&mut selector)?;
                if !self.take(',') {
                    break;
                }
            }
            self.expect('}', "`}` or a comma and another tag")?;
        }
        Ok(selector)
    }

    fn tag(&mut self, selector: &mut Selector) -> Result<(), ThresholdError> {
        let (name, range) = self.token(|c| c.is_alphanumeric() || c == '_' || c == '-');
        let allowed = selector.metric.tags();
        let names = join_names(allowed);
        let Ok(tag) = name.parse::<Tag>() else {
            return Err(self.unknown("tag", name, range, &names));
        };
        if !allowed.contains(&tag) {
            let metric = selector.metric;
            return Err(self.error(range, format!("`{metric}` has no tag `{name}`, only {names}")));
        }
        self.expect('=', &format!("`=` and a value for `{name}`"))?;
        let (text, value) = self.token(|c| !matches!(c, ',' | '}' | '{' | '=' | '<' | '>' | '"' | '\''));
        let (text, value) = (text.trim_end(), value.start..value.start + text.trim_end().len());
        if text.is_empty() {
            return Err(self.error(value, format!("`{name}` needs a value, as in `{name}=…`")));
        }
        let is_duplicate = match tag {
            Tag::Operation => {
                let names = join_names(Operation::ALL.map(Operation::as_str));
                let operation =
                    Operation::named(text).ok_or_else(|| self.unknown("operation", text, value, &names))?;
                selector.operation.replace(operation).is_some()
            }
            Tag::Outcome => {
                let outcome = self.outcome(selector.metric, text, value)?;
                selector.outcome.replace(outcome).is_some()
            }
            Tag::Phase => selector.phase.replace(text.to_owned()).is_some(),
            Tag::Endpoint => selector.endpoint.replace(text.to_owned()).is_some(),
        };
        if is_duplicate { Err(self.error(range, format!("`{name}` appears twice"))) } else { Ok(()) }
    }

    fn outcome(
        &self,
        metric: Metric,
        text: &str,
        range: Range<usize>,
    ) -> Result<OutcomeKind, ThresholdError> {
        // Good outcomes are not errors.
        let possible = |outcome: &OutcomeKind| metric != Metric::Errors || !outcome.is_good();
        let outcome = OutcomeKind::ALL.into_iter().find(|outcome| outcome.as_str() == text);
        outcome.filter(possible).ok_or_else(|| {
            let names = OutcomeKind::ALL.into_iter().filter(possible);
            let what = if metric == Metric::Errors { "error" } else { "outcome" };
            self.unknown(what, text, range, &join_names(names.map(OutcomeKind::as_str)))
        })
    }

    fn aggregation(&mut self, metric: Metric) -> Result<Aggregation, ThresholdError> {
        let (name, range) = self.token(|c| c.is_alphanumeric() || matches!(c, '.' | '_' | '-' | '(' | ')'));
        let allowed = match (metric.kind(), metric) {
            (MetricKind::Latency, _) => "p50, p99, p99.9 and so on, max, mean, min and count",
            (MetricKind::Tally, Metric::Throughput | Metric::Goodput) => "mean, rate and count",
            (MetricKind::Tally, _) => "rate and count",
            (MetricKind::Outages, _) => "longest and count",
        };
        let aggregation = match name {
            "max" => Aggregation::Max,
            "mean" => Aggregation::Mean,
            "min" => Aggregation::Min,
            "rate" => Aggregation::Rate,
            "count" => Aggregation::Count,
            "longest" => Aggregation::Longest,
            "p0" | "p100" => {
                let instead = if name == "p0" { "min" } else { "max" };
                return Err(self.error(range, format!("use `{instead}` instead of `{name}`")));
            }
            _ => match name.strip_prefix('p').and_then(percentile) {
                Some(percentile) => Aggregation::Percentile(percentile),
                None => return Err(self.unknown("aggregation", name, range, allowed)),
            },
        };
        let fits = match metric.kind() {
            MetricKind::Latency => !matches!(aggregation, Aggregation::Rate | Aggregation::Longest),
            MetricKind::Tally => match aggregation {
                Aggregation::Mean => matches!(metric, Metric::Throughput | Metric::Goodput),
                other => matches!(other, Aggregation::Rate | Aggregation::Count),
            },
            MetricKind::Outages => matches!(aggregation, Aggregation::Longest | Aggregation::Count),
        };
        if fits {
            Ok(aggregation)
        } else {
            Err(self.error(range, format!("`{metric}` has no `{name}`, only {allowed}")))
        }
    }

    fn comparison(&mut self) -> Result<Comparison, ThresholdError> {
        let (sign, range) = self.token(|c| matches!(c, '<' | '>' | '=' | '!' | '~' | '≤' | '≥'));
        Ok(match sign {
            "<" => Comparison::Below,
            "<=" => Comparison::AtMost,
            ">" => Comparison::Above,
            ">=" => Comparison::AtLeast,
            "" => return Err(self.error(self.rest(), "expected a comparison: <, <=, > or >=")),
            other => {
                return Err(self.error(range, format!("unknown comparison `{other}`: use <, <=, > or >=")));
            }
        })
    }

    fn limit(&mut self, metric: Metric, aggregation: Aggregation) -> Result<Limit, ThresholdError> {
        let (digits, number_range) = self.token(|c| c.is_ascii_digit() || matches!(c, '.' | '-' | '+' | '_'));
        let plain = digits.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.')
            && digits.starts_with(|c: char| c.is_ascii_digit());
        let number: Option<f64> = digits.parse().ok().filter(|_| plain);
        let Some(number) = number else {
            let range = if digits.is_empty() { self.rest() } else { number_range };
            return Err(self.error(range, "expected a number, such as 20 or 0.5"));
        };
        let (suffix, range) = self.token(|c| c.is_alphabetic() || matches!(c, '%' | '/'));
        // Only a count has no unit and may be followed by a keyword. A duration such as `20 over 5s` still fails below,
        // because its unit is missing.
        let keyword_follows = matches!(suffix, "over" | "abort" | "allow" | "after");
        let (suffix, range) = if keyword_follows {
            self.at = range.start;
            ("", number_range.clone())
        } else {
            (suffix, range)
        };
        let (allowed, help) = units(metric, aggregation);
        let Some((factor, unit)) = unit(suffix).filter(|(_, unit)| allowed.contains(unit)) else {
            let what = match suffix {
                "" => format!("`{digits}` has no unit"),
                _ => format!("`{suffix}` is not a unit of `{metric}:{aggregation}`"),
            };
            let range = if suffix.is_empty() { number_range } else { range };
            return Err(self.error(range, format!("{what}: expected {help}")));
        };
        let limit = Limit { number: number * factor, unit };
        if limit.value().is_finite() {
            Ok(limit)
        } else {
            Err(self.error(number_range, "the number is too large"))
        }
    }

    /// Parses the next clause, if any.
    fn clause(&mut self, threshold: &mut Threshold) -> Result<bool, ThresholdError> {
        let (name, range) = self.token(|c| !c.is_whitespace());
        let is_duplicate = match name {
            "" => return Ok(false),
            "over" => threshold.over.replace(self.duration("over")?).is_some(),
            "abort" => {
                let before = self.at;
                let (token, _) = self.token(|c| !c.is_whitespace());
                let after = match token {
                    "after" => self.duration("after")?,
                    _ => {
                        self.at = before;
                        Duration::ZERO
                    }
                };
                threshold.abort.replace(Abort { after }).is_some()
            }
            "allow-empty" => std::mem::replace(&mut threshold.allow_empty, true),
            _ => {
                let message = "expected `over 10s`, `abort`, `abort after 5s` or `allow-empty`";
                return Err(self.error(range, message));
            }
        };
        if is_duplicate { Err(self.error(range, format!("`{name}` appears twice"))) } else { Ok(true) }
    }

    fn duration(&mut self, after: &str) -> Result<Duration, ThresholdError> {
        let (text, range) = self.token(|c| !c.is_whitespace());
        let range = if text.is_empty() { self.rest() } else { range };
        match edges::units::duration(text) {
            Ok(duration) if !duration.is_zero() => Ok(duration),
            _ => {
                Err(self
                    .error(range, format!("`{after}` needs a duration above zero, such as 500ms, 10s or 2m")))
            }
        }
    }

    /// Skips white space and takes the characters that `belongs` accepts.
    fn token(&mut self, belongs: impl Fn(char) -> bool) -> Token<'a> {
        self.skip_space();
        let rest = &self.text[self.at..];
        let length = rest.find(|c| !belongs(c)).unwrap_or(rest.len());
        let range = self.at..self.at + length;
        self.at = range.end;
        (&self.text[range.clone()], range)
    }

    fn take(&mut self, sign: char) -> bool {
        self.skip_space();
        let found = self.text[self.at..].starts_with(sign);
        self.at += if found { sign.len_utf8() } else { 0 };
        found
    }

    fn expect(&mut self, sign: char, what: &str) -> Result<(), ThresholdError> {
        if self.take(sign) { Ok(()) } else { Err(self.error(self.next(), format!("expected {what}"))) }
    }

    fn skip_space(&mut self) {
        let rest = &self.text[self.at..];
        self.at += rest.len() - rest.trim_start().len();
    }

    /// The next character, or the end.
    fn next(&self) -> Range<usize> {
        let length = self.text[self.at..].chars().next().map_or(0, char::len_utf8);
        self.at..self.at + length
    }

    /// The rest of the expression.
    fn rest(&self) -> Range<usize> {
        self.at..self.text.trim_end().len().max(self.at)
    }

    fn unknown(&self, what: &str, name: &str, range: Range<usize>, known: &str) -> ThresholdError {
        match name {
            "" => self.error(self.next(), format!("expected {}: {known}", article(what))),
            _ => self.error(range, format!("unknown {what} `{name}`: use {known}")),
        }
    }

    fn error(&self, range: Range<usize>, message: impl Into<String>) -> ThresholdError {
        ThresholdError {
            expression: self.text.to_owned(),
            start: range.start,
            end: range.end,
            message: message.into(),
        }
    }
}

/// Parses the digits of a percentile, such as `99.9`.
fn percentile(text: &str) -> Option<Percentile> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, "0"));
    let digits = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    if !digits(whole) || !digits(fraction) || whole.len() > 2 || fraction.len() > 4 {
        return None;
    }
    let number = format!("{whole}{fraction:0<4}").parse().ok()?;
    Percentile::from_millionths(number)
}

/// The factor and the unit of a suffix.
fn unit(suffix: &str) -> Option<(f64, Unit)> {
    Some(match suffix {
        "us" | "µs" | "μs" => (1.0, Unit::Microseconds),
        "ms" => (1.0, Unit::Milliseconds),
        "s" => (1.0, Unit::Seconds),
        "%" => (1.0, Unit::Percent),
        "/s" => (1.0, Unit::PerSecond),
        "k/s" => (1e3, Unit::PerSecond),
        "m/s" => (1e6, Unit::PerSecond),
        "" => (1.0, Unit::Count),
        "k" => (1e3, Unit::Count),
        "m" => (1e6, Unit::Count),
        _ => return None,
    })
}

/// The units that a limit may have, and their description for error messages.
fn units(metric: Metric, aggregation: Aggregation) -> (&'static [Unit], &'static str) {
    const TIME: &[Unit] = &[Unit::Microseconds, Unit::Milliseconds, Unit::Seconds];
    match (metric, aggregation) {
        (_, Aggregation::Count) => (&[Unit::Count], "a number without a unit, such as 10 or 5k"),
        (Metric::Throughput | Metric::Goodput, _) => (&[Unit::PerSecond], "a rate, such as 900/s"),
        (_, Aggregation::Rate) => (
            &[Unit::Percent, Unit::PerSecond],
            "a share of the operations, such as 0.1%, or a rate, such as 5/s",
        ),
        _ => (TIME, "a time, such as 500us, 20ms or 3s"),
    }
}

fn article(what: &str) -> String {
    if what.starts_with(['a', 'e', 'i', 'o', 'u']) { format!("an {what}") } else { format!("a {what}") }
}

fn join_names(names: impl IntoIterator<Item: ToString>) -> String {
    let names = Vec::from_iter(names.into_iter().map(|name| name.to_string()));
    match names.split_last() {
        Some((last, [])) => last.clone(),
        Some((last, others)) => format!("{} and {last}", others.join(", ")),
        None => String::new(),
    }
}
