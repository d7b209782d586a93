//! Explanations for the UI: abort causes, locks, version visibility and dependency edges.
//!
//! A step is one statement of a scripted session. Its `reads`, `writes` and `examined` list
//! versions as (row index, version index); `examined` includes those that failed the predicate.
//! A `chain` is a row's versions, oldest first. A version is *resolved* once it is committed or
//! rolled back. The database's `findings` are the anomalies that the checker found. Initial
//! versions have no `writer`.

use super::database::Database;
use super::history::TransactionStatus;
use super::inspect::{DatabaseView, RowVersionView, SessionStepView};
use super::message::ConflictDetail;
use super::spec::MAX_NAMED_ROWS;
use super::step::{RowPredicate, SessionStep};
use super::verdict::predicate_of;
use super::{DependencyEdge, DependencyKind};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::number::pluralize;
use shardlab_isolation::{Filter, Key, LockInfo, LockMode, LockTarget, Statement, TransactionId};

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SessionLockView {
    pub session: Arc<str>,
    /// A row, or a gap.
    pub target: String,
    /// `shared`, `update` or `exclusive`.
    pub mode: &'static str,
    pub granted: bool,
}

impl Database {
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
    pub(super) fn describe_conflict(&mut self, id: TransactionId) -> Option<ConflictDetail> {
        let report = self.engine.take_conflict_report(id)?;
        let (statement, other_statement) = (
            self.format_statement(report.statement),
            self.format_statement(report.other_statement),
        );
        // The other transaction belongs to a workload client or else to a scripted session.
        let client =
            self.client_ids.get(&report.other_txn).map(|it| format!("client {}", it + 1).into());
        let (other, row) = (
            client.unwrap_or_else(|| self.session_name_of(report.other_txn)),
            self.row_name(report.key),
        );
        let text = Some(
            format!("its \"{statement}\" conflicts with {other}'s \"{other_statement}\" on {row}")
                .into(),
        );
        let cycle = report
            .deadlock_cycle
            .iter()
            .map(|(id, key)| (self.session_name_of(*id), self.row_name(*key)))
            .collect();
        Some(ConflictDetail { text, cycle })
    }

    pub(super) fn locks(&self) -> Vec<SessionLockView> {
        let to_view = |LockInfo { txn, target, mode, granted }| {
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
            SessionLockView { session: self.session_name_of(txn), target, mode, granted }
        };
        self.engine.list_locks().into_iter().map(to_view).collect()
    }
}

/// The dependency graph of committed transactions: one edge per ordered pair, and whether it is
/// part of an anomaly. Predicate anti-dependencies are not derived here, so they appear only if a
/// finding lists them.
#[must_use]
pub fn dependencies(db: &DatabaseView) -> Vec<(DependencyEdge, bool)> {
    let mut edges: Vec<(DependencyEdge, bool)> = Vec::new();
    let mut add_edge = |edge: DependencyEdge, in_anomaly| {
        if edge.from != edge.to
            && edges.iter().all(|(it, _)| (it.from, it.to) != (edge.from, edge.to))
        {
            edges.push((edge, in_anomaly));
        }
    };
    for edge in db.findings.iter().flat_map(|it| &it.edges) {
        add_edge(edge.clone(), /* in_anomaly */ true);
    }
    for step in &db.steps {
        let txn = step
            .transaction
            .filter(|it| db.transactions[*it].status == TransactionStatus::Committed);
        for (positions, kind) in [
            (&step.writes, DependencyKind::WriteWrite),
            (&step.reads, DependencyKind::WriteRead),
            (&step.reads, DependencyKind::ReadWrite),
        ] {
            for (row, version_index) in positions {
                let (chain, version) = (&db.rows[*row], &db.rows[*row].versions[*version_index]);
                let next_committed = chain.versions[version_index + 1..]
                    .iter()
                    .find(|it| it.status == TransactionStatus::Committed);
                let endpoints = if kind == DependencyKind::WriteRead {
                    version.writer.zip(txn)
                } else {
                    txn.zip(next_committed.and_then(|it| it.writer))
                };
                if let Some((from, to)) =
                    endpoints.filter(|_| version.status == TransactionStatus::Committed)
                {
                    // In an anti-dependency, `from` read `version` and `to` overwrote it.
                    // `premise_txn` is the writer of `version`, unless that is `from` or `to`.
                    let premise_txn = version
                        .writer
                        .filter(|writer_txn| ![from, to].contains(writer_txn))
                        .map(|writer_txn| writer_txn as u32);
                    let value = version.value.map(|it| it.to_string()).unwrap_or_default();
                    add_edge(
                        DependencyEdge {
                            from: from as u32,
                            to: to as u32,
                            kind,
                            key: chain.name.to_string(),
                            value,
                            premise_txn,
                        },
                        /* in_anomaly */ false,
                    );
                }
            }
        }
    }
    edges
}

