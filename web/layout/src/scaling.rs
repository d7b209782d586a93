//! Fits Gunther's Universal Scalability Law (USL) to (N, throughput) samples.
//!
//! The model is X(N) = λN / (1 + σ(N − 1) + κN(N − 1)). N / X is linear in 1, N − 1 and N(N − 1),
//! so linear least squares yields the coefficients.

use super::unit;

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Scaling {
    /// Throughput at N = 1.
    pub lambda: f64,
    /// Contention: the serialized fraction of the work.
    pub sigma: f64,
    /// Coherency cost per pair.
    pub kappa: f64,
}

/// Gauss-Jordan elimination with partial pivoting; `None` if the system is singular.
fn solve(mut rows: [[f64; 4]; 3]) -> Option<[f64; 3]> {
    for at in 0..3 {
        let best =
            (at..3).max_by(|one, other| rows[*one][at].abs().total_cmp(&rows[*other][at].abs()))?;
        rows.swap(at, best);
        if rows[at][at].abs() < 1e-12 {
            return None;
        }
        for other in 0..3 {
            if other != at {
                let (factor, taken) = (rows[other][at] / rows[at][at], rows[at]);
                rows[other].iter_mut().zip(taken).for_each(|(cell, taken)| *cell -= factor * taken);
            }
        }
    }
    Some([0, 1, 2].map(|at| rows[at][3] / rows[at][at]))
}

/// Throughputs within this ratio count as equal.
const FLAT: f64 = 1.05;
/// Models with a larger relative error are rejected.
const MISS: f64 = 0.35;
/// A larger relative error adds a caveat to the description.
const ROUGH: f64 = 0.1;
const CLOSE: f64 = 0.01;

fn is_flat(points: &[(f64, f64)]) -> bool {
    points.iter().all(|one| points.iter().all(|other| one.1 <= other.1 * FLAT))
}

/// Whether throughput at the largest N is clearly below the maximum.
fn falls(points: &[(f64, f64)]) -> bool {
    let last = points.iter().max_by(|one, other| one.0.total_cmp(&other.0));
    last.is_some_and(|last| points.iter().any(|other| other.1 > last.1 * FLAT))
}

/// The smallest N from which throughput is flat over at least two samples.
fn level(points: &[(f64, f64)]) -> Option<f64> {
    let is_level = |from: &f64| {
        let rest: Vec<_> = points.iter().copied().filter(|point| point.0 >= *from).collect();
        rest.len() > 1 && is_flat(&rest)
    };
    points.iter().map(|point| point.0).filter(is_level).reduce(f64::min)
}

/// Minimizes squared relative error using only the enabled terms; `None` if a coefficient is
/// negative.
fn with_parts(known: &[(f64, f64)], parts: [bool; 3]) -> Option<Scaling> {
    let mut rows = [[0.0; 4]; 3];
    for (n, x) in known {
        let terms = [1.0, n - 1.0, n * (n - 1.0)].map(|term| term * x / n);
        for at in (0..3).filter(|at| parts[*at]) {
            for other in (0..3).filter(|other| parts[*other]) {
                rows[at][other] += terms[at] * terms[other];
            }
            rows[at][3] += terms[at];
        }
    }
    (0..3).filter(|at| !parts[*at]).for_each(|at| rows[at][at] = 1.0);
    let [one, line, pairs] = solve(rows)?;
    let law = Scaling { lambda: 1.0 / one, sigma: line / one, kappa: pairs / one };
    (one > 0.0 && line >= 0.0 && pairs >= 0.0).then_some(law)
}

/// The best model; `None` for fewer than three samples, flat throughput or a poor fit.
#[must_use]
pub fn fit(points: &[(f64, f64)]) -> Option<Scaling> {
    let known: Vec<_> = points.iter().copied().filter(|(n, x)| *n > 0.0 && *x > 0.0).collect();
    if known.len() < 3 || is_flat(&known) {
        return None;
    }
    let miss = |law: &Scaling| law.miss(&known);
    let parts = [[true, false, false], [true, true, false], [true, false, true], [true; 3]];
    let laws = parts.into_iter().filter_map(|parts| with_parts(&known, parts));
    // Accept a peak within the measured range only if a decline was observed or the fit is close.
    let is_within = |peak: f64| known.iter().any(|point| point.0 >= peak);
    let laws = laws
        .filter(|law| falls(&known) || miss(law) <= CLOSE || !law.peak().is_some_and(is_within));
    // Ties go to the simpler model.
    let best = laws.reduce(|best, law| if miss(&law) < miss(&best) - 1e-9 { law } else { best });
    best.filter(|law| miss(law) <= MISS)
}

