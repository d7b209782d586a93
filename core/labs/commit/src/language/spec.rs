//! Parses and validates the options of the `transfers` statement, which declares a bank. An example
//! is `3 shards, 12 accounts = 100, 4 clients, two-phase`. `build.rs` turns the resulting `Spec`
//! into nodes, and the crate root defines the terms.

use crate::system::clock::TimestampSource;
use crate::system::lock_wait::LockPolicy;
use crate::system::protocol::Protocol;
use alloc::format;
use alloc::string::String;
use shardlab_base::text::KeywordDoc;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_base::{Duration, Time};
use shardlab_runtime::lab::CommonConfig;
use shardlab_runtime::scenario::removed;

// These limits keep a run small enough to simulate and draw in a browser.
pub const MAX_SHARDS: u64 = 32;
pub const MAX_ACCOUNTS: u64 = 2_000;
pub const MAX_CLIENTS: u64 = 200;
const MAX_INITIAL_BALANCE: u64 = 1_000_000;
const MAX_REPLICAS: u64 = 5;
const MAX_AUDITORS: u64 = 16;
pub const MAX_SHARDS_PER_TXN: u64 = 16;
const MIN_TIMEOUT: Duration = Duration::millis(1);

/// Each protocol with its scenario keyword and help text.
pub const PROTOCOLS: &[(Protocol, KeywordDoc)] = &[
    (
        Protocol::TwoPhase,
        KeywordDoc::new(
            "two-phase",
            "two-phase commit; all shards vote and the coordinator logs the decision",
        ),
    ),
    (
        Protocol::Percolator,
        KeywordDoc::new(
            "percolator",
            "the primary shard's record is the commit point; an oracle issues timestamps",
        ),
    ),
    (
        Protocol::Parallel,
        KeywordDoc::new(
            "parallel",
            "parallel commits; committed once all shards have prepared, with no coordinator log",
        ),
    ),
    (
        Protocol::Saga,
        KeywordDoc::new(
            "saga",
            "sequential local commits without locks; if one fails, the earlier ones are compensated",
        ),
    ),
    (
        Protocol::Queued,
        KeywordDoc::new(
            "queued",
            "a saga that responds after its debits; credits are asynchronous",
        ),
    ),
    (
        Protocol::Calvin,
        KeywordDoc::new(
            "calvin",
            "a sequencer orders all transfers first, and shards run them in that order",
        ),
    ),
    (
        Protocol::Escrow,
        KeywordDoc::new("escrow", "each shard pays from its own share of account 1"),
    ),
    (
        Protocol::Counters,
        KeywordDoc::new(
            "counters",
            "each shard counts its withdrawals from account 1 and reconciles by gossip",
        ),
    ),
];

impl Protocol {
    #[must_use]
    pub fn keyword(self) -> &'static str {
        let entry = PROTOCOLS.iter().find(|(protocol, _)| *protocol == self);
        entry.map_or("", |(_, doc)| doc.keyword)
    }
}

/// A bank as its `transfers` statement declares it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spec {
    pub protocol: Protocol,
    pub shards: u32,
    /// Replication factor of each shard, the coordinator and the timestamp oracle.
    pub replicas: u32,
    pub timestamp_source: TimestampSource,
    /// Audits read all shards at one timestamp, from `timestamp_source` or Calvin's sequencer.
    pub snapshot_reads: bool,
    pub auditors: u32,
    pub locking: LockPolicy,
    /// If set, the initial balance of account 1, which every background transfer then debits.
    pub initial_shared_balance: Option<i64>,
    pub accounts: u32,
    /// Initial balance of each account.
    pub initial_balance: i64,
    /// Number of background transfer clients.
    pub clients: u32,
    /// Number of shards that a transfer touches, with one account on each. As a special case, 1
    /// means two accounts on the same shard.
    pub shards_per_txn: u32,
    /// Each transfer is coordinated by the first of its shards instead of a dedicated node.
    pub first_shard_coordinates: bool,
    /// Each transfer is coordinated by the client that issues it.
    pub client_coordinates: bool,
    /// The background workload stops at this time.
    pub workload_end: Time,
}

impl Default for Spec {
    fn default() -> Self {
        Self {
            protocol: Protocol::default(),
            shards: 3,
            replicas: 1,
            timestamp_source: TimestampSource::Oracle,
            snapshot_reads: false,
            auditors: 0,
            locking: LockPolicy::NoWait,
            initial_shared_balance: None,
            accounts: 12,
            initial_balance: 100,
            clients: 0,
            shards_per_txn: 2,
            first_shard_coordinates: false,
            client_coordinates: false,
            workload_end: Time::NEVER,
        }
    }
}

