//! Formats the SQL lab's messages, timers and trace events.
//!
//! One *gateway* node queues the clients' statements and sends requests to the shards. A slow read
//! is *hedged* by also sending it to a second replica. A *lane* is a category of timeline events;
//! the `Network` lane also takes routine events that involve no message.

use super::message::{StatementOutcome, StatementResult};
use super::{Message, Request, SqlEvent, Timer};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use shardlab_base::description::{EventDescription, TimelineLane, TimelineMarker};
use shardlab_base::number::{Number, pluralize};
use shardlab_base::{NodeId, NodeTable};
use shardlab_sql::shard::{ShardRequest, ShardResponse};

const MAX_SQL_CHARS: usize = 90;

/// Collapses whitespace and truncates to `MAX_SQL_CHARS`. The cut moves back to a word boundary,
/// unless that would drop more than a third of the remaining text.
#[must_use]
pub fn abbreviate(text: &str) -> String {
    let normalized: Vec<&str> = text.split_whitespace().collect();
    let normalized = normalized.join(" ");
    match normalized.char_indices().nth(MAX_SQL_CHARS) {
        Some((index, _)) => {
            let last_space = normalized.as_bytes()[..=index].iter().rposition(|it| *it == b' ');
            format!(
                "{}…",
                &normalized[..last_space
                    .filter(|last_space| last_space * 3 >= index * 2)
                    .unwrap_or(index)]
            )
        }
        None => normalized,
    }
}

fn shard_request(shard_request: &ShardRequest) -> String {
    match shard_request {
        ShardRequest::DefineTable(table) => format!("define table {}", table.name),
        ShardRequest::DropTable(table) => format!("drop table {table}"),
        ShardRequest::Run { .. } if shard_request.row_count() == 0 => {
            String::from("execute plan fragment")
        }
        ShardRequest::Run { .. } => {
            format!(
                "execute plan fragment with {} of input",
                pluralize(shard_request.row_count(), "row")
            )
        }
        ShardRequest::Probe { table, keys, .. } => {
            format!("probe {table} for {}", pluralize(keys.len(), "key"))
        }
        ShardRequest::Write { table, deleted_row_ids, inserted } => {
            let (deleted, inserted) =
                (pluralize(deleted_row_ids.len(), "row"), pluralize(inserted.len(), "row"));
            format!("{table}: delete {deleted}, insert {inserted}")
        }
        ShardRequest::InTransaction(txn, request) => {
            format!("transaction {}: {}", txn.txn_id, self::shard_request(request))
        }
        // A shard discards the writes that a prepare does not list, so an empty list rolls back.
        ShardRequest::Prepare { txn_id, write_ids } if write_ids.is_empty() => {
            format!("transaction {txn_id}: roll back")
        }
        ShardRequest::Prepare { txn_id, .. } => format!("transaction {txn_id}: prepare"),
        ShardRequest::Commit { txn_id, .. } => format!("transaction {txn_id}: commit"),
    }
}

#[must_use]
pub fn message(message: &Message, _: &NodeTable) -> String {
    match message {
        Message::Request(request) => shard_request(&request.payload),
        Message::Response(response) => match &*response.payload {
            ShardResponse::Done => String::from("done"),
            ShardResponse::Rows(_) | ShardResponse::PartialAggregates(_) => {
                let scanned = pluralize(response.rows_scanned, "row");
                format!(
                    "{} returned, {scanned} scanned",
                    pluralize(response.payload.row_count(), "row")
                )
            }
            ShardResponse::Failed(error) => error.to_string(),
        },
        // A shard sends this to itself, to model the time spent scanning.
        Message::Scan(batch) => format!("scan {}", pluralize(batch.rows, "row")),
        Message::Cancel(_) => String::from("cancel hedged read"),
    }
}

#[must_use]
pub fn timer(timer: Timer) -> &'static str {
    match timer {
        Timer::Timeout(_) => "statement timeout",
        Timer::Retransmit(_) => "retransmit to unresponsive shards",
        Timer::Hedge(_) => "send hedged read",
    }
}

#[must_use]
pub fn request(request: &Request) -> String {
    match request {
        Request::Run(command, _) => format!("{}: {}", command.client, abbreviate(&command.text)),
    }
}

/// Formats zero-based node indexes as names: `[0, 2]` becomes `n1 and n3`.
#[must_use]
pub fn node_names(node_indexes: &[u32]) -> String {
    let names: Vec<String> = node_indexes.iter().map(|index| format!("n{}", index + 1)).collect();
    match names.as_slice() {
        [first @ .., last] if !first.is_empty() => format!("{} and {last}", first.join(", ")),
        _ => names.join(""),
    }
}

fn is_or_are(nodes: &[u32]) -> &'static str {
    if nodes.len() == 1 { "is" } else { "are" }
}

