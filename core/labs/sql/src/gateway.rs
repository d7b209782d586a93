//! The SQL gateway: admits statements, drives their request rounds, and enforces timeouts.

use super::client::{ClientStatus, TRANSACTION_LOST, ends_block};
use super::machine::{Kept, Process, Setting};
use super::message::{Came, Message, Note, Outcome, Timer, Told};
use super::order::Deed;
use super::spec::Hedge;
use super::way::{Way, Wish};
use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::machine::Turn;
use shardlab_base::{NodeId, Span};
use shardlab_runtime::metric::Histogram;
use shardlab_sql::gateway::{Gateway as Engine, Job, Turn as Next};
use shardlab_sql::parse::parse;
use shardlab_sql::parse::statement::{Control, Statement};
use shardlab_sql::shard::Answer;
use shardlab_sql::{Dialect, Problem, Settings};

const SIDE_BY_SIDE: usize = 64;
const LINE_MAX: usize = 10_000;
/// Samples required before hedging on a latency percentile.
const KNOWN: u64 = 50;
/// Transaction IDs reserved per microsecond of the monotonic clock, which keeps running across restarts.
const TRANSACTION_IDS_PER_MICROSECOND: u64 = 1 << 14;

/// The gateway's durable state.
#[derive(Clone, Debug)]
pub struct Books {
    engine: Engine,
    /// Sequence number of the last write sent to the shards.
    changes: u64,
    /// Irrevocable statements, resumed after a restart.
    ways: Vec<Way>,
    /// Client names by session ID. Empty until the first transaction.
    people: Vec<Rc<str>>,
}

impl Books {
    /// Approximate size on disk.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let slots = self.ways.iter().flat_map(|way| &way.slots);
        let tables = self.engine.catalog().names().count() as u64;
        64 + 256 * tables + slots.map(|slot| slot.wanted.bytes()).sum::<u64>()
    }
}

#[derive(Clone, Debug)]
pub struct Gateway {
    setting: Rc<Setting>,
    engine: Engine,
    changes: u64,
    /// Starts at a random value on each boot, so responses from before a restart match no
    /// statement.
    next: u64,
    line: VecDeque<Wish>,
    ways: Vec<Way>,
    waits: Histogram,
    /// Client names by session ID.
    people: Vec<Rc<str>>,
    /// A transaction has begun, in this process or before a restart.
    has_begun: bool,
    /// Sequence number of the last ordered trace event. Restarts at 0 on boot.
    told: u64,
}

/// Whether a queued statement may start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Gate {
    Open,
    /// The statement waits, but other sessions may overtake it.
    Own,
    /// The statement and everything behind it wait.
    Shut,
}

type Out<'t, 'a> = &'t mut Turn<'a, Process>;

impl Gateway {
    pub(super) fn boot(setting: &Rc<Setting>, books: Option<&Books>, turn: Out<'_, '_>) -> Self {
        let (shards, watch) = (setting.shards(), setting.watch);
        let settings = Settings { shards, explains: true, watch, ..Settings::default() };
        let mut gateway = Self {
            setting: setting.clone(),
            engine: books.map_or_else(|| Engine::new(settings), |books| books.engine.clone()),
            changes: books.map_or(0, |books| books.changes),
            next: turn.rng.bits(),
            line: VecDeque::new(),
            ways: Vec::new(),
            waits: Histogram::default(),
            people: books.map_or_else(Vec::new, |books| books.people.clone()),
            has_begun: books.is_some_and(|books| !books.people.is_empty()),
            told: 0,
        };
        gateway.engine.reset_options();
        let ways = books.map_or(&[][..], |books| &books.ways);
        // Shards may hold writes under transaction IDs that never reached this disk. Reusing one would commit those writes.
        gateway.engine.transactions.crash(turn.now.0 * TRANSACTION_IDS_PER_MICROSECOND);
        if gateway.has_begun {
            let committed = ways.iter().filter(|way| way.wish.within.is_some());
            turn.note(Note::Back(committed.map(|way| way.wish.person.clone()).collect()));
        }
        for way in ways {
            let mut way = way.clone();
            way.resume(turn.now);
            gateway.send(&way, turn);
            gateway.ways.push(way);
        }
        gateway
    }

