//! Metrics, verdicts and status of the hot key parts.

use super::check_copies::CopyChecker;
use super::check_counters::CounterChecker;
use super::check_detection::DetectionChecker;
use super::detector::HotKey;
use super::event::HotEvent;
use super::statement::key_column;
use super::{HotSpec, Mode};
use crate::invariants::Tables;
use crate::parts::shape::literal;
use crate::parts::{Observation, Observer, Verdict};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;
use shardlab_base::number::Number;
use shardlab_base::{Duration, Time};
use shardlab_runtime::lab::EventMeta;
use shardlab_sql::catalog::{Catalog, Table};
use shardlab_sql::shard::Change;
use shardlab_sql::{Dialect, Value};

const LOST_TABLES: Verdict = Verdict::Untested("a checked table or column was renamed or dropped");

#[derive(Clone, Debug)]
pub(super) struct HotObserver {
    spec: Rc<HotSpec>,
    side_table: String,
    catalog: Rc<Catalog>,
    /// Whether a table or a checked column has been renamed or dropped since the switch began.
    has_lost_tables: bool,
    stats: Stats,
    detection: DetectionChecker,
    counters: CounterChecker,
    copies: CopyChecker,
}

#[derive(Clone, Debug, Default)]
struct Stats {
    hottest: Option<HotKey>,
    detected: BTreeSet<String>,
    /// The chosen keys, each with the start of its switch unless that has ended.
    keys: BTreeMap<Value, Option<Time>>,
    longest_switch: Option<Duration>,
    redirected: u64,
    merged: u64,
}

fn table_pair<'c>(catalog: &'c Catalog, base: &str, side: &str) -> Option<[&'c Table; 2]> {
    Some([&**catalog.tables.get(base)?, &**catalog.tables.get(side)?])
}

impl HotObserver {
    pub(super) fn new(spec: Rc<HotSpec>) -> Self {
        let (catalog, stats, detection, counters, copies) = Default::default();
        let side_table = spec.mode.side_table(&spec.table).unwrap_or_default();
        Self {
            spec,
            side_table,
            catalog,
            has_lost_tables: false,
            stats,
            detection,
            counters,
            copies,
        }
    }

    fn on_event(&mut self, meta: EventMeta, event: &HotEvent) {
        let stats = &mut self.stats;
        match event {
            HotEvent::Counted { shard, key } => {
                self.detection.count(*shard, key.to_text(Dialect::Postgres));
            }
            HotEvent::Uncounted => self.detection.uncounted += 1,
            HotEvent::Unchecked => self.counters.unchecked += 1,
            HotEvent::WindowClosed(hot) => {
                self.detection.close_window(hot, self.spec.threshold, meta.seq);
                stats.hottest = hot.first().cloned();
            }
            HotEvent::Detected(hot) => _ = stats.detected.insert(hot.key.clone()),
            HotEvent::Switching(key) => _ = stats.keys.insert(key.clone(), Some(meta.at)),
            HotEvent::Switched(key) => {
                let start = stats.keys.insert(key.clone(), None).flatten();
                stats.longest_switch = stats.longest_switch.max(start.map(|it| meta.at.since(it)));
            }
            HotEvent::Requested(id, request) => {
                self.counters.first_version.get_or_insert(self.catalog.version);
                self.counters.on_request(
                    (meta.node, *id),
                    request,
                    stats.keys.contains_key(&request.key),
                );
            }
            HotEvent::Answered(id, answer) => {
                self.counters.on_answer(meta, *id, *answer, stats.redirected > 0);
            }
            HotEvent::Redirected => stats.redirected += 1,
            HotEvent::Merged => stats.merged += 1,
        }
    }

    fn on_catalog(&mut self, catalog: &Rc<Catalog>) {
        if !self.catalog.tables.contains_key(&self.side_table)
            && let Some(table) = catalog.tables.get(&*self.spec.table)
        {
            self.counters.key_column.clone_from(&key_column(table).name);
            self.copies.key_column.clone_from(&key_column(table).name);
        }
        // The checkers know the tables and columns by name, and cannot follow them to other names.
        if let Some(before) = table_pair(&self.catalog, &self.spec.table, &self.side_table) {
            let after = table_pair(catalog, &self.spec.table, &self.side_table);
            self.has_lost_tables |= after.is_none_or(|after| !self.can_follow(before, after));
        }
        self.catalog = Rc::clone(catalog);
    }

