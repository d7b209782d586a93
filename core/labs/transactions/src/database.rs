//! A database node: maps scripted sessions and named rows onto the isolation engine. Workload
//! requests are handled in `serve`.

use super::level::Book;
use super::load::INSERTS_MAX;
use super::machine::{Held, Kept, Process, Setting, Write};
use super::message::{Back, Came, Note, Outcome, Row, Story, Trouble, Written};
use super::serve::Served;
use super::spec::{NAMED_MAX, ROWS_MAX};
use super::step::{Deed, Rows, Snapshot, Step};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::rc::Rc;
use alloc::sync::Arc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::machine::Turn;
use shardlab_isolation::Statement;
use shardlab_isolation::{
    self as isolation, Answer, Engine, Failure, Filter, Key, KeySet, Label, Level, Point,
};
use shardlab_isolation::{ReadOnly, Timestamp, Touch, TransactionId};

#[derive(Clone, Debug)]
struct Session {
    name: Arc<str>,
    transaction: Option<TransactionId>,
    last: Option<TransactionId>,
    /// The first transaction since the last commit. Retries inherit its age.
    first_try: Option<TransactionId>,
    waits: Option<Step>,
    /// Steps submitted while blocked.
    line: VecDeque<Step>,
    /// The database restarted since the session connected.
    gone: bool,
}

#[derive(Clone, Debug)]
pub struct Database {
    book: Book,
    pub(super) level: Level,
    pub(super) engine: Engine,
    /// Indexed by key.
    names: Vec<Arc<str>>,
    /// Indexed by savepoint label.
    points: Vec<Arc<str>>,
    sessions: Vec<Session>,
    /// The session of each transaction.
    owners: BTreeMap<TransactionId, Arc<str>>,
    /// Workload clients by node and client ID.
    pub(super) served: BTreeMap<(NodeId, u32), Served>,
    /// The workload client of each transaction that the engine still tracks.
    pub(super) askers: BTreeMap<TransactionId, u32>,
    /// Accesses since the last reported workload commit. `None` without a workload.
    pub(super) story: Option<Story>,
    /// Planted bug: acknowledge commits before they are durable.
    pub(super) early: bool,
    /// Write a commit record even for read-only transactions.
    pub(super) confirms: bool,
    /// Unknown sessions may have been connected before the restart.
    ran: bool,
    hybrid: bool,
}

pub(super) type Out<'t, 'a> = &'t mut Turn<'a, Process>;

impl Database {
    pub(super) fn boot(setting: &Setting, held: &Held, turn: Out<'_, '_>) -> Self {
        let kept = held.rows.iter().map(|(name, value)| (name.clone(), *value));
        let rows: Vec<(Arc<str>, i64)> =
            if held.ran { kept.collect() } else { setting.rows.iter().cloned().collect() };
        let mut engine = Engine::new((0..).zip(&rows).map(|(key, (_, value))| (key, *value)));
        engine.keep_statements();
        engine.make(setting.bugs);
        engine.handle(setting.deadlocks);
        if setting.hybrid && held.ran {
            // Only the newest versions were persisted, so earlier snapshots are unavailable.
            engine.observe(Timestamp::at_wall(turn.wall.0));
            engine.collect();
        }
        if !held.ran {
            let rows = rows.iter().map(|(name, value)| (name.clone(), Some(*value)));
            turn.save(Write::Rows(Kept(rows.collect())));
        }
        let names: Vec<Arc<str>> = rows.into_iter().map(|(name, _)| name).collect();
        let Setting { book, level, early, confirms, .. } = *setting;
        let (sessions, owners, served) = (Vec::new(), BTreeMap::new(), BTreeMap::new());
        let (ran, story) = (held.ran, setting.is_busy.then(Story::default));
        let points = Vec::new();
        let database = Self {
            book,
            level,
            engine,
            names,
            points,
            sessions,
            owners,
            served,
            askers: BTreeMap::new(),
            story,
            early,
            confirms,
            ran,
            hybrid: setting.hybrid,
        };
        let versions = database.engine.versions().into_iter();
        let written = versions.map(|(key, version, value)| Written {
            row: database.name(key),
            version,
            value: Some(value),
        });
        turn.note(Note::Opened(written.collect()));
        database
    }

    /// The committed rows.
    pub fn rows(&self) -> impl Iterator<Item = (&Arc<str>, i64)> {
        let rows = self.engine.rows().into_iter();
        rows.filter_map(|(key, value)| Some((self.names.get(usize::try_from(key).ok()?)?, value)))
    }

