//! Zone constraints (Gibbons and Korach, *Testing Shared Memories*, 1997).
//!
//! A value with a single producer is current for one contiguous interval. Among the operations that
//! write or read it, the interval starts by the earliest return and lasts at least until the latest
//! call. Intervals cannot overlap: if two zones fit in neither order, the history is not
//! linearizable, and no zone may begin while a pending one must precede it.

use super::key_history::KeyHistory;
use super::space::State;
use crate::history::OPEN;
use alloc::vec::Vec;

#[derive(Clone, Debug, Default)]
pub(super) struct Zones {
    /// Zone index by state, or `NONE`.
    places: Vec<u32>,
    /// (earliest return, latest call) per zone, sorted by the former.
    spans: Vec<(u32, u32)>,
    /// Bit set of the zones that have not begun.
    waiting: Vec<u64>,
}

const NONE: u32 = u32::MAX;

impl Zones {
    /// Creates a zone for each required state with exactly one producer.
    pub(super) fn new(sheet: &KeyHistory) -> Self {
        let states = sheet.made.len();
        let mut all = alloc::vec![(OPEN, 0); states];
        let mut see = |state: State, call: u32, back: u32| {
            let (due, held) = &mut all[state as usize];
            (*due, *held) = ((*due).min(back), (*held).max(call));
        };
        for (row, act) in sheet.acts.iter().enumerate() {
            let (call, back) = (sheet.rows.calls[row], sheet.rows.backs[row]);
            for state in sheet.makes(sheet.rows.classes[row]).iter().copied().chain(act.wants()) {
                see(state, call, back);
            }
        }
        for group in &sheet.rows.groups {
            for state in sheet.makes(group.class) {
                group.calls.iter().for_each(|call| see(*state, *call, OPEN));
            }
        }
        let zones = |state: &usize| {
            let wanted = sheet.need.get(*state).is_some_and(|need| *need > 0);
            sheet.knows_makers
                && wanted
                && sheet.made[*state] == 1
                && *state != sheet.start as usize
        };
        let mut sorted: Vec<(u32, u32)> =
            (0..states).filter(zones).map(|state| (all[state].0, state as u32)).collect();
        sorted.sort();
        let mut places = alloc::vec![NONE; states];
        for (place, (_, state)) in (0..).zip(&sorted) {
            places[*state as usize] = place;
        }
        let spans: Vec<_> = sorted.iter().map(|(_, state)| all[*state as usize]).collect();
        let mut waiting = alloc::vec![u64::MAX; spans.len().div_ceil(64)];
        if let Some(last) = waiting.last_mut() {
            *last >>= (64 - spans.len() % 64) % 64;
        }
        Self { places, spans, waiting }
    }

    /// Whether two zones fit in neither order.
    pub(super) fn contradict(&self) -> bool {
        // The two latest calls in each prefix of `intervals`.
        let (mut first, mut second) = ((0, NONE), (0, NONE));
        let mut longest = Vec::with_capacity(self.spans.len());
        for (place, (_, held)) in (0..).zip(&self.spans) {
            if *held >= first.0 {
                (first, second) = ((*held, place), first);
            } else if *held >= second.0 {
                second = (*held, place);
            }
            longest.push((first, second));
        }
        (0..).zip(&self.spans).any(|(place, (due, held))| {
            let before = self.spans.partition_point(|(other, _)| other < held);
            before.checked_sub(1).is_some_and(|last| {
                let (first, second) = longest[last];
                let other = if first.1 == place { second } else { first };
                other.1 != NONE && other.0 > *due
            })
        })
    }

    /// Records that the state's producer was linearized (`placed`) or undone.
    pub(super) fn begin(&mut self, state: State, placed: bool) {
        if let Some(place) = self.places.get(state as usize).filter(|place| **place != NONE) {
            let bit = 1 << (place % 64);
            let word = &mut self.waiting[*place as usize / 64];
            *word = if placed { *word & !bit } else { *word | bit };
        }
    }

    /// Whether no other pending zone must start before this state's zone ends.
    pub(super) fn may_begin(&self, state: State) -> bool {
        let Some(place) = self.places.get(state as usize).filter(|place| **place != NONE) else {
            return true;
        };
        let (_, held) = self.spans[*place as usize];
        let other = self.waiting().find(|other| other != place);
        other.is_none_or(|other| self.spans[other as usize].0 > held)
    }

    /// Pending zones, by earliest return.
    fn waiting(&self) -> impl Iterator<Item = u32> {
        (0..).zip(&self.waiting).flat_map(|(at, word)| {
            let mut rest = *word;
            core::iter::from_fn(move || {
                let bit = (rest != 0).then(|| rest.trailing_zeros())?;
                rest &= rest - 1;
                Some(64 * at + bit)
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Input, OPEN, Output, Record};

    /// Builds zones from `(verb, value)` puts and gets.
    fn zones(asked: &[(char, &str)], at_once: bool) -> Zones {
        let mut record = Record::new(None);
        let names = ["c0", "c1", "c2", "c3", "c4"];
        let key = record.word("x");
        let returns = |record: &mut Record, name: &str, (verb, text): (char, &str)| {
            let found = Output::Found(record.word(text));
            let output = if verb == 'g' { found } else { Output::Done };
            record.back(name, output, 0).expect("it is open");
        };
        for (name, (verb, text)) in names.iter().zip(asked) {
            let word = record.word(text);
            let input = if *verb == 'g' { Input::Get } else { Input::Put(word) };
            record.call(name, key, input, 0).expect("nothing is open");
            if !at_once {
                returns(&mut record, name, (*verb, text));
            }
        }
        if at_once {
            names.iter().zip(asked).for_each(|(name, it)| returns(&mut record, name, *it));
        }
        let operations: Vec<u32> = (0..asked.len() as u32).collect();
        Zones::new(&KeyHistory::new(&record.history(), key, &operations, OPEN))
    }

    #[test]
    fn a_value_that_is_read_after_another_contradicts_it() {
        let asked = [('p', "1"), ('p', "2"), ('g', "2"), ('g', "1")];
        assert!(zones(&asked, false).contradict());
        assert!(!zones(&asked, true).contradict());
        assert!(!zones(&asked[..3], false).contradict());
        let twice = [('p', "1"), ('p', "2"), ('g', "2"), ('p', "1"), ('g', "1")];
        assert!(!zones(&twice, false).contradict(), "what two may have written can come back");
    }

    #[test]
    fn none_begins_while_another_would_have_to_wait_too_long() {
        let mut zones = zones(&[('p', "1"), ('g', "1"), ('p', "2"), ('g', "2")], false);
        let state = |place: u32| zones.places.iter().position(|at| *at == place);
        let [one, two] = [0, 1].map(|place| state(place).expect("it has one") as State);
        assert!(zones.may_begin(one) && !zones.may_begin(two));
        zones.begin(one, true);
        assert!(zones.may_begin(two));
        zones.begin(one, false);
        assert!(!zones.may_begin(two));
    }
}
