//! Finds the current statement and the recent shard calls in the trace.
//!
//! A client runs one statement at a time, and each call names its client. The calls of a statement
//! are therefore those that its client has caused since the statement began.

use crate::parts::ClientId;
use crate::system::event::{StatementOutcome, StatementResult};
use crate::view::inspect::calls::{Call, pair_calls};
use crate::view::waterfall::{Event, sent, traced};
use crate::{Message, Process, SqlEvent};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use shardlab_runtime::session::Session;
use shardlab_sql::parse::scanner::{has_phrase, starts_with_keyword};
use shardlab_sql::shard::ShardRequest;
use shardlab_sql::txn::Outcome;

/// Bounds the cost of a refresh.
const MAX_SCANNED_EVENTS: u32 = 20_000;
/// The statements of this client prepare a scenario, and are not followed.
pub const SETUP_CLIENT: &str = "setup";

/// The latest statement of one client.
pub(super) struct LatestStatement<'s> {
    pub(super) client: &'s str,
    pub(super) text: &'s str,
    /// `None` while the statement is running.
    pub(super) outcome: Option<&'s StatementOutcome>,
    start_seq: u32,
    /// The event in which the statement began or, once it has, ended.
    latest_seq: u32,
}

impl LatestStatement<'_> {
    /// An update or a resharding first reads the rows that it will change. If those old rows stayed
    /// at the gateway in the picture, they would look like the statement's outcome.
    pub(super) fn reads_only_to_write(&self) -> bool {
        starts_with_keyword(self.text, &["update", "delete", "alter", "create"])
    }

    pub(super) fn is_join(&self) -> bool {
        has_phrase(self.text, &["join"])
    }

    /// Whether `request` is an internal step that the statement gives the reader no reason to expect.
    /// For example, a healthy resharding aborts each transaction in which it has only read.
    fn is_bookkeeping(&self, request: &ShardRequest) -> bool {
        let has_failed =
            self.outcome.is_some_and(|outcome| !matches!(outcome.result, StatementResult::Done(_)));
        match request {
            _ if starts_with_keyword(self.text, &["alter", "create", "drop"]) => true,
            ShardRequest::Release => true,
            ShardRequest::Finish(Outcome::Aborted) | ShardRequest::AbortUnprepared => {
                !has_failed && !starts_with_keyword(self.text, &["rollback"])
            }
            _ => false,
        }
    }
}

/// The current statement, and the recent calls of all clients in the order of their sending.
pub(super) struct Activity<'s> {
    pub(super) statement: Option<LatestStatement<'s>>,
    pub(super) calls: Vec<Call<'s>>,
}

impl Activity<'_> {
    /// Whether `call` belongs to the current statement, and is not mere bookkeeping.
    pub(super) fn is_current(&self, call: &Call<'_>) -> bool {
        self.statement.as_ref().is_some_and(|statement| {
            statement.client == &*call.request.context.txn.client
                && statement.start_seq < call.first_send.seq
                && !statement.is_bookkeeping(&call.request.request)
        })
    }

    pub(super) fn asked_shards(&self) -> BTreeSet<usize> {
        let current = self.calls.iter().filter(|call| self.is_current(call));
        current.map(|call| call.request.shard.index()).collect()
    }

    pub(super) fn rows_sent(&self) -> u64 {
        let current = self.calls.iter().filter(|call| self.is_current(call));
        current
            .map(|call| call.request.size.rows + call.reply.map_or(0, |reply| reply.size.rows))
            .sum()
    }
}

/// Scans the recent events for the statement to follow. That is the latest one of `client`, or else
/// that of the most interesting client.
pub(super) fn activity<'s>(
    session: &'s Session,
    cluster: usize,
    client: Option<&str>,
) -> Activity<'s> {
    let seqs = session.trace().recent(session.playback_run().event_count(), MAX_SCANNED_EVENTS);
    let nodes = session.cluster_nodes::<Process>(cluster);
    let recent = session.trace().since(seqs.start).take(seqs.len());
    let events: Vec<_> = recent.filter(|event| nodes.contains(event.node)).collect();

    let is_followed = |execution: &LatestStatement<'_>| match client {
        Some(client) => execution.client == client,
        None => execution.client != SETUP_CLIENT,
    };
    // An author's script matters more than the workload, and that more than background work.
    let statement = executions(&events).into_values().filter(is_followed).max_by_key(|execution| {
        let name = execution.client;
        (ClientId::is_scripted(name), ClientId::serves_workload(name), execution.latest_seq)
    });
    Activity { calls: pair_calls(&events), statement }
}

/// The latest statement of each client. Only scripts trace theirs, so others are found by message.
fn executions<'s>(events: &[&'s Event]) -> BTreeMap<&'s str, LatestStatement<'s>> {
    let mut latest = BTreeMap::new();
    let mut seen_requests = BTreeSet::new();
    for &event in events {
        let mut begin = |client: &'s str, text: &'s str| {
            if !starts_with_keyword(text, &["set"]) {
                let (start_seq, latest_seq) = (event.seq, event.seq);
                latest.insert(
                    client,
                    LatestStatement { client, text, outcome: None, start_seq, latest_seq },
                );
            }
        };
        match (traced(event), sent(event)) {
            (Some(SqlEvent::Started { client, text }), _) => begin(client, text),
            (_, Some(Message::Statement(request))) => {
                // A retransmitted request does not begin the statement again.
                let is_new =
                    seen_requests.insert((request.booted_at, request.connection, request.seq));
                if is_new && !request.is_scripted {
                    begin(&request.client, &request.text);
                }
            }
            (Some(SqlEvent::Completed(outcome)), _)
            | (_, Some(Message::Result { outcome, .. })) => {
                if let Some(execution) = latest.get_mut(&*outcome.client)
                    && execution.text == &*outcome.text
                {
                    execution.outcome = Some(outcome);
                    execution.latest_seq = event.seq;
                }
            }
            _ => {}
        }
    }
    latest
}
