//! Metrics of the ID generators: duplicates, ordering, the accuracy of embedded timestamps, and the
//! cost of the IDs to a database index.
//!
//! The collector inserts every ID into a model of a B-tree index's leaf pages. Ascending IDs all go
//! to the rightmost page, whereas random ones touch pages all over the index, which a real database
//! would have to keep in its cache. The model also finds duplicates, with the help of the `archive`
//! module if there are too many IDs to keep.
//!
//! IDs are inserted in the order in which they are handed out. A generator hands out an ID only
//! after a disk write, so a slow disk can put its IDs behind later ones of other nodes.

use super::archive::{Archive, Lookup, PARTITION_IDS};
use crate::language::spec::DEFAULT_PAGE_CAPACITY;
use crate::system::generator::unix_millis;
use crate::system::message::{GeneratorEvent, IdBatch};
use alloc::collections::{BTreeMap, VecDeque};
use shardlab_base::number::{Number, fraction_millionths};
use shardlab_base::{NodeId, Time};
use shardlab_ids::leaf::WINDOW_INSERTS;
use shardlab_ids::{IdScheme, LeafInsert, LeafPages};
use shardlab_runtime::lab::{
    DataCounts, EventEffect, MetricSubject, MetricsCollector, RequestCounts,
};
use shardlab_runtime::metric::CommonMetrics;

pub(crate) const FORGOTTEN_IDS: &str = "some IDs could be compared only with recent ones";

/// The number of IDs, and of refusals, that are kept for display.
const RECENT_IDS: usize = 12;

/// How an ID compares with those that were handed out before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
pub enum IdOrder {
    Ascending,
    OutOfOrder,
    Duplicate,
}

/// An ID that has been handed out.
#[derive(Clone, Copy, Debug)]
pub(crate) struct IssuedId {
    pub(crate) id: u128,
    pub(crate) worker_id: u32,
    pub(crate) order: IdOrder,
}

/// A tick in which a generator rejected requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
pub struct Refusal {
    /// The reading of the generator's clock, in Unix milliseconds.
    pub clock_millis: u64,
    /// The number of IDs that the cluster had handed out by then.
    pub earlier_ids: u64,
}

/// The statistics of one cluster of generators, accumulated from its trace events.
#[derive(Clone, Debug)]
pub struct IdMetrics {
    pub generated: u64,
    pub collisions: u64,
    /// A trace event's sequence number, like the other `first_*_event` fields.
    pub first_collision_event: Option<u32>,
    /// IDs smaller than an earlier one.
    pub out_of_order: u64,
    pub first_out_of_order_event: Option<u32>,
    /// Requests for which a generator refused to issue an ID.
    pub rejected: u64,
    pub first_rejection_event: Option<u32>,
    /// Requests that had to wait for the clock to advance.
    pub deferred: u64,
    /// IDs that encode their generator's worker ID.
    pub ids_with_worker_id: u64,
    /// Largest difference between an embedded timestamp and the true time of its generation.
    pub max_time_error_millis: u64,
    /// Whether any ID so far contained a timestamp.
    has_timestamps: bool,
    /// The model index. It is partitioned only if the IDs are unlimited.
    pub leaves: LeafPages,
    pub(crate) archive: Archive,
    /// IDs that repeat no recent ID, but might repeat a forgotten one.
    pub(crate) partly_checked: u64,
    /// The latest IDs, oldest first.
    pub(crate) recent: VecDeque<IssuedId>,
    /// The latest refusals, oldest first.
    pub(crate) recent_refusals: VecDeque<Refusal>,
    max_id: u128,
    generated_by_node: BTreeMap<NodeId, u64>,
    /// `None` until the first batch.
    scheme: Option<IdScheme>,
}

impl Default for IdMetrics {
    fn default() -> Self {
        Self {
            generated: 0,
            collisions: 0,
            first_collision_event: None,
            out_of_order: 0,
            first_out_of_order_event: None,
            rejected: 0,
            first_rejection_event: None,
            deferred: 0,
            ids_with_worker_id: 0,
            max_time_error_millis: 0,
            has_timestamps: false,
            leaves: LeafPages::new(DEFAULT_PAGE_CAPACITY as usize),
            archive: Archive::default(),
            partly_checked: 0,
            recent: VecDeque::new(),
            recent_refusals: VecDeque::new(),
            max_id: 0,
            generated_by_node: BTreeMap::new(),
            scheme: None,
        }
    }
}

