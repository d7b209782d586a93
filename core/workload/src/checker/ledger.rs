//! Compares audited totals with the outcomes that clients saw.
//!
//! An audit must include every transaction acknowledged before it began. It may include any other
//! that asked to commit before it ended, unless that transaction is known to have failed. Each
//! total must therefore lie in a range. For example, after an acknowledged deposit of 5 and a
//! deposit of 3 whose commit timed out, the total must have grown by at least 5 and at most 8.

use crate::{Effects, Outcome};
use alloc::collections::BTreeMap;
use alloc::{format, rc::Rc, string::String};

/// For each total, the sums of its increases and of its decreases.
#[derive(Clone, Debug, Default)]
struct Changes(BTreeMap<&'static str, (i64, i64)>);

impl Changes {
    fn add(&mut self, effects: &Effects, sign: i64) {
        for &(name, delta) in &effects.deltas {
            let (increase, decrease) = self.0.entry(name).or_default();
            *(if delta > 0 { increase } else { decrease }) += sign * delta.abs();
        }
    }

    fn get(&self, name: &str) -> (i64, i64) {
        self.0.get(name).copied().unwrap_or_default()
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Ledger {
    committing: BTreeMap<u64, Rc<Effects>>,
    /// Changes that are acknowledged, unknown or in flight.
    possible: Changes,
    acknowledged: Changes,
    /// The changes that were acknowledged before the latest audit began.
    required: Changes,
}

impl Ledger {
    pub(super) fn on_committing(&mut self, txn: u64, effects: &Rc<Effects>) {
        self.possible.add(effects, 1);
        self.committing.insert(txn, effects.clone());
    }

    pub(super) fn on_ended(&mut self, txn: u64, outcome: &Outcome) {
        let Some(effects) = self.committing.remove(&txn) else { return };
        match outcome {
            Outcome::Committed => self.acknowledged.add(&effects, 1),
            Outcome::Unknown(_) => {}
            _ => self.possible.add(&effects, -1),
        }
    }

    pub(super) fn on_audit_started(&mut self) {
        self.required = self.acknowledged.clone();
    }

    /// Describes the first of an audit's totals that no choice of unknown outcomes explains.
    pub(super) fn check(&self, totals: &[(&'static str, i64)]) -> Result<(), String> {
        totals.iter().try_for_each(|(name, found)| self.check_total(name, *found))
    }

    fn check_total(&self, name: &str, found: i64) -> Result<(), String> {
        let (min_increase, min_decrease) = self.required.get(name);
        let (max_increase, max_decrease) = self.possible.get(name);
        let (low, high) = (min_increase - max_decrease, max_increase - min_decrease);
        if (low..=high).contains(&found) {
            return Ok(());
        }
        let expected = if low == high { format!("{low}") } else { format!("{low} to {high}") };
        Err(format!("an audit found {name} = {found}, but the clients' results imply {expected}"))
    }
}
