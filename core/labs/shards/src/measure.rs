//! Metrics derived from applied log entries.
//!
//! Each entry counts once, when the first replica applies it. Keys are accounted per group rather
//! than per node.

mod leaders;
mod locks;
mod regions;
mod work;

use super::app::Happened;
use super::configuration::{CONTROLLER, Configuration, Reason, ShardId};
use super::copy::{Installation, Piece};
use super::course::Course;
use super::heat::Heat;
use super::message::Note;
use super::monitor::{self, GAUGES, Monitor, Reading};
use super::outage::Outages;
use super::pace::Pace;
use super::region::apart::Ground;
use super::region::plan::Opinion;
use super::store::{Adoption, Founding, Manner, Parcel};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::number::{Number, part};
use shardlab_base::{NodeId, Span, Time};
use shardlab_raft::host::GroupId;
use shardlab_raft::{Index, Term};
use shardlab_runtime::client::Outcome;
use shardlab_runtime::client::measure::Ended;
use shardlab_runtime::lab::{Alert, Measure};
use shardlab_runtime::metric::Common;
use shardlab_storage::Key;

#[derive(Clone, Debug, PartialEq)]
pub struct Move {
    pub shard: ShardId,
    pub number: u32,
    pub from: GroupId,
    pub to: GroupId,
    pub decided: Time,
    /// When the source stopped serving.
    pub stopped: Option<Time>,
    /// When the target started serving.
    pub started: Option<Time>,
    pub deleted: Option<Time>,
    pub keys: u64,
    /// Bytes committed to the target's log.
    pub bytes: u64,
    /// When the source committed the abort.
    pub cancelled: Option<Time>,
    pub is_verified: bool,
    pub bad_copies: u64,
    pub course: Course,
    /// Longest client wait per key.
    pub waits: BTreeMap<Key, Span>,
}

impl Move {
    #[must_use]
    pub fn dark(&self, now: Time) -> Span {
        let Some(stopped) = self.stopped else { return Span::ZERO };
        self.started.or(self.cancelled).unwrap_or(now).since(stopped)
    }
}

#[derive(Clone, Debug, Default)]
pub struct Applied(BTreeMap<GroupId, Index>);

impl Applied {
    /// Returns true for the first replica to apply `index`.
    pub fn is_news(&mut self, group: GroupId, index: Index) -> bool {
        let upto = self.0.entry(group).or_default();
        let news = index > *upto;
        *upto = (*upto).max(index);
        news
    }
}

/// A group's state according to its most advanced replica.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Standing {
    pub number: u32,
    pub has: BTreeMap<ShardId, ()>,
    pub awaits: Vec<ShardId>,
}

#[derive(Clone, Debug, Default)]
pub struct Measures {
    applied: Applied,
    pub configurations: Vec<(Time, Rc<Configuration>)>,
    /// In decision order.
    pub moves: Vec<Move>,
    pub groups: Rc<BTreeMap<GroupId, Standing>>,
    leaders: BTreeMap<GroupId, (Term, NodeId)>,
    /// Targets of requested leadership transfers.
    handed: BTreeMap<GroupId, NodeId>,
    leader_moves: u64,
    paused: Vec<NodeId>,
    /// Groups whose leader is unreachable.
    parted: Vec<GroupId>,
    /// Set when `partitioned` must be recomputed.
    pub(super) has_new_leader: bool,
    outages: Outages,
    monitor: Monitor,
    /// Requests for shards that the group did not serve.
    pub turned_away: u64,
    /// Keys blocked by a migration: start of the wait, shard and epoch.
    waiting: BTreeMap<Key, (Time, (ShardId, u32))>,
    pub heat: Heat,
    /// Used only under range sharding.
    pub keys: Heat<Rc<str>>,
    pub pace: Pace,
    pub opinions: Rc<[Opinion]>,
    is_planned: bool,
    pub manner: Manner,
    /// Replicas not yet deleted from drained nodes.
    pub leaving: Vec<(GroupId, NodeId)>,
    forwarded: u64,
    /// Versions dropped by GC.
    collected: u64,
    too_old: u64,
    pub locks: locks::Locks,
    /// CPU time not attributable to a key.
    pub overhead: Span,
    /// Duration and trace event.
    darkest: Option<(Span, u32)>,
}

/// Synthetic node ID that represents a group in the ledger.
#[must_use]
pub fn in_ledger(group: GroupId) -> NodeId {
    NodeId((u32::MAX / 2).saturating_add(group.0))
}

impl Measures {
    #[must_use]
    pub fn last(&self) -> Option<&Configuration> {
        self.configurations.last().map(|(_, it)| &**it)
    }