impl Spec {
    /// Whether there is a dedicated coordinator node.
    #[must_use]
    pub fn has_coordinator(&self) -> bool {
        !self.first_shard_coordinates
            && !self.client_coordinates
            && !self.protocol.has_shared_account()
    }

    /// Whether there is a timestamp oracle. Percolator needs timestamps for every transfer, whereas
    /// two-phase commit needs them only for snapshot reads.
    #[must_use]
    pub fn has_oracle(&self) -> bool {
        let for_audits = self.protocol == Protocol::TwoPhase && self.snapshot_reads;
        self.timestamp_source == TimestampSource::Oracle
            && (self.protocol == Protocol::Percolator || for_audits)
    }

    /// Whether every background transfer is a payment from account 1 to one other account.
    pub(crate) fn debits_shared_account(&self) -> bool {
        self.initial_shared_balance.is_some() || self.protocol.has_shared_account()
    }

    /// Counts the nodes named `n1`, `n2`, ...: one per shard, then the additional replicas of each
    /// shard, of the coordinator and of the timestamp oracle. The first replicas of the latter two
    /// have their own names and are not counted.
    #[must_use]
    pub fn numbered_node_count(&self) -> u32 {
        let groups = self.shards + u32::from(self.has_coordinator()) + u32::from(self.has_oracle());
        self.shards + groups * (self.replicas - 1)
    }