impl MetricsCollector for IdMetrics {
    type Event = GeneratorEvent;

    fn record_event(
        &mut self,
        node: NodeId,
        now: Time,
        seq: u32,
        event: &GeneratorEvent,
        common: &mut CommonMetrics,
    ) {
        match event {
            GeneratorEvent::Generated(batch) => {
                self.record_batch(node, batch, seq);
                let bucket = common.series.bucket_mut(now);
                bucket.succeeded = bucket.succeeded.saturating_add(batch.ids.len() as u32);
                bucket.failed = bucket.failed.saturating_add(batch.rejected);
            }
            GeneratorEvent::Stalled(_) => {}
        }
    }

    fn effect(event: &GeneratorEvent) -> EventEffect<'_> {
        let GeneratorEvent::Generated(batch) = event else { return EventEffect::default() };
        let (completed, failed) = (batch.ids.len() as u64, batch.rejected.into());
        let requests = RequestCounts {
            arrived: batch.arrived.into(),
            completed,
            failed,
            ..RequestCounts::default()
        };
        EventEffect { requests, batch: Some(batch.served.as_slice()), ..EventEffect::default() }
    }

    fn data_counts(&self, shared: DataCounts) -> DataCounts {
        DataCounts {
            duplicate_ids: self.collisions,
            out_of_order_ids: self.out_of_order,
            has_timestamped_ids: self.has_timestamps,
            ..shared
        }
    }

    fn vacuous_reason(&self, metric: &str) -> Option<&'static str> {
        match metric {
            "collisions" if self.collisions == 0 && self.partly_checked > 0 => Some(FORGOTTEN_IDS),
            "collisions" | "out-of-order" => {
                (self.generated < 2).then_some("fewer than two IDs were generated")
            }
            "refused" | "waits" => (self.generated + self.rejected + self.deferred == 0)
                .then_some("no ID was requested"),
            "time-error" if self.generated > 0 && !self.has_timestamps => {
                Some("the IDs contain no timestamp")
            }
            // A partial window touches fewer pages than a full one would.
            "leaves-touched" => {
                (self.generated < WINDOW_INSERTS).then_some("fewer than 1,000 IDs were generated")
            }
            "traceable" | "time-error" | "splits" | "fill" | "rightmost-inserts" => {
                (self.generated == 0).then_some("no ID was generated")
            }
            _ => None,
        }
    }

    /// The trace event that best explains a metric.
    fn evidence(&self, metric: &str, _: &CommonMetrics) -> Option<u32> {
        match metric {
            "collisions" => self.first_collision_event,
            "out-of-order" => self.first_out_of_order_event,
            "refused" => self.first_rejection_event,
            _ => None,
        }
    }

    fn subject_metric(&self, metric: &str, subject: MetricSubject<'_>, _: Time) -> Option<Number> {
        let MetricSubject::Node(node) = subject else { return None };
        (metric == "ids")
            .then(|| Number::count(self.generated_by_node.get(&node).copied().unwrap_or(0)))
    }

    // Across clusters, counts are summed; time error and B-tree ratios report the worst cluster.
    fn aggregate<'m>(
        metric: &str,
        clusters: &(impl Iterator<Item = &'m Self> + Clone),
        _: Time,
    ) -> Option<Number> {
        let sum = |select: fn(&Self) -> u64| -> u64 { clusters.clone().map(select).sum() };
        let max_of = |select: fn(&Self) -> u64| clusters.clone().map(select).max().unwrap_or(0);
        let min_of = |select: fn(&Self) -> u64| {
            clusters.clone().filter(|metrics| metrics.generated > 0).map(select).min().unwrap_or(0)
        };
        Some(match metric {
            "ids" => Number::count(sum(|metrics| metrics.generated)),
            "collisions" => Number::count(sum(|metrics| metrics.collisions)),
            "out-of-order" => Number::count(sum(|metrics| metrics.out_of_order)),
            "refused" => Number::count(sum(|metrics| metrics.rejected)),
            "waits" => Number::count(sum(|metrics| metrics.deferred)),
            // The fraction of IDs from which the generating node can be identified.
            "traceable" => Number::fraction(fraction_millionths(
                sum(|metrics| metrics.ids_with_worker_id),
                sum(|metrics| metrics.generated),
            )),
            "time-error" => {
                Number::time(max_of(|metrics| metrics.max_time_error_millis).saturating_mul(1_000))
            }
            "splits" => Number::count(sum(|metrics| metrics.leaves.splits())),
            // Mean number of distinct leaf pages that a fixed-size window of inserts writes to.
            "leaves-touched" => {
                Number::ratio(max_of(|metrics| metrics.leaves.leaves_per_window_millionths()) as i64)
            }
            "fill" => Number::fraction(min_of(|metrics| metrics.leaves.fill_ppm()) as i64),
            "rightmost-inserts" => {
                Number::fraction(min_of(|metrics| metrics.leaves.rightmost_insert_ppm()) as i64)
            }
            _ => return None,
        })
    }
}

