//! Combines the verdicts on the versions of a part that was changed during a run.
//!
//! Each version has its own observer. One that is replaced early never gets enough work to test its
//! invariant, so taking the worst verdict would leave the part untested for ever. The invariant
//! therefore holds if it held for the tested versions, and the verdict says how many those were.
//! For example, a cache whose TTL is changed before its first hit passes "in 1 of 2 versions".
//!
//! Invariant: a pass of one version hides neither a violation nor a *doubt* in another. A doubt is
//! a sign of trouble that proves no violation, such as a retired buffer that has stopped flushing.

use crate::Verdict;
use alloc::format;
use alloc::string::String;

/// The verdicts on the versions of one part, which are added in the order of deployment.
#[derive(Debug, Default)]
pub(crate) struct Versions {
    count: usize,
    passes: usize,
    latest_pass: Option<String>,
    latest_untested_reason: Option<&'static str>,
    first_doubt: Option<&'static str>,
    first_violation: Option<Verdict>,
}

impl Versions {
    pub(crate) fn add(&mut self, verdict: Verdict) {
        self.count += 1;
        match verdict {
            Verdict::Holds(checked) => {
                self.passes += 1;
                self.latest_pass = Some(checked);
            }
            Verdict::Untested(reason) => self.latest_untested_reason = Some(reason),
            Verdict::Violated(..) => {
                self.first_violation.get_or_insert(verdict);
            }
        }
    }

    /// Adds a version that leaves the invariant untested, however well the others did.
    pub(crate) fn add_doubt(&mut self, reason: &'static str) {
        self.first_doubt.get_or_insert(reason);
    }

    /// The verdict on the part, or `None` if no version was added.
    pub(crate) fn into_verdict(self) -> Option<Verdict> {
        if let Some(verdict) = self.first_violation.or(self.first_doubt.map(Verdict::Untested)) {
            return Some(verdict);
        }
        let Some(mut text) = self.latest_pass else {
            return self.latest_untested_reason.map(Verdict::Untested);
        };
        if self.count > 1 {
            let (passes, count) = (self.passes, self.count);
            text = format!("tested in {passes} of {count} versions; in the latest tested, {text}");
        }
        if let Some(reason) = self.latest_untested_reason {
            text += &format!("; in the latest untested, {reason}");
        }
        Some(Verdict::Holds(text))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_later_pass_hides_neither_a_doubt_nor_a_violation() {
        let (mut doubted, mut violated) = (Versions::default(), Versions::default());
        doubted.add_doubt("stalled");
        violated.add(Verdict::Violated("stale".into(), 7));
        for versions in [&mut doubted, &mut violated] {
            versions.add(Verdict::Holds("1 hit checked".into()));
        }
        assert_eq!(doubted.into_verdict(), Some(Verdict::Untested("stalled")));
        assert_eq!(violated.into_verdict(), Some(Verdict::Violated("stale".into(), 7)));
    }
}
