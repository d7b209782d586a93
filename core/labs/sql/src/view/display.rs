//! Formats the SQL lab's messages, timers and trace events for the timeline and the CLI.
//!
//! `lib.rs` hands most of these functions to the runtime as the lab's formatters. Besides text,
//! they decide which events a scenario's `when` can wait for, and which get a marker on the
//! timeline.

use crate::language::command::scanner::scan;
use crate::system::event::{StatementOutcome, StatementResult};
use crate::system::message::{ShardCall, request_kind};
use crate::system::service::{LogOutput, SqlService};
use crate::{Message, Request, SqlEvent, Timer};
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use shardlab_base::description::{EventDescription, TimelineLane, TimelineMarker};
use shardlab_base::number::{Number, pluralize};
use shardlab_base::{NodeId, NodeTable};
use shardlab_raft::Role;
use shardlab_raft::host::GroupId;
use shardlab_runtime::lab::Trigger;
use shardlab_sharding::app::ApplyResult;
use shardlab_sharding::display as sharding;
use shardlab_sharding::message::ShardingEvent;
use shardlab_sql::gateway::JobSummary;
use shardlab_sql::metadata::JobPhase;
use shardlab_sql::metadata::MetadataRequest;
use shardlab_sql::metadata::{JobRequest, StepRequest};
use shardlab_sql::shard::{ShardRequest, ShardResponse, TransferBatch, TransferCursor};
use shardlab_sql::txn::Outcome;
use shardlab_workload::TrafficEvent;

const MAX_SQL_CHARS: usize = 90;

/// Collapses whitespace and truncates to `MAX_SQL_CHARS`. The cut moves back to a word boundary,
/// unless that would drop more than a third of the remaining text.
#[must_use]
pub fn abbreviate(text: &str) -> String {
    let words: Vec<&str> = text.split_whitespace().collect();
    let normalized = words.join(" ");
    let Some((limit, _)) = normalized.char_indices().nth(MAX_SQL_CHARS) else { return normalized };
    let last_space = normalized.as_bytes()[..=limit].iter().rposition(|byte| *byte == b' ');
    let cut = last_space.filter(|position| position * 3 >= limit * 2).unwrap_or(limit);
    format!("{}…", &normalized[..cut])
}

/// Describes a call, as in `transaction 7 on s2: acquire 3 locks`.
pub(crate) fn shard_call(call: &ShardCall) -> String {
    let (kind, rows) = (request_kind(&call.request), call.size.rows);
    let action = match &call.request {
        ShardRequest::Run { .. } if rows == 0 => "execute plan fragment".into(),
        ShardRequest::Run { .. } => {
            format!("execute plan fragment with {} of input", pluralize(rows, "row"))
        }
        ShardRequest::Probe { table, .. } => {
            format!("probe {table} for {}", pluralize(rows, "key"))
        }
        ShardRequest::Lock { locks, .. } => format!("acquire {}", pluralize(locks.len(), "lock")),
        ShardRequest::Modify(modify) => {
            let verb = if modify.assigned.is_some() { "update" } else { "delete from" };
            format!("{verb} {}", modify.table.name)
        }
        ShardRequest::Commit { one_phase: false, timestamp, .. } => {
            format!("record the commit at {timestamp}")
        }
        _ if rows > 0 => format!("{kind} {}", pluralize(rows, "row")),
        _ => kind.into(),
    };
    let phase = if call.request.commits_in_one_phase() { " (one-phase commit)" } else { "" };
    if call.is_stale_read() {
        format!("follower read of s{} at {}: {action}", call.shard.0, call.context.snapshot)
    } else {
        format!("transaction {} on s{}: {action}{phase}", call.context.txn.id, call.shard.0)
    }
}

