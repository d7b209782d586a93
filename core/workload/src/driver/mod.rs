//! The driver, which turns a workload into statements at the right times.
//!
//! The driver does no I/O. Its caller invokes `poll` at the time that `next_wakeup` gives, performs
//! the returned [`Action`]s, and passes each statement's result to `on_result`. A client has at
//! most one outstanding statement, and each must get exactly one result.
//!
//! ```text
//! New ─▶ Setup ─▶ Running ─▶ Draining ─▶ FinalAudit ─▶ Finished
//! ```
//!
//! `admin` runs the set-up and the audits, `pool` creates requests and assigns them to clients, and
//! `client` runs one request. `lib.rs` defines the terms.

mod admin;
mod client;
mod pool;

use crate::workloads::Generator;
use crate::{RequestCost, TrafficEvent, TrafficSpec, Unhashed, WorkloadChange};
use admin::Admin;
use alloc::{format, rc::Rc, string::String, vec::Vec};
use pool::ClientPool;
use shardlab_base::{Duration, Rng, Time};
use shardlab_runtime::client::Backoff;
use shardlab_sql::{Reply, SqlError, SqlState};

/// The client that runs the set-up and the audits. The others are numbered from 1.
pub const ADMIN_CLIENT: u32 = 0;

/// The name of a client's database session. The set-up recognizes its own jobs by this name.
#[must_use]
pub fn session_name(client: u32) -> String {
    format!("client {client}")
}

/// Something that the driver's caller must do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Run one statement on the client's connection and pass the result to `on_result`.
    Execute { client: u32, sql: String },
    /// Pass the event to the checker and the metrics.
    Event(TrafficEvent),
}

/// The stage that a workload has reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    New,
    Setup,
    Running,
    /// Waiting for the requests in progress.
    Draining,
    FinalAudit,
    Finished,
}

/// The inputs and outputs of one call of the driver.
struct Context<'a> {
    now: Time,
    rng: &'a mut Rng,
    generator: Rc<Generator>,
    stale_reads: bool,
    actions: Vec<Action>,
}

impl Context<'_> {
    fn emit(&mut self, event: TrafficEvent) {
        self.actions.push(Action::Event(event));
    }

    fn execute(&mut self, client: u32, sql: impl Into<String>) {
        self.actions.push(Action::Execute { client, sql: sql.into() });
    }

    /// The time at which to try again, after a random pause.
    fn retry_time(&mut self, backoff: Backoff, earlier_retries: u32) -> Time {
        self.now + backoff.equal_jitter(earlier_retries, self.rng)
    }
}

pub(crate) fn error_text(error: &SqlError) -> Rc<str> {
    format!("{} {}", error.state.code(), error.message).into()
}

/// A ROLLBACK that timed out may have left its block open, so it must be repeated.
fn timed_out(result: &Result<Reply, SqlError>) -> bool {
    result.as_ref().is_err_and(|error| error.state == SqlState::QueryCanceled)
}

/// The clients of one workload, and of those that replace it.
#[derive(Clone, Debug)]
pub struct Traffic {
    generator: Rc<Generator>,
    shard_count: u32,
    max_staleness: Option<Duration>,
    phase: Phase,
    admin: Admin,
    pool: ClientPool,
    /// The workload that starts when this one has finished.
    successor: Option<TrafficSpec>,
    is_stopping: bool,
    /// The driver has been created, stopped or given a successor since it last advanced.
    needs_poll: bool,
    seed: u64,
    /// When `needs_poll` was last served. No request arrives before then, whatever `from` says.
    requested_at: Time,
    /// Time of the latest call.
    now: Time,
}

impl Traffic {
    #[must_use]
    pub fn new(spec: TrafficSpec, shard_count: u32, now: Time) -> Self {
        Self {
            generator: Rc::new(Generator::new(spec)),
            shard_count,
            max_staleness: None,
            phase: Phase::New,
            admin: Admin::default(),
            pool: ClientPool::default(),
            successor: None,
            is_stopping: false,
            needs_poll: true,
            seed: 0,
            requested_at: now,
            now,
        }
    }

    /// Declares that an autocommit SELECT may read a consistent snapshot that is up to this old.
    #[must_use]
    pub fn with_max_staleness(self, max_staleness: Option<Duration>) -> Self {
        Self { max_staleness, ..self }
    }

    /// Drivers with equal seeds generate the same requests for a workload with a rate or `from`.
    #[must_use]
    pub fn with_seed(self, seed: u64) -> Self {
        Self { seed, ..self }
    }

    /// Attributes a statement's cost to the client's current request.
    pub fn add_cost(&mut self, client: u32, cost: &RequestCost) {
        self.pool.add_cost(client, cost);
    }

    #[must_use]
    pub fn spec(&self) -> &TrafficSpec {
        &self.generator.spec
    }

    #[must_use]
    pub fn phase(&self) -> Phase {
        self.phase
    }

    /// Stops at the next `poll`. Requests in progress finish, and a final audit follows.
    pub fn stop(&mut self) {
        self.is_stopping = true;
        self.needs_poll = true;
        self.successor = None;
    }

    /// Stops, then runs `spec` on the same connections. Unique sequences continue.
    pub fn replace(&mut self, spec: TrafficSpec, shard_count: u32) {
        self.stop();
        self.successor = Some(spec);
        self.shard_count = shard_count;
    }

