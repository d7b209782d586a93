//! Black-box audit checker, which uses only the order of client-visible events and no timestamps.
//!
//! An audit is fractured if its sum differs from the bank's total, or if it and the previous audit
//! each saw a write that the other missed. It is stale if a shard reports fewer writes than clients
//! had observed when it began.

use super::auditors::Audit;
use super::law::First;
use super::message::{End, Note, What};
use super::setting::Setting;
use super::tell::audit_name;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;

/// Per-shard vectors are ordered by shard index.
#[derive(Clone, Debug, Default)]
pub(super) struct Judge {
    told: Vec<u64>,
    /// Lower bound on each shard's write count.
    known: Vec<u64>,
    /// By client: the participants of its transfer, with their `min_writes` when it began.
    transfers: BTreeMap<u32, Vec<(usize, u64)>>,
    /// By auditor.
    floors: BTreeMap<u32, Vec<u64>>,
    last: Option<Rc<Audit>>,
    /// Coverage: audits that ended after some transfer began. `audits_after_commit` counts those
    /// that began after one committed.
    pub(super) beside: u64,
    pub(super) after: u64,
    pub(super) fractured: First,
    pub(super) stale: First,
}

impl Judge {
    /// Returns true on the first violation of either invariant.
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