pub(crate) fn metadata_request(request: &MetadataRequest) -> &'static str {
    match request {
        MetadataRequest::Timestamp => "get a timestamp",
        MetadataRequest::Begin(_) => "begin a transaction",
        MetadataRequest::Certify { .. } => "certify reads and writes",
        MetadataRequest::SafeSnapshot(_) => "get a safe snapshot",
        MetadataRequest::CertifyOnePhase(_) | MetadataRequest::CommitSerializable(_) => {
            "certify a commit"
        }
        MetadataRequest::Abort(_) => "abort a transaction",
        MetadataRequest::WaitFor { .. } => "update the waits-for graph",
        MetadataRequest::Allocate { .. } | MetadataRequest::UpdateSequence(..) => {
            "reserve sequence values"
        }
        MetadataRequest::RegisterPrepared { .. } => "register a prepared transaction",
        MetadataRequest::DecidePrepared { .. } | MetadataRequest::ForgetPrepared(_) => {
            "finish a prepared transaction"
        }
        MetadataRequest::Job(request) => job_request(request),
        MetadataRequest::AdvanceFeed { .. } => "get or advance a change feed cursor",
        MetadataRequest::Heartbeat(_) => "gateway heartbeat",
        MetadataRequest::Survey(_) => "wait for the reports of all gateways",
        MetadataRequest::Retention => "get the GC horizon",
        MetadataRequest::Settle(_) => "report resolved timestamps",
    }
}

/// Names a statement by its first keyword, and counts the rows that a message carries. Returns
/// `None` if the message's kind says as much.
#[must_use]
pub fn short_label(message: &Message) -> Option<String> {
    match message {
        Message::Statement(request) => Some(scan(&request.text).next()?.text.to_uppercase()),
        Message::Result { outcome, .. } => match &outcome.result {
            StatementResult::Done(reply) | StatementResult::Partial { reply, .. } => {
                (!reply.columns.is_empty()).then(|| pluralize(reply.rows.len(), "row"))
            }
            _ => None,
        },
        Message::Shard(_, call) if call.size.rows > 0 => match request_kind(&call.request) {
            kind @ ("write" | "import") => {
                Some(format!("{kind} {}", pluralize(call.size.rows, "row")))
            }
            _ => None,
        },
        Message::ShardReply(reply) => response_without_rows(&reply.response)
            .is_none()
            .then(|| pluralize(reply.size.rows, "row")),
        _ => None,
    }
}

fn response_without_rows(response: &ShardResponse) -> Option<String> {
    Some(match (response, response.outcome()) {
        (_, Some(Outcome::Committed(timestamp))) => format!("committed at {timestamp}"),
        (_, Some(Outcome::Aborted)) => "aborted".into(),
        (ShardResponse::Failed(error), _) => error.to_string(),
        (ShardResponse::Blocked(_), _) => "queued for a lock".into(),
        (ShardResponse::Conflict, _) => "conflict".into(),
        (ShardResponse::Done | ShardResponse::Receipt(_) | ShardResponse::Locks(_), _) => {
            "done".into()
        }
        _ => return None,
    })
}

#[must_use]
pub fn message(message: &Message, nodes: &NodeTable) -> String {
    match message {
        Message::Sharding(message) => sharding::message(message, nodes),
        Message::Statement(request) => format!("{}: {}", request.client, abbreviate(&request.text)),
        Message::Result { outcome, .. } => {
            format!("{}: {}", outcome.client, outcome.summary())
        }
        Message::Shard(_, call) => shard_call(call),
        Message::ShardReply(reply) => response_without_rows(&reply.response).unwrap_or_else(|| {
            let returned = pluralize(reply.size.rows, "row");
            format!("{returned} returned, {} scanned", pluralize(reply.rows_scanned, "row"))
        }),
        Message::Metadata(calls) => {
            let kinds: BTreeSet<&str> =
                calls.iter().flat_map(|call| &*call.requests).map(metadata_request).collect();
            Vec::from_iter(kinds).join(", ")
        }
        Message::MetadataReplies(batch) => {
            let latest = batch.replies().map(|reply| reply.now).max();
            format!("timestamp {}", latest.unwrap_or_default())
        }
        Message::Abandoned(txns) => {
            format!("resolve {}", pluralize(txns.len(), "abandoned transaction"))
        }
        Message::ReportNow(_) => "report open transactions".into(),
        Message::Work { .. } => "process a request".into(),
        Message::Part(_, payload) => payload.describe(),
        Message::Deploy(parts) => format!("run {}", pluralize(parts.len(), "part")),
        Message::Cancel(_) => "cancel hedged read".into(),
        Message::Segment { .. } => format!("part of a large {}", message.kind()),
        Message::Ping(_)
        | Message::Pong { .. }
        | Message::NotLeader { .. }
        | Message::NotServed { .. } => message.kind().into(),
    }
}

