//! Statement results and network statistics.

use crate::shard::{ShardRequest, ShardResponse};
use crate::value::Row;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// The result of a successful statement.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Reply {
    /// Column names; empty if the statement has no result set.
    pub columns: Vec<String>,
    pub rows: Vec<Row>,
    /// PostgreSQL-style command tag, such as `INSERT 3`.
    pub command_tag: String,
    pub traffic: Traffic,
}

/// Network traffic between the gateway and the shards for one statement.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Traffic {
    /// Sequential round trips.
    pub rounds: u64,
    /// Requests plus responses.
    pub messages: u64,
    pub rows: u64,
    pub bytes: u64,
    /// Whether the plan reads from every shard of a multi-shard cluster.
    pub scatters: bool,
}

impl Traffic {
    /// Counts one round of requests, each paired with its shard index.
    pub fn record_requests(&mut self, requests: &[(usize, ShardRequest)]) {
        self.rounds += 1;
        self.messages += requests.len() as u64;
        self.rows += requests.iter().map(|(_, it)| it.row_count()).sum::<u64>();
        self.bytes += requests.iter().map(|(_, it)| it.bytes()).sum::<u64>();
    }

    pub fn record_responses(&mut self, responses: &[ShardResponse]) {
        self.messages += responses.len() as u64;
        self.rows += responses.iter().map(ShardResponse::row_count).sum::<u64>();
        self.bytes += responses.iter().map(ShardResponse::bytes).sum::<u64>();
    }

    #[must_use]
    pub fn summary(&self) -> String {
        let Self { rounds, messages, rows, bytes, .. } = self;
        format!(
            "{rounds} rounds, {messages} messages, {rows} rows and {bytes} bytes between gateway and shards"
        )
    }
}
