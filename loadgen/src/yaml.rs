//! YAML files that people write: values that know their location, and errors shown with their line and what is allowed.

pub use hosts::yaml::{
    Location, Location as Place, Problem, Severity, Spanned, Spanned as Placed, nearest, parse_yaml,
    read_yaml,
};
