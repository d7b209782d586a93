//! Collects the *violations* of a run, which the timeline and the "What happened" card show in red.
//!
//! A violation is a broken invariant, whether or not the scenario expects it to break. Stale reads
//! and histories that are not linearizable count even without an `expect` statement. One anomaly
//! often trips several checkers, and is then listed once. For example, a stale read also violates
//! `fresh` and `linearizable`, but only the stale read is listed, since it is the most specific.

use leptos::prelude::*;
use serde::Serialize;

use super::{Finding, findings};
use crate::lab::timeline::{coarse_time, jump_to};
use shardlab_layout::unit;
use shardlab_ui::player::session::{ConsistencyView, Linearizability, Session};
use shardlab_ui::player::{Player, StageMode};

const DURABILITY_INVARIANTS: [&str; 3] = ["durable", "no-lost-writes", "crash-safe"];
const STALE_READ: &str = "Stale read";
/// Stale reads count as over this long after their last burst began.
const QUIET_MICROS: u64 = 4_000_000;

/// A moment at which a checker found the system to be wrong.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Violation {
    pub micros: u64,
    /// One or two words for its mark.
    pub label: &'static str,
    pub sentence: String,
    /// The offending trace event, if the checker names one.
    seq: Option<u32>,
    /// Whether the History view has the counterexample, which is so only for a history's first.
    is_in_history: bool,
    /// Whether the Verdicts panel describes the violation.
    has_verdict: bool,
    is_data_loss: bool,
}

/// The latest loss of data, or else the latest violation, since a stale read's sentence has the
/// running total.
pub(super) fn most_serious(violations: &[Violation]) -> Option<&Violation> {
    violations.iter().max_by_key(|violation| violation.is_data_loss)
}

impl Violation {
    /// A violation of the same kind that has a counterexample in the History view, or else this one.
    pub(super) fn best_example<'a>(&'a self, all: &'a [Self]) -> &'a Self {
        all.iter().find(|other| other.is_in_history && other.label == self.label).unwrap_or(self)
    }

    /// Pauses at the violation, and shows its counterexample, its verdict or else its event.
    pub fn open_counterexample(&self, player: Player, on_verdicts: Option<Callback<()>>) {
        let on_verdicts = on_verdicts.filter(|_| self.has_verdict);
        let shows_event = !self.is_in_history && on_verdicts.is_none();
        jump_to(player, self.micros, self.seq.filter(|_| shows_event));
        // The verdict may be decided later than its evidence, and would then be masked.
        player.verdicts_revealed.set(true);
        player.stage_mode.set(if self.is_in_history {
            StageMode::History
        } else {
            StageMode::Nodes
        });
        if let Some(on_verdicts) = on_verdicts {
            on_verdicts.run(());
        }
    }
}

/// Whether the violations are stale reads that have stopped by `now_micros`. A broken invariant is
/// reported only once, so its silence would prove nothing.
pub(super) fn have_stopped(violations: &[Violation], now_micros: u64) -> bool {
    let is_over = |violation: &Violation| {
        !violation.has_verdict && violation.micros + QUIET_MICROS <= now_micros
    };
    violations.iter().any(|violation| violation.label == STALE_READ)
        && violations.iter().all(is_over)
}

/// The time up to which the checkers' results may be shown without spoiling an example; `None` if
/// all are hidden.
pub(super) fn revealed_until(player: Player) -> Option<u64> {
    let now = coarse_time(player);
    let is_known = player.read(|session| session.is_endless() || now >= session.end().0);
    if is_known || !player.hides_future_verdicts() {
        return Some(u64::MAX);
    }
    (!player.hides_verdicts()).then_some(now)
}

/// The violations that the user may see, oldest first.
#[must_use]
pub fn watch_violations(player: Player) -> Memo<Vec<Violation>> {
    player.shared_memo(|player| {
        let all = player.watch_whole_run(violations);
        Memo::new(move |_| {
            let until = revealed_until(player);
            let mut revealed = all.get();
            revealed.retain(|violation| Some(violation.micros) <= until);
            revealed
        })
    })
}

pub(super) fn violations(session: &Session) -> Vec<Violation> {
    let mut all: Vec<Violation> = Vec::new();
    for consistency in session.consistency() {
        // The History view opens on the first cluster that has a counterexample.
        let is_history_taken = all.iter().any(|violation| violation.is_in_history);
        for mut violation in client_violations(session, &consistency) {
            violation.is_in_history &= !is_history_taken;
            all.push(violation);
        }
    }
    for finding in findings(session).into_iter().filter(Finding::is_violation) {
        let violation = broken_invariant(session, finding);
        if violation.is_data_loss
            || violation.seq.is_none()
            || all.iter().all(|listed| listed.seq != violation.seq)
        {
            all.push(violation);
        }
    }
    all.sort_by_key(|violation| violation.micros);
    all
}

fn broken_invariant(session: &Session, Finding { verdict, sentence, .. }: Finding) -> Violation {
    let decided = verdict.at.unwrap_or_else(|| session.frontier_time());
    // Some invariants are decided long after they broke. Their last evidence tells when, but is not
    // worth a replay.
    let last_evidence =
        verdict.evidence.iter().max().and_then(|seq| session.trace().get_cached(*seq));
    let is_dated_late = decided >= session.end() || session.is_endless();
    Violation {
        micros: last_evidence.filter(|_| is_dated_late).map_or(decided, |event| event.at).0,
        label: "Violation",
        sentence,
        seq: verdict.evidence.first().copied(),
        is_in_history: false,
        has_verdict: true,
        is_data_loss: DURABILITY_INVARIANTS.contains(&verdict.operands.keyword.as_str()),
    }
}

fn client_violations(session: &Session, consistency: &ConsistencyView) -> Vec<Violation> {
    let scenario = session.scenario();
    let cluster = scenario.cluster(consistency.cluster).filter(|_| scenario.clusters.len() > 1);
    let scope = cluster.map_or_else(String::new, |cluster| format!(" in {}", cluster.name));
    let mut found = Vec::new();
    // Old bursts are forgotten, so the running total is counted back from the latest.
    let mut total = consistency.stale_reads;
    for (index, burst) in consistency.stale_bursts.iter().enumerate().rev() {
        let reads = unit::quantity(if index == 0 { burst.count } else { total }, "reads");
        total = total.saturating_sub(burst.count);
        let is_in_history = match consistency.linearizability {
            Linearizability::Violated { seq, .. } => seq == burst.seq,
            // Opening the view starts the check of a short run.
            Linearizability::Unknown => index == 0,
            Linearizability::Confirmed { .. } => false,
        };
        found.push(Violation {
            micros: burst.at.0,
            label: STALE_READ,
            sentence: format!("{reads}{scope} returned stale data."),
            seq: Some(burst.seq),
            is_in_history,
            has_verdict: false,
            is_data_loss: false,
        });
    }
    if let Linearizability::Violated { at, seq } = consistency.linearizability
        && !found.iter().any(|violation| violation.is_in_history)
    {
        found.push(Violation {
            micros: at.0,
            label: "Not linearizable",
            sentence: format!("Clients{scope} saw results that no single copy could give."),
            seq: Some(seq),
            is_in_history: true,
            has_verdict: false,
            is_data_loss: false,
        });
    }
    found
}
