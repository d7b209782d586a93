//! Interns a key's states, merging those that no operation can distinguish.
//!
//! A value is *observed* if a read returned it or a CAS compared with it. A state is a prefix of an
//! observed value, `MISSING` or `UNOBSERVED`. Prefixes matter because appends may extend them to an
//! observed value. Merging all other values into `UNOBSERVED` loses nothing: they match no read,
//! and no append can change that. A `Symbol` is an interned string, and `ABSENT` means no value.
//!
//! These states serve the linearizability search. A history with version-conditional writes uses
//! *versioned* states instead: pairs of version and value, which are never merged.

use crate::symbol::{ABSENT, Symbol, SymbolTable};
use alloc::vec::Vec;
use shardlab_base::hash::mix;

pub(super) type StateId = u32;

/// The key is absent.
pub(super) const MISSING: StateId = 0;
/// The value is not a prefix of any observed value.
pub(super) const UNOBSERVED: StateId = 1;
/// Number of predefined states: `MISSING` and `UNOBSERVED`.
const RESERVED_STATES: u32 = 2;

/// `distinct_suffixes` compares values in blocks of this size, rounding shared prefixes down.
const BLOCK_BYTES: usize = 16;

#[derive(Clone, Debug)]
pub(super) struct StateSpace {
    /// Sorted by text.
    observed: Vec<Symbol>,
    /// Indexed by `StateId`. A prefix state is (index of the first `observed` value with the
    /// prefix, prefix length); a versioned state is (version, value symbol).
    states: Vec<(u32, u32)>,
    /// Open-addressing hash table from an entry of `states` to its `StateId`; 0 marks a free slot.
    /// Reserved states are not entered.
    table: Vec<u32>,
    /// Open-addressing table of (state, suffix symbol, resulting state + 1); 0 marks a free slot.
    append_cache: Vec<(u32, u32, u32)>,
    append_cache_len: usize,
}

impl StateSpace {
    pub(super) fn new(mut observed: Vec<Symbol>, symbols: &SymbolTable) -> Self {
        observed.sort();
        observed.dedup();
        observed.retain(|symbol| *symbol != ABSENT);
        observed.sort_by(|left, right| symbols.text(*left).cmp(symbols.text(*right)));
        // Placeholder for the reserved states. Its index is out of range, so `text` returns `None`.
        let sentinel = (u32::MAX, u32::MAX);
        Self {
            observed,
            states: alloc::vec![sentinel; RESERVED_STATES as usize],
            table: alloc::vec![0; 64],
            append_cache: alloc::vec![(0, 0, 0); 64],
            append_cache_len: 0,
        }
    }

    pub(super) fn len(&self) -> usize {
        self.states.len()
    }

    pub(super) fn value_state(&mut self, value: Symbol, symbols: &SymbolTable) -> StateId {
        if value == ABSENT {
            return MISSING;
        }
        self.prefix_state(symbols.text(value), symbols)
    }

    /// The state of a key that holds `text`, found by extending the empty prefix.
    pub(super) fn prefix_state(&mut self, text: &str, symbols: &SymbolTable) -> StateId {
        self.extend_prefix(0, 0, text, symbols)
    }

