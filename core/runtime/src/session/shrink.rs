//! Minimizes a failing scenario, in the style of delta debugging (Zeller and Hildebrandt, 2002).
//!
//! Expands the nemesis, removes statements in chunks of halving size, shortens the run, and finally
//! reduces counts. Works in steps so that the UI can show progress and cancel.
//!
//! A candidate must match the original `FailureSignature`, not merely fail the same expectation:
//! removing all clients would fail any throughput bound. Passing expectations must still pass, and
//! a recovery statement stays as long as its fault does (see `recovery`).

mod failure;
pub mod mend;

use super::Session;
use super::source::Files;
use crate::lab::Registry;
use crate::scenario::nemesis::written_out;
use crate::scenario::{Command, When, parse};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use failure::{Away, Failure};
use shardlab_base::Time;

#[derive(Clone, Debug)]
pub struct Shrink {
    labs: Registry,
    best: Vec<String>,
    /// Maps each recovery line in `best` to the lines of the faults it undoes.
    mends: BTreeMap<usize, Vec<usize>>,
    expectation: String,
    stage: Stage,
    tried: u32,
    /// Decision time and end time of the best scenario's run.
    decided: Option<(Time, Time)>,
    /// The failure to preserve; `None` before the first run.
    failure: Option<Failure>,
    /// The last fault-free variant run, and whether the expectation held in it.
    calm: Option<(String, bool)>,
    files: Rc<Files>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// Confirm that the original scenario fails.
    First,
    /// Remove `size` removable lines, starting at `from`.
    Remove {
        size: usize,
        from: usize,
        gone: bool,
    },
    /// Shorten the run, keeping this many eighths of the time after the earliest possible end.
    End {
        later: u64,
    },
    /// Reduce the count at this position.
    Numbers {
        line: usize,
        word: usize,
    },
    Done,
}

const TRIES_MAX: u32 = 2_000;

/// Lines that start with these keywords are never removed or changed.
const KEPT: [&str; 6] = ["title", "summary", "tags", "seed", "expect", "bug"];

impl Shrink {
    /// Starts from a scenario in which `expectation` fails.
    #[must_use]
    pub fn new(labs: Registry, text: &str, expectation: &str) -> Self {
        let text = written_out(labs, text).unwrap_or_else(|| String::from(text));
        let mut best: Vec<String> = Vec::new();
        for line in text.lines().filter(|line| !line.trim().is_empty()) {
            match best.last_mut().filter(|above| !above.contains('#')) {
                // Join continuation lines so that a statement is removed as a unit.
                Some(above) if line.starts_with([' ', '\t']) => {
                    above.push(' ');
                    above.push_str(line.trim());
                }
                _ => best.push(String::from(line)),
            }
        }
        let mends = mends(labs, &best);
        Self {
            labs,
            best,
            mends,
            expectation: String::from(expectation),
            stage: Stage::First,
            tried: 0,
            decided: None,
            failure: None,
            calm: None,
            files: Rc::default(),
        }
    }

    #[must_use]
    pub fn reading(self, files: Rc<Files>) -> Self {
        Self { files, ..self }
    }

    /// The smallest failing scenario found so far.
    #[must_use]
    pub fn text(&self) -> String {
        joined(&self.best)
    }

    #[must_use]
    pub fn tried(&self) -> u32 {
        self.tried
    }

    /// Number of statements that are still candidates for removal.
    #[must_use]
    pub fn left(&self) -> usize {
        self.removable().len() + self.mends.len()
    }

    #[must_use]
    pub fn is_done(&self) -> bool {
        self.stage == Stage::Done
    }

    /// Tries the next reduction. Returns true when done.
    pub fn step(&mut self) -> bool {
        if self.tried >= TRIES_MAX {
            self.stage = Stage::Done;
        }
        match self.stage {
            Stage::First => {
                let size = self.removable().len().next_power_of_two();
                self.stage = match self.fails(&self.best.clone()) {
                    true => Stage::Remove { size, from: 0, gone: false },
                    false => Stage::Done,
                };
            }
            Stage::Remove { size, from, gone } => self.remove(size, from, gone),
            Stage::End { later } => self.draw_near(later),
            Stage::Numbers { line, word } => self.make_smaller(line, word),
            Stage::Done => {}
        }
        self.is_done()
    }

