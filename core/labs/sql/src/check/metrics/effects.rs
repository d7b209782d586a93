//! Translates the lab's events into the request counts that all labs share.

use crate::SqlEvent;
use crate::system::event::{StatementOutcome, StatementResult};
use alloc::format;
use alloc::string::String;
use shardlab_runtime::lab::{EventEffect, ReportedResult, RequestCounts, StatementReport};
use shardlab_sharding::message::ShardingEvent;
use shardlab_sql::{Dialect, SqlState, Value};
use shardlab_workload::{Origin, Outcome, TrafficEvent};

pub(super) fn effect_of(event: &SqlEvent) -> EventEffect<'_> {
    let none = EventEffect::default();
    match event {
        SqlEvent::Workload(event) => EventEffect { requests: workload_requests(event), ..none },
        SqlEvent::Completed(outcome) if outcome.is_from_client() => {
            let has_reply = outcome.result.reply().is_some();
            let requests = RequestCounts {
                arrived: 1,
                completed: has_reply.into(),
                failed: (!has_reply).into(),
                timed_out: outcome.is_timed_out().into(),
                ..RequestCounts::default()
            };
            let report = StatementReport {
                session: &outcome.client,
                sql: Some(&*outcome.text),
                result: Some(&**outcome),
                has_failed: !has_reply,
                is_blocked: false,
            };
            EventEffect { requests, statement: Some(report), ..none }
        }
        SqlEvent::Sharding(ShardingEvent::RoleChanged { .. }) => {
            EventEffect { changes_leader: true, ..none }
        }
        _ => none,
    }
}

impl ReportedResult for StatementOutcome {
    /// Quotes a result of one cell, because "1 row" would hide that a count is zero.
    fn answer_text(&self) -> String {
        let (latency, summary) = (self.latency, self.summary());
        if let StatementResult::Done(reply) = &self.result
            && let [row] = &reply.rows[..]
            && let [value] = &row[..]
        {
            let cell = match value {
                Value::Null => String::from("NULL"),
                _ => format!("“{}”", value.to_text(Dialect::Postgres)),
            };
            return format!("after {latency}, it returned {cell} ({summary})");
        }
        format!("after {latency}: {summary}")
    }
}

fn workload_requests(event: &TrafficEvent) -> RequestCounts {
    let none = RequestCounts::default();
    match event {
        TrafficEvent::Queued { .. } | TrafficEvent::Began { origin: Origin::New, .. } => {
            RequestCounts { arrived: 1, ..none }
        }
        TrafficEvent::Shed { .. } => RequestCounts { arrived: 1, failed: 1, shed: 1, ..none },
        TrafficEvent::Expired => RequestCounts { failed: 1, shed: 1, ..none },
        TrafficEvent::Ended { outcome, .. } => match outcome {
            // A rollback that the client chose is an answer, and no sign of overload.
            Outcome::Committed | Outcome::RolledBack => RequestCounts { completed: 1, ..none },
            Outcome::Retrying(_) => RequestCounts { aborted: 1, ..none },
            Outcome::Failed(error) if !error.starts_with(SqlState::QueryCanceled.code()) => {
                RequestCounts { failed: 1, ..none }
            }
            Outcome::Failed(_) | Outcome::Unknown(_) => {
                RequestCounts { failed: 1, timed_out: 1, ..none }
            }
        },
        _ => none,
    }
}
