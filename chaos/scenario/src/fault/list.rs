//! Derives from the list of kinds all that depends on it.

/// Declares the file of each kind, and defines `Fault`, `RandomKind` and the written forms.
macro_rules! faults {
    (
        random: { $($random:ident in $module:ident,)* }
        never random: { $($other:ident in $other_module:ident,)* }
        listed only: { $($listed:ident in $listed_module:ident,)* }
    ) => {
        faults! { @all $($random $module)* $($other $other_module)* $($listed $listed_module)* }
        faults! { @steps $($random $module)* $($other $other_module)* }

        /// A kind of fault that random schedules can use, named as in a list of faults.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
        #[serde(rename_all = "kebab-case")]
        #[expect(missing_docs, reason = "documented in the file of each kind")]
        pub enum RandomKind {
            $($random,)*
        }

        impl RandomKind {
            /// All kinds. The kinds in a plain `random` come first, so that a new kind at the end does not change the schedule of a seed.
            pub const ALL: &'static [RandomKind] = &[$(RandomKind::$random,)*];

            /// The name of the kind in records and reports.
            pub fn name(self) -> &'static str {
                match self {
                    $(RandomKind::$random => $module::$random::NAME,)*
                }
            }

            /// All that a random fault of this kind may need.
            pub fn needs(self) -> &'static [Capability] {
                match self {
                    $(RandomKind::$random => $module::$random::NEEDS,)*
                }
            }

            fn default_mix_needs(self) -> &'static [Capability] {
                match self {
                    $(RandomKind::$random => $module::$random::DEFAULT_MIX_NEEDS,)*
                }
            }

            /// Reports why random faults of this kind are impossible in a cluster.
            pub(crate) fn check_random(self, cluster: Context, found: &mut Vec<Problem>) {
                match self {
                    $(RandomKind::$random => $module::$random::check_random(cluster, found),)*
                }
            }

            fn group(self) -> ExclusionGroup {
                match self {
                    $(RandomKind::$random => $module::$random::GROUP,)*
                }
            }

            fn random(self, params: &mut RandomParams<'_>) -> Fault {
                match self {
                    $(RandomKind::$random => Fault::$random($module::$random::random(params)),)*
                }
            }
        }
    };
    (@all $($kind:ident $module:ident)*) => {
        $(mod $module;)*

        /// A kind of fault with its own fields. A [`ListedFault`] or a step of an episode adds the target and the timing.
        #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        #[expect(missing_docs, reason = "documented in the file of each kind")]
        pub enum Fault {
            $($kind($module::$kind),)*
        }

        /// Each kind as it is written in a list of faults.
        pub mod written {
            $(pub use super::$module::listed::$kind;)*
        }

        /// One entry in a scenario's list of faults.
        #[derive(Serialize, Deserialize, JsonSchema)]
        #[serde(rename = "Fault", rename_all = "kebab-case")]
        #[expect(missing_docs, reason = "documented in the file of each kind")]
        pub enum WrittenFault {
            $(#[schemars(description = <$module::$kind as Fields>::ABOUT)] $kind(written::$kind),)*
        }

        /// Whether a word names a kind of fault in a list.
        pub(crate) fn is_kind(word: &str) -> bool {
            [$(stringify!($module),)*].contains(&word.replace('-', "_").as_str())
        }

        impl From<WrittenFault> for ListedFault {
            fn from(written: WrittenFault) -> ListedFault {
                match written {
                    $(WrittenFault::$kind(fields) => fields.read(Fault::$kind),)*
                }
            }
        }

        impl From<&ListedFault> for WrittenFault {
            fn from(entry: &ListedFault) -> WrittenFault {
                match &entry.kind {
                    $(Fault::$kind(kind) => WrittenFault::$kind(written::$kind::write(kind, entry)),)*
                }
            }
        }

        faults! { @written ListedFault as WrittenFault }

        /// Evaluates an expression for the kind inside any variant of a `Fault`.
        macro_rules! each {
            ($fault:expr, $inner:ident => $call:expr) => {
                match $fault {
                    $(Fault::$kind($inner) => $call,)*
                }
            };
        }
        use each;
    };
    (@steps $($kind:ident $module:ident)*) => {
        /// One fault of an episode, or of the background.
        #[derive(Serialize, Deserialize, JsonSchema)]
        #[serde(rename = "Step", rename_all = "kebab-case")]
        enum WrittenStep {
            $(#[schemars(description = <$module::$kind as Fields>::ABOUT)] $kind($module::step::$kind),)*
        }

        impl From<WrittenStep> for Step {
            fn from(written: WrittenStep) -> Step {
                match written {
                    $(WrittenStep::$kind(fields) => fields.read(Fault::$kind),)*
                }
            }
        }

        impl From<&Step> for WrittenStep {
            fn from(step: &Step) -> WrittenStep {
                match &step.kind {
                    $(Fault::$kind(kind) => WrittenStep::$kind($module::step::$kind::write(kind, step)),)*
                    listed_only => unreachable!("`{}` cannot be a step", listed_only.name()),
                }
            }
        }

        faults! { @written Step as WrittenStep }
    };
    (@written $type:ident as $written:ident) => {
        impl Serialize for $type {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                $written::from(self).serialize(serializer)
            }
        }

        impl<'de> Deserialize<'de> for $type {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<$type, D::Error> {
                $written::deserialize(deserializer).map($type::from)
            }
        }

        impl JsonSchema for $type {
            fn schema_name() -> std::borrow::Cow<'static, str> {
                $written::schema_name()
            }

            fn json_schema(generator: &mut schemars::SchemaGenerator) -> schemars::Schema {
                $written::json_schema(generator)
            }
        }
    };
}

pub(super) use faults;
