//! Measures the tiers of a table, and checks the age of the rows in each dropped partition.

use super::retention::RetentionSpec;
use super::{PartitionSizes, age_of};
use crate::SqlEvent;
use crate::invariants::Tables;
use crate::parts::{Observation, Observer, PartId, Verdict};
use crate::service::LogOutput;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_base::number::{Number, pluralize};
use shardlab_runtime::lab::EventMeta;
use shardlab_sharding::app::ApplyResult;
use shardlab_sharding::message::ShardingEvent;
use shardlab_sql::catalog::{Catalog, Table};
use shardlab_sql::shard::ShardRequest;
use shardlab_sql::time_partitions::TimePartitions;
use shardlab_sql::txn::Timestamp;

#[derive(Clone, Debug)]
pub(super) struct RetentionObserver {
    spec: Rc<RetentionSpec>,
    sizes: PartitionSizes,
    dropped_rows: u64,
    /// The latest schema change that a part has staged. Users may drop partitions at any age.
    own_version: Timestamp,
    violation: Option<Verdict>,
}

fn partitioned<'c>(catalog: &'c Catalog, name: &str) -> Option<(&'c Table, TimePartitions)> {
    let table = catalog.tables.get(name)?;
    Some((table, table.time_partitions?))
}

impl RetentionObserver {
    pub(super) fn new(spec: Rc<RetentionSpec>) -> Self {
        Self {
            spec,
            sizes: PartitionSizes::default(),
            dropped_rows: 0,
            own_version: Timestamp::ZERO,
            violation: None,
        }
    }

    fn check_drop(&mut self, meta: EventMeta, catalog: &Catalog) {
        let name = &self.spec.table;
        let versions = partitioned(&self.sizes.catalog, name).zip(partitioned(catalog, name));
        let Some(((_, old), (table, new))) = versions else { return };
        for size in self.sizes.range(table, old.start, new.start) {
            self.dropped_rows += size.rows.unsigned_abs();
            let age = size.newest.as_ref().map(|it| age_of(it, meta.at));
            if let Some(age) = age.filter(|age| Some(*age) < self.spec.drop_after) {
                let text = format!("a row of {name} was only {} old", Number::time(age.0).format());
                self.violation.get_or_insert(Verdict::Violated(text, Some(meta.seq)));
            }
        }
    }

    /// The hot and the cold bytes.
    fn tiers(&self) -> Option<(u64, u64)> {
        let (table, it) = partitioned(&self.sizes.catalog, &self.spec.table)?;
        let bytes = |from, to| {
            self.sizes.range(table, from, to).map(|it| it.bytes.max(0).unsigned_abs()).sum::<u64>()
        };
        Some((bytes(it.cold_before, it.end), bytes(it.start, it.cold_before)))
    }
}

impl Observer for RetentionObserver {
    fn inherit_partitions(&mut self, sizes: &PartitionSizes) {
        self.sizes = sizes.clone();
    }

    fn observe(&mut self, meta: EventMeta, observation: Observation<'_>) {
        match observation {
            Observation::Catalog(catalog) if catalog.version == self.own_version => {
                self.check_drop(meta, catalog);
            }
            Observation::Other(SqlEvent::Sharding(ShardingEvent::Applied {
                result: ApplyResult::Service(LogOutput::Shard(applied)),
                ..
            })) => {
                if let ShardRequest::StageSchema { version, .. } = applied.call.request
                    && PartId::of_session(&applied.call.context.txn.client).is_some()
                {
                    self.own_version = self.own_version.max(version);
                }
            }
            _ => {}
        }
        self.sizes.observe(observation);
    }

    fn metric(&self, keyword: &str, _: Time) -> Option<Number> {
        match keyword {
            "dropped-rows" => Some(Number::count(self.dropped_rows)),
            "hot-bytes" => self.tiers().map(|(hot, _)| Number::bytes(hot)),
            "cold-bytes" => self.tiers().map(|(_, cold)| Number::bytes(cold)),
            "tiered-cost" => {
                let (hot, cold) = self.tiers()?;
                let price = hot * 1_000_000 + cold * u64::from(self.spec.cold_price);
                Some(Number::fraction(price.checked_div(hot + cold)? as i64))
            }
            _ => None,
        }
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

    fn status(&self, now: Time) -> Vec<(&'static str, String)> {
        let rows = [
            ("Local", "hot-bytes"),
            ("Cold", "cold-bytes"),
            ("Relative cost", "tiered-cost"),
            ("Rows dropped", "dropped-rows"),
        ];
        rows.into_iter()
            .filter_map(|(label, it)| Some((label, self.metric(it, now)?.format())))
            .collect()
    }
}
