//! Transfer metrics: throughput, latency, protocol cost, lock times and recent timelines.

use super::Process;
use super::auditors::Audit;
use super::escrow::Tally;
use super::ledger::may_show_half;
use super::message::{End, Note, Takeover, Transfer, Txn, What};
use super::waiting::WaitsFor;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::number::{Number, part};
use shardlab_base::{NodeId, Span, Time};
use shardlab_runtime::lab::{Measure, Site, Tried};
use shardlab_runtime::metric::{Common, Histogram};

const KEPT: usize = 12;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Story {
    pub transfer: Rc<Transfer>,
    /// Time, event sequence number, node and kind of each event.
    pub steps: Vec<(Time, u32, NodeId, What)>,
}

#[derive(Clone, Copy, Debug)]
struct Lock {
    since: Time,
    /// Set once the shard queries the outcome, and backdated to its vote.
    doubt: Option<Time>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Half {
    /// Sum of the balance changes applied so far.
    net: i64,
    /// Number of shards whose locks hide the partial state from readers.
    locks: u32,
}

impl Half {
    fn is_wrong(self) -> bool {
        self.net != 0 && self.locks == 0
    }
}

/// Tracks how long readers would see a wrong total. It is driven by events, so a step that was
/// logged just before a crash and never reported counts as unapplied until its transfer ends.
#[derive(Clone, Debug, Default)]
struct Wrong {
    halves: BTreeMap<Txn, Half>,
    /// Number of transfers that are visibly partial.
    count: u32,
    since: Time,
    total: Span,
    /// Their combined balance change.
    net: i64,
    /// Money created or destroyed. Read from node state, because a lost prepare emits no event.
    lost: u64,
    off: Off,
}

/// Peak error of the observed total in each time bucket.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Off {
    /// Buckets are `2^doublings` milliseconds wide.
    doubled: u32,
    pub most: Vec<u64>,
}

impl Off {
    const STRETCHES: u64 = 128;

    #[must_use]
    pub fn stretch(&self) -> Span {
        Span(1_000 << self.doubled)
    }

    /// Records a constant error from the previous update until `at`.
    fn until(&mut self, at: Time, by: u64) {
        while at.0 / self.stretch().0 >= Self::STRETCHES {
            self.doubled += 1;
            self.most =
                self.most.chunks(2).map(|two| two.iter().fold(0, |a, b| a.max(*b))).collect();
        }
        if let Some(last) = self.most.last_mut() {
            *last = by.max(*last);
        }
        let count = (at.0 / self.stretch().0) as usize + 1;
        self.most.resize(count.max(self.most.len()), by);
    }
}

impl Wrong {
    fn change(&mut self, txn: Txn, at: Time, change: impl FnOnce(&mut Half)) {
        let half = self.halves.entry(txn).or_default();
        let seen = |half: &Half| if half.is_wrong() { half.net } else { 0 };
        let was = seen(half);
        change(half);
        let (is, is_over) = (seen(half), half.net == 0 && half.locks == 0);
        if is_over {
            self.halves.remove(&txn);
        }
        if is != was {
            self.reach(at);
            self.net += is - was;
            self.count = self.count + u32::from(is != 0) - u32::from(was != 0);
        }
    }

    fn reach(&mut self, at: Time) {
        if at > self.since {
            self.off.until(at, self.by());
            (self.total, self.since) = (self.upto(at), at);
        }
    }

    fn by(&self) -> u64 {
        self.net.unsigned_abs().max(self.lost)
    }

    fn upto(&self, now: Time) -> Span {
        let is_wrong = self.count > 0 || self.lost > 0;
        self.total + if is_wrong { now.since(self.since) } else { Span::ZERO }
    }
}

