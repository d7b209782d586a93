//! Enumerates or uniformly samples the interleavings of a scenario's session steps.
//!
//! An isolation anomaly appears only if the steps of concurrent transactions run in a particular
//! order. To find those orders, the scenario is rewritten with its steps merged in every way that
//! keeps each session's own order. Each interleaving has a number, its *rank*, from which it can be
//! built directly. If a session has k of the n remaining steps, then k/n of the remaining
//! interleavings continue with it, so the rank selects the next session much as a digit selects a
//! range.
//!
//! For example, the steps `a1 a2` and `b1` have 3 interleavings. Two thirds of them, the ranks 0
//! and 1, start with `a1`, and rank 2 starts with `b1`. If there are too many to enumerate,
//! choosing each next session with probability k/n samples them uniformly.
//!
//! Captions and expectations are dropped, because they describe the original order.
//!
//! Invariant: the same rank or seed yields the same scenario, and no input causes a panic.

use super::ast::Command;
use super::parse::{ParsedScenario, parse};
use super::rewrite::source_statements;
use crate::lab::Registry;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Rng;

/// An arbitrary label that keeps these draws apart from other uses of the same seed.
const SAMPLING_RNG_STREAM: u64 = 0x6f72_6465;

/// A scenario's text, taken apart so that its session steps can be put in any order.
#[derive(Clone, Debug)]
pub struct Interleavings {
    /// The source before the first step.
    prefix: String,
    /// The remaining source, without the steps.
    suffix: String,
    /// The steps of each session, as lines.
    sessions: Vec<Vec<String>>,
    total: u64,
}

/// The multinomial coefficient of the session lengths, saturating at `u64::MAX`.
fn count_interleavings(session_lengths: impl Iterator<Item = usize>) -> u64 {
    let (mut step_count, mut combinations) = (0_u128, 1_u128);
    for count in session_lengths {
        for position in 1..=count as u128 {
            step_count += 1;
            // The division is exact: each intermediate value is itself a multinomial coefficient.
            combinations = combinations.saturating_mul(step_count) / position;
            if combinations > u128::from(u64::MAX) {
                return u64::MAX;
            }
        }
    }
    combinations as u64
}

/// Draws one of all remaining steps, and returns its session. `remaining` counts them by session.
fn draw_session(remaining: &[usize], rng: &mut Rng) -> usize {
    let step_count: usize = remaining.iter().sum();
    let mut draw = rng.below(step_count as u64) as usize;
    let mut session = 0;
    while draw >= remaining[session] {
        draw -= remaining[session];
        session += 1;
    }
    session
}

/// The position of one interleaving among those that begin with the steps chosen so far.
struct RankCursor {
    rank: u64,
    /// The number of those interleavings.
    combinations: u64,
}

impl RankCursor {
    /// Divides the interleavings into one branch for each session that may go next, and descends
    /// into the branch that holds the rank. A rank beyond all branches takes the last one.
    fn next_session(&mut self, remaining: &[usize]) -> usize {
        let step_count = remaining.iter().sum::<usize>() as u128;
        let mut last_session = 0;
        for (session, &count) in remaining.iter().enumerate().filter(|(_, count)| **count > 0) {
            let branch_size = (u128::from(self.combinations) * count as u128 / step_count) as u64;
            if self.rank < branch_size {
                self.combinations = branch_size;
                return session;
            }
            self.rank -= branch_size;
            last_session = session;
        }
        last_session
    }
}

impl Interleavings {
    /// Returns `None` if there are diagnostics, or fewer than two sessions with untimed steps.
    #[must_use]
    pub fn from_source(labs: Registry, text: &str) -> Option<Self> {
        let ParsedScenario { scenario, diagnostics } = parse(labs, text);
        if !diagnostics.is_empty() {
            return None;
        }
        let mut names: Vec<&str> = Vec::new();
        let mut sessions: Vec<Vec<String>> = Vec::new();
        let (mut prefix, mut suffix) = (String::new(), String::new());
        for source in source_statements(text) {
            let line_number = source.line.number;
            // A statement moves together with the indented lines that continue it.
            let line = &text[source.bytes.clone()];
            let mut statements =
                scenario.statements.iter().filter(|statement| statement.line == line_number);
            let is_step = statements.clone().any(|statement| statement.command.is_session_step());
            // Only an untimed step, which begins with its subject, is reordered.
            if is_step
                && let [subject, colon, ..] = source.line.tokens[..]
                && colon.raw == ":"
            {
                // A step of `a.t1` must keep its place among those of `t1`.
                let name = subject.raw.split_once('.').map_or(subject.raw, |(_, session)| session);
                let step = String::from(line.trim());
                if let Some(session) = names.iter().position(|known| *known == name) {
                    sessions[session].push(step);
                } else {
                    names.push(name);
                    sessions.push(Vec::from([step]));
                }
                continue;
            }
            let is_caption =
                statements.any(|statement| matches!(statement.command, Command::Caption(_)));
            if is_caption || source.is_about_results() {
                continue;
            }
            let part = if sessions.is_empty() { &mut prefix } else { &mut suffix };
            for physical_line in line.lines() {
                part.push_str(physical_line);
                part.push('\n');
            }
        }
        let total = count_interleavings(sessions.iter().map(Vec::len));
        (sessions.len() > 1).then_some(Self { prefix, suffix, sessions, total })
    }

    /// The number of interleavings, saturating at `u64::MAX`.
    #[must_use]
    pub fn total(&self) -> u64 {
        self.total
    }

    /// The scenario text of the interleaving with the given rank (its index in `0..total()`), or of
    /// a random one drawn with that seed if `is_sampled`.
    #[must_use]
    pub fn text(&self, rank_or_seed: u64, is_sampled: bool) -> String {
        let mut remaining: Vec<usize> = self.sessions.iter().map(Vec::len).collect();
        let mut rng = Rng::derive(rank_or_seed, SAMPLING_RNG_STREAM);
        let mut cursor = RankCursor { rank: rank_or_seed, combinations: self.total };
        let mut text = self.prefix.clone();
        while remaining.iter().any(|count| *count > 0) {
            let session = if is_sampled {
                draw_session(&remaining, &mut rng)
            } else {
                cursor.next_session(&remaining)
            };
            let steps = &self.sessions[session];
            text.push_str(&steps[steps.len() - remaining[session]]);
            text.push('\n');
            remaining[session] -= 1;
        }
        text.push_str(&self.suffix);
        text
    }
}

#[cfg(test)]
mod tests {
    use super::count_interleavings;

    #[test]
    fn interleaving_count_saturates() {
        assert_eq!(count_interleavings([4, 4].into_iter()), 70);
        assert_eq!(count_interleavings([2, 2, 2].into_iter()), 90);
        assert_eq!(count_interleavings([60, 60, 60].into_iter()), u64::MAX);
    }
}
