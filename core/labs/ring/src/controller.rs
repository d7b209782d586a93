//! The controller: owns the cluster map, detects failures by heartbeat and runs one topology change
//! at a time.
//!
//! Invariant: a map is durable before any node learns of it.

use super::machine::{Process, ProcessTurn};
use super::map::{ClusterMap, Map, Member, Plan, Standing, Step, Task};
use super::message::{Hello, Message, Note, Reply, Request, Timer, Write};
use super::ready;
use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::machine::Input;
use shardlab_base::{NodeId, Span, Time};
use shardlab_placement::site::Site;

#[derive(Clone, Debug)]
pub struct ControllerConfig {
    /// The initial cluster map.
    pub plan: Plan,
    pub beat: Span,
    pub suspect: Span,
    /// Downtime after which a node's data is re-replicated; `None` means never.
    pub rebuild: Option<Span>,
}

/// The controller's durable state.
#[derive(Clone, Debug)]
pub struct Ledger {
    pub plan: Plan,
    tasks: VecDeque<Task>,
    retired: BTreeSet<NodeId>,
}

impl Ledger {
    fn first(plan: &Plan) -> Self {
        Self { plan: plan.clone(), tasks: VecDeque::new(), retired: BTreeSet::new() }
    }

    /// Adds a task to the on-disk state of a controller that is down.
    #[must_use]
    pub fn with_task(found: Option<&Self>, first: &Plan, task: Task) -> Self {
        let mut ledger = found.cloned().unwrap_or_else(|| Self::first(first));
        ledger.welcome(&task);
        if !ledger.tasks.contains(&task) && ledger.tasks.len() < TASKS_MAX {
            ledger.tasks.push_back(task);
        }
        ledger
    }

    /// Whether the node has left or is due to leave, with no later join queued.
    #[must_use]
    pub fn goes(&self, node: NodeId) -> bool {
        let changes = self.plan.task.iter().chain(&self.tasks);
        let last = changes.rev().find_map(|task| match task {
            Task::Leave(one) if *one == node => Some(true),
            Task::Join(one, _) if *one == node => Some(false),
            _ => None,
        });
        last.unwrap_or_else(|| self.retired.contains(&node))
    }

    /// An explicit join lets a retired node return.
    fn welcome(&mut self, task: &Task) {
        if let Task::Join(node, _) = task {
            self.retired.remove(node);
        }
    }
}

#[derive(Clone, Debug)]
struct Sighting {
    last: Time,
    life: u64,
    disk: u64,
    name: Option<Rc<str>>,
    site: Site,
}

#[derive(Clone, Debug)]
pub struct Controller {
    config: Rc<ControllerConfig>,
    ledger: Ledger,
    seen: BTreeMap<NodeId, Sighting>,
    waiting: BTreeSet<NodeId>,
    /// Blocked tasks and their blockers as last traced, to avoid duplicate events.
    said_to_wait: Vec<(Task, Vec<NodeId>)>,
    /// Caches that no member needs catch-up, to avoid a scan on every heartbeat reply.
    none_behind: bool,
}

/// Further tasks are dropped while the queue is full.
const TASKS_MAX: usize = 256;

impl Controller {
    pub fn boot(
        config: &Rc<ControllerConfig>,
        ledger: Option<&Ledger>,
        turn: &mut ProcessTurn<'_>,
    ) -> Self {
        let ledger = ledger.cloned().unwrap_or_else(|| Ledger::first(&config.plan));
        let mut controller = Self {
            config: config.clone(),
            ledger,
            seen: BTreeMap::new(),
            waiting: BTreeSet::new(),
            said_to_wait: Vec::new(),
            none_behind: false,
        };
        for member in controller.ledger.plan.map.members().to_vec() {
            controller.sight(member.node, turn.now);
        }
        turn.arm(Timer::Heartbeat, config.beat);
        let under_way = controller.ledger.plan.task.clone();
        if under_way.is_some() && controller.ledger.plan.step == Step::Streaming {
            // Restart the interrupted task under a new epoch.
            controller.put_back(under_way);
            controller.idle(turn);
        } else if controller.ledger.plan.step == Step::Draining {
            controller.waiting = controller.ledger.plan.everyone().into_iter().collect();
        }
        controller
    }

