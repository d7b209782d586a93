//! Measures a cache's effect on the database, and checks `cache-freshness`.
//!
//! Each fill comes from a reader's fetch and set. The fill serves hits until its time to live (TTL)
//! ends, even if the row changes. The observer follows each fill from its fetch to its hits, and
//! compares it with the committed writes (see `freshness`). It checks two promises.
//!
//! **Hits have bounded staleness.** The staleness of a hit is the age of the oldest committed write
//! that it lacks. A write can commit just after the fetch has read the row, so the bound is the
//! TTL, plus the time from the start of the fetch to the set, plus the lag that follower reads may
//! have. For example, with a TTL of 1 s and 5 ms until the set, a hit at 3 s that lacks a write
//! from 1.5 s is a violation.
//!
//! **Leases prevent stale sets.** Suppose that a reader fetches 5 likes, a writer commits 6 and
//! invalidates the entry, and the cache node then stores the reader's 5. That is a *stale set*.
//! With `leases`, the invalidation revokes the reader's right to set, so a stale set is a
//! violation. The exception is a fetch that began after the invalidation and may have read a
//! lagging follower, which no lease can prevent.
//!
//! An asynchronous index has no bound on its lag, so a fetch that reads one may be outdated from
//! the start. Such a fill is a violation only if the cache has also kept it for longer than the
//! bound. Otherwise, a broken promise leaves the invariant untested.
//!
//! A pass needs evidence, because a cache of rows that never change cannot be stale. Some key must
//! be read more than one TTL after a change to its cached columns, or, with leases, a changed key
//! must have been invalidated. Otherwise, the invariant is untested too.
//!
//! The parent module defines *fetch*, *set*, *fill* and *lease*, and the crate root defines
//! *untested* and *asynchronous index*.

use super::freshness::WriteHistory;
use super::key::{Key, Written};
use super::protocol::{Event, Fill};
use super::{CacheSpec, INVARIANT};
use crate::keyed::RowKey;
use crate::observer::{MetricLine, status_of_metrics};
use crate::pruning::{RETENTION, RecentMap};
use crate::shape::Equalities;
use crate::{AppliedRequest, Observation, Observer, Status, Tables, Verdict};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::rc::Rc;
use core::ops::Range;
use shardlab_base::cow_log::CowLog;
use shardlab_base::number::{Number, fraction_millionths, pluralize};
use shardlab_base::{Duration, Time};
use shardlab_runtime::lab::EventMeta;
use shardlab_sql::shard::ShardRequest;
use shardlab_sql::txn::TxnId;

/// The sliding window over which `peak-fetch-rate` is measured.
const PEAK_WINDOW: Duration = Duration::millis(100);

/// The number of `first_writes` that survive pruning. They are only evidence, so a sample suffices.
const MAX_FIRST_WRITES: usize = 256;

/// The timeline of one database read for the cache, from its start until its result is stored.
#[derive(Clone, Debug)]
struct Fetch {
    key: RowKey,
    /// The staleness that the database itself may have, because of follower reads.
    replica_lag: Duration,
    may_read_async_index: bool,
    started_at: Time,
    fetched_at: Time,
    stored_at: Time,
    set: SetState,
}

/// The progress of the check for a stale set.
#[derive(Clone, Copy, Debug)]
enum SetState {
    /// No cache node has stored the result.
    NotStored,
    /// A cache node stored the result in this event, and no write has shown it to be stale so far.
    Stored(EventMeta),
    /// The set has been counted as stale, and must not be counted again.
    CountedStale,
}

impl Fetch {
    /// The times at which the database may have been in the state that the fetch read.
    fn snapshot_period(&self) -> Range<Time> {
        Time(self.started_at.0.saturating_sub(self.replica_lag.0))..self.fetched_at
    }
}

/// An invalidation that a cache node has applied.
#[derive(Clone, Debug)]
struct Invalidation {
    event: EventMeta,
    written: Written,
}

