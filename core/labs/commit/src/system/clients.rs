//! The clients that issue transfers. The crate root defines the terms.
//!
//! A client has one transfer in progress at a time. If an attempt aborts for a transient reason,
//! such as a lock conflict, the client retries under a new attempt number after an exponential
//! backoff with jitter. If it gets no response, it gives the transfer up, because the attempt may
//! have committed and a retry could move the money twice.
//!
//! For example, if two transfers conflict on account 1 and one aborts, its client waits and tries
//! again. If the response to that attempt is lost, the client goes on to its next transfer without
//! knowing the outcome.
//!
//! Each request names the coordinator incarnation that the client last heard of, so that a
//! restarted coordinator recognizes requests that were meant for its predecessor.

use super::auditors::Auditor;
use super::escrow::SHARED_ACCOUNT;
use super::message::{
    AttemptId, BankEvent, BankEventKind, Leg, Message, Request, Timer, TimestampPurpose, Transfer,
    TransferOutcome, TransferPattern,
};
use super::node::{BankNode, Ctx};
use super::routing::LeaderRouter;
use super::settings::BankSettings;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_runtime::client::Backoff;
use shardlab_runtime::client::pacer::Pacer;

/// The workload of a bank, and the nodes to which its clients talk.
#[derive(Clone, Debug)]
pub struct ClientsConfig {
    pub settings: Rc<BankSettings>,
    /// Number of background transfer clients.
    pub clients: u32,
    /// Number of background auditors.
    pub auditors: u32,
    /// The node that tells an audit which snapshot to read: the timestamp oracle, or Calvin's
    /// sequencer.
    pub timestamp_node: Option<NodeId>,
    /// The declared pattern of the background transfers.
    pub pattern: TransferPattern,
    pub accounts: u32,
    /// The background workload stops at this time.
    pub workload_end: Time,
}

impl ClientsConfig {
    /// Whether the client belongs to the background workload, and not to a scenario's command.
    pub(crate) fn is_background_client(&self, client: u32) -> bool {
        client < self.clients
    }
}

/// Clients start at random times within this period, so that they do not run in lockstep.
const START_JITTER_MICROS: u64 = 2_000;
/// Exclusive upper bound of a random amount.
const AMOUNT_LIMIT: u64 = 10;
const RETRY_BACKOFF: Backoff = Backoff { initial: Duration::millis(2), max: Duration::millis(64) };
/// After the clients' node restarts, attempt numbers start at the current time divided by this.
/// They exceed all earlier numbers, because no client uses a number before its time has come.
const MICROS_PER_ATTEMPT: u64 = 32;

/// What a client is doing about its current transfer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum ClientPhase {
    #[default]
    Idle,
    AwaitingResponse,
    /// The last attempt has aborted, so any further response to it is a duplicate.
    BackingOff,
}

/// One client and its current transfer.
#[derive(Clone, Debug, Default)]
struct Client {
    /// Increases monotonically, across transfers.
    attempt: u32,
    /// Aborted attempts of the current transfer, which determine the backoff.
    retries: u32,
    /// Start of the current transfer's first attempt.
    started_at: Time,
    legs: Rc<[Leg]>,
    phase: ClientPhase,
    /// Runs scripted commands only.
    is_scripted: bool,
}

/// All clients of a bank, hosted on one node.
#[derive(Clone, Debug)]
pub struct Clients {
    pub(crate) config: Rc<ClientsConfig>,
    pub(crate) auditors: BTreeMap<u32, Auditor>,
    pub(crate) router: LeaderRouter,
    /// The coordinator on this node, if clients coordinate their own transfers.
    pub(crate) local_coordinator: Option<BankNode>,
    by_id: BTreeMap<u32, Client>,
    pacer: Pacer,
    /// The pattern in force, which `change-workload` can replace.
    pattern: TransferPattern,
    /// The attempt number from which every client counts in this boot.
    pub(crate) first_attempt: u32,
    /// Last known incarnation of each coordinator; zero if absent. A Raft term is also stored as a
    /// `Time`.
    pub(crate) incarnations: BTreeMap<NodeId, Time>,
}

impl Clients {
    pub(crate) fn boot(config: &Rc<ClientsConfig>, ctx: Ctx<'_, '_>) -> Self {
        // Derived from the clock so that attempt numbers keep increasing across restarts.
        let first_attempt = (ctx.now.0 / MICROS_PER_ATTEMPT) as u32;
        let idle_client = Client { attempt: first_attempt, ..Client::default() };
        let mut by_id = BTreeMap::new();
        let mut pacer = Pacer::default();
        for client in 0..config.clients {
            let start_delay = Duration(ctx.rng.below(START_JITTER_MICROS));
            ctx.set_timer(Timer::NextTransfer { client_id: client }, start_delay);
            pacer.record_first_start(client, ctx.now + start_delay);
            by_id.insert(client, idle_client.clone());
        }
        for auditor in 0..config.auditors {
            Self::schedule_next_audit(auditor, ctx);
        }
        let (auditors, router) = (BTreeMap::new(), LeaderRouter::new(&config.settings));
        Self {
            config: config.clone(),
            auditors,
            router,
            local_coordinator: None,
            by_id,
            pacer,
            pattern: config.pattern,
            first_attempt,
            incarnations: BTreeMap::new(),
        }
    }

