//! The observer of the hot key parts, which derives their metrics, status and verdicts.
//!
//! It passes trace events and commits to one checker per invariant: `check_detection` for the
//! detector, `check_counters` for salting, and `check_copies` for copies. It also follows the base
//! table and the side table through schema changes, so that the checkers find their columns after a
//! rename.
//!
//! For example, under `salt posts`, a commit that adds 1 to a sub-key in `posts_salts` goes to
//! `check_counters`. If a checked read begins after that commit and lacks the increment, the
//! verdict of `exact-counters` is a violation.
//!
//! The parent module defines *base table*, *side table*, *sub-key* and *switch*.

use super::check_copies::CopyChecker;
use super::check_counters::CounterChecker;
use super::check_detection::DetectionChecker;
use super::copy::is_complete;
use super::detector::HotKey;
use super::event::HotEvent;
use super::statement::key_column;
use super::{HotSpec, Mode};
use crate::renames::FollowedTable;
use crate::shape::literal;
use crate::tables::is_repeated_report;
use crate::{Observation, Observer, SentMessage, Status, StatusLine, Tables, Verdict};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;
use shardlab_base::number::Number;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_runtime::lab::EventMeta;
use shardlab_runtime::lab::hooks::Transmission;
use shardlab_sim::Fault;
use shardlab_sql::Value;
use shardlab_sql::shard::SharedChange;
use shardlab_sql::txn::TxnId;

/// The verdict once the checkers can no longer find the rows that they compare.
const LOST_TABLES: Verdict = Verdict::Untested("a checked table or column was dropped");

/// The two tables that a checker compares.
#[derive(Clone, Debug, Default)]
pub(super) struct CheckedTables {
    /// The table that the part was deployed on.
    pub base: FollowedTable,
    /// Holds the sub-keys or the copies. `detect` has no side table, and never finds one here.
    pub side: FollowedTable,
    /// The name that the shard key had when the side table was created.
    pub key_column: String,
}

impl CheckedTables {
    fn both_exist(&self) -> bool {
        self.base.table.is_some() && self.side.table.is_some()
    }

    fn both_have_key_column(&self) -> bool {
        [&self.base, &self.side].iter().all(|table| table.position(&self.key_column).is_some())
    }

    /// Follows both tables into the current catalog. Returns false if one has been dropped.
    fn follow(&mut self, mode: Mode, tables: Tables<'_>) -> bool {
        let had_side_table = self.side.table.is_some();
        let base_survived = self.base.follow_columns(tables);
        let side_survived = self.side.follow_columns(tables);
        if !had_side_table {
            self.adopt_present_names(mode);
        }
        // Copies that are served again, as after a rebuild, belong to the columns' present names.
        if mode == Mode::Copy
            && let (Some(base), Some(side)) = (&self.base.table, &self.side.table)
            && is_complete(base, side)
            && let Some(key) = self.side.position(&self.key_column)
        {
            self.key_column.clone_from(&side.columns[key].name);
            self.base.forget_renames();
            self.side.forget_renames();
        }
        base_survived && side_survived
    }

    /// The side table is created from the names that the base table has at that time. Until it
    /// exists, the present names are therefore the ones to follow.
    fn adopt_present_names(&mut self, mode: Mode) {
        // Copies are matched with their originals by column name, which an earlier rename would
        // confuse. Salting needs those renames, because its checker knows the counter by the name
        // in the first request, which may precede them.
        if mode == Mode::Copy {
            self.base.forget_renames();
        }
        if let Some(table) = &self.base.table
            && !table.sharding.columns.is_empty()
        {
            self.key_column.clone_from(&key_column(table).name);
        }
    }
}

/// The state of the latest switch of a key.
#[derive(Clone, Copy, Debug)]
enum Switch {
    Running { since: Time },
    Finished,
}

impl Switch {
    /// For how long the switch has been running, or `None` if it has finished.
    fn age(self, now: Time) -> Option<Duration> {
        match self {
            Self::Running { since } => Some(now.since(since)),
            Self::Finished => None,
        }
    }
}

/// Observes one `detect`, `salt` or `copy` part.
#[derive(Clone, Debug)]
pub(super) struct HotObserver {
    spec: Rc<HotSpec>,
    checked: CheckedTables,
    /// The node that runs the detector.
    detector: Option<NodeId>,
    /// Whether a table or a checked column has been dropped since the side table was created.
    has_lost_tables: bool,
    stats: Stats,
    detection: DetectionChecker,
    counters: CounterChecker,
    copies: CopyChecker,
}

