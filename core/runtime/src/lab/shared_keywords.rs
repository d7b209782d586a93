//! Keywords that several labs list in their tables.

use shardlab_base::text::KeywordDoc;

pub const COMMITS: KeywordDoc = ("commits", "committed transactions, in total or for one session");
pub const ABORT_RATE: KeywordDoc =
    ("abort-rate", "the fraction of client attempts that aborted, or timed out before commit");
pub const UNKNOWN_COMMITS: KeywordDoc =
    ("unknown-commits", "commit requests whose outcome the client never learned");
pub const DEADLOCKS: KeywordDoc = ("deadlocks", "deadlocks among transactions on shards");
pub const ELECTIONS: KeywordDoc = ("elections", "elections won");
pub const LEADER: KeywordDoc = ("leader", "a node becomes leader");

/// Concatenates constant keyword tables into a `&'static [KeywordDoc]`.
#[macro_export]
macro_rules! concat_keywords {
    ($($table:expr),+ $(,)?) => {
        &$crate::lab::shared_keywords::concat::<{ 0 $(+ <[_]>::len($table))+ }>(&[$($table),+])
    };
}

/// Implements [`concat_keywords`]. `N` is the total length of the tables.
#[must_use]
pub const fn concat<const N: usize>(mut tables: &[&[KeywordDoc]]) -> [KeywordDoc; N] {
    let mut all = [("", ""); N];
    let mut unfilled = all.as_mut_slice();
    while let [table, rest @ ..] = tables {
        let (target, tail) = unfilled.split_at_mut(table.len());
        target.copy_from_slice(table);
        (tables, unfilled) = (rest, tail);
    }
    all
}
