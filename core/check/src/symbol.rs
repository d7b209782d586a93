//! String interning for keys, values and client names.

use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::hash::StableHasher;

/// An interned string.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Symbol(pub u32);

/// The value of a missing key; distinct from the empty string.
pub const ABSENT: Symbol = Symbol(0);

#[derive(Clone, Debug)]
pub struct SymbolTable {
    /// All interned strings, concatenated.
    text: String,
    /// Each symbol's end offset in `text`.
    ends: Vec<u32>,
    /// Open addressing: symbol plus one, or 0 if free. The length is a power of two.
    table: Vec<u32>,
}

impl Default for SymbolTable {
    fn default() -> Self {
        // `ABSENT` is not in the hash table, so no string interns to it.
        Self { text: String::new(), ends: alloc::vec![0], table: alloc::vec![0; 64] }
    }
}

impl SymbolTable {
    pub fn intern(&mut self, text: &str) -> Symbol {
        let mut slot = self.slot(text);
        if self.table[slot] > 0 {
            return Symbol(self.table[slot] - 1);
        }
        if self.ends.len() * 2 > self.table.len() {
            self.grow();
            slot = self.slot(text);
        }
        self.text.push_str(text);
        self.ends.push(self.text.len() as u32);
        self.table[slot] = self.ends.len() as u32;
        Symbol(self.ends.len() as u32 - 1)
    }

    /// Resolves a symbol; `ABSENT` gives the empty string.
    #[must_use]
    pub fn text(&self, symbol: Symbol) -> &str {
        let index = symbol.0 as usize;
        let start =
            index.checked_sub(1).and_then(|previous| self.ends.get(previous)).copied().unwrap_or(0);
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
        while self.table[slot] > 0 && self.text(Symbol(self.table[slot] - 1)) != text {
            slot = (slot + 1) & mask;
        }
        slot
    }

    fn grow(&mut self) {
        self.table = alloc::vec![0; self.table.len() * 2];
        for index in 1..self.ends.len() as u32 {
            let slot = self.slot(self.text(Symbol(index)));
            self.table[slot] = index + 1;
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