#[must_use]
pub fn timer(timer: Timer) -> &'static str {
    match timer {
        Timer::Sharding(timer) => sharding::timer(timer),
        Timer::Part(..) => "part timer",
        Timer::Tick => "heartbeat",
        Timer::ColdRead(_) => "cold tier read",
        Timer::Task(_) => "retry or statement timeout",
        Timer::DiskRead(_) => "disk read",
        Timer::Workload => "next transaction",
    }
}

#[must_use]
pub fn request(request: &Request) -> String {
    match request {
        Request::Workload(spec) => spec.as_ref().map_or_else(
            || "stop the workload".into(),
            |spec| format!("start the workload: {}", spec.summary()),
        ),
        Request::Controller(_, command) => sharding::controller_command(command),
        Request::ChangeWorkload(change) => {
            format!("change the workload: {}", abbreviate(&change.text))
        }
        Request::Deploy(part) => abbreviate(&part.text),
        Request::Refuse(alert) => abbreviate(&alert.text),
        Request::ReportDeferred(_) => "report a waiting command".into(),
        Request::Recover(_, next) => self::request(next),
        Request::Run(command) => format!("{}: {}", command.client, abbreviate(&command.text)),
    }
}

fn job_request(request: &JobRequest) -> &'static str {
    match request {
        JobRequest::Create(_) => "create a job",
        JobRequest::Resume { .. } => "resume a job",
        JobRequest::Resolve(_) => "resolve a step of a job",
        JobRequest::Cancel(_) => "cancel a job",
        JobRequest::Throttle { .. } => "throttle a job",
        JobRequest::List => "list the jobs",
        JobRequest::Step(_, StepRequest::Lock(_)) => "lock the objects of a job",
        JobRequest::Step(_, StepRequest::AwaitLeases(_)) => "wait for leases",
        JobRequest::Step(_, StepRequest::Checkpoint { catalog: Some(_), .. }) => {
            "publish the catalog"
        }
        JobRequest::Step(..) => "save the progress of a job",
    }
}

#[must_use]
pub fn describe_progress(progress: &JobSummary) -> String {
    let copied = pluralize(progress.copied_rows, "row");
    match progress.phase {
        JobPhase::Copy => {
            format!("copying: {} scanned, {copied} copied", pluralize(progress.scanned_rows, "row"))
        }
        JobPhase::CatchUp => {
            format!("catching up: {} replayed", pluralize(progress.replayed_changes, "change"))
        }
        JobPhase::Verify => format!("verifying {copied}"),
        JobPhase::CutOver => "cutting over".into(),
        JobPhase::Backfill | JobPhase::Validate | JobPhase::Rewrite => format!(
            "{}: {} of {}",
            progress.phase.name(),
            progress.scanned_rows,
            pluralize(progress.total_rows, "row")
        ),
        phase => phase.name().into(),
    }
}

/// Whether a scenario's `when` can wait for a part's event of this kind.
fn is_trigger(kind: &str) -> bool {
    crate::language::keywords::EVENTS.iter().any(|doc| doc.keyword == kind)
}

fn join_names(clients: &[Rc<str>]) -> String {
    clients.join(" and ")
}

