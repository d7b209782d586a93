//! Explains a history to the user: why a transaction aborted, who holds which lock, why a read saw
//! the version that it did, and which steps make one transaction depend on another. The crate root
//! defines the terms.
//!
//! Conflicts and locks are read from the engine. The rest is derived from a `DatabaseView`, in
//! which each row has a *chain* of versions, oldest first. For example, if t1 read the first
//! version of x and t2 committed the second, then t1 must precede t2. `dependencies` finds that
//! edge, and `witnesses` finds t1's read and t2's write.

use super::inspect::{DatabaseView, RowVersionView, SessionStepView, VersionPosition};
use crate::check::history::TransactionStatus;
use crate::check::verdict::predicate_of;
use crate::language::spec::MAX_NAMED_ROWS;
use crate::system::database::Database;
use crate::system::message::{ConflictDetail, LockWait};
use crate::system::step::{RowPredicate, SessionStep};
use crate::{DependencyEdge, DependencyKind};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::number::pluralize;
use shardlab_isolation::{Filter, Key, LockInfo, LockMode, LockTarget, Statement, TransactionId};

/// A lock that a session holds or is waiting for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SessionLockView {
    pub session: Arc<str>,
    /// The locked row, or a description of the locked gap between rows.
    pub target: String,
    pub place: LockPlace,
    /// `shared`, `update` or `exclusive`.
    pub mode: &'static str,
    /// False while the session is still waiting for the lock.
    pub granted: bool,
}

/// The position of a lock among the rows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum LockPlace {
    Row(Arc<str>),
    GapBefore(Arc<str>),
    /// The gap after the last row, or the whole of an empty table.
    LastGap,
}

/// The upper end of the locked gap that an insert of `key` waits for.
fn blocking_gap_end(mut targets: impl Iterator<Item = LockTarget>, key: Key) -> Option<Key> {
    targets.find_map(|target| match target {
        LockTarget::Gap { low, high } if (low..high).contains(&key) => Some(high),
        _ => None,
    })
}

impl Database {
    /// Writes one of the engine's statements in the syntax of steps.
    fn format_statement(&self, statement: Statement) -> String {
        if let Statement::Read(Filter::Range { first, count }) = statement {
            return format!("read {} from {}", pluralize(count, "row"), self.row_name(first));
        }
        let rows = |filter: Filter| match filter {
            Filter::All => RowPredicate::All,
            Filter::ValueEquals(value) => RowPredicate::Value(value),
            Filter::MultipleOf(divisor) => RowPredicate::MultipleOf(divisor),
            Filter::Key(key) => RowPredicate::Named(Vec::from([self.row_name(key)])),
            Filter::Keys(_) | Filter::Range { .. } => {
                // Spell out the covered keys, among the rows that a scenario can declare by name.
                let keys = (0..MAX_NAMED_ROWS as Key).filter(|key| filter.covers_key(*key));
                RowPredicate::Named(keys.map(|key| self.row_name(key)).collect())
            }
        };
        // A `SessionStep::Read` with a wait policy is a read FOR UPDATE.
        let step = match statement {
            Statement::Read(filter) => SessionStep::Read(rows(filter), None),
            Statement::Lock(filter, wait_policy) => {
                SessionStep::Read(rows(filter), Some(wait_policy))
            }
            Statement::Update(filter, assignment) => SessionStep::Write(rows(filter), assignment),
            Statement::Delete(filter) => SessionStep::Remove(rows(filter)),
            Statement::Insert(key, value) => SessionStep::Insert { row: self.row_name(key), value },
        };
        step.text()
    }

    /// The conflict that just aborted a transaction.
    pub(crate) fn describe_conflict(&mut self, id: TransactionId) -> Option<ConflictDetail> {
        let report = self.engine.take_conflict_report(id)?;
        let statement = self.format_statement(report.statement);
        let other_statement = self.format_statement(report.other_statement);
        // The other transaction belongs to a workload client or else to a scripted session.
        let other: Arc<str> = match self.client_ids.get(&report.other_txn) {
            Some(client) => format!("client {}", client + 1).into(),
            None => self.session_name_of(report.other_txn),
        };
        let row = self.row_name(report.key);
        let text =
            format!("its \"{statement}\" conflicts with {other}'s \"{other_statement}\" on {row}");
        let cycle = report
            .deadlock_cycle
            .iter()
            .map(|member| LockWait {
                session: self.session_name_of(member.id),
                row: self.row_name(member.awaited_key),
            })
            .collect();
        Some(ConflictDetail { text: Some(text.into()), cycle })
    }

