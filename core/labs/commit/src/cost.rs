//! Measured cost per bank transfer, compared with each commit protocol's theoretical cost.
//!
//! A transfer is a transaction whose legs each debit or credit one account.

use super::Process;
use super::ledger::GlobalLedger;
use super::spec::{Protocol, Spec};
use alloc::string::String;
use serde::Serialize;
use shardlab_base::Duration;
use shardlab_base::number::{Number, fraction_millionths};
use shardlab_runtime::lab::LabView;

/// Corbett et al., Spanner (OSDI 2012), table 4: participants, then mean and p99 latency in
/// microseconds.
pub const SPANNER_LATENCIES: [(u32, [u64; 2]); 5] = [
    (1, [17_000, 75_000]),
    (2, [24_500, 87_600]),
    (5, [31_500, 104_500]),
    (10, [30_000, 95_600]),
    (25, [35_500, 100_400]),
];

const P99_PER_MILLE: u64 = 990;
const ONE_PHASE_COST: [(&str, u32); 2] = [("0", 0), ("1", 1)];

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct TransferCost {
    /// The cluster name, or the protocol if unnamed.
    pub name: String,
    /// Minimum and maximum participant count of recent transfers.
    pub participant_count_range: (u32, u32),
    /// Messages and forced writes of all attempts, each divided by the committed transfer count.
    pub messages_and_writes: [Number; 2],
    /// Formula and value of each count without conflicts or faults. `None` if transfers vary in
    /// size or Raft adds its messages.
    pub formulas: Option<[(&'static str, u32); 2]>,
    /// Includes retries and the waits of unfinished transfers.
    pub mean_and_p99_latency: [Duration; 2],
}

/// Expected messages and forced writes, as (formula, value), for `n` participants. `debited_shards`
/// is how many of them are debited, or `None` if that varies. Asking the timestamp oracle costs two
/// messages; a coordinator on a shard saves the messages to that shard.
fn formulas(spec: &Spec, n: u32, debited_shards: Option<u32>) -> Option<[(&'static str, u32); 2]> {
    let (uses_oracle, first_shard_coordinates) = (spec.has_oracle(), spec.first_shard_coordinates);
    // Forced writes per participant, plus one for the transfer as a whole.
    let (two_writes_each, one_write_each) = (("2n + 1", 2 * n + 1), ("n + 1", n + 1));
    Some(match (spec.protocol, uses_oracle, first_shard_coordinates) {
        (Protocol::TwoPhase, false, true) => [("4n − 4", 4 * n - 4), two_writes_each],
        (Protocol::TwoPhase, false, false) => [("4n", 4 * n), two_writes_each],
        (Protocol::TwoPhase, true, true) => [("4n − 2", 4 * n - 2), two_writes_each],
        (Protocol::TwoPhase, true, false) => [("4n + 2", 4 * n + 2), two_writes_each],
        (Protocol::Parallel, _, true) => [("3n − 3", 3 * n - 3), ("n", n)],
        (Protocol::Parallel, _, false) => [("3n", 3 * n), ("n", n)],
        // Two timestamps, a prewrite per shard, the primary's commit and one message per secondary.
        (Protocol::Percolator, true, true) => [("3n + 1", 3 * n + 1), one_write_each],
        (Protocol::Percolator, true, false) => [("3n + 5", 3 * n + 5), one_write_each],
        (Protocol::Saga, _, true) => [("2n − 2", 2 * n - 2), one_write_each],
        (Protocol::Saga, _, false) => [("2n", 2 * n), one_write_each],
        // A request and an acknowledgment per shard. Each debited shard also sends its read result
        // to the other shards and the sequencer.
        (Protocol::Calvin, ..) => match debited_shards? {
            1 => [("3n", 3 * n), ("1", 1)],
            debited_shards if debited_shards + 1 == n => [("n² + n", n * n + n), ("1", 1)],
            _ => return None,
        },
        _ => return None,
    })
}

impl TransferCost {
    /// `None` until a transfer has committed.
    #[must_use]
    pub fn from_view(view: LabView<'_, Process>) -> Option<Self> {
        let (spec, metrics) = (
            view.spec.lab_spec.get::<Process>()?,
            view.lab_metrics().filter(|it| it.committed() > 0)?,
        );
        let settings = GlobalLedger::from_cluster(&view.cluster)?.settings;
        // `timelines` has one entry for each recent transfer.
        let participant_counts =
            metrics.timelines.iter().map(|it| settings.shards_of(&it.transfer.legs).len() as u32);
        let min_shards = participant_counts.clone().min()?;
        let max_shards = participant_counts.max()?;
        let is_uniform = min_shards == max_shards;
        let mut debited_shards = metrics
            .timelines
            .iter()
            .map(|it| settings.debited_shards(&it.transfer.legs).len() as u32);
        let debited_shards =
            debited_shards.next().filter(|first| debited_shards.all(|it| it == *first));
        let name = Some(view.cluster.name())
            .filter(|it| !it.is_empty())
            .unwrap_or(spec.protocol.keyword());
        let is_one_phase = metrics.timelines.iter().all(|it| settings.is_one_phase(&it.transfer));
        let formulas = if is_one_phase {
            Some(ONE_PHASE_COST)
        } else {
            formulas(spec, min_shards, debited_shards)
        };
        let latency = metrics.latency(view.cluster.now());
        Some(Self {
            name: name.into(),
            participant_count_range: (min_shards, max_shards),
            messages_and_writes: [metrics.messages(), metrics.forced_writes]
                .map(|total| Number::ratio(fraction_millionths(total, metrics.committed()))),
            formulas: formulas.filter(|_| is_uniform && spec.replicas == 1),
            mean_and_p99_latency: [latency.mean(), latency.quantile(P99_PER_MILLE)],
        })
    }
}
