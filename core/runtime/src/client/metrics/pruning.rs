//! Keeps the client metrics from growing with the length of a run.
//!
//! A write is *indeterminate* if its client never learned whether it took effect. Overwritten
//! writes can be forgotten, but indeterminate ones cannot. For example, `put x 1` times out, and a
//! node that was paused executes it ten minutes later. A checker that had forgotten the write would
//! report a value that nobody wrote.
//!
//! Old indeterminate writes therefore move to a Bloom filter of fixed size, which matches all of
//! them and, by chance, some other values. A read that only the filter explains is *unchecked*, and
//! leaves the invariant `fresh` untested. That is rare, because the write that a key still holds is
//! never pruned.
//!
//! Comparisons of versions lose nothing by pruning. Only the checks that go by value do, and the
//! verdicts of a pruned run say so.

use super::ClientMetrics;
use super::staleness::WriteFingerprint;
use crate::metric::retention::{PRUNING, RETENTION};
use crate::metric::{Histogram, ReplicaLedger};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::pluralize;
use shardlab_base::{Duration, Time};
use shardlab_storage::{Value, Version};

/// The number of waits that are stored individually, which keeps the metrics of short runs exact.
const MAX_EXACT_WAITS: usize = 1_024;

/// How long operations had waited when their clients crashed.
#[derive(Clone, Debug, Default)]
pub(super) struct AbandonedWaits {
    exact: Vec<Duration>,
    /// The waits beyond `MAX_EXACT_WAITS`, rounded up by at most 3%.
    rounded: Histogram,
}

impl AbandonedWaits {
    pub(super) fn push(&mut self, wait: Duration) {
        if self.exact.len() < MAX_EXACT_WAITS {
            self.exact.push(wait);
        } else {
            self.rounded.add(wait);
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.exact.is_empty()
    }

    pub(super) fn count_above(&self, limit: Duration) -> u64 {
        let points = self.rounded.cumulative_counts().take_while(|point| point.latency <= limit);
        let within_limit = points.last().map_or(0, |point| point.count);
        let exact = self.exact.iter().filter(|wait| **wait > limit).count() as u64;
        exact + self.rounded.sample_count() - within_limit
    }
}

/// The greatest value for each key. A key is identified by its hash, also called its position.
fn maximum_by_key<T: Copy + Ord>(entries: impl Iterator<Item = (u64, T)>) -> BTreeMap<u64, T> {
    let mut maxima = BTreeMap::new();
    for (key_position, value) in entries {
        let maximum = maxima.entry(key_position).or_insert(value);
        *maximum = value.max(*maximum);
    }
    maxima
}

impl ClientMetrics {
    pub(super) fn prune_if_due(&mut self, now: Time, ledger: &ReplicaLedger) {
        if !self.pruning.tick(now, PRUNING) {
            return;
        }
        let horizon = now - RETENTION;
        self.availability.prune(horizon);
        self.freshness.prune(horizon);
        // A read is checked against the writes that had been acknowledged when it began.
        let reads = self.pending.values().filter(|pending| pending.kind.is_read());
        let read_horizon = reads.map(|read| read.started_at).fold(horizon, Time::min);
        self.write_history.prune(read_horizon, ledger);
        self.summarize_indeterminate_writes(horizon, ledger);
        self.summarize_stored_values(horizon);
    }

    /// Moves the unacknowledged values that replicas stored before `horizon` to a Bloom filter.
    /// Each key's latest value stays, because a read may still return it.
    fn summarize_stored_values(&mut self, horizon: Time) {
        let values = Rc::make_mut(&mut self.unacknowledged_values);
        let last_stored =
            maximum_by_key(values.iter().map(|(value, at)| (value.key_position, *at)));
        values.retain(|fingerprint, stored_at| {
            let is_kept = *stored_at >= horizon.min(last_stored[&fingerprint.key_position]);
            if !is_kept {
                self.old_unacknowledged_values.insert(fingerprint);
            }
            is_kept
        });
    }

