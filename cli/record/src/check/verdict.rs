//! Decides whether a run has passed, and writes its report.
//!
//! A run passes only on evidence. It must have used a table of the design, and each statement that
//! was not analyzed must have been accepted, whichever categories the user has chosen to fail on.
//!
//! The report ends with one line for each finding that fails the run. These lines have the format
//! of `--accept`, so that a team can copy those that it decides to tolerate.

use super::Observed;
use super::accepted::{AcceptedFindings, FindingId};
use shardlab_base::number::pluralize;
use shardlab_routing::{Category, Entry};
use std::collections::BTreeSet;
use std::fmt::{self, Display, Formatter};

/// The length of the excerpt by which a reader recognizes a line of `--accept`.
const MAX_EXCERPT_CHARS: usize = 80;

/// The user's rules for failing a run.
pub struct Policy {
    /// `Category::NotAnalyzed` fails a run even if it is not listed here.
    pub fail_on: Vec<Category>,
    pub accepted: AcceptedFindings,
}

/// The decision whether a run has passed under a policy. `Display` formats its report.
pub struct Verdict {
    target: &'static str,
    observed: Observed,
    policy: Policy,
}

/// An entry of the report, with the ID by which the file of `--accept` names it.
#[derive(Clone, Copy)]
struct Finding<'v> {
    id: FindingId,
    entry: &'v Entry,
}

impl<'v> Finding<'v> {
    fn new(category: Category, entry: &'v Entry) -> Self {
        Self { id: FindingId { category, fingerprint: entry.fingerprint }, entry }
    }
}

impl Verdict {
    pub(super) fn new(target: &'static str, observed: Observed, policy: Policy) -> Self {
        Self { target, observed, policy }
    }

    #[must_use]
    pub fn has_passed(&self) -> bool {
        self.observed.uses_design && self.failures().is_empty()
    }

    /// All findings, in the order of the report.
    fn findings(&self) -> impl Iterator<Item = Finding<'_>> {
        Category::ALL.into_iter().flat_map(|category| {
            let entries = self.observed.tally.entries(category);
            entries.into_iter().map(move |entry| Finding::new(category, entry))
        })
    }

    fn is_fatal(&self, category: Category) -> bool {
        category == Category::NotAnalyzed || self.policy.fail_on.contains(&category)
    }

    fn failures(&self) -> Vec<Finding<'_>> {
        let fatal = self.findings().filter(|finding| self.is_fatal(finding.id.category));
        fatal.filter(|finding| !self.is_accepted(*finding)).collect()
    }

    /// Whether the file of `--accept` tolerates a finding. A collective finding, such as `COPY`,
    /// needs a limit on its calls, since its line would otherwise accept new statements too.
    fn is_accepted(&self, Finding { id, entry }: Finding<'_>) -> bool {
        self.policy.accepted.by_id.get(&id).is_some_and(|acceptance| match acceptance.max_calls {
            Some(max_calls) => entry.calls <= max_calls,
            None => !self.observed.is_collective(entry),
        })
    }

    /// Lists the lines of the `--accept` file that matched no finding. They do not fail the run,
    /// which may have covered only a part of the tests.
    fn write_unused_acceptances(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        let found: BTreeSet<FindingId> = self.findings().map(|finding| finding.id).collect();
        let unused = self.policy.accepted.by_id.iter().filter(|(id, _)| !found.contains(id));
        let numbers: BTreeSet<_> = unused.map(|(_, acceptance)| acceptance.line_number).collect();
        if numbers.is_empty() {
            return Ok(());
        }
        let list = numbers.iter().map(usize::to_string).collect::<Vec<_>>().join(", ");
        writeln!(formatter, "\nThese lines of the --accept file matched nothing: {list}.")
    }

    fn write_failure(&self, formatter: &mut Formatter<'_>, finding: Finding<'_>) -> fmt::Result {
        let Finding { id, entry } = finding;
        write!(formatter, "  {id}")?;
        // A finding that has a line already can only have failed for its number of calls.
        if self.observed.is_collective(entry) || self.policy.accepted.by_id.contains_key(&id) {
            write!(formatter, " {}", entry.calls)?;
        }
        let text = entry.short_text().replace('\n', " ");
        let ellipsis = if text.chars().count() > MAX_EXCERPT_CHARS { "..." } else { "" };
        writeln!(formatter, "  # {text:.MAX_EXCERPT_CHARS$}{ellipsis}")
    }

    fn write_conclusion(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        let failures = self.failures();
        if !failures.is_empty() {
            let findings = pluralize(failures.len() as u64, "finding");
            let advice = "To tolerate a finding, copy its line to the file of --accept";
            writeln!(formatter, "\nThe check failed on {findings}. {advice}:")?;
            failures.into_iter().try_for_each(|finding| self.write_failure(formatter, finding))?;
        }
        if !self.observed.uses_design {
            writeln!(
                formatter,
                "\nThe check failed, because no statement used a table of the design.\n\
                 Did the application connect to the proxy's port, and is this its design?"
            )?;
        }
        if self.has_passed() {
            let fatal = Category::ALL.into_iter().filter(|category| self.is_fatal(*category));
            let keywords = fatal.map(Category::keyword).collect::<Vec<_>>().join(", ");
            writeln!(formatter, "\nThe check passed, with no new finding in: {keywords}.")?;
        }
        Ok(())
    }
}

impl Display for Verdict {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        writeln!(formatter, "Routes under the design, on {}", self.target)?;
        let is_accepted = |category, entry: &Entry| self.is_accepted(Finding::new(category, entry));
        self.observed.tally.write_report(formatter, &is_accepted)?;
        if self.observed.rejected > 0 {
            let rejected = pluralize(self.observed.rejected, "statement");
            writeln!(formatter, "\nLeft out {rejected} that the server rejected.")?;
        }
        self.write_unused_acceptances(formatter)?;
        self.write_conclusion(formatter)
    }
}
