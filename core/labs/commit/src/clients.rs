//! Closed-loop clients that issue transfers and retry transient aborts with jittered exponential
//! backoff.

use super::auditors::Auditor;
use super::escrow::STOCK;
use super::machine::Process;
use super::message::{End, Leg, Message, Note, Purpose, Request, Timer, Transfer, Txn, What};
use super::moving;
use super::node::Node;
use super::routes::Routes;
use super::setting::Setting;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::machine::Turn;
use shardlab_base::{NodeId, Span, Time};

#[derive(Clone, Debug)]
pub struct Config {
    pub setting: Rc<Setting>,
    /// `None` if each transfer's first shard coordinates it.
    pub coordinator: Option<NodeId>,
    /// Number of background transfer clients.
    pub clients: u32,
    /// Number of background clients that migrate accounts.
    pub movers: u32,
    pub auditors: u32,
    /// The oracle or sequencer that timestamps audits.
    pub stamper: Option<NodeId>,
    pub from_stock: bool,
    pub accounts: u32,
    pub across: u32,
    /// Timeout of one attempt.
    pub deadline: Span,
    /// The background workload stops at this time.
    pub until: Time,
}

const START: u64 = 2_000;
/// Exclusive upper bound of a random amount.
const AMOUNTS: u64 = 10;
const PAUSE: u64 = 2_000;
const DOUBLED: u32 = 5;

#[derive(Clone, Debug, Default)]
struct Client {
    /// Increases monotonically, across transfers.
    turn: u32,
    tries: u32,
    /// Start of the current transfer's first attempt.
    began: Time,
    legs: Rc<[Leg]>,
    waits: bool,
    /// Runs scripted commands only.
    by_hand: bool,
}

/// All clients of a bank, hosted on one node.
#[derive(Clone, Debug)]
pub struct Clients {
    pub(super) config: Rc<Config>,
    pub(super) auditors: BTreeMap<u32, Auditor>,
    pub(super) routes: Routes,
    pub(super) own: Option<Node>,
    all: BTreeMap<u32, Client>,
    /// Shard index of each account known to have migrated.
    homes: BTreeMap<u32, u8>,
    pub(super) first: u32,
    /// Last known incarnation of each coordinator; zero if absent.
    pub(super) lives: BTreeMap<NodeId, Time>,
}

type Out<'t, 'a> = &'t mut Turn<'a, Process>;

impl Clients {
    pub(super) fn boot(config: &Rc<Config>, turn: Out<'_, '_>) -> Self {
        // Derived from the clock so that attempt numbers keep increasing across restarts.
        let first = (turn.now.0 >> 8) as u32;
        let start = Client { turn: first, ..Client::default() };
        let mut all = BTreeMap::new();
        for client in (0..config.clients).chain(Txn::MOVERS..Txn::MOVERS + config.movers) {
            let after = Span(turn.rng.below(START));
            turn.arm(Timer::Next(client), after);
            all.insert(client, start.clone());
        }
        for auditor in 0..config.auditors {
            Self::pause_auditor(auditor, turn);
        }
        let (auditors, routes) = (BTreeMap::new(), Routes::new(&config.setting));
        Self {
            config: config.clone(),
            auditors,
            routes,
            own: None,
            all,
            homes: BTreeMap::new(),
            first,
            lives: BTreeMap::new(),
        }
    }

    #[must_use]
    pub fn waiting(&self) -> usize {
        self.all.values().filter(|client| client.waits).count()
    }

    pub(super) fn obey(&mut self, request: &Request, turn: Out<'_, '_>) {
        match request {
            Request::Pay(legs) => {
                // Each command takes an idle manual client, so commands can overlap.
                let mut number = if moving::goal(legs).is_some() { Txn::MOVERS } else { 0 };
                while self.all.get(&number).is_some_and(|it| !it.by_hand || it.waits) {
                    number += 1;
                }
                self.all.entry(number).or_insert_with(|| Client {
                    turn: self.first,
                    by_hand: true,
                    ..Client::default()
                });
                self.begin(number, legs.clone(), turn);
            }
            Request::Audit => self.audit_by_hand(turn),
            Request::Resolve(_) => {}
        }
    }

    pub(super) fn ring(&mut self, timer: Timer, turn: Out<'_, '_>) {
        match timer {
            Timer::Next(number) if turn.now < self.config.until => {
                let is_mover = number >= Txn::MOVERS;
                let legs = if is_mover { self.draw_move(turn) } else { self.draw(turn) };
                self.begin(number, legs, turn);
            }
            Timer::Again(number) => self.ask(number, turn),
            Timer::Silent(number) => self.end(number, End::Silent, turn),
            Timer::Audit(number) => self.audit_due(number, turn),
            Timer::Next(_) | Timer::Waited(_) | Timer::Doubt(_) => {}
            Timer::Wake | Timer::Reconcile | Timer::Raft(_) => {}
        }
    }