#[must_use]
pub fn describe_outcome(outcome: &StatementOutcome) -> String {
    let StatementOutcome { result, cost, .. } = outcome;
    match result {
        StatementResult::Done(reply) if reply.columns.is_empty() => reply.command_tag.clone(),
        StatementResult::Done(reply) => {
            let rows = pluralize(reply.rows.len(), "row");
            match cost.shards.len() {
                0 => rows,
                count => format!("{rows} from {count} of {}", pluralize(cost.shard_count, "shard")),
            }
        }
        StatementResult::Partial { reply, unresponsive } => {
            let rows = pluralize(reply.rows.len(), "row");
            format!(
                "partial result of {rows}: {} {} unresponsive",
                node_names(unresponsive),
                is_or_are(unresponsive)
            )
        }
        StatementResult::Error(error) => error.to_string(),
        StatementResult::TimedOut(nodes) if nodes.is_empty() => {
            String::from("timed out in the queue")
        }
        StatementResult::TimedOut(nodes) => {
            format!("timed out: {} {} unresponsive", node_names(nodes), is_or_are(nodes))
        }
        // The statement timed out before these nodes acknowledged a write that will still complete.
        StatementResult::Pending(nodes) => {
            format!(
                "write pending: {} {} unresponsive; retrying",
                node_names(nodes),
                is_or_are(nodes)
            )
        }
    }
}

fn join_names(clients: &[Rc<str>]) -> String {
    clients.join(" and ")
}

#[must_use]
pub fn event(event: &SqlEvent, _: &NodeTable) -> EventDescription {
    match event {
        SqlEvent::Started { client, text } | SqlEvent::StartedInTxn { client, text, .. } => {
            EventDescription::new(
                TimelineLane::Network,
                "statement-started",
                format!("starts a statement for {client}: {}", abbreviate(text)),
            )
        }
        SqlEvent::Completed(outcome) => {
            let kind = match outcome.result {
                StatementResult::Done(_) | StatementResult::Partial { .. } => "statement-completed",
                StatementResult::Error(_) => "statement-failed",
                StatementResult::TimedOut(_) | StatementResult::Pending(_) => "statement-timed-out",
            };
            let StatementOutcome { client, text, latency, .. } = &**outcome;
            let text = format!(
                "{client}, after {latency}: {} ({})",
                describe_outcome(outcome),
                abbreviate(text)
            );
            EventDescription::new(TimelineLane::Operation, kind, text)
        }
        SqlEvent::Blocked { client, text, blockers } if blockers.is_empty() => {
            let text = format!("{client} waits for another transaction: {}", abbreviate(text));
            EventDescription::new(TimelineLane::Operation, "blocked", text)
        }
        SqlEvent::Blocked { client, text, blockers } => {
            let blockers = join_names(blockers);
            let text =
                format!("{client} waits for the transaction of {blockers}: {}", abbreviate(text));
            EventDescription::new(TimelineLane::Operation, "blocked", text)
        }
        // A statement was dropped from the gateway's queue, so its transaction cannot commit.
        SqlEvent::Aborted { client, .. } => {
            let text =
                format!("aborts the transaction of {client}: one of its statements never ran");
            EventDescription::new(TimelineLane::Operation, "aborted", text)
        }
        // The gateway restarted. The commits of `clients` were decided before the crash.
        SqlEvent::Recovered(clients) if clients.is_empty() => EventDescription::new(
            TimelineLane::Operation,
            "aborted",
            String::from("restart aborted all open transactions"),
        ),
        SqlEvent::Recovered(clients) => {
            let text = format!(
                "restart aborted open transactions, except the decided commits of {}",
                join_names(clients)
            );
            EventDescription::new(TimelineLane::Operation, "aborted", text)
        }
    }
}

/// The keyword by which a scenario's `when` statement reacts to this event, and the node concerned.
#[must_use]
pub fn trigger(event: &SqlEvent, node: NodeId) -> Option<(&'static str, NodeId)> {
    match event {
        SqlEvent::Started { .. }
        | SqlEvent::StartedInTxn { .. }
        | SqlEvent::Blocked { .. }
        | SqlEvent::Recovered(_)
        | SqlEvent::Aborted { .. } => None,
        SqlEvent::Completed(outcome) => match outcome.result {
            StatementResult::Done(_) | StatementResult::Partial { .. } => {
                Some(("statement-completed", node))
            }
            StatementResult::Error(_) => None,
            StatementResult::TimedOut(_) | StatementResult::Pending(_) => {
                Some(("statement-timed-out", node))
            }
        },
    }
}

/// Marks the timeline for aborts, gateway recoveries, and statements that fail, time out, block,
/// are reported as pending or return partial results.
#[must_use]
pub fn timeline_marker(event: &SqlEvent) -> TimelineMarker {
    match event {
        SqlEvent::Completed(outcome) => match outcome.result {
            StatementResult::Done(_) => TimelineMarker::Hidden,
            StatementResult::Error(_)
            | StatementResult::TimedOut(_)
            | StatementResult::Pending(_)
            | StatementResult::Partial { .. } => TimelineMarker::LabelledWithNode,
        },
        SqlEvent::Started { .. } | SqlEvent::StartedInTxn { .. } => TimelineMarker::Hidden,
        SqlEvent::Blocked { .. } | SqlEvent::Recovered(_) | SqlEvent::Aborted { .. } => {
            TimelineMarker::LabelledWithNode
        }
    }
}

#[must_use]
pub fn bytes(count: u64) -> String {
    Number::bytes(count).format().to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn abbreviates_at_word_boundaries() {
        assert_eq!(abbreviate(&"abcdef ".repeat(20)), "abcdef ".repeat(12) + "abcdef…");
        assert_eq!(abbreviate(&"abcdefg ".repeat(20)), "abcdefg ".repeat(10) + "abcdefg…");
        assert_eq!(abbreviate(&format!("a {}", "é".repeat(99))), format!("a {}…", "é".repeat(88)));
    }
}
