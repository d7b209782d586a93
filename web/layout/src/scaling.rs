//! Fits Gunther's Universal Scalability Law (USL) to (N, throughput) samples.
//!
//! The model is X(N) = λN / (1 + σ(N − 1) + κN(N − 1)). N / X is linear in 1, N − 1 and N(N − 1),
//! so linear least squares yields the coefficients.
//! As in the formula, `x` in this module is a throughput, not a horizontal coordinate.

use super::unit;

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct UslModel {
    /// Throughput at N = 1.
    pub lambda: f64,
    /// Contention: the serialized fraction of the work.
    pub sigma: f64,
    /// Coherency cost per pair.
    pub kappa: f64,
}

/// Gauss-Jordan elimination with partial pivoting; `None` if the system is singular.
fn solve(mut rows: [[f64; 4]; 3]) -> Option<[f64; 3]> {
    for i in 0..3 {
        let pivot = (i..3).max_by(|a, b| rows[*a][i].abs().total_cmp(&rows[*b][i].abs()))?;
        rows.swap(i, pivot);
        if rows[i][i].abs() < 1e-12 {
            return None;
        }
        for j in 0..3 {
            if j != i {
                let (factor, pivot_row) = (rows[j][i] / rows[i][i], rows[i]);
                rows[j]
                    .iter_mut()
                    .zip(pivot_row)
                    .for_each(|(cell, pivot_cell)| *cell -= factor * pivot_cell);
            }
        }
    }
    Some([0, 1, 2].map(|i| rows[i][3] / rows[i][i]))
}

/// Throughputs within this ratio count as equal.
const FLAT_RATIO: f64 = 1.05;
/// Models with a larger relative error are rejected.
const MAX_FIT_ERROR: f64 = 0.35;
/// A larger relative error adds a caveat to the description.
const ROUGH_FIT_ERROR: f64 = 0.1;
/// A model this accurate may peak within the measured range even if no decline was observed.
const CLOSE_FIT_ERROR: f64 = 0.01;

fn is_flat(points: &[(f64, f64)]) -> bool {
    points.iter().all(|&(_, x)| points.iter().all(|&(_, other_x)| x <= other_x * FLAT_RATIO))
}

/// Whether throughput at the largest N is clearly below the maximum.
fn declines(points: &[(f64, f64)]) -> bool {
    let last = points.iter().max_by(|(n, _), (other_n, _)| n.total_cmp(other_n));
    last.is_some_and(|&(_, last_x)| points.iter().any(|&(_, x)| x > last_x * FLAT_RATIO))
}

/// The smallest N from which throughput is flat over at least two samples.
fn plateau_start(points: &[(f64, f64)]) -> Option<f64> {
    let is_plateau = |from: &f64| {
        let rest: Vec<_> = points.iter().copied().filter(|&(n, _)| n >= *from).collect();
        rest.len() > 1 && is_flat(&rest)
    };
    points.iter().map(|&(n, _)| n).filter(is_plateau).reduce(f64::min)
}

/// Fits N / X = base + contention · (N − 1) + coherency · N(N − 1), using only the `enabled` ones
/// of these three terms; `None` if a coefficient is negative.
fn fit_terms(samples: &[(f64, f64)], enabled: [bool; 3]) -> Option<UslModel> {
    // The normal equations, as an augmented matrix.
    let mut rows = [[0.0; 4]; 3];
    for (n, x) in samples {
        // Dividing the equation by N / X makes the error relative and the target value 1.
        let terms = [1.0, n - 1.0, n * (n - 1.0)].map(|term| term * x / n);
        for i in (0..3).filter(|i| enabled[*i]) {
            for j in (0..3).filter(|j| enabled[*j]) {
                rows[i][j] += terms[i] * terms[j];
            }
            rows[i][3] += terms[i];
        }
    }
    // A disabled term gets the equation `coefficient = 0`.
    (0..3).filter(|i| !enabled[*i]).for_each(|i| rows[i][i] = 1.0);
    let [base, contention, coherency] = solve(rows)?;
    let model = UslModel { lambda: 1.0 / base, sigma: contention / base, kappa: coherency / base };
    (base > 0.0 && contention >= 0.0 && coherency >= 0.0).then_some(model)
}

