//! Explanations for the UI: abort causes, locks, version visibility and dependency edges.

use super::database::Database;
use super::fact::{DatabaseView, RowVersionView, SessionStepView};
use super::history::TransactionStatus;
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
        if let Statement::Read(Filter::Range(first, count)) = statement {
            return format!("read {} from {}", pluralize(count, "row"), self.row_name(first));
        }
        let rows = |filter: Filter| match filter {
            Filter::All => RowPredicate::All,
            Filter::Value(value) => RowPredicate::Value(value),
            Filter::Multiple(of) => RowPredicate::MultipleOf(of),
            Filter::Key(key) => RowPredicate::Named(Vec::from([self.row_name(key)])),
            Filter::Keys(_) | Filter::Range(..) => {
                let keys = (0..MAX_NAMED_ROWS as Key).filter(|key| filter.covers_key(*key));
                RowPredicate::Named(keys.map(|key| self.row_name(key)).collect())
            }
        };
        let step = match statement {
            Statement::Read(filter) => SessionStep::Read(rows(filter), None),
            Statement::Lock(filter, wait_policy) => {
                SessionStep::Read(rows(filter), Some(wait_policy))
            }
            Statement::Update(filter, change) => SessionStep::Write(rows(filter), change),
            Statement::Delete(filter) => SessionStep::Remove(rows(filter)),
            Statement::Insert(key, value) => SessionStep::Insert(self.row_name(key), value),
        };
        step.text()
    }

    /// The conflict that just aborted a transaction.
    pub(super) fn describe_conflict(&mut self, id: TransactionId) -> Option<ConflictDetail> {
        let report = self.engine.take_conflict_report(id)?;
        let (own, theirs) = (
            self.format_statement(report.statement),
            self.format_statement(report.other_statement),
        );
        let client =
            self.client_ids.get(&report.other).map(|it| format!("client {}", it + 1).into());
        let (other, row) =
            (client.unwrap_or_else(|| self.owner_name(report.other)), self.row_name(report.key));
        let text = Some(format!("its \"{own}\" conflicts with {other}'s \"{theirs}\" on {row}").into());
        let cycle = report
            .cycle
            .iter()
            .map(|(id, key)| (self.owner_name(*id), self.row_name(*key)))
            .collect();
        Some(ConflictDetail { text, cycle })
    }

    pub(super) fn locks(&self) -> Vec<SessionLockView> {
        let to_view = |LockInfo { txn: by, target: on, mode, granted }| {
            let on = match on {
                LockTarget::Row(key) => self.row_name(key).to_string(),
                LockTarget::InsertIntention(key) => format!("the gap for {}", self.row_name(key)),
                LockTarget::Gap(Key::MIN, Key::MAX) => String::from("the empty table"),
                LockTarget::Gap(low, Key::MAX) => format!("the gap after {}", self.row_name(low)),
                LockTarget::Gap(_, high) => format!("the gap before {}", self.row_name(high)),
            };
            let mode = match mode {
                LockMode::Shared => "shared",
                LockMode::Update => "update",
                LockMode::Exclusive => "exclusive",
            };
            SessionLockView { session: self.owner_name(by), target: on, mode, granted }
        };
        self.engine.list_locks().into_iter().map(to_view).collect()
    }
}

/// The dependency graph of committed transactions: one edge per ordered pair, and whether it is
/// part of an anomaly. Predicate anti-dependencies appear only in anomalies.
#[must_use]
pub fn dependencies(db: &DatabaseView) -> Vec<(DependencyEdge, bool)> {
    let mut edges: Vec<(DependencyEdge, bool)> = Vec::new();
    let mut add = |link: DependencyEdge, in_anomaly| {
        if link.from != link.to
            && edges.iter().all(|(it, _)| (it.from, it.to) != (link.from, link.to))
        {
            edges.push((link, in_anomaly));
        }
    };
    for link in db.findings.iter().flat_map(|it| &it.links) {
        add(link.clone(), true);
    }
    for step in &db.steps {
        let txn = step
            .transaction
            .filter(|it| db.transactions[*it].status == TransactionStatus::Committed);
        for (positions, kind) in [
            (&step.writes, DependencyKind::WriteWrite),
            (&step.read, DependencyKind::WriteRead),
            (&step.read, DependencyKind::ReadWrite),
        ] {
            for (row, at) in positions {
                let (chain, version) = (&db.rows[*row], &db.rows[*row].versions[*at]);
                let next = chain.versions[at + 1..]
                    .iter()
                    .find(|it| it.status == TransactionStatus::Committed);
                let endpoints = if kind == DependencyKind::WriteRead {
                    version.writer.zip(txn)
                } else {
                    txn.zip(next.and_then(|it| it.writer))
                };
                if let Some((from, to)) =
                    endpoints.filter(|_| version.status == TransactionStatus::Committed)
                {
                    let source =
                        version.writer.filter(|by| ![from, to].contains(by)).map(|by| by as u32);
                    let value = version.value.map(|it| it.to_string()).unwrap_or_default();
                    add(
                        DependencyEdge {
                            from: from as u32,
                            to: to as u32,
                            kind,
                            key: chain.name.to_string(),
                            value,
                            source,
                        },
                        false,
                    );
                }
            }
        }
    }
    edges
}

