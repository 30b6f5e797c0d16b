//! Keys and values with their type, between a file and a history.
//!
//! An [`Event`] has only strings. So parsers *mark* what is not a text, and spell it in one canonical way: two marked strings are equal
//! exactly if the format says that their values are. Texts, which are all that our own histories have, need no copy.

use std::borrow::Cow;
use std::cmp::Ordering;

use super::{Event, Value};

/// Starts a marked literal. JSON has to escape it, so the scanner of JSON lines never finds it in a text.
pub(super) const MARK: char = '\u{1}';

/// The marked `nil` within a collection.
pub(super) const NIL: &str = "\u{1}nil";

/// Comes before a text that starts with [`MARK`] itself. No literal starts with a quote.
const ESCAPE: &str = "\u{1}\"";

/// A number that needs more zeros than these is spelt with an exponent.
const ZEROS_MAX: i64 = 40;

/// What a marked string stands for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Scalar<'a> {
    /// The characters of a text.
    Text(&'a str),
    /// The spelling of a number, boolean, keyword, symbol, character, tagged value or collection, in EDN.
    Literal(&'a str),
}

impl<'a> Scalar<'a> {
    pub(super) fn of(marked: &'a str) -> Scalar<'a> {
        match (marked.strip_prefix(ESCAPE), marked.strip_prefix(MARK)) {
            (Some(text), _) => Scalar::Text(text),
            (None, Some(spelling)) => Scalar::Literal(spelling),
            (None, None) => Scalar::Text(marked),
        }
    }

    /// The characters or the spelling, without the type.
    pub(super) fn untyped(self) -> &'a str {
        let (Scalar::Text(text) | Scalar::Literal(text)) = self;
        text
    }
}

/// Marks a text.
pub(super) fn text(text: Cow<'_, str>) -> Cow<'_, str> {
    if text.starts_with(MARK) { [ESCAPE, &text].concat().into() } else { text }
}

/// Marks a literal in its canonical spelling.
pub(super) fn literal(spelling: &str) -> String {
    let mut marked = String::with_capacity(1 + spelling.len());
    marked.push(MARK);
    marked.push_str(spelling);
    marked
}

/// Marks a number or boolean of JSON. JSON has one type of number, so `1`, `1.0` and `1e0` are equal.
pub(super) fn json_literal(spelling: &str) -> String {
    match Decimal::parse(spelling) {
        Some(_) if spelling.len() as i64 <= ZEROS_MAX && is_plain_integer(spelling) => literal(spelling),
        Some(number) => literal(&number.canonical()),
        None => literal(match spelling {
            "NaN" => "##NaN",
            "Infinity" => "##Inf",
            "-Infinity" => "##-Inf",
            boolean => boolean,
        }),
    }
}

/// Marks an atom or keyword of EDN. As in Clojure, `1`, `+1` and `1N` are equal, but integers, doubles (`1.0`) and exact decimals (`1M`)
/// differ from each other.
pub(super) fn edn_literal(spelling: &str) -> String {
    if is_plain_integer(spelling) {
        literal(spelling)
    } else {
        let canonical = edn_number(spelling).or_else(|| edn_character(spelling));
        literal(canonical.as_deref().unwrap_or(spelling))
    }
}

/// Marks a marked value of EDN that has a tag, as in `#uuid "…"`.
pub(super) fn tagged(tag: &str, marked: &str) -> String {
    let value = match Scalar::of(marked) {
        Scalar::Text(text) if tag == "uuid" => quoted(&text.to_ascii_lowercase()).into(),
        _ => spelling(marked),
    };
    literal(&format!("#{tag} {value}"))
}

/// A marked key of a map that gives its keywords a namespace, such as `:a`.
pub(super) fn in_namespace(namespace: &str, marked: &str) -> String {
    match Scalar::of(marked) {
        Scalar::Literal(key) if key.starts_with(":_/") => literal(&format!(":{}", &key[3..])),
        Scalar::Literal(key) if key.starts_with(':') && !key.contains('/') => {
            literal(&format!("{namespace}/{}", &key[1..]))
        }
        _ => marked.to_owned(),
    }
}

/// The order of the marked elements of a set. Shorter ones come first, which puts integers in their order.
pub(super) fn set_order(one: &str, other: &str) -> Ordering {
    (one.len(), one).cmp(&(other.len(), other))
}

/// Marks a sequence of marked elements.
pub(super) fn sequence(elements: &[impl AsRef<str>]) -> String {
    let elements: Vec<_> = elements.iter().map(|one| spelling(one.as_ref())).collect();
    literal(&format!("[{}]", elements.join(" ")))
}

/// Whether a marked value comes from [`sequence`].
pub(super) fn is_sequence(marked: &str) -> bool {
    matches!(Scalar::of(marked), Scalar::Literal(spelling) if spelling.starts_with('['))
}

/// Marks a map, from its marked keys and values in turn. Their order does not count.
pub(super) fn map(entries: &[Cow<'_, str>]) -> String {
    let entry = |[key, value]: &[Cow<'_, str>; 2]| format!("{} {}", spelling(key), spelling(value));
    let mut entries: Vec<String> = entries.as_chunks().0.iter().map(entry).collect();
    entries.sort_unstable();
    literal(&format!("{{{}}}", entries.join(", ")))
}

/// A marked value in EDN.
fn spelling(marked: &str) -> Cow<'_, str> {
    match Scalar::of(marked) {
        Scalar::Text(text) => quoted(text).into(),
        Scalar::Literal(spelling) => spelling.into(),
    }
}

/// A text in quotes, as both EDN and JSON read it.
pub(super) fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

/// Whether `spelling` is a number in EDN.
pub(super) fn is_number(spelling: &str) -> bool {
    edn_number(spelling).is_some()
}

/// Replaces the key and every value of an event.
pub(super) fn map_event<'a>(
    event: Event<'a>,
    key: &'a str,
    map: impl Fn(Cow<'a, str>) -> Cow<'a, str>,
) -> Event<'a> {
    let value = match event.value {
        Value::Absent => Value::Absent,
        Value::One(one) => Value::One(map(one)),
        Value::Pair(expected, new) => Value::Pair(expected.map(&map), new.map(&map)),
        Value::List(all) => Value::List(all.into_iter().map(map).collect()),
    };
    Event { key, value, ..event }
}

/// An event without its marks.
pub(super) fn unmarked(event: Event<'_>) -> Event<'_> {
    let key = Scalar::of(event.key).untyped();
    map_event(event, key, |marked| match marked {
        Cow::Borrowed(marked) => Scalar::of(marked).untyped().into(),
        Cow::Owned(marked) => Scalar::of(&marked).untyped().to_owned().into(),
    })
}

fn is_plain_integer(spelling: &str) -> bool {
    spelling.bytes().all(|byte| byte.is_ascii_digit())
}

fn edn_number(spelling: &str) -> Option<String> {
    if let Some(exact) = spelling.strip_suffix('M') {
        return Some(Decimal::parse(exact)?.canonical() + "M");
    }
    if !spelling.contains(['.', 'e', 'E']) {
        let integer = spelling.strip_suffix('N').unwrap_or(spelling);
        let Decimal { is_negative, whole, .. } = Decimal::parse(integer)?;
        let sign = if is_negative && whole != "0" { "-" } else { "" };
        return Some(format!("{sign}{whole}"));
    }
    Decimal::parse(spelling)?;
    let double = spelling.parse::<f64>().ok().filter(|double| double.is_finite())?;
    // The sum turns -0.0 into 0.0.
    Some(format!("{:?}", double + 0.0))
}

/// `\a` for `\u0061`, and `\newline` for `\u000a`.
fn edn_character(spelling: &str) -> Option<String> {
    let code = spelling.strip_prefix("\\u").filter(|code| code.len() == 4)?;
    Some(match char::from_u32(u32::from_str_radix(code, 16).ok()?)? {
        '\n' => "\\newline".to_owned(),
        '\r' => "\\return".to_owned(),
        '\t' => "\\tab".to_owned(),
        ' ' => "\\space".to_owned(),
        other if other.is_control() || other.is_whitespace() => spelling.to_ascii_lowercase(),
        other => format!("\\{other}"),
    })
}

/// A decimal number of any precision.
struct Decimal<'a> {
    is_negative: bool,
    whole: &'a str,
    fraction: &'a str,
    exponent: i32,
}

impl<'a> Decimal<'a> {
    fn parse(spelling: &'a str) -> Option<Decimal<'a>> {
        let unsigned = spelling.strip_prefix(['+', '-']).unwrap_or(spelling);
        let (digits, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
        let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
        // Neither format allows leading zeros.
        let is_whole = whole == "0" || whole.starts_with(|first| matches!(first, '1'..='9'));
        (is_whole && is_plain_integer(whole) && is_plain_integer(fraction)).then_some(Decimal {
            is_negative: spelling.starts_with('-'),
            whole,
            fraction,
            exponent: exponent.parse().ok()?,
        })
    }

    /// The same spelling for all equal numbers. No digit is lost, as it would be in a double.
    fn canonical(&self) -> String {
        let all = [self.whole, self.fraction].concat();
        let significant = all.trim_start_matches('0');
        let digits = significant.trim_end_matches('0');
        if digits.is_empty() {
            return "0".to_owned();
        }
        // The number is `digits` times ten to this power.
        let power =
            i64::from(self.exponent) - self.fraction.len() as i64 + (significant.len() - digits.len()) as i64;
        let before_point = digits.len() as i64 + power;
        let sign = if self.is_negative { "-" } else { "" };
        let zeros = |count: i64| "0".repeat(count as usize);
        if power > ZEROS_MAX || before_point < -ZEROS_MAX {
            format!("{sign}{digits}e{power}")
        } else if power >= 0 {
            format!("{sign}{digits}{}", zeros(power))
        } else if before_point > 0 {
            let (whole, fraction) = digits.split_at(before_point as usize);
            format!("{sign}{whole}.{fraction}")
        } else {
            format!("{sign}0.{}{digits}", zeros(-before_point))
        }
    }
}
