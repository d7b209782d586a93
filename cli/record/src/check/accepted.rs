//! Reads the file of `--accept`, which lists the findings that a team has decided to tolerate.
//!
//! A threshold, such as 5 % of the calls, would let a new scatter hide behind the old ones. Each
//! line therefore names one finding, by its category and the fingerprint of its text. A limit on
//! the calls may follow, and `#` starts a comment:
//!
//! ```text
//! scatter 5be1d0a39c7f2e84  # The nightly revenue report.
//! not-analyzed 0c41e7b2d98a6f35 2  # The migrations have two DO blocks.
//! ```
//!
//! A statement whose route changes has another category, so its old line no longer accepts it.

use shardlab_routing::Category;
use std::collections::BTreeMap;
use std::fmt::{self, Display, Formatter};

const FINGERPRINT_DIGITS: usize = 16;

/// Identifies a finding across runs.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct FindingId {
    pub(super) category: Category,
    pub(super) fingerprint: u64,
}

/// One line of the file.
#[derive(Clone, Copy)]
pub(super) struct Acceptance {
    pub(super) line_number: usize,
    pub(super) max_calls: Option<u64>,
}

/// The findings that do not fail a run.
#[derive(Default)]
pub struct AcceptedFindings {
    pub(super) by_id: BTreeMap<FindingId, Acceptance>,
}

impl AcceptedFindings {
    /// Parses the text of the file. If two lines name the same finding, the later one counts.
    pub fn parse(text: &str) -> Result<Self, String> {
        let mut by_id = BTreeMap::new();
        for (line, line_number) in text.lines().zip(1..) {
            let before_comment = line.split('#').next().unwrap_or_default();
            let words: Vec<&str> = before_comment.split_whitespace().collect();
            if words.is_empty() {
                continue;
            }
            let error = || {
                format!(
                    "line {line_number}: expected a category and a fingerprint as the report \
                     prints them, and optionally a number of calls"
                )
            };
            let (id, limit) = words.split_at(words.len().min(2));
            let max_calls = match limit {
                [] => None,
                [calls] => Some(calls.parse().map_err(|_| error())?),
                _ => return Err(error()),
            };
            let id = FindingId::parse(id).ok_or_else(error)?;
            by_id.insert(id, Acceptance { line_number, max_calls });
        }
        Ok(Self { by_id })
    }
}

impl FindingId {
    fn parse(words: &[&str]) -> Option<Self> {
        let [keyword, digits] = words else { return None };
        let fingerprint = u64::from_str_radix(digits, 16).ok()?;
        let category = Category::from_keyword(keyword)?;
        (digits.len() == FINGERPRINT_DIGITS).then_some(Self { category, fingerprint })
    }
}

impl Display for FindingId {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} {:0FINGERPRINT_DIGITS$x}", self.category.keyword(), self.fingerprint)
    }
}
