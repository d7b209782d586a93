//! Fits Gunther's Universal Scalability Law (USL) to the throughputs measured in a sweep.
//!
//! Throughput X rarely grows in proportion to the number N of nodes or clients. The USL attributes
//! the shortfall to contention (σ), which makes it level off, and to coherency traffic between
//! pairs (κ), which makes it peak and decline:
//!
//! ```text
//! X(N) = λN / (1 + σ(N − 1) + κN(N − 1))
//! ```
//!
//! This is not linear in its coefficients, but it becomes so when rearranged:
//!
//! ```text
//! N / X = 1/λ + (σ/λ)(N − 1) + (κ/λ)N(N − 1)
//! ```
//!
//! Linear least squares yields these three weights, and dividing by the first gives σ and κ. A
//! negative cost is meaningless, so [`fit`] also tries the models that lack σ or κ, and keeps the
//! best valid one. For example, σ = 0.05 and κ = 0.002 predict a peak at √((1 − σ) / κ), or about
//! 22 nodes.

use super::unit;

/// The throughput measured with `n` nodes or clients.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Sample {
    pub n: f64,
    pub throughput: f64,
}

/// The coefficients of the Universal Scalability Law.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct UslModel {
    /// Throughput at N = 1.
    pub lambda: f64,
    /// Contention: the serialized fraction of the work.
    pub sigma: f64,
    /// Coherency cost per pair.
    pub kappa: f64,
}

/// Solves three linear equations, given as an augmented matrix, by Gauss-Jordan elimination with
/// partial pivoting. Returns `None` if the system is singular.
fn solve(mut rows: [[f64; 4]; 3]) -> Option<[f64; 3]> {
    for i in 0..3 {
        let pivot =
            (i..3).max_by(|left, right| rows[*left][i].abs().total_cmp(&rows[*right][i].abs()))?;
        rows.swap(i, pivot);
        if rows[i][i].abs() < 1e-12 {
            return None;
        }
        // Eliminate unknown `i` from the other equations, which leaves a diagonal matrix.
        for j in 0..3 {
            if j != i {
                let (factor, pivot_row) = (rows[j][i] / rows[i][i], rows[i]);
                for (cell, pivot_cell) in rows[j].iter_mut().zip(pivot_row) {
                    *cell -= factor * pivot_cell;
                }
            }
        }
    }
    Some([0, 1, 2].map(|row| rows[row][3] / rows[row][row]))
}

/// Throughputs within this ratio count as equal.
const FLAT_RATIO: f64 = 1.05;
/// Models with a larger relative error are rejected.
const MAX_FIT_ERROR: f64 = 0.35;
/// A larger relative error adds a caveat to the description.
const ROUGH_FIT_ERROR: f64 = 0.1;
/// A model this accurate may peak within the measured range even if no decline was observed.
const CLOSE_FIT_ERROR: f64 = 0.01;

/// Fewer samples cannot determine three coefficients.
const MIN_SAMPLES: usize = 3;

/// Selects which of the model's two costs may be nonzero.
#[derive(Clone, Copy)]
struct Costs {
    contention: bool,
    coherency: bool,
}

/// The models to try, simplest first.
const CANDIDATES: [Costs; 4] = [
    Costs { contention: false, coherency: false },
    Costs { contention: true, coherency: false },
    Costs { contention: false, coherency: true },
    Costs { contention: true, coherency: true },
];

/// Whether any sample's throughput is clearly above that of `sample`.
fn is_exceeded(sample: &Sample, samples: &[Sample]) -> bool {
    samples.iter().any(|other| other.throughput > sample.throughput * FLAT_RATIO)
}

fn is_flat(samples: &[Sample]) -> bool {
    !samples.iter().any(|sample| is_exceeded(sample, samples))
}

/// Whether throughput at the largest N is clearly below the maximum.
fn declines(samples: &[Sample]) -> bool {
    let last = samples.iter().max_by(|left, right| left.n.total_cmp(&right.n));
    last.is_some_and(|last| is_exceeded(last, samples))
}

