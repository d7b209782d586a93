//! Compares the share of cross-shard transactions with the replay.
//!
//! The shards of some calls cannot be observed, for example because the target refuses them. The
//! transactions that remain are not a random sample, so the report's share does not apply to them.
//! Instead, the routing analysis gives each of them its own probability of spanning shards, and the
//! mean of these is compared with the share that did span shards.
//!
//! For example, let half of the transactions scatter, and let the others stay on one shard but have
//! a refused statement. The report says 50 %. Only the first half is compared, and 100 % of it is
//! expected to span shards.
//!
//! Invariant: whether a transaction is compared never depends on whether it was seen to span
//! shards, since that would select the outcome.

use super::figures::EXCEPTION_SHARE;
use super::prediction::Place;
use super::{
    DifferingTransaction, Experiment, FigureCheck, Omission, Shards, TransactionCounts, Unit,
};
use shardlab_advisor::search::cross_shard_probability;
use shardlab_routing::{Plan, Router, Shape, Transaction};
use std::collections::{BTreeMap, BTreeSet};

/// A random error is accepted up to this many standard deviations.
const DEVIATIONS: f64 = 3.0;
/// The report examines at least this many transactions, unless the replay has fewer too.
const MIN_REPORT_SAMPLE: f64 = 500.0;

/// The calls of one transaction whose shards were observed.
#[derive(Default)]
pub(super) struct TransactionSample {
    /// The distinct templates that use a table, including those of unobserved calls.
    pub(super) templates: Vec<usize>,
    /// The analysis of these calls, as the user wrote them.
    pub(super) analysis: Transaction,
    pub(super) servers: Shards,
    pub(super) places: BTreeSet<Place>,
    /// The reason why the first unobserved call was left out; `None` if every call was observed.
    pub(super) unobserved: Option<Omission>,
}

impl TransactionSample {
    /// The reason to leave the transaction out. If the analysis sends an observed call to every
    /// shard, the other calls cannot change its expectation, so the transaction is compared anyway.
    fn omission(&self) -> Option<Omission> {
        self.unobserved.filter(|_| self.analysis.place_count().is_some())
    }

    /// Whether the hash function decides if the transaction spans shards.
    fn depends_on_hash(&self) -> bool {
        self.analysis.place_count().is_some_and(|count| count.max(self.places.len()) > 1)
    }
}

pub(super) fn count(transactions: &[TransactionSample]) -> TransactionCounts {
    let mut counts = TransactionCounts::default();
    for transaction in transactions {
        match transaction.omission() {
            Some(omission) => *counts.left_out.entry(omission).or_default() += 1,
            None => counts.compared += 1,
        }
    }
    counts
}

/// The comparison with the servers, if any transaction was observed. That comparison does not use
/// the `reported` share, so a second figure is added if the analysis contradicts the report.
pub(super) fn compare(
    reported: f64,
    experiment: &Experiment<'_>,
    transactions: &[TransactionSample],
) -> impl Iterator<Item = FigureCheck> {
    let shards = experiment.advisor.options.shards as f64;
    let colocates_tables = experiment.abilities.colocates_tables;
    let observed = observed_share(reported, transactions, shards, colocates_tables);
    let analyzed = analyzed_share(reported, experiment, transactions.len());
    observed.into_iter().chain(analyzed.filter(FigureCheck::differs))
}

/// If the observed share differs from the expected one, finds the transaction that departs furthest
/// from its own expectation in the same direction.
pub(super) fn find_differing(
    experiment: &Experiment<'_>,
    transactions: &[TransactionSample],
) -> Option<DifferingTransaction> {
    let reported = experiment.advisor.ranking.candidates[0].estimated.cross_shard_share?;
    let shards = experiment.advisor.options.shards as f64;
    let colocates_tables = experiment.abilities.colocates_tables;
    let figure = observed_share(reported, transactions, shards, colocates_tables)
        .filter(FigureCheck::differs)?;
    let expectation =
        |transaction: &TransactionSample| cross_shard_probability(&transaction.analysis, shards);
    let departure = |transaction: &TransactionSample| {
        let excess = f64::from(transaction.servers.len() > 1) - expectation(transaction);
        excess * (figure.observed - figure.expected).signum()
    };
    let compared = transactions.iter().filter(|transaction| transaction.omission().is_none());
    let furthest = compared.max_by(|left, right| departure(left).total_cmp(&departure(right)))?;
    Some(DifferingTransaction {
        templates: furthest.templates.clone(),
        expected_probability: expectation(furthest),
        // As in the report, a transaction that needs no particular shard still runs on one server.
        observed_shards: furthest.servers.len().max(1),
    })
}

fn observed_share(
    reported: f64,
    transactions: &[TransactionSample],
    shards: f64,
    colocates_tables: bool,
) -> Option<FigureCheck> {
    let compared: Vec<_> =
        transactions.iter().filter(|transaction| transaction.omission().is_none()).collect();
    let count = compared.len() as f64;
    let probabilities =
        compared.iter().map(|transaction| cross_shard_probability(&transaction.analysis, shards));
    let spanning = compared.iter().filter(|transaction| transaction.servers.len() > 1);
    (!compared.is_empty()).then(|| FigureCheck {
        name: "Cross-shard transactions",
        unit: Unit::Share,
        reported,
        coverage: count / transactions.len() as f64,
        expected: probabilities.sum::<f64>() / count,
        observed: spanning.count() as f64 / count,
        tolerance: (EXCEPTION_SHARE + hashing_error(&compared, colocates_tables)).min(1.0),
    })
}

