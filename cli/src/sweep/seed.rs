//! Seed ranges and their division into parts that run on separate machines.

use std::fmt;
use std::str::FromStr;

/// An invalid `--seeds` or `--part` argument.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum ParseError {
    #[error("expected a non-empty range, such as `1..100` for seeds 1 to 99")]
    Range,
    #[error("expected `K/N` with K from 1 to N, such as `2/5`")]
    Part,
}

/// The seeds from `start` up to but excluding `end`, written `start..end`. It is never empty.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SeedRange {
    pub start: u64,
    pub end: u64,
}

impl FromStr for SeedRange {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        let invalid = || ParseError::Range;
        let (start, end) = text.split_once("..").ok_or_else(invalid)?;
        let number = |text: &str| text.parse().map_err(|_| invalid());
        let (start, end) = (number(start)?, number(end)?);
        if start < end { Ok(Self { start, end }) } else { Err(invalid()) }
    }
}

/// Part K of N takes every Nth seed, starting with the Kth.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SweepPart {
    /// One-based part number.
    pub number: u64,
    /// Total number of parts.
    pub count: u64,
}

impl SweepPart {
    /// The only part of a sweep that is not divided.
    pub const WHOLE: Self = Self { number: 1, count: 1 };

    /// The seeds of `range` that belong to this part.
    pub fn seeds(self, range: SeedRange) -> impl Iterator<Item = u64> {
        let first = range.start.saturating_add(self.number - 1);
        let step = usize::try_from(self.count).unwrap_or(usize::MAX);
        (first..range.end).step_by(step)
    }
}

impl fmt::Display for SweepPart {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}/{}", self.number, self.count)
    }
}

impl FromStr for SweepPart {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        let invalid = || ParseError::Part;
        let (number, count) = text.split_once('/').ok_or_else(invalid)?;
        let parse = |text: &str| text.parse().map_err(|_| invalid());
        let (number, count) = (parse(number)?, parse(count)?);
        if (1..=count).contains(&number) { Ok(Self { number, count }) } else { Err(invalid()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_ranges_and_parts() {
        assert_eq!("3..7".parse(), Ok(SeedRange { start: 3, end: 7 }));
        assert!("7..3".parse::<SeedRange>().is_err() && "7".parse::<SeedRange>().is_err());
        assert_eq!("2/5".parse(), Ok(SweepPart { number: 2, count: 5 }));
        assert!("6/5".parse::<SweepPart>().is_err() && "0/5".parse::<SweepPart>().is_err());
    }

    #[test]
    fn parts_cover_a_range_without_overlap() {
        let range = SeedRange { start: 10, end: 33 };
        let part_seeds = |number| SweepPart { number, count: 4 }.seeds(range);
        let mut seeds: Vec<u64> = (1..=4).flat_map(part_seeds).collect();
        seeds.sort_unstable();
        assert_eq!(seeds, SweepPart::WHOLE.seeds(range).collect::<Vec<_>>());
        assert_eq!(seeds.len(), 23);
    }
}