/// Explains which version of each row a step read, and why newer ones were invisible.
#[must_use]
pub fn explain_reads(db: &DatabaseView, index: usize) -> Vec<String> {
    let Some(step) = db.steps.get(index) else { return Vec::new() };
    let now = step.until.unwrap_or(index as u32).max(index as u32);
    let is_settled = |it: &RowVersionView| it.resolved_at.is_some_and(|settled| settled <= now);
    let is_committed =
        |it: &RowVersionView| is_settled(it) && it.status == TransactionStatus::Committed;
    let writer = |it: &RowVersionView| it.writer.map_or("", |by| &*db.transactions[by].name);
    let source = |(row, at): &(usize, usize)| {
        let chain = &db.rows[*row];
        let visible = &chain.versions[*at];
        let origin = match visible.writer {
            None => String::from("the initial version"),
            by if by == step.transaction => String::from("its own write"),
            _ if is_committed(visible) => format!("{}'s version", writer(visible)),
            _ => format!("{}'s uncommitted version", writer(visible)),
        };
        let newer = || chain.versions[at + 1..].iter().rev().filter(|it| it.from <= now);
        let skipped = newer().find(|it| is_committed(it)).map(|it| {
            match it.resolved_at.is_some_and(|settled| settled > index as u32) {
                true => (it, "was committed while the read was blocked"),
                false => (it, "is newer than its snapshot"),
            }
        });
        let skipped =
            skipped.or_else(|| Some((newer().find(|it| !is_settled(it))?, "is not committed")));
        let reason =
            skipped.filter(|(it, _)| it.writer.is_some() && visible.writer != step.transaction);
        let reason = reason.map_or_else(String::new, |(it, reason)| {
            let what = it.value.map_or_else(|| String::from("delete"), |value| value.to_string());
            format!("; {}'s {what} {reason}", writer(it))
        });
        match step.read.len() {
            1 => format!("{origin}{reason}"),
            _ => format!("{}: {origin}{reason}", chain.name),
        }
    };
    step.read.iter().map(source).collect()
}

/// One end of a dependency: a step index and the value read or written (`None` for an absent row).
pub type Witness = (usize, Option<i64>);

/// The steps behind a dependency edge: source, then target.
#[must_use]
pub fn witnesses(db: &DatabaseView, link: &DependencyEdge) -> Option<[Witness; 2]> {
    let row = db.rows.iter().position(|row| *row.name == link.key)?;
    let chain = &db.rows[row];
    let version = |positions: &[(usize, usize)]| {
        positions.iter().find(|(row_index, _)| *row_index == row).map(|(_, index)| *index)
    };
    // `None` if the step did not access the row; `Some(None)` if it found the row absent.
    let touched = |step: &SessionStepView, writes: bool| {
        if writes {
            return version(&step.writes).filter(|_| step.step != SessionStep::Commit).map(Some);
        }
        let rows = predicate_of(&step.step)?;
        (!matches!(rows, RowPredicate::Named(names) if !names.contains(&chain.name)))
            .then(|| version(&step.examined))
    };
    let endpoints = |of: u32, writes: bool| {
        let steps =
            db.steps.iter().enumerate().filter(move |(_, it)| it.transaction == Some(of as usize));
        steps.filter_map(move |(at, step)| Some((at, touched(step, writes)?)))
    };
    let (first_writes, second_writes) = match link.kind {
        DependencyKind::WriteWrite => (true, true),
        DependencyKind::WriteRead => (true, false),
        DependencyKind::ReadWrite | DependencyKind::PredicateReadWrite => (false, true),
        DependencyKind::Order => return None,
    };
    let both = endpoints(link.from, first_writes).rev().find_map(|first| {
        let follows = |at: Option<usize>| if second_writes { first.1 < at } else { first.1 <= at };
        Some([first, endpoints(link.to, second_writes).find(|(_, at)| follows(*at))?])
    })?;
    Some(both.map(|(step, at)| (step, at.and_then(|at| chain.versions[at].value))))
}