/// The counts behind the metrics and the status.
#[derive(Clone, Debug, Default)]
struct Stats {
    /// Whether a window has closed since the detector counted its first request.
    has_closed_window: bool,
    /// The hottest key of the latest window.
    hottest: Option<HotKey>,
    /// Every key that has ever been reported as hot.
    detected: BTreeSet<String>,
    /// The keys that earlier versions of the part have reported, and that `hot-keys` has counted.
    detected_earlier: BTreeSet<String>,
    /// The keys that have moved to the side table or are moving there.
    switches: BTreeMap<Value, Switch>,
    /// The duration of the longest finished switch.
    longest_switch: Option<Duration>,
    /// The increments that went to a sub-key, or the reads that a copy served.
    redirected: u64,
    /// The reads that added up sub-keys.
    merged: u64,
}

impl HotObserver {
    pub(super) fn new(spec: Rc<HotSpec>) -> Self {
        let checked = CheckedTables {
            base: FollowedTable::new(&spec.table),
            side: FollowedTable::new(&spec.mode.side_table(&spec.table).unwrap_or_default()),
            key_column: String::new(),
        };
        Self {
            spec,
            checked,
            detector: None,
            has_lost_tables: false,
            stats: Stats::default(),
            detection: DetectionChecker::default(),
            counters: CounterChecker::default(),
            copies: CopyChecker::default(),
        }
    }

    fn on_event(&mut self, meta: EventMeta, event: &HotEvent) {
        let stats = &mut self.stats;
        // Only `salt` has counters, and each of its redirections is a salted increment.
        let has_used_sub_key = stats.redirected > 0;
        match event {
            HotEvent::Counted { shard, key } => {
                self.detector = Some(meta.node);
                self.detection.count(*shard, key);
            }
            HotEvent::Uncounted => self.detection.on_uncounted_statement(),
            HotEvent::Unchecked { missed_sub_keys } => {
                self.counters.on_unchecked_statement();
                self.counters.has_salted_read |= *missed_sub_keys && has_used_sub_key;
            }
            HotEvent::WindowClosed(hot) => {
                self.detection.close_window(hot, self.spec.threshold, meta.seq);
                stats.has_closed_window |= self.detector.is_some();
                stats.hottest = hot.first().cloned();
            }
            HotEvent::Detected(hot) => {
                stats.detected.insert(hot.key.clone());
            }
            HotEvent::Switching(key) => {
                // A switch that begins again after a crash keeps its original start.
                if !matches!(stats.switches.get(key), Some(Switch::Running { .. })) {
                    stats.switches.insert(key.clone(), Switch::Running { since: meta.at });
                }
            }
            HotEvent::Switched(key) => {
                let switch = stats.switches.insert(key.clone(), Switch::Finished);
                let duration = switch.and_then(|switch| switch.age(meta.at));
                stats.longest_switch = stats.longest_switch.max(duration);
            }
            HotEvent::Requested { id, request } => {
                let is_hot = stats.switches.contains_key(&request.key);
                self.counters.on_request(meta, *id, request, &self.checked.base, is_hot);
            }
            HotEvent::Answered { id, answer } => {
                self.counters.on_answer(meta, *id, *answer, has_used_sub_key);
            }
            HotEvent::Redirected => stats.redirected += 1,
            HotEvent::Merged => {
                stats.merged += 1;
                self.counters.has_salted_read |= has_used_sub_key;
            }
        }
    }

    /// Updates `checked` after a schema change, and notes whether a table or a checked column is
    /// gone.
    fn follow_schema(&mut self, tables: Tables<'_>) {
        let before = self.checked.clone();
        let tables_survived = self.checked.follow(self.spec.mode, tables);
        if self.has_lost_tables {
            return;
        }
        // Even a change that loses a table lets the checker examine the rows from before it.
        self.counters.on_schema_change(&before, &self.checked, tables);
        let has_columns =
            self.checked.both_have_key_column() && self.counters.has_column(&self.checked);
        let is_intact = tables_survived && has_columns;
        // Until both tables exist, there is nothing to lose.
        self.has_lost_tables = before.both_exist() && !is_intact;
    }

    fn can_compare_copies(&self) -> bool {
        self.spec.mode == Mode::Copy && self.checked.both_exist()
    }

    fn on_commit(&mut self, shard: usize, txn: TxnId, changes: &[SharedChange], seq: u32) {
        if self.can_compare_copies() {
            self.copies.on_commit(&self.checked, shard, changes, seq);
        } else if self.spec.mode == Mode::Salt {
            let CheckedTables { base, side, key_column } = &self.checked;
            for followed in [base, side] {
                if followed.table.as_ref().is_some_and(|table| is_repeated_report(table, shard)) {
                    continue;
                }
                for change in changes.iter().filter(|change| followed.is_target_of(change)) {
                    self.counters.on_change(followed, key_column, change, txn, seq);
                }
            }
        }
    }

