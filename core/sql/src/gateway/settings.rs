//! What holds for all statements of a gateway.

use crate::dialect::Dialect;
use crate::limit;
use shardlab_base::Watch;

/// What holds for all statements of a gateway.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// How many shards there are.
    pub shards: usize,
    /// Whose rules hold.
    pub dialect: Dialect,
    /// How tables are spread that do not say it.
    pub spread: Spread,
    /// How many rows a node may go through for one statement before it is stopped.
    pub work: u64,
    /// Whether every query keeps its plan, to be shown.
    pub explains: bool,
    /// Who is told how far a statement has come, and may stop it.
    pub watch: Watch,
}

/// How tables are spread that do not say it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Spread {
    /// By the digest of the primary key's first column, or of the first column.
    #[default]
    Key,
    /// By the digest of the last column.
    Last,
    /// By consistent hashing of the same column as `Key`.
    Ring,
    /// By ranges of the first column, with bounds that suit small numbers.
    Range,
    /// By lists of small numbers in the first column.
    List,
    /// All rows are on every shard.
    Reference,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            shards: 1,
            dialect: Dialect::default(),
            spread: Spread::default(),
            work: limit::WORK,
            explains: false,
            watch: None,
        }
    }
}

impl Spread {
    /// All ways, each with its word.
    pub const ALL: [(&'static str, Self); 6] = [
        ("key", Self::Key),
        ("last", Self::Last),
        ("ring", Self::Ring),
        ("range", Self::Range),
        ("list", Self::List),
        ("reference", Self::Reference),
    ];
}