/// The smallest N from which throughput is flat over at least two samples.
fn plateau_start(samples: &[Sample]) -> Option<f64> {
    let is_plateau = |from: &f64| {
        let rest: Vec<_> = samples.iter().copied().filter(|sample| sample.n >= *from).collect();
        rest.len() > 1 && is_flat(&rest)
    };
    samples.iter().map(|sample| sample.n).filter(is_plateau).reduce(f64::min)
}

/// Fits N / X = base + contention · (N − 1) + coherency · N(N − 1), using only the selected
/// `costs`; `None` if a coefficient is negative.
fn fit_terms(samples: &[Sample], costs: Costs) -> Option<UslModel> {
    let enabled = [true, costs.contention, costs.coherency];
    // Least squares solves the normal equations AᵀAw = Aᵀb for the weights w, where A has one row
    // of `terms` per sample and b holds the target values. Columns 0 to 2 of `rows` accumulate AᵀA,
    // and column 3 accumulates Aᵀb.
    let mut rows = [[0.0; 4]; 3];
    for &Sample { n, throughput } in samples {
        // Dividing the equation by N / X makes the error relative and the target value 1.
        let terms = [1.0, n - 1.0, n * (n - 1.0)].map(|term| term * throughput / n);
        for i in (0..3).filter(|row| enabled[*row]) {
            for j in (0..3).filter(|column| enabled[*column]) {
                rows[i][j] += terms[i] * terms[j];
            }
            rows[i][3] += terms[i];
        }
    }
    // A disabled term gets the equation `coefficient = 0`.
    for i in (0..3).filter(|row| !enabled[*row]) {
        rows[i][i] = 1.0;
    }
    let [base, contention, coherency] = solve(rows)?;
    let model = UslModel { lambda: 1.0 / base, sigma: contention / base, kappa: coherency / base };
    (base > 0.0 && contention >= 0.0 && coherency >= 0.0).then_some(model)
}

/// The best model; `None` for fewer than three samples, flat throughput or a poor fit.
#[must_use]
pub fn fit(samples: &[Sample]) -> Option<UslModel> {
    let samples: Vec<Sample> = samples.iter().copied().filter(|sample| sample.n > 0.0).collect();
    // No model reaches zero, and fitting only the other samples would hide the collapse.
    let collapses = samples.iter().any(|sample| sample.throughput <= 0.0);
    if samples.len() < MIN_SAMPLES || collapses || is_flat(&samples) {
        return None;
    }
    let error = |model: &UslModel| model.max_error(&samples);
    let models = CANDIDATES.into_iter().filter_map(|costs| fit_terms(&samples, costs));
    // A loose fit to throughput that merely levels off can put a peak among the samples, and so
    // claim a decline that never happened. Such a peak needs evidence.
    let is_measured = |peak: f64| samples.iter().any(|sample| sample.n >= peak);
    let has_observed_decline = declines(&samples);
    let models = models.filter(|model| {
        let peaks_among_samples = model.optimal_n().is_some_and(is_measured);
        !peaks_among_samples || has_observed_decline || error(model) <= CLOSE_FIT_ERROR
    });
    // Ties go to the simpler model.
    let best =
        models.reduce(|best, model| if error(&model) < error(&best) - 1e-9 { model } else { best });
    best.filter(|model| error(model) <= MAX_FIT_ERROR)
}

