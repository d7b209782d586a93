//! Assigns dense IDs to composite keys in first-seen order, one column at a time.

use super::Keys;
use super::join::END;
use super::lane::{Lane, Unit, is_null, picks};
use crate::value::Value;
use alloc::vec;
use alloc::vec::Vec;

/// One level per key column. NULL equals NULL.
#[derive(Clone, Debug, Default)]
pub(super) struct Numbering(Vec<Level>);

/// Maps (prefix ID, column value) to the ID of the longer prefix.
#[derive(Clone, Debug, Default)]
struct Level {
    /// If `None`, values are encoded as their ID in `values`.
    unit: Option<Unit>,
    values: Keys,
    /// Direct-address table for small words with prefix 0, the common case.
    near: Vec<u32>,
    /// Linear-probing table for all other keys.
    places: Vec<Place>,
    far: usize,
    count: u32,
}

#[derive(Clone, Copy, Debug)]
struct Place {
    word: i64,
    /// Twice the prefix ID, plus one if the value is NULL.
    before: u32,
    number: u32,
}

impl Level {
    #[inline(always)]
    fn place(places: &[Place], word: i64, before: u32) -> usize {
        let mixed = (word as u64 ^ u64::from(before) << 36).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let mask = places.len() - 1;
        let mut at =
            (mixed >> 32 >> mask.leading_zeros().saturating_sub(usize::BITS - 32)) as usize;
        loop {
            let place = &places[at & mask];
            if place.number == END || place.word == word && place.before == before {
                return at & mask;
            }
            at += 1;
        }
    }

    /// Assigns the next ID. `rows` bounds the size of the direct table.
    fn enter(&mut self, word: i64, before: u32, rows: usize) -> u32 {
        let number = self.count;
        self.count += 1;
        if before == 0 && (word as u64) < (u64::from(number).max(rows as u64) * 64).min(1 << 24) {
            if self.near.len() <= word as usize {
                self.near.resize(word as usize + 1, END);
            }
            self.near[word as usize] = number;
            return number;
        }
        self.far += 1;
        if self.far * 2 > self.places.len() {
            let free =
                vec![Place { word: 0, before: 0, number: END }; (self.far * 4).next_power_of_two()];
            for place in core::mem::replace(&mut self.places, free) {
                if place.number != END {
                    let at = Self::place(&self.places, place.word, place.before);
                    self.places[at] = place;
                }
            }
        }
        let at = Self::place(&self.places, word, before);
        self.places[at] = Place { word, before, number };
        number
    }

    /// Resolves first-column words until one misses the direct table; returns how many.
    fn recall(&self, numbers: &mut [u32], words: &[i64]) -> usize {
        let known =
            |word: &i64| self.near.get(usize::try_from(*word).ok()?).filter(|it| **it != END);
        let mut done = 0;
        for (number, word) in numbers.iter_mut().zip(words) {
            let Some(known) = known(word) else { break };
            (*number, done) = (*known, done + 1);
        }
        done
    }

    /// Like `lookup_direct`, but inserts new words until one needs hashing.
    fn small(&mut self, numbers: &mut [u32], words: &[i64], enters: bool) -> usize {
        let mut done = 0;
        loop {
            done += self.recall(&mut numbers[done..], &words[done..]);
            if done == numbers.len() || !enters || self.far > 0 {
                return done;
            }
            numbers[done] = self.enter(words[done], 0, numbers.len());
            done += 1;
        }
    }

    /// Extends each row's prefix ID by one column.
    fn tell(&mut self, numbers: &mut [u32], words: &[i64], nulls: &[bool], enters: bool) {
        let rows = numbers.len();
        for at in 0..rows {
            if numbers[at] == END {
                continue;
            }
            let (mut word, mut before) = (words[at], numbers[at] * 2);
            if is_null(nulls, at) {
                (word, before) = (0, before + 1);
            }
            let is_near = before == 0 && (word as u64) < self.near.len() as u64;
            let mut number = if is_near { self.near[word as usize] } else { END };
            if self.far > 0 && number == END {
                number = self.places[Self::place(&self.places, word, before)].number;
            }
            if enters && number == END {
                number = self.enter(word, before, rows);
            }
            numbers[at] = number;
        }
    }

    fn word(&mut self, value: Value, enters: bool) -> i64 {
        let number =
            if enters { Some(self.values.enter(&[value]).0) } else { self.values.find(&[value]) };
        number.map_or(-1, |it| it as i64)
    }
}

fn unit(lane: &Lane<'_>) -> Option<Unit> {
    match lane {
        Lane::Words(words) if words.unit != Unit::Real => Some(words.unit),
        _ => None,
    }
}

impl Numbering {
    pub(super) fn new(lanes: &[Lane<'_>], takes_any: bool) -> Self {
        let level = |lane| Level { unit: unit(lane).filter(|_| !takes_any), ..Level::default() };
        Self(lanes.iter().map(level).collect())
    }

    pub(super) fn fits(&self, lanes: &[Lane<'_>]) -> bool {
        let fits = |(level, lane): (&Level, _)| level.unit.is_none() || level.unit == unit(lane);
        self.0.len() == lanes.len() && self.0.iter().zip(lanes).all(fits)
    }

    pub(super) fn len(&self) -> usize {
        self.0.last().map_or(0, |level| level.count as usize)
    }

    /// Inserts concatenated keys. Requires an untyped interner.
    pub(super) fn enter(&mut self, values: &[Value]) {
        for key in values.chunks(self.0.len().max(1)) {
            let mut number = [0];
            for (level, value) in self.0.iter_mut().zip(key) {
                let word = level.word(value.clone(), true);
                level.tell(&mut number, &[word], &[], true);
            }
        }
    }

    /// Unknown keys map to `END` unless `insert_missing` is set.
    pub(super) fn numbers(&mut self, lanes: &[Lane<'_>], len: usize, enters: bool) -> Vec<u32> {
        let mut numbers = vec![0; len];
        for (column, (level, lane)) in self.0.iter_mut().zip(lanes).enumerate() {
            if let (Some(_), Lane::Words(words)) = (level.unit, lane) {
                let is_plain = column == 0 && words.nulls.is_empty();
                let done =
                    if is_plain { level.small(&mut numbers, &words.values, enters) } else { 0 };
                level.tell(&mut numbers[done..], &words.values[done..], &words.nulls, enters);
                continue;
            }
            let few = lane.few();
            let value = |at: usize| few.map_or_else(|| lane.value(at), |it| it.1[at].clone());
            let count = few.map_or(len, |it| it.1.len());
            let words: Vec<i64> = (0..count).map(|at| level.word(value(at), enters)).collect();
            level.tell(&mut numbers, &picks(&words, few.map(|it| it.0)), &[], enters);
        }
        numbers
    }
}