/// The counts behind the metrics and the verdict.
#[derive(Clone, Copy, Debug, Default)]
struct Totals {
    /// The reads that were answered with a hit.
    served: u64,
    /// The reads that joined another read's fetch.
    coalesced: u64,
    fetches: u64,
    /// The hits that cache nodes have sent, including those that were lost or came too late.
    hits: u64,
    /// The hits on a value from before a rewrite of the table, on one that no column of a table
    /// stores, or on one whose fetch has been pruned.
    unchecked_hits: u64,
    stale_hits: u64,
    stale_sets: u64,
    /// The stale sets that a lagging follower explains, and that no lease could have prevented.
    follower_stale_sets: u64,
    evictions: u64,
    /// The most fetches that began within one `PEAK_WINDOW`.
    peak_fetches: u64,
    /// The staleness of the stalest hit.
    staleness: Duration,
}

/// Derives the metrics of a cache from the trace, and checks `cache-freshness`.
#[derive(Clone, Debug)]
pub(super) struct CacheObserver {
    spec: Rc<CacheSpec>,
    history: WriteHistory,
    /// The fetches that may still be cached, by the ID of their read.
    fetches: RecentMap<u64, Fetch>,
    /// When the primary shard applied each two-phase commit.
    commit_points: RecentMap<TxnId, Time>,
    /// The start times of the fetches within the last `PEAK_WINDOW`.
    recent_fetches: VecDeque<Time>,
    invalidations: CowLog<Invalidation>,
    totals: Totals,
    /// For each key, the time of the first write that was found to precede a checked hit and to
    /// change its cached columns. Such a write gave the cache an opportunity to be stale.
    first_writes: Rc<BTreeMap<Key, Time>>,
    /// Whether some key was read more than one TTL after its entry in `first_writes`.
    has_late_read: bool,
    /// Whether `are_leases_tested` held at the latest pruning, which may have dropped its evidence.
    were_leases_tested: bool,
    /// Whether a value was staler than the invariant allows, but may have come from a lagging
    /// index.
    has_doubtful_value: bool,
    violation: Option<Verdict>,
}

impl CacheObserver {
    pub(super) fn new(spec: Rc<CacheSpec>) -> Self {
        Self {
            history: WriteHistory::new(&spec.table),
            spec,
            fetches: RecentMap::default(),
            commit_points: RecentMap::default(),
            recent_fetches: VecDeque::new(),
            invalidations: CowLog::default(),
            totals: Totals::default(),
            first_writes: Rc::default(),
            has_late_read: false,
            were_leases_tested: false,
            has_doubtful_value: false,
            violation: None,
        }
    }

    fn has_only_unchecked_hits(&self) -> bool {
        self.totals.hits > 0 && self.totals.unchecked_hits == self.totals.hits
    }

    /// Notes whether a read of `key` tests the TTL. A hit is too stale only if it lacks a write to
    /// its own key that is older than the TTL. A late miss is evidence too, because an entry that
    /// never expired would have made it a hit.
    fn on_read(&mut self, at: Time, key: &Key) {
        self.has_late_read |=
            self.first_writes.get(key).is_some_and(|write| at > *write + self.spec.ttl);
    }

    /// Whether the run could have revealed a broken lease. That needs no late read, but a set can
    /// be stale only after an invalidation of its key. Once a follower has supplied a stale set,
    /// only the TTL limits the staleness.
    fn are_leases_tested(&self) -> bool {
        self.spec.has_leases
            && self.totals.follower_stale_sets == 0
            && (self.were_leases_tested
                || self.invalidations.iter_from(0).any(|invalidation| {
                    self.first_writes.keys().any(|key| invalidation.written.affects(key))
                }))
    }

    /// The number of cacheable reads, however they were answered.
    fn read_count(&self) -> u64 {
        self.totals.served + self.totals.coalesced + self.totals.fetches
    }

    fn on_event(&mut self, meta: EventMeta, event: &Event) {
        match event {
            Event::Fetching { read, equalities, replica_lag } => {
                self.on_read(meta.at, &Key::new(equalities));
                self.on_fetching(meta.at, *read, equalities, *replica_lag);
            }
            Event::Fetched(fill) => self.update_fetch(fill, |fetch| fetch.fetched_at = meta.at),
            Event::Stored(fill) => self.on_stored(meta, fill),
            Event::Hit(fill) => self.on_hit(meta, fill),
            Event::Invalidated(written) => {
                self.invalidations.push(Invalidation { event: meta, written: written.clone() });
            }
            Event::Served(_) => self.totals.served += 1,
            Event::Coalesced(key) => {
                self.totals.coalesced += 1;
                self.on_read(meta.at, key);
            }
            Event::Evicted(_) => self.totals.evictions += 1,
            Event::Refused(_) => {}
        }
    }