    #[must_use]
    pub fn engine(&self) -> &Engine {
        &self.engine
    }

    /// Numbers of in-flight and queued statements.
    #[must_use]
    pub fn busy(&self) -> (usize, usize) {
        (self.ways.len(), self.line.len())
    }

    fn session(&mut self, person: &Rc<str>) -> u32 {
        let at = self.people.iter().position(|known| known == person).unwrap_or_else(|| {
            self.people.push(person.clone());
            self.people.len() - 1
        });
        at as u32
    }

    /// The client's session ID if that session is idle, otherwise an unused ID.
    pub(super) fn free_session(&self, person: &str) -> u32 {
        let wishes = || self.line.iter().chain(self.ways.iter().map(|way| &way.wish));
        let own = self.people.iter().position(|known| **known == *person).map(|at| at as u32);
        own.filter(|own| wishes().all(|it| it.session != *own)).unwrap_or(self.people.len() as u32)
    }

    /// Clients that are in a transaction or waiting for one, each with its blockers.
    #[must_use]
    pub fn sessions(&self) -> Vec<(Rc<str>, Vec<Rc<str>>)> {
        let mut all = Vec::new();
        for (session, person) in (0..).zip(&self.people) {
            let waiting = self.ways.iter().find(|way| way.waits && way.wish.session == session);
            if waiting.is_some() || self.engine.transactions.is_open(session) {
                all.push((person.clone(), waiting.map_or_else(Vec::new, |way| self.blocking(way))));
            }
        }
        all
    }

    fn blocking(&self, way: &Way) -> Vec<Rc<str>> {
        let whom = self.engine.transactions.blocking(way.job.transaction());
        whom.into_iter().filter_map(|it| self.people.get(it as usize).cloned()).collect()
    }

    /// Queues a client's statements as one sequential batch.
    pub(super) fn run(&mut self, deed: &Deed, mut status: ClientStatus, turn: Out<'_, '_>) {
        let session = self.session(&deed.person);
        let batch = self.next;
        let statements = parse(&deed.text, Dialect::Postgres).unwrap_or_default();
        for (statement, span) in statements {
            let (in_block, is_cancelled) = (status.in_block, self.line.len() >= LINE_MAX);
            if is_cancelled && !in_block {
                break;
            }
            status.advance(&statement);
            let text = deed.text.get(span.from as usize..span.to as usize).unwrap_or_default();
            // Reparse so that error spans are relative to the statement.
            let own = parse(text, Dialect::Postgres).ok().and_then(|mut own| own.pop());
            let statement = Rc::new(own.map_or(statement, |(own, _)| own));
            let (number, person, since) = (self.next, deed.person.clone(), turn.now);
            self.next = self.next.wrapping_add(1);
            // Later statements start their timeout when their predecessor finishes.
            if number == batch && !is_cancelled {
                turn.arm(Timer::Timeout(number), self.setting.timeout);
            }
            self.line.push_back(Wish {
                number,
                batch,
                person,
                text: text.into(),
                statement,
                since,
                session,
                within: None,
                in_block,
                is_cancelled,
            });
            if is_cancelled {
                break;
            }
        }
        self.flow(turn);
    }

    /// Runs everything runnable. Lock waiters take priority over new statements.
    fn flow(&mut self, turn: Out<'_, '_>) {
        while self.wake(turn) || self.begin(turn) {}
    }

