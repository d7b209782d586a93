//! The judge of audits. It knows no timestamps: only what clients were told, and in which order.
//!
//! An audit is fractured if its sum is not the bank's, or if it and the one before it each saw a change that the other one missed.
//! It is stale if a shard shows fewer changes than clients knew of when it began.

use super::auditors::Audit;
use super::law::First;
use super::message::{End, Note, What};
use super::setting::Setting;
use super::tell::audit_name;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;

/// What is watched of audits. Shards are known by their places.
#[derive(Clone, Debug, Default)]
pub(super) struct Judge {
    /// How many commits on each shard clients were told of.
    told: Vec<u64>,
    /// How many changes each shard is known to have at least.
    known: Vec<u64>,
    /// For each client: the shards of its transfer, with what was known of them when it began.
    transfers: BTreeMap<u32, Vec<(usize, u64)>>,
    /// For each auditor: what was known when its audit began.
    floors: BTreeMap<u32, Vec<u64>>,
    last: Option<Rc<Audit>>,
    /// Audits that ended after a transfer began, and those that began after one had ended.
    pub(super) beside: u64,
    pub(super) after: u64,
    pub(super) fractured: First,
    pub(super) stale: First,
}

impl Judge {
    /// Reads a note; true if it is the first to break a law.
    pub(super) fn read(&mut self, seq: u32, note: &Note, setting: &Setting) -> bool {
        self.told.resize(setting.shards.len(), 0);
        self.known.resize(setting.shards.len(), 0);
        let client = note.txn.client;
        match &note.what {
            What::Wanted(transfer) => {
                let own = setting.shards_of(&transfer.legs);
                let places = (0..self.known.len()).filter(|at| own.contains(&setting.shards[*at]));
                self.transfers.insert(client, places.map(|at| (at, self.known[at])).collect());
            }
            What::Heard(End::Committed, _) => {
                for &(at, before) in self.transfers.get(&client).into_iter().flatten() {
                    self.told[at] += 1;
                    self.known[at] = self.known[at].max(before + 1).max(self.told[at]);
                }
            }
            What::Auditing => {
                self.floors.insert(client, self.known.clone());
            }
            What::Audited(audit) => return self.judge(seq, note, audit, setting.total),
            _ => {}
        }
        false
    }

    fn judge(&mut self, seq: u32, note: &Note, audit: &Rc<Audit>, total: i64) -> bool {
        let before = (self.fractured.is_some(), self.stale.is_some());
        let (name, sum) = (audit_name(note.txn), audit.sum());
        if sum != total {
            self.fractured.get_or_insert((seq, format!("{name} found {sum} in place of {total}")));
        }
        let is_ahead = |one: &Audit, other: &Audit| {
            one.parts.iter().zip(&other.parts).any(|(one, other)| one.changes > other.changes)
        };
        let last = self.last.replace(audit.clone());
        if last.is_some_and(|last| is_ahead(&last, audit) && is_ahead(audit, &last)) {
            let how = format!("{name} and the one before it saw transfers in different orders");
            self.fractured.get_or_insert((seq, how));
        }
        let floors = self.floors.remove(&note.txn.client).unwrap_or_default();
        if audit.parts.iter().zip(&floors).any(|(part, floor)| part.changes < *floor) {
            let how = format!("{name} missed a transfer that was committed before it began");
            self.stale.get_or_insert((seq, how));
        }
        for (known, part) in self.known.iter_mut().zip(&audit.parts) {
            *known = part.changes.max(*known);
        }
        self.beside += u64::from(!self.transfers.is_empty());
        self.after += u64::from(floors.iter().any(|floor| *floor > 0));
        before != (self.fractured.is_some(), self.stale.is_some())
    }
}
