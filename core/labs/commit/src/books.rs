//! A node's durable state and its write-ahead log. The in-memory and on-disk copies apply the same
//! records.

use super::escrow::{Peer, STOCK};
use super::message::{End, Leg, Step, Transfer, Txn, Work};
use super::sequencer::Ordered;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use shardlab_base::{NodeId, Time};

/// Modeled fixed overhead of a record or message.
pub(super) const HEAD: u64 = 32;
/// Modeled size of an account ID with an amount.
pub(super) const ENTRY: u64 = 12;
/// Commits retained per shard for snapshot reads.
const VERSIONS: usize = 512;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Account {
    pub balance: i64,
    /// Timestamp of the last write; 0 if the protocol uses none.
    pub stamp: u64,
}

/// A prepared branch, which holds locks on its accounts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Promise {
    pub work: Rc<Work>,
    /// Measured on the shard's clock.
    pub since: Time,
    /// Nonzero only for parallel commits with hybrid clocks.
    pub stamp: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mark {
    Done,
    /// Also marks a step that never ran, so that a delayed request cannot apply it.
    Undone,
}

/// The coordinator's record of an unfinished saga.
#[derive(Clone, Debug)]
pub struct Saga {
    pub from: NodeId,
    pub transfer: Rc<Transfer>,
    /// Once aborted: the first step to compensate, and the reason.
    pub back: Option<(usize, End)>,
}

/// State recovered after a crash, for every role a node can play.
#[derive(Clone, Debug, Default)]
pub struct Books {
    pub accounts: BTreeMap<u32, Account>,
    /// Destination shard index of each account that migrated away.
    pub left: BTreeMap<u32, u8>,
    /// Sum of the balances in `accounts`.
    pub sum: i64,
    pub promises: BTreeMap<Txn, Promise>,
    /// By client. Prepares for this attempt or an earlier one are rejected as stale.
    pub seen: BTreeMap<u32, u32>,
    /// Outcomes that other nodes may query: the commit timestamp, or `None` if aborted.
    pub outcomes: BTreeMap<Txn, Option<u64>>,
    /// One entry for each account that a step touches.
    pub marks: BTreeMap<Step, Mark>,
    /// Coordinator: the participants yet to acknowledge, and the commit timestamp.
    pub commits: BTreeMap<Txn, (Rc<[NodeId]>, u64)>,
    /// Coordinator: unfinished sagas.
    pub sagas: BTreeMap<Txn, Saga>,
    /// Coordinator: deduplicates requests, by client.
    pub begun: BTreeMap<u32, u32>,
    /// Upper bound on all timestamps issued, read at or committed here. Under Calvin, the last
    /// known sequence number.
    pub stamps: u64,
    pub changes: u64,
    /// Timestamp and change to `sum` of each recent commit.
    pub versions: VecDeque<(u64, i64)>,
    /// Highest timestamp evicted from `versions`.
    pub horizon: u64,
    /// Sequencer: transfers not yet acknowledged by all participants.
    pub ordered: BTreeMap<Txn, Rc<Ordered>>,
    /// Sequencer: the last sequence number assigned to each shard.
    pub last: BTreeMap<NodeId, u64>,
    /// Calvin shard: unfinished transfers in sequence order.
    pub queue: Vec<Rc<Ordered>>,
    /// Total withdrawn from the shared account on this shard.
    pub sold: i64,
    pub peers: BTreeMap<NodeId, Peer>,
    pub lines: u64,
}

/// A log sequence number (LSN) and its record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line(pub u64, pub Kept);

/// A leader writes each LSN once, so within a Raft term the LSN identifies the record.
impl Hash for Line {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.0);
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Kept {
    Promised(Promise),
    /// A participant committed: the timestamp, and whether to keep the outcome for queries.
    Applied(Txn, u64, bool),
    /// A participant aborted, or will never prepare. The flag keeps the outcome for queries.
    Dropped(Txn, bool),
    Stepped(Rc<Work>),
    /// A saga step was compensated, or barred from ever running.
    Undone(Rc<Work>),
    /// The coordinator's commit point: participants and commit timestamp.
    Commit(Txn, Rc<(Rc<[NodeId]>, u64)>),
    Saga(NodeId, Rc<Transfer>),
    /// The first step to compensate, and the reason.
    Back(Txn, usize, End),
    /// The coordinator's end record, after which it forgets the transfer.
    Forgotten(Txn),
    /// An oracle's reservation limit, or a shard's highest read timestamp.
    Stamps(u64),
    Ordered(Rc<Ordered>),
    /// A Calvin shard received its next transfer.
    Queued(Rc<Ordered>),
    /// A withdrawal from this shard's share of the shared account.
    Sold(Rc<Transfer>),
    Reconciled(NodeId, Rc<Peer>),
    /// Several records written atomically.
    All(Rc<[Self]>),
}

impl Kept {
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
    /// Applies an entry if it has the next LSN. A crash can leave gaps; entries after a gap are
    /// ignored because they may depend on the lost ones.
    pub fn read(&mut self, Line(number, kept): &Line) {
        if *number == self.lines {
            self.lines += 1;
            self.write(kept);
        }
    }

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

    pub fn see(&mut self, Txn { client, turn }: Txn) {
        let last = self.seen.entry(client).or_insert(0);
        *last = (*last).max(turn);
    }

    /// Whether this attempt or a later one by the same client has been seen.
    #[must_use]
    pub fn has_seen(&self, Txn { client, turn }: Txn) -> bool {
        self.seen.get(&client).is_some_and(|last| *last >= turn)
    }

    /// Registers an attempt at the coordinator. Returns false if it is a duplicate or stale.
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

    /// Does nothing if the account is not on this shard.
    pub(super) fn add(&mut self, account: u32, by: i64, stamp: u64) {
        if let Some(account) = self.accounts.get_mut(&account) {
            account.balance += by;
            account.stamp = account.stamp.max(stamp);
            self.sum += by;
        }
    }

    #[must_use]
    pub fn bytes(&self) -> u64 {
        let open = self.promises.len() + self.commits.len() + self.sagas.len();
        let ordered = self.ordered.len() + self.queue.len();
        (self.accounts.len() + self.left.len()) as u64 * ENTRY + (open + ordered) as u64 * HEAD
    }

    #[must_use]
    pub fn least(&self, legs: &[Leg]) -> i64 {
        let balances = legs.iter().filter_map(|leg| self.accounts.get(&leg.account));
        balances.map(|account| account.balance).min().unwrap_or_default()
    }

    #[must_use]
    pub fn holder(&self, account: u32) -> Option<Txn> {
        let mut all = self.promises.values().map(|promise| &promise.work);
        all.find(|work| work.legs.iter().any(|leg| leg.account == account)).map(|work| work.txn)
    }

    #[must_use]
    pub fn has_committed(&self, txn: Txn) -> bool {
        self.commits.contains_key(&txn) || matches!(self.outcomes.get(&txn), Some(Some(_)))
    }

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