    /// Shards that no group with a reachable leader serves.
    pub fn unserved(&self) -> impl Iterator<Item = ShardId> + '_ {
        let served = move |shard: &ShardId| {
            let mut led = self.groups.iter().filter(|(group, _)| self.is_led(**group));
            led.any(|(_, it)| it.has.contains_key(shard) || self.has_uncut(it, *shard))
        };
        let shards = self.last().into_iter().flat_map(Configuration::shards);
        shards.filter(move |shard| !served(shard))
    }

    pub fn done(&self) -> impl Iterator<Item = &Move> + Clone {
        self.moves.iter().filter(|it| it.started.is_some())
    }

    #[must_use]
    pub fn readings(&self, now: Time) -> Rc<Vec<Reading>> {
        let Some(last) = self.last().filter(|_| self.monitor.is_due(now)) else {
            return self.monitor.readings.clone();
        };
        let mut monitor = self.monitor.clone();
        monitor.read(&last.groups, self.pace.limit.is_some(), now);
        monitor.readings
    }

    /// Call before recording an event, so that it falls in the right second.
    fn read_gauges(&mut self, now: Time) {
        if let Some((_, last)) = self.configurations.last() {
            self.monitor.read(&last.groups, self.pace.limit.is_some(), now);
        }
    }

    fn standing(&mut self, group: GroupId) -> &mut Standing {
        Rc::make_mut(&mut self.groups).entry(group).or_default()
    }

    fn at(&mut self, shard: ShardId, number: u32) -> Option<&mut Move> {
        self.moves.iter_mut().rev().find(|it| (it.shard, it.number) == (shard, number))
    }

    fn configured(&mut self, next: &Rc<Configuration>, at: Time, seq: u32, common: &mut Common) {
        let ordered = |shard| Some(self.moves.iter().rev().find(|it| it.shard == shard)?.number);
        self.pace.learn(next, ordered);
        if let Some(last) = self.last() {
            let moves = last.moves(next);
            for (shard, from, to) in moves {
                let (Some(from), Some(to)) = (from, to) else { continue };
                let number = next.number;
                let (stopped, started, deleted, keys, bytes) = (None, None, None, 0, 0);
                let waits = BTreeMap::new();
                let decided = at;
                self.moves.push(Move {
                    shard,
                    number,
                    from,
                    to,
                    decided,
                    stopped,
                    started,
                    deleted,
                    keys,
                    bytes,
                    cancelled: None,
                    is_verified: false,
                    bad_copies: 0,
                    course: Course::default(),
                    waits,
                });
            }
        }
        if let Reason::Replace(group, [from, _], Ground::Drained) = next.reason {
            self.leaving.push((group, from));
        }
        self.leaving.retain(|(group, from)| {
            next.group(*group).is_some_and(|it| !it.machines.contains(from))
        });
        self.opinions = Rc::default();
        self.configurations.push((at, next.clone()));
        common.changed_at = Some(seq);
    }

    fn founded(&mut self, founding: &Founding, at: Time, common: &mut Common) {
        self.manner = founding.manner;
        let group = in_ledger(founding.group);
        common.ledger.power(group, true, at);
        let standing = self.standing(founding.group);
        standing.number = founding.first.number;
        for (shard, _) in &founding.shards {
            standing.has.insert(*shard, ());
        }
        for (_, data) in &founding.shards {
            self.outages.know(data.items().map(|item| item.key.clone()));
            for item in data.items() {
                common.ledger.hold(group, item, at);
                common.ledger.drop_key(founding.teller, &item.key, at);
            }
        }
    }

    fn adopted(&mut self, group: GroupId, adoption: &Adoption, at: Time) {
        let number = adoption.configuration.number;
        let standing = self.standing(group);
        standing.number = number;
        standing.awaits = adoption.awaited.iter().map(|(shard, _)| *shard).collect();
        for shard in &adoption.stopped {
            standing.has.remove(shard);
        }
        for shard in &adoption.started {
            standing.has.insert(*shard, ());
        }
        for shard in &adoption.stopped {
            if let Some(it) = self.at(*shard, number) {
                it.stopped = Some(at);
            }
        }
    }

    /// Keys enter the ledger only once the target serves the shard.
    fn copied(&mut self, piece: &Piece, at: Time, common: &mut Common) {
        self.monitor.copied(piece.bytes());
        let Some(it) = self.at(piece.shard, piece.number) else { return };
        it.keys = piece.keys;
        it.bytes += piece.bytes();
        it.course.add(piece, at);
        it.is_verified |= piece.sum.is_some();
        if it.started.is_none() {
            return;
        }
        for item in piece.items.iter() {
            common.ledger.hold(in_ledger(piece.to), item, at);
        }
        let has = |key: &Key| piece.items.iter().any(|item| item.key == *key);
        let by = (piece.shard, piece.number);
        self.end_waits(by, at, |key| piece.whole || piece.wanted.as_ref() == Some(key) || has(key));
    }

    fn differs(&mut self, piece: &Piece) {
        self.monitor.copied(piece.bytes());
        let Some(it) = self.at(piece.shard, piece.number) else { return };
        it.bytes += piece.bytes();
        it.bad_copies += 1;
        it.course = Course::default();
    }

    fn waits(&mut self, shard: ShardId, key: &Key, is_held: bool, at: Time) {
        let last = self.moves.iter().rev().find(|it| it.shard == shard && it.stopped.is_some());
        if let Some(it) = last.filter(|it| is_held || it.started.is_none()) {
            let by = (shard, it.number);
            self.waiting.entry(key.clone()).or_insert((at, by));
        }
    }

    fn pauses(&mut self, shard: ShardId, key: &Key, at: Time) {
        let last = self.moves.iter().rev().find(|it| it.shard == shard);
        if let Some(it) = last.filter(|it| it.started.is_none()) {
            let by = (shard, it.number);
            self.waiting.entry(key.clone()).or_insert((at, by));
        }
    }

    fn longest_open_wait(&self, now: Time) -> Span {
        let mut longest = Span::ZERO;
        for it in self.moves.iter().filter(|it| it.deleted.is_none() && !it.course.is_whole) {
            let own = self.waiting.values().filter(|(_, by)| *by == (it.shard, it.number));
            longest = own.map(|(since, _)| now.since(*since)).fold(longest, Span::max);
        }
        longest
    }

    /// Ends the wait of a key that was written before the cutover after all.
    fn written(&mut self, key: &Key, at: Time) {
        if let Some((_, by)) = self.waiting.get(key).copied() {
            self.end_waits(by, at, |other| other == key);
        }
    }

    fn end_waits(&mut self, by: (ShardId, u32), at: Time, has: impl Fn(&Key) -> bool) {
        let mut ended = Vec::new();
        self.waiting.retain(|key, (since, of)| {
            let ends = *of == by && has(key);
            if ends {
                ended.push((key.clone(), at.since(*since)));
            }
            !ends
        });
        let Some(it) = self.at(by.0, by.1) else { return };
        for (key, span) in ended {
            let longest = it.waits.entry(key).or_default();
            *longest = span.max(*longest);
        }
    }

    fn installed(&mut self, it: &Installation, at: Time, seq: u32, common: &mut Common) {
        let Installation { piece, data, .. } = it;
        let standing = self.standing(piece.to);
        standing.has.insert(piece.shard, ());
        standing.awaits.retain(|shard| *shard != piece.shard);
        for item in data.items() {
            common.ledger.hold(in_ledger(piece.to), item, at);
        }
        if let Some(it) = self.at(piece.shard, piece.number) {
            it.started = Some(at);
            let dark = it.dark(at);
            if self.darkest.is_none_or(|(longest, _)| dark > longest) {
                self.darkest = Some((dark, seq));
            }
        }
        self.copied(piece, at, common);
    }

    /// Cancels both the migration and its return move, which has nothing to copy.
    fn kept(&mut self, group: GroupId, (shard, number): (ShardId, u32), starts: bool, at: Time) {
        let standing = self.standing(group);
        if starts {
            standing.has.insert(shard, ());
            standing.awaits.retain(|other| *other != shard);
        }
        let both = self.moves.iter_mut().filter(|it| it.shard == shard && it.number >= number);
        for it in both.take(2) {
            (it.cancelled, it.deleted) = (Some(at), Some(at));
        }
        self.end_waits((shard, number), at, |_| true);
    }

    fn released(&mut self, parcel: &Parcel, stops: bool, at: Time, common: &mut Common) {
        if stops {
            self.standing(parcel.from).has.remove(&parcel.shard);
        }
        for item in parcel.data.items().filter(|item| !self.has_again(parcel, &item.key)) {
            common.ledger.drop_key(in_ledger(parcel.from), &item.key, at);
        }
        if let Some(it) = self.at(parcel.shard, parcel.number) {
            it.deleted = Some(at);
        }
    }
}