    /// Admission control. With no open transaction, queries run concurrently and a write runs
    /// alone. Otherwise each session runs sequentially and at most one unblocked locking statement
    /// is in flight, so rows are locked in statement start order.
    fn gate(&self, wish: &Wish) -> Gate {
        let transactions = &self.engine.transactions;
        let gate = |is_free: bool, other: Gate| if is_free { Gate::Open } else { other };
        if wish.is_cancelled {
            return gate(self.ways.iter().all(|way| way.wish.session != wish.session), Gate::Own);
        }
        let is_plain = !wish.is_control() && !self.engine.is_linked(&wish.statement);
        if transactions.is_idle() && is_plain {
            if wish.is_change() {
                return gate(self.ways.is_empty(), Gate::Shut);
            }
            let alone = |way: &Way| way.wish.is_change();
            // The statements of a batch run sequentially.
            let own = |way: &Way| way.wish.batch == wish.batch;
            let is_free =
                self.ways.len() < SIDE_BY_SIDE && !self.ways.iter().any(|it| alone(it) || own(it));
            return gate(is_free, Gate::Shut);
        }
        let plain = |way: &Way| way.wish.within.is_none();
        // Lock waiters take no slot, or they could keep the lock holder from ever finishing.
        let running = self.ways.iter().filter(|way| !way.waits).count();
        if running >= SIDE_BY_SIDE || self.ways.iter().any(plain) {
            return Gate::Shut;
        }
        // Lock ownership is in flux during a commit. That affects NOWAIT and SKIP LOCKED, and any
        // locking statement that could overtake a waiter.
        let is_awaited =
            self.ways.iter().any(|way| way.waits) && !self.ways.iter().any(|way| way.is_told);
        let minds = |wish: &Wish| wish.is_hasty() || is_awaited && wish.locks();
        let is_other = |way: &Way| {
            way.wish.session != wish.session
                && !(wish.locks() && way.wish.locks() && !way.waits)
                && !(minds(wish) && way.wish.is_control())
                && !(wish.is_control() && minds(&way.wish) && !way.waits)
                && !self.is_strict_beside(wish, way)
        };
        let sets = matches!(*wish.statement, Statement::Set(..));
        let defines = wish.is_change() && !sets && !wish.locks() && !wish.is_control();
        let is_free = !defines || transactions.is_open(wish.session);
        gate(is_free && self.ways.iter().all(is_other), Gate::Own)
    }

    /// Whether both statements belong to serializable or prepared transactions and one may be
    /// committing. The other must not read or write until that commit finishes.
    fn is_strict_beside(&self, wish: &Wish, way: &Way) -> bool {
        let strict =
            |wish: &Wish| wish.is_two_phase() || self.engine.transactions.is_strict(wish.session);
        (wish.is_control() || way.wish.is_control())
            && wish.number != way.wish.number
            && !way.waits
            && strict(wish)
            && strict(&way.wish)
    }

    /// Dequeues the first admissible statement. Returns false if there is none.
    fn begin(&mut self, turn: Out<'_, '_>) -> bool {
        let mut behind = Vec::new();
        for at in 0..self.line.len() {
            let wish = &self.line[at];
            let is_behind = behind.contains(&wish.session);
            match if is_behind { Gate::Own } else { self.gate(wish) } {
                Gate::Shut => return false,
                Gate::Own => behind.push(wish.session),
                Gate::Open => {
                    let Some(wish) = self.line.remove(at) else { return false };
                    if wish.is_cancelled {
                        self.abort(&wish, turn);
                    } else if self.has_lost_transaction(&wish) {
                        self.reject(&wish, turn);
                    } else {
                        self.start(wish, turn);
                    }
                    return true;
                }
            }
        }
        false
    }

    /// Fails the transaction of a cancelled statement.
    fn abort(&mut self, wish: &Wish, turn: Out<'_, '_>) {
        let transactions = &mut self.engine.transactions;
        if !transactions.is_open(wish.session) {
            return;
        }
        let ends_block = ends_block(&wish.statement);
        if ends_block {
            transactions.end(wish.session);
        } else {
            transactions.spoil(wish.session);
        }
        self.told += 1;
        turn.note(Note::Aborted { person: wish.person.clone(), ends_block, order: self.told });
    }