    fn describe_keys(&self) -> String {
        let describe = |(key, switch): (&Value, &Switch)| match switch {
            Switch::Running { .. } => literal(key) + " (switching)",
            Switch::Finished => literal(key),
        };
        let keys = Vec::from_iter(self.stats.switches.iter().map(describe));
        if keys.is_empty() { "none".into() } else { keys.join(", ") }
    }
}

impl Observer for HotObserver {
    fn observe(&mut self, meta: EventMeta, observation: Observation<'_>) {
        match observation {
            Observation::Own(payload) if let Some(event) = payload.get() => {
                self.on_event(meta, event);
            }
            Observation::Committed { shard, txn, changes, .. } => {
                self.on_commit(shard, txn, changes, meta.seq);
            }
            Observation::Catalog(_) => self.copies.changed_seq = meta.seq,
            Observation::Fault(Fault::Crashed) => {
                self.counters.on_crash(meta.node);
                if self.detector == Some(meta.node) {
                    self.detection.discard_window();
                }
            }
            Observation::Predecessor(observer)
                if let Some(earlier) = observer.downcast_ref::<Self>() =>
            {
                self.stats.detected_earlier.extend(earlier.stats.detected.iter().cloned());
            }
            _ => {}
        }
    }

    fn on_sent(&mut self, message: &SentMessage<'_>, transmission: Transmission) {
        if self.spec.mode == Mode::Salt {
            self.counters.repeats.on_sent(message, transmission);
        }
    }

    fn reload_rows(&mut self, tables: Tables<'_>) {
        self.follow_schema(tables);
        if self.can_compare_copies() && !self.has_lost_tables {
            self.copies.on_schema_change(&self.checked, tables);
        }
    }

    fn prune(&mut self, tables: Tables<'_>) {
        self.counters.repeats.prune(tables);
    }

    fn metric(&self, keyword: &str, now: Time) -> Option<Number> {
        let stats = &self.stats;
        Some(match (keyword, self.spec.mode) {
            ("hot-keys", _) if self.spec.detects_keys() => {
                Number::count(stats.detected.difference(&stats.detected_earlier).count() as u64)
            }
            ("salted-writes", Mode::Salt) | ("copy-reads", Mode::Copy) => {
                Number::count(stats.redirected)
            }
            ("merged-reads", Mode::Salt) => Number::count(stats.merged),
            ("copy-writes", Mode::Copy) => Number::count(self.copies.copy_writes),
            ("switch-time", _) => {
                let unfinished = stats.switches.values().filter_map(|switch| switch.age(now));
                Number::time(unfinished.chain(stats.longest_switch).max()?.0)
            }
            _ => return None,
        })
    }

    fn unknown_value_reason(&self, keyword: &str) -> Option<&'static str> {
        (keyword == "hot-keys" && self.spec.detects_keys() && !self.stats.has_closed_window)
            .then_some("a detector has closed no window with requests")
    }

    fn verdict(&self, keyword: &str, tables: Tables<'_>) -> Option<Verdict> {
        let earlier = self.counters.earlier_violation().or(self.copies.violation.as_ref());
        Some(match (keyword, self.spec.mode) {
            ("accurate-detection", _) if self.spec.detects_keys() => self.detection.verdict(),
            ("exact-counters", Mode::Salt) | ("identical-copies", Mode::Copy) => match earlier {
                Some(violation) => violation.clone(),
                None if self.has_lost_tables => LOST_TABLES,
                None if self.spec.mode == Mode::Copy => self.copies.verdict(&self.checked, tables),
                None => self.counters.verdict(&self.checked, tables, self.stats.redirected),
            },
            _ => return None,
        })
    }

    fn status(&self, _: Time) -> Status {
        let Stats { hottest, detected, redirected, merged, .. } = &self.stats;
        let mut status = match self.spec.mode {
            Mode::Detect => vec![StatusLine::new("Hot keys so far", detected.len().to_string())],
            Mode::Salt => vec![
                StatusLine::new("Salted keys", self.describe_keys()),
                StatusLine::new("Salted writes", redirected.to_string()),
                StatusLine::new("Merged reads", merged.to_string()),
            ],
            Mode::Copy => vec![
                StatusLine::new("Copied keys", self.describe_keys()),
                StatusLine::new("Reads from copies", redirected.to_string()),
                StatusLine::new("Writes to copies", self.copies.copy_writes.to_string()),
            ],
        };
        if self.spec.detects_keys() {
            status.push(StatusLine::new(
                "Hottest now",
                hottest.as_ref().map_or("none".into(), HotKey::describe),
            ));
        }
        status
    }
}
