//! Draws requests from a workload's mix and runs their transactions.
//!
//! A request must be the same each time that its transaction is replayed or retried. `draw`
//! therefore fixes only its kind, its sequence number and a private random stream. `run` derives
//! everything else from those, such as the keys and the values of parameters.

use super::{
    Distribution, MixEntry, WeightedKind, YCSB_ZIPF_EXPONENT, append, bank, smallbank, tpcc, ycsb,
};
use crate::script::{Request, Script, Step};
use crate::{TrafficSpec, Workload};
use alloc::{rc::Rc, vec, vec::Vec};
use shardlab_base::{Rng, Time};
use shardlab_runtime::client::OpKind;
use shardlab_runtime::client::workload::{ClientSlot, KeyDistribution, KeyGenerator};

/// A distribution with its precomputed weights.
#[derive(Debug)]
enum Sampler {
    Random(KeyGenerator),
    /// A sequence with this first value.
    Unique(u64),
    Client,
    Hot {
        share: u32,
        count: u64,
    },
    Time,
}

impl Sampler {
    fn new(distribution: Distribution) -> Self {
        match distribution {
            Distribution::Zipf { exponent, count } => {
                let shape = if exponent == 0 {
                    KeyDistribution::Uniform
                } else {
                    KeyDistribution::Zipf(exponent)
                };
                Self::Random(KeyGenerator::new(/* pattern */ "", count as u32, shape))
            }
            Distribution::Unique(first) => Self::Unique(first),
            Distribution::Client => Self::Client,
            Distribution::Hot { share, count } => Self::Hot { share, count },
            Distribution::Time => Self::Time,
        }
    }

    fn sample(&self, txn: &mut Script<'_>) -> u64 {
        match self {
            // The key generator counts from 0, and parameters from 1.
            Self::Random(keys) => keys.sample(OpKind::Get, &mut txn.rng, 0, ClientSlot::SOLE) + 1,
            Self::Unique(first) => first + txn.request.sequence,
            Self::Client => txn.request.client.into(),
            Self::Hot { share, count } => {
                if txn.rng.bernoulli(*share) {
                    1
                } else {
                    txn.rng.between(2, *count)
                }
            }
            Self::Time => txn.request.arrived_at.0 / 1_000,
        }
    }
}

/// The source of one workload's requests.
#[derive(Debug)]
pub(crate) struct Generator {
    pub(crate) spec: TrafficSpec,
    mix: Vec<WeightedKind>,
    /// One for each parameter of the templates, or the one for YCSB's keys.
    samplers: Vec<Sampler>,
    /// The distribution of the `keys` option.
    keys: Option<Sampler>,
}

impl Generator {
    pub(crate) fn new(spec: TrafficSpec) -> Self {
        let owned = |mix: &[MixEntry]| {
            mix.iter()
                .map(|&MixEntry { kind, weight }| WeightedKind { kind: kind.into(), weight })
                .collect()
        };
        let (mut mix, distributions): (Vec<WeightedKind>, _) = match &spec.workload {
            Workload::Tpcc(_) => (owned(tpcc::MIX), vec![]),
            Workload::SmallBank { .. } => (owned(smallbank::MIX), vec![]),
            Workload::Bank { .. } => (owned(bank::MIX), vec![]),
            Workload::Append { .. } => (owned(append::MIX), vec![]),
            Workload::Ycsb { mix, records } => {
                let rank = Distribution::Zipf { exponent: YCSB_ZIPF_EXPONENT, count: *records };
                (owned(mix.weights), vec![rank])
            }
            Workload::Templates(templates) => {
                (templates.mix(), templates.distributions(&spec.overrides.parameters))
            }
        };
        if !spec.overrides.mix.is_empty() {
            let shares = spec.overrides.mix.iter();
            mix = shares
                .map(|(kind, share)| WeightedKind {
                    kind: kind.as_str().into(),
                    weight: u64::from(*share),
                })
                .collect();
        }
        let skew = spec.overrides.key_exponent.zip(spec.workload.key_count());
        let keys =
            skew.map(|(exponent, count)| Sampler::new(Distribution::Zipf { exponent, count }));
        Self { spec, mix, keys, samplers: distributions.into_iter().map(Sampler::new).collect() }
    }

    /// Creates a request of a kind that is chosen by weight. `sequence` counts the dataset's
    /// requests, and provides unique keys.
    pub(crate) fn draw(
        self: &Rc<Self>,
        arrived_at: Time,
        sequence: &mut u64,
        rng: &mut Rng,
    ) -> Request {
        let kind = self.draw_kind(rng);
        let request = Request {
            generator: Rc::clone(self),
            kind,
            rng: Rng::derive(rng.next_u64(), 0),
            client: 0,
            arrived_at,
            sequence: *sequence,
        };
        // YCSB's keys must be dense, because reads draw from the latest ones.
        if !matches!(self.spec.workload, Workload::Ycsb { .. }) || &*request.kind == "insert" {
            *sequence += 1;
        }
        request
    }

    /// Lays the weights end to end, and picks the kind at a random point.
    fn draw_kind(&self, rng: &mut Rng) -> Rc<str> {
        let mut point = rng.below(self.mix.iter().map(|entry| entry.weight).sum());
        for WeightedKind { kind, weight } in &self.mix {
            if point < *weight {
                return Rc::clone(kind);
            }
            point -= weight;
        }
        // Reached only if all weights are zero. No template has this name, so nothing runs.
        Rc::default()
    }

    /// The account, record or warehouse that `hot-key` or `keys` chooses for a request. `None`
    /// leaves the choice to the workload.
    fn choose_key(&self, txn: &mut Script<'_>) -> Option<u64> {
        if let Some(hot) = self.spec.overrides.hot_key
            && txn.rng.bernoulli(hot.share)
        {
            return Some(hot.key);
        }
        self.keys.as_ref().map(|keys| keys.sample(txn))
    }

    /// Runs the request's transaction up to its first statement without a result.
    pub(crate) fn run(&self, txn: &mut Script<'_>) -> Step {
        let values: Vec<u64> = self.samplers.iter().map(|sampler| sampler.sample(txn)).collect();
        let chosen = self.choose_key(txn);
        match &self.spec.workload {
            Workload::Tpcc(tpcc) => tpcc.run(txn, self.spec.clients.into(), chosen),
            Workload::SmallBank { accounts } => smallbank::run(txn, *accounts, chosen),
            Workload::Ycsb { mix, records } => {
                ycsb::run(txn, *mix, *records, chosen.unwrap_or(values[0]))
            }
            Workload::Bank { accounts } => bank::run(txn, *accounts, chosen),
            Workload::Append { lists } => append::run(txn, *lists),
            Workload::Templates(templates) => templates.run(txn, &values),
        }
    }
}
