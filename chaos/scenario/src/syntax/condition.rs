//! Conditions that start or end a fault, such as `leader == n2` or `follower_lag > 10000`.
//!
//! They compare values that the nodes report. [`crate::monitor::Monitor::holds`] evaluates them.

use std::fmt;
use std::str::FromStr;

use serde::de::{self, Unexpected, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A condition on the state of the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Condition {
    /// Compares the current leader.
    Leader {
        /// `==` if true, `!=` if false.
        is: bool,
        /// Number of the node; `None` for no leader.
        node: Option<u8>,
    },
    /// Compares a number.
    Number {
        /// The left side.
        quantity: Quantity,
        /// The operator.
        comparison: Comparison,
        /// The right side.
        value: u64,
    },
}

/// A number that describes the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Quantity {
    /// The highest term on any node.
    Term,
    /// The highest commit index on any node.
    Commit,
    /// Committed entries that the node with the shortest log does not have.
    FollowerLag,
}

/// A comparison operator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Comparison {
    /// `<`
    Less,
    /// `<=`
    AtMost,
    /// `==`
    Equal,
    /// `!=`
    Different,
    /// `>=`
    AtLeast,
    /// `>`
    More,
}

impl Quantity {
    const NAMES: [(&'static str, Quantity); 3] =
        [("term", Quantity::Term), ("commit", Quantity::Commit), ("follower_lag", Quantity::FollowerLag)];
}

impl Comparison {
    /// Longer operators first, so that `<=` is not parsed as `<`.
    const OPERATORS: [(&'static str, Comparison); 6] = [
        ("==", Comparison::Equal),
        ("!=", Comparison::Different),
        ("<=", Comparison::AtMost),
        (">=", Comparison::AtLeast),
        ("<", Comparison::Less),
        (">", Comparison::More),
    ];

    /// Applies the operator.
    pub fn holds(self, left: u64, right: u64) -> bool {
        match self {
            Comparison::Less => left < right,
            Comparison::AtMost => left <= right,
            Comparison::Equal => left == right,
            Comparison::Different => left != right,
            Comparison::AtLeast => left >= right,
            Comparison::More => left > right,
        }
    }
}

/// The form of a condition, for messages and the schema.
pub(super) const FORM: &str = "a condition such as `leader == n2`, `leader != none`, `term > 3`, `commit >= 1000` or `follower_lag > 500`";
/// The form of a condition as a regular expression.
pub(super) const PATTERN: &str =
    r"^\s*(leader\s*(==|!=)\s*(none|n[1-9])|(term|commit|follower_lag)\s*(==|!=|<=|>=|<|>)\s*[0-9]+)\s*$";

impl FromStr for Condition {
    type Err = ();

    fn from_str(text: &str) -> Result<Condition, ()> {
        let operator = |(operator, comparison): &(&str, Comparison)| {
            let (left, right) = text.split_once(operator)?;
            Some((left.trim(), *comparison, right.trim()))
        };
        let (left, comparison, right) = Comparison::OPERATORS.iter().find_map(operator).ok_or(())?;
        if left == "leader" {
            let is = match comparison {
                Comparison::Equal => true,
                Comparison::Different => false,
                _ => return Err(()),
            };
            let node = match (right, right.strip_prefix('n').map(str::parse)) {
                ("none", _) => None,
                (_, Some(Ok(node @ 1..=9))) if right.len() == 2 => Some(node),
                _ => return Err(()),
            };
            return Ok(Condition::Leader { is, node });
        }
        let quantity = Quantity::NAMES.iter().find(|(name, _)| *name == left).ok_or(())?.1;
        if !right.bytes().all(|digit| digit.is_ascii_digit()) {
            return Err(());
        }
        Ok(Condition::Number { quantity, comparison, value: right.parse().map_err(drop)? })
    }
}

impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Condition::Leader { is, node } => {
                f.write_str(if *is { "leader == " } else { "leader != " })?;
                match node {
                    Some(node) => write!(f, "n{node}"),
                    None => f.write_str("none"),
                }
            }
            Condition::Number { quantity, comparison, value } => {
                let name = Quantity::NAMES.iter().find(|(_, other)| other == quantity);
                let operator = Comparison::OPERATORS.iter().find(|(_, other)| other == comparison);
                let text_of = |found: Option<&'static str>| found.unwrap_or_default();
                write!(
                    f,
                    "{} {} {value}",
                    text_of(name.map(|name| name.0)),
                    text_of(operator.map(|operator| operator.0))
                )
            }
        }
    }
}

impl Serialize for Condition {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Condition {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct ConditionVisitor;

        impl Visitor<'_> for ConditionVisitor {
            type Value = Condition;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(FORM)
            }

            fn visit_str<E: de::Error>(self, text: &str) -> Result<Condition, E> {
                text.parse().map_err(|()| E::invalid_value(Unexpected::Str(text), &self))
            }
        }

        deserializer.deserialize_str(ConditionVisitor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn conditions_round_trip_through_text() {
        for text in [
            "leader == n2",
            "leader != none",
            "term > 3",
            "commit >= 1000",
            "follower_lag <= 18446744073709551615",
            "term != 0",
            "term < 9",
            "commit == 7",
        ] {
            assert_eq!(text.parse::<Condition>().unwrap().to_string(), text);
        }
        assert_eq!(" leader==n2 ".parse::<Condition>().unwrap().to_string(), "leader == n2");
    }

    #[test]
    fn invalid_conditions_are_rejected() {
        for text in [
            "",
            "leader",
            "leader > n2",
            "leader == 2",
            "leader == n10",
            "leader == n+1",
            "term = 3",
            "term > -1",
            "term > +1",
            "lag > 3",
            "term > 3 4",
            "term >> 3",
            "term > 18446744073709551616",
            "term >",
        ] {
            assert!(text.parse::<Condition>().is_err(), "{text}");
        }
    }
}
