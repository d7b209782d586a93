//! Finds the lock waits of a history, so that each can be drawn as an arrow.
//!
//! The history names the session for which a statement waited, but a reader wants to know which
//! statement is in the way. That statement is found by searching the holder's transaction for its
//! first use of a row that the waiter needs.
//!
//! For example, Ann writes x in step 1 and Bob writes y in step 2. If Ann then writes y and Bob
//! writes x, the arrows lead from step 3 to step 2 and from step 4 to step 1. Each session waits
//! for the other, which is a deadlock.

use shardlab_lab_transactions::system::step::{RowPredicate, SessionStep};
use shardlab_lab_transactions::view::inspect::{DatabaseView, SessionStepView, VersionPosition};

/// A statement's wait for another session's lock, past or present.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Wait {
    /// The indexes of the waiting step and of the step that took the lock.
    pub(super) ends: [usize; 2],
    pub(super) state: WaitState,
}

/// What has become of a wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WaitState {
    /// The statement is still blocked.
    Blocked,
    /// The holder has released the lock.
    Finished,
    /// The wait was part of a cycle, which the database broke by aborting a transaction.
    Deadlocked,
}

/// The waits of the `shown` steps.
pub(super) fn waits(db: &DatabaseView, shown: &[usize]) -> Vec<Wait> {
    let wait = |waiter: usize| {
        let holder = holder(db, &db.steps[waiter])?;
        let ends = [waiter, locking_step(db, waiter, holder)?];
        Some(Wait { ends, state: state(db, waiter, shown) })
    };
    shown.iter().copied().filter_map(wait).collect()
}

fn state(db: &DatabaseView, waiter: usize, shown: &[usize]) -> WaitState {
    if shown.iter().any(|victim| is_in_cycle(db, waiter, &db.steps[*victim])) {
        WaitState::Deadlocked
    } else if db.steps[waiter].completed_during_step.is_none() {
        WaitState::Blocked
    } else {
        WaitState::Finished
    }
}

/// The session for which `step` waited. The request that closes a cycle fails without being
/// blocked, so only the cycle names its holder.
fn holder(db: &DatabaseView, step: &SessionStepView) -> Option<usize> {
    let cycle = &step.conflict.cycle;
    let position = cycle.iter().position(|wait| wait.session == db.sessions[step.session]);
    let next_in_cycle = position.map(|position| &cycle[(position + 1) % cycle.len()].session);
    let name = next_in_cycle.or(step.blocked_by.first())?;
    db.sessions.iter().position(|session| session == name)
}

/// Whether the step `waiter` was part of a deadlock that made the step `victim` fail.
fn is_in_cycle(db: &DatabaseView, waiter: usize, victim: &SessionStepView) -> bool {
    let step = &db.steps[waiter];
    let Some(broken_at) = victim.completed_during_step else { return false };
    victim.conflict.cycle.iter().any(|wait| wait.session == db.sessions[step.session])
        && waiter <= broken_at as usize
        && step.completed_during_step.is_none_or(|completed| completed >= broken_at)
}

/// The step at which the session `holder` locked a row that the step `waiter` needs. The history
/// does not record locks, so this is its first write or locking read of such a row, or else its
/// first plain read. `None` if it has touched no such row.
fn locking_step(db: &DatabaseView, waiter: usize, holder: usize) -> Option<usize> {
    let earlier = &db.steps[..waiter];
    let transaction = earlier.iter().rfind(|step| step.session == holder)?.transaction;
    let is_needed = |version: &VersionPosition| match &db.steps[waiter].step {
        SessionStep::Read(RowPredicate::Named(names), _)
        | SessionStep::Write(RowPredicate::Named(names), _)
        | SessionStep::Remove(RowPredicate::Named(names)) => {
            names.contains(&db.rows[version.row].name)
        }
        _ => true,
    };
    let candidates = earlier.iter().enumerate().filter(|(_, step)| {
        step.transaction == transaction && step.reads.iter().chain(&step.writes).any(is_needed)
    });
    let is_plain_read = |step: &SessionStepView| matches!(step.step, SessionStep::Read(_, None));
    candidates.min_by_key(|(_, step)| is_plain_read(step)).map(|(index, _)| index)
}
