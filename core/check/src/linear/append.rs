//! Rewrites appends into more constrained effects before the search.
//!
//! If only one append can have produced an observed value, the key's prior value must have been
//! that value without the suffix. The append is then *bound*: it becomes a `Swap` between the two,
//! and the argument repeats for the prior value. An append whose text occurs in no observed value
//! becomes `Set(UNOBSERVED)`. All other appends remain *unbound*.

use super::key_history::{Effect, KeyHistory, OpenOp};
use super::space::{StateId, UNOBSERVED};
use crate::symbol::{Symbol, SymbolTable};
use alloc::vec::Vec;

/// The analysis is skipped if it needs more suffix lookups than this.
const MAX_WORK: usize = 20_000_000;

/// Maps appended texts to the operations that append them.
#[derive(Clone, Debug, Default)]
pub(super) struct AppendIndex {
    /// Sorted texts, each with its offset in `appenders`.
    texts: Vec<(Symbol, u32)>,
    appenders: Vec<u32>,
    /// Distinct text lengths.
    lengths: Vec<usize>,
}

impl AppendIndex {
    /// Indexes the appends among (effect, ID) pairs.
    pub(super) fn new(effects: impl Iterator<Item = (Effect, u32)>, symbols: &SymbolTable) -> Self {
        let text = |symbol: Symbol| symbols.text(symbol);
        let mut all: Vec<(Symbol, u32)> = Vec::new();
        for (effect, appender) in effects {
            if let Effect::Append(suffix) = effect {
                all.push((suffix, appender));
            }
        }
        all.sort_by(|one, two| (text(one.0), one.1).cmp(&(text(two.0), two.1)));
        let mut found = Self::default();
        for (at, (symbol, appender)) in (0..).zip(all) {
            // Appending `ABSENT` is the same as appending the empty string.
            if found.texts.last().is_none_or(|(last, _)| text(*last) != text(symbol)) {
                found.texts.push((symbol, at));
                found.lengths.push(text(symbol).len());
            }
            found.appenders.push(appender);
        }
        found.lengths.sort();
        found.lengths.dedup();
        found
    }

    /// Suffix lookups needed for this many values.
    fn work(&self, values: usize) -> usize {
        values.saturating_mul(self.lengths.len())
    }

    /// The appenders of each suffix of `text`, with the remaining prefix. Empty appends match only
    /// the empty string, which they produce from an absent key.
    fn suffix_matches<'a>(
        &self,
        text: &'a str,
        symbols: &SymbolTable,
    ) -> impl Iterator<Item = (u32, &'a str)> {
        let min_len = text.len().min(1);
        let lengths =
            self.lengths.iter().filter(move |length| (min_len..=text.len()).contains(*length));
        lengths.flat_map(move |length| {
            let (prefix, end) = text.split_at_checked(text.len() - length).unwrap_or((text, ""));
            let appender = self.find(end, symbols).map_or(&[][..], |at| self.appenders_at(at));
            appender.iter().map(move |appender| (*appender, prefix))
        })
    }

    fn find(&self, end: &str, symbols: &SymbolTable) -> Option<usize> {
        let at = self.texts.partition_point(|(symbol, _)| symbols.text(*symbol) < end);
        self.texts.get(at).filter(|(symbol, _)| symbols.text(*symbol) == end).map(|_| at)
    }

    fn appenders_at(&self, at: usize) -> &[u32] {
        let to = self.texts.get(at + 1).map_or(self.appenders.len(), |(_, to)| *to as usize);
        &self.appenders[self.texts[at].1 as usize..to]
    }
}

impl KeyHistory {
    /// Sorted pairs of an append class and a required state that it may produce.
    pub(super) fn append_producers(&mut self, symbols: &SymbolTable) -> Vec<(u32, StateId)> {
        let appends = AppendIndex::new(self.class_effects.iter().copied().zip(0..), symbols);
        let mut found = Vec::new();
        if appends.texts.is_empty() {
            return found;
        }
        if appends.work(self.consumers.len()) > MAX_WORK {
            self.producers_known = false;
            return found;
        }
        let written = self.directly_written(self.class_effects.iter());
        for state in 0..self.consumers.len() {
            let text =
                self.space.text(state as StateId, symbols).filter(|_| self.consumers[state] > 0);
            let mut all =
                text.into_iter().flat_map(|text| appends.suffix_matches(text, symbols)).peekable();
            while let Some((class, prefix)) = all.next() {
                // Feasibility matters only if there are several candidates.
                let alone = all.peek().is_none()
                    && found.last().is_none_or(|(_, it)| *it != state as StateId);
                if alone || self.may_be_reachable(prefix, &appends, &written, symbols) {
                    found.push((class, state as StateId));
                }
            }
        }
        found.sort();
        found
    }

