//! UI views of a bank's accounts and nodes.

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

/// Label-value pairs for the node inspector.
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

/// Summarizes the disk of a node that is down.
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

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct BankFact {
    pub name: String,
    pub protocol: &'static str,
    /// The timestamp source, if audits use snapshots.
    pub clock: Option<&'static str>,
    /// Replicas of the coordinator and the oracle.
    pub others: Vec<Vec<NodeFact>>,
    /// Per-shard subtotals of the last audit.
    pub audit: Vec<i64>,
    /// Names of two transfers in a waits-for cycle.
    pub deadlock: Option<[String; 2]>,
    /// Remaining balance of the shared account, and the largest amount withdrawn that some shard
    /// has not heard of.
    pub stock: Option<(i64, u64)>,
    pub shards: Vec<ShardFact>,
    /// Initial sum of all balances.
    pub total: i64,
    /// The sum seen by a reader that waits for locks.
    pub seen: i64,
    /// Recent transfers, newest first.
    pub transfers: Vec<TransferFact>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct NodeFact {
    pub name: String,
    pub is_on: bool,
    pub leads: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ShardFact {
    pub nodes: Vec<NodeFact>,
    /// Calvin transfers waiting for locks.
    pub queued: usize,
    pub accounts: Vec<AccountFact>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct AccountFact {
    /// One-based.
    pub number: u32,
    pub balance: i64,
    pub held: Option<Span>,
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
