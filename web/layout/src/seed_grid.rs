//! The result grid of a seed sweep, which runs one scenario under many seeds: one cell per seed.

/// The number of seeds that get a cell whatever their outcome. It bounds the size of the DOM.
pub const MAX_CELLS: usize = 1_000;
/// Failing seeds shown beyond the first `MAX_CELLS`.
pub const MAX_EXTRA_FAILURES: usize = 200;

/// The outcome of one seed's run, over all expectations of the scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SeedStatus {
    Passed,
    Failed,
    /// Some expectation was undecided.
    Unknown,
    /// Nothing failed, but some invariant was never exercised.
    Untested,
    /// The seed has not run yet.
    Pending,
}

impl SeedStatus {
    /// The CSS class that colors the seed's cell.
    #[must_use]
    pub fn class(self) -> &'static str {
        match self {
            Self::Passed => "good",
            Self::Failed => "fault",
            Self::Unknown | Self::Untested => "waiting",
            Self::Pending => "upcoming",
        }
    }

    /// The text in the seed's cell, which tells problems apart without relying on color.
    #[must_use]
    pub fn symbol(self) -> &'static str {
        match self {
            Self::Passed | Self::Pending => "",
            Self::Failed => "×",
            Self::Unknown => "?",
            Self::Untested => "–",
        }
    }
}

/// The indexes of the seeds that get a cell: the first ones, and then only failures.
#[must_use]
pub fn visible_indices(statuses: &[SeedStatus]) -> Vec<usize> {
    let failing = |index: &usize| statuses[*index] == SeedStatus::Failed;
    let extra_failures = (MAX_CELLS..statuses.len()).filter(failing).take(MAX_EXTRA_FAILURES);
    (0..statuses.len().min(MAX_CELLS)).chain(extra_failures).collect()
}

/// The number of seeds under which one expectation failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailureCount {
    pub expectation: String,
    pub count: usize,
}

/// Failure counts per expectation, in order of first occurrence.
#[must_use]
pub fn count_failures<'a>(failures: impl Iterator<Item = &'a String>) -> Vec<FailureCount> {
    let mut counts: Vec<FailureCount> = Vec::new();
    for expectation in failures {
        match counts.iter_mut().find(|known| known.expectation == *expectation) {
            Some(known) => known.count += 1,
            None => counts.push(FailureCount { expectation: expectation.clone(), count: 1 }),
        }
    }
    counts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_failures_are_shown_past_the_limit() {
        let mut statuses = vec![SeedStatus::Passed; 5_000];
        assert_eq!(visible_indices(&statuses[..7]), [0, 1, 2, 3, 4, 5, 6]);
        statuses[3_000] = SeedStatus::Failed;
        let cells = visible_indices(&statuses);
        assert_eq!((cells.len(), cells.last()), (MAX_CELLS + 1, Some(&3_000)));
        statuses.fill(SeedStatus::Failed);
        assert_eq!(visible_indices(&statuses).len(), MAX_CELLS + MAX_EXTRA_FAILURES);
    }

    #[test]
    fn failures_are_counted_per_expectation() {
        let failures = ["a = 0", "b = 0", "a = 0"].map(String::from);
        assert_eq!(
            count_failures(failures.iter()),
            [
                FailureCount { expectation: "a = 0".to_owned(), count: 2 },
                FailureCount { expectation: "b = 0".to_owned(), count: 1 }
            ]
        );
    }
}
