//! Generates workload operations, using the last observed value of a key as the expected value of a
//! compare-and-swap. Generated text values are unique.

use super::workload::Workload;
use super::{Op, Outcome, TEXT_MAX, Verb};
use alloc::format;
use alloc::string::String;
use shardlab_base::Rng;
use shardlab_base::layered::Layered;
use shardlab_base::shelf::Shelf;
use shardlab_storage::{Key, Value};

/// The last value that a client observed for each key, by key position.
#[derive(Clone, Debug, Default)]
pub struct Belief {
    known: Layered<Value>,
    /// Observations are applied lazily, because most clients never compare-and-swap.
    heard: Shelf<(u64, Value)>,
}

const BELIEF_MAX: usize = 1_000;
const HEARD_MAX: usize = 1_024;
/// Larger values are opaque filler instead of text.
const SMALL: u32 = 100;

/// Pads `name` to `bytes`. Never truncates, because names must stay unique.
fn padded(name: &str, bytes: usize) -> String {
    format!("{name:.<bytes$}")
}

fn sized(name: &str, work: &Workload, rng: &mut Rng) -> Value {
    if work.value_bytes <= SMALL && name.len() <= work.value_bytes as usize {
        Value::Text(padded(name, work.value_bytes as usize).into())
    } else {
        work.filler(rng)
    }
}

impl Belief {
    pub fn compose(
        &mut self,
        (verb, key): (Verb, Key),
        work: &Workload,
        made: &mut u64,
        rng: &mut Rng,
    ) -> Op {
        if verb.reads() {
            return Op { verb, key, value: None, expected: None };
        }
        *made += 1;
        let name = format!("{}.{made}", work.turn.0 + 1);
        let (value, expected) = match verb {
            Verb::Get | Verb::Scan(_) | Verb::Delete => (None, None),
            Verb::Put if work.sized => (Some(sized(&name, work, rng)), None),
            Verb::Put if work.value_bytes <= SMALL => (Some(Value::Text(name.into())), None),
            Verb::Put => (Some(work.filler(rng)), None),
            Verb::Cas => {
                self.take_in();
                let known = self.known.get(&key.position()).cloned();
                let value = match work.sized {
                    true => sized(&name, work, rng),
                    false => Value::Text(name.into()),
                };
                (Some(value), Some(known.unwrap_or(Value::Gone)))
            }
            // Anything above `MAX_APPEND_BYTES` is refused, so further padding would be wasted.
            Verb::Append => {
                let bytes = if work.sized { work.value_bytes as usize } else { 0 };
                let name = padded(&name, bytes.min(TEXT_MAX + 1).saturating_sub(1));
                (Some(Value::Text(format!("{name} ").into())), None)
            }
        };
        Op { verb, key, value, expected }
    }

    pub fn learn(&mut self, op: &Op, outcome: &Outcome) {
        let value = match outcome {
            Outcome::Written(item) | Outcome::Found(item) => item.value.clone(),
            Outcome::Differs(value) => value.clone(),
            Outcome::Absent => Value::Gone,
            Outcome::Committed => op.value.clone().unwrap_or(Value::Gone),
            Outcome::Refused | Outcome::RolledBack | Outcome::Unknown | Outcome::Rows(_) => return,
        };
        self.heard.push((op.key.position(), value));
        if self.heard.len() >= HEARD_MAX {
            self.take_in();
        }
    }

    fn take_in(&mut self) {
        for (place, value) in self.heard.from(0) {
            if self.known.len() < BELIEF_MAX || self.known.get(place).is_some() {
                self.known.insert(*place, value.clone());
            }
        }
        self.heard.truncate(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::workload::{Choice, Keys, VALUE_BYTES, Writes};
    use shardlab_base::Span;

    /// The values of the first three operations of one kind.
    fn values(verb: Verb, stated: Option<u32>) -> [Value; 3] {
        let work = Workload {
            every: Span::millis(1),
            gets: 0,
            puts: 0,
            appends: 0,
            swaps: 0,
            scans: 0,
            writes: Writes::Blind,
            keys: Keys::new("k{n}", 1, Choice::Uniform),
            value_bytes: stated.unwrap_or(VALUE_BYTES),
            sized: stated.is_some(),
            closed: false,
            turn: (0, 1),
        };
        let mut rng = Rng::derive(1, 1);
        let mut belief = Belief::default();
        let mut made = 8;
        [(); 3].map(|()| {
            let op = belief.compose((verb, Key::new("k")), &work, &mut made, &mut rng);
            op.value.expect("it writes")
        })
    }

    #[test]
    fn a_size_that_is_stated_is_obeyed_whatever_is_written() {
        for verb in [Verb::Put, Verb::Cas, Verb::Append] {
            for bytes in [5, 6, 10, 100, 101, 10_000] {
                let values = values(verb, Some(bytes));
                let all = values.iter().all(|value| value.bytes() == u64::from(bytes));
                assert!(all, "{verb:?} {bytes}: {values:?}");
                assert!(values[0] != values[1] && values[1] != values[2], "{values:?}");
            }
        }
        // A put falls back to filler if the name does not fit; an append keeps the name.
        let sizes = |verb| values(verb, Some(2)).map(|value| value.bytes());
        assert_eq!(sizes(Verb::Put), [2; 3]);
        assert_eq!(sizes(Verb::Append), [4, 5, 5]);
    }

    #[test]
    fn without_a_stated_size_texts_are_short() {
        let text = |text: &str| Value::Text(text.into());
        assert_eq!(values(Verb::Put, None), ["1.9", "1.10", "1.11"].map(text));
        assert_eq!(values(Verb::Append, None), ["1.9 ", "1.10 ", "1.11 "].map(text));
    }
}