#[derive(Clone, Debug, Default)]
pub struct Measures {
    /// Recent transfers, oldest first.
    pub stories: VecDeque<Story>,
    /// Latency of committed transfers, including retries.
    pub(super) latency: Histogram,
    conflicts: u64,
    late: u64,
    short: u64,
    silent: u64,
    misrouted: u64,
    /// By migration client: whether its current attempt changes the account's shard.
    movers: BTreeMap<u32, bool>,
    relocated: u64,
    pub(super) sent: u64,
    pub(super) forced: u64,
    locks: BTreeMap<(Txn, NodeId), Lock>,
    held: Histogram,
    held_most: Span,
    doubt_most: Span,
    wrong: Wrong,
    doubted_at: Option<u32>,
    pub audit: Option<Rc<Audit>>,
    audits: Histogram,
    audits_begun: u64,
    restarts: u64,
    pub(super) waits: WaitsFor,
    tallies: BTreeMap<NodeId, Tally>,
    /// Group and latest term of every replica that has been leader.
    leaders: BTreeMap<NodeId, (NodeId, u32)>,
}

impl Measures {
    /// Commits acknowledged to clients.
    #[must_use]
    pub fn committed(&self) -> u64 {
        self.latency.total()
    }

    pub(super) fn has_moves(&self) -> bool {
        !self.movers.is_empty()
    }

    #[must_use]
    pub fn off(&self, now: Time) -> Off {
        let mut off = self.wrong.off.clone();
        off.until(now, self.wrong.by());
        off
    }

    /// Corrects the imbalance from node state, because a crashed or deposed node may not have
    /// emitted all its events.
    pub(super) fn survey(&mut self, lost: u64, site: &Site<'_, Process>) {
        let at = site.now();
        if !self.wrong.halves.is_empty() {
            let shows = may_show_half(site);
            let hidden = |wrong: &Wrong| wrong.halves.keys().copied().find(|txn| !shows(*txn));
            while let Some(txn) = hidden(&self.wrong) {
                self.wrong.change(txn, at, |half| *half = Half::default());
            }
        }
        if lost != self.wrong.lost {
            self.wrong.reach(at);
            self.wrong.lost = lost;
        }
    }

    /// Counts attempts, not transfers.
    #[must_use]
    pub fn aborted(&self) -> u64 {
        self.conflicts + self.late + self.short + self.misrouted
    }

    #[must_use]
    pub fn is_in_doubt(&self, txn: Txn, node: NodeId) -> bool {
        self.locks.get(&(txn, node)).is_some_and(|lock| lock.doubt.is_some())
    }

    fn tell(&mut self, (node, at, seq): (NodeId, Time, u32), note: &Note) {
        if let What::Wanted(transfer) = &note.what {
            if self.stories.len() == KEPT {
                self.stories.pop_front();
            }
            self.stories.push_back(Story { transfer: transfer.clone(), steps: Vec::new() });
        }
        let own = self.stories.iter_mut().rev().find(|it| it.transfer.txn == note.txn);
        // Collapse repeated in-doubt queries into one step.
        let again = |story: &Story| {
            note.what == What::Doubted
                && story.steps.iter().any(|step| step.2 == node && step.3 == What::Doubted)
        };
        if let Some(story) = own.filter(|story| !again(story)) {
            story.steps.push((at, seq, node, note.what.clone()));
        }
    }

    fn unlock(&mut self, txn: Txn, node: NodeId, at: Time) -> bool {
        let Some(lock) = self.locks.remove(&(txn, node)) else { return false };
        let held = at.since(lock.since);
        self.held.add(held);
        self.held_most = self.held_most.max(held);
        if let Some(since) = lock.doubt {
            self.doubt_most = self.doubt_most.max(at.since(since));
        }
        true
    }

    /// Resets a node's locks to `prepared` after a crash or failover, which can lose the events of
    /// logged lock changes.
    pub fn fell(&mut self, node: NodeId, promised: &[Txn], at: Time) {
        self.waits.forget(node);
        let of_node = self.locks.keys().filter(|(_, holder)| *holder == node);
        let gone: Vec<Txn> =
            of_node.map(|(txn, _)| *txn).filter(|txn| !promised.contains(txn)).collect();
        for txn in gone {
            self.unlock(txn, node, at);
        }
        for txn in promised {
            self.locks.entry((*txn, node)).or_insert(Lock { since: at, doubt: None });
        }
    }

