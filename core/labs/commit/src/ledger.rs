//! An omniscient view of all nodes' state, for checkers and the UI. A running node is read from
//! memory and a crashed one from disk. A Raft group is read from its leader, or else replayed from
//! its most up-to-date log.
//!
//! Money in flight counts where it will end up. A prepared branch counts once any node has recorded
//! the commit. Partial effects of unfinished sagas and Calvin transfers are excluded.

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

pub(super) struct Keeper<'w> {
    /// The node itself, or its group's first replica.
    pub(super) address: NodeId,
    /// `None` if the node is down or the group has no leader.
    pub(super) runs: Option<NodeId>,
    pub(super) books: Cow<'w, Books>,
}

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
    // `replay` skips entries that the snapshot covers by their LSN.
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

/// Returns a predicate for transfers that readers may see partly applied. It is false if the
/// transfer has finished or its protocol locks all participants before any applies.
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

    /// The sum seen by a reader that waits for locks.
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

    /// The sum once all transfers in flight have finished.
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

    /// The number of accounts once all committed migrations are applied.
    pub(super) fn accounts(&self) -> i64 {
        self.all().map(|books| books.count(|txn| self.all().any(|it| it.has_committed(txn)))).sum()
    }

    /// The sum without the effects of transfers that the sequencer still tracks.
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

    pub(super) fn stock(&self) -> i64 {
        self.setting.stock - self.all().map(|books| books.sold).sum::<i64>()
    }

    pub(super) fn is_open(&self, txn: Txn) -> bool {
        self.all().any(|it| {
            it.promises.contains_key(&txn)
                || it.sagas.contains_key(&txn)
                || it.ordered.contains_key(&txn)
        })
    }

    /// For a shard known to have prepared `txn`: whether it has lost all record of it.
    pub(super) fn has_forgotten(&self, shard: NodeId, txn: Txn) -> bool {
        self.keepers.iter().any(|it| it.address == shard && !it.books.has_seen(txn))
    }

    /// `None` if the transfer is not a saga or has not started.
    pub(super) fn steps(&self, txn: Txn, legs: &[Leg]) -> Option<usize> {
        let mark = |leg: &Leg| self.all().find_map(|it| it.marks.get(&(txn, leg.account)));
        legs.iter().any(|leg| mark(leg).is_some()).then(|| {
            let done = legs.iter().filter(|leg| mark(leg) == Some(&Mark::Done));
            done.count()
        })
    }
}