    fn on_fetching(&mut self, at: Time, read: u64, equalities: &Equalities, replica_lag: Duration) {
        let key = self.history.watcher.watch(equalities);
        let may_read_async_index = self.history.watcher.may_read_async_index(&key);
        let fetch = Fetch {
            key,
            replica_lag,
            may_read_async_index,
            started_at: at,
            fetched_at: at,
            stored_at: at,
            set: SetState::NotStored,
        };
        self.fetches.insert(read, fetch);
        self.totals.fetches += 1;
        while self.recent_fetches.front().is_some_and(|start| at.since(*start) >= PEAK_WINDOW) {
            self.recent_fetches.pop_front();
        }
        self.recent_fetches.push_back(at);
        self.totals.peak_fetches = self.totals.peak_fetches.max(self.recent_fetches.len() as u64);
    }

    fn update_fetch(&mut self, fill: &Fill, update: impl FnOnce(&mut Fetch)) {
        if let Some(mut fetch) = self.fetches.get(&fill.read).cloned() {
            update(&mut fetch);
            self.fetches.insert(fill.read, fetch);
        }
    }

    /// Records the commit point of a two-phase commit, which is when a replica of its primary shard
    /// first applies it.
    ///
    /// The writer is acknowledged from then on, so its invalidation, and even a stale set, may come
    /// before the row's own shard reports the write. `check_set` therefore compares invalidations
    /// with this time, and runs again whenever a hit turns out to be stale.
    fn on_applied(&mut self, at: Time, applied: AppliedRequest<'_>) {
        if let ShardRequest::Commit { one_phase: false, .. } = *applied.request {
            let txn = applied.context.txn.id;
            if self.commit_points.get(&txn).is_none() {
                self.commit_points.insert(txn, at);
            }
        }
    }

    fn on_stored(&mut self, meta: EventMeta, fill: &Fill) {
        self.update_fetch(fill, |fetch| {
            fetch.stored_at = meta.at;
            fetch.set = SetState::Stored(meta);
        });
        self.check_set(fill);
    }

    /// Counts the set of `fill` as stale if the fill lacks a write, and the same cache node applied
    /// a matching invalidation between that write's commit and the set.
    fn check_set(&mut self, fill: &Fill) {
        let Some(fetch) = self.fetches.get(&fill.read) else { return };
        let SetState::Stored(set) = fetch.set else { return };
        let missed = self.history.missed_write(&fetch.key, fill, &fetch.snapshot_period());
        let Some(missed) = missed else { return };
        let commit_point = self.commit_points.get(&missed.txn);
        let committed_at = commit_point.copied().unwrap_or(missed.at);
        let invalidated_at = self.last_invalidation(&fill.key, committed_at, set);
        let Some(invalidated_at) = invalidated_at else { return };
        self.totals.stale_sets += 1;
        // A lease only ensures that the fetch began after the invalidation. If it did, and that
        // came within the follower lag of the commit, a follower may have supplied the old value.
        let may_blame_follower = fetch.started_at >= invalidated_at
            && invalidated_at.since(committed_at) <= fetch.replica_lag;
        self.totals.follower_stale_sets += u64::from(may_blame_follower);
        let is_forbidden = self.spec.has_leases && !may_blame_follower;
        if is_forbidden && fetch.may_read_async_index {
            self.has_doubtful_value = true;
        } else if is_forbidden {
            let text =
                format!("an outdated value for {} was cached after its invalidation", fill.key);
            self.violation.get_or_insert(Verdict::Violated(text, set.seq));
        }
        self.update_fetch(fill, |fetch| fetch.set = SetState::CountedStale);
    }

    /// When the cache node of `set` last invalidated `key` before that event, if it did so after
    /// `since`.
    fn last_invalidation(&self, key: &Key, since: Time, set: EventMeta) -> Option<Time> {
        let newest_first = self.invalidations.iter_from(0).rev();
        for Invalidation { event, written } in newest_first {
            if event.at <= since {
                break;
            }
            if event.node == set.node && event.seq < set.seq && written.affects(key) {
                return Some(event.at);
            }
        }
        None
    }

