//! What a client receives for a successful statement: its rows and command tag, and a count of the
//! network traffic that it caused.

use super::state::{JobState, RoutedRequest, ShardRequests};
use crate::shard::{ShardRequest, ShardResponse, WireSize};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::pluralize;
use shardlab_sql_value::{Row, Type};

/// The result of a successful statement.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Reply {
    /// Column names; empty if the statement has no result set.
    pub columns: Vec<String>,
    pub column_types: Vec<Type>,
    pub rows: Vec<Row>,
    /// PostgreSQL-style command tag, such as `INSERT 3`.
    pub command_tag: String,
    pub traffic: Traffic,
    /// The rows are one page of a change feed, and further changes are waiting.
    pub has_more: bool,
}

/// The final state of a statement that returns only a command tag, such as `CREATE VIEW`.
pub(super) fn command_complete(tag: &str) -> JobState {
    JobState::Done(Reply { command_tag: tag.into(), ..Reply::default() })
}

/// Network traffic between the gateway and the shards for one statement, up to its commit point.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Traffic {
    /// Sequential round trips.
    pub rounds: u64,
    /// Requests plus responses.
    pub messages: u64,
    /// The rows carried by the requests and the responses.
    pub rows: u64,
    pub bytes: u64,
    /// Whether the plan reads from every shard of a multi-shard cluster.
    pub scatters: bool,
    /// The shards in the prepare phase; zero for a one-phase commit.
    pub prepared_shards: usize,
}

impl Traffic {
    /// Counts one round of requests.
    pub(super) fn record_requests(&mut self, requests: &ShardRequests) {
        self.rounds += u64::from(!requests.is_empty());
        for RoutedRequest { request, .. } in requests {
            self.prepared_shards += usize::from(matches!(request, ShardRequest::Prepare));
            self.record_message(request.size());
        }
    }

    pub(super) fn record_responses(&mut self, responses: &[ShardResponse]) {
        responses.iter().for_each(|response| self.record_message(response.size()));
    }

    fn record_message(&mut self, size: WireSize) {
        self.messages += 1;
        self.rows += size.rows;
        self.bytes += size.bytes;
    }

    /// Formats the counts as one line of text.
    #[must_use]
    pub fn summary(&self) -> String {
        format!(
            "{}, {}, {} and {} between gateway and shards",
            pluralize(self.rounds, "round"),
            pluralize(self.messages, "message"),
            pluralize(self.rows, "row"),
            pluralize(self.bytes, "byte")
        )
    }
}