    /// Picks accounts on distinct shards, or two on one shard. All but the last pay the same amount
    /// to the last.
    fn draw(&self, turn: Out<'_, '_>) -> Rc<[Leg]> {
        let Config { accounts, across, setting, .. } = &*self.config;
        let shards = setting.shards.len() as u32;
        let across = (*across).min(shards).min(*accounts);
        let amount = 1 + turn.rng.below(AMOUNTS - 1) as i64;
        if self.config.from_stock {
            let account = 1 + turn.rng.below(u64::from(*accounts) - 1) as u32;
            return [Leg::new(STOCK, -amount), Leg::new(account, amount)].into();
        }
        let mut chosen: Vec<u32> = Vec::new();
        while chosen.len() < across.max(2) as usize {
            let account = turn.rng.below(u64::from(*accounts)) as u32;
            let fits = |other: &u32| {
                *other != account && (other % shards == account % shards) == (across == 1)
            };
            if chosen.iter().all(fits) {
                chosen.push(account);
            }
        }
        let last = chosen.len() - 1;
        let leg = |(place, account)| {
            let by = if place == last { amount * last as i64 } else { -amount };
            Leg::new(account, by)
        };
        chosen.into_iter().enumerate().map(leg).collect()
    }

    /// Picks an account and a destination other than its cached location.
    fn draw_move(&self, turn: Out<'_, '_>) -> Rc<[Leg]> {
        let shards = self.config.setting.shards.len() as u64;
        let account = turn.rng.below(self.config.accounts.into()) as u32;
        let from = self.homes.get(&account).map_or(account.into(), |place| u64::from(*place));
        moving::wish(account, ((from + 1 + turn.rng.below(shards - 1)) % shards) as u8)
    }

    fn begin(&mut self, number: u32, legs: Rc<[Leg]>, turn: Out<'_, '_>) {
        if let Some(client) = self.all.get_mut(&number) {
            (client.legs, client.began, client.tries) = (legs, turn.now, 0);
        }
        self.ask(number, turn);
    }

    fn ask(&mut self, number: u32, turn: Out<'_, '_>) {
        let Some(client) = self.all.get_mut(&number) else { return };
        client.turn = client.turn.wrapping_add(1);
        client.waits = true;
        let txn = Txn { client: number, turn: client.turn };
        let (setting, known) = (&self.config.setting, |account| self.homes.get(&account).copied());
        let legs = moving::addressed(&client.legs, setting, known);
        let first = setting.shards_of(&legs).first().copied();
        let transfer = Rc::new(Transfer { txn, legs });
        if let Some(to) = self.config.coordinator.or(first) {
            turn.note(Note::free(txn, What::Wanted(transfer.clone())));
            let life = self.lives.get(&to).copied().unwrap_or_default();
            self.routes.send(to, Message::Pay(transfer, life), turn);
            turn.arm(Timer::Silent(number), self.config.deadline);
        }
    }

    pub(super) fn hear(&mut self, from: NodeId, message: Message, turn: Out<'_, '_>) {
        let from = self.routes.heard(from);
        if let Message::Answer(_, _, life) | Message::Leader(life) = message {
            let known = self.lives.entry(from).or_default();
            *known = life.max(*known);
        }
        match message {
            Message::Answer(txn, end, _) => {
                let client = self.all.get(&txn.client);
                if client.is_some_and(|client| client.waits && client.turn == txn.turn) {
                    self.end(txn.client, end, turn);
                }
            }
            Message::Elsewhere(_, account, place) => {
                self.homes.insert(account, place);
            }
            Message::Stamped(audit, stamp, Purpose::Read) => {
                self.audit_stamped(audit, &[stamp], turn);
            }
            Message::Cut(audit, cut) => self.audit_stamped(audit, &cut, turn),
            Message::Sum(answer) => self.add_up(from, *answer, turn),
            Message::TooOld(audit) => self.end_audit(audit, What::Unaudited, turn),
            _ => {}
        }
    }

    /// Completes an attempt and schedules a retry or the next transfer.
    fn end(&mut self, number: u32, end: End, turn: Out<'_, '_>) {
        let Some(client) = self.all.get_mut(&number) else { return };
        turn.disarm(Timer::Silent(number));
        client.waits = false;
        let (txn, took) = (Txn { client: number, turn: client.turn }, turn.now.since(client.began));
        turn.note(Note::free(txn, What::Heard(end, took)));
        if let (End::Committed, true, Some(to)) = (end, client.by_hand, moving::goal(&client.legs))
        {
            // Only scripted migrations update the cache; background ones are discovered through
            // redirects.
            self.homes.insert(client.legs[0].account, to);
        }
        let may_pass = !matches!(end, End::Committed | End::Short | End::Silent | End::Missing);
        // A scripted command follows redirects even after `until`. The hop limit breaks forwarding
        // cycles.
        let is_near = client.tries as usize <= 2 * self.config.setting.shards.len();
        let follows = end == End::Moved && client.by_hand && is_near;
        if may_pass && turn.now < self.config.until || follows {
            let bound = PAUSE << client.tries.min(DOUBLED);
            client.tries += 1;
            // Keeps a manual client reserved during backoff.
            client.waits = client.by_hand;
            let pause = Span(turn.rng.below(bound + 1));
            turn.arm(Timer::Again(number), pause);
        } else if !client.by_hand {
            turn.arm(Timer::Next(number), Span::ZERO);
        }
    }
}
