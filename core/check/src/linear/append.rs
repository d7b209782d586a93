//! Rewrites appends into more constrained effects before the search.
//!
//! If only one append can have produced an observed value, the key's prior value must have been
//! that value without the suffix. The append is then *bound*: it becomes a `CompareAndSwap` from
//! the prior value to the observed one, and the same reasoning is applied to the prior value. An
//! append whose text occurs in no observed value becomes `Set(UNOBSERVED)`. All others remain
//! *unbound*.
//!
//! A state is a value of the key, and `space` numbers the states. `UNOBSERVED` stands for every
//! value that is not a prefix of an observed one: no further appends can make it match a read. An
//! operation *requires* the state that it read or compared against, and `consumer_counts` counts the
//! completed operations that require each state. An *open* operation never returned. A *class* is a
//! group of operations with the same effect.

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
    /// The IDs given to `new` (operation or class indexes), grouped by text.
    appenders: Vec<u32>,
    /// Distinct text lengths.
    lengths: Vec<usize>,
}

impl AppendIndex {
    /// Indexes the appends among (effect, ID) pairs.
    pub(super) fn new(effects: impl Iterator<Item = (Effect, u32)>, symbols: &SymbolTable) -> Self {
        let text = |symbol: Symbol| symbols.text(symbol);
        let mut appends: Vec<(Symbol, u32)> = Vec::new();
        for (effect, appender) in effects {
            if let Effect::Append(suffix) = effect {
                appends.push((suffix, appender));
            }
        }
        appends.sort_by_key(|&(suffix, appender)| (text(suffix), appender));
        let mut append_index = Self::default();
        for (index, (symbol, appender)) in (0..).zip(appends) {
            // Compare texts, not symbols: two symbols have an empty text, namely the empty string
            // and `ABSENT`, the value of a missing key.
            if append_index.texts.last().is_none_or(|(last, _)| text(*last) != text(symbol)) {
                append_index.texts.push((symbol, index));
                append_index.lengths.push(text(symbol).len());
            }
            append_index.appenders.push(appender);
        }
        append_index.lengths.sort();
        append_index.lengths.dedup();
        append_index
    }

    /// Suffix lookups needed for this many values.
    fn lookup_count(&self, values: usize) -> usize {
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
            let (prefix, suffix) = text.split_at_checked(text.len() - length).unwrap_or((text, ""));
            let appender =
                self.find(suffix, symbols).map_or(&[][..], |index| self.appenders_at(index));
            appender.iter().map(move |appender| (*appender, prefix))
        })
    }

    fn find(&self, suffix: &str, symbols: &SymbolTable) -> Option<usize> {
        let index = self.texts.partition_point(|(symbol, _)| symbols.text(*symbol) < suffix);
        self.texts.get(index).filter(|(symbol, _)| symbols.text(*symbol) == suffix).map(|_| index)
    }

    fn appenders_at(&self, index: usize) -> &[u32] {
        let end = self.texts.get(index + 1).map_or(self.appenders.len(), |(_, end)| *end as usize);
        let (_, start) = self.texts[index];
        &self.appenders[start as usize..end]
    }
}

impl KeyHistory {
    /// Sorted pairs of an append class and a required state that it may produce.
    /// The search uses them to prune branches in which a required state has no producer left. If
    /// they cost too much to compute, clearing `producers_known` disables that pruning.
    pub(super) fn append_producers(&mut self, symbols: &SymbolTable) -> Vec<(u32, StateId)> {
        let appends = AppendIndex::new(self.class_effects.iter().copied().zip(0..), symbols);
        let mut producers = Vec::new();
        if appends.texts.is_empty() {
            return producers;
        }
        if appends.lookup_count(self.consumer_counts.len()) > MAX_WORK {
            self.producers_known = false;
            return producers;
        }
        let written = self.directly_written(self.class_effects.iter());
        for state in 0..self.consumer_counts.len() {
            let text = self
                .space
                .text(state as StateId, symbols)
                .filter(|_| self.consumer_counts[state] > 0);
            let mut candidates =
                text.into_iter().flat_map(|text| appends.suffix_matches(text, symbols)).peekable();
            while let Some((class, prefix)) = candidates.next() {
                // The reachability test only narrows a choice, so skip it for a sole candidate.
                // Listing an impossible producer is safe; it merely weakens pruning.
                let is_only_candidate = candidates.peek().is_none()
                    && producers.last().is_none_or(|(_, it)| *it != state as StateId);
                if is_only_candidate || self.may_be_reachable(prefix, &appends, &written, symbols) {
                    producers.push((class, state as StateId));
                }
            }
        }
        producers.sort();
        producers
    }