    pub(crate) fn locks(&self) -> Vec<SessionLockView> {
        let locks = self.engine.list_locks();
        let gap_before = |high: Key| match high {
            Key::MAX => LockPlace::LastGap,
            _ => LockPlace::GapBefore(self.row_name(high)),
        };
        let to_view = |&LockInfo { txn, target, mode, granted }| {
            let place = match target {
                LockTarget::Row(key) => LockPlace::Row(self.row_name(key)),
                LockTarget::Gap { high, .. } => gap_before(high),
                LockTarget::InsertIntention(key) => {
                    let targets = locks.iter().map(|lock| lock.target);
                    blocking_gap_end(targets, key).map_or(LockPlace::LastGap, gap_before)
                }
            };
            let target = match target {
                LockTarget::Row(key) => self.row_name(key).to_string(),
                LockTarget::InsertIntention(key) => format!("the gap for {}", self.row_name(key)),
                LockTarget::Gap { low: Key::MIN, high: Key::MAX } => {
                    String::from("the empty table")
                }
                LockTarget::Gap { low, high: Key::MAX } => {
                    format!("the gap after {}", self.row_name(low))
                }
                LockTarget::Gap { high, .. } => format!("the gap before {}", self.row_name(high)),
            };
            let mode = match mode {
                LockMode::Shared => "shared",
                LockMode::Update => "update",
                LockMode::Exclusive => "exclusive",
            };
            SessionLockView { session: self.session_name_of(txn), target, place, mode, granted }
        };
        locks.iter().map(to_view).collect()
    }
}

/// An edge of the dependency graph that the UI draws.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Dependency {
    pub edge: DependencyEdge,
    /// Whether the edge is part of the evidence for some finding.
    pub in_anomaly: bool,
}

/// The dependency graph of committed transactions, with one edge per ordered pair. Predicate
/// anti-dependencies are not derived here, so they appear only if a finding lists them.
#[must_use]
pub fn dependencies(db: &DatabaseView) -> Vec<Dependency> {
    let mut graph: Vec<Dependency> = Vec::new();
    let mut add = |new: Dependency| {
        let (from, to) = (new.edge.from, new.edge.to);
        let is_known = graph.iter().any(|known| known.edge.from == from && known.edge.to == to);
        if from != to && !is_known {
            graph.push(new);
        }
    };
    // The first edge of each pair is kept, so those of the findings go first.
    for edge in db.findings.iter().flat_map(|finding| &finding.edges) {
        add(Dependency { edge: edge.clone(), in_anomaly: true });
    }
    let has_committed = |txn: &usize| db.transactions[*txn].status == TransactionStatus::Committed;
    for step in &db.steps {
        let Some(txn) = step.transaction.filter(has_committed) else { continue };
        for (positions, kind) in [
            (&step.writes, DependencyKind::WriteWrite),
            (&step.reads, DependencyKind::WriteRead),
            (&step.reads, DependencyKind::ReadWrite),
        ] {
            for position in positions {
                if let Some(edge) = edge_through(db, txn, *position, kind) {
                    add(Dependency { edge, in_anomaly: false });
                }
            }
        }
    }
    graph
}

/// The dependency of the given `kind` that arises because `txn` accessed the version at `position`.
/// A read follows the version's writer, and any access precedes the writer of the next version.
fn edge_through(
    db: &DatabaseView,
    txn: usize,
    position: VersionPosition,
    kind: DependencyKind,
) -> Option<DependencyEdge> {
    let chain = &db.rows[position.row];
    let version = &chain.versions[position.version];
    if version.status != TransactionStatus::Committed {
        return None;
    }
    let (from, to) = if kind == DependencyKind::WriteRead {
        (version.writer?, txn)
    } else {
        let mut newer = chain.versions[position.version + 1..].iter();
        let next_committed = newer.find(|newer| newer.status == TransactionStatus::Committed)?;
        (txn, next_committed.writer?)
    };
    // In an anti-dependency, `from` read the version and `to` overwrote it. Both facts involve the
    // version's writer, whom the edge therefore names as its premise.
    let premise_txn = version.writer.filter(|writer| *writer != from && *writer != to);
    Some(DependencyEdge {
        from: from as u32,
        to: to as u32,
        kind,
        key: chain.name.to_string(),
        value: version.value.map_or_default(|value| value.to_string()),
        premise_txn: premise_txn.map(|writer| writer as u32),
    })
}