    fn sight(&mut self, node: NodeId, now: Time) -> &mut Sighting {
        self.seen.entry(node).or_insert_with(|| Sighting {
            last: now,
            life: 0,
            disk: 0,
            name: None,
            site: Site::default(),
        })
    }

    #[must_use]
    pub fn plan(&self) -> &Plan {
        &self.ledger.plan
    }

    /// Queued tasks, excluding the running one.
    pub fn tasks(&self) -> impl Iterator<Item = &Task> {
        self.ledger.tasks.iter()
    }

    /// The nodes last reported as blocking `task`.
    #[must_use]
    pub fn waits_for(&self, task: &Task) -> Option<&[NodeId]> {
        let said = self.said_to_wait.iter().find(|(other, _)| other == task)?;
        Some(&said.1)
    }

    /// Nodes that have not completed the current phase.
    #[must_use]
    pub fn waiting(&self) -> &BTreeSet<NodeId> {
        &self.waiting
    }

    pub fn step(&mut self, input: Input<Process>, turn: &mut ProcessTurn<'_>) {
        if let Input::Timer(_) = input {
            turn.arm(Timer::Heartbeat, self.config.beat);
            self.ask(turn);
        }
        if !matches!(input, Input::WriteFailed(_)) {
            // No node may learn of a map that a controller crash could roll back.
            turn.fence();
        }
        match input {
            Input::WriteFailed(_) => turn.halt(),
            Input::Timer(_) => self.beat(turn),
            Input::Message { from, message } => self.hear(from, message, turn),
            Input::Request { id, request } => {
                turn.reply(id, Reply::Noted);
                let task = match request {
                    Request::Edit(edit) => Task::Edit(edit),
                    Request::Change(task) => {
                        self.ledger.welcome(&task);
                        task
                    }
                    Request::Get(_)
                    | Request::Scan(..)
                    | Request::Put(..)
                    | Request::Work(_)
                    | Request::Leave
                    | Request::Weight(_) => return,
                };
                self.take_on(task);
                self.proceed(turn);
            }
        }
    }

    fn hear(&mut self, from: NodeId, message: Message, turn: &mut ProcessTurn<'_>) {
        match message {
            Message::Hello(hello) => {
                let Hello { name, weight, site, life, first, disk } = *hello;
                let sighting = self.sight(from, turn.now);
                sighting.name = Some(name);
                sighting.site = site;
                // Detect a restart before sending a map that lists the node as serving.
                self.alive(from, life, first, disk, turn);
                let known = self.ledger.plan.map.member(from).is_some();
                if !known && !self.ledger.retired.contains(&from) {
                    self.take_on(Task::Join(from, weight));
                }
                // A joining node needs the map too: it may hold old keys to offer to their owners.
                turn.send(from, Message::ClusterMap(self.ledger.plan.clone()));
            }
            Message::Order(task) => self.take_on(task),
            Message::HeartbeatAck { epoch, life, first, disk } => {
                self.alive(from, life, first, disk, turn);
                if epoch < self.ledger.plan.epoch {
                    turn.send(from, Message::ClusterMap(self.ledger.plan.clone()));
                }
            }
            Message::AskPlan => turn.send(from, Message::ClusterMap(self.ledger.plan.clone())),
            Message::Streamed { epoch } => self.report(from, epoch, Step::Streaming, turn),
            Message::Drained { epoch } => self.report(from, epoch, Step::Draining, turn),
            _ => {}
        }
        self.proceed(turn);
    }

    fn take_on(&mut self, task: Task) {
        let plan = &self.ledger.plan;
        let needless = match &task {
            Task::Join(node, _) => plan.map.member(*node).is_some() && !self.ledger.goes(*node),
            Task::Leave(node) | Task::Replace(node) => plan.map.member(*node).is_none(),
            Task::Weight(node, weight) => {
                plan.map.member(*node).is_none_or(|member| member.weight == *weight)
            }
            Task::Edit(edit) => plan.map.edited(edit).is_none(),
            Task::Repair => false,
        };
        let known = plan.task.as_ref() == Some(&task) || self.ledger.tasks.contains(&task);
        if !needless && !known && self.ledger.tasks.len() < TASKS_MAX {
            self.ledger.tasks.push_back(task);
        }
    }

