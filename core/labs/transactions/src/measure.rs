//! A database's metrics, history and isolation verdict.

use super::Note;
use super::busy::{self, Busy};
use super::history::{Fate, History};
use super::message::{Came, End, Outcome, Trouble};
use super::verdict::{Verdict, judge};
use super::watch::Watch;
use super::words::RECOVERED;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::number::Number;
use shardlab_base::{NodeId, Time};
use shardlab_check::isolation::LEVELS;
use shardlab_raft::{self as raft, Index, Term};
use shardlab_runtime::lab::{Measure, Tried};
use shardlab_runtime::metric::Common;

#[derive(Clone, Debug, Default)]
pub struct Measures {
    pub history: History,
    pub busy: Busy,
    pub watch: Watch,
    pub verdict: Rc<Verdict>,
    /// Violated invariants, each with the event that revealed the violation.
    pub broken: Vec<(&'static str, u32)>,
    last: Option<u32>,
    /// The node that last opened the database.
    pub(super) opener: Option<NodeId>,
    /// The Raft term in which `primary` opened the database.
    term: Term,
    /// Each node's term, and the history epoch in which it last opened the database.
    machines: BTreeMap<NodeId, (Term, u32)>,
    /// The primary crashed and no node has opened the database since.
    pub(super) is_down: bool,
    /// Commits up to this log index have been reported.
    told: Index,
}

impl Measures {
    pub(super) fn fell(&mut self, node: NodeId) {
        self.is_down |= self.opener == Some(node);
    }

    /// Records total data loss. Replicas without logs elect no leader, so no event would reveal it.
    pub(super) fn lose_all(&mut self) {
        self.history.compare(&[]);
        self.note_loss(self.last.unwrap_or(0));
    }

    fn note_loss(&mut self, seq: u32) {
        if !self.history.lost.is_empty() && !self.broken.iter().any(|(law, _)| *law == RECOVERED) {
            self.broken.push((RECOVERED, seq));
        }
    }

    /// A counter for one session, or for the whole database.
    fn count(&self, word: &str, session: Option<&str>) -> Option<u64> {
        let meant = |name: &str| session.is_none_or(|session| session == name);
        let ended = |fate: Fate| {
            let own = self.history.transactions.iter().filter(|it| meant(&it.session));
            own.filter(|it| it.fate == fate).count() as u64
        };
        let steps = || self.history.steps.iter().filter(|step| meant(&step.outcome.session));
        let of_clients = |count: u64| if session.is_none() { count } else { 0 };
        let Busy { committed, refused, silent, .. } = self.busy;
        Some(match word {
            "commits" => ended(Fate::Committed) + of_clients(committed),
            "aborts" => ended(Fate::Aborted) + of_clients(refused + silent),
            "refusals" => {
                // Statements of an already aborted transaction do not count again.
                let again = |came: &Came| matches!(came, Came::Failed(Trouble::Aborted));
                let ends = |it: &Outcome| it.ends && !again(&it.came);
                steps().filter(|step| ends(&step.outcome)).count() as u64 + of_clients(refused)
            }
            "blocks" => steps().filter(|step| !step.waited.is_empty()).count() as u64,
            _ => return None,
        })
    }

    /// The value that a session last read from a row; `name` is `session.row`.
    fn seen(&self, name: &str) -> Option<i64> {
        let (session, row) = name.split_once('.')?;
        let own = self.history.steps.iter().rev().filter(|it| *it.outcome.session == *session);
        let mut rows = own.filter_map(|step| match &step.outcome.came {
            Came::Rows(rows) => rows.iter().find(|it| *it.name == *row),
            _ => None,
        });
        rows.next().map(|row| row.value)
    }
}

fn number(value: i64) -> Number {
    Number { millionths: value.saturating_mul(1_000_000), ..Number::count(0) }
}

impl Measure for Measures {
    type Note = Note;