    /// Each session's name, whether it is in a transaction, and its blocked step.
    pub fn sessions(&self) -> impl Iterator<Item = (&Arc<str>, bool, Option<&Step>)> {
        self.sessions.iter().map(|it| (&it.name, it.transaction.is_some(), it.waits.as_ref()))
    }

    pub(super) fn name(&self, key: Key) -> Arc<str> {
        let name = usize::try_from(key).ok().and_then(|at| self.names.get(at));
        name.cloned().unwrap_or_default()
    }

    /// The key of a row name, allocated if new. `None` at the row limit.
    pub(super) fn key(&mut self, name: &Arc<str>) -> Option<Key> {
        if let Some(at) = self.names.iter().position(|known| known == name) {
            return Some(at as Key);
        }
        let room = ROWS_MAX + if self.story.is_some() { INSERTS_MAX } else { 0 };
        (self.names.len() < room).then(|| {
            self.names.push(name.clone());
            self.names.len() as Key - 1
        })
    }

    fn filter(&mut self, rows: &Rows) -> Option<Filter> {
        Some(match rows {
            Rows::All => Filter::All,
            Rows::Value(value) => Filter::Value(*value),
            Rows::Multiple(of) => Filter::Multiple(*of),
            Rows::Named(names) => match names.as_slice() {
                [name] => Filter::Key(self.key(name)?),
                names => {
                    let mut keys = KeySet::default();
                    for name in names {
                        // A `KeySet` holds only the first `MAX_NAMED_ROWS` keys.
                        let key = self.key(name).filter(|key| *key < NAMED_MAX as Key)?;
                        keys = keys.and(key);
                    }
                    Filter::Keys(keys)
                }
            },
        })
    }

    /// Translates a step for the engine. `None` for transaction control or at the row limit.
    fn statement(&mut self, step: &Step) -> Option<Statement> {
        Some(match step {
            Step::Read(rows, None) => Statement::Read(self.filter(rows)?),
            Step::Read(rows, Some(busy)) => Statement::Lock(self.filter(rows)?, *busy),
            Step::Write(rows, change) => Statement::Update(self.filter(rows)?, *change),
            Step::Insert(name, value) => Statement::Insert(self.key(name)?, *value),
            Step::Remove(rows) => Statement::Delete(self.filter(rows)?),
            Step::Begin(_)
            | Step::ReadOnly(..)
            | Step::Commit
            | Step::Abort
            | Step::Savepoint(_)
            | Step::RollbackTo(_)
            | Step::Release(_) => return None,
        })
    }

    fn point(&mut self, step: &Step) -> Option<Point> {
        let (name, point): (_, fn(Label) -> Point) = match step {
            Step::Savepoint(name) => (name, Point::Set),
            Step::RollbackTo(name) => (name, Point::Back),
            Step::Release(name) => (name, Point::Release),
            _ => return None,
        };
        let known = self.points.iter().position(|known| known == name);
        let at = known.unwrap_or_else(|| {
            self.points.push(name.clone());
            self.points.len() - 1
        });
        Some(point(at as Label))
    }

    fn session(&mut self, name: &Arc<str>) -> usize {
        if let Some(at) = self.sessions.iter().position(|session| session.name == *name) {
            return at;
        }
        let (name, gone) = (name.clone(), self.ran);
        let (transaction, last, waits, line) = (None, None, None, VecDeque::new());
        self.sessions.push(Session { name, transaction, last, first_try: None, waits, line, gone });
        self.sessions.len() - 1
    }

    pub(super) fn of(&self, id: TransactionId) -> Arc<str> {
        self.owners.get(&id).cloned().unwrap_or_else(|| "a client".into())
    }

    fn begin(&mut self, at: usize, level: Level) -> TransactionId {
        let id = match self.sessions[at].last {
            Some(last) => self.engine.begin_after(last, level),
            None => self.engine.begin(level),
        };
        self.adopt(at, id)
    }

    fn begin_read_only(
        &mut self,
        at: usize,
        level: Level,
        snapshot: Snapshot,
    ) -> Result<Level, Trouble> {
        let how = match (snapshot, self.hybrid) {
            (Snapshot::Now, _) => ReadOnly::Now,
            (Snapshot::Deferrable, _) => ReadOnly::Deferrable,
            (Snapshot::AtCommit(count), false) => ReadOnly::AsOf(Timestamp::after_commits(count)),
            (Snapshot::AtTime(time), true) => ReadOnly::AsOf(Timestamp::at_wall(time)),
            (Snapshot::AtCommit(_) | Snapshot::AtTime(_), _) => return Err(Trouble::Timestamps),
        };
        let id = self.engine.begin_read_only(level, how).map_err(|_| Trouble::NoSnapshot)?;
        self.adopt(at, id);
        Ok(level)
    }

