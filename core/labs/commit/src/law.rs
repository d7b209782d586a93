//! Bank invariants: conservation of money, atomicity, truthful responses and isolation.

use super::judge::Judge;
use super::ledger::{Keeper, Ledger};
use super::measure::Measures;
use super::message::{End, Leg, Note, Txn, What};
use super::serial::Serial;
use super::spec::Protocol;
use super::{Process, words};
use alloc::boxed::Box;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::many;
use shardlab_base::{NodeId, NodeTable, Span, Time};
use shardlab_runtime::lab::Invariant;
use shardlab_runtime::lab::Monitor;
use shardlab_runtime::lab::{Known, Moment, Seen, Site, Watched};
use shardlab_runtime::metric::Common;

#[derive(Clone, Debug, Default)]
struct Fate {
    legs: Rc<[Leg]>,
    /// Shards that committed. Saga progress is read from node state instead, because steps can be
    /// compensated.
    applied: usize,
    /// Shards that aborted after preparing.
    dropped: u32,
    /// Shards that prepared, have not committed and still remember the transfer.
    bound: Vec<NodeId>,
    /// Shards that lost their prepare in a crash.
    forgetful: Vec<NodeId>,
    /// Whether the client was told that the transfer committed; `None` if unknown.
    told: Option<bool>,
}

impl Fate {
    /// Inspects node state, because a lost prepare emits no event.
    fn look_up(&mut self, txn: Txn, ledger: &Ledger<'_>) {
        self.forgetful.extend(self.bound.extract_if(.., |it| ledger.has_forgotten(*it, txn)));
    }

    /// Stops tracking a shard's prepare because it committed or prepared again.
    fn release(&mut self, shard: NodeId) {
        self.bound.retain(|it| *it != shard);
        self.forgetful.retain(|it| *it != shard);
    }
}

/// Event sequence number and description of an invariant's first violation.
pub(super) type First = Option<(u32, String)>;

#[derive(Clone, Debug, Default)]
pub struct Laws {
    /// Recent transfers of each client, with their attempt numbers.
    fates: BTreeMap<u32, VecDeque<(u32, Fate)>>,
    /// Initial sum of balances and number of accounts.
    total: Option<(i64, i64)>,
    /// Current excess over `initial_totals`, unchanged since `imbalance_event`.
    off: (i64, i64),
    off_at: u32,
    /// Acquisition time of the oldest lock on a running shard, and the event at which it was
    /// sampled.
    held: (Option<Time>, u32),
    promised: u64,
    applied: u64,
    told: u64,
    torn: First,
    lied: First,
    overdrawn: First,
    audits: Box<Judge>,
    order: Box<Serial>,
    /// Serializability does not apply to an account split into shares.
    has_shares: bool,
    /// Latest term and leader of each Raft group.
    leaders: BTreeMap<NodeId, (u32, NodeId)>,
}

/// Per client. Unfinished attempts are never evicted.
const TRIES: usize = 32;
/// An older lock counts as leaked.
const LONG: Span = Span::seconds(1);

impl Laws {
    /// Money created or destroyed, after allowing for transfers in flight.
    pub(super) fn lost(&self) -> u64 {
        self.off.0.unsigned_abs()
    }

    fn fate(&mut self, txn: Txn, ledger: &Ledger<'_>) -> &mut Fate {
        let tries = self.fates.entry(txn.client).or_default();
        let known = tries.iter().rposition(|(turn, _)| *turn == txn.turn);
        let at = known.unwrap_or_else(|| {
            let is_over = |(turn, _): &(u32, Fate)| !ledger.is_open(Txn { turn: *turn, ..txn });
            if tries.len() >= TRIES
                && let Some(over) = tries.iter().position(is_over)
            {
                tries.remove(over);
            }
            tries.push_back((txn.turn, Fate::default()));
            tries.len() - 1
        });
        &mut tries[at].1
    }

    fn follow(
        &mut self,
        Moment { seq, node, .. }: Moment,
        note: &Note,
        ledger: &Ledger<'_>,
    ) -> bool {
        let misread = self.audits.read(seq, note, ledger.setting);
        if !note.is_of_transfer() {
            return misread;
        }
        let shard = ledger.setting.group(node);
        let fate = self.fate(note.txn, ledger);
        match &note.what {
            What::Wanted(transfer) => fate.legs = transfer.legs.clone(),
            // Under Calvin the sequencer's log is authoritative, and a shard may re-execute.
            What::Prepared if ledger.setting.protocol != Protocol::Calvin => {
                fate.release(shard);
                fate.bound.push(shard);
            }
            What::Applied(..) => {
                fate.release(shard);
                fate.applied += 1;
            }
            What::Dropped => fate.dropped += 1,
            What::Heard(End::Silent, _) => return false,
            What::Heard(end, _) => fate.told = Some(*end == End::Committed),
            _ => {}
        }
        fate.look_up(note.txn, ledger);
        let fate = fate.clone();
        match note.what {
            What::Prepared => self.promised += 1,
            What::Applied(..) => self.applied += 1,
            What::Heard(..) => self.told += 1,
            _ => {}
        }
        let is_low =
            matches!(note.what, What::Applied(_, least) | What::Undone(_, least) if least < 0);
        let is_oversold = matches!(note.what, What::Applied(..)) && ledger.stock() < 0;
        let is_first = (is_low || is_oversold) && self.overdrawn.is_none();
        if is_first {
            let how = "took more from an account than there was";
            self.overdrawn = Some((seq, format!("{} {how}", super::tell::name(note.txn))));
        }
        self.judge(seq, note.txn, &fate, ledger) || is_first
    }