    /// Whether a statement needs a transaction that died in a crash, or whose BEGIN never ran.
    fn has_lost_transaction(&self, wish: &Wish) -> bool {
        wish.in_block
            && !self.engine.transactions.is_open(wish.session)
            && !matches!(*wish.statement, Statement::Control(Control::Rollback))
    }

    /// Rejects a statement of a lost transaction, and skips the rest of its request.
    fn reject(&mut self, wish: &Wish, turn: Out<'_, '_>) {
        let problem = Problem::new(TRANSACTION_LOST)
            .hint("the gateway restarted or BEGIN never ran; roll back and retry");
        turn.disarm(Timer::Timeout(wish.number));
        self.line.retain(|other| other.batch != wish.batch);
        self.told += 1;
        self.tell(wish, Came::Refused(problem), None, turn);
    }

    fn start(&mut self, mut wish: Wish, turn: Out<'_, '_>) {
        let transactions = &self.engine.transactions;
        let is_linked = self.engine.is_linked(&wish.statement);
        if !transactions.is_idle() || wish.is_control() || is_linked {
            wish.within = Some(!transactions.is_open(wish.session) && !wish.is_control());
            if !self.has_begun {
                // Recovery must know that transactions may have been open.
                self.has_begun = true;
                self.keep(None, turn);
            }
        }
        let (person, text) = (wish.person.clone(), wish.text.clone());
        turn.note(match wish.within {
            Some(alone) => {
                self.told += 1;
                Note::Within(person, text, alone, self.told)
            }
            None => Note::Began(person, text),
        });
        let is_kept = wish.is_change() && wish.within.is_none();
        let before = is_kept.then(|| Box::new(self.engine.clone()));
        match Job::of(&mut self.engine, wish.session, &wish.statement) {
            Ok(job) => {
                let setting = (self.setting.shards(), self.setting.replicas);
                let mut way = Way::new(wish, job, before, setting);
                way.begun = self.told;
                self.go_on(way, Vec::new(), turn);
            }
            Err(problem) => self.end(&wish, Came::Refused(problem), None, turn),
        }
    }

    /// Resumes the oldest lock waiter that can proceed. Returns false if there is none.
    fn wake(&mut self, turn: Out<'_, '_>) -> bool {
        // A finishing transaction releases its locks before it is reported. Wait for the report,
        // unless it has timed out.
        let ends = |way: &Way| way.wish.is_control() && !way.is_told;
        if self.ways.iter().any(|way| (way.wish.locks() || ends(way)) && !way.waits) {
            return false;
        }
        loop {
            // Locks can only have been released if `event_seq` advanced since the last attempt.
            let is_next = |way: &Way| {
                let is_new = way.waits && way.tried != self.told;
                is_new && !self.ways.iter().any(|it| self.is_strict_beside(&way.wish, it))
            };
            let next = self.ways.iter().enumerate().filter(|(_, way)| is_next(way));
            let Some((at, _)) = next.min_by_key(|(_, way)| way.begun) else { return false };
            let way = self.ways.remove(at);
            let number = way.wish.number;
            self.go_on(way, Vec::new(), turn);
            if !self.ways.last().is_some_and(|way| way.wish.number == number && way.waits) {
                return true;
            }
        }
    }

