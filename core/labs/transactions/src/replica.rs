//! A Raft replica of the database.
//!
//! Only the leader runs the engine. Its disk writes become log entries, and the effects that follow
//! a write are deferred until the entry commits.
//!
//! A deposed leader drops its open transactions, as in a crash. The next leader opens the database
//! from the applied state and reports the commits that it finds in the log, so an outcome stays in
//! doubt no longer than an election takes.
//!
//! **Invariant:** no response, not even to a read, depends on an uncommitted log entry.

use super::database::Database;
use super::log::{Commit, Rows, Table};
use super::machine::{Held, Kept, Process, Setting, Write};
use super::message::{Asked, Came, Heard, Message, Met, Note, Outcome, Said, Timer, Typed};
use super::step::Deed;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::rc::Rc;
use alloc::sync::Arc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::machine::Embeds;
use shardlab_base::machine::{Effect, Input, Turn};
use shardlab_raft::{self as raft, EntryId, Index, Role, Term};
use shardlab_runtime::client::Noted;

#[derive(Clone, Debug)]
pub struct Config {
    pub raft: Rc<raft::Config>,
    pub setting: Rc<Setting>,
}

const LOG_BYTES: u64 = 256 << 10;

#[derive(Clone, Debug)]
pub struct Replica {
    setting: Rc<Setting>,
    log: raft::Replica<Rows>,
    open: Option<Open>,
    latest: Term,
}

#[derive(Clone, Debug)]
struct Open {
    term: Term,
    database: Database,
    last: Index,
    /// Effects to emit once the given index commits.
    held: VecDeque<(Index, Effect<Process>)>,
    /// Each session's latest step: sender, sequence number and whether it was acknowledged.
    steps: BTreeMap<Arc<str>, (NodeId, u32, bool)>,
}

type Out<'t, 'a> = &'t mut Turn<'a, Process>;

impl From<raft::Message<Rows>> for Message {
    fn from(message: raft::Message<Rows>) -> Self {
        Self::Raft(Rc::new(message))
    }
}

impl From<raft::Timer> for Timer {
    fn from(timer: raft::Timer) -> Self {
        Self::Raft(timer)
    }
}

impl From<raft::Write<Rows>> for Write {
    fn from(write: raft::Write<Rows>) -> Self {
        Self::Log(write)
    }
}

impl Embeds<raft::Node<Rows>> for crate::Process {
    fn lift_note(note: raft::Note<Rows>) -> Noted<Note> {
        Noted::Own(Note::Raft(note))
    }

    /// The embedded Raft node receives no requests, so its replies carry nothing.
    fn lift_reply(_: raft::machine::Reply) -> Self::Reply {
        Self::Reply::Noted
    }
}

impl Replica {
    pub(super) fn boot(config: &Config, held: &Held, turn: Out<'_, '_>) -> Self {
        let node = turn.within(|inner| raft::Node::start(&config.raft, &held.log, inner));
        let log = raft::Replica::new(node, Rc::<Table>::default(), ());
        let mut replica =
            Self { setting: config.setting.clone(), log, open: None, latest: Term(0) };
        replica.settle(turn);
        replica
    }

    #[must_use]
    pub fn raft(&self) -> &raft::Node<Rows> {
        self.log.node()
    }

    #[must_use]
    pub fn table(&self) -> &Table {
        self.log.state()
    }

    /// Index of the last applied log entry.
    #[must_use]
    pub fn applied(&self) -> u64 {
        self.log.applied().0
    }

    /// `None` unless this node is the serving leader.
    #[must_use]
    pub fn database(&self) -> Option<&Database> {
        self.open.as_ref().map(|open| &open.database)
    }

    pub(super) fn step(&mut self, input: Input<Process>, turn: Out<'_, '_>) {
        self.log.node_mut().hold();
        match input {
            Input::Message { from, message: Message::Raft(message) } => {
                turn.within(|inner| self.log.node_mut().receive(from, &message, inner));
            }
            Input::Message { from, message: Message::Ask(asked) } => self.ask(from, &asked, turn),
            Input::Message { from, message: Message::Type(typed) } => {
                self.take_step(from, &typed, turn);
            }
            Input::Timer(Timer::Raft(timer)) => {
                turn.within(|inner| self.log.node_mut().ring(timer, inner));
            }
            // The disk state is now unknown; only recovery can determine it.
            Input::WriteFailed(_) => return turn.halt(),
            Input::Message { .. } | Input::Timer(_) | Input::Request { .. } => {}
        }
        self.settle(turn);
    }

    fn leader(&self, own: NodeId) -> Option<NodeId> {
        self.raft().leader().filter(|leader| *leader != own)
    }

    fn ask(&mut self, from: NodeId, asked: &Asked, turn: Out<'_, '_>) {
        if self.open.is_none() {
            let Asked { client, turn: tried, step, .. } = *asked;
            let said = Said::Elsewhere(self.leader(turn.id));
            return turn
                .send(from, Heard { client, turn: tried, step, said, why: Met::default() }.into());
        }
        self.work(turn, |database, turn| database.serve(from, asked, turn));
    }

    fn take_step(&mut self, from: NodeId, typed: &Typed, turn: Out<'_, '_>) {
        let Typed { session, number, step } = typed;
        let known = self.log.state().steps.get(session).is_some_and(|last| last >= number);
        let leader = self.leader(turn.id);
        let Some(open) = &mut self.open else {
            return turn.send(from, Message::Elsewhere(leader));
        };
        let came = open.steps.get(session).filter(|(_, last, _)| last >= number);
        if known || came.is_some_and(|(_, _, is_answered)| *is_answered) {
            return turn.send(from, Message::Answered(session.clone(), *number));
        }
        if came.is_some() {
            // The step is waiting for a lock or for replication.
            turn.send(from, Message::Elsewhere(Some(turn.id)));
        } else {
            open.steps.insert(session.clone(), (from, *number, false));
            let deed = Deed { session: session.clone(), step: step.clone() };
            self.work(turn, |database, turn| {
                if *number == 1 {
                    database.greet(session);
                }
                database.ask(&deed, turn);
            });
        }
    }

