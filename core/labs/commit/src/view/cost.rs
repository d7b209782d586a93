//! Compares the measured cost of a transfer with the cost that its protocol predicts, for the
//! tables on the results page. The crate root defines the terms.
//!
//! The cost is the number of messages between nodes and of forced writes. For example, two-phase
//! commit sends each of n shards a prepare and a decision, and gets a vote and an acknowledgment
//! back, which makes 4n messages. Each shard forces two records and the coordinator one, which
//! makes 2n + 1 writes.

use crate::Process;
use crate::check::ledger::GlobalLedger;
use crate::language::spec::Spec;
use crate::system::message::Leg;
use crate::system::protocol::Protocol;
use crate::system::settings::BankSettings;
use alloc::string::String;
use serde::{Serialize, Serializer};
use shardlab_base::Duration;
use shardlab_base::number::{Number, fraction_millionths};
use shardlab_runtime::lab::LabView;

/// The latency of two-phase commit that a paper reports for one number of participants.
#[derive(Clone, Copy, Debug)]
pub struct PublishedLatency {
    pub participants: u32,
    pub mean: Duration,
    pub p99: Duration,
}

/// From table 4 of Corbett et al., Spanner (OSDI 2012).
pub const SPANNER_LATENCIES: [PublishedLatency; 5] = [
    PublishedLatency { participants: 1, mean: Duration::millis(17), p99: Duration::millis(75) },
    PublishedLatency { participants: 2, mean: Duration(24_500), p99: Duration(87_600) },
    PublishedLatency { participants: 5, mean: Duration(31_500), p99: Duration(104_500) },
    PublishedLatency { participants: 10, mean: Duration::millis(30), p99: Duration(95_600) },
    PublishedLatency { participants: 25, mean: Duration(35_500), p99: Duration(100_400) },
];

/// A predicted number of messages or of forced writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Formula {
    /// An expression in the number of participants n, such as `2n + 1`.
    pub text: &'static str,
    pub value: u32,
}

/// Serialized as an array of the text and the value.
impl Serialize for Formula {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (self.text, self.value).serialize(serializer)
    }
}

const fn formula(text: &'static str, value: u32) -> Formula {
    Formula { text, value }
}

const P99_PER_MILLE: u64 = 990;
/// A one-phase commit needs no messages between nodes, and one forced write.
const ONE_PHASE_COST: [Formula; 2] = [formula("0", 0), formula("1", 1)];

/// The smallest and the largest of several counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CountRange {
    pub min: u32,
    pub max: u32,
}

/// Serialized as an array of the minimum and the maximum.
impl Serialize for CountRange {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (self.min, self.max).serialize(serializer)
    }
}

/// The average cost of a committed transfer in one bank.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct TransferCost {
    /// The cluster name, or the protocol if unnamed.
    pub name: String,
    /// Minimum and maximum participant count of recent transfers.
    pub participant_count_range: CountRange,
    /// Messages and forced writes of all attempts, each divided by the committed transfer count.
    pub messages_and_writes: [Number; 2],
    /// The predicted messages and forced writes without conflicts or faults. `None` if the protocol
    /// has no formula, if transfers vary in size, if a saga visits a shard twice, or if Raft adds
    /// its messages.
    pub formulas: Option<[Formula; 2]>,
    /// Includes retries and the waits of unfinished transfers.
    pub mean_and_p99_latency: [Duration; 2],
}

