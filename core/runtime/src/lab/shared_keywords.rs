//! Keywords that several labs list in their tables. Defining them once gives a metric the same
//! meaning and help text in every lab.

use shardlab_base::command_doc;
use shardlab_base::text::{ChartUnit, CommandDoc, KeywordDoc, MetricDoc, OutcomeRole, StallEffect};

pub const CHANGE_WORKLOAD: CommandDoc = command_doc!(
    "change-workload",
    "changes a running workload's mix or keys, and in `sql` its rate, clients, hot key or parameters",
    "change-workload 500/s, hot-key 7 gets 50%"
);

pub const COMMITS: MetricDoc = MetricDoc::count(
    "commits",
    "committed transactions, in total or for one session",
    "{subject} committed {count} transaction[s]",
)
.with_outcome_role(OutcomeRole::CountsSuccesses);
pub const ABORT_RATE: MetricDoc = MetricDoc::fraction(
    "abort-rate",
    "the fraction of client attempts that aborted, or timed out before commit",
    "{value} of the attempts aborted",
)
.with_outcome_role(OutcomeRole::AwaitsOutcome)
.with_stall_effect(StallEffect::RaisesShare);
pub const UNKNOWN_COMMITS: MetricDoc = MetricDoc::count(
    "unknown-commits",
    "commit requests whose outcome the client never learned",
    "{count} commit[s] had an outcome unknown to the client",
)
.with_stall_effect(StallEffect::RaisesCount);
pub const DEADLOCKS: MetricDoc = MetricDoc::count(
    "deadlocks",
    "deadlocks among transactions on shards",
    "{subject} ran into {count} deadlock[s]",
);
pub const ELECTIONS: MetricDoc =
    MetricDoc::count("elections", "elections won", "{count} [election was|elections were] won")
        .with_chart_unit(ChartUnit::count("elections"))
        .with_example("< 3");
pub const LEADER: KeywordDoc = KeywordDoc::new("leader", "a node becomes leader");

/// Concatenates constant keyword tables of the same type into one static slice.
#[macro_export]
macro_rules! concat_keywords {
    ($($table:expr),+ $(,)?) => {
        &$crate::lab::shared_keywords::concat::<_, { 0 $(+ <[_]>::len($table))+ }>(&[$($table),+])
    };
}

/// Implements [`concat_keywords`]. `N` is the total length of the tables, of which the first
/// must not be empty.
#[must_use]
pub const fn concat<T: Copy, const N: usize>(mut tables: &[&[T]]) -> [T; N] {
    // Any entry serves as the initial value, because all are overwritten.
    let mut all = [tables[0][0]; N];
    let mut unfilled = all.as_mut_slice();
    // A `const fn` cannot use iterators, so the tables are consumed by pattern.
    while let [table, rest @ ..] = tables {
        let (target, tail) = unfilled.split_at_mut(table.len());
        target.copy_from_slice(table);
        tables = rest;
        unfilled = tail;
    }
    all
}
