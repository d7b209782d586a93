//! View model of a checked history: one bar per operation, with the linearization or
//! counterexample.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use shardlab_base::text::direction::isolated;
use shardlab_check::model::{self, Entry, Held};
use shardlab_check::{History, Input, Judgement, Operation, Output, Symbol, Verdict, Violation};

/// A history's verdict and the operations on one key or key group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HistoryFact {
    /// `linearizable`, `not linearizable` or `unknown`; an isolation level for transactions.
    pub verdict: String,
    /// Whether the history is linearizable (strictly serializable for transactions); `None` if
    /// unknown.
    pub holds: Option<bool>,
    pub reason: String,
    /// Operation count across all keys.
    pub operations: u32,
    pub keys: u32,
    /// Up to `MAX_LISTED_KEYS` keys by descending operation count, a violated key first.
    pub busiest: Vec<(String, u32)>,
    /// The selected key, or group of keys connected by batches.
    pub key: String,
    /// Number of keys in the selection.
    pub joined: u32,
    /// Operation count of the selection. May exceed `bars.len()`.
    pub of_key: u32,
    /// Operations in the minimal counterexample; zero without a violation.
    pub smallest: u32,
    /// Up to `MAX_HISTORY_BARS` operations in invocation order.
    pub bars: Vec<BarFact>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BarFact {
    pub client: String,
    /// Short form of the request and response.
    pub told: String,
    /// The response alone.
    pub answer: String,
    /// Invocation time, in the history's unit.
    pub from: u64,
    /// Return time; `None` if the operation never returned.
    pub to: Option<u64>,
    /// Event or line number of the invocation.
    pub called: u32,
    /// Event or line number of the return.
    pub returned: u32,
    /// One-based position in the linearization.
    pub number: Option<u32>,
    /// State after this operation in the linearization; `x = 1, y = 0` for key groups.
    pub state: String,
    /// Whether this is the operation that cannot be linearized.
    pub culprit: bool,
    pub proves: bool,
    pub reads: bool,
}

pub(super) const IN_ORDER: &str = "One order of all operations on a key, or on keys that batches join, explains what every client saw.";

pub const BARS_MAX: usize = 240;
pub const KEYS_MAX: usize = 24;

/// Builds the view for `key`, defaulting to the violated or else the busiest key.
///
/// `time` maps an invocation or return, given as its event or line number and its logical
/// timestamp, to a display time.
pub fn of(
    judgement: &Judgement,
    key: Option<&str>,
    smallest: bool,
    reason: String,
    time: &dyn Fn(u32, u32) -> u64,
) -> HistoryFact {
    let history = &**judgement.history();
    let violation = judgement.violation();
    let mut parts: Vec<usize> = (0..judgement.parts().len()).collect();
    let size = |at: usize| judgement.parts()[at].operations.len();
    let wrong = |at: usize| {
        let of = |it: &Violation| judgement.parts()[at].keys.contains(&it.keys[0]);
        violation.is_some_and(of)
    };
    parts.sort_by(|one, two| {
        (!wrong(*one), size(*two), *one).cmp(&(!wrong(*two), size(*one), *two))
    });
    let named = |at: usize| history.keys(&judgement.parts()[at].keys);
    let mut fact = HistoryFact {
        verdict: judgement.verdict().map_or_else(String::new, |verdict| verdict.to_string()),
        holds: holds(judgement.verdict()),
        reason,
        operations: history.operations.len() as u32,
        keys: judgement.parts().iter().map(|part| part.keys.len() as u32).sum(),
        busiest: parts.iter().take(KEYS_MAX).map(|at| (named(*at), size(*at) as u32)).collect(),
        smallest: violation.map_or(0, |it| it.smallest.len() as u32),
        ..HistoryFact::default()
    };
    let chosen = key.and_then(|key| parts.iter().find(|at| named(**at) == key));
    let Some(chosen) = chosen.or(parts.first()).copied() else { return fact };
    let part = &judgement.parts()[chosen];
    fact.key = named(chosen);
    fact.joined = part.keys.len() as u32;
    fact.of_key = size(chosen) as u32;
    let violation = violation.filter(|_| wrong(chosen));
    let ordered = violation.map_or(part.order.as_slice(), |it| it.order.as_slice());
    let states = states(history, &part.keys, ordered);
    let joined = part.keys.len() > 1;
    let number = |at: u32| ordered.iter().position(|it| *it == at);
    let shown = match violation.filter(|_| smallest) {
        Some(violation) => violation.smallest.as_slice(),
        None => part.operations.as_slice(),
    };
    for at in around(shown, violation.map(|it| it.culprit)) {
        let operation = &history.operations[*at as usize];
        let place = number(*at);
        fact.bars.push(BarFact {
            client: history.client(*at).to_string(),
            told: isolated(if joined { history.told_with_keys(*at) } else { history.told(*at) }),
            answer: history.answered(*at),
            from: time(operation.called, operation.call),
            to: (!operation.is_open()).then(|| time(operation.returned, operation.back)),
            called: operation.called,
            returned: operation.returned,
            number: place.map(|place| place as u32 + 1),
            state: place.map_or_else(String::new, |place| isolated(states[place].clone())),
            culprit: violation.is_some_and(|it| it.culprit == *at),
            reads: history.each(operation).all(|access| access.input == Input::Get),
            proves: violation.is_some_and(|it| it.smallest.contains(at)),
        });
    }
    fact
}

