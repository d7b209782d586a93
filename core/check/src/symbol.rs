//! String interning for keys, values and client names.
//!
//! A history repeats the same strings many times, and the checkers mostly test them for equality.
//! Each distinct string is therefore stored once and represented by a small number, its `Symbol`.
//! Symbols are consecutive, so they also serve as indexes into vectors.

use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::hash::StableHasher;

/// An interned string.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Symbol(pub u32);

/// The value of a missing key; distinct from the empty string.
pub const ABSENT: Symbol = Symbol(0);

/// Marks an unused slot of the hash table. No string interns to `ABSENT`, so it is never an entry.
const FREE: Symbol = ABSENT;
const INITIAL_SLOTS: usize = 64;

/// Maps strings to symbols and back.
#[derive(Clone, Debug)]
pub struct SymbolTable {
    /// All interned strings, concatenated.
    text: String,
    /// Each symbol's end offset in `text`.
    ends: Vec<u32>,
    /// A hash table of the symbols, keyed by their text, with linear probing. Its length is a power
    /// of two, and it doubles when it is half full.
    table: Vec<Symbol>,
}

impl Default for SymbolTable {
    fn default() -> Self {
        // The one entry of `ends` belongs to `ABSENT`, whose text is empty.
        Self { text: String::new(), ends: alloc::vec![0], table: alloc::vec![FREE; INITIAL_SLOTS] }
    }
}

impl SymbolTable {
    /// The symbol for `text`, which is added if it is new.
    pub fn intern(&mut self, text: &str) -> Symbol {
        let mut slot = self.slot(text);
        if self.table[slot] != FREE {
            return self.table[slot];
        }
        if self.ends.len() * 2 > self.table.len() {
            self.grow();
            slot = self.slot(text);
        }
        let symbol = Symbol(self.ends.len() as u32);
        self.text.push_str(text);
        self.ends.push(self.text.len() as u32);
        self.table[slot] = symbol;
        symbol
    }

    /// Resolves a symbol; `ABSENT` gives the empty string.
    #[must_use]
    pub fn text(&self, symbol: Symbol) -> &str {
        let index = symbol.0 as usize;
        let previous_end = index.checked_sub(1).and_then(|previous| self.ends.get(previous));
        let start = previous_end.copied().unwrap_or(0);
        let end = self.ends.get(index).copied().unwrap_or(start);
        self.text.get(start as usize..end as usize).unwrap_or_default()
    }

    /// Like `text`, but `ABSENT` gives `null`.
    #[must_use]
    pub fn display(&self, symbol: Symbol) -> &str {
        if symbol == ABSENT { "null" } else { self.text(symbol) }
    }

    /// Number of symbols, including `ABSENT`.
    #[must_use]
    pub fn len(&self) -> usize {
        self.ends.len()
    }

    /// Whether `ABSENT` is the only symbol.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.ends.len() == 1
    }

    /// Total length of the interned strings.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.text.len()
    }

    /// The slot that holds `text`, or the free slot for it.
    fn slot(&self, text: &str) -> usize {
        let mask = self.table.len() - 1;
        let mut slot = StableHasher::of(text) as usize & mask;
        while self.table[slot] != FREE && self.text(self.table[slot]) != text {
            slot = (slot + 1) & mask;
        }
        slot
    }

    fn grow(&mut self) {
        self.table = alloc::vec![FREE; self.table.len() * 2];
        for index in 1..self.ends.len() as u32 {
            let slot = self.slot(self.text(Symbol(index)));
            self.table[slot] = Symbol(index);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::format;

    #[test]
    fn interning_deduplicates_and_reserves_absent() {
        let mut symbols = SymbolTable::default();
        let interned: Vec<Symbol> =
            (0..500).map(|index| symbols.intern(&format!("w{index}"))).collect();
        for (index, symbol) in interned.iter().enumerate() {
            assert_eq!(symbols.intern(&format!("w{index}")), *symbol);
            assert_eq!(symbols.text(*symbol), format!("w{index}"));
        }
        let empty = symbols.intern("");
        assert_ne!(empty, ABSENT);
        assert_eq!((symbols.text(empty), symbols.display(ABSENT)), ("", "null"));
        assert_eq!(symbols.len(), 502);
    }
}