    /// The node itself or its group; `None` for a superseded leader.
    fn speaks_for(&self, node: NodeId) -> Option<NodeId> {
        let Some(&(group, term)) = self.leaders.get(&node) else { return Some(node) };
        self.leaders.values().all(|other| other.0 != group || other.1 <= term).then_some(group)
    }

    /// Fills in lock events that the previous leader did not emit.
    fn took_over(&mut self, found: &Rc<Takeover>, at: Time, seq: u32) {
        for story in &mut self.stories {
            let txn = story.transfer.txn;
            let was_locked = self.locks.contains_key(&(txn, found.group));
            if was_locked != found.promises.contains(&txn) {
                let what = if was_locked { What::Leads(found.clone()) } else { What::Prepared };
                story.steps.push((at, seq, found.group, what));
            }
        }
        self.fell(found.group, &found.promises, at);
    }

    /// The largest amount withdrawn from the shared account that some shard has not heard of.
    #[must_use]
    pub fn drift(&self) -> u64 {
        let sold: i64 = self.tallies.values().map(|it| it.sold).sum();
        self.tallies.values().map(|it| sold - it.sold - it.heard).fold(0, i64::max).unsigned_abs()
    }

    fn oversold(&self) -> u64 {
        self.tallies.values().map(|it| it.share + it.lent).sum::<i64>().min(0).unsigned_abs()
    }

    fn heard(&mut self, end: End, took: Span, at: Time, common: &mut Common) {
        let stretch = common.series.at(at);
        if end == End::Committed {
            self.latency.add(took);
            stretch.good += 1;
            stretch.latency_sum += took.0;
            stretch.latency_max = stretch.latency_max.max(took.0);
            return;
        }
        stretch.bad += 1;
        match end {
            End::Conflict => self.conflicts += 1,
            End::Late | End::Fallen | End::Ahead => self.late += 1,
            End::Short | End::Missing => self.short += 1,
            End::Moved => self.misrouted += 1,
            End::Silent | End::Committed => self.silent += 1,
        }
    }

    fn longest(&self, now: Time, of: impl Fn(&Lock) -> Option<Time>, ended: Span) -> Span {
        let open = self.locks.values().filter_map(of).map(|since| now.since(since));
        open.max().unwrap_or_default().max(ended)
    }
}

impl Measure for Measures {
    type Note = Note;

    fn fold(&mut self, node: NodeId, at: Time, seq: u32, note: &Note, common: &mut Common) {
        let txn = note.txn;
        if !txn.is_move() {
            self.sent += u64::from(note.sent);
            self.forced += u64::from(note.forced);
        }
        if let What::Leads(found) = &note.what {
            self.leaders.insert(node, (found.group, found.term));
        }
        let Some(node) = self.speaks_for(node) else { return };
        if note.is_of_transfer() {
            self.tell((node, at, seq), note);
        }
        self.waits.read(txn, node, &note.what);
        match &note.what {
            What::Prepared => {
                self.locks.insert((txn, node), Lock { since: at, doubt: None });
                self.wrong.change(txn, at, |half| half.locks += 1);
            }
            What::Doubted => {
                if let Some(lock) = self.locks.get_mut(&(txn, node)) {
                    lock.doubt = Some(lock.since);
                }
                self.doubted_at = self.doubted_at.or(Some(seq));
            }
            What::Applied(by, _) => {
                let unlocked = u32::from(self.unlock(txn, node, at));
                self.wrong.change(txn, at, |half| {
                    half.net += by;
                    half.locks -= unlocked.min(half.locks);
                });
            }
            What::Dropped => {
                let unlocked = u32::from(self.unlock(txn, node, at));
                self.wrong.change(txn, at, |half| half.locks -= unlocked.min(half.locks));
            }
            What::Undone(by, _) => self.wrong.change(txn, at, |half| half.net += by),
            What::Wanted(it) if txn.is_move() => {
                self.movers.insert(txn.client, it.legs.len() > 1);
            }
            What::Heard(end, _) if txn.is_move() => {
                let goes = self.movers.get(&txn.client) == Some(&true);
                self.relocated += u64::from(goes && *end == End::Committed);
            }
            What::Heard(end, took) => self.heard(*end, *took, at, common),
            What::Auditing => self.audits_begun += 1,
            What::Uncertain => self.restarts += 1,
            What::Audited(audit) => {
                self.audits.add(audit.took);
                self.audit = Some(audit.clone());
            }
            What::Tallied(tally) => {
                let before = self.tallies.insert(node, **tally).map_or(0, |it| it.lent);
                self.wrong.change(txn, at, |half| half.net += before - tally.lent);
            }
            What::Leads(found) => self.took_over(found, at, seq),
            What::Unaudited | What::Waits(_) | What::Sequenced(_) => {}
            What::Wanted(_)
            | What::Refused(_)
            | What::Decided(_)
            | What::ByHand(_)
            | What::NoDoubt => {}
        }
    }

