//! Numbers a key's states, merging the values that no operation can distinguish.
//!
//! Appends in different orders create very many values, and the search would treat each as a new
//! state. Most of them make no difference. A value is *observed* if a read returned it or a CAS
//! compared with it. Only prefixes of observed values matter, because appends may extend them to an
//! observed value. Merging all other values into `UNOBSERVED` loses nothing: they match no read,
//! and no append can change that. For example, if only `abc` is observed, then `a`, `ab` and `abc`
//! are separate states, whereas `b` and `ac` are both `UNOBSERVED`.
//!
//! The observed values are kept sorted, so those with a common prefix are adjacent. A prefix is
//! identified by the first of them and a length, and an append is a binary search.
//!
//! A history with version-conditional writes uses *versioned* states instead. These are pairs of
//! version and value, and are never merged.

use crate::symbol::{ABSENT, Symbol, SymbolTable};
use alloc::vec::Vec;
use shardlab_base::hash::mix;

/// The number of a state within its `StateSpace`.
pub(super) type StateId = u32;

/// The key is absent.
pub(super) const MISSING: StateId = 0;
/// The value is not a prefix of any observed value.
pub(super) const UNOBSERVED: StateId = 1;
/// Number of predefined states: `MISSING` and `UNOBSERVED`.
const RESERVED_STATES: u32 = 2;

/// `distinct_suffixes` compares values in blocks of this size, rounding shared prefixes down.
const BLOCK_BYTES: usize = 16;

/// The initial size of both hash tables. They use linear probing and double when half full.
const INITIAL_SLOTS: usize = 64;
/// Marks an unused slot of `StateSpace::table`, which never holds a reserved state.
const FREE: StateId = MISSING;

/// The meaning of a `StateId`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// `MISSING` or `UNOBSERVED`.
    Reserved,
    /// The first `len` bytes of `observed[value_index]`, which is the first value with that prefix.
    Prefix {
        value_index: u32,
        len: u32,
    },
    Versioned {
        version: u32,
        value: Symbol,
    },
}

/// The remembered result of appending `suffix` in state `from`.
#[derive(Clone, Copy, Debug)]
struct CachedAppend {
    from: StateId,
    suffix: Symbol,
    to: StateId,
}

/// The states of one key. They are numbered as they are first needed.
#[derive(Clone, Debug)]
pub(super) struct StateSpace {
    /// The observed values, sorted by text.
    observed: Vec<Symbol>,
    /// Indexed by `StateId`.
    states: Vec<State>,
    /// A hash table from an entry of `states` to its `StateId`.
    table: Vec<StateId>,
    /// A hash table keyed by state and suffix. The search repeats the same appends many times.
    append_cache: Vec<Option<CachedAppend>>,
    /// The number of entries in `append_cache`.
    append_cache_len: usize,
}

impl StateSpace {
    pub(super) fn new(mut observed: Vec<Symbol>, symbols: &SymbolTable) -> Self {
        observed.sort();
        observed.dedup();
        observed.retain(|symbol| *symbol != ABSENT);
        observed.sort_by(|left, right| symbols.text(*left).cmp(symbols.text(*right)));

        Self {
            observed,
            states: alloc::vec![State::Reserved; RESERVED_STATES as usize],
            table: alloc::vec![FREE; INITIAL_SLOTS],
            append_cache: alloc::vec![None; INITIAL_SLOTS],
            append_cache_len: 0,
        }
    }

    /// The number of states so far.
    pub(super) fn len(&self) -> usize {
        self.states.len()
    }

    /// The state of a key that holds `value`.
    pub(super) fn value_state(&mut self, value: Symbol, symbols: &SymbolTable) -> StateId {
        if value == ABSENT {
            return MISSING;
        }
        self.prefix_state(symbols.text(value), symbols)
    }

    /// The state of a key that holds `text`, found by extending the empty prefix.
    pub(super) fn prefix_state(&mut self, text: &str, symbols: &SymbolTable) -> StateId {
        self.extend_prefix(/* value_index */ 0, /* len */ 0, text, symbols)
    }

