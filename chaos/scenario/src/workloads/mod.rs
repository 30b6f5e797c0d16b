//! The workloads beside the load: one folder for each, and one list of them.
//!
//! A folder implements [`Workload`]: its fields in a scenario, its clients, its history, its trial for the doctor, and its checks. Scenarios,
//! the schema, admission, hunts, the doctor, the record and the three rules pick it up from the list below, as a [`Kind`].
//! `.github/CONTRIBUTING.md` has the recipe.
//!
//! This module knows no scenario: what it needs of one is in the `Plan`.

mod checks;
mod clients;
mod flags;
mod keys;
mod kind;
mod plan;
mod rehearsal;
mod roaming;
mod trial;
mod workload;

use record::{CheckName, CheckStatus};
use serde::ser::SerializeStruct;
use serde::{Deserialize, Deserializer};

use self::kind::Entry;
use crate::syntax::Spanned;

pub use self::checks::Rules;
pub use self::clients::{Clients, Start};
pub use self::flags::WorkloadFlags;
pub use self::keys::KeyRegistry;
pub use self::kind::Kind;
pub(crate) use self::plan::{Plan, Switch};
pub use self::rehearsal::Rehearsal;
pub use self::transactions::delete_lists;
pub use self::trial::{Mistake, Trial};
pub use self::workload::Workload;

/// Calls a macro with its own input, and then the list. Each name is that of a folder, of a field under `workload`, and of a file in the
/// run folder.
macro_rules! with_list {
    ($then:ident! { $($input:tt)* }) => {
        $then! {
            { $($input)* }
            /// Clients that compete for locks, in a store that has them; `{}` for the defaults. By default there are none.
            locks: Locks,
            /// Clients that run transactions, in a store that has them; `{}` for the defaults. By default there are none.
            transactions: Transactions,
        }
    };
}
pub(crate) use with_list;

macro_rules! declare {
    ({} $($(#[$about:meta])* $name:ident: $settings:ident,)*) => {
        $(pub mod $name;)*

        /// The settings of the workloads that a scenario has.
        #[derive(Debug, Clone, Default)]
        pub struct Chosen {
            $(pub(crate) $name: Option<Spanned<$name::$settings>>,)*
        }

        /// The operations of each workload, in order of invocation.
        #[derive(Default)]
        pub struct Histories {
            $(pub $name: Vec<<$name::$settings as Workload>::Operation>,)*
        }

        /// All workloads.
        pub const KINDS: &[&dyn Kind] = &[$(&Entry::<$name::$settings> {
            name: stringify!($name),
            file: concat!(stringify!($name), ".jsonl"),
            settings: |all| all.$name.as_ref(),
            settings_mut: |all| &mut all.$name,
            history: |all| &all.$name,
            history_mut: |all| &mut all.$name,
        },)*];

        impl Chosen {
            /// Writes a field for each of them.
            pub(crate) fn serialize_fields<S: SerializeStruct>(&self, fields: &mut S) -> Result<(), S::Error> {
                $(if let Some(settings) = &self.$name {
                    fields.serialize_field(stringify!($name), settings)?;
                })*
                Ok(())
            }
        }
    };
}
with_list!(declare! {});

impl Chosen {
    /// The workloads that are among these.
    pub fn kinds(&self) -> impl Iterator<Item = &'static dyn Kind> {
        KINDS.iter().copied().filter(|kind| kind.place(self).is_some())
    }
}

/// The workload with this name.
pub fn named(name: &str) -> Option<&'static dyn Kind> {
    KINDS.iter().copied().find(|kind| kind.name() == name)
}

/// The status of a check that the store has failed; `None` unless it is that of a workload.
pub fn failure(check: CheckName) -> Option<CheckStatus> {
    let mut checks = KINDS.iter().flat_map(|kind| kind.info().checks);
    checks.find(|(name, _)| *name == check).map(|(_, failure)| *failure)
}

/// Reads a bare field, such as `locks:`, as the defaults.
pub(crate) fn even_if_empty<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(
    from: D,
) -> Result<Option<T>, D::Error> {
    Ok(Some(Option::deserialize(from)?.unwrap_or_default()))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn no_two_workloads_share_a_check_or_a_random_stream() {
        let checks = Vec::from_iter(KINDS.iter().flat_map(|kind| kind.info().checks));
        let names = BTreeSet::from_iter(checks.iter().map(|(name, _)| name));
        let topics = BTreeSet::from_iter(KINDS.iter().map(|kind| kind.info().topic));
        assert_eq!((names.len(), topics.len()), (checks.len(), KINDS.len()));
    }
}