    fn number<'m>(
        word: &str,
        each: &(impl Iterator<Item = &'m Self> + Clone),
        now: Time,
    ) -> Option<Number> {
        let sum = |of: fn(&Self) -> u64| -> u64 { each.clone().map(of).sum() };
        let most = |of: &dyn Fn(&Self) -> Span| {
            Number::time(each.clone().map(|one| of(one).0).max().unwrap_or(0))
        };
        let done = sum(Self::committed);
        let of_done = |number| (done > 0).then_some(number);
        let count_if =
            |is: fn(&Self) -> bool, of| each.clone().any(is).then(|| Number::count(sum(of)));
        match word {
            "audits" => count_if(|it| it.audits_begun > 0, |it| it.audits.total()),
            "audit-restarts" => count_if(|it| it.audits_begun > 0, |it| it.restarts),
            "audit-time" => (sum(|it| it.audits.total()) > 0).then(|| most(&|it| it.audits.mean())),
            "lock-cycles" => {
                count_if(|it| it.waits.cycles.is_some(), |it| it.waits.cycles.unwrap_or(0))
            }
            "stock-drift" => count_if(|it| !it.tallies.is_empty(), Self::drift),
            "oversold" => count_if(|it| !it.tallies.is_empty(), Self::oversold),
            "relocated" => count_if(Self::has_moves, |it| it.relocated),
            "misrouted" => count_if(Self::has_moves, |it| it.misrouted),
            "transferred" => Some(Number::count(done)),
            "conflicts" => Some(Number::count(sum(|it| it.conflicts))),
            "failed" => Some(Number::count(sum(|it| it.silent))),
            "retries" => Some(Number::count(sum(|it| it.conflicts + it.late + it.misrouted))),
            "throughput" => {
                let rate = u128::from(done) * 1_000_000_000_000 / u128::from(now.0.max(1));
                Some(Number::rate(rate))
            }
            "latency" => of_done(most(&|it| it.latency.mean())),
            "p50" => of_done(most(&|it| it.latency.quantile(500))),
            "p99" => of_done(most(&|it| it.latency.quantile(990))),
            "lock-time" => Some(most(&|it| it.held.mean())),
            "longest-lock" => {
                Some(most(&|it| it.longest(now, |lock| Some(lock.since), it.held_most)))
            }
            "doubt-time" => Some(most(&|it| it.longest(now, |lock| lock.doubt, it.doubt_most))),
            "wrong-time" => Some(most(&|it| it.wrong.upto(now))),
            "transfer-messages" => of_done(Number::ratio(part(sum(|it| it.sent), done))),
            "transfer-writes" => of_done(Number::ratio(part(sum(|it| it.forced), done))),
            _ => None,
        }
    }

    fn tried(note: &Note) -> Option<Tried> {
        match note.what {
            _ if note.txn.is_move() => None,
            What::Heard(End::Committed, took) => Some(Tried::Done(took)),
            What::Heard(..) => Some(Tried::Failed),
            _ => None,
        }
    }

    fn evidence(&self, word: &str, _: &Common) -> Option<u32> {
        self.doubted_at.filter(|_| word == "doubt-time")
    }
}
