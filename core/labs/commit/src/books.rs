//! What a node remembers, in memory and on its disk: one structure, changed by the same records in both.

use super::escrow::{Peer, STOCK};
use super::message::{End, Leg, Step, Transfer, Txn, Work};
use super::sequencer::Ordered;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use shardlab_base::{NodeId, Time};

/// Bytes of a record or a message beside those of its accounts.
pub(super) const HEAD: u64 = 32;
/// Bytes of an account with a number.
pub(super) const ENTRY: u64 = 12;
/// A shard can take so many commits back for a read.
const VERSIONS: usize = 512;

/// An account.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Account {
    /// What is in it.
    pub balance: i64,
    /// The timestamp of its last change, if there are such.
    pub stamp: u64,
}

/// What a shard has promised to do: its accounts are locked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Promise {
    /// Its part.
    pub work: Rc<Work>,
    /// Since when, by the shard's clock.
    pub since: Time,
    /// Under parallel commits with clocks: the least timestamp by which it may commit. Else 0.
    pub stamp: u64,
}

/// What became of the step of a saga.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mark {
    /// It is done.
    Done,
    /// It was undone, or must never be done.
    Undone,
}

/// A saga that has not ended, at its coordinator.
#[derive(Clone, Debug)]
pub struct Saga {
    /// Who wants it.
    pub from: NodeId,
    /// What is wanted.
    pub transfer: Rc<Transfer>,
    /// If it goes back: from which step, and why.
    pub back: Option<(usize, End)>,
}

/// All that a node remembers.
#[derive(Clone, Debug, Default)]
pub struct Books {
    /// Its accounts, by number.
    pub accounts: BTreeMap<u32, Account>,
    /// Forwarding addresses: for each account that has left, the index of the shard to which it went.
    pub left: BTreeMap<u32, u8>,
    /// What they add up to.
    pub sum: i64,
    /// What it has promised.
    pub promises: BTreeMap<Txn, Promise>,
    /// The last try of each client that it knows of: older ones come too late.
    pub seen: BTreeMap<u32, u32>,
    /// How transfers ended of which it is the primary: by which timestamp they were committed, if they were.
    pub outcomes: BTreeMap<Txn, Option<u64>>,
    /// Steps of sagas, by each of their accounts.
    pub marks: BTreeMap<Step, Mark>,
    /// As a coordinator: commits that not all shards have confirmed, with their timestamps.
    pub commits: BTreeMap<Txn, (Rc<[NodeId]>, u64)>,
    /// As a coordinator: sagas that have not ended.
    pub sagas: BTreeMap<Txn, Saga>,
    /// As a coordinator: the last try of each client with which it has begun.
    pub begun: BTreeMap<u32, u32>,
    /// No timestamp above this one was given out, read at or committed by. Under Calvin: the last place that it knows.
    pub stamps: u64,
    /// How often its accounts were changed.
    pub changes: u64,
    /// The last commits that have timestamps, each with what it added to the sum.
    pub versions: VecDeque<(u64, i64)>,
    /// The highest timestamp of those that are not kept any more.
    pub horizon: u64,
    /// As a sequencer: transfers that not all shards have confirmed.
    pub ordered: BTreeMap<Txn, Rc<Ordered>>,
    /// As a sequencer: the place of the last transfer of each shard.
    pub last: BTreeMap<NodeId, u64>,
    /// Ordered transfers that have not ended at this shard, in their order.
    pub queue: Vec<Rc<Ordered>>,
    /// What it has paid out of the stock.
    pub sold: i64,
    /// What it knows of the other shards that have shares.
    pub peers: BTreeMap<NodeId, Peer>,
    /// How many lines its log has.
    pub lines: u64,
}

/// A line of the log: its number, and the record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line(pub u64, pub Kept);

/// A leader writes one line of each number, so in an entry with its term the number stands for the record.
impl Hash for Line {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.0);
    }
}