    fn fold(&mut self, node: NodeId, at: Time, seq: u32, note: &Note, common: &mut Common) {
        self.last = Some(seq);
        let (term, epoch) = self.machines.entry(node).or_default();
        let is_opener = self.opener == Some(node);
        match note {
            // A paused leader may open the database after its successor has.
            Note::Opened(rows) if *term < self.term => {
                *epoch = self.history.open_deposed(rows);
                return;
            }
            Note::Opened(_) => {
                (self.opener, self.term, self.is_down) = (Some(node), *term, false);
                *epoch = self.history.opened + 1;
            }
            Note::Raft(raft::Note::Became { term: new, .. }) => {
                *term = *new;
                self.opener.take_if(|_| is_opener);
            }
            // The leader reports everything that waited for these entries in the same step.
            Note::Raft(raft::Note::Committed { upto, .. }) if is_opener => {
                self.told = self.told.max(*upto);
            }
            Note::Found(index, _) if *index <= self.told => return,
            Note::Found(index, _) => self.told = *index,
            // A deposed leader may belatedly report what its successor already found in the log.
            Note::Kept(_) | Note::TookBack(_) if !is_opener => return,
            Note::Did(outcome) if !is_opener => {
                return self.history.step_deposed((at, seq), *epoch, outcome);
            }
            _ => {}
        }
        self.busy.fold(at, note, common);
        if let Note::Found(_, commit) = note
            && commit.told.is_none()
            && self.history.opened > 0
        {
            self.busy.committed += 1;
        }
        let has_found = self.watch.read(note);
        if !self.history.read(at, seq, note) && !has_found {
            return;
        }
        self.note_loss(seq);
        let verdict = self.watch.and(judge(&self.history));
        for level in LEVELS {
            let known = self.broken.iter().any(|(known, _)| *known == level);
            if verdict.missed.contains(&level) && !known {
                self.broken.push((level, seq));
            }
        }
        self.verdict = Rc::new(verdict);
    }

    fn number<'m>(
        word: &str,
        each: &(impl Iterator<Item = &'m Self> + Clone),
        now: Time,
    ) -> Option<Number> {
        if word == "anomalies" {
            let all = each.clone().map(|one| one.verdict.findings.len() as u64);
            return Some(Number::count(all.sum()));
        }
        if word == "drift" && each.clone().any(|one| one.busy.is_there()) {
            let of = |one: &Self| one.history.total.abs_diff(one.history.meant);
            return Some(Number::count(each.clone().map(of).sum()));
        }
        if word == "total" {
            let all = each.clone().map(|one| one.history.total);
            return Some(number(all.fold(0, i64::saturating_add)));
        }
        if let Some(number) = busy::number(word, &each.clone().map(|one| &one.busy), now) {
            return Some(number);
        }
        let all: Option<Vec<u64>> = each.clone().map(|one| one.count(word, None)).collect();
        Some(Number::count(all?.iter().sum()))
    }

    fn nothing(&self, word: &str) -> Option<&'static str> {
        let is_timed = matches!(word, "latency" | "p50" | "p99") && self.busy.committed == 0;
        is_timed.then_some("no client has committed anything")
    }

    fn tried(note: &Note) -> Option<Tried> {
        match note {
            Note::Tried(tried) => Some(match tried.end {
                End::Committed => Tried::Done(tried.took),
                End::Refused | End::Silent | End::Unknown => Tried::Failed,
            }),
            Note::Opened(_)
            | Note::Did(_)
            | Note::Kept(_)
            | Note::TookBack(_)
            | Note::Raft(_)
            | Note::Found(..) => None,
        }
    }

    fn evidence(&self, word: &str, _: &Common) -> Option<u32> {
        match word {
            "anomalies" => self.broken.first().map(|(_, seq)| *seq),
            "commits" | "aborts" | "refusals" | "blocks" | "value" | "seen" | "total" | "drift" => {
                self.last
            }
            _ => None,
        }
    }

    fn of_name(&self, word: &str, name: &str) -> Option<Number> {
        match word {
            "value" => {
                let last = self.history.committed(name)?;
                self.history.versions[last].value.map(number)
            }
            "seen" => self.seen(name).map(number),
            _ => self.count(word, Some(name)).map(Number::count),
        }
    }
}
