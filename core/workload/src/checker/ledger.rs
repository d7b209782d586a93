//! Compares audited totals with the outcomes that clients saw.
//!
//! An audit must include every transaction acknowledged before it began. It may include any other
//! that asked to commit before it ended, unless that transaction is known to have failed. Each
//! total must therefore lie in a range. For example, after an acknowledged deposit of 5 and a
//! deposit of 3 whose commit timed out, the total must have grown by at least 5 and at most 8.

use crate::{Effects, Outcome, Total};
use alloc::collections::BTreeMap;
use alloc::{format, rc::Rc, string::String};

/// The sums of one total's increases and of its decreases. They are kept apart because uncertain
/// transactions may take effect in any combination.
#[derive(Clone, Copy, Debug, Default)]
struct Sums {
    increase: i64,
    decrease: i64,
}

/// The changes that a set of transactions makes to each total.
#[derive(Clone, Debug, Default)]
struct Changes {
    by_total: BTreeMap<&'static str, Sums>,
}

impl Changes {
    fn add(&mut self, effects: &Effects) {
        self.adjust(effects, /* sign */ 1);
    }

    fn remove(&mut self, effects: &Effects) {
        self.adjust(effects, /* sign */ -1);
    }

    fn adjust(&mut self, effects: &Effects, sign: i64) {
        for &Total { name, amount: delta } in &effects.deltas {
            let sums = self.by_total.entry(name).or_default();
            let sum = if delta > 0 { &mut sums.increase } else { &mut sums.decrease };
            *sum += sign * delta.abs();
        }
    }

    fn get(&self, name: &str) -> Sums {
        self.by_total.get(name).copied().unwrap_or_default()
    }
}

/// The changes to the totals that have certainly happened, and those that may have.
#[derive(Clone, Debug, Default)]
pub(super) struct Ledger {
    /// The attempts that have asked to commit and await the answer.
    committing: BTreeMap<u64, Rc<Effects>>,
    /// The latest attempt of each client.
    latest_attempts: BTreeMap<u32, u64>,
    /// Changes that are acknowledged, unknown or in flight.
    possible: Changes,
    acknowledged: Changes,
    /// The changes that were acknowledged before the latest audit began.
    required: Changes,
}

impl Ledger {
    /// The client's previous attempt is still open only after a crash. Its changes remain possible.
    pub(super) fn on_began(&mut self, client: u32, txn: u64) {
        if let Some(previous) = self.latest_attempts.insert(client, txn) {
            self.committing.remove(&previous);
        }
    }

    pub(super) fn on_committing(&mut self, txn: u64, effects: &Rc<Effects>) {
        self.possible.add(effects);
        self.committing.insert(txn, effects.clone());
    }

    pub(super) fn on_ended(&mut self, txn: u64, outcome: &Outcome) {
        let Some(effects) = self.committing.remove(&txn) else { return };
        match outcome {
            Outcome::Committed => self.acknowledged.add(&effects),
            Outcome::Unknown(_) => {}
            _ => self.possible.remove(&effects),
        }
    }

    pub(super) fn on_audit_started(&mut self) {
        self.required = self.acknowledged.clone();
    }

    /// Describes the first of an audit's totals that no choice of unknown outcomes explains.
    pub(super) fn check(&self, totals: &[Total]) -> Result<(), String> {
        totals.iter().try_for_each(|total| self.check_total(total.name, total.amount))
    }

    fn check_total(&self, name: &str, found: i64) -> Result<(), String> {
        let (required, possible) = (self.required.get(name), self.possible.get(name));
        // The total is lowest if every uncertain decrease has happened and no uncertain increase.
        let low = required.increase - possible.decrease;
        let high = possible.increase - required.decrease;
        if (low..=high).contains(&found) {
            return Ok(());
        }
        let expected = if low == high { format!("{low}") } else { format!("{low} to {high}") };
        Err(format!("an audit found {name} = {found}, but the clients' results imply {expected}"))
    }
}