    /// Sagas do not guarantee serializability, so anomalies do not trigger `when broken`.
    fn order(&mut self, moment: Moment, note: &Note, ledger: &Ledger<'_>) {
        let setting = ledger.setting;
        self.has_shares = setting.protocol.has_shares();
        let is_of_shard = matches!(
            note.what,
            What::Prepared | What::Applied(..) | What::Dropped | What::Undone(..)
        );
        let shard = setting.group(moment.node);
        if let What::Leads(takeover) = &note.what {
            let newest = self.leaders.entry(shard).or_insert((0, shard));
            *newest = (takeover.term, moment.node).max(*newest);
        }
        // A deposed leader may emit its events long after its successor has moved on.
        let is_late = self.leaders.get(&shard).is_some_and(|newest| newest.1 != moment.node);
        if !is_of_shard || self.has_shares || is_late {
            return;
        }
        let legs = self.fate(note.txn, ledger).legs.clone();
        let own: Vec<Leg> =
            legs.iter().filter(|leg| setting.shard_of(leg) == shard).copied().collect();
        if !own.is_empty() {
            self.order.read(moment.seq, note, own, legs.len());
        }
    }

    /// Returns true on a first violation of atomicity or of truthful responses.
    fn judge(&mut self, seq: u32, txn: Txn, fate: &Fate, ledger: &Ledger<'_>) -> bool {
        let steps = ledger.steps(txn, &fate.legs);
        let applied = steps.unwrap_or(fate.applied);
        // A finished saga will never run its missing steps.
        let lacks = steps.is_some_and(|done| done < fate.legs.len()) && !ledger.is_open(txn);
        let mut broken = false;
        let mut break_law = |first: &mut First, is_broken: bool, how: &str| {
            if is_broken && first.is_none() {
                *first = Some((seq, format!("{} {how}", super::tell::name(txn))));
                broken = true;
            }
        };
        let torn = applied > 0 && fate.dropped > 0;
        break_law(&mut self.torn, torn, "was done by one shard and given up by another");
        break_law(&mut self.torn, lacks && applied > 0, "is half done, and nobody goes on with it");
        let lost = fate.told == Some(true) && (fate.dropped > 0 || lacks);
        break_law(&mut self.lied, lost, "was committed for its client, and a shard gave it up");
        let is_forgotten = !fate.forgetful.is_empty();
        let half = is_forgotten && applied > 0;
        break_law(&mut self.torn, half, "was done by one shard and forgotten by another");
        let void = is_forgotten && fate.told == Some(true);
        break_law(&mut self.lied, void, "was committed for its client, and a shard forgot it");
        let done = fate.told == Some(false) && applied > 0;
        break_law(&mut self.lied, done, "was aborted for its client, and a shard did it");
        broken
    }
}