    /// Whether the base and side tables are still the same, with the columns that are checked.
    fn can_follow(&self, before: [&Table; 2], after: [&Table; 2]) -> bool {
        let counter = before[1].columns.last().filter(|_| self.spec.mode == Mode::Salt);
        let key = self.counters.key_column.as_str();
        let columns = [key, counter.map_or(key, |column| column.name.as_str())];
        before.into_iter().zip(after).all(|(old, new)| {
            old.created_at == new.created_at
                && columns.iter().all(|name| new.column_position(name).is_some())
        })
    }

    fn on_commit(&mut self, shard: usize, changes: &[Rc<Change>], seq: u32) {
        let names @ [base, side] = [&*self.spec.table, &*self.side_table];
        if self.spec.mode == Mode::Salt {
            for change in changes.iter().filter(|it| names.contains(&&*it.table)) {
                if let Some(table) = self
                    .catalog
                    .tables
                    .get(&*change.table)
                    .filter(|it| shard == 0 || !it.is_reference())
                {
                    self.counters.on_change(table, change);
                }
            }
        } else if let Some(pair) = table_pair(&self.catalog, base, side) {
            self.copies.on_commit(pair, changes, seq);
        }
    }

    fn describe_keys(&self) -> String {
        let describe = |(key, start): (&Value, &Option<Time>)| {
            literal(key) + if start.is_some() { " (switching)" } else { "" }
        };
        let keys = Vec::from_iter(self.stats.keys.iter().map(describe));
        if keys.is_empty() { "none".into() } else { keys.join(", ") }
    }
}

impl Observer for HotObserver {
    fn observe(&mut self, meta: EventMeta, observation: Observation<'_>) {
        match observation {
            Observation::Own(payload) if let Some(event) = payload.get() => {
                self.on_event(meta, event);
            }
            Observation::Catalog(catalog) => self.on_catalog(catalog),
            Observation::Committed { shard, changes, .. } => {
                self.on_commit(shard, changes, meta.seq);
            }
            _ => {}
        }
    }

    fn reload_rows(&mut self, tables: Tables<'_>) {
        if self.spec.mode == Mode::Copy
            && !self.has_lost_tables
            && let Some(pair) = table_pair(tables.catalog(), &self.spec.table, &self.side_table)
        {
            self.copies.on_schema_change(pair, tables);
        }
    }

    fn metric(&self, keyword: &str, now: Time) -> Option<Number> {
        let stats = &self.stats;
        Some(match (keyword, self.spec.mode) {
            ("hot-keys", _) if self.spec.keys.is_empty() => {
                Number::count(stats.detected.len() as u64)
            }
            ("salted-writes", Mode::Salt) | ("copy-reads", Mode::Copy) => {
                Number::count(stats.redirected)
            }
            ("merged-reads", Mode::Salt) => Number::count(stats.merged),
            ("copy-writes", Mode::Copy) => Number::count(self.copies.copy_writes),
            ("switch-time", _) => {
                let unfinished = stats.keys.values().flatten().map(|it| now.since(*it));
                Number::time(unfinished.chain(stats.longest_switch).max()?.0)
            }
            _ => return None,
        })
    }

    fn verdict(&self, keyword: &str, tables: Tables<'_>) -> Option<Verdict> {
        let names @ [base, side] = [&*self.spec.table, &*self.side_table];
        Some(match (keyword, self.spec.mode) {
            ("accurate-detection", _) if self.spec.keys.is_empty() => self.detection.verdict(),
            ("exact-counters", Mode::Salt) if self.has_lost_tables => LOST_TABLES,
            ("exact-counters", Mode::Salt) => {
                self.counters.verdict(names, tables, self.stats.redirected)
            }
            ("identical-copies", Mode::Copy) => {
                let pair =
                    table_pair(tables.catalog(), base, side).filter(|_| !self.has_lost_tables);
                let verdict = self.copies.verdict(pair, tables);
                if self.has_lost_tables { verdict.max(LOST_TABLES) } else { verdict }
            }
            _ => return None,
        })
    }

    fn status(&self, _: Time) -> Vec<(&'static str, String)> {
        let Stats { hottest, detected, redirected, merged, .. } = &self.stats;
        let mut status = match self.spec.mode {
            Mode::Detect => vec![("Hot keys so far", detected.len().to_string())],
            Mode::Salt => vec![
                ("Salted keys", self.describe_keys()),
                ("Salted writes", redirected.to_string()),
                ("Merged reads", merged.to_string()),
            ],
            Mode::Copy => vec![
                ("Copied keys", self.describe_keys()),
                ("Reads from copies", redirected.to_string()),
                ("Writes to copies", self.copies.copy_writes.to_string()),
            ],
        };
        if self.spec.keys.is_empty() {
            status.push(("Hottest now", hottest.as_ref().map_or("none".into(), HotKey::describe)));
        }
        status
    }
}
