//! Rewrites appends into more constrained effects before the search.
//!
//! An append is legal in every state, so the search would have to try concurrent appends in every
//! order. Yet a later read usually reveals the order. If only one append can have produced an
//! observed value, the key's prior value must have been that value without the suffix. The append
//! is then *bound*: it becomes a `CompareAndSwap` from the prior value to the observed one, and the
//! same reasoning is applied to the prior value. An append whose text occurs in no observed value
//! becomes `Set(UNOBSERVED)`. All others remain *unbound*.
//!
//! For example, let `put a`, `append b`, `append c` and `append d` overlap with a read of `acb`.
//! Only `append b` fits the end of that value, so it leads from `ac` to `acb`. Likewise, `append c`
//! leads from `a` to `ac`. Nothing read a `d`, so `append d` leaves the key in a state that no read
//! matches.
//!
//! The parent module defines the terms.

use super::key_history::{Effect, KeyHistory, OpenOp};
use super::space::{StateId, UNOBSERVED};
use crate::symbol::{Symbol, SymbolTable};
use alloc::vec::Vec;

/// The analysis is skipped if it needs more suffix lookups than this.
const MAX_WORK: usize = 20_000_000;

/// Maps appended texts to their *appenders*: the positions of the appends in a list of effects.
#[derive(Clone, Debug, Default)]
struct AppendIndex {
    /// The distinct texts, in alphabetical order.
    texts: Vec<AppendedText>,
    /// Grouped by text.
    appenders: Vec<u32>,
    /// The distinct lengths of the texts, in ascending order.
    lengths: Vec<usize>,
}

#[derive(Clone, Copy, Debug)]
struct AppendedText {
    symbol: Symbol,
    /// The offset in `AppendIndex::appenders` at which this text's group starts.
    first_appender: usize,
}

/// One way in which an append could have produced some value.
#[derive(Clone, Copy, Debug)]
struct SuffixMatch<'a> {
    appender: u32,
    /// The value before the append.
    prefix: &'a str,
}

/// The append that must have produced some state.
struct Binding {
    appender: usize,
    prior_state: StateId,
}

/// A class of appends and a state that it may produce. The derived order sorts by class.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct AppendProducer {
    pub(super) class: u32,
    pub(super) state: StateId,
}

impl AppendIndex {
    fn new(effects: &[Effect], symbols: &SymbolTable) -> Self {
        let text = |symbol: Symbol| symbols.text(symbol);
        let mut appends: Vec<(Symbol, u32)> = Vec::new();
        for (effect, appender) in effects.iter().zip(0..) {
            if let Effect::Append(suffix) = *effect {
                appends.push((suffix, appender));
            }
        }
        appends.sort_by_key(|&(suffix, appender)| (text(suffix), appender));
        let mut append_index = Self::default();
        for (index, (symbol, appender)) in appends.into_iter().enumerate() {
            // Compare texts, not symbols: two symbols have an empty text, namely the empty string
            // and `ABSENT`, the value of a missing key.
            if append_index.texts.last().is_none_or(|last| text(last.symbol) != text(symbol)) {
                append_index.texts.push(AppendedText { symbol, first_appender: index });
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

    /// The appends whose text is a suffix of `text`. Empty appends match only the empty string,
    /// which they produce from an absent key.
    fn suffix_matches<'a>(
        &self,
        text: &'a str,
        symbols: &SymbolTable,
    ) -> impl Iterator<Item = SuffixMatch<'a>> {
        let min_len = text.len().min(1);
        let lengths =
            self.lengths.iter().filter(move |length| (min_len..=text.len()).contains(*length));
        let splits = lengths.filter_map(move |length| text.split_at_checked(text.len() - length));
        splits.flat_map(move |(prefix, suffix)| {
            let appenders =
                self.find(suffix, symbols).map_or(&[][..], |index| self.appenders_at(index));
            appenders.iter().map(move |&appender| SuffixMatch { appender, prefix })
        })
    }

    /// The index of `suffix` in `texts`.
    fn find(&self, suffix: &str, symbols: &SymbolTable) -> Option<usize> {
        self.texts.binary_search_by_key(&suffix, |text| symbols.text(text.symbol)).ok()
    }

    /// The appenders of `texts[index]`.
    fn appenders_at(&self, index: usize) -> &[u32] {
        let end =
            self.texts.get(index + 1).map_or(self.appenders.len(), |next| next.first_appender);
        &self.appenders[self.texts[index].first_appender..end]
    }
}

impl KeyHistory {
    /// Lists, in sorted order, the required states that each class of appends may produce. The
    /// search uses them to prune branches in which a required state has no producer left. If they
    /// cost too much to compute, clearing `producers_known` disables that pruning.
    pub(super) fn append_producers(&mut self, symbols: &SymbolTable) -> Vec<AppendProducer> {
        let appends = AppendIndex::new(&self.class_effects, symbols);
        let mut producers: Vec<AppendProducer> = Vec::new();
        if appends.texts.is_empty() {
            return producers;
        }
        if appends.lookup_count(self.consumer_counts.len()) > MAX_WORK {
            self.producers_known = false;
            return producers;
        }
        let written = self.directly_written(&self.class_effects);
        for state in 0..self.consumer_counts.len() as StateId {
            if self.consumer_counts[state as usize] == 0 {
                continue;
            }
            let Some(text) = self.space.text(state, symbols) else { continue };
            let mut candidates = appends.suffix_matches(text, symbols).peekable();
            while let Some(SuffixMatch { appender: class, prefix }) = candidates.next() {
                // The reachability test only narrows a choice, so skip it for a sole candidate.
                // Listing an impossible producer is safe; it merely weakens pruning.
                let is_only_candidate = candidates.peek().is_none()
                    && producers.last().is_none_or(|producer| producer.state != state);
                if is_only_candidate || self.may_be_reachable(prefix, &appends, &written, symbols) {
                    producers.push(AppendProducer { class, state });
                }
            }
        }
        producers.sort();
        producers
    }

