//! Measures a cluster of programs from its trace.
//!
//! The test clients report how their operations ended. Everything else, such as the number of
//! messages, is observed outside the sandbox, so the program under test cannot misreport it.

use crate::system::message::{Message, ProgramEvent};
use crate::system::protocol::Ending;
use shardlab_base::number::{Number, fraction_millionths};
use shardlab_base::{NodeId, Time};
use shardlab_raft::{RaftEvent, Role};
use shardlab_runtime::client::ClientEvent;
use shardlab_runtime::lab::{
    AttemptOutcome, EventEffect, LeadershipChange, MetricsCollector, RequestCounts,
};
use shardlab_runtime::metric::{CommonMetrics, Histogram};

/// The metrics of one cluster, or the sum of those of several.
#[derive(Clone, Debug, Default)]
pub struct ProgramMetrics {
    /// The latencies of the successful operations.
    latency: Histogram,
    aborted: u64,
    /// The operations that were refused or given up.
    failed: u64,
    messages: u64,
    peer_messages: u64,
    peer_bytes: u64,
    proposals: u64,
    leader_checks: u64,
    longest_log: u32,
    /// The trace event at which a log first had that length.
    longest_log_seq: Option<u32>,
    /// The trace event of the first operation that did not succeed.
    first_unsuccessful_seq: Option<u32>,
}

impl ProgramMetrics {
    pub(crate) fn record_message(&mut self, message: &Message, bytes: u32) {
        self.messages += 1;
        if matches!(message, Message::Program(envelope) if envelope.is_peer_message) {
            self.peer_messages += 1;
            self.peer_bytes += u64::from(bytes);
        }
    }

    fn merge(mut self, other: &Self) -> Self {
        self.latency.merge(&other.latency);
        self.aborted += other.aborted;
        self.failed += other.failed;
        self.messages += other.messages;
        self.peer_messages += other.peer_messages;
        self.peer_bytes += other.peer_bytes;
        self.proposals += other.proposals;
        self.leader_checks += other.leader_checks;
        self.longest_log = self.longest_log.max(other.longest_log);
        self
    }

    fn succeeded(&self) -> u64 {
        self.latency.sample_count()
    }

    fn ended(&self) -> u64 {
        self.succeeded() + self.aborted + self.failed
    }

    fn value(&self, name: &str, now: Time) -> Option<Number> {
        let share_of_ended = |count| Number::fraction(fraction_millionths(count, self.ended()));
        Some(match name {
            "operations" => Number::count(self.succeeded()),
            "failed" => Number::count(self.failed),
            "throughput" => Number::per_second(self.succeeded(), now.since(Time::ZERO)),
            "latency" => Number::time(self.latency.mean().0),
            "p50" => Number::time(self.latency.quantile(500).0),
            "p99" => Number::time(self.latency.quantile(990).0),
            "success-rate" => share_of_ended(self.succeeded()),
            "abort-rate" => share_of_ended(self.aborted),
            "peer-messages" => Number::count(self.peer_messages),
            "peer-bytes" => Number::bytes(self.peer_bytes),
            "messages-per-operation" => Number {
                millionths: fraction_millionths(self.messages, self.succeeded()),
                ..Number::count(0)
            },
            "proposals" => Number::count(self.proposals),
            "leader-checks" => Number::count(self.leader_checks),
            "longest-log" => Number::count(self.longest_log.into()),
            _ => return None,
        })
    }
}

impl MetricsCollector for ProgramMetrics {
    type Event = ProgramEvent;

    fn record_event(
        &mut self,
        _: NodeId,
        at: Time,
        seq: u32,
        event: &ProgramEvent,
        common: &mut CommonMetrics,
    ) {
        match event {
            ProgramEvent::Proposed(_) => self.proposals += 1,
            ProgramEvent::CheckedLeadership => self.leader_checks += 1,
            ProgramEvent::Raft { log_length, .. } if *log_length > self.longest_log => {
                (self.longest_log, self.longest_log_seq) = (*log_length, Some(seq));
            }
            ProgramEvent::OperationEnded { ending: Ending::Ok, latency, .. } => {
                self.latency.add(*latency);
                let bucket = common.series.bucket_mut(at);
                bucket.succeeded += 1;
                bucket.latency_sum += latency.0;
                bucket.latency_max = bucket.latency_max.max(latency.0);
            }
            ProgramEvent::OperationEnded { ending, .. } => {
                let count =
                    if *ending == Ending::Aborted { &mut self.aborted } else { &mut self.failed };
                *count += 1;
                self.first_unsuccessful_seq.get_or_insert(seq);
                common.series.bucket_mut(at).failed += 1;
            }
            _ => {}
        }
    }

    fn aggregate<'m>(
        name: &str,
        clusters: &(impl Iterator<Item = &'m Self> + Clone),
        now: Time,
    ) -> Option<Number> {
        let mut clusters = clusters.clone().peekable();
        let first = clusters.next()?;
        // Expectations are evaluated very often, and nearly always for a single cluster.
        if clusters.peek().is_none() {
            return first.value(name, now);
        }
        clusters.fold(first.clone(), Self::merge).value(name, now)
    }

    fn vacuous_reason(&self, name: &str) -> Option<&'static str> {
        match name {
            "success-rate" | "abort-rate" | "failed" if self.ended() == 0 => {
                Some("no operation has ended")
            }
            "latency" | "p50" | "p99" | "messages-per-operation" if self.succeeded() == 0 => {
                Some("no operation has succeeded")
            }
            _ => None,
        }
    }

    fn evidence(&self, name: &str, _: &CommonMetrics) -> Option<u32> {
        match name {
            "success-rate" | "abort-rate" | "failed" => self.first_unsuccessful_seq,
            "longest-log" => self.longest_log_seq,
            _ => None,
        }
    }

    /// The timeline has one row of terms for a cluster, so it can show only a single group.
    fn leadership_change(event: &ProgramEvent) -> Option<LeadershipChange> {
        let ProgramEvent::Raft {
            event: RaftEvent::RoleChanged { role, term, .. },
            is_sole_group: true,
            ..
        } = event
        else {
            return None;
        };
        Some(match role {
            Role::Leader => LeadershipChange::Elected(term.0),
            _ => LeadershipChange::NotLeading,
        })
    }

    fn attempt_outcome(event: &ProgramEvent) -> Option<AttemptOutcome> {
        let ProgramEvent::OperationEnded { ending, latency, .. } = event else { return None };
        Some(match ending {
            Ending::Ok => AttemptOutcome::Succeeded(*latency),
            Ending::Aborted | Ending::Failed | Ending::Unknown => AttemptOutcome::Failed,
        })
    }

    fn history_event(event: &ProgramEvent) -> Option<&ClientEvent> {
        if let ProgramEvent::History(event) = event { Some(event) } else { None }
    }

    fn effect(event: &ProgramEvent) -> EventEffect<'_> {
        let mut requests = RequestCounts::default();
        if let ProgramEvent::OperationEnded { ending, .. } = event {
            match ending {
                Ending::Ok => requests.completed = 1,
                Ending::Aborted => requests.aborted = 1,
                Ending::Failed => requests.failed = 1,
                Ending::Unknown => (requests.failed, requests.timed_out) = (1, 1),
            }
        }
        let changes_leader =
            matches!(event, ProgramEvent::Raft { event: RaftEvent::RoleChanged { .. }, .. });
        EventEffect { requests, changes_leader, ..EventEffect::default() }
    }
}
