//! Remembers the results of the steps, so that a tier can be run in several sittings.
//!
//! The full tier takes hours. Its results are therefore saved after every step, in a file whose
//! name is a hash of the sources and the options. A later run with the same hash adds to that file,
//! and its summary covers all sittings. After an edit, the hash differs and nothing has passed.
//!
//! Invariant: a part has passed only if it ran to its end and none of its steps failed. An
//! interrupted step leaves no record, and so runs again. A failure stays on record until that same
//! step has run and passed.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::Result;
use serde::{Deserialize, Serialize};
use xtask::shell::{self, command, root, short_hash, target_dir};

use super::tally::Tally;

/// The results of all parts for one state of the sources.
pub(super) struct Journal {
    /// `None` if the results must not be kept, because we cannot tell which sources they describe.
    file: Option<JournalFile>,
    parts: BTreeMap<String, PartRecord>,
    running_part: String,
    /// The time up to which the running part has been charged.
    charged_until: Instant,
}

struct JournalFile {
    path: PathBuf,
    /// The hash of the sources when the run began.
    sources: String,
    /// Computes that hash anew.
    hash_sources: fn() -> Result<String>,
}

#[derive(Default, Serialize, Deserialize)]
struct PartRecord {
    steps: BTreeMap<String, StepRecord>,
    has_ended: bool,
    /// Why the part could not run all of its steps.
    error: Option<String>,
    /// The time of all sittings, including their builds.
    time: Duration,
}

#[derive(Serialize, Deserialize)]
struct StepRecord {
    tally: Tally,
    error: Option<String>,
}

impl PartRecord {
    fn errors(&self) -> Vec<String> {
        let failed_steps = self
            .steps
            .iter()
            .filter_map(|(name, step)| step.error.as_ref().map(|error| format!("{name}: {error}")));
        failed_steps.chain(self.error.clone()).collect()
    }

    fn has_passed(&self) -> bool {
        self.has_ended && self.errors().is_empty()
    }

    fn status(&self) -> &'static str {
        if self.has_passed() {
            "passed"
        } else if self.errors().is_empty() {
            "unfinished"
        } else {
            "FAILED"
        }
    }
}

impl Journal {
    /// Opens the journal of the current sources and these settings. Without settings, or outside a
    /// Git checkout, the journal starts empty and is not saved.
    pub(super) fn open(settings: Option<String>) -> Self {
        Self::load(hash_sources().ok().zip(settings).map(|(sources, settings)| {
            let name = short_hash(format!("{sources} {settings}"));
            let path = target_dir().join(format!("xtask/journals/{name}.json"));
            JournalFile { path, sources, hash_sources }
        }))
    }

    /// A file that is missing or was cut short counts as empty, which only repeats work.
    fn load(file: Option<JournalFile>) -> Self {
        let text = file.as_ref().and_then(|file| shell::read(&file.path).ok()).unwrap_or_default();
        let parts = serde_json::from_str(&text).unwrap_or_default();
        Self { file, parts, running_part: String::new(), charged_until: Instant::now() }
    }

    pub(super) fn forget(&mut self, part: &str) {
        self.parts.remove(part);
    }

    pub(super) fn has_passed(&self, part: &str) -> bool {
        self.parts.get(part).is_some_and(PartRecord::has_passed)
    }

    /// Starts or continues a part.
    pub(super) fn begin_part(&mut self, name: &str) -> Result<()> {
        (self.running_part, self.charged_until) = (name.to_owned(), Instant::now());
        let part = self.part();
        (part.has_ended, part.error) = (false, None);
        self.save()
    }

    pub(super) fn end_part(&mut self, result: Result<()>) -> Result<()> {
        let part = self.part();
        (part.has_ended, part.error) = (true, describe_error(result));
        self.save()
    }

    /// Runs a step of the running part, unless it has passed before. An error of the step is
    /// recorded, and only a failure to save is returned.
    pub(super) fn step(
        &mut self,
        name: &str,
        run: impl FnOnce(&mut Tally) -> Result<()>,
    ) -> Result<()> {
        if self.part().steps.get(name).is_some_and(|step| step.error.is_none()) {
            return Ok(());
        }
        println!("\n--> {name}");
        let mut tally = Tally::default();
        let error = describe_error(run(&mut tally));
        // A lint or a crash fails a step without reporting a failed test.
        tally.failed = tally.failed.max(error.is_some().into());
        self.part().steps.insert(name.to_owned(), StepRecord { tally, error });
        self.save()
    }

    /// Records that a step cannot run on this machine, unless it has an earlier result.
    pub(super) fn skip(&mut self, name: &str, reason: &str) -> Result<()> {
        if self.part().steps.contains_key(name) {
            return Ok(());
        }
        self.step(name, |tally| {
            tally.skip(reason);
            Ok(())
        })
    }

    fn part(&mut self) -> &mut PartRecord {
        self.parts.entry(self.running_part.clone()).or_default()
    }

    fn save(&mut self) -> Result<()> {
        let elapsed = std::mem::replace(&mut self.charged_until, Instant::now()).elapsed();
        self.part().time += elapsed;
        let has_changed =
            |file: &mut JournalFile| (file.hash_sources)().ok().as_ref() != Some(&file.sources);
        if self.file.take_if(has_changed).is_some() {
            eprintln!("The sources have changed, so the remaining results will not be saved.");
        }
        let Some(file) = &self.file else { return Ok(()) };
        shell::write(&file.path, serde_json::to_string_pretty(&self.parts)?)
    }