    /// Makes a failing candidate the new best.
    fn take(&mut self, text: Vec<String>) {
        self.mends = mends(self.labs, &text);
        self.best = text;
    }

    /// Indexes of the removable lines. Recovery lines are removed only with their faults.
    fn removable(&self) -> Vec<usize> {
        let kept = |line: &str| {
            let first = line.split_whitespace().next().unwrap_or("");
            KEPT.contains(&first) || first.starts_with('#') || self.labs.declares_cluster(first)
        };
        let lines = self.best.iter().enumerate();
        let could = lines.filter(|(at, line)| !kept(line) && !self.mends.contains_key(at));
        could.map(|(at, _)| at).collect()
    }

    fn remove(&mut self, size: usize, from: usize, gone: bool) {
        let removable = self.removable();
        if from >= removable.len() {
            self.stage = match size {
                0 | 1 if gone => Stage::Remove { size: 1, from: 0, gone: false },
                0 | 1 => Stage::End { later: 0 },
                _ => Stage::Remove { size: size / 2, from: 0, gone: false },
            };
            return;
        }
        let mut out: Vec<usize> = removable.iter().copied().skip(from).take(size).collect();
        let idle = |(_, faults): &(&usize, &Vec<usize>)| faults.iter().all(|at| out.contains(at));
        let idle: Vec<usize> = self.mends.iter().filter(idle).map(|(at, _)| *at).collect();
        out.extend(idle);
        let lines = self.best.iter().enumerate();
        let text: Vec<String> =
            lines.filter(|(at, _)| !out.contains(at)).map(|(_, line)| line.clone()).collect();
        let fails = self.fails(&text);
        if fails {
            self.take(text);
        }
        let from = if fails { from } else { from + size };
        self.stage = Stage::Remove { size, from, gone: gone || fails };
    }

    /// Tries ending right after the failure and the last statement, then progressively later, since
    /// other expectations may need time.
    fn draw_near(&mut self, later: u64) {
        self.stage = Stage::Numbers { line: 0, word: 0 };
        let Some((decided, ended)) = self.decided else { return };
        let (scenario, _) = parse(self.labs, &joined(&self.best));
        let done = scenario.statements.iter().filter_map(|statement| match statement.when {
            When::At(at) => Some(at),
            When::Start | When::Every { .. } | When::On { .. } => None,
        });
        let soonest = done.max().unwrap_or(Time::ZERO).max(decided);
        let left = ended.since(soonest).0;
        let end = (soonest.0 + left / 8 * later) / 1_000 + 1;
        if end * 1_000 >= ended.0 {
            return;
        }
        let is_end = |line: &&String| line.split_whitespace().next() == Some("end");
        let mut text: Vec<String> =
            self.best.iter().filter(|line| !is_end(line)).cloned().collect();
        text.push(format!("end      {end}ms"));
        if self.fails(&text) {
            self.take(text);
        } else if later < 4 {
            self.stage = Stage::End { later: (2 * later).max(1) };
        }
    }

    /// Tries smaller values for counts such as `5 nodes`, `5 clients` or `of 100`.
    fn make_smaller(&mut self, line: usize, word: usize) {
        let Some(text) = self.best.get(line).cloned() else {
            self.stage = Stage::Done;
            return;
        };
        let words: Vec<&str> = text.split_whitespace().collect();
        if word >= words.len() {
            self.stage = Stage::Numbers { line: line + 1, word: 0 };
            return;
        }
        self.stage = Stage::Numbers { line, word: word + 1 };
        let counts = words.get(word + 1).map(|next| next.trim_end_matches(','));
        let counted = matches!(counts, Some("nodes" | "clients" | "keys"))
            || word > 0 && words[word - 1] == "of";
        let Ok(number) = words[word].trim_end_matches(',').parse::<u32>() else { return };
        if !counted || number <= 1 || KEPT.contains(&words[0]) {
            return;
        }
        let comma = if words[word].ends_with(',') { "," } else { "" };
        for smaller in [1, 2, 3, number / 2, number - 1] {
            if smaller >= number {
                break;
            }
            let with: Vec<String> = words
                .iter()
                .enumerate()
                .map(|(at, old)| match at == word {
                    true => format!("{smaller}{comma}"),
                    false => old.to_string(),
                })
                .collect();
            let mut all = self.best.clone();
            all[line] = with.join(" ");
            if self.fails(&all) {
                self.take(all);
                break;
            }
        }
    }