/// One record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Kept {
    /// A shard promises its part.
    Promised(Promise),
    /// It has done that, by this timestamp; true if others ask it how the transfer ended.
    Applied(Txn, u64, bool),
    /// It has given up what it had promised, or will never promise it.
    Dropped(Txn, bool),
    /// A step of a saga is done.
    Stepped(Rc<Work>),
    /// A step of a saga is undone, or will never be done.
    Undone(Rc<Work>),
    /// The coordinator has decided to commit; these are to confirm it, and this is its timestamp.
    Commit(Txn, Rc<(Rc<[NodeId]>, u64)>),
    /// The coordinator begins a saga.
    Saga(NodeId, Rc<Transfer>),
    /// From that step on it undoes what is done of a saga, for this reason.
    Back(Txn, usize, End),
    /// The coordinator forgets a transfer.
    Forgotten(Txn),
    /// The oracle may give out timestamps up to this one; or a shard was read at it.
    Stamps(u64),
    /// The sequencer gives a transfer its place.
    Ordered(Rc<Ordered>),
    /// A shard has its next transfer.
    Queued(Rc<Ordered>),
    /// A shard pays out of its share.
    Sold(Rc<Transfer>),
    /// A shard has new counters for another one.
    Reconciled(NodeId, Rc<Peer>),
    /// Several records in one write.
    All(Rc<[Self]>),
}

impl Kept {
    /// How many bytes it takes.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let entries = match self {
            Self::Promised(promise) => promise.work.legs.len(),
            Self::Stepped(work) | Self::Undone(work) => work.legs.len(),
            Self::Saga(_, transfer) | Self::Sold(transfer) => transfer.legs.len(),
            Self::Ordered(it) | Self::Queued(it) => it.transfer.legs.len(),
            Self::Commit(_, commit) => commit.0.len(),
            Self::All(all) => return all.iter().map(Self::bytes).sum(),
            Self::Applied(..)
            | Self::Dropped(..)
            | Self::Back(..)
            | Self::Forgotten(_)
            | Self::Stamps(_)
            | Self::Reconciled(..) => 0,
        };
        HEAD + entries as u64 * ENTRY
    }
}

impl Books {
    /// Reads the next line of the log. A crash may leave later lines without earlier ones: those behind a gap do not count, as
    /// they may rest on what is missing.
    pub fn read(&mut self, Line(number, kept): &Line) {
        if *number == self.lines {
            self.lines += 1;
            self.write(kept);
        }
    }

    /// Writes a record into the books.
    pub fn write(&mut self, kept: &Kept) {
        match kept {
            Kept::Promised(promise) => {
                self.see(promise.work.txn);
                self.promises.insert(promise.work.txn, promise.clone());
            }
            Kept::Applied(txn, stamp, decides) => {
                self.queue.retain(|it| it.transfer.txn != *txn);
                if let Some(promise) = self.promises.remove(txn) {
                    self.change(&promise.work.legs, 1, *stamp);
                }
                if *decides {
                    self.outcomes.insert(*txn, Some(*stamp));
                }
            }
            Kept::Dropped(txn, decides) => {
                self.queue.retain(|it| it.transfer.txn != *txn);
                self.see(*txn);
                self.promises.remove(txn);
                if *decides {
                    self.outcomes.insert(*txn, None);
                }
            }
            Kept::Stepped(work) => {
                self.change(&work.legs, 1, 0);
                self.mark(work, Mark::Done);
            }
            Kept::Undone(work) => {
                if self.marks.contains_key(&work.step()) {
                    self.change(&work.legs, -1, 0);
                }
                self.mark(work, Mark::Undone);
            }
            Kept::Commit(txn, commit) => {
                self.begin(*txn);
                self.commits.insert(*txn, (**commit).clone());
            }
            Kept::Saga(from, transfer) => {
                self.begin(transfer.txn);
                let saga = Saga { from: *from, transfer: transfer.clone(), back: None };
                self.sagas.insert(transfer.txn, saga);
            }
            Kept::Back(txn, at, why) => {
                if let Some(saga) = self.sagas.get_mut(txn) {
                    saga.back = Some((*at, *why));
                }
            }
            Kept::Forgotten(txn) => {
                self.commits.remove(txn);
                self.sagas.remove(txn);
                self.ordered.remove(txn);
            }
            Kept::Stamps(upto) => self.stamps = *upto,
            Kept::Ordered(ordered) => {
                self.begin(ordered.transfer.txn);
                self.stamps = ordered.number;
                for (shard, _) in &ordered.after {
                    self.last.insert(*shard, ordered.number);
                }
                self.ordered.insert(ordered.transfer.txn, ordered.clone());
            }
            Kept::Queued(ordered) => {
                self.stamps = ordered.number;
                self.queue.push(ordered.clone());
            }
            Kept::Sold(transfer) => {
                self.begin(transfer.txn);
                self.change(&transfer.legs, 1, 0);
                self.sold += transfer.legs.last().map_or(0, |leg| leg.by);
            }
            Kept::Reconciled(shard, peer) => {
                let known = self.peers.insert(*shard, **peer).unwrap_or_default();
                self.add(STOCK, (peer.got - known.got) - (peer.given - known.given), 0);
            }
            Kept::All(all) => all.iter().for_each(|kept| self.write(kept)),
        }
    }

