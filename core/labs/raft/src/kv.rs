//! The key-value state machine replicated by Raft.
//!
//! Replicas apply the same commands in the same order and so reach the same state. Client sessions
//! provide exactly-once semantics (Ongaro, "Consensus: Bridging Theory and Practice", 2014, section
//! 6.3): each command carries a session ID and a sequence number, and a duplicate returns the
//! cached result. The session table is part of every snapshot. Unlike in the dissertation, sessions
//! need no registration and never expire.

use super::message::Outcome;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};
use shardlab_base::hash::Fold;
use shardlab_raft::{App, Index, Payload};
use shardlab_runtime::client::{Op, Rows, Verb, scan};
use shardlab_storage::{CowMap, Item, Key, Value, Version};

/// Identifies one incarnation of a client.
pub type ClientId = u64;

/// An atomic batch of operations.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub struct Command {
    pub session: ClientId,
    /// Sequence number within the session.
    pub seq: u32,
    pub acts: Rc<[Op]>,
    bytes: u64,
    digest: u64,
}

impl Command {
    #[must_use]
    pub fn new(session: ClientId, seq: u32, acts: Rc<[Op]>) -> Self {
        let bytes = 12 + acts.iter().map(Op::bytes).sum::<u64>();
        let digest = Fold::of(&(session, seq, &acts));
        Self { session, seq, acts, bytes, digest }
    }
}

impl Hash for Command {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.digest);
    }
}

