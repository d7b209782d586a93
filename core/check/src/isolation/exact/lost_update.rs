//! Finds lost updates when the version order is known.
//!
//! An update is lost if a transaction replaces a write that was made after it read the key. For
//! example, T1 reads `x = 1`, T2 writes 2 and commits, and T1 then writes 3. In the version order,
//! T2's version lies between the one that T1 saw and T1's own. The search therefore looks, after
//! each version that was read by key, for the reader's own version and the one before it.
//!
//! Only a read by key that used the value of an existing row counts, since that is the usual
//! read-modify-write. Other reads, such as scans, still add edges to the dependency graph, so the
//! cycle search reports their anomalies under other names.

use super::chain::ChainEntry;
use super::{ExactChecker, StatementRead, Version, VisibleVersion};
use crate::isolation::{Anomaly, DependencyKind};
use crate::symbol::{ABSENT, Symbol};
use alloc::format;
use alloc::vec::Vec;

/// `overwriter` read `key` before `victim` wrote it, and then replaced that write. Of several lost
/// updates, the smallest in the derived order is reported.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct LostUpdate {
    key: Symbol,
    victim: u32,
    overwriter: u32,
}

impl ExactChecker<'_> {
    /// Reports a transaction that read a key and then overwrote an intervening write.
    pub(super) fn check_lost_updates<F>(
        &mut self,
        versions: &[Version],
        statements: &[StatementRead<F>],
    ) {
        let Some(LostUpdate { key, victim, overwriter }) =
            self.find_lost_update(versions, statements)
        else {
            return;
        };
        let (victim_name, name) = (self.txn_name(victim), self.txn_name(overwriter));
        let description = format!(
            "{name} read {} before {victim_name} wrote it, then overwrote that write",
            self.history.symbols.display(key)
        );
        let edges = Vec::from([
            self.plain_edge(overwriter, victim, DependencyKind::ReadWrite, key),
            self.plain_edge(victim, overwriter, DependencyKind::WriteWrite, key),
        ]);
        self.anomalies.push(Anomaly { name: "lost-update", description, cycle: Vec::new(), edges });
    }

    /// Looks for a read by key that is followed, in the version order, by another transaction's
    /// write and then by the reader's own.
    fn find_lost_update<F>(
        &self,
        versions: &[Version],
        statements: &[StatementRead<F>],
    ) -> Option<LostUpdate> {
        // Each transaction's highest version number bounds the search for its write.
        let mut max_versions = alloc::vec![0; self.history.transactions.len()];
        for version in versions {
            if let Some(writer) = version.writer
                && let Some(max_version) = max_versions.get_mut(writer as usize)
            {
                *max_version = version.number.max(*max_version);
            }
        }
        let mut smallest: Option<LostUpdate> = None;
        for statement in statements.iter().filter(|read| read.keys.is_some() && read.uses_values) {
            let reader = statement.reader;
            let max_version = max_versions.get(reader as usize).copied().unwrap_or(0);
            for &VisibleVersion { key, number } in
                statement.visible.iter().filter(|seen| seen.number < max_version)
            {
                let Some(chain) = self.versions.get(&key) else { continue };
                // Among the later versions, find the reader's own and the one that it replaced.
                let later = &chain.installed[chain.installed_before(number + 1)..];
                let mut pairs = later.windows(2).take_while(|pair| pair[1].number <= max_version);
                let overwrite = pairs.find(|pair| pair[1].writer == Some(reader));
                // A read of one's own write, later rolled back to a savepoint, depends on no one.
                if let Some(victim) = overwrite.and_then(|pair| pair[0].writer)
                    && let Some(ChainEntry { version: seen, .. }) = chain.find(number)
                    && seen.value != ABSENT
                    && seen.writer != Some(reader)
                {
                    let found = LostUpdate { key, victim, overwriter: reader };
                    smallest = Some(smallest.map_or(found, |smallest| smallest.min(found)));
                }
            }
        }
        smallest
    }
}