    /// Marks the states produced by a `Set` or `CompareAndSwap`.
    fn directly_written(&self, effects: &[Effect]) -> Vec<bool> {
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
        if text.is_empty() || appends.suffix_matches(text, symbols).next().is_some() {
            return true;
        }
        let state = self.space.prefix_state(text, symbols);
        state == self.initial_state || written.get(state as usize) == Some(&true)
    }

    /// The only append that can produce `to`, and its prior state. `to` must not be written
    /// directly. `None` if either the append or its prior state is not unique.
    fn unique_appender(
        &mut self,
        to: StateId,
        effects: &[Effect],
        appends: &AppendIndex,
        written: &[bool],
        symbols: &SymbolTable,
    ) -> Option<Binding> {
        let text = self.space.text(to, symbols)?;
        let matches = appends.suffix_matches(text, symbols);
        let mut candidates = matches.filter(|candidate| is_unbound(effects, candidate.appender));
        let mut chosen = candidates.next()?;
        if let Some(second) = candidates.next() {
            // Several appends fit, so rule out those whose prior value nothing can produce.
            let all = [chosen, second].into_iter().chain(candidates);
            let mut feasible = all.filter(|candidate| {
                self.may_be_reachable(candidate.prefix, appends, written, symbols)
            });
            chosen = feasible.next()?;
            if feasible.next().is_some() {
                return None;
            }
        }
        // An empty prefix leaves two possible prior states: an absent key and the empty string.
        if chosen.prefix.is_empty() {
            return None;
        }
        let prior_state = self.space.prefix_state(chosen.prefix, symbols);
        Some(Binding { appender: chosen.appender as usize, prior_state })
    }

    /// Applies the rewrites in the module documentation. Returns true if unbound appends remain.
    pub(super) fn bind_appends(&mut self, open_ops: &mut [OpenOp], symbols: &SymbolTable) -> bool {
        let mut effects: Vec<Effect> = self.all_effects(open_ops).collect();
        let appends = AppendIndex::new(&effects, symbols);
        if appends.lookup_count(self.space.len()) > MAX_WORK {
            return true;
        }
        self.bind_observed_appends(&mut effects, &appends, symbols);
        let any_unbound = self.rewrite_unobserved_appends(&mut effects, &appends, symbols);
        let open_effects = effects.split_off(self.effects.len());
        for (open_op, effect) in open_ops.iter_mut().zip(open_effects) {
            open_op.effect = effect;
        }
        self.effects = effects;
        any_unbound
    }