impl Monitor<Process> for Laws {
    fn read(
        &mut self,
        moment: Moment,
        seen: Seen<'_, Note>,
        site: &Site<'_, Process>,
        _: &mut Common,
    ) -> Watched {
        if matches!(seen, Seen::Landed | Seen::Client(_)) {
            return Watched::default();
        }
        let Some(ledger) = &Ledger::of(site) else { return Watched::default() };
        let broken = match seen {
            Seen::Own(note) => self.follow(moment, note, ledger),
            Seen::Fault(_) => {
                let mut all = core::mem::take(&mut self.fates);
                let tries = all.iter_mut().flat_map(|(client, tries)| {
                    tries
                        .iter_mut()
                        .map(|(turn, fate)| (Txn { client: *client, turn: *turn }, fate))
                });
                let broken = tries.fold(false, |broken, (txn, fate)| {
                    fate.look_up(txn, ledger);
                    self.judge(moment.seq, txn, fate, ledger) || broken
                });
                self.fates = all;
                broken
            }
            Seen::Landed | Seen::Client(_) => false,
        };
        if let Seen::Own(note) = seen {
            self.order(moment, note, ledger);
        }
        let now = (ledger.total(), ledger.accounts());
        let first = *self.total.get_or_insert(now);
        let off = (now.0 - first.0, now.1 - first.1);
        if off != self.off {
            (self.off, self.off_at) = (off, moment.seq);
        }
        let held = |keeper: &Keeper<'_>| {
            let since = keeper.books.promises.values().map(|promise| promise.since).min()?;
            Some(Time(moment.at.0.saturating_sub(site.clock(keeper.runs?).since(since).0)))
        };
        self.held = (ledger.keepers.iter().filter_map(held).min(), moment.seq);
        Watched { broken, counted: false }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Law {
    Total,
    Atomic,
    /// The outcome reported to a client is the actual outcome.
    True,
    Covered,
    Unlocked,
    /// Every audit sees a consistent snapshot.
    Snapshot,
    /// Every audit sees the commits that completed before it began.
    Fresh,
    Serializable,
}

const ALL: [Law; 8] = [
    Law::Total,
    Law::Atomic,
    Law::True,
    Law::Covered,
    Law::Unlocked,
    Law::Snapshot,
    Law::Fresh,
    Law::Serializable,
];

type Of<'p> = Known<'p, Laws, Measures>;

impl Law {
    fn first(self, of: Of<'_>) -> Option<(u32, String)> {
        let laws = of.laws;
        match self {
            Self::Total => {
                let how = match laws.off {
                    (0, 0) => return None,
                    (0, 1..) => String::from("an account lies on two shards"),
                    (0, _) => String::from("an account lies on no shard"),
                    (money @ 1.., _) => format!("{money} too much"),
                    (money, _) => format!("{} missing", -money),
                };
                Some((laws.off_at, how))
            }
            Self::Atomic => laws.torn.clone(),
            Self::True => laws.lied.clone(),
            Self::Covered => laws.overdrawn.clone(),
            Self::Snapshot => laws.audits.fractured.clone(),
            Self::Fresh => laws.audits.stale.clone(),
            Self::Serializable => {
                let all = [&laws.order.anomaly, &laws.torn, &laws.audits.fractured];
                // No serial execution changes the total.
                all.into_iter().flatten().min().cloned().or_else(|| Self::Total.first(of))
            }
            Self::Unlocked => {
                let held = laws.held.0.map(|since| of.now.since(since)).filter(|it| *it > LONG)?;
                Some((laws.held.1, format!("a lock has been held for {held}")))
            }
        }
    }
}

impl Invariant<Process> for Law {
    fn named(word: &str) -> Option<Self> {
        words::LAWS.iter().zip(ALL).find(|((known, _), _)| *known == word).map(|(_, law)| law)
    }

    fn is_at_end(self) -> bool {
        matches!(self, Self::Total | Self::Unlocked | Self::Serializable)
    }

    fn holds(self, of: Of<'_>) -> bool {
        self.first(of).is_none()
    }

    fn idle(self, of: Of<'_>) -> Option<&'static str> {
        let laws = of.laws;
        match self {
            Self::Total | Self::Covered => (laws.applied == 0).then_some("no money was moved"),
            Self::Atomic => {
                (laws.applied + laws.promised == 0).then_some("no shard took part in a transfer")
            }
            Self::True => (laws.told == 0).then_some("no client had an answer"),
            Self::Unlocked => (laws.promised == 0).then_some("no shard ever held a lock"),
            Self::Snapshot => {
                (laws.audits.beside == 0).then_some("no audit ended after a transfer had begun")
            }
            Self::Fresh => (laws.audits.after == 0).then_some("no audit came after a commit"),
            Self::Serializable if laws.has_shares => {
                Some("an account in shares has no one balance")
            }
            Self::Serializable if laws.order.whole == 0 => Some("no transfer was done everywhere"),
            Self::Serializable if laws.order.gave_up => {
                Some("too many transfers were half done at once to tell")
            }
            Self::Serializable => (laws.order.whole + laws.audits.beside < 2)
                .then_some("fewer than two transactions ended"),
        }
    }

    fn measured(self, each: &[Of<'_>], _: &NodeTable) -> String {
        if let Some((_, how)) = each.iter().find_map(|of| self.first(*of)) {
            return how;
        }
        let sum = |of: fn(&Laws) -> u64| each.iter().map(|it| of(it.laws)).sum::<u64>();
        match self {
            Self::Total => {
                let total: i64 = each.iter().filter_map(|of| Some(of.laws.total?.0)).sum();
                format!("{total}, as at first")
            }
            Self::Atomic | Self::Covered => {
                format!("{} done", many(sum(|laws| laws.applied), "part"))
            }
            Self::True => format!("{} true", many(sum(|laws| laws.told), "answer")),
            Self::Unlocked => format!("{} taken", many(sum(|laws| laws.promised), "lock")),
            Self::Snapshot => many(sum(|laws| laws.audits.beside), "audit"),
            Self::Fresh => many(sum(|laws| laws.audits.after), "audit"),
            Self::Serializable => {
                format!(
                    "{} in order",
                    many(sum(|laws| laws.order.whole + laws.audits.beside), "transaction")
                )
            }
        }
    }

    fn evidence(self, each: &[Of<'_>]) -> Vec<u32> {
        each.iter().filter_map(|of| self.first(*of)).map(|(seq, _)| seq).collect()
    }
}