    /// The value for which a state stands, or `None` if it is not a prefix of an observed value.
    pub(super) fn text<'a>(&self, state: StateId, symbols: &'a SymbolTable) -> Option<&'a str> {
        let State::Prefix { value_index, len } = self.states[state as usize] else { return None };
        symbols.text(self.observed[value_index as usize]).get(..len as usize)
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
            let blocks = value
                .as_chunks::<BLOCK_BYTES>()
                .0
                .iter()
                .zip(previous.as_chunks::<BLOCK_BYTES>().0);
            let shared_len = BLOCK_BYTES * blocks.take_while(|(left, right)| left == right).count();
            previous = value;
            &value[shared_len.saturating_sub(overlap)..]
        };
        self.observed.iter().map(distinct_suffix).collect()
    }

    /// Interns a versioned state.
    pub(super) fn versioned_state(&mut self, version: u32, value: Symbol) -> StateId {
        self.intern(State::Versioned { version, value })
    }

    /// Returns `None` unless the state is versioned.
    pub(super) fn version_of(&self, state: StateId) -> Option<u32> {
        match self.states[state as usize] {
            State::Versioned { version, .. } => Some(version),
            State::Reserved | State::Prefix { .. } => None,
        }
    }

    /// The state after appending `suffix` in `state`.
    pub(super) fn append(
        &mut self,
        state: StateId,
        suffix: Symbol,
        symbols: &SymbolTable,
    ) -> StateId {
        if state == MISSING {
            // Even appending `ABSENT` creates the key, with an empty value.
            return self.prefix_state(symbols.text(suffix), symbols);
        }
        let State::Prefix { value_index, len } = self.states[state as usize] else {
            return UNOBSERVED;
        };
        if let Some(cached) = self.append_cache[self.cache_slot(state, suffix)] {
            return cached.to;
        }
        let to = self.extend_prefix(value_index, len, symbols.text(suffix), symbols);
        self.cache_append(CachedAppend { from: state, suffix, to });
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
        // Find the first value that does not sort before `prefix` followed by `suffix`, without
        // building that string. If any value starts with the string, this one does.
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
            self.intern(State::Prefix {
                value_index: index as u32,
                len: (prefix_len + suffix.len()) as u32,
            })
        } else {
            UNOBSERVED
        }
    }

    /// The number of `state`, which is added if it is new.
    fn intern(&mut self, state: State) -> StateId {
        if self.states.len() * 2 > self.table.len() {
            self.table = alloc::vec![FREE; self.table.len() * 2];
            for id in RESERVED_STATES..self.states.len() as StateId {
                let slot = self.slot(self.states[id as usize]);
                self.table[slot] = id;
            }
        }
        let slot = self.slot(state);
        if self.table[slot] == FREE {
            self.table[slot] = self.states.len() as StateId;
            self.states.push(state);
        }
        self.table[slot]
    }

    /// The slot of `table` that holds `state`, or the free slot where it belongs.
    fn slot(&self, state: State) -> usize {
        let hash = match state {
            State::Reserved => 0,
            State::Prefix { value_index, len } => hash_pair(value_index, len),
            State::Versioned { version, value } => hash_pair(version, value.0),
        };
        let mask = self.table.len() - 1;
        let mut slot = hash & mask;
        while self.table[slot] != FREE && self.states[self.table[slot] as usize] != state {
            slot = (slot + 1) & mask;
        }
        slot
    }

    fn cache_append(&mut self, entry: CachedAppend) {
        self.append_cache_len += 1;
        if self.append_cache_len * 2 > self.append_cache.len() {
            let new_cache = alloc::vec![None; self.append_cache.len() * 2];
            let old_cache = core::mem::replace(&mut self.append_cache, new_cache);
            for old_entry in old_cache.into_iter().flatten() {
                self.insert_cached(old_entry);
            }
        }
        self.insert_cached(entry);
    }

    fn insert_cached(&mut self, entry: CachedAppend) {
        let slot = self.cache_slot(entry.from, entry.suffix);
        self.append_cache[slot] = Some(entry);
    }

    /// The slot of `append_cache` that holds this append, or the free slot where it belongs.
    fn cache_slot(&self, from: StateId, suffix: Symbol) -> usize {
        let mask = self.append_cache.len() - 1;
        let mut slot = hash_pair(from, suffix.0) & mask;
        let is_other = |entry: CachedAppend| entry.from != from || entry.suffix != suffix;
        while self.append_cache[slot].is_some_and(is_other) {
            slot = (slot + 1) & mask;
        }
        slot
    }
}

fn hash_pair(high: u32, low: u32) -> usize {
    mix(u64::from(high) << 32 | u64::from(low)) as usize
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