    /// The failures and skipped checks of these parts, followed by a table with a row for each.
    pub(super) fn summary(&self, part_names: impl Iterator<Item = String>) -> String {
        let mut notes = Vec::new();
        let mut table = vec!["part     result      passed  failed  skipped     time".to_owned()];
        let mut recorded_parts = Vec::new();
        for name in part_names {
            let Some(part) = self.parts.get(&name) else {
                table.push(format!("{name:<8} not run"));
                continue;
            };
            let step_notes = part.steps.values().flat_map(|step| step.tally.notes.iter().cloned());
            notes.extend(step_notes.chain(part.errors()).map(|note| format!("{name}: {note}")));
            table.push(table_row(&name, part.status(), &[part]));
            recorded_parts.push(part);
        }
        table.push(table_row("total", "", &recorded_parts));
        format!("{}\n\n{}", notes.join("\n"), table.join("\n")).trim_start().to_owned()
    }
}

/// A row with the sums over `parts`.
fn table_row(name: &str, status: &str, parts: &[&PartRecord]) -> String {
    let (mut passed, mut failed, mut skipped) = (0, 0, 0);
    for StepRecord { tally, .. } in parts.iter().flat_map(|part| part.steps.values()) {
        passed += tally.passed;
        failed += tally.failed;
        skipped += tally.skipped;
    }
    let seconds = parts.iter().map(|part| part.time).sum::<Duration>().as_secs();
    let time = format!("{}m{:02}s", seconds / 60, seconds % 60);
    format!("{name:<8} {status:<10} {passed:>7} {failed:>7} {skipped:>8} {time:>8}")
}

fn describe_error(result: Result<()>) -> Option<String> {
    result.err().map(|error| format!("{error:#}"))
}

/// A text that changes whenever a file that Git does not ignore is edited, added or removed.
fn hash_sources() -> Result<String> {
    let git = |args: &str| shell::stdout(command("git").args(args.split_whitespace()));
    let mut hashes = git("rev-parse HEAD^{tree}")?;
    hashes += &short_hash(git("diff --no-ext-diff --binary HEAD")?);
    for path in git("ls-files -z --others --exclude-standard")?.split_terminator('\0') {
        hashes += path;
        hashes += &short_hash(shell::read_bytes(&root().join(path))?);
    }
    Ok(hashes)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use anyhow::{anyhow, ensure};

    use super::*;

    /// Runs the named steps of one part, of which `failing` fails. Returns those that really ran.
    fn run_steps(journal: &mut Journal, steps: &str, failing: &str) -> Result<String> {
        let mut executed = String::new();
        journal.begin_part("native")?;
        for step in steps.split(' ') {
            journal.step(step, |tally| {
                executed += step;
                ensure!(step != failing, "crashed");
                tally.passed += 10;
                Ok(())
            })?;
        }
        Ok(executed)
    }

    /// Opens a journal for `sources` in a checkout whose hash is "current".
    fn open(path: &Path, sources: &str) -> Journal {
        let hash_sources = || Ok("current".to_owned());
        Journal::load(Some(JournalFile {
            path: path.into(),
            sources: sources.into(),
            hash_sources,
        }))
    }

    fn summary(journal: &Journal) -> String {
        let text = journal.summary(["native", "wasm"].map(String::from).into_iter());
        Vec::from_iter(text.split_whitespace()).join(" ")
    }

    #[test]
    fn a_resumed_part_runs_only_its_failed_and_remaining_steps() -> Result<()> {
        let file = std::env::temp_dir().join(format!("shardlab-journal-{}", std::process::id()));
        let reopen = || open(&file, /* sources */ "current");
        assert_eq!(run_steps(&mut reopen(), "a b", /* failing */ "b")?, "ab");
        assert!(summary(&reopen()).contains("native: b: crashed"));
        assert!(summary(&reopen()).contains("native FAILED 10 1 0"));

        assert_eq!(run_steps(&mut reopen(), "a b c", /* failing */ "")?, "bc");
        assert!(!reopen().has_passed("native"));
        assert!(summary(&reopen()).contains("native unfinished 30 0 0"));

        let mut journal = reopen();
        assert_eq!(run_steps(&mut journal, "a b c d", /* failing */ "")?, "d");
        journal.end_part(Ok(()))?;
        assert!(reopen().has_passed("native"));
        assert!(summary(&reopen()).contains("wasm not run total 40 0 0"));
        Ok(std::fs::remove_file(&file)?)
    }

    #[test]
    fn skipping_a_step_does_not_hide_its_failure() -> Result<()> {
        let mut journal = Journal::load(None);
        run_steps(&mut journal, "a", /* failing */ "a")?;
        journal.begin_part("native")?;
        journal.skip("a", "offline")?;
        journal.end_part(Ok(()))?;
        assert!(!journal.has_passed("native"));
        Ok(())
    }

    #[test]
    fn results_are_not_saved_for_sources_that_have_changed() -> Result<()> {
        let path = std::env::temp_dir().join(format!("shardlab-stale-{}", std::process::id()));
        run_steps(&mut open(&path, /* sources */ "earlier"), "a", /* failing */ "")?;
        assert!(!path.exists());
        Ok(())
    }

    #[test]
    fn a_failed_build_fails_its_part() -> Result<()> {
        let mut journal = Journal::load(None);
        run_steps(&mut journal, "a", /* failing */ "")?;
        journal.end_part(Err(anyhow!("the build failed")))?;
        assert!(!journal.has_passed("native"));
        assert!(summary(&journal).contains("native: the build failed"));
        Ok(())
    }
}
