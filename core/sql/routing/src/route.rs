//! The classes into which the analysis sorts statements.

use serde::{Deserialize, Serialize};

/// The way in which a statement reaches its shards. The variants are ordered from the best to the
/// worst, and a statement to which several apply has the worst of them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Route {
    /// All rows are on one shard, which the statement identifies.
    #[default]
    OneShard,
    /// The rows have several keys, so their shards are known but may differ.
    SeveralKeys,
    /// The statement reads or updates a global index, whose entries are on shards of their own.
    IndexLookup,
    /// A unique or foreign key must be checked on another shard.
    ConstraintCheck,
    /// The statement writes a reference table. It reaches every shard, but unlike a scatter it
    /// does so by design, and no filter would avoid that.
    EveryCopy,
    /// The statement asks every shard, because it does not give a shard key.
    Scatter,
    /// The target does not run the statement under this design.
    Refused,
}

impl Route {
    /// Every route, from the best to the worst.
    pub const ALL: [Self; 7] = [
        Self::OneShard,
        Self::SeveralKeys,
        Self::IndexLookup,
        Self::ConstraintCheck,
        Self::EveryCopy,
        Self::Scatter,
        Self::Refused,
    ];

    /// The word for the route in options and in JSON.
    #[must_use]
    pub fn keyword(self) -> &'static str {
        match self {
            Self::OneShard => "one-shard",
            Self::SeveralKeys => "several-keys",
            Self::IndexLookup => "index-lookup",
            Self::ConstraintCheck => "constraint-check",
            Self::EveryCopy => "every-copy",
            Self::Scatter => "scatter",
            Self::Refused => "refused",
        }
    }

    /// The name of the route in a report.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::OneShard => "One shard",
            Self::SeveralKeys => "Several keys",
            Self::IndexLookup => "Index lookup",
            Self::ConstraintCheck => "Constraint check across shards",
            Self::EveryCopy => "Write to every copy",
            Self::Scatter => "Scatter",
            Self::Refused => "Refused",
        }
    }
}