/// The best model; `None` for fewer than three samples, flat throughput or a poor fit.
#[must_use]
pub fn fit(points: &[(f64, f64)]) -> Option<UslModel> {
    let samples: Vec<_> = points.iter().copied().filter(|(n, x)| *n > 0.0 && *x > 0.0).collect();
    if samples.len() < 3 || is_flat(&samples) {
        return None;
    }
    let error = |model: &UslModel| model.max_error(&samples);
    // Try linear scaling, contention only, coherency only, and both.
    let enabled = [[true, false, false], [true, true, false], [true, false, true], [true; 3]];
    let models = enabled.into_iter().filter_map(|enabled| fit_terms(&samples, enabled));
    // Accept a peak within the measured range only if a decline was observed or the fit is close.
    let is_within = |peak: f64| samples.iter().any(|&(n, _)| n >= peak);
    let models = models.filter(|model| {
        declines(&samples)
            || error(model) <= CLOSE_FIT_ERROR
            || !model.optimal_n().is_some_and(is_within)
    });
    // Ties go to the simpler model.
    let best =
        models.reduce(|best, model| if error(&model) < error(&best) - 1e-9 { model } else { best });
    best.filter(|model| error(model) <= MAX_FIT_ERROR)
}

/// Summarizes how throughput scales with `parameter`, such as "nodes"; `None` below three samples.
#[must_use]
pub fn describe(points: &[(f64, f64)], parameter: &str) -> Option<String> {
    let best = points.iter().copied().max_by(|(_, x), (_, other_x)| x.total_cmp(other_x));
    let (n_at_max, max_throughput) = best.filter(|&(_, x)| points.len() >= 3 && x > 0.0)?;
    if is_flat(points) {
        let rate = unit::format_value(max_throughput, "/s");
        let limit = if parameter == "clients" { "a saturated node" } else { "the offered load" };
        return Some(format!(
            "Throughput stays at {rate} with any number of {parameter}: it is limited by \
             something else, such as {limit}."
        ));
    }
    if let Some(from) = plateau_start(points).filter(|_| !declines(points)) {
        let (rate, from) = (unit::format_value(max_throughput, "/s"), unit::count(from));
        let model = fit(points).map_or_else(String::new, |model| {
            format!(" {}{}", model.describe(), model.fit_caveat(points))
        });
        return Some(format!(
            "Throughput levels off at {rate}: there is no gain beyond {from} {parameter}.{model}"
        ));
    }
    // Reject a model that already loses throughput at N = 2. It has σ + 2κ ≥ 1, so it would be
    // misleading to present σ and κ as percentages of the work.
    let Some(model) = fit(points).filter(|model| model.throughput(2.0) > model.throughput(1.0))
    else {
        let best_n = unit::count(n_at_max);
        return Some(match points.iter().all(|&(n, _)| n_at_max <= n) {
            true => format!("Adding {parameter} reduces throughput: it is highest with {best_n}."),
            false => {
                format!(
                    "Throughput is highest with {best_n} {parameter} and does not fit the \
                 Universal Scalability Law."
                )
            }
        });
    };
    let peak_text = match model.optimal_n().map(|peak| peak.round().max(1.0)) {
        Some(peak) if points.iter().all(|&(n, _)| n < peak) => {
            format!("the extrapolated peak is at {} {parameter}", unit::count(peak))
        }
        Some(peak) => format!("throughput peaks at {} {parameter}", unit::count(peak)),
        None => "throughput has no peak".to_owned(),
    };
    Some(format!("{}; {peak_text}{}", model.describe(), model.fit_caveat(points)))
}

impl UslModel {
    /// The largest relative error.
    fn max_error(self, points: &[(f64, f64)]) -> f64 {
        let samples = points.iter().filter(|(_, x)| *x > 0.0);
        samples.map(|(n, x)| (self.throughput(*n) / x - 1.0).abs()).fold(0.0, f64::max)
    }

    fn describe(self) -> String {
        let (sigma, kappa) = (unit::percent(self.sigma), unit::percent(self.kappa));
        format!("Universal Scalability Law fit: contention {sigma}, coherency cost {kappa}")
    }

