//! The measurements that explain a retry storm: the retries, the capacity that they exceed, and the
//! work that they waste.
//!
//! The runtime's time series count a request once, however often it is attempted. A storm would
//! therefore look like a steady load that fails for no reason. This module reads the missing
//! figures from the trace. For example, 20 new requests and 60 retries per second reach a machine
//! that can serve 40, and nearly all the calls in its queue belong to statements that have timed out.

use super::count;
use super::tallies::is_retry;
use crate::view::waterfall::sent;
use crate::{Message, Process};
use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use shardlab_base::{Duration, Time};
use shardlab_runtime::session::Session;
use shardlab_sim::{Fault, SimEventKind};

/// Bounds the cost of a refresh. A longer run is drawn without these measurements.
const MAX_SCANNED_EVENTS: u32 = 40_000;
/// With fewer samples, a brief stall could decide the median.
const MIN_SERVICE_TIMES: usize = 8;

/// The retries of one cluster's run, and their effects.
#[derive(Default)]
pub(super) struct RetryHistory {
    /// The times at which retries are sent in the whole run, in ascending order.
    retries: Vec<Time>,
    /// The intervals between two replies while another call was waiting. Empty unless a single
    /// machine has sent all replies, no message was lost and no node crashed.
    service_times: Vec<Duration>,
    /// The calls at the playhead that await a reply although their statements have already failed.
    pub(super) abandoned_calls: u64,
}

impl RetryHistory {
    /// `None` without a retry policy, or if the trace is too long to scan.
    pub(super) fn scan(session: &Session, cluster: usize) -> Option<Self> {
        count(session, cluster, "retry-amplification").filter(|attempts| *attempts > 0)?;
        let trace = session.trace();
        if trace.len() > MAX_SCANNED_EVENTS {
            return None;
        }
        let nodes = session.cluster_nodes::<Process>(cluster);
        let mut history = Self::default();
        let (mut statements, mut calls) = (BTreeSet::new(), BTreeSet::new());
        let mut servers = BTreeSet::new();
        // After a loss or a crash, a call may never be answered, and would seem to wait forever.
        let mut may_have_lost_calls = false;
        let mut busy_since: Option<Time> = None;
        let events = (0..trace.len()).filter_map(|seq| trace.get_cached(seq));
        for event in events.filter(|event| nodes.contains(event.node)) {
            if is_retry(event) {
                history.retries.push(event.at);
            }
            may_have_lost_calls |= matches!(
                event.kind,
                SimEventKind::Lost { .. } | SimEventKind::Fault(Fault::Crashed | Fault::Halted)
            );
            let SimEventKind::Sent { to, .. } = &event.kind else { continue };
            match sent(event) {
                Some(Message::Statement(request)) => {
                    statements.insert((event.node, request.connection, request.seq));
                }
                Some(Message::Result { connection, seq, .. }) => {
                    statements.remove(&(*to, *connection, *seq));
                }
                Some(Message::Shard(_, call)) => {
                    calls.insert((event.node, call.id));
                }
                Some(Message::ShardReply(reply)) if calls.contains(&(*to, reply.id)) => {
                    calls.remove(&(*to, reply.id));
                    servers.insert(event.node);
                    history.service_times.extend(busy_since.map(|since| event.at.since(since)));
                    busy_since = (!calls.is_empty()).then_some(event.at);
                }
                _ => continue,
            }
            if event.at <= session.now() {
                // A running statement has at most one call on a single machine.
                history.abandoned_calls = calls.len().saturating_sub(statements.len()) as u64;
            }
        }
        if servers.len() > 1 || may_have_lost_calls {
            return Some(Self { retries: history.retries, ..Self::default() });
        }
        Some(history)
    }

    /// The number of retries that were sent from `from` until just before `until`.
    pub(super) fn retries_between(&self, from: Time, until: Time) -> u64 {
        let before = |time: Time| self.retries.partition_point(|at| *at < time);
        before(until).saturating_sub(before(from)) as u64
    }

    /// The calls per second that the only machine serves while it has a backlog. The median
    /// ignores the few slow calls of a stall.
    pub(super) fn capacity(&self) -> Option<f64> {
        if self.service_times.len() < MIN_SERVICE_TIMES {
            return None;
        }
        let mut micros = Vec::from_iter(self.service_times.iter().map(|time| time.0));
        micros.sort_unstable();
        let median = micros[micros.len() / 2];
        (median > 0).then(|| 1e6 / median as f64)
    }
}