impl IdMetrics {
    pub(crate) fn register_node(&mut self, node: NodeId) {
        self.generated_by_node.entry(node).or_default();
    }

    /// Counts the nodes that have issued no ID, and so could not have collided with the others.
    pub(crate) fn idle_node_count(&self) -> usize {
        self.generated_by_node.values().filter(|generated| **generated == 0).count()
    }

    /// Whether a collision with a forgotten ID is a real possibility. An ID with 74 or more random
    /// bits may lie among the forgotten ones without being any more likely to repeat one.
    pub(crate) fn may_have_missed_collision(&self) -> bool {
        let is_random =
            matches!(self.scheme, Some(IdScheme::Uuid4 | IdScheme::Uuid7 | IdScheme::Ulid));
        self.collisions == 0 && self.partly_checked > 0 && !is_random
    }

    /// Adds an ID to the index, and compares it with the earlier ones.
    fn insert(&mut self, id: u128, batch: &IdBatch, seq: u32) -> IdOrder {
        if batch.is_unlimited && self.generated > 0 && self.generated.is_multiple_of(PARTITION_IDS)
        {
            self.archive.add_partition(batch.scheme, self.leaves.start_partition());
        }
        self.generated += 1;
        let archived = self.archive.lookup(batch.scheme, id);
        if self.leaves.insert(id) == LeafInsert::Duplicate || archived == Lookup::Present {
            self.collisions += 1;
            self.first_collision_event.get_or_insert(seq);
            return IdOrder::Duplicate;
        }
        self.partly_checked += u64::from(archived == Lookup::Unknown);
        if id < self.max_id { IdOrder::OutOfOrder } else { IdOrder::Ascending }
    }

    /// Call this before recording the batch's IDs, which precede its rejected requests.
    fn record_refusal(&mut self, batch: &IdBatch) {
        if self.recent_refusals.len() == RECENT_IDS {
            self.recent_refusals.pop_front();
        }
        self.recent_refusals.push_back(Refusal {
            clock_millis: unix_millis(batch.clock_reading),
            earlier_ids: self.generated + batch.ids.len() as u64,
        });
    }

    fn record_batch(&mut self, node: NodeId, batch: &IdBatch, seq: u32) {
        // A collector is created without the cluster's options, so the first batch supplies them.
        if self.scheme.is_none() {
            self.leaves = LeafPages::new(batch.page_capacity as usize);
            self.scheme = Some(batch.scheme);
        }
        self.rejected += u64::from(batch.rejected);
        self.deferred += u64::from(batch.deferred);
        if batch.rejected > 0 {
            self.first_rejection_event.get_or_insert(seq);
            self.record_refusal(batch);
        }
        for id in &batch.ids {
            let order = self.insert(*id, batch, seq);
            if self.recent.len() == RECENT_IDS {
                self.recent.pop_front();
            }
            self.recent.push_back(IssuedId { id: *id, worker_id: batch.worker_id, order });
            if *id < self.max_id {
                self.out_of_order += 1;
                self.first_out_of_order_event.get_or_insert(seq);
            }
            self.max_id = self.max_id.max(*id);
            self.ids_with_worker_id +=
                u64::from(batch.scheme.node_id(*id) == Some(batch.worker_id.into()));
            if let Some(embedded_time) = batch.scheme.timestamp(*id) {
                self.has_timestamps = true;
                let error_millis = embedded_time.abs_diff(unix_millis(batch.generated_at));
                self.max_time_error_millis = self.max_time_error_millis.max(error_millis);
            }
        }
        *self.generated_by_node.entry(node).or_default() += batch.ids.len() as u64;
    }
}
