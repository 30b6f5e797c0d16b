//! The workloads beside the load, as fields of a scenario.

use record::CheckName;
use record::transaction::Isolation;

use super::{LostWrites, Scenario};
use crate::workloads::{Chosen, Plan, Switch};

/// Declares `Workload` and its default with these fields, and with one more for each workload of the list.
macro_rules! with_fields_of_workloads {
    (
        { $(#[$meta:meta])* pub struct Workload { $($fields:tt)* } default { $($defaults:tt)* } }
        $($(#[$about:meta])* $name:ident: $settings:ident,)*
    ) => {
        $(#[$meta])*
        pub struct Workload {
            $($fields)*
            $(
                $(#[$about])*
                #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "crate::workloads::even_if_empty")]
                pub $name: Option<Spanned<crate::workloads::$name::$settings>>,
            )*
        }

        impl Default for Workload {
            fn default() -> Self {
                Self { $($defaults)* $($name: None,)* }
            }
        }

        impl Workload {
            /// The workloads beside the load.
            pub fn beside(&self) -> crate::workloads::Chosen {
                crate::workloads::Chosen { $($name: self.$name.clone(),)* }
            }

            pub(super) fn set_beside(&mut self, chosen: crate::workloads::Chosen) {
                $(self.$name = chosen.$name;)*
            }
        }
    };
}
pub(super) use with_fields_of_workloads;

impl Scenario {
    /// What the workloads know of the scenario.
    pub fn workloads(&self) -> Plan<'_> {
        self.workloads_held_to(None)
    }

    /// Like [`workloads`](Scenario::workloads), perhaps with a model from `--isolation`.
    pub fn workloads_held_to(&self, given: Option<Isolation>) -> Plan<'_> {
        let (checks, name) = (&self.checks, CheckName::Isolation);
        let named = checks
            .isolation
            .map(|named| (named.0, format!("`{name}: {}` in the scenario", named.0), named.location()));
        let strict = self.demands.source(name).map(|flag| (Isolation::StrictSerializable, flag, None));
        let given = given.map(|model| (model, format!("`--isolation {model}`"), None));
        let models = Vec::from_iter([given, strict, named].into_iter().flatten());
        let isolation = models.first().map(|(model, ..)| *model);
        let models = models.into_iter().map(|(_, demand, location)| (name, Some(demand), location));
        let written = [
            (CheckName::MutualExclusion, checks.mutual_exclusion),
            (CheckName::FencingTokens, checks.fencing_tokens),
            (CheckName::LockExpiry, checks.lock_expiry),
            (CheckName::LostAppends, (checks.lost_writes == LostWrites::Allow).then(|| false.into())),
        ];
        let written = written.into_iter().filter_map(|(check, is_on)| {
            let demand = is_on?.then(|| format!("`{check}: true` in the scenario"));
            Some((check, demand, is_on?.location()))
        });
        let switches =
            models.chain(written).map(|(check, demand, location)| Switch { check, demand, location });
        Plan {
            chosen: self.workload.beside(),
            store: &self.cluster.target,
            nodes: self.cluster.nodes.value,
            duration: self.duration,
            timeout: self.longest_timeout(),
            switches: switches.collect(),
            isolation,
        }
    }

    /// Changes the workloads beside the load.
    pub(super) fn choose_workloads(&mut self, change: impl FnOnce(&mut Chosen)) {
        let mut chosen = self.workload.beside();
        change(&mut chosen);
        self.workload.set_beside(chosen);
    }

    /// The number of clients beside the load, and the most operations per second that they record.
    pub(super) fn load_of_workloads(&self) -> (u32, f64) {
        let chosen = self.workload.beside();
        let loads = chosen.kinds().map(|kind| kind.load(&chosen));
        loads.fold((0, 0.0), |sum, more| (sum.0 + more.0, sum.1 + more.1))
    }
}

impl super::Workload {
    /// Where the clients of each group and of each workload connect.
    pub(super) fn places_of_clients(&self) -> impl Iterator<Item = super::Spanned<super::At>> {
        self.groups.iter().map(|group| group.at).chain(self.transactions.iter().map(|all| all.at))
    }
}