impl Measure for Measures {
    type Note = Note;

    fn fold(&mut self, node: NodeId, at: Time, seq: u32, note: &Note, common: &mut Common) {
        let (group, index, what) = match note {
            Note::Applied { group, index, what } => (*group, *index, what),
            Note::TurnedAway { shard, key, .. } => {
                self.turned_away += 1;
                return self.waits(*shard, key, false, at);
            }
            Note::Forwarded { shard, key, to } => {
                self.forwarded += u64::from(to.is_some());
                return self.waits(*shard, key, false, at);
            }
            Note::Paused { shard, key, .. } => return self.pauses(*shard, key, at),
            Note::Held { shard, key, .. } => return self.waits(*shard, key, true, at),
            Note::Became { group, role, term } => {
                return self.became(node, (*group, *role, *term), at);
            }
            Note::Left(opinions) => {
                (self.is_planned, self.opinions) = (true, opinions.clone());
                return;
            }
            Note::Hands(it) => {
                self.handed.insert(it.0.region, it.0.to);
                return;
            }
            Note::Retired(group) => return self.leaving.retain(|it| *it != (*group, node)),
            Note::Sent(_) | Note::Ahead(_) => return,
        };
        self.read_gauges(at);
        self.monitor.applied((group, node), index);
        if !self.applied.is_news(group, index) {
            return;
        }
        self.locks.fold(what);
        match what {
            Happened::Configured(next) => self.configured(next, at, seq, common),
            Happened::Founded(founding) => self.founded(founding, at, common),
            Happened::Done { again: false, shard, outcome } => {
                self.did((group, *shard), outcome, at, common);
            }
            Happened::Read(read) => {
                self.too_old += u64::from(read.outcome == Outcome::Refused);
                self.did((group, read.shard), &read.outcome, at, common);
            }
            Happened::Stepped(it) => {
                if let Some((item, _)) = it.written() {
                    let is_secondary = it.lock.as_ref().is_some_and(|lock| !lock.is_primary());
                    common.untold = is_secondary.then(|| item.clone());
                    self.did((group, it.shard), &Outcome::Written(Rc::new(item)), at, common);
                }
            }
            Happened::Collected(_, count) => self.collected += count,
            Happened::NotServed(_) => self.turned_away += u64::from(!self.manner.forwards),
            Happened::Adopted(adoption) => self.adopted(group, adoption, at),
            Happened::Installed(it) => self.installed(it, at, seq, common),
            Happened::Copied(piece) => self.copied(piece, at, common),
            Happened::Differs(piece) => self.differs(piece),
            Happened::Kept(shard, number, starts) => {
                self.kept(group, (*shard, *number), *starts, at);
            }
            Happened::Forgone(shard, _) => {
                self.standing(group).awaits.retain(|other| other != shard);
            }
            Happened::Released(parcel, stops) => self.released(parcel, *stops, at, common),
            Happened::Done { .. }
            | Happened::Refused(..)
            | Happened::Locked(_)
            | Happened::Nothing => {}
        }
        if group != CONTROLLER {
            let bytes = common.ledger.holding(in_ledger(group)).bytes;
            self.monitor.committed(
                (group, index),
                matches!(what, Happened::Done { .. } | Happened::Read(_) | Happened::Stepped(_)),
                bytes,
                at,
            );
        }
        debug_assert!(group != CONTROLLER || !matches!(what, Happened::Adopted(_)));
    }