    /// Puts an aborted task at the front of the queue. Repairs are not queued: they take priority
    /// whenever a member is behind.
    fn put_back(&mut self, task: Option<Task>) {
        if let Some(task) = task.filter(|task| *task != Task::Repair) {
            self.ledger.tasks.push_front(task);
        }
    }

    /// Heartbeats need no fence, because they carry no map.
    fn ask(&self, turn: &mut ProcessTurn<'_>) {
        let plan = &self.ledger.plan;
        let mut nodes = plan.everyone();
        for task in &self.ledger.tasks {
            // Skip joiners whose names a controller crash erased; without heartbeats they resend
            // `Hello`.
            if let Task::Join(node, _) = task
                && self.seen.get(node).is_some_and(|sighting| sighting.name.is_some())
            {
                nodes.push(*node);
            }
        }
        nodes.sort();
        nodes.dedup();
        for node in nodes {
            turn.send(node, Message::Heartbeat { epoch: plan.epoch });
        }
    }

    fn beat(&mut self, turn: &mut ProcessTurn<'_>) {
        let plan = self.ledger.plan.clone();
        for member in plan.map.members() {
            let last = self.sight(member.node, turn.now).last;
            let silent = turn.now.since(last);
            if silent > self.config.suspect && member.standing != Standing::Suspected {
                turn.note(Note::Suspected(member.node));
                let standing = Standing::Suspected;
                self.judge(Member { standing, ..member.clone() }, turn);
            } else if member.standing == Standing::Suspected
                && plan.map.replicas() > 1
                && self.config.rebuild.is_some_and(|limit| silent > limit)
            {
                self.take_on(Task::Replace(member.node));
            }
        }
        if plan.step == Step::Draining {
            // A node removed from the map is never suspected, so it must not block draining.
            let silent = |node: &NodeId| self.is_silent(*node, turn.now);
            let gone: Vec<NodeId> = self.waiting.iter().copied().filter(silent).collect();
            for node in gone {
                self.waiting.remove(&node);
            }
        }
        let joining = match &plan.task {
            Some(Task::Join(node, _)) if plan.step == Step::Streaming => Some(*node),
            _ => None,
        };
        if let Some(node) = joining.filter(|node| self.is_silent(*node, turn.now)) {
            if let Some(task) = plan.task.clone() {
                self.put_back(Some(task.clone()));
                self.idle(turn);
                self.say_that_it_waits(task, alloc::vec![node], turn);
            }
            self.seen.remove(&node);
        }
        self.proceed(turn);
    }

    fn is_silent(&self, node: NodeId, now: Time) -> bool {
        self.seen.get(&node).is_none_or(|sighting| now.since(sighting.last) > self.config.suspect)
    }

    fn alive(
        &mut self,
        node: NodeId,
        life: u64,
        first: bool,
        disk: u64,
        turn: &mut ProcessTurn<'_>,
    ) {
        let sighting = self.sight(node, turn.now);
        // The map records 0 for a founding incarnation; only this entry has the real ID.
        let again = sighting.life != 0 && sighting.life != life;
        (sighting.last, sighting.life, sighting.disk) = (turn.now, life, disk);
        let plan = self.ledger.plan.clone();
        let Some(member) = plan.map.member(node).cloned() else {
            let next = plan.next.as_ref().and_then(|next| next.member(node));
            if next.is_some_and(|member| member.life != life || member.disk != disk) {
                // The node restarted while joining, possibly with an empty disk.
                self.put_back(plan.task.clone());
                self.idle(turn);
            }
            return;
        };
        if member.standing == Standing::Suspected {
            turn.note(Note::Back(node));
            self.ledger.tasks.retain(|task| *task != Task::Replace(node));
        } else if member.is_in_life(life, first) && !again && member.disk == disk {
            return;
        }
        self.judge(Member { standing: Standing::Behind, life, disk, ..member }, turn);
    }