    /// Runs the database, proposing its writes to Raft and deferring the effects that follow them.
    fn work(&mut self, turn: Out<'_, '_>, run: impl FnOnce(&mut Database, Out<'_, '_>)) {
        let Some(mut open) = self.open.take() else { return };
        let mut effects = Vec::new();
        let mut inner = Turn::new(turn.id, turn.now, &mut *turn.rng, &mut effects);
        inner.wall = turn.wall;
        run(&mut open.database, &mut inner);
        let mut waits = false;
        let mut rest: VecDeque<Effect<Process>> = effects.into();
        while let Some(effect) = rest.pop_front() {
            match effect {
                Effect::Save(Write::Rows(Kept(rows))) => {
                    let told = rest.iter().find_map(|effect| open.committed(effect));
                    let commit = Rc::new(Commit { rows, told });
                    let proposed = turn
                        .within(|inner| self.log.node_mut().propose(Vec::from([commit]), inner));
                    // The engine has a commit that the log rejected. Drop the engine so that it is
                    // reopened.
                    let Ok(EntryId { index, .. }) = proposed else { return };
                    (open.last, waits) = (index, true);
                }
                Effect::Fence => waits = open.last > self.log.applied(),
                effect => {
                    let answer = open.answer(&effect);
                    for effect in core::iter::once(effect).chain(answer) {
                        match waits {
                            true => open.held.push_back((open.last, effect)),
                            false => open.say(effect, turn),
                        }
                    }
                }
            }
        }
        self.open = Some(open);
    }

    /// Applies committed entries, emits deferred effects, and opens or closes the database on a
    /// leader change.
    fn settle(&mut self, turn: Out<'_, '_>) {
        self.log.restore();
        while let Some((mark, commit)) = self.log.apply() {
            let leads = self.raft().role() == Role::Leader;
            self.latest = mark.term;
            if let Some(commit) = commit.filter(|_| leads && self.open.is_none()) {
                turn.note(Note::Found(mark.index, commit));
            }
        }
        let (term, applied) = (self.raft().term(), self.log.applied());
        let leads = self.raft().role() == Role::Leader;
        self.open.take_if(|open| !leads || open.term != term);
        if let Some(open) = &mut self.open {
            while let Some((_, effect)) = open.held.pop_front_if(|(index, _)| *index <= applied) {
                open.say(effect, turn);
            }
        } else if leads && self.latest == term {
            self.begin(turn);
        }
        turn.within(|inner| self.log.compact_beyond(LOG_BYTES, inner));
        turn.within(|inner| self.log.node_mut().release(inner));
    }

    /// Requires an applied entry of the current term, so that the table contains every earlier
    /// commit.
    fn begin(&mut self, turn: Out<'_, '_>) {
        let Table { rows, ran, .. } = &**self.log.state();
        let held = Held { rows: rows.clone(), ran: *ran, ..Held::default() };
        let mut effects = Vec::new();
        let mut inner = Turn::new(turn.id, turn.now, &mut *turn.rng, &mut effects);
        inner.wall = turn.wall;
        let database = Database::boot(&self.setting, &held, &mut inner);
        let (term, last) = (self.raft().term(), self.log.applied());
        let (held, steps) = (VecDeque::new(), BTreeMap::new());
        self.open = Some(Open { term, database, last, held, steps });
        self.work(turn, |_, inner| {
            for effect in effects {
                match effect {
                    Effect::Save(write) => inner.save(write),
                    effect => say(effect, inner),
                }
            }
        });
    }
}

impl Open {
    /// The outcome and step sequence number, if the effect reports a session's commit.
    fn committed(&self, effect: &Effect<Process>) -> Option<(Rc<Outcome>, u32)> {
        let Effect::Note(Noted::Own(Note::Did(outcome))) = effect else { return None };
        let (_, number, _) = self.steps.get(&outcome.session)?;
        (outcome.came == Came::Ended(true)).then(|| (outcome.clone(), *number))
    }

    /// Emits an effect, and remembers acknowledgements so that they can be repeated.
    fn say(&mut self, effect: Effect<Process>, turn: Out<'_, '_>) {
        if let Effect::Send { message: Message::Answered(session, number), .. } = &effect
            && let Some((_, last, is_answered)) = self.steps.get_mut(session)
        {
            *is_answered = last == number;
        }
        say(effect, turn);
    }

    /// The acknowledgement to send if the effect reports a completed step.
    fn answer(&self, effect: &Effect<Process>) -> Option<Effect<Process>> {
        let Effect::Note(Noted::Own(Note::Did(outcome))) = effect else { return None };
        if matches!(outcome.came, Came::Waits(_)) {
            return None;
        }
        let (to, number, _) = self.steps.get(&outcome.session)?;
        let message = Message::Answered(outcome.session.clone(), *number);
        Some(Effect::Send { to: *to, message })
    }
}

/// Forwards messages and trace events, the only effects left once writes are handled.
pub(super) fn say(effect: Effect<Process>, turn: Out<'_, '_>) {
    match effect {
        Effect::Send { to, message } => turn.send(to, message),
        Effect::Note(note) => turn.note(note),
        _ => {}
    }
}