    /// Walks backwards from each required state, binding appends for as long as they are unique.
    fn bind_observed_appends(
        &mut self,
        effects: &mut [Effect],
        appends: &AppendIndex,
        symbols: &SymbolTable,
    ) {
        let written = self.directly_written(effects);
        // States for which no appender is sought: written directly, initial or already visited.
        let mut resolved = written.clone();
        resolved[self.initial_state as usize] = true;
        let required: Vec<StateId> =
            self.effects.iter().filter_map(|effect| effect.required_state()).collect();
        for mut to in required {
            while !resolved[to as usize] {
                resolved[to as usize] = true;
                let Some(binding) = self.unique_appender(to, effects, appends, &written, symbols)
                else {
                    break;
                };
                effects[binding.appender] =
                    Effect::CompareAndSwap { from: binding.prior_state, to };
                // The prior state may have been interned only now.
                resolved.resize(self.space.len(), false);
                to = binding.prior_state;
            }
        }
    }

    /// Turns the unbound appends whose text occurs in no observed value into `Set(UNOBSERVED)`.
    /// Returns true if other unbound appends remain.
    fn rewrite_unobserved_appends(
        &self,
        effects: &mut [Effect],
        appends: &AppendIndex,
        symbols: &SymbolTable,
    ) -> bool {
        let max_suffix_len = appends.lengths.last().copied().unwrap_or(0);
        // Observed values share long prefixes, so search only the part that each one adds.
        // Fragments overlap by the longest appended text, so that no occurrence is cut in two.
        let fragments = self.space.distinct_suffixes(symbols, max_suffix_len);
        let mut any_unbound = false;
        for (index, appended) in appends.texts.iter().enumerate() {
            let appenders = appends.appenders_at(index);
            if !appenders.iter().any(|appender| is_unbound(effects, *appender)) {
                continue;
            }
            let text = symbols.text(appended.symbol).as_bytes();
            if text.is_empty() || fragments.iter().any(|fragment| occurs_in(text, fragment)) {
                any_unbound = true;
                continue;
            }
            for appender in appenders {
                if is_unbound(effects, *appender) {
                    effects[*appender as usize] = Effect::Set(UNOBSERVED);
                }
            }
        }
        any_unbound
    }
}

fn is_unbound(effects: &[Effect], appender: u32) -> bool {
    matches!(effects[appender as usize], Effect::Append(_))
}

/// Whether `text`, which must not be empty, is a substring of `fragment`.
fn occurs_in(text: &[u8], fragment: &[u8]) -> bool {
    // Testing the first byte avoids most of the calls that compare whole slices.
    fragment.windows(text.len()).any(|window| window.first() == text.first() && window == text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{HistoryRecorder, Input, OPEN, Output};

    /// The history of one key, and the texts of its symbols.
    struct Fixture {
        key_history: KeyHistory,
        symbols: SymbolTable,
    }

    /// Builds a history of concurrent puts (`p`), appends (`a`) and gets (`g`).
    fn key_history(ops: &[(char, &str)]) -> Fixture {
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
        Fixture {
            key_history: KeyHistory::new(&history, key, &operations, cutoff_time),
            symbols: history.symbols,
        }
    }

    #[test]
    fn unambiguous_append_becomes_compare_and_swap() {
        let ops = [('p', "5."), ('a', "7."), ('a', "17."), ('a', "9."), ('g', "5.17.7.")];
        let Fixture { mut key_history, symbols } = key_history(&ops);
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
        let Fixture { key_history, .. } =
            key_history(&[('a', "b"), ('a', "ab"), ('a', "a"), ('g', "ab")]);
        assert!(key_history.effects[..3].iter().all(|effect| matches!(effect, Effect::Append(_))));
    }

    #[test]
    fn empty_append_does_not_match_inside_a_character() {
        let mut symbols = SymbolTable::default();
        let effects = ["", "a"].map(|text| Effect::Append(symbols.intern(text)));
        let appends = AppendIndex::new(&effects, &symbols);
        assert_eq!(appends.suffix_matches("é", &symbols).count(), 0);
    }
}
