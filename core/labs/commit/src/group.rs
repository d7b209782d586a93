//! Runs a shard, coordinator or oracle as a Raft group. The leader hosts the `BankNode`, with the
//! Raft log as its WAL.
//!
//! Effects that follow a record are deferred until it commits. A fence becomes an empty entry, so a
//! deposed leader cannot answer from stale state, for example with a presumed abort. To the commit
//! protocols, failover looks like a restart with the term as incarnation, so all of them run
//! unchanged.

use super::books::{Books, Kept, Line};
use super::machine::{Process, Write};
use super::message::{Message, Note, Takeover, Timer, Txn, What};
use super::node::{Node, Out};
use super::routes::Routes;
use super::setting::Setting;
use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_base::hash::Fold;
use shardlab_base::machine::{Effect, Input, Turn};
use shardlab_raft::{self as raft, App, Index, Membership, Payload, Replica, Role, Term};

const LOG_BYTES: u64 = 4 << 10;
const EARLY_MAX: usize = 256;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Records;

impl Payload for Records {
    type Command = Line;
    type State = Books;

    fn command_bytes(line: &Line) -> u64 {
        line.1.bytes()
    }

    fn state_bytes(books: &Books) -> u64 {
        books.bytes()
    }

    fn state_digest(books: &Books) -> u64 {
        Fold::of(&(books.lines, books.sum))
    }
}

impl App for Records {
    type Output = ();
    type Rules = ();

    fn fresh() -> Books {
        Books::default()
    }

    fn apply(books: &mut Books, _: Index, line: &Line, (): &()) {
        books.read(line);
    }
}

type LogTurn<'a> = Turn<'a, raft::Node<Records>>;

#[derive(Clone, Debug)]
pub struct Member {
    setting: Rc<Setting>,
    pub(super) replica: Replica<Records>,
    /// The term and the hosted node, while this replica leads.
    pub(super) leads: Option<(Term, Node)>,
    /// Each effect waits for the given log index to commit.
    held: VecDeque<(Index, Effect<Process>)>,
    /// Messages received while no leader is ready.
    early: Vec<Input<Process>>,
    routes: Routes,
}