    /// The time of the oldest write that `fill` is known to lack. `is_overdue` says that the entry
    /// is older than the invariant's bound.
    fn stale_since(&self, fetch: &Fetch, fill: &Fill, is_overdue: bool) -> Option<Time> {
        let missed = self.history.missed_write(&fetch.key, fill, &fetch.snapshot_period());
        let missed_at = missed.map(|write| write.at);
        // `missed_write` stops at the newest write that the fill may include, so it can overlook
        // older ones. That must not excuse an overdue entry, which gets a stricter test too, unless
        // a rewrite of the table has left a gap in the history.
        if !is_overdue || self.history.is_rewritten_since(fetch.fetched_at) {
            return missed_at;
        }
        let changed_at = self.history.changed_since(&fetch.key, fill, fetch.fetched_at);
        [missed_at, changed_at].into_iter().flatten().min()
    }

    /// Enters in `first_writes` a write that a hit on `fill` could have lacked. One per key is
    /// enough, and none is needed once a late read has tested the TTL.
    fn record_first_write(&mut self, fill: &Fill) {
        if !self.has_late_read
            && !self.first_writes.contains_key(&fill.key)
            && let Some(fetch) = self.fetches.get(&fill.read)
            && let Some(write) = self.history.last_relevant_write(&fetch.key, fill)
        {
            Rc::make_mut(&mut self.first_writes).insert(fill.key.clone(), write.at);
        }
    }

    /// Measures the staleness of a hit, and compares it with the bound.
    fn on_hit(&mut self, meta: EventMeta, fill: &Fill) {
        self.totals.hits += 1;
        let Some(fetch) = self.fetches.get(&fill.read) else {
            self.totals.unchecked_hits += 1;
            return;
        };
        let bound = self.spec.ttl + fetch.stored_at.since(fetch.started_at) + fetch.replica_lag;
        let is_overdue = meta.at.since(fetch.fetched_at) > bound;
        let since = self.stale_since(fetch, fill, is_overdue);
        // If the entry itself is young enough, an index may be at fault for a stale hit.
        let may_blame_index =
            fetch.may_read_async_index && meta.at.since(fetch.started_at) <= bound;

        // Finding no missed write proves nothing if the history cannot show all changes.
        let is_history_complete = !self.history.is_rewritten_since(fetch.fetched_at)
            && self.history.watcher.can_follow(&fill.reply.columns);
        if since.is_none() && !is_history_complete {
            self.totals.unchecked_hits += 1;
            return;
        }
        self.record_first_write(fill);
        // Only a hit that could be checked is evidence for the TTL.
        self.on_read(meta.at, &fill.key);
        let Some(since) = since else { return };

        let staleness = meta.at.since(since);
        // The missed write may have been reported only after the set, which then seemed fresh.
        self.check_set(fill);
        self.totals.stale_hits += 1;
        self.totals.staleness = self.totals.staleness.max(staleness);
        if staleness > bound && may_blame_index {
            self.has_doubtful_value = true;
        } else if staleness > bound {
            let text =
                format!("a hit for {} was {staleness} stale; the bound is {bound}", fill.key);
            self.violation.get_or_insert(Verdict::Violated(text, meta.seq));
        }
    }
}

impl Observer for CacheObserver {
    fn observe(&mut self, meta: EventMeta, observation: Observation<'_>) {
        match observation {
            Observation::Own(payload) if let Some(event) = payload.get::<Event>() => {
                self.on_event(meta, event);
            }
            Observation::Committed { shard, txn, changes, .. } => {
                changes.iter().for_each(|change| self.history.record(meta.at, shard, txn, change));
            }
            Observation::Applied(applied) => self.on_applied(meta.at, applied),
            Observation::Catalog(catalog) => self.history.watcher.catalog = Rc::clone(catalog),
            _ => {}
        }
    }

    fn reload_rows(&mut self, tables: Tables<'_>) {
        self.history.on_schema_change(&self.spec.table, tables);
    }

