//! Measures the tiers of a table, and checks the age of the rows in each dropped partition.
//!
//! Dropping partitions is a schema change that advances the start of the table's time range. When a
//! part commits one, every row in the dropped partitions must be at least `drop-after` old. For
//! example, under `drop-after 3s`, a drop at 10 s must not remove a row from 8 s. Checking the
//! newest row of each partition is enough.
//!
//! A partition is either in the *hot* tier, on the shards' local disks, or in the cheaper *cold*
//! tier. The crate root defines *part* and *observer*.

use super::age_of;
use super::retention::RetentionSpec;
use super::sizes::PartitionSizes;
use crate::observer::{MetricLine, status_of_metrics};
use crate::{Observation, Observer, PartId, Status, Tables, Verdict};
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_base::number::{Number, pluralize};
use shardlab_runtime::lab::EventMeta;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::metadata::Metadata;
use shardlab_sql::txn::TxnId;

/// The size of a table's rows in each tier, in bytes.
#[derive(Clone, Copy, Debug)]
struct Tiers {
    hot: u64,
    cold: u64,
}

/// Checks `safe-retention`, and measures the size and cost of the hot and cold tiers.
#[derive(Clone, Debug)]
pub(super) struct RetentionObserver {
    spec: Rc<RetentionSpec>,
    sizes: PartitionSizes,
    dropped_rows: u64,
    /// The current steps of the jobs that parts have started. Only the catalogs that these publish
    /// are checked, because users may drop partitions at any age.
    steps_of_parts: Vec<TxnId>,
    violation: Option<Verdict>,
}

impl RetentionObserver {
    pub(super) fn new(spec: Rc<RetentionSpec>) -> Self {
        Self {
            spec,
            sizes: PartitionSizes::default(),
            dropped_rows: 0,
            steps_of_parts: Vec::new(),
            violation: None,
        }
    }

    /// Checks the partitions that `catalog` drops. `sizes` still describes the table before it.
    fn check_drop(&mut self, meta: EventMeta, catalog: &Catalog) {
        let name = &self.spec.table;
        let old = self.sizes.table.as_ref().and_then(|table| table.time_partitions);
        let new = catalog.tables.get(&**name).and_then(|table| table.time_partitions);
        let Some((old, new)) = old.zip(new) else { return };
        for size in self.sizes.range(old.start, new.start) {
            self.dropped_rows += size.rows.unsigned_abs();
            let age = size.newest().map(|time| age_of(time, meta.at));
            if let Some(age) = age
                && self.spec.drop_after.is_some_and(|drop_after| age < drop_after)
            {
                let text = format!("a row of {name} was only {} old", Number::time(age.0).format());
                self.violation.get_or_insert(Verdict::Violated(text, meta.seq));
            }
        }
    }

    /// `None` if the table does not exist or has no time partitions.
    fn tiers(&self) -> Option<Tiers> {
        let partitions = self.sizes.table.as_ref()?.time_partitions?;
        let bytes = |from, to| {
            self.sizes.range(from, to).map(|size| size.bytes.max(0).unsigned_abs()).sum::<u64>()
        };
        let cold_before = partitions.cold_before;
        Some(Tiers {
            hot: bytes(cold_before, partitions.end),
            cold: bytes(partitions.start, cold_before),
        })
    }

    fn on_metadata(&mut self, meta: EventMeta, metadata: &Metadata) {
        if self.steps_of_parts.iter().any(|step| metadata.publications().contains_key(step)) {
            self.check_drop(meta, &metadata.catalog);
        }
        let jobs = metadata.jobs().filter(|job| PartId::of_session(&job.client).is_some());
        self.steps_of_parts = jobs.filter_map(|job| job.step).collect();
    }
}

impl Observer for RetentionObserver {
    fn reload_rows(&mut self, tables: Tables<'_>) {
        self.sizes = PartitionSizes::load(&self.spec.table, tables);
    }

    fn observe(&mut self, meta: EventMeta, observation: Observation<'_>) {
        match observation {
            Observation::Committed { shard, changes, .. } => {
                changes.iter().for_each(|change| self.sizes.on_change(shard, change));
            }
            Observation::Metadata(metadata) => self.on_metadata(meta, metadata),
            _ => {}
        }
    }

    fn metric(&self, keyword: &str, _: Time) -> Option<Number> {
        match keyword {
            "dropped-rows" => Some(Number::count(self.dropped_rows)),
            "hot-bytes" => self.tiers().map(|tiers| Number::bytes(tiers.hot)),
            "cold-bytes" => self.tiers().map(|tiers| Number::bytes(tiers.cold)),
            "tiered-cost" => {
                let Tiers { hot, cold } = self.tiers()?;
                // Prices are in millionths of that of a hot byte.
                let price = hot * 1_000_000 + cold * u64::from(self.spec.cold_price);
                Some(Number::fraction(price.checked_div(hot + cold)? as i64))
            }
            _ => None,
        }
    }

    fn metric_weight(&self, keyword: &str) -> u64 {
        if keyword != "tiered-cost" {
            return 0;
        }
        self.tiers().map_or(0, |tiers| tiers.hot + tiers.cold)
    }

    fn has_uncounted_work(&self, tables: Tables<'_>) -> bool {
        // Even a young row counts, because its partition will age and be dropped.
        let has_rows = self.sizes.range(i64::MIN, i64::MAX).next().is_some();
        // `sizes` lacks the rows of a commit that is still being applied.
        self.spec.drop_after.is_some() && (has_rows || !tables.is_settled())
    }

    fn verdict(&self, keyword: &str, _: Tables<'_>) -> Option<Verdict> {
        let applies = keyword == "safe-retention" && self.spec.drop_after.is_some();
        applies.then(|| match (&self.violation, self.dropped_rows) {
            (Some(violation), _) => violation.clone(),
            (None, 0) => Verdict::Untested("no row was dropped"),
            (None, count) => Verdict::Holds(format!(
                "{} had passed the retention",
                pluralize(count, "dropped row")
            )),
        })
    }

    fn status(&self, now: Time) -> Status {
        let lines = [
            MetricLine { label: "Local", keyword: "hot-bytes" },
            MetricLine { label: "Cold", keyword: "cold-bytes" },
            MetricLine { label: "Relative cost", keyword: "tiered-cost" },
            MetricLine { label: "Rows dropped", keyword: "dropped-rows" },
        ];
        status_of_metrics(self, &lines, now)
    }
}