    /// Changes the settings for the requests that arrive from now on, or those of the successor if
    /// there is one. Requests that are queued or in progress keep theirs. The caller must `poll`.
    pub fn change(
        &mut self,
        change: &WorkloadChange,
        now: Time,
        rng: &mut Rng,
    ) -> Result<(), String> {
        if let Some(successor) = &mut self.successor {
            *successor = successor.changed(change)?;
            return Ok(());
        }
        if !self.has_future_requests() {
            return Err("the workload has stopped".into());
        }
        self.generator = Rc::new(Generator::new(self.spec().changed(change)?));
        if self.phase == Phase::Running {
            let mut cx = self.context(now, rng);
            self.pool.on_settings_changed(&mut cx);
        }
        Ok(())
    }

    /// Whether this workload or its successor may still create requests.
    #[must_use]
    pub fn has_future_requests(&self) -> bool {
        let is_active = matches!(self.phase, Phase::New | Phase::Setup | Phase::Running);
        self.successor.is_some() || (is_active && !self.is_stopping)
    }

    #[must_use]
    pub fn is_finished(&self) -> bool {
        self.phase == Phase::Finished && self.successor.is_none()
    }

    /// When `poll` is next due. The time may have passed after `stop` or `replace`.
    #[must_use]
    pub fn next_wakeup(&self) -> Option<Time> {
        let immediate = self.needs_poll.then_some(self.now);
        let start =
            self.spec().start.filter(|start| self.phase == Phase::Setup && *start > self.now);
        [immediate, start, self.admin.next_wakeup(), self.pool.next_wakeup()]
            .into_iter()
            .flatten()
            .min()
    }

    /// Does whatever is due. Early calls are harmless.
    pub fn poll(&mut self, now: Time, rng: &mut Rng) -> Vec<Action> {
        self.advance(self.context(now, rng))
    }

    pub fn on_result(
        &mut self,
        client: u32,
        result: &Result<Reply, SqlError>,
        now: Time,
        rng: &mut Rng,
    ) -> Vec<Action> {
        let mut cx = self.context(now, rng);
        match client {
            ADMIN_CLIENT => self.admin.on_result(result, &mut cx),
            _ => self.pool.on_result(client, result, &mut cx),
        }
        self.advance(cx)
    }

    fn context<'a>(&self, now: Time, rng: &'a mut Rng) -> Context<'a> {
        Context {
            now,
            rng,
            generator: self.generator.clone(),
            stale_reads: self.max_staleness.is_some(),
            actions: Vec::new(),
        }
    }

    /// Does whatever is due at `cx.now`, and returns all actions of this call.
    fn advance(&mut self, mut cx: Context<'_>) -> Vec<Action> {
        if self.needs_poll {
            self.requested_at = cx.now;
        }
        self.now = cx.now;
        self.needs_poll = false;
        self.pool.wake_clients(&mut cx);
        while let Some(phase) = self.next_phase(&mut cx) {
            self.phase = phase;
        }
        if self.phase == Phase::Running {
            self.pool.admit_requests(&mut cx);
        }
        self.admin.poll(&mut cx);
        cx.actions
    }

    /// Performs the transition out of the current phase if it is due, and returns the new phase.
    fn next_phase(&mut self, cx: &mut Context<'_>) -> Option<Phase> {
        // The admin client cannot be cancelled while it awaits a result. The transition is then
        // tried again when that result arrives.
        match self.phase {
            Phase::New | Phase::Setup if self.is_stopping => {
                self.admin.try_cancel().then_some(Phase::Finished)
            }
            Phase::New => {
                self.admin.start_setup(self.shard_count, cx);
                Some(Phase::Setup)
            }
            Phase::Setup => {
                let is_due = self.spec().start.is_none_or(|start| start <= cx.now);
                (is_due && self.admin.is_idle()).then(|| self.start_traffic(cx))
            }
            Phase::Running if self.is_stopping || self.pool.is_exhausted(cx.now) => {
                self.pool.stop();
                cx.emit(TrafficEvent::Stopped);
                Some(Phase::Draining)
            }
            // Periodic audits go on until the last request has ended.
            Phase::Draining if self.pool.is_idle() => {
                self.admin.try_cancel().then(|| self.finish_draining(cx))
            }
            Phase::FinalAudit if self.admin.is_idle() => Some(Phase::Finished),
            // An audit that cannot finish must not hold up the next workload.
            Phase::FinalAudit if self.successor.is_some() && self.admin.is_retrying() => {
                self.admin.try_cancel().then_some(Phase::Finished)
            }
            Phase::Running | Phase::Draining | Phase::FinalAudit => None,
            Phase::Finished => {
                let spec = self.successor.take()?;
                self.switch_to(spec, cx);
                Some(Phase::New)
            }
        }
    }

    fn start_traffic(&mut self, cx: &mut Context<'_>) -> Phase {
        let spec = self.spec();
        cx.emit(TrafficEvent::Started {
            summary: spec.summary().into(),
            dataset: spec.workload.dataset(),
            level: spec.checked_level(),
            max_staleness: Unhashed(self.max_staleness),
            workload: Unhashed(Rc::new(spec.workload.clone())),
        });
        self.pool.start(self.requested_at, self.seed, cx);
        self.admin.start_periodic_audits(cx);
        Phase::Running
    }

    /// Starts the final audit. A successor that only changes the load needs neither that nor a
    /// set-up.
    fn finish_draining(&mut self, cx: &mut Context<'_>) -> Phase {
        if let Some(spec) =
            self.successor.take_if(|successor| successor.workload == cx.generator.spec.workload)
        {
            self.switch_to(spec, cx);
            return Phase::Setup;
        }
        self.admin.start_final_audit(cx);
        Phase::FinalAudit
    }

    fn switch_to(&mut self, spec: TrafficSpec, cx: &mut Context<'_>) {
        self.generator = Rc::new(Generator::new(spec));
        cx.generator = self.generator.clone();
        self.is_stopping = false;
    }
}
