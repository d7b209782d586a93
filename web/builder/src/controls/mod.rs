//! Describes the controls that the form offers for each kind of statement.
//!
//! `Kind` classifies a statement and selects its table of `Control`s from `clusters` or
//! `workloads`. The tables are plain data, which the crate's `form` module uses to read values and
//! its `edit` module uses to write them.

mod clusters;
mod workloads;

pub(crate) use workloads::WORKLOADS;

use shardlab_runtime::lab::strategy;

use crate::field::Field;
use crate::statement::Statement;

/// The subject of a section: a cluster of one lab, or a setting that clusters share.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Kind {
    Sql,
    Shards,
    Ring,
    Quorum,
    Raft,
    Transactions,
    Commit,
    Storage,
    Placement,
    Ids,
    Regions,
    Data,
    Traffic,
    Workload,
}

impl Kind {
    /// Classifies a statement, or returns `None` if the form has no section for it. Only `traffic`
    /// and `workload` may have a time or a subject before their keyword. `workload off` has no
    /// options to edit, and no single statement stands for `Regions`.
    pub(crate) fn of(statement: &Statement<'_>) -> Option<Self> {
        Some(match statement.keyword().raw {
            "traffic" => Self::Traffic,
            "workload" if !statement.has_any(&["off"]) => Self::Workload,
            _ if !statement.prefix().is_empty() => return None,
            "load" => Self::Data,
            "sql" => Self::Sql,
            "shards" => Self::Shards,
            "quorum" => Self::Quorum,
            "raft" => Self::Raft,
            "database" => Self::Transactions,
            "transfers" => Self::Commit,
            "engine" => Self::Storage,
            "place" => Self::Placement,
            "ids" => Self::Ids,
            // A placement strategy, such as `ring` or `modulo`, declares a cluster that uses it.
            keyword if strategy::from_keyword(keyword).is_some() => Self::Ring,
            _ => return None,
        })
    }

    #[must_use]
    pub fn is_cluster(self) -> bool {
        !matches!(self, Self::Regions | Self::Data | Self::Traffic | Self::Workload)
    }

    /// Whether this shared setting has an effect on a kind of cluster.
    pub(crate) fn applies_to(self, cluster: Self) -> bool {
        let is_key_value = matches!(cluster, Self::Shards | Self::Ring | Self::Quorum | Self::Raft);
        match self {
            Self::Regions => is_key_value || cluster == Self::Sql,
            Self::Data => is_key_value || cluster == Self::Placement,
            Self::Traffic => is_key_value,
            Self::Workload => cluster == Self::Sql,
            _ => false,
        }
    }

    /// The statement that adds this setting to a scenario; `None` for clusters and regions.
    pub(crate) fn template(self) -> Option<&'static str> {
        match self {
            Self::Data => Some("load     1000 keys \"user:{n}\"\n"),
            Self::Traffic => Some("traffic  web: 20/s, 80% get 20% put, 4 clients\n"),
            Self::Workload => Some("workload ycsb-b, 1000 records, 20/s, 8 clients\n"),
            _ => None,
        }
    }

    /// The heading of this kind's section.
    pub(crate) fn title(self) -> &'static str {
        match self {
            Self::Sql => "SQL cluster",
            Self::Shards => "Sharded store",
            Self::Ring => "Partitioned store",
            Self::Quorum => "Leaderless store",
            Self::Raft => "Raft group",
            Self::Transactions => "Database",
            Self::Commit => "Sharded bank",
            Self::Storage => "Storage engine",
            Self::Placement => "Placement",
            Self::Ids => "ID generators",
            Self::Regions => "Geography",
            Self::Data => "Data",
            Self::Traffic => "Traffic",
            Self::Workload => "Data and traffic",
        }
    }

    pub(crate) fn controls(self) -> &'static [Control] {
        match self {
            Self::Sql => clusters::SQL,
            Self::Shards => clusters::SHARDS,
            Self::Ring => clusters::RING,
            Self::Quorum => clusters::QUORUM,
            Self::Raft => clusters::RAFT,
            Self::Transactions => clusters::TRANSACTIONS,
            Self::Commit => clusters::COMMIT,
            Self::Storage => clusters::STORAGE,
            Self::Placement => clusters::PLACEMENT,
            Self::Ids => clusters::IDS,
            // Regions span several statements, so the `regions` module builds their control.
            Self::Regions => &[],
            Self::Data => workloads::DATA,
            Self::Traffic => workloads::TRAFFIC,
            Self::Workload => workloads::SQL,
        }
    }
}

/// A fixed list of words of the scenario language.
pub(crate) type Words = &'static [&'static str];

/// The values that a control offers.
#[derive(Clone, Copy)]
pub(crate) enum Values {
    /// Numbers or quantities in ascending order, separated by spaces, such as `"1s 2s 5s"`.
    Amounts(&'static str),
    Named(&'static [NamedValue]),
}

/// One of the alternatives that a control offers by name.
pub(crate) struct NamedValue {
    /// The scenario text to write, such as `lww`.
    pub(crate) text: &'static str,
    /// The entry in the menu, such as "Last write wins".
    pub(crate) label: &'static str,
}

/// The definition of one input of the form: where its value is written in a statement, and which
/// values it offers.
#[derive(Clone, Copy)]
pub(crate) struct Control {
    /// The text beside the input. A change names its control by this label, so it must be unique
    /// within a section.
    pub(crate) label: &'static str,
    pub(crate) field: Field,
    pub(crate) values: Values,
    /// The engine's value if the statement omits the option.
    pub(crate) default: &'static str,
    /// The label of a choice that omits the option, if the engine then derives a value.
    pub(crate) automatic: Option<&'static str>,
    /// Whether the form shows this control for the given statement.
    pub(crate) applies: fn(&Statement<'_>) -> bool,
    /// Words of the options that a new value makes meaningless, such as `vnodes` for `modulo`.
    pub(crate) obsolete_words: fn(&str) -> Words,
}

impl Control {
    const fn new(label: &'static str, field: Field, values: Values) -> Self {
        Self {
            label,
            field,
            values,
            default: "",
            automatic: None,
            applies: |_| true,
            obsolete_words: |_| &[],
        }
    }

    /// Sets the value to show when the statement omits the option.
    const fn with_default(self, default: &'static str) -> Self {
        Self { default, ..self }
    }

    /// Adds a choice with this label that removes the option from the statement.
    const fn automatic(self, label: &'static str) -> Self {
        Self { automatic: Some(label), ..self }
    }

    const fn only_if(self, applies: fn(&Statement<'_>) -> bool) -> Self {
        Self { applies, ..self }
    }

    /// Sets the function that says, for a newly chosen value, which other options to remove.
    const fn removing_options(self, obsolete_words: fn(&str) -> Words) -> Self {
        Self { obsolete_words, ..self }
    }
}

/// A control for a quantity, such as a duration or a size.
const fn amount(label: &'static str, field: Field, amounts: &'static str) -> Control {
    Control::new(label, field, Values::Amounts(amounts))
}

/// A control for the number before one of `nouns`, as in `3 replicas`.
const fn count(label: &'static str, nouns: Words, amounts: &'static str) -> Control {
    amount(label, Field::Count(nouns), amounts)
}

/// A control for named alternatives.
const fn choice(label: &'static str, field: Field, values: &'static [NamedValue]) -> Control {
    Control::new(label, field, Values::Named(values))
}