    pub(super) fn tick(&mut self, turn: Out<'_, '_>) {
        if self.hybrid {
            self.engine.observe(Timestamp::at_wall(turn.wall.0));
        }
    }

    /// Makes `id` the session's current transaction.
    fn adopt(&mut self, at: usize, id: TransactionId) -> TransactionId {
        self.engine.keep_age(id, *self.sessions[at].first_try.get_or_insert(id));
        self.owners.insert(id, self.sessions[at].name.clone());
        self.sessions[at].transaction = Some(id);
        id
    }

    /// Registers a session that is known to be new.
    pub(super) fn greet(&mut self, name: &Arc<str>) {
        let at = self.session(name);
        self.sessions[at].gone = false;
    }

    /// Queues a step, which runs as soon as its session is unblocked.
    pub(super) fn ask(&mut self, deed: &Deed, turn: Out<'_, '_>) {
        self.tick(turn);
        let at = self.session(&deed.session);
        self.sessions[at].line.push_back(deed.step.clone());
        self.go_on(turn);
    }

    /// Resumes unblocked statements and runs queued steps until none can proceed.
    pub(super) fn go_on(&mut self, turn: Out<'_, '_>) {
        loop {
            while let Some((id, came)) = self.engine.go_on() {
                let client = self.served.iter().find(|(_, it)| it.id == Some(id));
                if let Some((who, _)) = client {
                    self.answer(*who, id, came, turn);
                    continue;
                }
                let waited = |it: &Session| it.transaction == Some(id);
                let Some(at) = self.sessions.iter().position(waited) else { continue };
                if let Some(step) = self.sessions[at].waits.take() {
                    let came = self.came(came);
                    self.tell(at, (step, came, None), turn);
                }
            }
            let free = |it: &Session| it.waits.is_none() && !it.line.is_empty();
            let Some(at) = self.sessions.iter().position(free) else { return };
            if let Some(step) = self.sessions[at].line.pop_front() {
                self.perform(at, step, turn);
            }
        }
    }

    fn perform(&mut self, at: usize, step: Step, turn: Out<'_, '_>) {
        let session = &mut self.sessions[at];
        if core::mem::take(&mut session.gone)
            && !matches!(step, Step::Begin(_) | Step::ReadOnly(..))
        {
            return self.tell(at, (step, Came::Failed(Trouble::Gone), None), turn);
        }
        let open = session.transaction;
        let (came, begins) = match (&step, open) {
            (Step::Begin(_) | Step::ReadOnly(..), Some(_)) => (Came::Failed(Trouble::Begun), None),
            (Step::Commit | Step::Abort | Step::RollbackTo(_), None) => {
                (Came::Failed(Trouble::Nothing), None)
            }
            (Step::Begin(level), None) => {
                match level.map_or(Some(self.level), |word| self.book.level(word)) {
                    Some(level) => {
                        self.begin(at, level);
                        (Came::Begun, Some(level))
                    }
                    None => (Came::Failed(Trouble::Level), None),
                }
            }
            (Step::ReadOnly(level, snapshot), None) => {
                let level = level.map_or(Some(self.level), |word| self.book.level(word));
                match level
                    .ok_or(Trouble::Level)
                    .and_then(|it| self.begin_read_only(at, it, *snapshot))
                {
                    Ok(level) => (Came::Begun, Some(level)),
                    Err(why) => (Came::Failed(why), None),
                }
            }
            (Step::Commit, Some(id)) => {
                let came = self.engine.commit(id);
                (self.came(came), None)
            }
            (Step::Abort, Some(id)) => {
                self.engine.abort(id);
                (Came::Ended(false), None)
            }
            (_, open) => {
                let (id, begins) = match open {
                    Some(id) => (id, None),
                    None => (self.begin(at, self.level), Some(self.level)),
                };
                match (self.point(&step), self.statement(&step)) {
                    (Some(point), _) => {
                        let came = self.engine.mark(id, point);
                        (self.came(came), begins)
                    }
                    (None, Some(statement)) => {
                        let came = self.engine.execute(id, statement);
                        (self.came(came), begins)
                    }
                    (None, None) => (Came::Failed(Trouble::Full), begins),
                }
            }
        };
        self.tell(at, (step, came, begins), turn);
    }

