//! What a transfer has cost, beside what it should by the papers.

use super::Process;
use super::ledger::Ledger;
use super::spec::{Protocol, Spec};
use alloc::string::String;
use serde::Serialize;
use shardlab_base::Span;
use shardlab_base::number::{Number, part};
use shardlab_runtime::lab::View;

/// Corbett and others, Spanner (OSDI 2012), table 4: participants, and mean and 99th percentile in microseconds.
pub const SPANNER: [(u32, [u64; 2]); 5] = [
    (1, [17_000, 75_000]),
    (2, [24_500, 87_600]),
    (5, [31_500, 104_500]),
    (10, [30_000, 95_600]),
    (25, [35_500, 100_400]),
];

/// The price in one bank.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Price {
    /// Its name, or that of its protocol.
    pub name: String,
    /// How many shards its last transfers were about: the least and the most.
    pub shards: (u32, u32),
    /// Messages and forced writes for each transfer that was committed; those of tries that failed count, too.
    pub counts: [Number; 2],
    /// How many these are without a conflict or a fault: a formula, and its value. Nothing where transfers differ in size,
    /// or accounts move.
    pub formulas: Option<[(&'static str, u32); 2]>,
    /// The mean and the 99th percentile of its latency.
    pub times: [Span; 2],
}

/// A timestamp of an oracle costs two messages, and a coordinator at a shard saves those to that one. Of the `n` shards `payers` give money,
/// if that is the same in all transfers.
fn formulas(spec: &Spec, n: u32, payers: Option<u32>) -> Option<[(&'static str, u32); 2]> {
    let (asks, at_first) = (spec.has_oracle(), spec.at_first);
    let (twice, once) = (("2n + 1", 2 * n + 1), ("n + 1", n + 1));
    Some(match (spec.protocol, asks, at_first) {
        (Protocol::TwoPhase, false, true) => [("4n − 4", 4 * n - 4), twice],
        (Protocol::TwoPhase, false, false) => [("4n", 4 * n), twice],
        (Protocol::TwoPhase, true, true) => [("4n − 2", 4 * n - 2), twice],
        (Protocol::TwoPhase, true, false) => [("4n + 2", 4 * n + 2), twice],
        (Protocol::Parallel, _, true) => [("3n − 3", 3 * n - 3), ("n", n)],
        (Protocol::Parallel, _, false) => [("3n", 3 * n), ("n", n)],
        // Two timestamps, a lock at each shard, the commit of the primary, and a word to the others.
        (Protocol::Percolator, true, true) => [("3n + 1", 3 * n + 1), once],
        (Protocol::Percolator, true, false) => [("3n + 5", 3 * n + 5), once],
        (Protocol::Saga, _, true) => [("2n − 2", 2 * n - 2), once],
        (Protocol::Saga, _, false) => [("2n", 2 * n), once],
        // The order and a confirmation for each shard; one that pays tells all others and the sequencer whether it can.
        (Protocol::Calvin, ..) => match payers? {
            1 => [("3n", 3 * n), ("1", 1)],
            payers if payers + 1 == n => [("n² + n", n * n + n), ("1", 1)],
            _ => return None,
        },
        _ => return None,
    })
}

impl Price {
    /// Nothing before a transfer was committed.
    #[must_use]
    pub fn of(view: View<'_, Process>) -> Option<Self> {
        let (spec, counts) =
            (view.spec.kind.get::<Process>()?, view.counts().filter(|it| it.committed() > 0)?);
        let setting = Ledger::of(&view.site)?.setting;
        let sizes =
            counts.stories.iter().map(|it| setting.shards_of(&it.transfer.legs).len() as u32);
        let shards = (sizes.clone().min()?, sizes.max()?);
        let is_one_kind = shards.0 == shards.1 && !counts.has_moves();
        let mut payers =
            counts.stories.iter().map(|it| setting.payers(&it.transfer.legs).len() as u32);
        let payers = payers.next().filter(|first| payers.all(|it| it == *first));
        let name =
            Some(view.site.name()).filter(|it| !it.is_empty()).unwrap_or(spec.protocol.word());
        Some(Self {
            name: name.into(),
            shards,
            counts: [counts.sent, counts.forced]
                .map(|all| Number::ratio(part(all, counts.committed()))),
            formulas: formulas(spec, shards.0, payers).filter(|_| is_one_kind),
            times: [counts.latency.mean(), counts.latency.quantile(990)],
        })
    }
}