    /// Whether the candidate fails like the original. The first call records the signature.
    fn fails(&mut self, lines: &[String]) -> bool {
        self.tried += 1;
        let text = joined(lines);
        let session = Session::open_with(self.labs, &text, self.files.clone());
        // Reject candidates with errors or new warnings.
        let first = self.failure.clone();
        let known =
            |message: &String| first.as_ref().is_none_or(|first| first.problems.contains(message));
        let mut problems = session.diagnostics().into_iter();
        if problems.any(|problem| !problem.mild || !known(&problem.message)) {
            return false;
        }
        let mut session = session;
        let away = Away::during(&mut session);
        let verdicts = session.verdicts();
        let of = |number: &usize| verdicts[*number].text == self.expectation;
        let Some(number) = (0..verdicts.len()).find(of) else { return false };
        if verdicts[number].holds != Some(false) {
            return false;
        }
        let mut failure = Failure::of(&session, &verdicts, number, away);
        match first {
            None => {
                failure.caused = self.holds_when_calm(lines);
                self.failure = Some(failure);
            }
            Some(first) => {
                if !first.is_kept_by(&failure) || first.caused && !self.holds_when_calm(lines) {
                    return false;
                }
            }
        }
        self.decided = verdicts[number].at.map(|at| (at, session.end()));
        true
    }

    fn holds_when_calm(&mut self, lines: &[String]) -> bool {
        let text = calm(self.labs, lines);
        if let Some((_, holds)) = self.calm.as_ref().filter(|(known, _)| *known == text) {
            return *holds;
        }
        let session = run(Session::open_with(self.labs, &text, self.files.clone()));
        let verdicts = session.verdicts();
        let mut verdicts = verdicts.iter().filter(|verdict| verdict.text == self.expectation);
        let holds = verdicts.any(|verdict| verdict.holds == Some(true));
        self.calm = Some((text, holds));
        holds
    }
}

fn joined(lines: &[String]) -> String {
    let mut text = lines.join("\n");
    text.push('\n');
    text
}

fn run(mut session: Session) -> Session {
    session.run_through();
    session
}

/// The source without planted bugs and timed faults.
fn calm(labs: Registry, lines: &[String]) -> String {
    let (scenario, _) = parse(labs, &joined(lines));
    let harmless = |command: &Command| {
        matches!(
            command,
            Command::Get(..)
                | Command::Put(..)
                | Command::Delete(..)
                | Command::Operate(..)
                | Command::Traffic(_)
                | Command::Quiet(_)
                | Command::Explain(..)
                | Command::Say(_)
                | Command::Stop
        )
    };
    let timed = scenario.statements.iter().filter(|statement| statement.when != When::Start);
    let out: Vec<u32> =
        timed.filter(|statement| !harmless(&statement.what)).map(|it| it.line).collect();
    let kept = (1..).zip(lines).filter(|(number, line)| {
        !out.contains(number) && line.split_whitespace().next() != Some("bug")
    });
    let kept: Vec<String> = kept.map(|(_, line)| line.clone()).collect();
    joined(&kept)
}

/// Maps each recovery line's index to the indexes of the faults it undoes.
fn mends(labs: Registry, lines: &[String]) -> BTreeMap<usize, Vec<usize>> {
    let (scenario, _) = parse(labs, &joined(lines));
    let place = |line: u32| (line as usize).saturating_sub(1);
    let found = mend::mends(&scenario).into_iter();
    found.map(|(line, of)| (place(line), of.into_iter().map(place).collect())).collect()
}
