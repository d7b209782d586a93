//! Collects load reports and plans rebalancing.
//!
//! The controller's leader polls the servers several times per second. Its decisions go through the
//! log, so each applies once even across leader changes.

use super::Server;
use super::replica::lacking;
use crate::configuration::{CONTROLLER, Configuration, Reason, ShardId};
use crate::controller::{Controller, Order};
use crate::machine::ProcessTurn;
use crate::message::{Message, Note};
use crate::region::apart::{Ground, Heard, Next, apart};
use crate::region::merge::Weight;
use crate::region::plan::{Even, Known, Opinion, Plan, Policy, Report, Said, plan};
use crate::region::split::by_size;
use crate::region::tally::Tally;
use crate::store::Store;
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::hash::Fold;
use shardlab_base::{NodeId, Span, Time};
use shardlab_raft::host::GroupId;
use shardlab_storage::Key;

const ASKED: Span = Span::millis(250);
const FRESH: Span = Span::seconds(1);
/// Wait after a change before balancing by load again.
const COUNTED: Span = Span::seconds(2);

/// A node that is silent for this long loses its replicas, if replicas can move.
const AWAY: Span = Span::seconds(5);
/// A node that failed a leadership transfer is not a target for this long.
const SHUNNED: Span = Span::seconds(20);

/// Volatile state of the controller's leader.
#[derive(Clone, Debug)]
pub(super) struct Planner {
    reports: BTreeMap<GroupId, (Time, Rc<Report>)>,
    leaders: BTreeMap<GroupId, NodeId>,
    heard: BTreeMap<NodeId, Time>,
    asked_first: BTreeMap<NodeId, Time>,
    handed: Option<(GroupId, NodeId)>,
    shunned: Option<(NodeId, Time)>,
    asked: Time,
    number: u32,
    changed: BTreeMap<ShardId, Time>,
    since: Time,
    opinions: Rc<[Opinion]>,
    /// Epoch and time of the latest command.
    ordered: (u32, Time),
}

impl Planner {
    pub(super) fn new(now: Time) -> Self {
        let (reports, changed, opinions) = (BTreeMap::new(), BTreeMap::new(), Rc::default());
        let (asked, ordered) = (Time::ZERO, (0, Time::ZERO));
        let (leaders, heard) = (BTreeMap::new(), BTreeMap::new());
        Self {
            reports,
            leaders,
            heard,
            asked_first: BTreeMap::new(),
            handed: None,
            shunned: None,
            asked,
            number: 0,
            changed,
            since: now,
            opinions,
            ordered,
        }
    }

    pub(super) fn hear(&mut self, from: NodeId, report: Option<&Rc<Report>>, now: Time) {
        self.heard.insert(from, now);
        let Some(report) = report else { return };
        let known = self.reports.get(&report.group);
        if known.is_none_or(|(_, known)| known.number <= report.number) {
            self.reports.insert(report.group, (now, report.clone()));
            self.leaders.insert(report.group, from);
        }
    }

    /// Starts cooldowns for changed shards. A new leader treats all history as recent.
    fn look(&mut self, controller: &Controller, now: Time) {
        let from = self.number.saturating_sub(1);
        let list = controller.after(from);
        for pair in list.windows(2) {
            let moves = pair[0].moves(&pair[1]);
            let mut all: Vec<ShardId> = moves.iter().map(|it| it.0).collect();
            match pair[1].reason {
                Reason::Split(one, other, _) => all.extend([one, other]),
                // Colocation must not delay the merge that it prepares.
                Reason::Gather(..) => all.clear(),
                Reason::Replace(..) => self.since = now,
                _ => {}
            }
            for shard in all {
                self.changed.insert(shard, now);
                self.since = now;
            }
        }
        if self.number as usize != controller.after(0).len() {
            // The reasons may be outdated.
            self.opinions = Rc::default();
        }
        self.number = controller.last().map_or(0, |last| last.number);
    }