    /// The number of clients that are waiting for a response.
    #[must_use]
    pub fn waiting_count(&self) -> usize {
        self.by_id.values().filter(|client| client.phase == ClientPhase::AwaitingResponse).count()
    }

    pub(crate) fn on_request(&mut self, request: &Request, ctx: Ctx<'_, '_>) {
        match request {
            Request::Transfer(legs) => {
                // Each command takes an idle scripted client, so commands can overlap.
                let mut client_id = 0;
                let is_taken =
                    |client: &Client| !client.is_scripted || client.phase != ClientPhase::Idle;
                while self.by_id.get(&client_id).is_some_and(is_taken) {
                    client_id += 1;
                }
                self.by_id.entry(client_id).or_insert_with(|| Client {
                    attempt: self.first_attempt,
                    is_scripted: true,
                    ..Client::default()
                });
                self.begin(client_id, legs.clone(), ctx);
            }
            Request::SetRate(rate) => {
                for wakeup in self.pacer.set_rate(*rate, ctx.now) {
                    ctx.set_timer(Timer::NextTransfer { client_id: wakeup.client }, wakeup.pause);
                }
            }
            Request::SetPattern(pattern) => self.pattern = *pattern,
            Request::Audit => self.start_manual_audit(ctx),
            // Forces the outcome of in-doubt transfers, which concerns only shards.
            Request::Resolve { .. } => {}
        }
    }

    pub(crate) fn on_timer(&mut self, timer: Timer, ctx: Ctx<'_, '_>) {
        match timer {
            Timer::NextTransfer { client_id } if ctx.now < self.config.workload_end => {
                let legs = self.random_transfer(ctx);
                self.begin(client_id, legs, ctx);
            }
            Timer::Retry { client_id } => self.send_attempt(client_id, ctx),
            Timer::ClientTimeout { client_id } => {
                self.finish(client_id, TransferOutcome::Unknown, ctx);
            }
            Timer::Audit { auditor_id } => self.on_audit_timer(auditor_id, ctx),
            Timer::NextTransfer { .. } | Timer::CoordinatorTimeout(_) | Timer::InDoubt(_) => {}
            Timer::WakeWaiters | Timer::Gossip | Timer::Raft(_) => {}
        }
    }

    /// Picks accounts on distinct shards, or two on one shard. All but the last pay the same amount
    /// to the last. With the `Stock` pattern, the shared account pays a random one instead.
    fn random_transfer(&self, ctx: Ctx<'_, '_>) -> Rc<[Leg]> {
        let ClientsConfig { accounts, settings, .. } = &*self.config;
        let shards = settings.shards.len() as u32;
        let amount = 1 + ctx.rng.below(AMOUNT_LIMIT - 1) as i64;
        let TransferPattern::Across(shards_per_txn) = self.pattern else {
            let account = 1 + ctx.rng.below(u64::from(*accounts) - 1) as u32;
            return [Leg::new(SHARED_ACCOUNT, -amount), Leg::new(account, amount)].into();
        };
        // `Spec::across_conflict` ensures that there are enough shards and accounts to pick from.
        let mut chosen: Vec<u32> = Vec::new();
        while chosen.len() < shards_per_txn.max(2) as usize {
            let account = ctx.rng.below(u64::from(*accounts)) as u32;
            // Accounts must share a shard if `shards_per_txn` is 1, and must not otherwise.
            let is_compatible = |other: &u32| {
                let is_same_shard = other % shards == account % shards;
                let is_well_placed =
                    if shards_per_txn == 1 { is_same_shard } else { !is_same_shard };
                *other != account && is_well_placed
            };
            if chosen.iter().all(is_compatible) {
                chosen.push(account);
            }
        }
        // The payers come first, so their number is also the index of the payee.
        let payer_count = chosen.len() - 1;
        let leg = |(index, account)| {
            let delta = if index < payer_count { -amount } else { amount * payer_count as i64 };
            Leg::new(account, delta)
        };
        chosen.into_iter().enumerate().map(leg).collect()
    }