    /// Returns `None` for `MISSING` and `UNOBSERVED`.
    pub(super) fn text<'a>(&self, state: StateId, symbols: &'a SymbolTable) -> Option<&'a str> {
        let (value_index, len) = self.states[state as usize];
        symbols.text(*self.observed.get(value_index as usize)?).get(..len as usize)
    }

    /// Each observed value without the prefix that it shares with the previous one in sorted order.
    /// At least the last `overlap` bytes of that prefix are kept, so that every substring of up to
    /// that length still occurs in one of the results.
    pub(super) fn distinct_suffixes<'a>(
        &self,
        symbols: &'a SymbolTable,
        overlap: usize,
    ) -> Vec<&'a [u8]> {
        let mut previous: &[u8] = &[];
        let distinct_suffix = |symbol: &Symbol| {
            let value = symbols.text(*symbol).as_bytes();
            let blocks = value.chunks_exact(BLOCK_BYTES).zip(previous.chunks_exact(BLOCK_BYTES));
            let shared_len = BLOCK_BYTES * blocks.take_while(|(left, right)| left == right).count();
            previous = value;
            &value[shared_len.saturating_sub(overlap)..]
        };
        self.observed.iter().map(distinct_suffix).collect()
    }

    /// Interns a versioned state.
    pub(super) fn versioned_state(&mut self, version: u32, value: Symbol) -> StateId {
        self.intern((version, value.0))
    }

    /// Valid only for versioned states.
    pub(super) fn version_of(&self, state: StateId) -> u32 {
        let (version, _value) = self.states[state as usize];
        version
    }

    pub(super) fn append(
        &mut self,
        state: StateId,
        suffix: Symbol,
        symbols: &SymbolTable,
    ) -> StateId {
        if state == UNOBSERVED {
            return UNOBSERVED;
        }
        if state == MISSING {
            // Even appending `ABSENT` creates the key, with an empty value.
            return self.prefix_state(symbols.text(suffix), symbols);
        }
        let mask = self.append_cache.len() - 1;
        let mut slot = mix(u64::from(state) << 32 | u64::from(suffix.0)) as usize & mask;
        loop {
            match self.append_cache[slot] {
                (_, _, 0) => break,
                (from, suffix_id, to) if from == state && suffix_id == suffix.0 => return to - 1,
                _ => slot = (slot + 1) & mask,
            }
        }
        let (value_index, len) = self.states[state as usize];
        let to = self.extend_prefix(value_index, len, symbols.text(suffix), symbols);
        self.cache_append(state, suffix.0, to);
        to
    }

    /// The state for the first `len` bytes of `observed[value_index]` followed by `suffix`.
    fn extend_prefix(
        &mut self,
        value_index: u32,
        len: u32,
        suffix: &str,
        symbols: &SymbolTable,
    ) -> StateId {
        let suffix = suffix.as_bytes();
        let prefix_len = len as usize;
        let base =
            self.observed.get(value_index as usize).map_or("", |symbol| symbols.text(*symbol));
        let prefix = base.as_bytes().get(..prefix_len).unwrap_or_default();
        // Binary search for the lower bound of the concatenation.
        let sorts_before = |symbol: &Symbol| {
            let text = symbols.text(*symbol).as_bytes();
            match text.get(..prefix_len) {
                Some(start) if start == prefix => text[prefix_len..] < *suffix,
                _ => text < prefix,
            }
        };
        let index = value_index as usize
            + self.observed[value_index as usize..].partition_point(sorts_before);
        let is_prefix = self.observed.get(index).is_some_and(|symbol| {
            let text = symbols.text(*symbol).as_bytes();
            text.starts_with(prefix) && text[prefix_len..].starts_with(suffix)
        });
        if is_prefix {
            self.intern((index as u32, (prefix_len + suffix.len()) as u32))
        } else {
            UNOBSERVED
        }
    }

    /// Interns an entry of `states`.
    fn intern(&mut self, key: (u32, u32)) -> StateId {
        if self.states.len() * 2 > self.table.len() {
            let size = self.table.len() * 2;
            self.table = alloc::vec![0; size];
            for index in RESERVED_STATES..self.states.len() as u32 {
                let slot = self.slot(self.states[index as usize]);
                self.table[slot] = index;
            }
        }
        let slot = self.slot(key);
        if self.table[slot] == 0 {
            self.table[slot] = self.states.len() as u32;
            self.states.push(key);
        }
        self.table[slot]
    }

    fn slot(&self, key: (u32, u32)) -> usize {
        let mask = self.table.len() - 1;
        let mut slot = mix(u64::from(key.0) << 32 | u64::from(key.1)) as usize & mask;
        while self.table[slot] > 0 && self.states[self.table[slot] as usize] != key {
            slot = (slot + 1) & mask;
        }
        slot
    }

    fn cache_append(&mut self, from: u32, suffix_id: u32, to: u32) {
        self.append_cache_len += 1;
        if self.append_cache_len * 2 > self.append_cache.len() {
            let new_cache = alloc::vec![(0, 0, 0); self.append_cache.len() * 2];
            let old_cache = core::mem::replace(&mut self.append_cache, new_cache);
            for entry in old_cache.into_iter().filter(|(_, _, to)| *to > 0) {
                self.insert_cached(entry);
            }
        }
        self.insert_cached((from, suffix_id, to + 1));
    }

    fn insert_cached(&mut self, entry: (u32, u32, u32)) {
        let mask = self.append_cache.len() - 1;
        let (from, suffix_id, _) = entry;
        let mut slot = mix(u64::from(from) << 32 | u64::from(suffix_id)) as usize & mask;
        while self.append_cache[slot].2 > 0 {
            slot = (slot + 1) & mask;
        }
        self.append_cache[slot] = entry;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn states_are_prefixes_of_observed_values() {
        let mut symbols = SymbolTable::default();
        let [ab, abc, x, a, b, c] =
            ["ab", "abc", "x", "a", "b", "c"].map(|text| symbols.intern(text));
        let mut space = StateSpace::new(alloc::vec![x, abc, ab, ABSENT, ab], &symbols);
        let state_a = space.value_state(a, &symbols);
        assert!(state_a > UNOBSERVED, "`a` is a prefix of the observed values");
        assert_eq!(space.append(MISSING, a, &symbols), state_a);
        let state_ab = space.append(state_a, b, &symbols);
        assert_eq!(state_ab, space.value_state(ab, &symbols));
        let state_abc = space.append(state_ab, c, &symbols);
        assert_eq!(state_abc, space.value_state(abc, &symbols));
        assert_eq!(space.append(state_a, b, &symbols), state_ab, "the cached result should match");
        assert_eq!(space.append(state_a, c, &symbols), UNOBSERVED);
        assert_eq!(space.append(state_abc, c, &symbols), UNOBSERVED);
        assert_eq!(space.value_state(b, &symbols), UNOBSERVED);
        assert_ne!(space.value_state(x, &symbols), UNOBSERVED);
        assert_eq!(space.value_state(ABSENT, &symbols), MISSING);
    }
}
