//! Enumerates or uniformly samples the interleavings of a scenario's session steps.
//!
//! Each session keeps its program order. Captions and expectations are dropped, because they
//! describe the original order.
//!
//! Invariant: never panics, and the same number yields the same scenario.

use super::command::Command;
use super::parse::parse;
use crate::lab::Registry;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Rng;

#[derive(Clone, Debug)]
pub struct Interleavings {
    before: String,
    after: String,
    /// The steps of each session, as lines.
    sessions: Vec<Vec<String>>,
    total: u64,
}

/// The multinomial coefficient of the session lengths, saturating at `u64::MAX`.
fn orders(steps: impl Iterator<Item = usize>) -> u64 {
    let (mut all, mut ways) = (0_u128, 1_u128);
    for count in steps {
        for place in 1..=count as u128 {
            all += 1;
            // The division is exact: each intermediate value is itself a multinomial coefficient.
            ways = ways.saturating_mul(all) / place;
            if ways > u128::from(u64::MAX) {
                return u64::MAX;
            }
        }
    }
    ways as u64
}

impl Interleavings {
    /// Returns `None` if there are diagnostics, or fewer than two sessions with untimed steps.
    #[must_use]
    pub fn of(labs: Registry, text: &str) -> Option<Self> {
        let (scenario, problems) = parse(labs, text);
        if !problems.is_empty() {
            return None;
        }
        let mut names: Vec<&str> = Vec::new();
        let mut sessions: Vec<Vec<String>> = Vec::new();
        let (mut before, mut after) = (String::new(), String::new());
        for (number, line) in (1..).zip(text.lines()) {
            let mut own = scenario.statements.iter().filter(|it| it.line == number);
            let step = own.clone().find(|it| it.what.is_step());
            let name = line.split_once(':').map(|(name, _)| name.trim());
            if let (Some(_), Some(name)) = (step, name.filter(|name| !name.contains(' '))) {
                let at = names.iter().position(|known| *known == name).unwrap_or_else(|| {
                    names.push(name);
                    sessions.push(Vec::new());
                    names.len() - 1
                });
                sessions[at].push(String::from(line.trim()));
                continue;
            }
            let is_caption = own.any(|it| matches!(it.what, Command::Say(_)));
            if is_caption || line.trim_start().starts_with("expect ") {
                continue;
            }
            let part = if sessions.is_empty() { &mut before } else { &mut after };
            part.push_str(line);
            part.push('\n');
        }
        let total = orders(sessions.iter().map(Vec::len));
        (sessions.len() > 1).then_some(Self { before, after, sessions, total })
    }

    /// The number of interleavings, saturating at `u64::MAX`.
    #[must_use]
    pub fn total(&self) -> u64 {
        self.total
    }

    /// The source of one interleaving. `number` is its rank, or the seed if `is_sampled`.
    #[must_use]
    pub fn text(&self, number: u64, is_drawn: bool) -> String {
        let mut left: Vec<usize> = self.sessions.iter().map(Vec::len).collect();
        let mut rng = Rng::derive(number, 0x6f72_6465);
        let (mut ways, mut rank) = (self.total, number);
        let mut text = self.before.clone();
        loop {
            let all: usize = left.iter().sum();
            if all == 0 {
                break;
            }
            let mut draw = if is_drawn { rng.below(all as u64) } else { 0 };
            let mut next = 0;
            for (at, count) in left.iter().enumerate().filter(|(_, count)| **count > 0) {
                next = at;
                let of_it = (u128::from(ways) * *count as u128 / all as u128) as u64;
                let is_it = if is_drawn { draw < *count as u64 } else { rank < of_it };
                if is_it {
                    ways = of_it;
                    break;
                }
                draw = draw.saturating_sub(*count as u64);
                rank = rank.saturating_sub(of_it);
            }
            let steps = &self.sessions[next];
            text.push_str(&steps[steps.len() - left[next]]);
            text.push('\n');
            left[next] -= 1;
        }
        text.push_str(&self.after);
        text
    }
}

#[cfg(test)]
mod tests {
    use super::orders;

    #[test]
    fn many_steps_have_more_orders_than_can_be_counted() {
        assert_eq!(orders([4, 4].into_iter()), 70);
        assert_eq!(orders([2, 2, 2].into_iter()), 90);
        assert_eq!(orders([60, 60, 60].into_iter()), u64::MAX);
    }
}