    /// For each key hash, the newest version of an unacknowledged put that a correct read can
    /// return. A stored put is readable until a newer write is acknowledged, and after that while
    /// an operation on its key is pending, which may have read it earlier.
    fn readable_versions(&self, ledger: &ReplicaLedger) -> BTreeMap<u64, Version> {
        let puts = self.unacknowledged_writes.iter().filter(|(write, _)| !write.is_append());
        let stored = puts.filter_map(|(_, writes)| writes.stored.as_ref());
        let readable = stored.filter(|item| {
            ledger.latest_ack(&item.key).is_none_or(|ack| ack.version < item.version)
                || self.pending.values().any(|pending| pending.key == item.key)
        });
        maximum_by_key(readable.map(|item| (item.key.position(), item.version)))
    }

    /// Replaces the exact records of indeterminate writes with approximate ones. A write keeps its
    /// record if it is readable, was invoked since `horizon`, or still awaits its response.
    fn summarize_indeterminate_writes(&mut self, horizon: Time, ledger: &ReplicaLedger) {
        let readable = self.readable_versions(ledger);
        let overdue = self.pending.values().filter(|pending| pending.started_at < horizon);
        let still_pending: Vec<&WriteFingerprint> =
            overdue.filter_map(|pending| pending.fingerprint.as_ref()).collect();
        Rc::make_mut(&mut self.unacknowledged_writes).retain(|fingerprint, writes| {
            let is_readable = writes.stored.as_ref().is_some_and(|item| {
                let readable_put = readable.get(&fingerprint.key_position);
                if !fingerprint.is_append() {
                    return readable_put == Some(&item.version);
                }
                // The key's value includes every append since the last put or acknowledged write,
                // so all of those are readable.
                readable_put.is_none_or(|put| *put <= item.version)
                    && ledger.latest_ack(&item.key).is_none_or(|ack| ack.version < item.version)
            });
            if is_readable
                || writes.last_invoked_at >= horizon
                || still_pending.contains(&fingerprint)
            {
                return true;
            }
            if let Some(suffix) = &fingerprint.suffix {
                self.old_appends.insert(fingerprint.key_position, suffix);
                return false;
            }
            self.old_indeterminate_writes.insert(fingerprint);
            // Filler is a generated value whose bytes are not stored. An append, which only a
            // replicated log supports, turns it into text, so the filter must match both forms.
            if let Some(filler @ Value::Filler { .. }) = &writes.value
                && ledger.is_replicated_log()
            {
                let as_text = WriteFingerprint::of_text(fingerprint.key_position, &filler.format());
                self.old_indeterminate_writes.insert(&as_text);
            }
            false
        });
    }