/// The expected messages and forced writes, in that order, for `n` participants. `debited_shards`
/// is how many of them are debited, or `None` if that varies. Asking the timestamp oracle costs two
/// messages; a coordinator on a shard saves the messages to that shard.
fn formulas(spec: &Spec, n: u32, debited_shards: Option<u32>) -> Option<[Formula; 2]> {
    let uses_oracle = spec.has_oracle();
    let on_shard = spec.first_shard_coordinates;
    // Forced writes per participant, plus one for the transfer as a whole.
    let two_writes_each = formula("2n + 1", 2 * n + 1);
    let one_write_each = formula("n + 1", n + 1);
    Some(match spec.protocol {
        Protocol::TwoPhase if uses_oracle && on_shard => {
            [formula("4n − 2", 4 * n - 2), two_writes_each]
        }
        Protocol::TwoPhase if uses_oracle => [formula("4n + 2", 4 * n + 2), two_writes_each],
        Protocol::TwoPhase if on_shard => [formula("4n − 4", 4 * n - 4), two_writes_each],
        Protocol::TwoPhase => [formula("4n", 4 * n), two_writes_each],
        // The decision is neither logged nor acknowledged.
        Protocol::Parallel if on_shard => [formula("3n − 3", 3 * n - 3), formula("n", n)],
        Protocol::Parallel => [formula("3n", 3 * n), formula("n", n)],
        // Two timestamps, a prewrite per shard, the primary's commit and one message per secondary.
        Protocol::Percolator if uses_oracle && on_shard => {
            [formula("3n + 1", 3 * n + 1), one_write_each]
        }
        Protocol::Percolator if uses_oracle => [formula("3n + 5", 3 * n + 5), one_write_each],
        // A request and a result per step.
        Protocol::Saga if on_shard => [formula("2n − 2", 2 * n - 2), one_write_each],
        Protocol::Saga => [formula("2n", 2 * n), one_write_each],
        // A request and an acknowledgment per shard. Each debited shard also sends its read result
        // to the other shards and the sequencer.
        Protocol::Calvin => match debited_shards? {
            1 => [formula("3n", 3 * n), formula("1", 1)],
            debited_shards if debited_shards + 1 == n => {
                [formula("n² + n", n * n + n), formula("1", 1)]
            }
            _ => return None,
        },
        _ => return None,
    })
}

/// Whether a saga needs more steps than it has shards. Every debited shard but the last runs its
/// credits as a second step (see `saga.rs`).
fn saga_revisits_shard(settings: &BankSettings, legs: &[Leg]) -> bool {
    let mut before_pivot = settings.debited_shards(legs);
    before_pivot.pop();
    legs.iter().any(|leg| !leg.is_debit() && before_pivot.contains(&settings.shard_of(leg.account)))
}

impl TransferCost {
    /// `None` until a transfer has committed.
    #[must_use]
    pub fn from_view(view: LabView<'_, Process>) -> Option<Self> {
        let spec = view.spec.lab_spec.get::<Process>()?;
        let metrics = view.lab_metrics().filter(|metrics| metrics.committed() > 0)?;
        let settings = GlobalLedger::from_cluster(&view.cluster)?.settings;

        // A formula applies only if the recent transfers all have the same shape.
        let transfers = || metrics.timelines.iter().map(|timeline| &*timeline.transfer);
        let participant_counts =
            transfers().map(|transfer| settings.shards_of(&transfer.legs).len() as u32);
        let min_shards = participant_counts.clone().min()?;
        let max_shards = participant_counts.max()?;
        let is_uniform = min_shards == max_shards;
        let mut debited_counts =
            transfers().map(|transfer| settings.debited_shards(&transfer.legs).len() as u32);
        let first_count = debited_counts.next()?;
        let debited_shards =
            debited_counts.all(|count| count == first_count).then_some(first_count);
        let is_one_phase = transfers().all(|transfer| settings.is_one_phase(transfer));
        let has_extra_steps = spec.protocol == Protocol::Saga
            && transfers().any(|transfer| saga_revisits_shard(settings, &transfer.legs));
        let formulas = if !is_uniform || has_extra_steps || spec.replicas > 1 {
            None
        } else if is_one_phase {
            Some(ONE_PHASE_COST)
        } else {
            formulas(spec, min_shards, debited_shards)
        };
        let cluster_name = view.cluster.name();
        let name = if cluster_name.is_empty() { spec.protocol.keyword() } else { cluster_name };
        let latency = metrics.latency(view.cluster.now());
        Some(Self {
            name: name.into(),
            participant_count_range: CountRange { min: min_shards, max: max_shards },
            messages_and_writes: [metrics.messages(), metrics.forced_writes]
                .map(|total| Number::ratio(fraction_millionths(total, metrics.committed()))),
            formulas,
            mean_and_p99_latency: [latency.mean(), latency.quantile(P99_PER_MILLE)],
        })
    }
}