/// Summarizes how throughput scales with `parameter`, such as "nodes"; `None` below three samples.
#[must_use]
pub fn describe(points: &[Sample], parameter: &str) -> Option<String> {
    let best = points.iter().max_by(|left, right| left.throughput.total_cmp(&right.throughput))?;
    let Sample { n: n_at_max, throughput: max_throughput } = *best;
    if points.len() < MIN_SAMPLES || max_throughput <= 0.0 {
        return None;
    }
    if is_flat(points) {
        let rate = unit::format_value(max_throughput, "/s");
        let limit = if parameter == "clients" { "a saturated node" } else { "the offered load" };
        return Some(format!(
            "Throughput stays at {rate} with any number of {parameter}: it is limited by \
             something else, such as {limit}."
        ));
    }
    if !declines(points)
        && let Some(from) = plateau_start(points)
    {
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
    let gains_at_two = |model: &UslModel| model.throughput(2.0) > model.throughput(1.0);
    let Some(model) = fit(points).filter(gains_at_two) else {
        let best_n = unit::count(n_at_max);
        let is_best_at_smallest_n = points.iter().all(|sample| n_at_max <= sample.n);
        return Some(if is_best_at_smallest_n {
            format!("Adding {parameter} reduces throughput: it is highest with {best_n}.")
        } else {
            format!(
                "Throughput is highest with {best_n} {parameter} and does not fit the \
                 Universal Scalability Law."
            )
        });
    };
    let peak_text = match model.optimal_n().map(|peak| peak.round().max(1.0)) {
        Some(peak) if points.iter().all(|sample| sample.n < peak) => {
            format!("the extrapolated peak is at {} {parameter}", unit::count(peak))
        }
        Some(peak) => format!("throughput peaks at {} {parameter}", unit::count(peak)),
        None => "throughput has no peak".to_owned(),
    };
    Some(format!("{}; {peak_text}{}", model.describe(), model.fit_caveat(points)))
}

impl UslModel {
    /// The largest relative error.
    fn max_error(self, samples: &[Sample]) -> f64 {
        let error = |sample: &Sample| (self.throughput(sample.n) / sample.throughput - 1.0).abs();
        samples.iter().filter(|sample| sample.throughput > 0.0).map(error).fold(0.0, f64::max)
    }

    fn describe(self) -> String {
        let (sigma, kappa) = (unit::percent(self.sigma), unit::percent(self.kappa));
        format!("Universal Scalability Law fit: contention {sigma}, coherency cost {kappa}")
    }

    /// Ends the sentence begun by `describe`, noting a rough fit.
    fn fit_caveat(self, points: &[Sample]) -> String {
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
    use super::{Sample, UslModel};

    /// The tests write each sample as a point (N, throughput).
    fn samples(points: &[(f64, f64)]) -> Vec<Sample> {
        points.iter().map(|&(size, throughput)| Sample { n: size, throughput }).collect()
    }

    fn fit(points: &[(f64, f64)]) -> Option<UslModel> {
        super::fit(&samples(points))
    }

    fn describe(points: &[(f64, f64)], parameter: &str) -> Option<String> {
        super::describe(&samples(points), parameter)
    }

    #[test]
    fn recovers_known_coefficients() {
        let model = UslModel { lambda: 120.0, sigma: 0.05, kappa: 0.002 };
        let points: Vec<_> =
            [1.0, 2.0, 4.0, 8.0, 16.0, 32.0].map(|size| (size, model.throughput(size))).to_vec();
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
        assert!(
            describe(&peaked, "nodes").is_some_and(|text| text.contains("throughput peaks at"))
        );
    }

    #[test]
    fn linear_scaling_has_no_peak() {
        let fitted = fit(&[(1.0, 10.0), (2.0, 20.0), (4.0, 40.0)]);
        assert_eq!(fitted.and_then(UslModel::optimal_n), None);
        assert!(fitted.is_some_and(|model| model.sigma < 1e-9));
        assert_eq!(fit(&[(1.0, 10.0), (2.0, 20.0)]), None);
        assert_eq!(fit(&[]), None);
    }

    #[test]
    fn collapse_to_zero_is_not_linear_scaling() {
        let text = describe(&[(1.0, 10.0), (2.0, 20.0), (4.0, 40.0), (8.0, 0.0)], "nodes").unwrap();
        assert!(text.starts_with("Throughput is highest with 4 nodes"), "{text}");
    }
}
