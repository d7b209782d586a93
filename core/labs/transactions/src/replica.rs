//! One of several machines that hold the same database.
//!
//! Whoever leads them has the database open, and works as a database on one machine does. Only where that writes to its disk,
//! this one appends to the log, and what was to be told after the write is told once a majority has the entry.
//!
//! ```text
//! engine ─▶ save, fence, tell ─▶ entry ─▶ a majority has it ─▶ told
//! ```
//!
//! Who does not lead any more forgets what was open, as if the power had gone. The next leader opens the database with what the
//! log has led to. What it finds there of the last one's commits was perhaps never told: it tells it, so that nobody is left
//! in doubt for longer than an election takes.
//!
//! **Invariant:** nothing is told that rests on an entry which might still be lost, not even a read.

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

/// What a replica is told at first.
#[derive(Clone, Debug)]
pub struct Config {
    /// How its Raft node is set up.
    pub raft: Rc<raft::Config>,
    /// How the database is set up.
    pub setting: Rc<Setting>,
}

/// A log that has grown to so many bytes becomes a snapshot.
const LOG_BYTES: u64 = 256 << 10;

/// One of the machines.
#[derive(Clone, Debug)]
pub struct Replica {
    setting: Rc<Setting>,
    log: raft::Replica<Rows>,
    open: Option<Open>,
    /// The term of the last entry that was applied.
    latest: Term,
}

/// The database, while its machine leads.
#[derive(Clone, Debug)]
struct Open {
    term: Term,
    database: Database,
    /// The last entry that it has appended.
    last: Index,
    /// What is told once an entry is committed.
    held: VecDeque<(Index, Effect<Process>)>,
    /// The step of each session that came last, and whether it was answered.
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
    /// Starts from what survived.
    pub(super) fn boot(config: &Config, held: &Held, turn: Out<'_, '_>) -> Self {
        let node = turn.within(|inner| raft::Node::start(&config.raft, &held.log, inner));
        let log = raft::Replica::new(node, Rc::<Table>::default(), ());
        let mut replica =
            Self { setting: config.setting.clone(), log, open: None, latest: Term(0) };
        replica.settle(turn);
        replica
    }

    /// Its Raft node.
    #[must_use]
    pub fn raft(&self) -> &raft::Node<Rows> {
        self.log.node()
    }

    /// What its log has led to.
    #[must_use]
    pub fn table(&self) -> &Table {
        self.log.state()
    }

    /// How many entries of its log are in there.
    #[must_use]
    pub fn applied(&self) -> u64 {
        self.log.applied().0
    }

    /// The database, while it is open here.
    #[must_use]
    pub fn database(&self) -> Option<&Database> {
        self.open.as_ref().map(|open| &open.database)
    }

    /// Takes one input.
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
            // What the disk holds is unknown now; a start finds it out.
            Input::WriteFailed(_) => return turn.halt(),
            Input::Message { .. } | Input::Timer(_) | Input::Request { .. } => {}
        }
        self.settle(turn);
    }

    /// Whom to ask instead, if that is known.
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

    /// A session does its next step.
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
            // It waits for somebody, or for the log.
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

    /// Lets the database do something: what it wants on its disk goes into the log, and what it tells after that waits.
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
                    // What the engine holds for committed will not be: it is opened anew.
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

    /// Takes what is committed, tells what has waited for it, and opens or closes the database.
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

    /// Opens the database: all that was ever committed is in the table.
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
    /// What an effect tells of a session that has committed, and the number of that step.
    fn committed(&self, effect: &Effect<Process>) -> Option<(Rc<Outcome>, u32)> {
        let Effect::Note(Noted::Own(Note::Did(outcome))) = effect else { return None };
        let (_, number, _) = self.steps.get(&outcome.session)?;
        (outcome.came == Came::Ended(true)).then(|| (outcome.clone(), *number))
    }

    /// Does what a database wants to be done. An answer that was given is given again to who did not get it.
    fn say(&mut self, effect: Effect<Process>, turn: Out<'_, '_>) {
        if let Effect::Send { message: Message::Answered(session, number), .. } = &effect
            && let Some((_, last, is_answered)) = self.steps.get_mut(session)
        {
            *is_answered = last == number;
        }
        say(effect, turn);
    }

    /// The answer to a session whose step is through.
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

/// Does what a database wants to be done. It sends and notes, and nothing else.
pub(super) fn say(effect: Effect<Process>, turn: Out<'_, '_>) {
    match effect {
        Effect::Send { to, message } => turn.send(to, message),
        Effect::Note(note) => turn.note(note),
        _ => {}
    }
}