/// One outcome per operation of a command.
pub type Answer = Rc<[Outcome]>;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Store {
    items: CowMap<Item>,
    /// The latest sequence number and result of each client.
    sessions: BTreeMap<ClientId, (u32, Answer)>,
    bytes: u64,
    digest: u64,
    /// Wrapping sum of the hashes of all items and sessions, maintained incrementally.
    sum: u64,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Applied {
    Now(Answer),
    /// A retry of the session's latest command, with the cached result.
    Before(Answer),
    /// The session has already applied a later command, so no reply is needed.
    Stale,
}

impl Store {
    /// Returns the item unless it is absent or deleted.
    #[must_use]
    pub fn get(&self, key: &Key) -> Option<&Item> {
        self.items.get(key).filter(|item| item.value != Value::Gone)
    }

    /// All items, including tombstones.
    pub fn items(&self) -> impl Iterator<Item = &Item> {
        self.items.iter()
    }

    #[must_use]
    pub fn sessions(&self) -> usize {
        self.sessions.len()
    }

    #[must_use]
    pub fn without_sessions(&self) -> Self {
        let sum = self
            .told()
            .fold(self.sum, |sum, (session, seq, _)| sum.wrapping_sub(Fold::of(&(session, seq))));
        Self { sessions: BTreeMap::new(), sum, ..self.clone() }
    }

    /// Digest of the items and session sequence numbers, independent of the history that produced
    /// them.
    #[must_use]
    pub fn state_digest(&self) -> u64 {
        self.sum
    }

    fn keep(&mut self, session: ClientId, seq: u32, answer: Answer) {
        if let Some((old, _)) = self.sessions.insert(session, (seq, answer)) {
            self.sum = self.sum.wrapping_sub(Fold::of(&(session, old)));
        }
        self.sum = self.sum.wrapping_add(Fold::of(&(session, seq)));
    }

    /// The latest sequence number and result of each session.
    pub fn told(&self) -> impl Iterator<Item = (ClientId, u32, &Answer)> {
        self.sessions.iter().map(|(session, (seq, answer))| (*session, *seq, answer))
    }

    /// Inserts an item of the initial data set.
    pub fn preload(&mut self, item: Item) {
        self.put(item);
    }

    #[must_use]
    pub fn look(&self, key: &Key) -> Outcome {
        self.get(key).map_or(Outcome::Absent, |item| Outcome::Found(Rc::new(item.clone())))
    }

    pub fn scan(&mut self, from: &Key, count: u16) -> Outcome {
        let items = scan::read(&mut self.items, (from, count), None, &|_| true);
        Outcome::Rows(Rows::new(from, items, None, Vec::new()))
    }

    /// Applies the command at log position `index`. Without `deduplicate`, retries execute again.
    pub fn apply(&mut self, index: Index, command: &Command, once: bool) -> Applied {
        if once && let Some((seq, answer)) = self.sessions.get(&command.session) {
            if *seq == command.seq {
                return Applied::Before(answer.clone());
            }
            if *seq > command.seq {
                return Applied::Stale;
            }
        }
        let now = |act: &Op| self.get(&act.key).map(|item| &item.value);
        let held: Vec<Outcome> =
            command.acts.iter().filter_map(|act| act.hindered(now(act))).collect();
        let answer: Answer = match held.is_empty() {
            true => command.acts.iter().map(|act| self.act(index, act)).collect(),
            // Batches are atomic: one failed precondition rejects every operation.
            false if command.acts.len() > 1 => {
                command.acts.iter().map(|_| Outcome::Refused).collect()
            }
            false => held.into(),
        };
        self.digest = Fold::of(&(self.digest, index, command));
        if once {
            self.keep(command.session, command.seq, answer.clone());
        }
        Applied::Now(answer)
    }

    fn act(&mut self, index: Index, act: &Op) -> Outcome {
        if let Verb::Scan(count) = act.verb {
            return self.scan(&act.key, count);
        }
        let now = self.get(&act.key).map(|item| &item.value);
        let Some(value) = act.written(now) else { return self.look(&act.key) };
        let item = Item { key: act.key.clone(), version: Version(index.0), value };
        self.put(item.clone());
        Outcome::Written(Rc::new(item))
    }

    fn put(&mut self, item: Item) {
        self.bytes += item.bytes();
        self.sum = self.sum.wrapping_add(Fold::of(&item));
        if let Some(old) = self.items.put(item) {
            self.bytes -= old.bytes();
            self.sum = self.sum.wrapping_sub(Fold::of(&old));
        }
    }
}

/// Binds `KvStore` to Raft's state machine traits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Kv;

impl Payload for Kv {
    type Command = Rc<Command>;
    type State = Rc<Store>;

    fn command_bytes(command: &Rc<Command>) -> u64 {
        command.bytes
    }

    fn state_bytes(state: &Rc<Store>) -> u64 {
        state.bytes + 20 * state.sessions.len() as u64
    }

    fn state_digest(state: &Rc<Store>) -> u64 {
        Fold::of(&(state.digest, state.sum, state.bytes))
    }
}

/// State machine options. Every non-default value is a planted bug.
#[derive(Clone, Debug)]
pub struct Rules {
    /// Apply each command once, however often it appears in the log.
    pub once: bool,
    /// Include the session table in snapshots.
    pub keeps_sessions: bool,
}

impl Default for Rules {
    fn default() -> Self {
        Self { once: true, keeps_sessions: true }
    }
}

impl App for Kv {
    type Output = Applied;
    type Rules = Rules;

    fn fresh() -> Rc<Store> {
        Rc::default()
    }

    fn apply(state: &mut Rc<Store>, at: Index, command: &Rc<Command>, rules: &Rules) -> Applied {
        Rc::make_mut(state).apply(at, command, rules.once)
    }

    fn kept(state: &Rc<Store>, rules: &Rules) -> Rc<Store> {
        match rules.keeps_sessions {
            true => state.clone(),
            false => Rc::new(state.without_sessions()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(value: &str) -> Option<Value> {
        Some(Value::Text(value.into()))
    }

    fn act(verb: Verb, key: &str, value: Option<Value>, expected: Option<Value>) -> Op {
        Op { verb, key: Key::new(key), value, expected }
    }

    fn one(store: &mut Store, seq: u32, act: Op) -> Applied {
        store.apply(Index(u64::from(seq)), &Command::new(1, seq, Rc::new([act])), true)
    }

    #[test]
    fn a_retry_gets_the_first_answer() {
        let mut store = Store::default();
        let append = |seq| (seq, act(Verb::Append, "x", text("a"), None));
        let (seq, first) = append(1);
        let Applied::Now(answer) = one(&mut store, seq, first.clone()) else { panic!() };
        assert_eq!(one(&mut store, seq, first.clone()), Applied::Before(answer));
        assert!(matches!(one(&mut store, 2, append(2).1), Applied::Now(_)));
        assert_eq!(one(&mut store, 1, first), Applied::Stale);
        let held = store.get(&Key::new("x")).map(|item| item.value.shown());
        assert_eq!(held.as_deref(), Some("aa"));
    }

    #[test]
    fn cas_compares_with_nothing_too() {
        let mut store = Store::default();
        let swap = |from: Option<Value>, to| act(Verb::Cas, "x", text(to), from);
        let differs = one(&mut store, 1, swap(text("a"), "b"));
        assert_eq!(differs, Applied::Now(Rc::new([Outcome::Differs(Value::Gone)])));
        let Applied::Now(written) = one(&mut store, 2, swap(Some(Value::Gone), "a")) else {
            panic!()
        };
        assert!(matches!(written[0], Outcome::Written(_)));
        let Applied::Now(written) = one(&mut store, 3, swap(text("a"), "b")) else { panic!() };
        assert!(matches!(written[0], Outcome::Written(_)));
    }

    #[test]
    fn a_batch_happens_whole_or_not_at_all() {
        let mut store = Store::default();
        let acts: Rc<[Op]> = Rc::new([
            act(Verb::Put, "x", text("1"), None),
            act(Verb::Cas, "y", text("2"), text("0")),
        ]);
        let Applied::Now(answer) = store.apply(Index(1), &Command::new(1, 1, acts), true) else {
            panic!()
        };
        assert!(answer.iter().all(|outcome| *outcome == Outcome::Refused));
        assert_eq!(store.get(&Key::new("x")), None);
    }

    #[test]
    fn what_is_deleted_is_absent() {
        let mut store = Store::default();
        one(&mut store, 1, act(Verb::Put, "x", text("1"), None));
        one(&mut store, 2, act(Verb::Delete, "x", None, None));
        assert_eq!(store.look(&Key::new("x")), Outcome::Absent);
    }
}
