//! Arranges the versions of each key in order, and tells which of them are installed.
//!
//! For example, if T1 writes `x` twice and commits, and T2 writes it once and aborts, the chain of
//! `x` lists all three versions, but only T1's second is installed. The checker looks up the
//! version of every read here. The parent module defines *installed*.

use super::{Version, is_committed};
use crate::isolation::TxnHistory;
use crate::symbol::Symbol;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cell::Cell;

/// A committed transaction's final version of a key, or the initial version.
#[derive(Clone, Copy, Debug)]
pub(super) struct InstalledVersion {
    pub(super) writer: Option<u32>,
    pub(super) value: Symbol,
    pub(super) number: u64,
}

/// An element of `VersionChain::all`.
#[derive(Clone, Copy, Debug)]
pub(super) struct ChainEntry {
    pub(super) version: Version,
    /// Whether this is its writer's last retained version of the key.
    pub(super) is_final: bool,
}

/// A key's versions, oldest first.
#[derive(Clone, Debug, Default)]
pub(super) struct VersionChain {
    all: Vec<ChainEntry>,
    pub(super) installed: Vec<InstalledVersion>,
    /// Where the last search of `all` ended.
    all_hint: Cell<usize>,
    /// Where the last search of `installed` ended.
    installed_hint: Cell<usize>,
}

/// Like `partition_point`, but starts at the previous result: reads arrive roughly in version
/// order.
fn galloping_search<T>(items: &[T], hint: &Cell<usize>, is_before: impl Fn(&T) -> bool) -> usize {
    // Widen a range around the hint in doubling steps until it contains the point, then bisect it.
    let (mut low, mut high, mut stride) = (hint.get(), hint.get(), 1);
    while low > 0 && !is_before(&items[low - 1]) {
        low = low.saturating_sub(stride);
        stride *= 2;
    }
    while items.get(high).is_some_and(&is_before) {
        high = items.len().min(high + stride);
        stride *= 2;
    }
    hint.set(low + items[low..high].partition_point(is_before));
    hint.get()
}

impl VersionChain {
    pub(super) fn find(&self, number: u64) -> Option<ChainEntry> {
        let index =
            galloping_search(&self.all, &self.all_hint, |entry| entry.version.number < number);
        self.all.get(index).filter(|entry| entry.version.number == number).copied()
    }

    /// Counts the installed versions with a lower number.
    pub(super) fn installed_before(&self, number: u64) -> usize {
        galloping_search(&self.installed, &self.installed_hint, |version| version.number < number)
    }
}

/// Sorts each key's versions and determines which of them are installed.
pub(super) fn version_chains(
    history: &TxnHistory,
    versions: &[Version],
) -> BTreeMap<Symbol, Rc<VersionChain>> {
    let mut keys: BTreeMap<Symbol, Vec<Version>> = BTreeMap::new();
    for version in versions {
        keys.entry(version.key).or_default().push(*version);
    }
    // All keys share this table, so that no key needs to allocate or clear one.
    let mut last_key: Vec<Option<Symbol>> = alloc::vec![None; history.transactions.len()];
    let mut chains = BTreeMap::new();
    for (key, versions) in keys {
        chains.insert(key, Rc::new(build_chain(history, key, versions, &mut last_key)));
    }
    chains
}

/// Builds the chain of one key from all of its versions.
///
/// The versions are visited newest first, so the first retained write of each transaction is its
/// final one. `last_key` holds, per transaction, the last key for which such a write was visited.
fn build_chain(
    history: &TxnHistory,
    key: Symbol,
    mut all: Vec<Version>,
    last_key: &mut [Option<Symbol>],
) -> VersionChain {
    if !all.is_sorted_by_key(|version| version.number) {
        all.sort_by_key(|version| version.number);
    }
    let mut chain = VersionChain::default();
    for version in all.into_iter().rev() {
        // A write that was undone is not final, and does not hide its writer's earlier ones.
        let mut is_final = version.is_retained;
        if version.is_retained
            && let Some(writer) = version.writer
            && let Some(writer_last_key) = last_key.get_mut(writer as usize)
        {
            let has_later_write = *writer_last_key == Some(key);
            is_final = !has_later_write;
            *writer_last_key = Some(key);
        }
        if is_final && is_committed(history, version.writer) {
            let Version { writer, value, number, .. } = version;
            chain.installed.push(InstalledVersion { writer, value, number });
        }
        chain.all.push(ChainEntry { version, is_final });
    }
    chain.all.reverse();
    chain.installed.reverse();
    chain
}
