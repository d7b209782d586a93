//! Decides whether a write also counts as a read of the value that it replaced.
//!
//! The engine logs every write as a read of the previous version. If the isolation checkers took
//! all of these reads at face value, they would report lost updates that no session could observe.
//! This module therefore tells them which statements *use* the values that they examined. Two kinds
//! do not:
//!
//! - A *blind* write, which assigns a constant or deletes. The session receives only a row count,
//!   which shows that the row matched and nothing more.
//! - An increment that is rolled back to a savepoint. For example, T1 runs `write x = x + 1` and
//!   rolls it back, T2 commits a new value of x, and T1 then writes x again. No update is lost,
//!   because T1 would have seen the same results had it run after T2.
//!
//! An undone increment does use the old value if the transaction inspects its result before the
//! rollback, with a read or with a condition on values, since that result reveals the old value.
//! The same holds for further increments of that result, but not for a constant that replaces it.
//!
//! The rule is implemented twice, because the two checkers have different inputs:
//! `step_uses_values` for the `History` of scripted sessions, and `read_uses_values` for the
//! engine's access log.

use super::exact_check::{LoggedRead, WorkloadTxn};
use super::history::{History, StepRecord};
use crate::system::step::{RowPredicate, SessionStep};
use alloc::vec::Vec;
use shardlab_isolation::{Assignment, Filter, Statement, VersionId, VersionRef};

/// Whether the results or writes of `txn` depend on the values that its `step` examined.
pub(crate) fn step_uses_values(history: &History, txn: u32, step: &StepRecord) -> bool {
    if matches!(
        step.outcome.step,
        SessionStep::Write(_, Assignment::To(_)) | SessionStep::Remove(_)
    ) {
        return false;
    }
    let is_undone = |id: VersionId| {
        let index = history.version_index(txn, id);
        index.is_some_and(|index| history.versions[index].rollback_step.is_some())
    };
    if !step.writes.last().is_some_and(|written| is_undone(written.version)) {
        return true;
    }
    let inspects_values = |other: &StepRecord| match &other.outcome.step {
        SessionStep::Write(rows, _) | SessionStep::Remove(rows) => {
            matches!(rows, RowPredicate::Value(_) | RowPredicate::MultipleOf(_))
        }
        other_step => matches!(other_step, SessionStep::Read(..)),
    };
    let is_increment =
        |other: &StepRecord| matches!(other.outcome.step, SessionStep::Write(_, Assignment::By(_)));
    if !is_increment(step) {
        return false;
    }
    // The versions whose values were computed from those that the undone increment examined.
    let mut derived: Vec<VersionId> = step.writes.iter().map(|written| written.version).collect();
    for other in history.steps.iter().filter(|other| other.transaction == Some(txn)) {
        for examined in other.outcome.examined.iter().flatten() {
            if !derived.contains(&examined.id) {
                continue;
            }
            if inspects_values(other) {
                return true;
            }
            if is_increment(other) {
                let result = other.writes.iter().rfind(|written| *written.row == *examined.row);
                derived.extend(result.map(|written| written.version));
            }
        }
    }
    false
}

/// Like `step_uses_values`, for a database with workload clients.
pub(crate) fn read_uses_values(txn: &WorkloadTxn, read: LoggedRead<'_>) -> bool {
    if matches!(read.statement, Statement::Update(_, Assignment::To(_)) | Statement::Delete(_)) {
        return false;
    }
    let is_query =
        |read: &LoggedRead<'_>| matches!(read.statement, Statement::Read(_) | Statement::Lock(..));
    if is_query(&read) || !read.writes().last().is_some_and(|write| txn.rolled_back(write.version))
    {
        return true;
    }
    let inspects_values = |other: &LoggedRead<'_>| {
        is_query(other) || matches!(other.filter, Filter::ValueEquals(_) | Filter::MultipleOf(_))
    };
    let is_increment =
        |other: &LoggedRead<'_>| matches!(other.statement, Statement::Update(_, Assignment::By(_)));
    if !is_increment(&read) {
        return false;
    }
    let mut derived: Vec<VersionId> =
        read.visible.iter().filter_map(|seen| read.last_write_to(seen.key)).collect();
    for other in txn.reads() {
        for VersionRef { key, version } in other.visible {
            if !derived.contains(version) {
                continue;
            }
            if inspects_values(&other) {
                return true;
            }
            if is_increment(&other) {
                derived.extend(other.last_write_to(*key));
            }
        }
    }
    false
}