    /// Starts a new transfer with its first attempt.
    fn begin(&mut self, client_id: u32, legs: Rc<[Leg]>, ctx: Ctx<'_, '_>) {
        if let Some(client) = self.by_id.get_mut(&client_id) {
            client.legs = legs;
            client.started_at = ctx.now;
            client.retries = 0;
        }
        self.send_attempt(client_id, ctx);
    }

    fn send_attempt(&mut self, client_id: u32, ctx: Ctx<'_, '_>) {
        let Some(client) = self.by_id.get_mut(&client_id) else { return };
        client.attempt = client.attempt.wrapping_add(1);
        client.phase = ClientPhase::AwaitingResponse;
        let txn = AttemptId { client: client_id, attempt: client.attempt };
        let (settings, legs) = (&self.config.settings, client.legs.clone());
        let first_shard = settings.shards_of(&legs).first().copied();
        let transfer = Rc::new(Transfer { txn, legs });
        // A one-phase transfer goes straight to its only shard.
        let coordinator =
            if settings.is_one_phase(&transfer) { None } else { settings.coordinator };
        if let Some(to) = coordinator.or(first_shard) {
            ctx.trace(BankEvent::without_cost(txn, BankEventKind::Requested(transfer.clone())));
            let incarnation = self.incarnations.get(&to).copied().unwrap_or_default();
            self.router.send(to, Message::Transfer { transfer, incarnation }, ctx);
            ctx.set_timer(Timer::ClientTimeout { client_id }, settings.attempt_timeout);
        }
    }

    pub(crate) fn on_message(&mut self, from: NodeId, message: Message, ctx: Ctx<'_, '_>) {
        // If the sender belongs to a Raft group, record it as the leader. `from` becomes the ID
        // that stands for the whole group, so that it stays the same when the leader changes.
        let from = self.router.observe_sender(from);
        if let Message::Response { incarnation, .. } | Message::NewLeader(incarnation) = message {
            let latest_incarnation = self.incarnations.entry(from).or_default();
            *latest_incarnation = incarnation.max(*latest_incarnation);
        }
        match message {
            Message::Response { txn, outcome, .. } => {
                let client = self.by_id.get(&txn.client);
                if client.is_some_and(|client| {
                    client.phase == ClientPhase::AwaitingResponse && client.attempt == txn.attempt
                }) {
                    self.finish(txn.client, outcome, ctx);
                }
            }
            Message::Timestamp { txn: audit, timestamp, purpose: TimestampPurpose::Read } => {
                self.on_audit_timestamp(audit, &[timestamp], ctx);
            }
            // Calvin has no timestamps: an audit reads each shard at a position in that shard's
            // ordered log of transactions.
            Message::ReadPositions(audit, positions) => {
                self.on_audit_timestamp(audit, &positions, ctx);
            }
            Message::Sum(response) => self.on_subtotal(from, Rc::unwrap_or_clone(response), ctx),
            Message::SnapshotTooOld(audit) => {
                self.end_audit(audit, BankEventKind::AuditFailed, ctx);
            }
            _ => {}
        }
    }

    /// Completes an attempt and schedules a retry or the next transfer.
    fn finish(&mut self, client_id: u32, outcome: TransferOutcome, ctx: Ctx<'_, '_>) {
        let Some(client) = self.by_id.get_mut(&client_id) else { return };
        ctx.cancel_timer(Timer::ClientTimeout { client_id });
        client.phase = ClientPhase::Idle;
        let txn = AttemptId { client: client_id, attempt: client.attempt };
        let latency = ctx.now.since(client.started_at);
        ctx.trace(BankEvent::without_cost(txn, BankEventKind::Completed(outcome, latency)));
        // The next attempt number may not be used before its time; see `MICROS_PER_ATTEMPT`.
        let next_number_at = Time((u64::from(client.attempt) + 1) * MICROS_PER_ATTEMPT);
        let min_pause = next_number_at.since(ctx.now);
        // An `Unknown` attempt may have committed, so a retry could move the money twice.
        let is_retryable = !matches!(
            outcome,
            TransferOutcome::Committed
                | TransferOutcome::InsufficientFunds
                | TransferOutcome::Unknown
                | TransferOutcome::AccountMissing
        );
        if is_retryable && (client.is_scripted || ctx.now < self.config.workload_end) {
            let pause = RETRY_BACKOFF.full_jitter(client.retries, ctx.rng);
            client.retries += 1;
            client.phase = ClientPhase::BackingOff;
            return ctx.set_timer(Timer::Retry { client_id }, pause.max(min_pause));
        }
        if is_retryable {
            ctx.trace(BankEvent::without_cost(txn, BankEventKind::Abandoned));
        }
        if !client.is_scripted {
            let pause = self.pacer.reserve(client_id, ctx.now, min_pause);
            ctx.set_timer(Timer::NextTransfer { client_id }, pause);
        }
    }
}
