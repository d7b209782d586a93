//! What the books of all nodes say together: those in memory, and of a node that is off those on its disk. The books of a group
//! are its leader's, or what the best log on its disks leads to.
//!
//! Money that is on its way counts where it will end. A promise counts if somebody has it written down that it is committed; of
//! a saga or an ordered transfer that is open, what is done so far does not count.

use super::Process;
use super::books::{Books, Mark};
use super::machine::Config;
use super::message::{Leg, Txn};
use super::setting::Setting;
use super::spec::Protocol;
use alloc::borrow::Cow;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_raft::What;
use shardlab_runtime::lab::Site;

/// The books of a node or of a group.
pub(super) struct Keeper<'w> {
    /// The node, or the first replica of the group.
    pub(super) address: NodeId,
    /// The machine that works with them, if one does.
    pub(super) runs: Option<NodeId>,
    pub(super) books: Cow<'w, Books>,
}

/// All books of a bank.
pub(super) struct Ledger<'w> {
    pub(super) setting: &'w Setting,
    pub(super) keepers: Vec<Keeper<'w>>,
}

fn of_group<'w>(
    site: &Site<'w, Process>,
    replicas: &[NodeId],
    opening: &'w Books,
) -> (Option<NodeId>, Cow<'w, Books>) {
    let disks = replicas.iter().filter_map(|node| site.durable(*node)?.log.as_deref());
    let best = disks.max_by_key(|disk| (disk.log.last().term, disk.log.last().index));
    let Some(best) = best else { return (None, Cow::Borrowed(opening)) };
    for replica in replicas {
        if let Some(Process::Member(member)) = site.machine(*replica)
            && let Some((term, node)) = &member.leads
            && *term >= best.log.last().term
        {
            return (Some(*replica), Cow::Borrowed(node.books()));
        }
    }
    // Lines that the snapshot has are passed over by their numbers.
    let mut books = best.snapshot.as_ref().map_or(opening, |it| &it.state).clone();
    for (_, entry) in best.log.from(best.log.base().index.next()) {
        if let What::Command(line) = &entry.what {
            books.read(line);
        }
    }
    (None, Cow::Owned(books))
}

fn keeper<'w>(site: &Site<'w, Process>, address: NodeId) -> Option<Keeper<'w>> {
    let (runs, books) = match (site.config(address)?, site.machine(address)) {
        (_, Some(Process::Node(node))) => (Some(address), Cow::Borrowed(node.books())),
        (_, Some(Process::Clients(it))) => (Some(address), Cow::Borrowed(it.own.as_ref()?.books())),
        (Config::Clients(it), _) if it.coordinator == Some(address) => {
            (None, Cow::Borrowed(&site.durable(address)?.books))
        }
        (Config::Node(_), _) => (None, Cow::Borrowed(&site.durable(address)?.books)),
        (Config::Member(setting, opening), _) if setting.group(address) == address => {
            of_group(site, setting.replicas(address)?, opening)
        }
        (Config::Member(..) | Config::Clients(_), _) => return None,
    };
    Some(Keeper { address, runs, books })
}

fn setting<'w>(site: &Site<'w, Process>) -> Option<&'w Setting> {
    Some(match site.config(site.nodes().next()?)? {
        Config::Node(setting) | Config::Member(setting, _) => setting,
        Config::Clients(config) => &config.setting,
    })
}

/// False for a transfer if all that a reader can find amiss of it is in the total: it has ended, or all its shards lock before one acts.
pub(super) fn may_show_half<'w>(site: &Site<'w, Process>) -> impl Fn(Txn) -> bool + use<'w> {
    let protocol = setting(site).map(|it| it.protocol).unwrap_or_default();
    let acts_early = matches!(protocol, Protocol::Saga | Protocol::Queued | Protocol::Calvin);
    let ledger = acts_early.then(|| Ledger::of(site)).flatten();
    move |txn| protocol.has_shares() || ledger.as_ref().is_some_and(|it| it.is_open(txn))
}

impl<'w> Ledger<'w> {
    pub(super) fn of(site: &Site<'w, Process>) -> Option<Self> {
        let setting = setting(site)?;
        Some(Self { setting, keepers: site.nodes().filter_map(|it| keeper(site, it)).collect() })
    }

    fn all(&self) -> impl Iterator<Item = &Books> {
        self.keepers.iter().map(|keeper| &*keeper.books)
    }

    /// What all accounts have for one who waits for those that are locked.
    pub(super) fn readable(&self) -> i64 {
        let mut total: i64 = self.all().map(|books| books.sum).sum();
        for promise in self.all().flat_map(|books| books.promises.values()) {
            let work = &promise.work;
            if self.all().any(|it| it.has_committed(work.txn)) {
                total += work.legs.iter().map(|leg| leg.by).sum::<i64>();
            }
        }
        total
    }

    /// What all accounts will have once everything has ended that is on its way.
    pub(super) fn total(&self) -> i64 {
        match self.setting.protocol {
            Protocol::Calvin => return self.total_before_open(),
            Protocol::Escrow => return self.all().map(|it| it.sum + it.tally().lent).sum(),
            _ => {}
        }
        let mut total = self.readable();
        for transfer in self.all().flat_map(|books| books.sagas.values().map(|it| &it.transfer)) {
            let is_done = |leg: &&Leg| {
                self.all().any(|it| it.marks.get(&(transfer.txn, leg.account)) == Some(&Mark::Done))
            };
            total -= transfer.legs.iter().filter(is_done).map(|leg| leg.by).sum::<i64>();
        }
        total
    }

    /// How many accounts there will be once all committed moves have ended.
    pub(super) fn accounts(&self) -> i64 {
        self.all().map(|books| books.count(|txn| self.all().any(|it| it.has_committed(txn)))).sum()
    }

    /// What all accounts have without the transfers that the sequencer still keeps.
    fn total_before_open(&self) -> i64 {
        let mut total: i64 = self.all().map(|books| books.sum).sum();
        for (txn, ordered) in self.all().flat_map(|books| books.ordered.iter()) {
            for leg in &*ordered.transfer.legs {
                let shard = self.setting.shard(leg.account);
                if self.keepers.iter().any(|it| it.address == shard && it.books.has_committed(*txn))
                {
                    total -= leg.by;
                }
            }
        }
        total
    }

    /// What is left of a stock that lies in shares.
    pub(super) fn stock(&self) -> i64 {
        self.setting.stock - self.all().map(|books| books.sold).sum::<i64>()
    }

    /// Whether a shard has promised its part of a transfer and not ended it, or a coordinator goes on with it.
    pub(super) fn is_open(&self, txn: Txn) -> bool {
        self.all().any(|it| {
            it.promises.contains_key(&txn)
                || it.sagas.contains_key(&txn)
                || it.ordered.contains_key(&txn)
        })
    }

    /// Whether a shard that has promised its part of a transfer knows nothing of it.
    pub(super) fn has_forgotten(&self, shard: NodeId, txn: Txn) -> bool {
        self.keepers.iter().any(|it| it.address == shard && !it.books.has_seen(txn))
    }

    /// How many accounts a saga has changed by now; nothing if it is none, or has not begun.
    pub(super) fn steps(&self, txn: Txn, legs: &[Leg]) -> Option<usize> {
        let mark = |leg: &Leg| self.all().find_map(|it| it.marks.get(&(txn, leg.account)));
        legs.iter().any(|leg| mark(leg).is_some()).then(|| {
            let done = legs.iter().filter(|leg| mark(leg) == Some(&Mark::Done));
            done.count()
        })
    }
}