    /// A try of a client is known.
    pub fn see(&mut self, Txn { client, turn }: Txn) {
        let last = self.seen.entry(client).or_insert(0);
        *last = (*last).max(turn);
    }

    /// True if a try is known, or a later one of its client.
    #[must_use]
    pub fn has_seen(&self, Txn { client, turn }: Txn) -> bool {
        self.seen.get(&client).is_some_and(|last| *last >= turn)
    }

    /// The coordinator begins with a try of a client; false if it has begun with that or a later one before.
    pub fn begin(&mut self, Txn { client, turn }: Txn) -> bool {
        let last = self.begun.entry(client).or_insert(0);
        let is_new = turn > *last;
        *last = (*last).max(turn);
        is_new
    }

    fn mark(&mut self, work: &Work, mark: Mark) {
        for leg in &*work.legs {
            self.marks.insert((work.txn, leg.account), mark);
        }
    }

    fn change(&mut self, legs: &[Leg], sign: i64, stamp: u64) {
        let before = self.sum;
        for leg in legs {
            self.book(leg, sign, stamp);
        }
        self.changes += 1;
        if stamp > 0 {
            self.stamps = self.stamps.max(stamp);
            self.versions.push_back((stamp, self.sum - before));
        }
        if self.versions.len() > VERSIONS
            && let Some((oldest, _)) = self.versions.pop_front()
        {
            self.horizon = self.horizon.max(oldest);
        }
    }

    /// Adds to an account, if it lies here.
    pub(super) fn add(&mut self, account: u32, by: i64, stamp: u64) {
        if let Some(account) = self.accounts.get_mut(&account) {
            account.balance += by;
            account.stamp = account.stamp.max(stamp);
            self.sum += by;
        }
    }

    /// How many bytes they take.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let open = self.promises.len() + self.commits.len() + self.sagas.len();
        let ordered = self.ordered.len() + self.queue.len();
        (self.accounts.len() + self.left.len()) as u64 * ENTRY + (open + ordered) as u64 * HEAD
    }

    /// The least that one of these accounts has.
    #[must_use]
    pub fn least(&self, legs: &[Leg]) -> i64 {
        let balances = legs.iter().filter_map(|leg| self.accounts.get(&leg.account));
        balances.map(|account| account.balance).min().unwrap_or_default()
    }

    /// The transfer that has locked an account.
    #[must_use]
    pub fn holder(&self, account: u32) -> Option<Txn> {
        let mut all = self.promises.values().map(|promise| &promise.work);
        all.find(|work| work.legs.iter().any(|leg| leg.account == account)).map(|work| work.txn)
    }

    /// Whether it knows that a transfer is committed.
    #[must_use]
    pub fn has_committed(&self, txn: Txn) -> bool {
        self.commits.contains_key(&txn) || matches!(self.outcomes.get(&txn), Some(Some(_)))
    }

    /// A shard that has these accounts with so much in each.
    #[must_use]
    pub fn opened(accounts: impl Iterator<Item = (u32, i64)>) -> Self {
        let mut books = Self::default();
        for (account, balance) in accounts {
            books.accounts.insert(account, Account { balance, stamp: 0 });
            books.sum += balance;
        }
        books
    }
}