    /// Feeds a round's responses to the job, which then starts a round, blocks or finishes.
    fn go_on(&mut self, mut way: Way, mut answers: Vec<Answer>, turn: Out<'_, '_>) {
        let came = loop {
            match way.job.turn(&mut self.engine, answers) {
                Ok(Next::Ask(requests)) if requests.is_empty() => answers = Vec::new(),
                Ok(Next::Ask(requests)) => {
                    if core::mem::take(&mut way.waits) {
                        turn.arm(Timer::Timeout(way.wish.number), self.setting.timeout);
                    }
                    way.change = None;
                    way.ask(requests, turn.now);
                    if way.is_answered() {
                        answers = way.answers(turn.now);
                        continue;
                    }
                    if way.changes() {
                        self.changes += 1;
                        way.change = Some(self.changes);
                        // Transactional writes can be rolled back until the commit decision.
                        if way.wish.within.is_none() || way.job.is_decided() {
                            way.is_bound = true;
                            self.keep(Some(&way), turn);
                        }
                    }
                    self.send(&way, turn);
                    if let Some(patience) = self.patience().filter(|_| way.change.is_none()) {
                        turn.arm(Timer::Hedge(way.wish.number), patience);
                    }
                    return self.ways.push(way);
                }
                Ok(Next::Wait) => {
                    way.tried = self.told;
                    if !way.waits {
                        way.waits = true;
                        turn.disarm(Timer::Timeout(way.wish.number));
                        turn.disarm(Timer::Again(way.wish.number));
                        let (person, text) = (way.wish.person.clone(), way.wish.text.clone());
                        turn.note(Note::Waits(person, text, self.blocking(&way).into()));
                    }
                    return self.ways.push(way);
                }
                Ok(Next::Done(reply)) if way.missing.is_empty() => break Came::Done(reply),
                Ok(Next::Done(reply)) => break Came::Part(reply, way.missing.clone()),
                Err(problem) => break Came::Refused(problem),
            }
        };
        self.end(&way.wish, came, Some(&way), turn);
    }

    fn keep(&self, way: Option<&Way>, turn: Out<'_, '_>) {
        let bound = self.ways.iter().chain(way).filter(|way| way.is_bound);
        let is_used = self.has_begun || !self.engine.transactions.is_idle();
        let books = Books {
            engine: self.engine.clone(),
            changes: self.changes,
            ways: bound.cloned().collect(),
            people: if is_used { self.people.clone() } else { Vec::new() },
        };
        turn.save(Kept::Books(Box::new(books)));
    }

    /// Delay before a read is also sent to another replica.
    fn patience(&self) -> Option<Span> {
        match self.setting.hedge? {
            Hedge::After(span) => Some(span),
            Hedge::Beyond(part) => {
                (self.waits.total() >= KNOWN).then(|| self.waits.quantile(part.into()))
            }
        }
    }

    /// Sends all unanswered requests and arms the retransmission timer.
    fn send(&self, way: &Way, turn: Out<'_, '_>) {
        for (node, asked) in way.open() {
            if let Some(node) = self.setting.nodes.get(node as usize) {
                turn.send(*node, Message::Ask(Rc::new(asked)));
            }
        }
        turn.arm(Timer::Again(way.wish.number), Span(self.setting.timeout.0 / 4));
    }

    fn end(&mut self, wish: &Wish, came: Came, way: Option<&Way>, turn: Out<'_, '_>) {
        turn.disarm(Timer::Timeout(wish.number));
        turn.disarm(Timer::Again(wish.number));
        if self.setting.hedge.is_some() {
            turn.disarm(Timer::Hedge(wish.number));
        }
        let is_bound = way.is_some_and(|way| way.is_bound);
        if wish.is_change() && (wish.within.is_none() || is_bound || wish.is_two_phase()) {
            self.keep(None, turn);
        }
        let next = self.line.iter_mut().find(|other| other.batch == wish.batch);
        match (&came, next) {
            (Came::Done(_) | Came::Part(..), Some(next)) => {
                next.since = turn.now;
                turn.arm(Timer::Timeout(next.number), self.setting.timeout);
            }
            (_, None) => {}
            // An error skips the rest of the batch.
            (_, Some(_)) => self.line.retain(|other| other.batch != wish.batch),
        }
        self.told += 1;
        self.tell(wish, came, way, turn);
    }