    /// Marks the states produced by a `Set` or `Swap`.
    fn directly_written<'a>(&self, effects: impl Iterator<Item = &'a Effect>) -> Vec<bool> {
        let mut written = alloc::vec![false; self.space.len()];
        for effect in effects {
            if let Effect::Set(to) | Effect::Swap(_, to) = effect {
                written[*to as usize] = true;
            }
        }
        written
    }

    /// A conservative one-step test: false only if nothing can produce `text`.
    fn may_be_reachable(
        &mut self,
        text: &str,
        appends: &AppendIndex,
        written: &[bool],
        symbols: &SymbolTable,
    ) -> bool {
        text.is_empty() || appends.suffix_matches(text, symbols).next().is_some() || {
            let state = self.space.prefix_state(text, symbols);
            state == self.start || written.get(state as usize).is_some_and(|written| *written)
        }
    }

    /// The only append that can produce `to`, and its prior state. `to` must not be written
    /// directly.
    fn unique_appender(
        &mut self,
        to: StateId,
        effects: &[Effect],
        (appends, written): (&AppendIndex, &[bool]),
        symbols: &SymbolTable,
    ) -> Option<(usize, StateId)> {
        let text = self.space.text(to, symbols)?;
        let is_unbound =
            |(appender, _): &(u32, &str)| matches!(effects[*appender as usize], Effect::Append(_));
        let mut all = appends.suffix_matches(text, symbols).filter(is_unbound);
        let mut only = all.next()?;
        if let Some(second) = all.next() {
            let mut feasible = [only, second].into_iter().chain(all);
            let mut feasible = feasible
                .by_ref()
                .filter(|it| self.may_be_reachable(it.1, appends, written, symbols));
            only = feasible.next()?;
            if feasible.next().is_some() {
                return None;
            }
        }
        let (appender, prefix) = only;
        (!prefix.is_empty()).then(|| (appender as usize, self.space.prefix_state(prefix, symbols)))
    }

    /// Applies the rewrites described above. Returns true if plain appends remain.
    pub(super) fn bind_appends(&mut self, open: &mut [OpenOp], symbols: &SymbolTable) -> bool {
        let mut effects: Vec<Effect> = self.effects.clone();
        effects.extend(open.iter().map(|(_, _, effect)| *effect));
        let appends = AppendIndex::new(effects.iter().copied().zip(0..), symbols);
        if appends.work(self.space.len()) > MAX_WORK {
            return true;
        }
        let written = self.directly_written(effects.iter());
        let mut known = written.clone();
        known[self.start as usize] = true;
        let required: Vec<StateId> =
            self.effects.iter().filter_map(|effect| effect.required_state()).collect();
        for mut to in required {
            while !core::mem::replace(&mut known[to as usize], true) {
                let Some((at, from)) =
                    self.unique_appender(to, &effects, (&appends, &written), symbols)
                else {
                    break;
                };
                effects[at] = Effect::Swap(from, to);
                known.resize(self.space.len(), false);
                to = from;
            }
        }
        let is_unbound =
            |appender: &&u32| matches!(effects[**appender as usize], Effect::Append(_));
        let longest = appends.lengths.last().copied().unwrap_or(0);
        let pieces = self.space.distinct_suffixes(symbols, longest);
        let mut unobserved = Vec::new();
        let mut any_unbound = false;
        for at in 0..appends.texts.len() {
            let text = symbols.text(appends.texts[at].0).as_bytes();
            let previous_len = unobserved.len();
            unobserved.extend(appends.appenders_at(at).iter().filter(is_unbound).copied());
            let occurs = |piece: &&[u8]| {
                let mut windows = piece.windows(text.len().max(1));
                windows.any(|window| window.first() == text.first() && window == text)
            };
            if unobserved.len() > previous_len && (text.is_empty() || pieces.iter().any(occurs)) {
                unobserved.truncate(previous_len);
                any_unbound = true;
            }
        }
        for at in unobserved {
            effects[at as usize] = Effect::Set(UNOBSERVED);
        }
        for (effect, (_, _, it)) in effects.split_off(self.effects.len()).into_iter().zip(open) {
            *it = effect;
        }
        self.effects = effects;
        any_unbound
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{HistoryRecorder, Input, OPEN, Output};

    /// Builds a history of concurrent puts (`p`), appends (`a`) and gets (`g`).
    fn key_history(ops: &[(char, &str)]) -> (KeyHistory, SymbolTable) {
        let mut record = HistoryRecorder::new(None);
        let names: Vec<&str> = ["c0", "c1", "c2", "c3", "c4"].into_iter().take(ops.len()).collect();
        let key = record.intern("x");
        for (name, (verb, text)) in names.iter().zip(ops) {
            let symbol = record.intern(text);
            let input = match verb {
                'p' => Input::Put(symbol),
                'a' => Input::Append(symbol),
                _ => Input::Get,
            };
            record.call(name, key, input, 0).expect("client should be idle");
        }
        for (name, (verb, text)) in names.iter().zip(ops) {
            let symbol = record.intern(text);
            let output = if *verb == 'g' { Output::Found(symbol) } else { Output::Done };
            record.complete(name, output, 0).expect("call should be pending");
        }
        let history = record.into_history();
        let operations: Vec<u32> = (0..ops.len() as u32).collect();
        (KeyHistory::new(&history, key, &operations, OPEN), history.symbols)
    }

    #[test]
    fn unique_append_becomes_swap() {
        let ops = [('p', "5."), ('a', "7."), ('a', "17."), ('a', "9."), ('g', "5.17.7.")];
        let (mut key_history, symbols) = key_history(&ops);
        let [five, more, all] =
            ["5.", "5.17.", "5.17.7."].map(|text| key_history.space.prefix_state(text, &symbols));
        let expected = [
            Effect::Set(five),
            Effect::Swap(more, all),
            Effect::Swap(five, more),
            Effect::Set(UNOBSERVED),
        ];
        assert_eq!(key_history.effects[..4], expected);
    }

    #[test]
    fn ambiguous_append_stays_unbound() {
        let (key_history, _) = key_history(&[('a', "b"), ('a', "ab"), ('a', "a"), ('g', "ab")]);
        assert!(key_history.effects[..3].iter().all(|effect| matches!(effect, Effect::Append(_))));
    }
}
