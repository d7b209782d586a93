//! Options of the `transfers` statement, such as `3 shards, 12 accounts = 100, 4 clients,
//! two-phase`.

use super::clock::Clock;
use super::waiting::Locking;
use alloc::format;
use alloc::string::String;
use shardlab_base::Time;
use shardlab_base::text::Entry;
use shardlab_base::text::reader::{Read, Reader};
use shardlab_runtime::lab::Head;

pub const SHARDS_MAX: u64 = 32;
pub const ACCOUNTS_MAX: u64 = 2_000;
pub const CLIENTS_MAX: u64 = 200;
const BALANCE_MAX: u64 = 1_000_000;

pub(super) const NO_MOVES: &str = "Accounts move under two-phase only.";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Protocol {
    /// Two-phase commit with presumed abort.
    #[default]
    TwoPhase,
    /// The primary shard's record is the commit point.
    Percolator,
    /// Implicitly committed once all participants have prepared.
    Parallel,
    /// Local commits, compensated on failure.
    Saga,
    /// A saga that responds after its last debit.
    Queued,
    /// Deterministic execution in a sequencer's order.
    Calvin,
    /// Account 1 is a bounded counter, split into per-shard shares.
    Escrow,
    /// Account 1 is an eventually consistent counter and can be overdrawn.
    Counters,
}

pub const PROTOCOLS: &[(Protocol, Entry)] = &[
    (
        Protocol::TwoPhase,
        ("two-phase", "two-phase commit: all shards vote, and the coordinator's log decides"),
    ),
    (
        Protocol::Percolator,
        ("percolator", "the record of one shard, the primary, decides; an oracle gives timestamps"),
    ),
    (
        Protocol::Parallel,
        ("parallel", "committed once all shards have promised, and the coordinator has no log"),
    ),
    (
        Protocol::Saga,
        (
            "saga",
            "one step after the other without locks; if one fails, those before it are undone",
        ),
    ),
    (
        Protocol::Queued,
        ("queued", "the client has its answer once the money is taken; it arrives later"),
    ),
    (
        Protocol::Calvin,
        ("calvin", "a sequencer orders all transfers first, and shards run them in that order"),
    ),
    (Protocol::Escrow, ("escrow", "each shard pays from its own share of account 1")),
    (
        Protocol::Counters,
        ("counters", "each shard counts what it takes from account 1; they reconcile later"),
    ),
];

impl Protocol {
    /// Whether account 1 is split across all shards.
    #[must_use]
    pub fn has_shares(self) -> bool {
        matches!(self, Self::Escrow | Self::Counters)
    }

    #[must_use]
    pub fn word(self) -> &'static str {
        PROTOCOLS.iter().find(|(it, _)| *it == self).map_or("", |(_, (word, _))| word)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spec {
    pub protocol: Protocol,
    pub shards: u32,
    /// Replication factor of each shard, the coordinator and the oracle.
    pub replicas: u32,
    pub clock: Clock,
    /// Audits read at a timestamp from the oracle or sequencer.
    pub snapshots: bool,
    pub auditors: u32,
    pub locking: Locking,
    /// If set, the initial balance of account 1, which every background transfer then debits.
    pub stock: Option<i64>,
    pub accounts: u32,
    /// Initial balance of each account.
    pub balance: i64,
    /// Number of background transfer clients.
    pub clients: u32,
    /// Number of background clients that migrate accounts.
    pub movers: u32,
    /// A transfer touches one account per shard; 1 means two accounts on one shard.
    pub across: u32,
    pub at_first: bool,
    pub at_client: bool,
    /// The background workload stops at this time.
    pub until: Time,
}

impl Default for Spec {
    fn default() -> Self {
        let (protocol, until) = (Protocol::default(), Time::NEVER);
        Self {
            protocol,
            shards: 3,
            replicas: 1,
            clock: Clock::Oracle,
            snapshots: false,
            auditors: 0,
            locking: Locking::Refuse,
            stock: None,
            accounts: 12,
            balance: 100,
            clients: 0,
            movers: 0,
            across: 2,
            at_first: false,
            at_client: false,
            until,
        }
    }
}

impl Spec {
    /// Whether there is a dedicated coordinator node.
    #[must_use]
    pub fn has_coordinator(&self) -> bool {
        !self.at_first && !self.at_client && !self.protocol.has_shares()
    }

    #[must_use]
    pub fn has_oracle(&self) -> bool {
        let for_audits = self.protocol == Protocol::TwoPhase && self.snapshots;
        self.clock == Clock::Oracle && (self.protocol == Protocol::Percolator || for_audits)
    }

    /// Counts the nodes named `n1`, `n2`, ...: the shards, then the additional replicas of every
    /// group.
    #[must_use]
    pub fn numbered(&self) -> u32 {
        let groups = self.shards + u32::from(self.has_coordinator()) + u32::from(self.has_oracle());
        self.shards + groups * (self.replicas - 1)
    }