    /// Marks the states produced by a `Set` or `CompareAndSwap`.
    fn directly_written<'a>(&self, effects: impl Iterator<Item = &'a Effect>) -> Vec<bool> {
        let mut written = alloc::vec![false; self.space.len()];
        for effect in effects {
            if let Effect::Set(to) | Effect::CompareAndSwap { to, .. } = effect {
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
            state == self.initial_state
                || written.get(state as usize).is_some_and(|written| *written)
        }
    }

    /// The only append that can produce `to`, and its prior state. `to` must not be written
    /// directly. `None` if either the append or its prior state is not unique.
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
        let mut candidates = appends.suffix_matches(text, symbols).filter(is_unbound);
        let mut candidate = candidates.next()?;
        if let Some(second) = candidates.next() {
            let mut feasible = [candidate, second].into_iter().chain(candidates);
            let mut feasible = feasible
                .by_ref()
                .filter(|&(_, prefix)| self.may_be_reachable(prefix, appends, written, symbols));
            candidate = feasible.next()?;
            if feasible.next().is_some() {
                return None;
            }
        }
        let (appender, prefix) = candidate;
        // An empty prefix leaves two possible prior states: an absent key and the empty string.
        (!prefix.is_empty()).then(|| (appender as usize, self.space.prefix_state(prefix, symbols)))
    }

    /// Applies the rewrites in the module documentation. Returns true if unbound appends remain.
    pub(super) fn bind_appends(&mut self, open: &mut [OpenOp], symbols: &SymbolTable) -> bool {
        let mut effects: Vec<Effect> = self.effects.clone();
        effects.extend(open.iter().map(|(_, _, effect)| *effect));
        let appends = AppendIndex::new(effects.iter().copied().zip(0..), symbols);
        if appends.lookup_count(self.space.len()) > MAX_WORK {
            return true;
        }
        let written = self.directly_written(effects.iter());
        // States for which no appender is sought: written directly, initial or already visited.
        let mut resolved = written.clone();
        resolved[self.initial_state as usize] = true;
        let required: Vec<StateId> =
            self.effects.iter().filter_map(|effect| effect.required_state()).collect();
        for mut to in required {
            while !core::mem::replace(&mut resolved[to as usize], true) {
                let Some((index, from)) =
                    self.unique_appender(to, &effects, (&appends, &written), symbols)
                else {
                    break;
                };
                effects[index] = Effect::CompareAndSwap { from, to };
                resolved.resize(self.space.len(), false);
                to = from;
            }
        }
        let is_unbound =
            |appender: &&u32| matches!(effects[**appender as usize], Effect::Append(_));
        let max_suffix_len = appends.lengths.last().copied().unwrap_or(0);
        // Observed values share long prefixes, so search only the part that each one adds.
        // Fragments overlap by the longest appended text, so that no occurrence is cut in two.
        let fragments = self.space.distinct_suffixes(symbols, max_suffix_len);
        let mut unobserved = Vec::new();
        let mut any_unbound = false;
        for index in 0..appends.texts.len() {
            let (symbol, _) = appends.texts[index];
            let text = symbols.text(symbol).as_bytes();
            // Assume that these appends are unobserved, and retract that if their text occurs.
            let previous_len = unobserved.len();
            unobserved.extend(appends.appenders_at(index).iter().filter(is_unbound).copied());
            let occurs = |fragment: &&[u8]| {
                let mut windows = fragment.windows(text.len().max(1));
                windows.any(|window| window.first() == text.first() && window == text)
            };
            if unobserved.len() > previous_len && (text.is_empty() || fragments.iter().any(occurs))
            {
                unobserved.truncate(previous_len);
                any_unbound = true;
            }
        }
        for index in unobserved {
            effects[index as usize] = Effect::Set(UNOBSERVED);
        }
        for (effect, (_, _, open_effect)) in
            effects.split_off(self.effects.len()).into_iter().zip(open)
        {
            *open_effect = effect;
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
        let mut recorder = HistoryRecorder::new(/* initial_value */ None);
        let names: Vec<&str> = ["c0", "c1", "c2", "c3", "c4"].into_iter().take(ops.len()).collect();
        let key = recorder.intern("x");
        for (name, (verb, text)) in names.iter().zip(ops) {
            let symbol = recorder.intern(text);
            let input = match verb {
                'p' => Input::Put(symbol),
                'a' => Input::Append(symbol),
                _ => Input::Get,
            };
            recorder.call(name, key, input, /* source line */ 0).expect("client should be idle");
        }
        for (name, (verb, text)) in names.iter().zip(ops) {
            let symbol = recorder.intern(text);
            let output = if *verb == 'g' { Output::Found(symbol) } else { Output::Done };
            recorder.complete(name, output, /* source line */ 0).expect("call should be pending");
        }
        let history = recorder.into_history();
        let operations: Vec<u32> = (0..ops.len() as u32).collect();
        // `OPEN` is the largest time, so the history is not truncated.
        let cutoff_time = OPEN;
        (KeyHistory::new(&history, key, &operations, cutoff_time), history.symbols)
    }

    #[test]
    fn unambiguous_append_becomes_compare_and_swap() {
        let ops = [('p', "5."), ('a', "7."), ('a', "17."), ('a', "9."), ('g', "5.17.7.")];
        let (mut key_history, symbols) = key_history(&ops);
        let [after_put, after_first_append, after_second_append] =
            ["5.", "5.17.", "5.17.7."].map(|text| key_history.space.prefix_state(text, &symbols));
        let expected = [
            Effect::Set(after_put),
            Effect::CompareAndSwap { from: after_first_append, to: after_second_append },
            Effect::CompareAndSwap { from: after_put, to: after_first_append },
            Effect::Set(UNOBSERVED),
        ];
        assert_eq!(key_history.effects[..4], expected);
    }

    #[test]
    fn ambiguous_append_stays_an_append() {
        let (key_history, _) = key_history(&[('a', "b"), ('a', "ab"), ('a', "a"), ('g', "ab")]);
        assert!(key_history.effects[..3].iter().all(|effect| matches!(effect, Effect::Append(_))));
    }
}