    fn drive(
        &mut self,
        controller: &Controller,
        known: &[Known],
        plan: &mut Plan,
        turn: &mut ProcessTurn<'_>,
    ) {
        let now = turn.now;
        let is_counted = now.since(self.since) >= COUNTED;
        if let Some((group, to)) = self.handed.take_if(|_| is_counted) {
            self.shunned =
                (self.leaders.get(&group) != Some(&to)).then_some((to, now)).or(self.shunned);
        }
        let is_drained =
            |machine| controller.last().is_some_and(|it| it.estate.is_drained(machine));
        let live =
            self.heard.iter().filter(|(it, at)| now.since(**at) < FRESH && !is_drained(**it));
        let live: Vec<NodeId> = live.map(|(machine, _)| *machine).collect();
        let leader = |group| {
            let (at, report) = self.reports.get(&group)?;
            self.leaders
                .get(&group)
                .copied()
                .filter(|_| now.since(*at) < FRESH && report.number == self.number)
        };
        let heard = Heard {
            leader: &leader,
            is_settled: &|group| self.reports.get(&group).is_some_and(|(_, it)| it.is_settled),
            live: &live,
            is_away: &|machine| {
                self.heard
                    .get(&machine)
                    .or(self.asked_first.get(&machine))
                    .is_some_and(|at| now.since(*at) >= AWAY)
            },
            shunned: self.shunned.filter(|(_, at)| now.since(*at) < SHUNNED).map(|it| it.0),
        };
        match apart(controller, known, &heard) {
            Some(Next::Order(Order::Replace(.., Ground::Load(_) | Ground::Away)))
                if !is_counted => {}
            Some(Next::Order(order)) => plan.orders.push(order),
            // Draining waits only for the previous transfer, not for load measurements.
            Some(Next::Lead(step, seen))
                if is_counted
                    || seen == Ground::Drained
                        && self.handed.is_none_or(|(group, to)| leader(group) == Some(to)) =>
            {
                (self.since, self.handed) = (now, Some((step.region, step.to)));
                turn.note(Note::Hands(Box::new((step, seen))));
                turn.send(step.from, Message::Lead(step.region, step.to));
            }
            Some(Next::Stay(opinion)) => plan.opinions.push(opinion),
            _ => {}
        }
    }

    /// Shards in key order whose owners have a fresh, settled report at the latest epoch.
    fn known(&self, last: &Configuration, now: Time) -> Vec<Known> {
        let known = |shard: ShardId| {
            let group = last.owner(shard)?;
            let (at, report) = self.reports.get(&group)?;
            let is_good =
                now.since(*at) < FRESH && report.number == last.number && report.is_settled;
            let said = report.shards.iter().find(|it| it.shard == shard).filter(|_| is_good)?;
            let changed = self.changed.get(&shard).copied().unwrap_or(Time::ZERO);
            let (calm, load) = (now.since(changed), said.load.map_or(0, |(_, most)| most));
            let weight = Weight { bytes: said.bytes, load, calm };
            Some(Known { group, said: said.clone(), weight })
        };
        last.in_order().into_iter().filter_map(known).collect()
    }
}

impl Server {
    pub(super) fn tally(&mut self, of: (GroupId, ShardId), key: &Key, turn: &mut ProcessTurn<'_>) {
        let Some(policy) = self.config.policy else { return };
        let (now, busy) = (turn.now, policy.limits.load);
        let tally = self.tallies.entry(of).or_insert_with(|| Tally::new(now));
        tally.count(&key.text().into(), now, busy, turn.rng);
    }

    /// A split or merge invalidates the measured load.
    pub(super) fn count_anew(&mut self, group: GroupId, next: &Configuration) {
        if let Reason::Split(one, other, _) | Reason::Merge(one, other) = next.reason {
            self.tallies.retain(|(of, shard), _| *of != group || *shard != one && *shard != other);
        }
    }

