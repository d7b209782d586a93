//! Compares the figures of the report with those of the replay.
//!
//! The report weights each template by its share of the understood calls, and so do the observed
//! figures, however often the sample has called a template. A template without a compared call is
//! taken out of both sides. For example, let the report say 50 % scattered, and let one scattering
//! template with 20 % of the calls be missing. The comparison then *covers* 80 % of the calls, and
//! expects (50 − 20) / 80 = 37.5 % of those to scatter. `transactions` compares the share of
//! cross-shard transactions.
//!
//! Each tolerance allows only for what the report cannot know. Skew is not compared: the report
//! gives its mean over all hash functions for the real data, which one sample under one hash
//! function can neither confirm nor refute.

use super::replay::Replay;
use super::{Experiment, FigureCheck, StatementCheck, Unit, transactions};
use shardlab_routing::Route;

/// The tolerance for the share of a route. It allows for the calls that need more shards than their
/// route says because of their logged arguments. Nothing else can make these shares differ, since
/// they do not depend on the hash function.
pub(super) const EXCEPTION_SHARE: f64 = 0.01;

/// One template's part in a figure.
struct Contribution {
    reported: f64,
    /// `None` if no call of the template shows the figure.
    observed: Option<f64>,
    tolerance: f64,
}

/// The figures that the replay can check. Those that cover no call are left out.
pub(super) fn compare(experiment: &Experiment<'_>, replay: &Replay) -> Vec<FigureCheck> {
    let metrics = &experiment.advisor.ranking.candidates[0].estimated;
    let checks = &replay.statements;
    let mut figures = Vec::new();
    for route in Route::ALL {
        let listed = metrics.routes.get(&route).copied();
        // The headline has its own fields for two of the shares.
        let headline = match route {
            Route::OneShard => metrics.single_shard_share,
            Route::Scatter => metrics.scatter_share,
            _ => None,
        };
        let is_observed = checks.iter().any(|check| check.observed_routes.contains_key(&route));
        if listed.is_some() || headline.is_some() || is_observed {
            let listed = listed.unwrap_or(0.0);
            // If the headline disagrees with the list of routes, both values are checked.
            let other = headline.filter(|share| (share - listed).abs() > f64::EPSILON);
            let shares = [listed].into_iter().chain(other);
            figures.extend(shares.filter_map(|share| route_share(route, share, checks)));
        }
    }
    let shards = experiment.advisor.options.shards as f64;
    figures.extend(metrics.shards_per_call.and_then(|mean| shards_per_call(mean, shards, checks)));
    if let Some(share) = metrics.cross_shard_share {
        figures.extend(transactions::compare(share, experiment, &replay.transactions));
    }
    figures
}

fn route_share(route: Route, reported: f64, checks: &[StatementCheck]) -> Option<FigureCheck> {
    let contribution = |check: &StatementCheck| {
        let calls = check.observed_routes.get(&route).copied().unwrap_or(0);
        // The replay shows the route after a change, and the report counts the one before it.
        if check.must_change {
            let reported = f64::from(route == Route::Refused);
            return Contribution { reported, observed: None, tolerance: 0.0 };
        }
        Contribution {
            reported: f64::from(check.reported_route == Some(route)),
            observed: (check.compared() > 0).then(|| calls as f64 / check.compared() as f64),
            tolerance: EXCEPTION_SHARE,
        }
    };
    weighted_figure(route.label(), Unit::Share, reported, checks, contribution)
}

/// Compares the mean number of shards per call.
///
/// Most routes fix the number of shards. For a call with several keys, however, the report assumes
/// random hashing and guesses the lengths of arrays. Among `n` shards, the number that random keys
/// reach has a standard deviation below `sqrt(n) / 3`. Such a call therefore gets a tolerance of
/// `sqrt(n) / 2`, which is one shard out of four.
fn shards_per_call(reported: f64, shards: f64, checks: &[StatementCheck]) -> Option<FigureCheck> {
    let contribution = |check: &StatementCheck| {
        let has_several_keys = matches!(
            check.reported_route,
            Some(Route::SeveralKeys | Route::IndexLookup | Route::ConstraintCheck)
        );
        let by_chance = if has_several_keys { shards.sqrt() / 2.0 } else { 0.0 };
        Contribution {
            reported: check.reported_shards,
            observed: check.mean_observed_shards(),
            tolerance: by_chance + EXCEPTION_SHARE * (shards - 1.0),
        }
    };
    weighted_figure("Shards per call", Unit::Shards, reported, checks, contribution)
}

/// A figure that is the weighted mean of the templates' contributions. A template without an
/// observation is subtracted from the `reported` value, as in the module's example. Returns `None`
/// if no template has one.
fn weighted_figure(
    name: &'static str,
    unit: Unit,
    reported: f64,
    checks: &[StatementCheck],
    contribution: impl Fn(&StatementCheck) -> Contribution,
) -> Option<FigureCheck> {
    let (mut coverage, mut expected, mut observed, mut tolerance) = (0.0, reported, 0.0, 0.0);
    for check in checks {
        let part = contribution(check);
        if let Some(value) = part.observed {
            coverage += check.share;
            observed += check.share * value;
            tolerance += check.share * part.tolerance;
        } else {
            expected -= check.share * part.reported;
        }
    }
    (coverage > 0.0).then(|| FigureCheck {
        name,
        unit,
        reported,
        coverage,
        expected: expected / coverage,
        observed: observed / coverage,
        tolerance: tolerance / coverage,
    })
}