    /// Ends the sentence begun by `describe`, noting a rough fit.
    fn fit_caveat(self, points: &[(f64, f64)]) -> String {
        match self.max_error(points) {
            error if error > ROUGH_FIT_ERROR => {
                format!(". That is a rough fit, off by up to {}.", unit::percent(error))
            }
            _ => ".".to_owned(),
        }
    }

    #[must_use]
    pub fn throughput(self, n: f64) -> f64 {
        self.lambda * n / (1.0 + self.sigma * (n - 1.0) + self.kappa * n * (n - 1.0))
    }

    /// The N that maximizes throughput; `None` without a coherency cost.
    #[must_use]
    pub fn optimal_n(self) -> Option<f64> {
        (self.kappa > 1e-9).then(|| ((1.0 - self.sigma).max(0.0) / self.kappa).sqrt())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recovers_known_coefficients() {
        let model = UslModel { lambda: 120.0, sigma: 0.05, kappa: 0.002 };
        let points: Vec<_> =
            [1.0, 2.0, 4.0, 8.0, 16.0, 32.0].map(|n| (n, model.throughput(n))).to_vec();
        let fitted = fit(&points).expect("exact USL samples should have a fit");
        assert!((fitted.lambda - 120.0).abs() < 1e-6);
        assert!((fitted.sigma - 0.05).abs() < 1e-8 && (fitted.kappa - 0.002).abs() < 1e-8);
        // Throughput peaks at n = √((1 - sigma) / kappa) = √475.
        assert!((fitted.optimal_n().unwrap_or(0.0) - 21.79).abs() < 0.01);
    }

    #[test]
    fn describes_declining_and_flat_throughput() {
        let declining = [(1.0, 822.0), (2.0, 305.0), (3.0, 235.0), (5.0, 130.0), (8.0, 53.0)];
        let text = |points: &[(f64, f64)]| describe(points, "nodes").unwrap_or_default();
        assert_eq!(text(&declining), "Adding nodes reduces throughput: it is highest with 1.");
        assert!(fit(&declining).is_some_and(|model| model.throughput(8.0) < 80.0));
        let flat = [(1.0, 290.0), (2.0, 291.0), (4.0, 289.0), (8.0, 290.0)];
        assert!(text(&flat).starts_with("Throughput stays at") && fit(&flat).is_none());
        let erratic = [(1.0, 100.0), (2.0, 900.0), (3.0, 50.0), (4.0, 800.0)];
        assert!(
            text(&erratic).ends_with("does not fit the Universal Scalability Law.")
                && fit(&erratic).is_none()
        );
        assert!(
            text(&[(1.0, 10.0), (2.0, 19.0), (4.0, 33.0)])
                .starts_with("Universal Scalability Law fit")
        );
    }

    #[test]
    fn no_peak_in_range_without_observed_decline() {
        let plateau = [(1.0, 990.0), (2.0, 1480.0), (4.0, 1480.0), (8.0, 1480.0), (16.0, 1480.0)];
        let text = describe(&plateau, "nodes").unwrap_or_default();
        assert!(text.contains("no gain beyond 2 nodes.") && text.contains("a rough fit"), "{text}");
        let rising = [(1.0, 990.0), (2.0, 1900.0), (4.0, 3300.0), (8.0, 4498.0), (16.0, 4945.0)];
        for points in [plateau, rising] {
            assert!(
                fit(&points).is_some_and(|model| model.optimal_n().is_none_or(|peak| peak > 16.0))
            );
        }
        let peaked = [(1.0, 100.0), (2.0, 180.0), (4.0, 270.0), (8.0, 290.0), (16.0, 215.0)];
        assert!(describe(&peaked, "nodes").is_some_and(|it| it.contains("throughput peaks at")));
    }

    #[test]
    fn linear_scaling_has_no_peak() {
        let fitted = fit(&[(1.0, 10.0), (2.0, 20.0), (4.0, 40.0)]);
        assert_eq!(fitted.and_then(UslModel::optimal_n), None);
        assert!(fitted.is_some_and(|model| model.sigma < 1e-9));
        assert_eq!(fit(&[(1.0, 10.0), (2.0, 20.0)]), None);
        assert_eq!(fit(&[]), None);
    }
}