/// Explains which version of each row a step read, and why newer ones were invisible.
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
    let explain_read = |(row, version_index): &(usize, usize)| {
        let chain = &db.rows[*row];
        let visible = &chain.versions[*version_index];
        let origin = match visible.writer {
            None => String::from("the initial version"),
            writer_txn if writer_txn == step.transaction => String::from("its own write"),
            _ if is_committed(visible) => format!("{}'s version", writer(visible)),
            _ => format!("{}'s uncommitted version", writer(visible)),
        };
        let newer = || {
            chain.versions[version_index + 1..]
                .iter()
                .rev()
                .filter(|it| it.written_at_step <= completed_at)
        };
        let skipped = newer().find(|version| is_committed(version)).map(|version| {
            match version
                .resolved_at_step
                .is_some_and(|resolved_at| resolved_at > step_index as u32)
            {
                true => (version, "was committed while the read was blocked"),
                false => (version, "is newer than its snapshot"),
            }
        });
        let skipped =
            skipped.or_else(|| Some((newer().find(|it| !is_resolved(it))?, "is not committed")));
        let skipped_foreign_version =
            skipped.filter(|(it, _)| it.writer.is_some() && visible.writer != step.transaction);
        let reason = skipped_foreign_version.map_or_else(String::new, |(version, reason)| {
            let value_text =
                version.value.map_or_else(|| String::from("delete"), |value| value.to_string());
            format!("; {}'s {value_text} {reason}", writer(version))
        });
        match step.reads.len() {
            1 => format!("{origin}{reason}"),
            _ => format!("{}: {origin}{reason}", chain.name),
        }
    };
    step.reads.iter().map(explain_read).collect()
}

/// One end of a dependency: a step index and the value read or written (`None` for an absent row).
pub type Witness = (usize, Option<i64>);

/// The steps behind a dependency edge: source, then target.
#[must_use]
pub fn witnesses(db: &DatabaseView, edge: &DependencyEdge) -> Option<[Witness; 2]> {
    let row = db.rows.iter().position(|row| *row.name == edge.key)?;
    let chain = &db.rows[row];
    let version_of_row = |positions: &[(usize, usize)]| {
        positions.iter().find(|(row_index, _)| *row_index == row).map(|(_, index)| *index)
    };
    // `None` if the step did not access the row; `Some(None)` if it found the row absent.
    let accessed_version = |step: &SessionStepView, is_write: bool| {
        if is_write {
            // A commit lists buffered writes again; the witness is the statement that made them.
            return version_of_row(&step.writes)
                .filter(|_| step.step != SessionStep::Commit)
                .map(Some);
        }
        let rows = predicate_of(&step.step)?;
        // A predicate examines every row, unless it names rows and omits this one.
        (!matches!(rows, RowPredicate::Named(names) if !names.contains(&chain.name)))
            .then(|| version_of_row(&step.examined))
    };
    let accesses_of = |txn: u32, is_write: bool| {
        let steps =
            db.steps.iter().enumerate().filter(move |(_, it)| it.transaction == Some(txn as usize));
        steps.filter_map(move |(step_index, step)| {
            Some((step_index, accessed_version(step, is_write)?))
        })
    };
    let (source_is_write, target_is_write) = match edge.kind {
        DependencyKind::WriteWrite => (true, true),
        DependencyKind::WriteRead => (true, false),
        DependencyKind::ReadWrite | DependencyKind::PredicateReadWrite => (false, true),
        // Session or real-time order involves no row access.
        DependencyKind::Order => return None,
    };
    // Take the source's last access that the target follows: by writing a later version, or by
    // reading that version or a later one. An absent row (`None`) sorts before every version.
    let witness_pair = accesses_of(edge.from, source_is_write).rev().find_map(|first| {
        let (_, first_version) = first;
        let follows = |version: Option<usize>| {
            if target_is_write { first_version < version } else { first_version <= version }
        };
        Some([
            first,
            accesses_of(edge.to, target_is_write)
                .find(|(_, version_index)| follows(*version_index))?,
        ])
    })?;
    Some(witness_pair.map(|(step, version_index)| {
        (step, version_index.and_then(|version_index| chain.versions[version_index].value))
    }))
}
