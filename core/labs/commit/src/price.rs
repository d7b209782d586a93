//! Measured cost per transfer, compared with each protocol's theoretical cost.

use super::Process;
use super::ledger::Ledger;
use super::spec::{Protocol, Spec};
use alloc::string::String;
use serde::Serialize;
use shardlab_base::Span;
use shardlab_base::number::{Number, part};
use shardlab_runtime::lab::View;

/// Corbett et al., Spanner (OSDI 2012), table 4: participants, then mean and p99 latency in
/// microseconds.
pub const SPANNER: [(u32, [u64; 2]); 5] = [
    (1, [17_000, 75_000]),
    (2, [24_500, 87_600]),
    (5, [31_500, 104_500]),
    (10, [30_000, 95_600]),
    (25, [35_500, 100_400]),
];

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Price {
    /// The cluster name, or the protocol if unnamed.
    pub name: String,
    /// Minimum and maximum participant count of recent transfers.
    pub shards: (u32, u32),
    /// Messages and forced writes per committed transfer, including failed attempts.
    pub counts: [Number; 2],
    /// Formula and value of each count without conflicts or faults. `None` if transfers vary in
    /// size or accounts migrate.
    pub formulas: Option<[(&'static str, u32); 2]>,
    /// Mean and p99.
    pub times: [Span; 2],
}

/// Expected messages and forced writes for `n` participants, `payers` of them debited (`None` if
/// that varies). An oracle timestamp costs two messages; a coordinator on a shard saves the
/// messages to that shard.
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
        // Two timestamps, a prewrite per shard, the primary's commit and one message per secondary.
        (Protocol::Percolator, true, true) => [("3n + 1", 3 * n + 1), once],
        (Protocol::Percolator, true, false) => [("3n + 5", 3 * n + 5), once],
        (Protocol::Saga, _, true) => [("2n − 2", 2 * n - 2), once],
        (Protocol::Saga, _, false) => [("2n", 2 * n), once],
        // A request and an acknowledgment per shard. Each payer also sends its read result to the
        // other shards and the sequencer.
        (Protocol::Calvin, ..) => match payers? {
            1 => [("3n", 3 * n), ("1", 1)],
            payers if payers + 1 == n => [("n² + n", n * n + n), ("1", 1)],
            _ => return None,
        },
        _ => return None,
    })
}

impl Price {
    /// `None` until a transfer has committed.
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
