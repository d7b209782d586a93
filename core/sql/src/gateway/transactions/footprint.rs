//! The shards that a session's statements and transactions touch. A job records every round that it
//! sends, so that a driver can tell whether a statement stayed on one shard.

use crate::gateway::state::{RoutedRequest, ShardRequests};
use crate::shard::ShardRequest;
use alloc::vec::Vec;

/// Sorted shard numbers for the latest statement and its transaction. Reads of reference tables do
/// not count, because any shard can serve them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Footprint {
    /// Includes constraint checks and index maintenance, but not the commit.
    pub statement: Vec<usize>,
    /// The shards of all statements of the transaction so far.
    pub transaction: Vec<usize>,
    /// The shards that the transaction sent writes to. More than one requires two-phase commit.
    pub written: Vec<usize>,
}

impl Footprint {
    pub(crate) fn start_statement(&mut self, in_block: bool) {
        self.statement.clear();
        if !in_block {
            self.transaction.clear();
            self.written.clear();
        }
    }

    pub(crate) fn record(&mut self, requests: &ShardRequests) {
        for RoutedRequest { shard, request } in requests {
            match request {
                ShardRequest::Run { any_shard: true, .. }
                | ShardRequest::Prepare
                | ShardRequest::Commit { .. } => continue,
                ShardRequest::Write { .. } | ShardRequest::Modify(_) => {
                    insert(&mut self.written, *shard);
                }
                _ => {}
            }
            insert(&mut self.statement, *shard);
            insert(&mut self.transaction, *shard);
        }
    }
}

/// Adds a shard to a sorted list, unless it is there already.
fn insert(shards: &mut Vec<usize>, shard: usize) {
    if let Err(position) = shards.binary_search(&shard) {
        shards.insert(position, shard);
    }
}
