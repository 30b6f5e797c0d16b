//! Files of a node, and operations on them that a fault can wait for.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tracer::{Action, CrashPoint, FirstSight, Moment, Operation, Rule, Watch};

/// A pattern for paths below the data directory, such as `wal/*.log`. `*` stands for any text, also with `/`, and `?` for one character.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(try_from = "String")]
pub struct FilePattern(pub(crate) String);

impl TryFrom<String> for FilePattern {
    type Error = String;

    fn try_from(text: String) -> Result<FilePattern, String> {
        let is_outside = ["/", "./", "../", "{data}"].iter().any(|start| text.starts_with(start));
        if text.is_empty() || text.ends_with('/') || is_outside {
            return Err(format!(
                "`{text}` matches no file: write the path below the data directory, such as `wal/*`"
            ));
        }
        Ok(FilePattern(text))
    }
}

/// An operation of a node on one of its files. The node's disk is frozen from that operation until the fault is injected.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(try_from = "Written", into = "Written")]
pub struct FileEvent {
    pub moment: Moment,
    pub operation: Operation,
    pub files: Option<FilePattern>,
    pub skip: u32,
    /// Set by a hunt: the event is the first new crash point instead, or after this time any one.
    /// No file has this, but the event that it has turned out to be.
    #[schemars(skip)]
    pub first_sight: Option<std::time::Duration>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(inline)]
struct Written {
    /// The node is about to make this operation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    before: Option<Operation>,
    /// The node has made this operation successfully, but the call has not returned yet. Use it instead of `before`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    after: Option<Operation>,
    /// The files that count; all by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    files: Option<FilePattern>,
    /// How many matching operations are let through first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    skip: Option<u32>,
}

impl TryFrom<Written> for FileEvent {
    type Error = &'static str;

    fn try_from(Written { before, after, files, skip }: Written) -> Result<FileEvent, Self::Error> {
        let (moment, operation) = match (before, after) {
            (Some(operation), None) => (Moment::Before, operation),
            (None, Some(operation)) => (Moment::After, operation),
            _ => {
                return Err(
                    "an operation on a file needs either `before` or `after`, as in `{ after: rename, files: 'wal/*' }`",
                );
            }
        };
        Ok(FileEvent { moment, operation, files, skip: skip.unwrap_or(0), first_sight: None })
    }
}

impl From<FileEvent> for Written {
    fn from(FileEvent { moment, operation, files, skip, .. }: FileEvent) -> Written {
        let [before, after] =
            [Moment::Before, Moment::After].map(|side| (side == moment).then_some(operation));
        Written { before, after, files, skip: (skip > 0).then_some(skip) }
    }
}

impl FileEvent {
    /// The event at a crash point, after so many others there.
    pub fn at(point: &CrashPoint, skip: u64) -> FileEvent {
        FileEvent {
            moment: point.moment,
            operation: point.operation,
            files: Some(FilePattern(point.files.clone())),
            skip: skip.try_into().unwrap_or(u32::MAX),
            first_sight: None,
        }
    }

    /// Whether only a new crash point will do. Its step is left out if none comes while the other steps last.
    pub fn is_armed(&self) -> bool {
        self.first_sight == Some(std::time::Duration::MAX)
    }

    pub fn breakpoint(&self) -> Rule {
        use Operation::{Create, Remove, Rename, Resize, Sync, Write};
        let operations = if self.first_sight.is_some() {
            &[Rename, Create, Remove, Resize, Sync, Write][..]
        } else {
            &[self.operation]
        };
        Rule {
            files: self.files.clone().map(|files| files.0),
            skip: self.skip.into(),
            first_sight: self.first_sight.map(|patience| FirstSight { known: [].into(), patience }),
            ..Rule::new(Action::Break(self.moment), operations)
        }
    }
}

impl fmt::Display for FileEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.first_sight.is_some() {
            return f.write_str("any operation on a file");
        }
        write!(f, "{} {}", self.moment, self.operation)?;
        if self.skip > 0 {
            write!(f, " #{}", u64::from(self.skip) + 1)?;
        }
        self.files.as_ref().map_or(Ok(()), |files| write!(f, " of {}", files.0))
    }
}

/// What the tracer has to watch for a fault of disks that names these operations.
pub(crate) fn watch_files(operations: &[Operation]) -> Watch {
    Watch { disks: true, reads: operations.contains(&Operation::Read), ..Watch::default() }
}
