//! Charges the size of a distributed plan to the statement's memory budget (see `plan::size`).
//!
//! Statements are untrusted, and a short one must not exhaust the process while it is being
//! planned. A distributed plan is usually about as large as its logical plan, but a statement can
//! multiply some of its parts:
//!
//! - Each range of an index scan repeats the values of the index's leading columns. With an index
//!   on 30 columns, 29 equalities and a list of 100,000 values compile to three million
//!   expressions.
//! - A stage takes one request for each of its shards, and each request lists all its exchanges.
//! - Each scan copies its table's split points or lists of values.
//! - Each gather selects the columns that it sends, so a chain of joins repeats them.
//!
//! The planner therefore keeps a running total of the plan's size. `charge` adds to the total and
//! fails if it exceeds the budget. A function that cannot return an error calls `record_growth`,
//! which only adds, and leaves the check to the next `charge`.
//!
//! The parent module defines *stage*, *exchange* and *gather*.

use super::{Planner, StageKind};
use crate::storage::ShardingRule;
use shardlab_sql_value::SqlResult;
use shardlab_sql_value::memory::{ROW_BYTES, VALUE_BYTES};

/// An entry in a list of shards.
pub(super) const SHARD_ID_BYTES: u64 = 8;
/// The request that runs a stage on one shard, and its response without any rows.
const REQUEST_BYTES: u64 = 256;
/// A request's reference to the rows of one exchange.
const EXCHANGE_INPUT_BYTES: u64 = 16;

/// The requests of a stage. The gateway builds them only later, but their number is known here.
pub(super) fn request_bytes(stage: &StageKind) -> u64 {
    let StageKind::Remote { shards, exchanges, .. } = stage else { return 0 };
    shards.len() as u64 * (REQUEST_BYTES + EXCHANGE_INPUT_BYTES * exchanges.len() as u64)
}

/// A copy of `rule`. Only ranges and lists are copied; the other rules share their contents.
pub(super) fn rule_bytes(rule: &ShardingRule) -> u64 {
    let (ShardingRule::Range(lists) | ShardingRule::List(lists)) = rule else { return 0 };
    lists.iter().map(|values| ROW_BYTES + VALUE_BYTES * values.len() as u64).sum()
}

impl Planner<'_> {
    /// Adds `bytes` to the size of the plan. The next call of `charge` fails if they do not fit.
    pub(super) fn record_growth(&self, bytes: u64) {
        self.size_bytes.update(|size| size.saturating_add(bytes));
    }

    /// Adds `bytes` to the size of the plan, and fails if the plan no longer fits.
    pub(super) fn charge(&self, bytes: u64) -> SqlResult<()> {
        self.record_growth(bytes);
        self.memory.require(self.size_bytes.get())
    }
}