/// Calls `run` with a Raft context and forwards its effects.
fn with_log<T>(turn: Out<'_, '_>, run: impl FnOnce(&mut LogTurn<'_>) -> T) -> T {
    let mut effects = Vec::new();
    let mut inner = Turn::new(turn.id, turn.now, turn.rng, &mut effects);
    (inner.wall, inner.landed) = (turn.wall, turn.landed);
    let result = run(&mut inner);
    pass_on(effects, turn);
    result
}

fn pass_on(effects: Vec<Effect<raft::Node<Records>>>, turn: Out<'_, '_>) {
    for effect in effects {
        match effect {
            Effect::Send { to, message } => turn.send(to, Message::Raft(Rc::new(message))),
            Effect::Arm { timer, after } => turn.arm(Timer::Raft(timer), after),
            Effect::Disarm(timer) => turn.disarm(Timer::Raft(timer)),
            Effect::Save(write) => turn.save(Write::Raft(Box::new(write))),
            Effect::Fence => turn.fence(),
            Effect::Halt => turn.halt(),
            Effect::Note(_) | Effect::Reply { .. } | Effect::Fetch { .. } => {}
        }
    }
}

impl Member {
    pub(super) fn boot(
        setting: &Rc<Setting>,
        opening: &Books,
        disk: &raft::Durable<Records>,
        turn: Out<'_, '_>,
    ) -> Self {
        let members = Membership::of(setting.replicas(turn.id).unwrap_or_default().to_vec());
        let config = Rc::new(raft::Config { members: Rc::new(members), ..Default::default() });
        let is_first = setting.group(turn.id) == turn.id && turn.now == Time::ZERO;
        let log = with_log(turn, |turn| {
            let mut log = raft::Node::start(&config, disk, turn);
            if is_first {
                log.campaign(turn);
            }
            log
        });
        Self {
            setting: setting.clone(),
            replica: Replica::new(log, opening.clone(), ()),
            leads: None,
            held: VecDeque::new(),
            early: Vec::new(),
            routes: Routes::new(setting),
        }
    }

    pub(super) fn step(&mut self, input: Input<Process>, turn: Out<'_, '_>) {
        // Batch Raft's writes at the end of the step, so that other effects do not wait for the
        // local disk.
        let log = self.replica.node_mut();
        log.hold();
        match input {
            Input::Message { from, message: Message::Raft(message) } => {
                with_log(turn, |turn| log.receive(from, &message, turn));
            }
            Input::Timer(Timer::Raft(timer)) => with_log(turn, |turn| log.ring(timer, turn)),
            Input::WriteFailed(_) => return turn.halt(),
            Input::Message { from, message } => {
                let from = self.routes.heard(from);
                self.early.truncate(EARLY_MAX);
                self.early.push(Input::Message { from, message });
            }
            Input::Timer(_) | Input::Request { .. } => self.run(Some(input), turn),
        }
        self.follow_log(turn);
        let is_follower = self.replica.node().leader().is_some_and(|leader| leader != turn.id);
        if self.leads.is_some() || is_follower {
            for input in core::mem::take(&mut self.early) {
                self.run(Some(input), turn);
            }
        }
        with_log(turn, |turn| {
            self.replica.compact_beyond(LOG_BYTES, turn);
            self.replica.node_mut().release(turn);
        });
    }

    /// Applies committed entries, handles leadership changes and releases deferred effects.
    fn follow_log(&mut self, turn: Out<'_, '_>) {
        self.replica.restore();
        while self.replica.apply().is_some() {}
        let (log, applied) = (self.replica.node(), self.replica.applied());
        let term = (log.role() == Role::Leader).then(|| log.term());
        if self.leads.as_ref().map(|leads| leads.0) != term {
            self.leads = None;
            self.held.clear();
            // Once its own first entry is applied, a leader has applied all entries of earlier
            // terms.
            if let Some(term) = term.filter(|_| applied == log.log().last().index) {
                self.take_over(term, turn);
            }
        }
        while let Some((_, effect)) = self.held.pop_front_if(|held| held.0 <= applied) {
            self.routes.pass_on(effect, turn);
        }
    }

    fn take_over(&mut self, term: Term, turn: Out<'_, '_>) {
        let (group, life) = (self.setting.group(turn.id), Time(term.0.saturating_sub(1).into()));
        let books = self.replica.state();
        let promises = books.promises.keys().copied().collect();
        let takeover = Takeover { group, term: term.0, promises };
        turn.note(Note::free(Txn::NONE, What::Leads(Rc::new(takeover))));
        if (turn.id, life) != (group, Time::ZERO) {
            let others = self.setting.groups.iter().filter(|it| !it.contains(&group)).flatten();
            for node in others.chain([&self.setting.clients]) {
                turn.send(*node, Message::Leader(life));
            }
        }
        self.leads = Some((term, Node::new(&self.setting, books, life)));
        self.run(None, turn);
    }

    /// Steps the hosted node (`None` runs recovery) and proposes its writes.
    fn run(&mut self, input: Option<Input<Process>>, turn: Out<'_, '_>) {
        let Some((_, node)) = &mut self.leads else { return };
        let (group, mut effects) = (self.setting.group(turn.id), Vec::new());
        let mut inner = Turn::new(group, turn.now, turn.rng, &mut effects);
        inner.wall = turn.wall;
        match input {
            Some(input) => node.step(input, &mut inner),
            None => node.recover(&mut inner),
        }
        let (mut lines, mut later) = (Vec::new(), Vec::new());
        for effect in effects {
            match effect {
                Effect::Save(Write::Line(line)) => lines.push(line),
                Effect::Fence if lines.is_empty() => {
                    lines.push(Line(u64::MAX, Kept::All(Rc::default())));
                }
                _ if lines.is_empty() => self.routes.pass_on(effect, turn),
                Effect::Fence => {}
                _ => later.push(effect),
            }
        }
        if lines.is_empty() {
            return;
        }
        match with_log(turn, |turn| self.replica.node_mut().propose(lines, turn)) {
            Ok(last) => self.held.extend(later.into_iter().map(|effect| (last.index, effect))),
            // Memory is now ahead of the log, as after a failed write.
            Err(_) => turn.halt(),
        }
    }
}