    /// An error message if the bank is too small for transfers across this many shards.
    pub(crate) fn across_conflict(&self, shards_per_txn: u32) -> Option<&'static str> {
        if shards_per_txn == 1 && self.accounts < 2 * self.shards {
            return Some("`across 1` requires at least two accounts per shard");
        }
        (shards_per_txn > self.shards.min(self.accounts))
            .then_some("`across` cannot exceed the number of shards or of accounts")
    }

    /// An error message if the options are incompatible.
    #[must_use]
    pub fn option_conflict(&self, common: &CommonConfig) -> Option<&'static str> {
        let supports_timestamps =
            matches!(self.protocol, Protocol::TwoPhase | Protocol::Percolator);
        let is_calvin = self.protocol == Protocol::Calvin;
        let is_parallel = self.protocol == Protocol::Parallel;
        let attempt_timeout = common.timeouts.attempt;
        Some(match self.timestamp_source {
            TimestampSource::Hybrid(_) if !supports_timestamps && !is_parallel => {
                "`hybrid` requires `two-phase`, `percolator` or `parallel`"
            }
            TimestampSource::CommitWait(_) if !supports_timestamps => {
                "`commit-wait` requires `two-phase` or `percolator`"
            }
            // `max_offset` is the maximum error of any clock. A commit waits until its timestamp is
            // certainly in the past, which takes twice that error. The timestamp may come from a
            // clock that is ahead by twice the error again, so the wait can reach four times it.
            TimestampSource::CommitWait(max_offset) if max_offset.0 >= attempt_timeout.0 / 4 => {
                "the timeout must exceed four times the `commit-wait` clock error"
            }
            TimestampSource::Oracle if self.snapshot_reads && is_parallel => {
                "`parallel` has no timestamp oracle; use `hybrid 5ms` for snapshot reads"
            }
            TimestampSource::Oracle
                if self.snapshot_reads && !supports_timestamps && !is_calvin =>
            {
                "`snapshot-reads` requires `two-phase`, `percolator`, `parallel` or `calvin`"
            }
            _ if self.locking != LockPolicy::NoWait && self.protocol != Protocol::TwoPhase => {
                "`lock-wait` and `lock-order` require `two-phase`"
            }
            _ if self.client_coordinates
                && (self.first_shard_coordinates || self.protocol.has_shared_account()) =>
            {
                "`client-coordinated` cannot be combined with `shard-coordinated`, `escrow` or `counters`"
            }
            _ if let Some(reason) = self.across_conflict(self.shards_per_txn) => reason,
            _ if self.debits_shared_account()
                && self.shards_per_txn != Self::default().shards_per_txn =>
            {
                "`across` cannot be combined with `stock`, `escrow` or `counters`"
            }
            _ if is_calvin && !self.has_coordinator() => {
                "`calvin` requires a dedicated sequencer; remove `shard-coordinated` or `client-coordinated`"
            }
            _ => return None,
        })
    }

    /// Parses the next option if it sets timestamps, locking or the initial balance of account 1
    /// (`stock`). Returns whether it did.
    fn parse_concurrency_or_stock_option(
        &mut self,
        reader: &mut Reader<'_, '_>,
    ) -> ParseResult<bool> {
        const EXPECTED_CLOCK_ERROR: &str = "a maximum clock error";
        if reader.accept("snapshot-reads") {
            self.snapshot_reads = true;
        } else if reader.accept("hybrid") {
            self.timestamp_source = TimestampSource::Hybrid(reader.duration(EXPECTED_CLOCK_ERROR)?);
        } else if reader.accept("commit-wait") {
            self.timestamp_source =
                TimestampSource::CommitWait(reader.duration(EXPECTED_CLOCK_ERROR)?);
        } else if reader.accept("lock-wait") {
            self.locking = LockPolicy::Wait;
        } else if reader.accept("lock-order") {
            self.locking = LockPolicy::Ordered;
        } else if reader.accept("stock") {
            self.initial_shared_balance =
                Some(reader.count("an initial balance", 0, MAX_INITIAL_BALANCE)? as i64);
        } else {
            return Ok(false);
        }
        Ok(true)
    }

    /// Parses the next option if it names a protocol. Returns whether it did.
    fn parse_protocol(&mut self, reader: &mut Reader<'_, '_>) -> bool {
        let next_word = reader.peek_text();
        let Some((protocol, _)) = PROTOCOLS.iter().find(|(_, doc)| doc.keyword == next_word) else {
            return false;
        };
        reader.next_token();
        // Warn only if the earlier protocol was written on this line, rather than the default.
        let previous = self.protocol.keyword();
        let was_written = reader.line().tokens[..reader.position()]
            .windows(2)
            .any(|pair| pair[0].raw == previous && pair[1].raw == ",");
        if previous != next_word && was_written {
            reader.warn(format!(
                "`{next_word}` overrides `{previous}`; declare one bank per protocol to \
                 compare them"
            ));
        }
        self.protocol = *protocol;
        true
    }

    /// Parses one of the comma-separated options. `common` holds those that all labs share.
    pub fn parse_option(
        &mut self,
        reader: &mut Reader<'_, '_>,
        common: &mut CommonConfig,
    ) -> ParseResult<()> {
        if self.parse_protocol(reader) || self.parse_concurrency_or_stock_option(reader)? {
            return Ok(());
        }
        // The second spelling is a legacy alias.
        if reader.accept("shard-coordinated") || reader.accept("at-first") {
            self.first_shard_coordinates = true;
            return Ok(());
        }
        // The second spelling is a legacy alias.
        if reader.accept("client-coordinated") || reader.accept("at-client") {
            self.client_coordinates = true;
            return Ok(());
        }
        if reader.accept("until") {
            self.workload_end = Time(reader.duration("a workload end time")?.0);
            return Ok(());
        }
        if reader.accept("across") {
            self.shards_per_txn = reader.count("a shard count", 1, MAX_SHARDS_PER_TXN)? as u32;
            return Ok(());
        }
        if common.parse_timeout(reader)? {
            let attempt_timeout = common.timeouts.attempt;
            if attempt_timeout < MIN_TIMEOUT {
                return reader.fail(String::from("the timeout must be at least 1ms"));
            }
            return Ok(());
        }
        self.parse_counted_option(reader)
    }

    /// Parses a count followed by a noun, as in `3 shards`.
    fn parse_counted_option(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        let noun = reader.peek_second();
        if let Some(token) = noun {
            removed::reject(reader, token)?;
        }
        match noun.map_or("", |token| token.raw) {
            "shard" | "shards" => {
                self.shards = reader.count("a shard count", 2, MAX_SHARDS)? as u32;
            }
            "replica" | "replicas" => {
                self.replicas = reader.count("a replica count", 1, MAX_REPLICAS)? as u32;
            }
            "auditor" | "auditors" => {
                self.auditors = reader.count("an auditor count", 1, MAX_AUDITORS)? as u32;
            }
            "client" | "clients" => {
                self.clients = reader.count("a client count", 1, MAX_CLIENTS)? as u32;
            }
            "account" | "accounts" => {
                let accounts = reader.count("an account count", 2, MAX_ACCOUNTS)?;
                self.accounts = accounts as u32;
                reader.next_token();
                if reader.accept("=") {
                    self.initial_balance =
                        reader.count("an initial balance", 0, MAX_INITIAL_BALANCE)? as i64;
                }
                return Ok(());
            }
            _ => return reader.expected_next("an option such as `3 shards` or `two-phase`"),
        }
        reader.next_token();
        Ok(())
    }
}