/// Up to `MAX_HISTORY_BARS` operations, ending shortly after the culprit or else starting at the
/// beginning.
fn around(operations: &[u32], culprit: Option<u32>) -> &[u32] {
    let last = culprit.and_then(|culprit| operations.iter().position(|at| *at == culprit));
    let end = last.map_or(BARS_MAX, |last| (last + 20).max(BARS_MAX)).min(operations.len());
    &operations[end.saturating_sub(BARS_MAX)..end]
}

/// For larger key groups, a state lists only the keys that the operation accesses.
const HELD_MAX: usize = 4;

/// The formatted state after each operation in `order`.
fn states(history: &History, keys: &[Symbol], order: &[u32]) -> Vec<String> {
    let mut held = Held::new();
    let mut states = Vec::new();
    for at in order {
        let operation = history.operations[*at as usize];
        // An operation that returned after the violation was linearized with an unknown output.
        let open = Operation { output: Output::Unknown, ..operation };
        let next = model::after(&Entry, history, &held, &operation);
        held = next.or_else(|| model::after(&Entry, history, &held, &open)).unwrap_or(held);
        let holds = |key: Symbol| match held.get(&key) {
            Some(Some(text)) => short(text),
            Some(None) => String::from("null"),
            None => short(history.words.shown(history.start)),
        };
        states.push(match keys {
            [key] => holds(*key),
            keys => {
                let of_it = |key: &&Symbol| {
                    keys.len() <= HELD_MAX
                        || history.each(&operation).any(|access| access.key == **key)
                };
                let told = keys.iter().filter(of_it);
                let told = told.map(|key| format!("{} = {}", history.value(*key), holds(*key)));
                told.collect::<Vec<_>>().join(", ")
            }
        });
    }
    states
}

fn short(text: &str) -> String {
    const LONGEST: usize = 40;
    let letters = text.chars().count();
    if letters <= LONGEST {
        return String::from(text);
    }
    let end: String = text.chars().skip(letters - LONGEST).collect();
    format!("…{end}")
}

/// Whether the verdict is linearizable; `None` if unknown.
#[must_use]
pub fn holds(verdict: Option<Verdict>) -> Option<bool> {
    match verdict {
        Some(Verdict::Linearizable) => Some(true),
        Some(Verdict::Not) => Some(false),
        Some(Verdict::Unknown) | None => None,
    }
}
