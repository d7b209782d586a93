//! Lists held and requested locks for display.

use super::TransactionId;
use super::engine::Engine;
use super::level::Changes;
use super::lock::{Mode, On};
use alloc::vec::Vec;

/// A lock that a transaction holds or waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Holding {
    pub by: TransactionId,
    pub on: On,
    pub mode: Mode,
    pub granted: bool,
}

impl Engine {
    /// All locks. Where there is no lock table, a version that is not committed is the lock on its row.
    #[must_use]
    pub fn holdings(&self) -> Vec<Holding> {
        let mut all: Vec<Holding> = self.locks.all().collect();
        let has_no_table = |id: &TransactionId| {
            self.is_active(*id)
                && matches!(self.rules(*id).changes, Changes::Seen | Changes::Ordered)
        };
        let lock =
            |by, key, granted| Holding { by, on: On::Row(key), mode: Mode::Exclusive, granted };
        for ((key, _), row) in self.rows.iter() {
            let writer = row.versions.last().map(|version| version.by).filter(has_no_table);
            let holder = writer.or(row.held.map(|(by, _)| by).filter(has_no_table));
            all.extend(holder.map(|by| lock(by, *key, true)));
        }
        for id in self.line.iter().copied().filter(has_no_table) {
            let own = &self.transactions[id.index()];
            all.extend(own.read_only.is_none().then(|| lock(id, own.at, false)));
        }
        all
    }
}