    /// Publishes a member's new status. A task that is still streaming is aborted and requeued.
    fn judge(&mut self, mut member: Member, turn: &mut ProcessTurn<'_>) {
        let plan = self.ledger.plan.clone();
        let (node, before) = (member.node, plan.map.member(member.node));
        let mut floor = plan.floor;
        if before.is_some_and(|before| before.disk != member.disk) {
            // A replaced or wiped disk lacks everything.
            member.since = 0;
        } else if plan.map.serves(node) {
            // Raise the floor so that every write the member misses has a version at or above it.
            floor = turn.wall.0.max(floor + 1);
            member.since = floor;
        }
        let mut next = ClusterMap {
            epoch: plan.epoch + 1,
            map: plan.map.judged(&member),
            next: None,
            floor,
            ..(*plan).clone()
        };
        match plan.step {
            Step::Streaming => {
                self.put_back(plan.task.clone());
                next.task = None;
                next.step = Step::Idle;
                self.waiting.clear();
            }
            Step::Draining => {
                // The new map is already active, so stop waiting for this node.
                self.waiting.remove(&node);
            }
            Step::Idle | Step::Settled => {
                next.task = None;
                next.step = Step::Idle;
            }
        }
        self.announce(next, turn);
    }

    fn idle(&mut self, turn: &mut ProcessTurn<'_>) {
        let plan = self.ledger.plan.clone();
        self.waiting.clear();
        let epoch = plan.epoch + 1;
        let next =
            ClusterMap { epoch, next: None, task: None, step: Step::Idle, ..(*plan).clone() };
        self.announce(next, turn);
    }

    fn announce(&mut self, plan: ClusterMap, turn: &mut ProcessTurn<'_>) {
        let mut nodes = plan.everyone();
        nodes.extend(self.ledger.plan.everyone());
        nodes.sort();
        nodes.dedup();
        (self.ledger.plan, self.none_behind) = (Plan::new(plan), false);
        turn.save(Write::ClusterMap(Rc::new(self.ledger.clone())));
        for node in nodes {
            turn.send(node, Message::ClusterMap(self.ledger.plan.clone()));
        }
    }

    fn report(&mut self, from: NodeId, epoch: u32, step: Step, _turn: &mut ProcessTurn<'_>) {
        if epoch == self.ledger.plan.epoch && step == self.ledger.plan.step {
            self.waiting.remove(&from);
        }
    }

    /// Moves to the next phase or task if possible.
    fn proceed(&mut self, turn: &mut ProcessTurn<'_>) {
        let plan = self.ledger.plan.clone();
        match plan.step {
            Step::Streaming if self.waiting.is_empty() => {
                let map = plan.next.clone().unwrap_or_else(|| plan.map.clone());
                self.waiting = self.answering(&plan, turn.now);
                self.announce(
                    ClusterMap {
                        epoch: plan.epoch + 1,
                        map,
                        next: None,
                        step: Step::Draining,
                        ..(*plan).clone()
                    },
                    turn,
                );
            }
            Step::Draining if self.waiting.is_empty() => {
                if let Some(task) = &plan.task {
                    if let Task::Leave(node) = task {
                        self.ledger.retired.insert(*node);
                    }
                    turn.note(Note::Done(task.clone()));
                }
                self.announce(
                    ClusterMap { epoch: plan.epoch + 1, step: Step::Settled, ..(*plan).clone() },
                    turn,
                );
            }
            Step::Idle | Step::Settled => self.begin(&plan, turn),
            Step::Streaming | Step::Draining => {}
        }
    }

    fn answering(&self, plan: &ClusterMap, now: Time) -> BTreeSet<NodeId> {
        plan.everyone().into_iter().filter(|node| !self.is_silent(*node, now)).collect()
    }

    /// Members queued for replacement.
    fn lost(&self) -> Vec<NodeId> {
        let lost = |task: &Task| match task {
            Task::Replace(node) => Some(*node),
            _ => None,
        };
        self.ledger.tasks.iter().filter_map(lost).collect()
    }

    fn say_that_it_waits(&mut self, task: Task, whom: Vec<NodeId>, turn: &mut ProcessTurn<'_>) {
        let said = (task, whom);
        if !self.said_to_wait.contains(&said) {
            let (task, whom) = (Box::new(said.0.clone()), Rc::from(said.1.as_slice()));
            turn.note(Note::Waits { task, whom });
            self.said_to_wait.retain(|(task, _)| *task != said.0);
            self.said_to_wait.push(said);
        }
    }