    fn came(&self, step: isolation::Step) -> Came {
        match step {
            isolation::Step::Done(Answer::Rows(rows)) => {
                let row = |(key, value): (Key, i64)| Row { name: self.name(key), value };
                Came::Rows(rows.into_iter().map(row).collect())
            }
            isolation::Step::Done(Answer::Changed(count)) => Came::Changed(count),
            isolation::Step::Done(Answer::Ended(kept)) => Came::Ended(kept),
            isolation::Step::Done(Answer::Marked) => Came::Marked,
            isolation::Step::Waits(other) => Came::Waits(self.of(other)),
            isolation::Step::Failed(why) => Came::Failed(match why {
                Failure::Updated(by) => Trouble::Updated(self.of(by)),
                Failure::Dependencies => Trouble::Dependencies,
                Failure::Deadlock => Trouble::Deadlock,
                Failure::Wounded(by) => Trouble::Wounded(self.of(by)),
                Failure::Died(by) => Trouble::Died(self.of(by)),
                Failure::ReadOnly => Trouble::ReadOnly,
                Failure::NoSnapshot => Trouble::NoSnapshot,
                Failure::Exists => Trouble::Exists,
                Failure::Locked(by) => Trouble::Locked(self.of(by)),
                Failure::NoSavepoint => Trouble::NoSavepoint,
                Failure::Aborted | Failure::Busy => Trouble::Aborted,
            }),
        }
    }

    /// Emits a step's result once all commits so far are durable.
    fn tell(&mut self, at: usize, step: (Step, Came, Option<Level>), turn: Out<'_, '_>) {
        let (step, came, begins) = step;
        let (mut seen, mut wrote, mut back) = (None, Vec::new(), Vec::new());
        let accesses = self.engine.accesses();
        let own = match &mut self.story {
            Some(story) => {
                story.accesses.extend(accesses);
                Vec::new()
            }
            None => accesses,
        };
        for access in own {
            match access.what {
                Touch::Looked(_, versions) => {
                    let named =
                        versions.into_iter().map(|(key, version)| (self.name(key), version));
                    seen = Some(named.collect());
                }
                Touch::TookBack(key, version) => back.push((self.name(key), version)),
                Touch::Wrote(key, version, value) => {
                    wrote.push(Written { row: self.name(key), version, value });
                }
            }
        }
        let session = &mut self.sessions[at];
        let transaction = session.transaction;
        let open = transaction.is_some_and(|id| self.engine.is_open(id));
        let is_last = matches!(step, Step::Commit | Step::Abort);
        let ends = matches!(came, Came::Failed(_)) && transaction.is_some() && !open;
        if let (Some(story), Some(id), true) = (&mut self.story, transaction, is_last || ends) {
            story.ended.push((id, came == Came::Ended(true)));
        }
        if is_last {
            session.last = session.transaction.take();
            session.first_try.take_if(|_| came == Came::Ended(true));
        }
        if matches!(came, Came::Waits(_)) {
            session.waits = Some(step.clone());
        }
        let name = session.name.clone();
        let back = (!back.is_empty()).then(|| Back { session: name.clone(), versions: back });
        let back = back.map(|back| Note::TookBack(Rc::new(back)));
        let written = match (transaction, &came) {
            (Some(id), Came::Ended(true)) => self.engine.written(id),
            _ => Vec::new(),
        };
        let kept: Vec<_> =
            written.into_iter().map(|(key, value)| (self.name(key), value)).collect();
        if self.story.is_some() {
            // With a workload, individual versions are not reported, only the committed values.
            let left = |(name, value): &(Arc<str>, _)| (name.clone(), *value);
            let left = kept.iter().map(left);
            wrote.extend(left.map(|(row, value)| Written { row, version: 0, value }));
        }
        let saves = !kept.is_empty() || self.confirms && came == Came::Ended(true);
        let failed = transaction.filter(|_| matches!(came, Came::Failed(_)));
        let met = failed.and_then(|id| self.met(id)).unwrap_or_default();
        let transaction = transaction.map(|id| id.0);
        let outcome =
            Outcome { session: name, transaction, begins, step, came, ends, seen, wrote, met };
        let note = Note::Did(Rc::new(outcome));
        if self.early {
            turn.note(note.clone());
            back.iter().for_each(|note| turn.note(note.clone()));
        }
        if saves {
            turn.save(Write::Rows(Kept(kept)));
        }
        if !self.early {
            turn.fence();
            turn.note(note);
            back.into_iter().for_each(|note| turn.note(note));
        }
    }
}