/// Explains which version of each row a step read, and why newer ones were invisible. An example is
/// "the initial version; t2's 11 is not committed".
#[must_use]
pub fn explain_reads(db: &DatabaseView, step_index: usize) -> Vec<String> {
    let Some(step) = db.steps.get(step_index) else { return Vec::new() };
    // Times are step indexes. A step that blocked completes during a later step.
    let completed_at =
        step.completed_during_step.unwrap_or(step_index as u32).max(step_index as u32);
    let is_resolved = |version: &RowVersionView| {
        version.resolved_at_step.is_some_and(|resolved_at| resolved_at <= completed_at)
    };
    let is_committed = |version: &RowVersionView| {
        is_resolved(version) && version.status == TransactionStatus::Committed
    };
    let writer = |version: &RowVersionView| {
        version.writer.map_or("", |writer_txn| &*db.transactions[writer_txn].name)
    };
    let explain_read = |position: &VersionPosition| {
        let chain = &db.rows[position.row];
        let visible = &chain.versions[position.version];
        let origin = match visible.writer {
            None => String::from("the initial version"),
            writer_txn if writer_txn == step.transaction => String::from("its own write"),
            _ if is_committed(visible) => format!("{}'s version", writer(visible)),
            _ => format!("{}'s uncommitted version", writer(visible)),
        };
        // Of the newer versions that existed by then, mention the latest committed one, or else the
        // latest whose writer was still open.
        let newer = || {
            let newest_first = chain.versions[position.version + 1..].iter().rev();
            newest_first.filter(|version| version.written_at_step <= completed_at)
        };
        let skipped = newer()
            .find(|version| is_committed(version))
            .or_else(|| newer().find(|version| !is_resolved(version)));
        let reason = match skipped {
            // A transaction always reads its own write, so that needs no further reason.
            Some(version) if version.writer.is_some() && visible.writer != step.transaction => {
                let cause = if !is_resolved(version) {
                    "is not committed"
                } else if version.resolved_at_step > Some(step_index as u32) {
                    "was committed while the read was blocked"
                } else {
                    "is newer than its snapshot"
                };
                let value_text =
                    version.value.map_or_else(|| String::from("delete"), |value| value.to_string());
                format!("; {}'s {value_text} {cause}", writer(version))
            }
            _ => String::new(),
        };
        match step.reads.len() {
            1 => format!("{origin}{reason}"),
            _ => format!("{}: {origin}{reason}", chain.name),
        }
    };
    step.reads.iter().map(explain_read).collect()
}

/// One end of a dependency: a step, and the value that it read or wrote.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Witness {
    /// Index into `DatabaseView::steps`.
    pub step: usize,
    /// `None` for an absent row.
    pub value: Option<i64>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum AccessKind {
    Read,
    Write,
}

/// A step's read or write of one row.
#[derive(Clone, Copy)]
struct RowAccess {
    step: usize,
    /// The index of the version in the row's chain. `None` means that the row was absent, and sorts
    /// before every version.
    version: Option<usize>,
}

/// The reads or the writes of `row` by `txn`, in order.
fn row_accesses(
    db: &DatabaseView,
    row: usize,
    txn: u32,
    kind: AccessKind,
) -> impl DoubleEndedIterator<Item = RowAccess> {
    let version_of_row = move |positions: &[VersionPosition]| {
        positions.iter().find(|position| position.row == row).map(|position| position.version)
    };
    let to_access = move |(index, step): (usize, &SessionStepView)| {
        if step.transaction != Some(txn as usize) {
            return None;
        }
        if kind == AccessKind::Write {
            // A commit lists buffered writes again; the witness is the statement that made them.
            if step.step == SessionStep::Commit {
                return None;
            }
            let version = version_of_row(&step.writes)?;
            return Some(RowAccess { step: index, version: Some(version) });
        }
        let covers_row = predicate_of(&step.step)?.covers(&db.rows[row].name);
        covers_row.then(|| RowAccess { step: index, version: version_of_row(&step.examined) })
    };
    db.steps.iter().enumerate().filter_map(to_access)
}

/// The steps behind a dependency edge: source, then target.
#[must_use]
pub fn witnesses(db: &DatabaseView, edge: &DependencyEdge) -> Option<[Witness; 2]> {
    if edge.kind == DependencyKind::Order {
        // Session or real-time order involves no row access.
        return None;
    }
    let row = db.rows.iter().position(|row| *row.name == edge.key)?;
    let (source_kind, target_kind) = match edge.kind {
        DependencyKind::WriteWrite => (AccessKind::Write, AccessKind::Write),
        DependencyKind::WriteRead => (AccessKind::Write, AccessKind::Read),
        // The remaining kinds are anti-dependencies, in which the target overwrites what was read.
        _ => (AccessKind::Read, AccessKind::Write),
    };
    let to_witness = |access: RowAccess| Witness {
        step: access.step,
        value: access.version.and_then(|index| db.rows[row].versions[index].value),
    };
    // Take the source's last access that the target follows, either by writing a later version or
    // by reading that version or a later one.
    for source in row_accesses(db, row, edge.from, source_kind).rev() {
        let follows = |target: &RowAccess| {
            if target_kind == AccessKind::Write {
                source.version < target.version
            } else {
                source.version <= target.version
            }
        };
        if let Some(target) = row_accesses(db, row, edge.to, target_kind).find(follows) {
            return Some([to_witness(source), to_witness(target)]);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_insert_waits_in_the_gap_of_its_blocker() {
        let gaps = [LockTarget::Gap { low: 0, high: 1 }, LockTarget::Gap { low: 1, high: 3 }];
        assert_eq!(blocking_gap_end(gaps.into_iter(), 2), Some(3));
    }
}