    fn tell(&self, wish: &Wish, came: Came, way: Option<&Way>, turn: Out<'_, '_>) {
        let outcome = Outcome {
            person: wish.person.clone(),
            text: wish.text.clone(),
            took: turn.now.since(wish.since),
            came,
            within: wish.within,
            order: self.told,
            late: way.is_some_and(|way| way.is_told),
            cost: way.map(|way| way.cost.clone()).unwrap_or_default(),
            hedged: way.map(|way| way.hedged.clone()).unwrap_or_default(),
            plan: way.and_then(|way| way.plan.clone()),
        };
        turn.note(Note::Ended(Rc::new(outcome)));
    }

    pub(super) fn hear(&mut self, from: NodeId, told: &Told, turn: Out<'_, '_>) {
        let of = |way: &Way| way.wish.number == told.place.statement;
        let Some(at) = self.ways.iter().position(of) else { return };
        let Some(from) = self.setting.nodes.iter().position(|node| *node == from) else { return };
        let taken = self.ways[at].take(from as u32, told, turn.now);
        if let (Some(took), Some(Hedge::Beyond(_))) = (taken.took, self.setting.hedge) {
            self.waits.add(took);
        }
        for other in taken.others {
            if let Some(node) = self.setting.nodes.get(other as usize) {
                turn.send(*node, Message::Stop(told.place));
            }
        }
        if !taken.is_last {
            return;
        }
        let mut way = self.ways.remove(at);
        let answers = way.answers(turn.now);
        self.go_on(way, answers, turn);
        self.flow(turn);
    }

    pub(super) fn ring(&mut self, timer: Timer, turn: Out<'_, '_>) {
        match timer {
            Timer::Again(number) | Timer::Hedge(number) => {
                let at = self.ways.iter().position(|way| way.wish.number == number);
                if let Some(at) = at {
                    if self.ways[at].is_bound {
                        // A timer from the previous round must not announce a decision that is not durable yet.
                        turn.fence();
                    }
                    self.ways[at].turn_to_others();
                    self.send(&self.ways[at], turn);
                }
            }
            Timer::Timeout(number) => self.late(number, turn),
        }
    }

    fn late(&mut self, number: u64, turn: Out<'_, '_>) {
        if let Some(at) = self.line.iter().position(|wish| wish.number == number) {
            // The statement may be queued behind an unacknowledged write; name those nodes.
            let bound = self.ways.iter().find(|way| way.is_bound);
            let silent = bound.map(Way::silent).unwrap_or_default();
            if let Some(wish) = self.line.remove(at) {
                self.line.retain(|other| other.batch != wish.batch);
                self.told += 1;
                self.tell(&wish, Came::Silent(silent), None, turn);
                if wish.in_block {
                    self.line.insert(at, Wish { is_cancelled: true, ..wish });
                }
            }
            return self.flow(turn);
        }
        let Some(at) = self.ways.iter().position(|way| way.wish.number == number) else { return };
        let silent = self.ways[at].silent();
        if self.ways[at].is_bound {
            // The client is promised that the change will complete, so the decision must be durable.
            turn.fence();
            self.told += 1;
            let way = &self.ways[at];
            self.tell(&way.wish, Came::Open(silent), Some(way), turn);
            self.ways[at].is_told = true;
            return self.flow(turn);
        }
        let mut way = self.ways.remove(at);
        let answers = way.answers(turn.now);
        let is_query = !way.wish.is_change() && way.wish.within.is_none();
        if self.setting.partial && is_query {
            way.missing.extend(&silent);
            turn.arm(Timer::Timeout(number), self.setting.timeout);
        }
        if (self.setting.partial || self.setting.hides) && is_query {
            self.go_on(way, answers, turn);
            return self.flow(turn);
        }
        if let Some(before) = way.before.take() {
            self.engine = *before;
        }
        way.job.give_up(&mut self.engine);
        let wish = way.wish.clone();
        turn.disarm(Timer::Again(number));
        self.line.retain(|other| other.batch != wish.batch);
        self.told += 1;
        self.tell(&wish, Came::Silent(silent), Some(&way), turn);
        self.flow(turn);
    }
}
