//! YAML files that people write: values that know their location, and errors shown with their line and what is allowed.

pub use hosts::yaml::{Location, Problem, Severity, Spanned, nearest, parse_yaml, read_yaml};