    /// States what `fresh` and `durable` have covered, once the run is long enough to be pruned.
    #[must_use]
    pub fn coverage_remark(&self) -> Option<String> {
        if !self.pruning.has_ticked() {
            return None;
        }
        let mut remark = format!(
            "versions were compared over the whole run, and values with the preceding {RETENTION} \
             of writes"
        );
        let excused_keys = self.pending_deletes.indeterminate_key_count();
        if excused_keys > 0 {
            let keys = pluralize(excused_keys, "key");
            remark = format!("{remark}; not checked: absence of {keys} after an unanswered delete");
        }
        Some(remark)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::{ClientEvent, Invocation, OpKind, OpOrigin, Outcome};
    use crate::lab::EventMeta;
    use crate::metric::CommonMetrics;
    use alloc::boxed::Box;
    use shardlab_base::NodeId;
    use shardlab_storage::{Item, Key};

    /// The metrics of a client that performs one operation per second.
    #[derive(Default)]
    struct Recorder {
        metrics: ClientMetrics,
        common: CommonMetrics,
        now: Time,
    }

    impl Recorder {
        fn record(&mut self, key: &str, written: Option<&str>, outcome: Outcome) {
            let kind = if written.is_some() { OpKind::Put } else { OpKind::Get };
            self.record_op(kind, key, written, outcome);
        }

        fn record_op(&mut self, kind: OpKind, key: &str, written: Option<&str>, outcome: Outcome) {
            let invocation = Invocation {
                op: 1,
                kind,
                key: Key::new(key),
                value: written.map(|text| Value::Text(text.into())),
                expected: None,
                queue_time: Duration::ZERO,
                is_historical: false,
                origin: OpOrigin::Traffic { client_number: 1 },
            };
            let invoked = ClientEvent::Invoked(Box::new(invocation));
            for event in [invoked, ClientEvent::Completed { op: 1, outcome }] {
                self.now.0 += 500_000;
                let meta = EventMeta { at: self.now, seq: 0, node: NodeId(1) };
                self.metrics.record_event(meta, &event, &mut self.common);
            }
        }
    }

    fn item(version: u64, text: &str) -> Rc<Item> {
        let value = Value::Text(text.into());
        Rc::new(Item { key: Key::new("x"), version: Version(version), value })
    }

    #[test]
    fn hour_of_timeouts_is_bounded_and_leaves_a_late_write_unchecked() {
        let mut recorder = Recorder::default();
        recorder.common.ledger.record_durable_index(NodeId(0), /* last_index */ 9, Time::ZERO);
        recorder.record("x", Some("acked"), Outcome::Written(item(2, "acked")));
        recorder.record("x", Some("late"), Outcome::Unknown);
        assert_eq!(recorder.metrics.coverage_remark(), None);
        for number in 0..3_600 {
            recorder.record(&format!("k{number}"), Some("unanswered"), Outcome::Unknown);
            assert!(recorder.metrics.unacknowledged_writes.len() < 160);
            assert!(recorder.metrics.availability.failures().count() < 160);
        }
        assert_eq!(recorder.metrics.availability.merged_failures().count(), 1);
        assert!(recorder.metrics.coverage_remark().is_some());
        recorder.record("x", None, Outcome::Found(item(3, "late")));
        assert_eq!((recorder.metrics.stale_reads, recorder.metrics.unchecked_reads), (0, 1));
        assert_eq!(recorder.metrics.staleness_checked_reads, 0);
        recorder.record("x", None, Outcome::Found(item(4, "altered")));
        assert_eq!(recorder.metrics.stale_reads, 1);
    }

    #[test]
    fn timed_out_write_that_its_key_still_holds_is_checked_exactly() {
        let mut recorder = Recorder::default();
        recorder.common.ledger.record_durable_index(NodeId(0), /* last_index */ 9, Time::ZERO);
        recorder.record("x", Some("acked"), Outcome::Written(item(2, "acked")));
        recorder.record("x", Some("stored"), Outcome::Unknown);
        recorder.metrics.record_stored_value(&item(3, "stored"));
        for _ in 0..300 {
            recorder.record("x", None, Outcome::Found(item(3, "stored")));
        }
        assert_eq!((recorder.metrics.stale_reads, recorder.metrics.unchecked_reads), (0, 0));
    }

    #[test]
    fn timed_out_appends_are_pruned_unless_their_key_still_holds_them() {
        let mut recorder = Recorder::default();
        recorder.common.ledger.record_durable_index(NodeId(0), /* last_index */ 9, Time::ZERO);
        recorder.record("x", Some("a"), Outcome::Written(item(2, "a")));
        let store_and_read = |recorder: &mut Recorder, stored: Rc<Item>| {
            recorder.common.stored_writes.push(Item::clone(&stored));
            recorder.metrics.check_stored_writes(recorder.now, &mut recorder.common);
            recorder.record("x", None, Outcome::Found(stored));
            (recorder.metrics.stale_reads, recorder.metrics.unchecked_reads)
        };
        recorder.record_op(OpKind::Append, "x", Some("b"), Outcome::Unknown);
        assert_eq!(store_and_read(&mut recorder, item(3, "ab")), (0, 0));
        for number in 0..600 {
            recorder.record_op(OpKind::Append, "x", Some(&format!("-{number}")), Outcome::Unknown);
            assert!(recorder.metrics.unacknowledged_writes.len() < 160);
        }
        assert_eq!(store_and_read(&mut recorder, item(3, "ab")), (0, 0));
        // A pruned append takes effect, and then a recent one drops the acknowledged value.
        assert_eq!(store_and_read(&mut recorder, item(4, "ab-7")), (0, 1));
        assert_eq!(store_and_read(&mut recorder, item(5, "-599")), (1, 1));
    }

    #[test]
    fn abandoned_waits_are_counted_beyond_the_exact_ones() {
        let mut waits = AbandonedWaits::default();
        for _ in 0..2_000 {
            waits.push(Duration::millis(1));
            waits.push(Duration::millis(100));
        }
        assert_eq!(waits.count_above(Duration::millis(50)), 2_000);
    }
}