    /// An error message if the options are incompatible.
    #[must_use]
    pub fn clash(&self, head: &Head) -> Option<&'static str> {
        let is_stamped = matches!(self.protocol, Protocol::TwoPhase | Protocol::Percolator);
        let is_calvin = self.protocol == Protocol::Calvin;
        let is_parallel = self.protocol == Protocol::Parallel;
        Some(match self.clock {
            Clock::Hybrid(_) if !is_stamped && !is_parallel => {
                "Hybrid clocks give timestamps to two-phase, percolator and parallel only."
            }
            Clock::CommitWait(_) if !is_stamped => "A commit wait needs two-phase or percolator.",
            Clock::CommitWait(bound) if bound.0 >= head.timeout.0.0 / 4 => {
                "A commit may wait four times that bound: the timeout must be longer."
            }
            Clock::Oracle if self.snapshots && is_parallel => {
                "Parallel commits do not wait for an oracle. For snapshot reads give them clocks: hybrid 5ms."
            }
            Clock::Oracle if self.snapshots && !is_stamped && !is_calvin => {
                "Snapshot reads need two-phase, percolator, parallel or calvin."
            }
            _ if self.locking != Locking::Refuse && self.protocol != Protocol::TwoPhase => {
                "How to wait for locks is a choice of two-phase only."
            }
            _ if self.movers > 0 && self.protocol != Protocol::TwoPhase => NO_MOVES,
            _ if self.at_client && (self.at_first || self.protocol.has_shares()) => {
                "Here a shard coordinates already."
            }
            _ if self.across == 1 && self.accounts < 2 * self.shards => {
                "A transfer within one shard needs two accounts on each."
            }
            _ if is_calvin && !self.has_coordinator() => "Calvin has one sequencer for all shards.",
            _ => return None,
        })
    }

    /// Returns false if the next option is not about timestamps, locking or `stock`.
    fn manner(&mut self, reader: &mut Reader<'_, '_>) -> Read<bool> {
        const BOUND: &str = "the largest error of a clock";
        if reader.accept("snapshot-reads") {
            self.snapshots = true;
        } else if reader.accept("hybrid") {
            self.clock = Clock::Hybrid(reader.time(BOUND)?);
        } else if reader.accept("commit-wait") {
            self.clock = Clock::CommitWait(reader.time(BOUND)?);
        } else if reader.accept("lock-wait") {
            self.locking = Locking::Wait;
        } else if reader.accept("lock-order") {
            self.locking = Locking::InOrder;
        } else if reader.accept("stock") {
            self.stock = Some(reader.count("what account 1 has", 0, BALANCE_MAX)? as i64);
        } else {
            return Ok(false);
        }
        Ok(true)
    }

    pub fn option(&mut self, reader: &mut Reader<'_, '_>, head: &mut Head) -> Read<()> {
        let ahead = reader.ahead();
        if let Some((protocol, _)) = PROTOCOLS.iter().find(|(_, (word, _))| *word == ahead) {
            reader.take();
            let before = self.protocol.word();
            if before != ahead
                && reader.line().tokens[..reader.place()]
                    .windows(2)
                    .any(|it| (it[0].raw, it[1].raw) == (before, ","))
            {
                reader.remark(format!("A bank has one protocol: {ahead} replaces {before}. To compare them, write a line for each."));
            }
            self.protocol = *protocol;
            return Ok(());
        }
        if self.manner(reader)? {
            return Ok(());
        }
        if reader.accept("at-first") {
            self.at_first = true;
            return Ok(());
        }
        if reader.accept("at-client") {
            self.at_client = true;
            return Ok(());
        }
        if reader.accept("until") {
            self.until = Time(reader.time("when clients begin with nothing more")?.0);
            return Ok(());
        }
        if reader.accept("across") {
            self.across = reader.count("how many shards a transfer is about", 1, 16)? as u32;
            return Ok(());
        }
        if head.timeout(reader)? {
            if head.timeout.0.0 < 1_000 {
                return reader.refuse(String::from("A node waits for at least 1ms."));
            }
            return Ok(());
        }
        let what = reader.peek_second().map_or("", |token| token.raw);
        match what {
            "shard" | "shards" => {
                self.shards = reader.count("how many shards there are", 2, SHARDS_MAX)? as u32;
            }
            "replica" | "replicas" => {
                self.replicas = reader.count("how many replicas a group has", 1, 5)? as u32;
            }
            "auditor" | "auditors" => {
                self.auditors = reader.count("how many auditors there are", 1, 16)? as u32;
            }
            "mover" | "movers" => {
                self.movers = reader.count("how many clients move accounts", 1, 16)? as u32;
            }
            "client" | "clients" => {
                self.clients = reader.count("how many clients there are", 1, CLIENTS_MAX)? as u32;
            }
            "account" | "accounts" => {
                let accounts = reader.count("how many accounts there are", 2, ACCOUNTS_MAX)?;
                self.accounts = accounts as u32;
                reader.take();
                if reader.accept("=") {
                    self.balance = reader.count("what each has", 0, BALANCE_MAX)? as i64;
                }
                return Ok(());
            }
            _ => {
                reader.take();
                return reader.refuse(format!(
                    "\"{ahead}\" is no option here: 3 shards, 12 accounts = 100, 4 clients, two-phase."
                ));
            }
        }
        reader.take();
        Ok(())
    }
}