    fn ended(&mut self, Ended { key, verb, took, is_answered }: &Ended, at: Time) {
        self.read_gauges(at);
        let Some(last) = self.last() else { return };
        let (shard, by_range) = (last.shard(key), last.regions.is_some());
        let scatters = last.scatters(*verb);
        let group = last.owner(shard).filter(|_| !scatters);
        self.outages.ended(group, is_answered.then_some(*took));
        // Skip operations that never started.
        if *is_answered || *took > Span::ZERO {
            self.monitor.ended(*took, scatters);
        }
        self.heat.ended(at, shard, *took, *is_answered);
        if by_range {
            self.keys.ended(at, key.text().into(), *took, *is_answered);
        }
    }

    fn alerts(&self, now: Time) -> Vec<Alert> {
        monitor::alerts(&self.readings(now))
    }

    fn evidence(&self, word: &str, _: &Common) -> Option<u32> {
        self.darkest.filter(|_| word == "dark-time").map(|(_, seq)| seq)
    }

    fn nothing(&self, word: &str) -> Option<&'static str> {
        let is_idle = match word {
            "dark-time" | "key-dark" => self.moves.iter().all(|it| it.stopped.is_none()),
            _ => word == "shard-bytes",
        };
        (is_idle && self.done().next().is_none()).then_some("no shard has moved")
    }

    fn number<'m>(
        word: &str,
        each: &(impl Iterator<Item = &'m Self> + Clone),
        now: Time,
    ) -> Option<Number> {
        let sum = |f: &dyn Fn(&Self) -> u64| -> u64 { each.clone().map(f).sum() };
        // Inapplicable metrics are absent rather than zero.
        match word {
            "region-count" | "region-cuts" | "region-joins"
                if !each.clone().any(Self::by_range) =>
            {
                return None;
            }
            "verified-moves" | "bad-copies"
                if !each
                    .clone()
                    .flat_map(|m| &m.moves)
                    .any(|it| it.is_verified || it.bad_copies > 0) =>
            {
                return None;
            }
            "group-count" | "leader-moves" | "replica-moves"
                if !each.clone().any(|m| m.manner.is_apart) =>
            {
                return None;
            }
            "forwarded" if !each.clone().any(|m| m.manner.forwards) => return None,
            "collected-versions" | "too-old"
                if each.clone().all(|m| m.manner.versions.is_none()) =>
            {
                return None;
            }
            "group-load" if !each.clone().any(Self::decides) => return None,
            _ => {}
        }
        Some(match word {
            "configurations" => Number::count(sum(&|m| m.configurations.len() as u64)),
            "shard-moves" => Number::count(sum(&|m| m.done().count() as u64)),
            "cancelled-moves" => {
                let is_kept = |it: &&Move| it.cancelled.is_some();
                // Each cancellation marks a migration and its return move.
                Number::count(sum(&|m| m.moves.iter().filter(is_kept).count() as u64 / 2))
            }
            "verified-moves" => {
                Number::count(sum(&|m| m.done().filter(|it| it.is_verified).count() as u64))
            }
            "bad-copies" => Number::count(sum(&|m| m.moves.iter().map(|it| it.bad_copies).sum())),
            "shard-bytes" => Number::bytes(sum(&|m| m.done().map(|it| it.bytes).sum())),
            "dark-time" => {
                let dark = each.clone().flat_map(|m| m.moves.iter().map(|it| it.dark(now).0));
                Number::time(dark.max().unwrap_or(0))
            }
            "key-dark" => {
                let moves = each.clone().flat_map(|m| m.moves.iter());
                let waits = moves.flat_map(|it| it.waits.values().map(|span| span.0));
                let open = each.clone().map(|m| m.longest_open_wait(now).0);
                Number::time(waits.chain(open).max().unwrap_or(0))
            }
            "turned-away" => Number::count(sum(&|m| m.turned_away)),
            "forwarded" => Number::count(sum(&|m| m.forwarded)),
            "collected-versions" => Number::count(sum(&|m| m.collected)),
            "too-old" => Number::count(sum(&|m| m.too_old)),
            "write-outage" => {
                let longest = each.clone().map(|m| m.outages.longest(now).0);
                Number::time(longest.max().unwrap_or(0))
            }
            "keys-hit" => {
                let shares = each.clone().map(|m| m.outages.share(now));
                Number::share(shares.max().unwrap_or(0))
            }
            "hit-directly" | "hit-indirectly" => {
                let hit = sum(&|m| m.outages.suffered[usize::from(word == "hit-indirectly")]);
                Number::share(part(hit, sum(&|m| m.outages.operations).max(1)))
            }
            "alerts" => Number::count(sum(&|m| {
                m.alerts(now).iter().filter(|it| !it.is_over).count() as u64
            })),
            "unserved" => Number::count(sum(&|m| m.unserved().count() as u64)),
            "region-count" => {
                Number::count(sum(&|m| m.last().map_or(0, |it| it.shards().count()) as u64))
            }
            "group-count" => {
                Number::count(sum(&|m| m.last().map_or(0, |it| it.groups.len()) as u64))
            }
            "leader-moves" => Number::count(sum(&|m| m.leader_moves)),
            "replica-moves" => Number::count(sum(&Self::replica_moves)),
            "region-cuts" => Number::count(sum(&|m| m.reshaped().0)),
            "region-joins" => Number::count(sum(&|m| m.reshaped().1)),
            "group-load" => {
                Number::ratio(each.clone().map(|m| m.group_load(now)).max().unwrap_or(0))
            }
            _ => {
                let Some(at) = GAUGES.iter().position(|it| it.word == word) else {
                    return locks::Locks::number(word, &mut each.clone().map(|m| &m.locks));
                };
                let most = |m: &Self| m.readings(now).iter().map(|it| it.values[at]).max();
                (GAUGES[at].number)(each.clone().filter_map(most).max()?)
            }
        })
    }
}