/// The text of a trace event, and its lane on the timeline. Routine events share the network's
/// lane, which leaves the lane of operations to those that a user looks for.
#[must_use]
pub fn event(event: &SqlEvent, nodes: &NodeTable) -> EventDescription {
    let routine = |kind, text| EventDescription::new(TimelineLane::Network, kind, text);
    let operation = |kind, text| EventDescription::new(TimelineLane::Operation, kind, text);
    match event {
        SqlEvent::Sharding(event) => sharding::event(event, nodes),
        SqlEvent::Started { client, text } => routine(
            "statement-started",
            format!("starts a statement for {client}: {}", abbreviate(text)),
        ),
        SqlEvent::Completed(outcome) => {
            let kind = match outcome.result {
                StatementResult::Done(_) | StatementResult::Partial { .. } => "statement-completed",
                StatementResult::Error(_) => "statement-failed",
                StatementResult::TimedOut(_) | StatementResult::Unknown(_) => "statement-timed-out",
            };
            let StatementOutcome { client, text, latency, .. } = &**outcome;
            let text =
                format!("{client}, after {latency}: {} ({})", outcome.summary(), abbreviate(text));
            operation(kind, text)
        }
        SqlEvent::Blocked { client, text, blockers } if blockers.is_empty() => {
            let text = format!("{client} waits for another transaction: {}", abbreviate(text));
            operation("blocked", text)
        }
        SqlEvent::Blocked { client, text, blockers } => {
            let blockers = join_names(blockers);
            let text =
                format!("{client} waits for the transaction of {blockers}: {}", abbreviate(text));
            operation("blocked", text)
        }
        SqlEvent::Workload(event) => operation("workload", event.describe()),
        SqlEvent::Deployed(part) if part.is_tombstone => {
            operation("removed", format!("removes {}", part.label()))
        }
        SqlEvent::Deployed(part) => {
            operation("deployed", format!("deploys {}", abbreviate(&part.text)))
        }
        SqlEvent::Part(_, payload) => operation(payload.kind(), payload.describe()),
        SqlEvent::PartError(alert) => operation("part error", alert.text.to_string()),
        SqlEvent::Acknowledged(trace) => routine(
            "acknowledged",
            format!("learns that transaction {} committed", trace.txn.unwrap_or_default()),
        ),
        SqlEvent::RolledBack(txn) => {
            routine("rolled back", format!("learns that transaction {txn} was rolled back"))
        }
        SqlEvent::CommandReceived { command, .. } => routine(
            "command",
            format!("receives the command to {}", sharding::controller_command(command)),
        ),
        SqlEvent::CommandDeferred(_) => {
            routine("command", "reports that a command waits for a paused controller".into())
        }
        SqlEvent::Deadlock(client) => {
            operation("deadlock", format!("aborts the transaction of {client} to break a deadlock"))
        }
        SqlEvent::Resolving(shard, txn) => operation(
            "resolving",
            format!("resolves transaction {} of {}, abandoned on s{}", txn.id, txn.client, shard.0),
        ),
        SqlEvent::Job { text, progress, .. } => operation(
            if progress.is_resharding { "resharding" } else { "schema change" },
            format!("job {}, {} ({})", progress.id, describe_progress(progress), abbreviate(text)),
        ),
    }
}

