//! What a screen may know of the accounts, and of who coordinates.

use super::books::Books;
use super::clock::Clock;
use super::ledger::{Keeper, Ledger};
use super::machine::{Config, Disk};
use super::measure::Story;
use super::message::Txn;
use super::show::TransferFact;
use super::{Process, tell};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::number::many;
use shardlab_base::{NodeId, NodeTable, Span};
use shardlab_runtime::lab::View;

fn accounts(books: &Books) -> String {
    format!("{} with {}", many(books.accounts.len(), "account"), books.sum)
}

/// What a node says about itself: labels with their values.
#[must_use]
pub fn rows(process: &Process, _: &NodeTable) -> Vec<(String, String)> {
    let mut rows = Vec::new();
    let mut row = |label: &str, value: String| rows.push((String::from(label), value));
    let node = match process {
        Process::Clients(clients) => {
            row("Wait", many(clients.waiting(), "client"));
            clients.own.as_ref()
        }
        Process::Node(node) => Some(&**node),
        Process::Member(member) => {
            let log = member.replica.node();
            row("Role", format!("{} in term {}", log.role().word(), log.term().0));
            row("Has applied", many(member.replica.state().lines, "record"));
            member.leads.as_ref().map(|leads| &leads.1)
        }
    };
    if let Some(node) = node {
        let books = node.books();
        if !books.accounts.is_empty() {
            row("Holds", accounts(books));
            row("Has promised", many(books.promises.len(), "part"));
        }
        row("Coordinates", many(node.open().count(), "transfer"));
        row("Waits for", many(books.commits.len(), "confirmation"));
    }
    rows
}

/// What the disk of a node that is off holds, in words.
#[must_use]
pub fn on_disk(config: &Config, Disk { books, log }: &Disk) -> Option<String> {
    match config {
        Config::Clients(_) => None,
        Config::Member(..) => {
            log.as_ref().map(|it| format!("a log up to entry {}", it.log.last().index.0))
        }
        Config::Node(_) => {
            Some(format!("{}, {}", accounts(books), many(books.promises.len(), "promise")))
        }
    }
}

/// Accounts on several shards, at a moment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct BankFact {
    /// Its name in the text.
    pub name: String,
    /// The word of its protocol.
    pub protocol: &'static str,
    /// Where its timestamps come from, if audits read at one.
    pub clock: Option<&'static str>,
    /// Its nodes without accounts, group by group.
    pub others: Vec<Vec<NodeFact>>,
    /// What the last audit found on each shard.
    pub audit: Vec<i64>,
    /// Two transfers that wait for each other.
    pub deadlock: Option<[String; 2]>,
    /// What is left of a stock in shares, and how much was taken that some shard does not know of.
    pub stock: Option<(i64, u64)>,
    /// Its shards.
    pub shards: Vec<ShardFact>,
    /// What the accounts had at first.
    pub total: i64,
    /// What they have for one who reads them now, and waits for those that are locked.
    pub seen: i64,
    /// The last transfers, the newest first.
    pub transfers: Vec<TransferFact>,
}

/// A node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct NodeFact {
    /// Its name.
    pub name: String,
    /// Whether it is on.
    pub is_on: bool,
    /// Whether it leads a group.
    pub leads: bool,
}

/// A shard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ShardFact {
    /// Its node, or its replicas.
    pub nodes: Vec<NodeFact>,
    /// How many ordered transfers wait for their turn.
    pub queued: usize,
    /// Its accounts.
    pub accounts: Vec<AccountFact>,
}

/// An account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct AccountFact {
    /// Its number, from 1.
    pub number: u32,
    /// What is in it.
    pub balance: i64,
    /// For how long it has been locked.
    pub held: Option<Span>,
    /// Its shard is in doubt about the transfer that locks it.
    pub in_doubt: bool,
}

fn nodes(view: View<'_, Process>, ledger: &Ledger<'_>, keeper: &Keeper<'_>) -> Vec<NodeFact> {
    let replicas = ledger.setting.replicas(keeper.address);
    let fact = |node: &NodeId| NodeFact {
        name: view.site.table().name(*node),
        is_on: view.site.machine(*node).is_some(),
        leads: replicas.is_some() && keeper.runs == Some(*node),
    };
    replicas.unwrap_or(&[keeper.address]).iter().map(fact).collect()
}

fn shard(view: View<'_, Process>, ledger: &Ledger<'_>, keeper: &Keeper<'_>) -> ShardFact {
    let (node, books) = (keeper.address, &keeper.books);
    let now = view.site.clock(keeper.runs.unwrap_or(node));
    let promise = |account: u32| {
        let mut all = books.promises.iter();
        all.find(|(_, it)| it.work.legs.iter().any(|leg| leg.account == account))
    };
    let account = |(number, account): (&u32, &super::books::Account)| {
        let promise = promise(*number);
        let is_doubted = |txn: Txn| view.counts().is_some_and(|it| it.is_in_doubt(txn, node));
        AccountFact {
            number: number + 1,
            balance: account.balance,
            held: promise.map(|(_, promise)| now.since(promise.since)),
            in_doubt: promise.is_some_and(|(txn, _)| is_doubted(*txn)),
        }
    };
    let accounts = books.accounts.iter().map(account).collect();
    let queued = books.queue.len().saturating_sub(books.promises.len());
    ShardFact { nodes: nodes(view, ledger, keeper), queued, accounts }
}

/// The accounts as they are.
#[must_use]
pub fn bank(view: View<'_, Process>) -> Option<BankFact> {
    let spec = view.spec.kind.get::<Process>()?;
    let ledger = Ledger::of(&view.site)?;
    let (shards, others) = ledger.keepers.split_at_checked(ledger.setting.shards.len())?;
    let transfer = |story: &Story| {
        let own = ledger.setting.shards_of(&story.transfer.legs);
        TransferFact::of(story, &own, view.site.now(), view.site.table())
    };
    let measures = view.counts()?;
    let clock = match spec.clock {
        Clock::Oracle => spec.snapshots.then_some("snapshot reads"),
        Clock::Hybrid(_) => Some("hybrid clocks"),
        Clock::CommitWait(_) => Some("commit wait"),
    };
    Some(BankFact {
        name: view.spec.name.clone(),
        protocol: spec.protocol.word(),
        clock,
        others: others.iter().map(|it| nodes(view, &ledger, it)).collect(),
        audit: measures.audit.iter().flat_map(|it| &it.parts).map(|part| part.sum).collect(),
        deadlock: measures.waits.deadlock().map(|(one, other)| [one, other].map(tell::name)),
        stock: spec.protocol.has_shares().then(|| (ledger.stock(), measures.drift())),
        shards: shards.iter().map(|it| shard(view, &ledger, it)).collect(),
        total: ledger.setting.total,
        seen: ledger.readable(),
        transfers: measures.stories.iter().rev().map(transfer).collect(),
    })
}