    fn begin(&mut self, plan: &Plan, turn: &mut ProcessTurn<'_>) {
        if self.none_behind && self.ledger.tasks.is_empty() {
            return;
        }
        let returns = ready::returns(&plan.map, &self.lost());
        self.none_behind = returns.ready.is_empty() && returns.waiting.is_empty();
        if !returns.waiting.is_empty() {
            self.say_that_it_waits(Task::Repair, returns.whom, turn);
        }
        let (task, next) = if returns.ready.is_empty() {
            let Some(found) = self.next_task(plan, turn) else { return };
            found
        } else {
            let serve = |map: Map, node: &NodeId| map.with_standing(*node, Standing::Serving);
            (Task::Repair, returns.ready.iter().fold(plan.map.clone(), serve))
        };
        // Every serving node must report, even with nothing to stream. A timeout aborts the task.
        let serve = |map: &Map| -> Vec<NodeId> {
            map.members()
                .iter()
                .map(|member| member.node)
                .filter(|node| map.serves(*node))
                .collect()
        };
        self.waiting = serve(&plan.map).into_iter().chain(serve(&next)).collect();
        let begun = ClusterMap {
            epoch: plan.epoch + 1,
            map: plan.map.clone(),
            next: Some(next),
            task: Some(task.clone()),
            step: Step::Streaming,
            floor: plan.floor,
        };
        self.said_to_wait.retain(|(other, _)| *other != task);
        turn.note(Note::Began(task));
        self.announce(begun, turn);
    }

    /// Dequeues the first unblocked task and returns it with its target map.
    fn next_task(&mut self, plan: &ClusterMap, turn: &mut ProcessTurn<'_>) -> Option<(Task, Map)> {
        let mut at = 0;
        while let Some(task) = self.ledger.tasks.get(at).cloned() {
            let silent = matches!(&task, Task::Join(node, _) if !self.can_join(*node, turn.now));
            let whom = if silent {
                task.node().into_iter().collect()
            } else {
                let Some((next, lost)) = self.leads_to(&task, &plan.map) else {
                    // The task is already done or no longer applies.
                    self.ledger.tasks.remove(at);
                    continue;
                };
                let whom = ready::holds_up(&plan.map, &next, &lost);
                if whom.is_empty() && !next.members().is_empty() {
                    self.ledger.tasks.remove(at);
                    return Some((task, next.with_other_keys()));
                }
                whom
            };
            self.say_that_it_waits(task, whom, turn);
            at += 1;
        }
        None
    }

    fn can_join(&self, node: NodeId, now: Time) -> bool {
        let known = self.seen.get(&node).is_some_and(|sighting| sighting.name.is_some());
        known && !self.is_silent(node, now)
    }

    /// The map after `task` and the nodes that it declares lost; `None` if it does not apply.
    fn leads_to(&self, task: &Task, map: &Map) -> Option<(Map, Vec<NodeId>)> {
        let next = match task {
            Task::Join(node, weight) => {
                let Sighting { life, disk, name, site, .. } = self.seen.get(node)?.clone();
                let founding = Member::founding(*node, name?, *weight, site);
                map.with(Member { life, disk, ..founding })
            }
            Task::Weight(node, weight) => {
                map.with(Member { weight: *weight, ..map.member(*node)?.clone() })
            }
            Task::Leave(node) => map.member(*node).map(|member| map.without(member.node))?,
            Task::Replace(node) => {
                let next = map.member(*node).map(|member| map.without(member.node))?;
                let one = alloc::vec![*node];
                if ready::holds_up(map, &next, &one).is_empty() {
                    return Some((next, one));
                }
                // Some keys may be owned only by lost nodes, so remove these together.
                let lost = self.lost();
                return Some((lost.iter().fold(map.clone(), |map, node| map.without(*node)), lost));
            }
            Task::Edit(edit) => map.edited(edit)?,
            Task::Repair => return None,
        };
        Some((next, Vec::new()))
    }
}