/// The keyword by which a scenario's `when` statement reacts to this event, and the node concerned.
#[must_use]
pub fn trigger(event: &SqlEvent, node: NodeId) -> Option<Trigger> {
    match event {
        SqlEvent::Sharding(event) => sharding::trigger(event, node),
        SqlEvent::Job { progress, starts_phase, .. } => {
            let keyword = match progress.phase {
                JobPhase::DeleteOnly => "delete-only",
                JobPhase::WriteOnly => "write-only",
                JobPhase::Backfill => "backfilling",
                JobPhase::Validate => "validating",
                JobPhase::CutOver => "cut-over",
                _ => return None,
            };
            starts_phase.then_some(Trigger::new(keyword, node))
        }
        SqlEvent::Started { .. }
        | SqlEvent::Workload(_)
        | SqlEvent::Acknowledged(_)
        | SqlEvent::RolledBack(_)
        | SqlEvent::Blocked { .. }
        | SqlEvent::Deadlock(_)
        | SqlEvent::Resolving(..)
        | SqlEvent::Deployed(_)
        | SqlEvent::CommandReceived { .. }
        | SqlEvent::CommandDeferred(_)
        | SqlEvent::PartError(_) => None,
        SqlEvent::Part(_, payload) => {
            is_trigger(payload.kind()).then(|| Trigger::new(payload.kind(), node))
        }
        SqlEvent::Completed(outcome) => match outcome.result {
            StatementResult::Done(_) | StatementResult::Partial { .. } => {
                Some(Trigger::new("statement-completed", node))
            }
            StatementResult::Error(_) => None,
            StatementResult::TimedOut(_) | StatementResult::Unknown(_) => {
                Some(Trigger::new("statement-timed-out", node))
            }
        },
    }
}

/// Marks the events that a user may want to jump to, such as failovers and failed statements.
#[must_use]
pub fn timeline_marker(event: &SqlEvent) -> TimelineMarker {
    let is_notable = match event {
        // Marks failovers, but not each group's first election.
        SqlEvent::Sharding(ShardingEvent::RoleChanged { role: Role::Leader, term, .. }) => {
            term.0 > 1
        }
        // The first configuration is part of booting the cluster.
        SqlEvent::Sharding(ShardingEvent::Applied {
            result: ApplyResult::Configured(configuration),
            ..
        }) if configuration.epoch == 1 => false,
        SqlEvent::Sharding(event) => return sharding::marker(event),
        SqlEvent::Completed(outcome) => !matches!(outcome.result, StatementResult::Done(_)),
        SqlEvent::Workload(event) => matches!(
            event,
            TrafficEvent::Started { .. }
                | TrafficEvent::SetupFailed { .. }
                | TrafficEvent::WrongResult { .. }
        ),
        SqlEvent::Job { progress, starts_phase, .. } => {
            use JobPhase::{Backfill, Copy, CutOver, Rewrite, RollingBack};
            *starts_phase
                && matches!(progress.phase, Backfill | Rewrite | Copy | CutOver | RollingBack)
        }
        SqlEvent::Blocked { .. } | SqlEvent::Deployed(_) | SqlEvent::PartError(_) => true,
        SqlEvent::Part(_, payload) => is_trigger(payload.kind()),
        SqlEvent::Started { .. }
        | SqlEvent::Acknowledged(_)
        | SqlEvent::RolledBack(_)
        | SqlEvent::Deadlock(_)
        | SqlEvent::CommandReceived { .. }
        | SqlEvent::CommandDeferred(_)
        | SqlEvent::Resolving(..) => false,
    };
    if is_notable { TimelineMarker::LabelledWithNode } else { TimelineMarker::Hidden }
}

#[must_use]
pub fn bytes(count: u64) -> String {
    Number::bytes(count).format().to_string()
}

impl shardlab_sharding::display::DescribeService for SqlService {
    fn describe_batch(batch: &TransferBatch) -> String {
        format!(
            "{} and {}",
            pluralize(batch.row_count(), "row"),
            pluralize(batch.change_count(), "change")
        )
    }

    fn describe_cursor(cursor: &TransferCursor) -> String {
        format!("round {}", cursor.round)
    }

    fn describe_output(_: GroupId, output: &LogOutput) -> EventDescription {
        let text = match output {
            LogOutput::Shard(applied) => format!("applies {}", shard_call(&applied.call)),
            LogOutput::Maintained { collected_versions } => format!(
                "closes a timestamp and collects {}",
                pluralize(*collected_versions, "old version")
            ),
            LogOutput::Metadata(metadata) => {
                format!("stores revision {} of the metadata", metadata.revision)
            }
        };
        EventDescription::new(TimelineLane::Network, "applied", text)
    }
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