    pub(super) fn weigh(&mut self, from: NodeId, number: u32, turn: &mut ProcessTurn<'_>) {
        if (self.known.len() as u32) < number {
            self.ask(turn);
        }
        let Some(policy) = self.config.policy else { return };
        let led = self.host.members().map(|(group, _)| group);
        let led: Vec<GroupId> =
            led.filter(|it| *it != CONTROLLER && self.led(*it).is_some()).collect();
        // Start afresh if leadership returns.
        self.tallies.retain(|(group, _), _| led.contains(group));
        if led.is_empty() && self.is_apart() {
            turn.send(from, Message::Idle);
        }
        for group in led {
            let Some(member) = self.led(group) else { continue };
            let (store, moves) =
                (member.state().clone(), self.is_apart() && lacking(group, member).is_some());
            let mut report = self.report(group, &store.store, &policy, turn.now);
            report.is_settled &= !moves;
            turn.send(from, Message::Weighed(Rc::new(report)));
        }
    }

    fn report(&mut self, group: GroupId, store: &Store, policy: &Policy, now: Time) -> Report {
        let limits = &policy.limits;
        let is_settled = store.is_settled() && store.parcels().next().is_none();
        self.tallies.retain(|(of, shard), _| *of != group || store.serves(*shard));
        let say = |(shard, held): (ShardId, &crate::store::Shard)| {
            let tally = self.tallies.entry((group, shard)).or_insert_with(|| Tally::new(now));
            tally.roll(now, limits.load);
            let bytes = held.data.live_bytes();
            let is_large = bytes > limits.bytes;
            let middle = is_large.then(|| by_size(&held.data.sizes(), limits.bytes)).flatten();
            Said { shard, bytes, load: tally.rate(), verdict: tally.verdict(now), middle }
        };
        Report {
            group,
            number: store.number(),
            is_settled,
            shards: store.shards().map(say).collect(),
        }
    }

    pub(super) fn decide(&mut self, turn: &mut ProcessTurn<'_>) {
        let Some(policy) = self.config.policy else { return };
        let Some(member) = self.led(CONTROLLER) else {
            self.planner = Planner::new(turn.now);
            return;
        };
        let state = member.state().clone();
        let Some(last) = state.controller.last() else { return };
        self.planner.look(&state.controller, turn.now);
        if turn.now.since(self.planner.asked) >= ASKED {
            self.planner.asked = turn.now;
            let mut machines: Vec<NodeId> =
                last.groups.iter().flat_map(|group| group.machines.iter().copied()).collect();
            if self.is_apart() {
                machines.extend(
                    state.controller.machines().chain(self.config.machines.iter().copied()),
                );
            }
            machines.sort();
            machines.dedup();
            for machine in machines {
                if self.is_apart() {
                    // Give a new node time to reply before declaring it down.
                    self.planner.asked_first.entry(machine).or_insert(turn.now);
                }
                turn.send(machine, Message::Weigh(last.number));
            }
        }
        let known = self.planner.known(last, turn.now);
        let mut plan = plan(last, &known, &policy);
        if self.is_apart() && plan.orders.is_empty() {
            self.planner.drive(&state.controller, &known, &mut plan, turn);
        }
        if !plan.opinions.is_empty() && plan.opinions != *self.planner.opinions {
            self.planner.opinions = plan.opinions.into();
            turn.note(Note::Left(self.planner.opinions.clone()));
        }
        // Issue one command, or one round of size moves, and then observe the effect.
        let Some(first) = plan.orders.first() else { return };
        let count = if matches!(first, Order::Level(..)) { plan.orders.len() } else { 1 };
        let by_load = matches!(first, Order::Relieve(..)) && policy.even == Even::Load;
        let is_early = by_load && turn.now.since(self.planner.since) < COUNTED;
        let (seen, at) = self.planner.ordered;
        let is_underway = seen == last.number && turn.now.since(at) < FRESH;
        if !is_early && !is_underway {
            self.planner.ordered = (last.number, turn.now);
            for (number, order) in (last.number..).zip(plan.orders).take(count) {
                let order = Order::If(number, Rc::new(order));
                self.ordered(Fold::of(&(turn.now, &order)), Rc::new(order), turn);
            }
        }
    }
}