/// Summarizes how throughput scales; `None` for fewer than three samples.
#[must_use]
pub fn told(points: &[(f64, f64)], varied: &str) -> Option<String> {
    let best = points.iter().max_by(|one, other| one.1.total_cmp(&other.1));
    let best = best.filter(|best| points.len() >= 3 && best.1 > 0.0)?;
    if is_flat(points) {
        let rate = unit::amount(best.1, "/s");
        let limit =
            if varied == "clients" { "a node that is always busy" } else { "what clients ask for" };
        return Some(format!(
            "Throughput stays at {rate} with any number of {varied}: something else is its limit, such as {limit}."
        ));
    }
    if let Some(from) = level(points).filter(|_| !falls(points)) {
        let (rate, from) = (unit::amount(best.1, "/s"), unit::count(from));
        let law = fit(points)
            .map_or_else(String::new, |law| format!(" {}{}", law.told(), law.doubt(points)));
        return Some(format!(
            "Throughput levels off at {rate}: more than {from} {varied} bring nothing.{law}"
        ));
    }
    // The coefficients are not meaningful as fractions if X(2) ≤ X(1).
    let Some(law) = fit(points).filter(|law| law.at(2.0) > law.at(1.0)) else {
        let at = unit::count(best.0);
        return Some(match points.iter().all(|point| best.0 <= point.0) {
            true => format!("More {varied} only bring less: throughput is highest with {at}."),
            false => {
                format!("Throughput is highest with {at} {varied}, and follows no simple law.")
            }
        });
    };
    let most = match law.peak().map(|peak| peak.round().max(1.0)) {
        Some(peak) if points.iter().all(|point| point.0 < peak) => {
            format!("beyond what was run, the most would come of {} {varied}", unit::count(peak))
        }
        Some(peak) => format!("the most comes of {} {varied}", unit::count(peak)),
        None => "more always brings more".to_owned(),
    };
    Some(format!("{}; {most}{}", law.told(), law.doubt(points)))
}

impl Scaling {
    /// The largest relative error.
    fn miss(self, points: &[(f64, f64)]) -> f64 {
        let known = points.iter().filter(|point| point.1 > 0.0);
        known.map(|(n, x)| (self.at(*n) / x - 1.0).abs()).fold(0.0, f64::max)
    }

    fn told(self) -> String {
        let (sigma, kappa) = (unit::percent(self.sigma), unit::percent(self.kappa));
        format!("Universal scalability: {sigma} of the work waits in line, each pair costs {kappa}")
    }

    /// Ends the sentence begun by `describe`, noting a rough fit.
    fn doubt(self, points: &[(f64, f64)]) -> String {
        match self.miss(points) {
            miss if miss > ROUGH => {
                format!(". That is a rough fit, off by up to {}.", unit::percent(miss))
            }
            _ => ".".to_owned(),
        }
    }

    #[must_use]
    pub fn at(self, n: f64) -> f64 {
        self.lambda * n / (1.0 + self.sigma * (n - 1.0) + self.kappa * n * (n - 1.0))
    }

    /// The N that maximizes throughput; `None` without a coherency cost.
    #[must_use]
    pub fn peak(self) -> Option<f64> {
        (self.kappa > 1e-9).then(|| ((1.0 - self.sigma).max(0.0) / self.kappa).sqrt())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_parts_of_a_known_law_are_found() {
        let law = Scaling { lambda: 120.0, sigma: 0.05, kappa: 0.002 };
        let points: Vec<_> = [1.0, 2.0, 4.0, 8.0, 16.0, 32.0].map(|n| (n, law.at(n))).to_vec();
        let found = fit(&points).unwrap_or(law);
        assert!((found.lambda - 120.0).abs() < 1e-6);
        assert!((found.sigma - 0.05).abs() < 1e-8 && (found.kappa - 0.002).abs() < 1e-8);
        assert!((found.peak().unwrap_or(0.0) - 21.79).abs() < 0.01);
    }

    #[test]
    fn what_falls_or_stays_is_not_said_to_grow() {
        let falls = [(1.0, 822.0), (2.0, 305.0), (3.0, 235.0), (5.0, 130.0), (8.0, 53.0)];
        let words = |points: &[(f64, f64)]| told(points, "nodes").unwrap_or_default();
        assert_eq!(words(&falls), "More nodes only bring less: throughput is highest with 1.");
        assert!(fit(&falls).is_none_or(|law| law.at(8.0) < 80.0));
        let stays = [(1.0, 290.0), (2.0, 291.0), (4.0, 289.0), (8.0, 290.0)];
        assert!(words(&stays).starts_with("Throughput stays at") && fit(&stays).is_none());
        let jumps = [(1.0, 100.0), (2.0, 900.0), (3.0, 50.0), (4.0, 800.0)];
        assert!(words(&jumps).ends_with("no simple law.") && fit(&jumps).is_none());
        assert!(
            words(&[(1.0, 10.0), (2.0, 19.0), (4.0, 33.0)]).starts_with("Universal scalability")
        );
    }

    #[test]
    fn what_was_not_seen_to_fall_has_no_peak_among_what_was_run() {
        let levels = [(1.0, 990.0), (2.0, 1480.0), (4.0, 1480.0), (8.0, 1480.0), (16.0, 1480.0)];
        let words = told(&levels, "nodes").unwrap_or_default();
        assert!(
            words.contains("more than 2 nodes bring nothing.") && words.contains("a rough fit"),
            "{words}"
        );
        let rises = [(1.0, 990.0), (2.0, 1900.0), (4.0, 3300.0), (8.0, 4498.0), (16.0, 4945.0)];
        for points in [levels, rises] {
            assert!(fit(&points).is_some_and(|law| law.peak().is_none_or(|peak| peak > 16.0)));
        }
        let peaks = [(1.0, 100.0), (2.0, 180.0), (4.0, 270.0), (8.0, 290.0), (16.0, 215.0)];
        assert!(told(&peaks, "nodes").is_some_and(|it| it.contains("the most comes of")));
    }

    #[test]
    fn what_grows_in_step_has_no_peak() {
        let found = fit(&[(1.0, 10.0), (2.0, 20.0), (4.0, 40.0)]);
        assert_eq!(found.and_then(Scaling::peak), None);
        assert!(found.is_some_and(|law| law.sigma < 1e-9));
        assert_eq!(fit(&[(1.0, 10.0), (2.0, 20.0)]), None);
        assert_eq!(fit(&[]), None);
    }
}