    fn prune(&mut self, tables: Tables<'_>) {
        self.were_leases_tested = !self.has_late_read && self.are_leases_tested();
        while self.first_writes.len() > MAX_FIRST_WRITES {
            Rc::make_mut(&mut self.first_writes).pop_first();
        }
        // A fetch outlasts its entry, so that a cache that ignores the TTL is still caught.
        let cutoff = tables.now() - self.spec.ttl - RETENTION;
        self.fetches.prune(|_, fetch| fetch.stored_at >= cutoff);
        let snapshots = self.fetches.values().map(|fetch| fetch.snapshot_period().start);
        let horizon = snapshots.fold(cutoff, Time::min) - RETENTION;
        self.history.prune(horizon);
        self.commit_points.prune(|txn, at| *at >= horizon || tables.is_in_flight(*txn));
        let old = self.invalidations.iter_from(0).take_while(|old| old.event.at < horizon).count();
        self.invalidations.drop_front(old);
    }

    fn metric(&self, keyword: &str, _: Time) -> Option<Number> {
        let totals = self.totals;
        let reads = self.read_count();
        Some(match keyword {
            // A zero would claim that the hits were fresh.
            "stale-hits" | "cache-staleness" if self.has_only_unchecked_hits() => return None,
            "cache-hit-rate" => Number::fraction(fraction_millionths(totals.served, reads)),
            "cache-fetches" => Number::count(self.totals.fetches),
            "peak-fetch-rate" => Number::per_second(totals.peak_fetches, PEAK_WINDOW),
            "cache-evictions" => Number::count(totals.evictions),
            "stale-hits" => Number::count(totals.stale_hits),
            "cache-staleness" => Number::time(totals.staleness.0),
            "stale-sets" => Number::count(totals.stale_sets),
            _ => return None,
        })
    }

    fn unknown_value_reason(&self, keyword: &str) -> Option<&'static str> {
        let is_staleness = matches!(keyword, "stale-hits" | "stale-sets" | "cache-staleness");
        (is_staleness && self.has_only_unchecked_hits())
            .then_some("no cache hit could be compared with the committed writes")
    }

    fn metric_weight(&self, keyword: &str) -> u64 {
        if keyword == "cache-hit-rate" { self.read_count() } else { 0 }
    }

    fn has_doubt(&self, _: Time) -> bool {
        self.has_doubtful_value
    }

    fn verdict(&self, keyword: &str, _: Tables<'_>) -> Option<Verdict> {
        let Totals { hits, unchecked_hits, stale_hits, follower_stale_sets, .. } = self.totals;
        (keyword == INVARIANT).then(|| match &self.violation {
            Some(violation) => violation.clone(),
            None if self.has_doubtful_value => {
                Verdict::Untested("an outdated value may come from an asynchronous index")
            }
            None if hits == 0 => Verdict::Untested("no read hit the cache"),
            None if self.first_writes.is_empty() && unchecked_hits > 0 => Verdict::Untested(
                "a view, partition, schema change or whole-row value left the hits unchecked",
            ),
            None if self.first_writes.is_empty() => {
                Verdict::Untested("no hit followed a change to its row in the cached columns")
            }
            None if !self.has_late_read && !self.are_leases_tested() => Verdict::Untested(
                "the reads of each changed row ended within one TTL of its first change",
            ),
            None => {
                let checked = pluralize(hits - unchecked_hits, "hit");
                let mut text = format!("{checked} checked, {stale_hits} stale within the bound");
                if follower_stale_sets > 0 {
                    let sets = pluralize(follower_stale_sets, "stale set");
                    text = format!("{text}; {sets} attributed to follower lag");
                }
                if self.history.pruned_through.is_some() {
                    text += &format!(
                        "; each compared with the writes since {RETENTION} before its fetch"
                    );
                }
                Verdict::holds_except(text, unchecked_hits, "hit")
            }
        })
    }

    fn status(&self, now: Time) -> Status {
        let lines = [
            MetricLine { label: "Hit rate", keyword: "cache-hit-rate" },
            MetricLine { label: "Database reads", keyword: "cache-fetches" },
            MetricLine { label: "Stale hits", keyword: "stale-hits" },
            MetricLine { label: "Worst staleness", keyword: "cache-staleness" },
            MetricLine { label: "Evictions", keyword: "cache-evictions" },
        ];
        status_of_metrics(self, &lines, now)
    }
}