/// The report's share beside the analysis of all logged transactions that use a table.
fn analyzed_share(
    reported: f64,
    experiment: &Experiment<'_>,
    replayed: usize,
) -> Option<FigureCheck> {
    let advisor = experiment.advisor;
    let (router, shards) = (experiment.routed.router(), advisor.options.shards as f64);
    let templates = plan_templates(experiment, &router);
    let (mut logged, mut spanning) = (0.0, 0.0);
    for calls in &advisor.input.workload.sample {
        let (mut transaction, mut uses_tables) = (Transaction::default(), false);
        for call in calls {
            if let Some(PlannedTemplate { shape, plan }) = &templates[call.template] {
                transaction.add(&router, shape, plan, &call.arguments);
                uses_tables |= !shape.accesses.is_empty();
            }
        }
        logged += f64::from(uses_tables);
        spanning += cross_shard_probability(&transaction, shards);
    }
    (replayed > 0 && logged > 0.0).then(|| FigureCheck {
        name: "Cross-shard transactions, by analysis of the log",
        unit: Unit::Share,
        reported,
        coverage: 1.0,
        expected: reported,
        observed: spanning / logged,
        tolerance: EXCEPTION_SHARE + sampling_error(spanning / logged, replayed as f64, logged),
    })
}

/// A template as the user wrote it, with its plan under the design.
pub(super) struct PlannedTemplate<'a> {
    pub(super) shape: &'a Shape,
    pub(super) plan: Plan,
}

/// By template; `None` for one that the analysis does not understand.
pub(super) fn plan_templates<'a>(
    experiment: &Experiment<'a>,
    router: &Router<'_>,
) -> Vec<Option<PlannedTemplate<'a>>> {
    let shapes = experiment.advisor.analysis.shapes.iter();
    let plan = |shape| PlannedTemplate { shape, plan: router.plan(shape) };
    shapes.map(|shape| shape.as_ref().ok().map(plan)).collect()
}

/// The tolerance for the report's sampling. The report draws `n` of the `N` logged transactions
/// without replacement, so a share `p` has a variance of about `p * (1 - p) * (1/n - 1/N)`. The
/// variance vanishes if the report has taken every transaction.
fn sampling_error(share: f64, replayed: f64, logged: f64) -> f64 {
    let sampled = replayed.min(MIN_REPORT_SAMPLE);
    let variance = share * (1.0 - share) * (1.0 / sampled - 1.0 / logged);
    DEVIATIONS * variance.max(0.0).sqrt()
}

/// The tolerance for the luck of the real hash function.
///
/// The report expects two keys to share a shard with some probability, but the real hash either
/// puts them together or does not. Repeating a transaction therefore does not average the error
/// out. For example, on four shards, 100 transfers between the same two accounts are expected to
/// span shards 75 % of the time, but either all of them do or none does.
///
/// Transactions with the same places thus form one *trial* with two outcomes, whose standard
/// deviation is at most a half. The variances of the trials add up, each weighted by the square of
/// its share of the transactions. The error cannot exceed the sum of those shares. Without
/// co-location, whole ranges of keys are placed at random, so all transactions that depend on the
/// hash are taken for one trial.
fn hashing_error(transactions: &[&TransactionSample], colocates_tables: bool) -> f64 {
    let mut trials: BTreeMap<Option<&BTreeSet<Place>>, f64> = BTreeMap::new();
    for transaction in transactions.iter().filter(|transaction| transaction.depends_on_hash()) {
        let trial = colocates_tables.then_some(&transaction.places);
        *trials.entry(trial).or_default() += 1.0 / transactions.len() as f64;
    }
    let deviation = trials.values().map(|share| share * share).sum::<f64>().sqrt() / 2.0;
    (DEVIATIONS * deviation).min(trials.values().sum())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A transaction that the analysis keeps on one shard.
    fn local(servers: &[usize], unobserved: Option<Omission>) -> TransactionSample {
        let servers = servers.iter().copied().collect();
        TransactionSample { servers, unobserved, ..TransactionSample::default() }
    }

    #[test]
    fn the_outcome_does_not_decide_whether_a_transaction_is_compared() {
        let refused = Some(Omission::Refused);
        let transactions = [local(&[0], None), local(&[0], refused), local(&[0, 1], refused)];
        let counts = count(&transactions);
        assert_eq!((counts.compared, counts.left_out[&Omission::Refused]), (1, 2));
        assert!(observed_share(0.5, &transactions[1..], 3.0, true).is_none());
    }

    #[test]
    fn transactions_that_are_left_out_do_not_widen_the_tolerance() {
        let mut transactions = vec![local(&[0, 1], None), local(&[0], None)];
        transactions.resize_with(10, || local(&[], Some(Omission::AddedKey)));
        let figure = observed_share(0.5, &transactions, 3.0, true).unwrap();
        assert!(figure.differs(), "{figure:?}");
    }
}
