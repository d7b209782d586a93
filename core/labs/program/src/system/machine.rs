//! A node that runs a program, as a state machine of the simulator.
//!
//! A step has three parts. The simulator's input first goes to Raft or becomes an input of the
//! program. The program then runs, and may make Raft produce more inputs for it, so this part
//! repeats until neither has anything to do. Finally the effects of both go to the simulator.
//!
//! For example, an acknowledgement lets Raft commit a command. The program applies it, resumes the
//! handler that proposed it, and replies to the client, all within the same step.
//!
//! Effects wait in an [`Outbox`] until the end of the step, for two reasons. A step that halts must
//! send nothing, and the writes of the program and of Raft must form one batch.

mod outbox;

use crate::system::client::TestClient;
use crate::system::config::{Config, ProgramRole};
use crate::system::disk::{self, Durable, StoredKeys, Write};
use crate::system::halt::Halt;
use crate::system::inspection::Inspection;
use crate::system::limits::{
    Allowance, BOOT_FUEL_PER_DISK_BYTE, CLUSTER_MEMORY_BYTES, FUEL_PER_SECOND, MAX_DISK_BYTES,
    MAX_LOG_BYTES, MAX_OUTPUT_BYTES, MAX_TIMERS, MIN_EFFECT_BYTES, STEP_FUEL, TIMER_EFFECT_BYTES,
};
use crate::system::message::{Envelope, Message, ProgramEvent, Request, Timer};
use crate::system::protocol::{self, Boot, DisplayText, Effect, Input, Step, TimerId};
use crate::system::replica::{RaftNode, Replica};
use crate::system::sandbox::Sandbox;
use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cell::OnceCell;
use outbox::Outbox;
use shardlab_base::machine::{self, Context, Machine};
use shardlab_base::{Duration, Rng, Time};
use shardlab_raft::{self as raft, Index};
use shardlab_runtime::client::{NodeEvent, Reply};

/// The page's budget counts SQL rows, each of which takes about as long as this much fuel.
const FUEL_PER_ROW: u32 = 16;
/// Creating an instance and filling its memory take about as long as this much fuel.
const INSTANTIATION_FUEL: u32 = 100_000;

type ProcessContext<'c> = Context<'c, Process>;

/// A running node. A crash discards it, and `boot` creates a new one from the disk.
#[derive(Clone, Debug)]
pub struct Process {
    config: Rc<Config>,
    /// An error if the program does not compile.
    sandbox: Result<Sandbox, Halt>,
    replica: Option<Replica>,
    client: Option<TestClient>,
    /// The program's keys as they will be once its writes are durable, which bounds the disk.
    stored_keys: StoredKeys,
    fuel: Allowance,
    output: Allowance,
    /// The program's timers that have yet to fire.
    timers: BTreeSet<TimerId>,
    /// The time for which `Timer::Apply` is set.
    apply_timer: Option<Time>,
    /// The wall clock at the program's latest step.
    wall: Time,
    /// The description of the program's present state, once somebody has asked for it.
    inspection: OnceCell<Rc<Inspection>>,
}

impl Process {
    #[must_use]
    pub fn config(&self) -> &Config {
        &self.config
    }

    #[must_use]
    pub fn raft(&self) -> Option<&RaftNode> {
        self.replica.as_ref().map(|replica| &replica.node)
    }

    pub(crate) fn replica(&self) -> Option<&Replica> {
        self.replica.as_ref()
    }

    /// What the program shows of itself. This runs on a copy, and so does not affect the run.
    #[must_use]
    pub fn inspect(&self) -> Rc<Inspection> {
        let inspect = || {
            let sandbox = self.sandbox.as_ref().map_err(Halt::clone);
            Rc::new(Inspection::new(sandbox.and_then(|sandbox| sandbox.inspect(self.wall))))
        };
        self.inspection.get_or_init(inspect).clone()
    }

    fn boot_input(&self, ctx: &mut ProcessContext<'_>) -> Input {
        let topology = &self.config.topology;
        let names = |role| topology.with_role(role).map(|member| member.name.clone()).collect();
        let group = |group| topology.in_group(group).map(|member| member.name.clone()).collect();
        Input::Boot(Box::new(Boot {
            name: self.config.member.name.clone(),
            nodes: names(ProgramRole::Node),
            clients: names(ProgramRole::Client),
            services: names(ProgramRole::Service),
            groups: (0..topology.group_count).map(group).collect(),
            disk: self
                .stored_keys
                .iter()
                .map(|(key, value)| (key.clone(), value.clone()))
                .collect(),
            seed: ctx.rng.next_u64() as u32,
            restart_count: ctx.restart_count,
        }))
    }

    /// Hands the simulator's input to Raft, or returns it in the form that the program takes.
    fn dispatch(
        &mut self,
        input: machine::Input<Self>,
        outbox: &mut Outbox,
        ctx: &mut ProcessContext<'_>,
    ) -> Option<Input> {
        match input {
            machine::Input::Message { from, message: Message::Program(envelope) } => {
                let from = self.config.topology.member(from)?.name.clone();
                return Some(Input::Message { from, body: envelope.body.clone() });
            }
            machine::Input::Timer(Timer::Program(id)) => {
                self.timers.remove(&id);
                return Some(Input::Timer { id });
            }
            machine::Input::Timer(Timer::Synced) => return Some(Input::Synced),
            machine::Input::Timer(Timer::Apply) => self.apply_timer = None,
            machine::Input::Message { from, message: Message::Raft(message) } => {
                self.replica.as_mut()?.node.receive(from, &message, &mut outbox.raft_context(ctx));
            }
            machine::Input::Timer(Timer::Raft(timer)) => {
                self.replica.as_mut()?.node.on_timer(timer, &mut outbox.raft_context(ctx));
            }
            machine::Input::Request { id, request: Request::StallApply(duration) } => {
                ctx.reply(id, Reply::Accepted);
                self.replica.as_mut()?.stall_until(ctx.now + duration);
                ctx.trace(ProgramEvent::ApplyStalled(duration));
            }
            // `step` has handled this.
            machine::Input::WriteFailed(_) => {}
        }
        None
    }

    /// Runs the program and releases the step's effects. The caller has called Raft's `begin_batch`,
    /// so that all of the step's changes to the log become one write.
    fn finish_step(
        &mut self,
        input: Option<Input>,
        mut outbox: Outbox,
        ctx: &mut ProcessContext<'_>,
    ) {
        if let Err(halt) = self.run_program(input, &mut outbox, ctx) {
            return outbox.halt(halt, ctx);
        }
        if let Some(replica) = &mut self.replica {
            replica.node.end_batch(&mut outbox.raft_context(ctx));
            let next_portion_at = replica.next_portion_at();
            if let Some(at) = next_portion_at.filter(|at| Some(*at) != self.apply_timer) {
                self.apply_timer = next_portion_at;
                ctx.set_timer(Timer::Apply, bounded_delay(at.since(ctx.now)));
            }
        }
        let log_length = self.raft().map_or(0, |node| node.log().len() as u32);
        outbox.release(log_length, self.config.topology.group_count == 1, ctx);
    }

    /// Runs the program within the fuel that this step may use.
    fn run_program(
        &mut self,
        input: Option<Input>,
        outbox: &mut Outbox,
        ctx: &mut ProcessContext<'_>,
    ) -> Result<(), Halt> {
        let allowed = self.fuel.available(ctx.now).min(STEP_FUEL.into());
        let is_boot = matches!(input, Some(Input::Boot(_)));
        // A node whose allowance is too small for a full step gets no extra fuel either.
        let is_rationed = allowed < u64::from(STEP_FUEL);
        let loaded_bytes = if is_boot && !is_rationed { self.stored_keys.bytes() } else { 0 };
        let granted = (allowed + loaded_bytes * BOOT_FUEL_PER_DISK_BYTE) as u32;
        let mut fuel = granted;
        let result = self.run_rounds(input.into_iter().collect(), &mut fuel, outbox, ctx);
        let spent = granted - fuel;
        self.fuel.spend(allowed.min(spent.into()), ctx.now);
        let work = spent + if is_boot { INSTANTIATION_FUEL } else { 0 };
        // A charge may make the page abandon the event, which it cannot do with the start of a run.
        let is_first_boot = is_boot && ctx.restart_count == 0;
        if let Some(budget) = self.config.budget.filter(|_| work > 0 && !is_first_boot) {
            // The answer is ignored, because fuel has already kept the step short.
            let _ = budget.charge(work / FUEL_PER_ROW);
        }
        match result {
            Err(Halt::StepTooLong) if is_rationed => Err(Halt::TooBusy),
            result => result,
        }
    }

    /// Alternates between the program and Raft until the program has no input left.
    fn run_rounds(
        &mut self,
        mut inputs: Vec<Input>,
        fuel: &mut u32,
        outbox: &mut Outbox,
        ctx: &mut ProcessContext<'_>,
    ) -> Result<(), Halt> {
        loop {
            if let Some(replica) = &mut self.replica {
                replica.collect_inputs(ctx.now, &mut inputs);
            }
            if inputs.is_empty() {
                return Ok(());
            }
            let effects = self.call_program(&inputs, fuel, ctx)?;
            inputs.clear();
            for effect in effects {
                self.charge_output(&effect, ctx.now)?;
                inputs.extend(self.perform(effect, outbox, ctx)?);
            }
        }
    }

    fn call_program(
        &mut self,
        inputs: &[Input],
        fuel: &mut u32,
        ctx: &ProcessContext<'_>,
    ) -> Result<Vec<Effect>, Halt> {
        let sandbox = self.sandbox.as_mut().map_err(|halt| halt.clone())?;
        let raft = self.replica.as_ref().map(|replica| replica.status(&self.config.topology));
        let step = serde_json::to_string(&Step { now: ctx.now.0, raft, inputs });
        self.wall = ctx.wall;
        self.inspection.take();
        let output = sandbox.step(&step.map_err(|_| Halt::EngineFailure)?, ctx.wall, fuel)?;
        if sandbox.memory_bytes() > CLUSTER_MEMORY_BYTES / self.config.topology.members.len() {
            return Err(Halt::OutOfMemory);
        }
        protocol::parse(&output)
    }

    fn charge_output(&mut self, effect: &Effect, now: Time) -> Result<(), Halt> {
        // Raft sends a command or a confirmation to each member of the group.
        let copies = match (effect, self.raft()) {
            (Effect::Propose { .. } | Effect::Confirm { .. }, Some(node)) => {
                node.members().voters.len()
            }
            _ => 1,
        };
        let bytes = size_of_effect(effect) * copies as u64;
        let is_allowed = self.output.spend(bytes, now);
        if is_allowed { Ok(()) } else { Err(Halt::TooMuchOutput) }
    }

    /// Carries out one effect of the program. Returns its answer if that is known at once.
    fn perform(
        &mut self,
        effect: Effect,
        outbox: &mut Outbox,
        ctx: &mut ProcessContext<'_>,
    ) -> Result<Option<Input>, Halt> {
        match effect {
            Effect::Send { to, body } => {
                let receiver = self.config.topology.named(&to).ok_or(Halt::DamagedRuntime)?;
                outbox.send(receiver.id, Envelope::new(&self.config.member, receiver, body)?);
            }
            Effect::SetTimer { id, micros } => {
                self.timers.insert(id);
                if self.timers.len() > MAX_TIMERS {
                    return Err(Halt::TooManyTimers);
                }
                ctx.set_timer(Timer::Program(id), bounded_delay(Duration::micros(micros)));
            }
            Effect::ClearTimer(id) => {
                self.timers.remove(&id);
                ctx.cancel_timer(Timer::Program(id));
            }
            Effect::Sync(changes) => {
                self.stored_keys.apply(&changes);
                if self.stored_keys.bytes() > MAX_DISK_BYTES {
                    return Err(Halt::DiskTooLarge);
                }
                outbox.sync(changes);
            }
            Effect::Log(DisplayText(text)) => outbox.events.push(ProgramEvent::Logged(text.into())),
            Effect::Throw(exception) => return Err(Halt::Threw(exception)),
            Effect::Propose { id, command } => {
                let replica = self.replica.as_mut().ok_or(Halt::DamagedRuntime)?;
                if replica.node.log().bytes() > MAX_LOG_BYTES {
                    return Err(Halt::LogTooLarge);
                }
                if !replica.propose(id, command.clone(), &mut outbox.raft_context(ctx)) {
                    return Ok(Some(Input::Refused { id }));
                }
                outbox.events.push(ProgramEvent::Proposed(command));
            }
            Effect::Confirm { id } => {
                let replica = self.replica.as_mut().ok_or(Halt::DamagedRuntime)?;
                if !replica.confirm_leadership(id, &mut outbox.raft_context(ctx)) {
                    return Ok(Some(Input::Refused { id }));
                }
                outbox.events.push(ProgramEvent::CheckedLeadership);
            }
            Effect::Compact { index, state } => {
                let replica = self.replica.as_mut().ok_or(Halt::DamagedRuntime)?;
                replica.node.compact(Index(index), state, &mut outbox.raft_context(ctx));
            }
            Effect::Test(effect) => {
                let client = self.client.as_mut().ok_or(Halt::DamagedRuntime)?;
                client.handle(effect, ctx.true_time, &mut outbox.events)?;
            }
        }
        Ok(None)
    }
}

/// A delay is never zero, or a timer could be set again for ever at the same instant. Nor can it be
/// so long that the simulator's time overflows.
fn bounded_delay(delay: Duration) -> Duration {
    const MAX_DELAY: Duration = Duration::seconds(365 * 24 * 3_600);
    delay.clamp(Duration::micros(1), MAX_DELAY)
}

/// How much of a node's output allowance an effect uses.
fn size_of_effect(effect: &Effect) -> u64 {
    let content_bytes = match effect {
        Effect::Send { body: json, .. }
        | Effect::Propose { command: json, .. }
        | Effect::Compact { state: json, .. } => json.bytes(),
        Effect::Sync(changes) => disk::changed_bytes(changes),
        Effect::Log(DisplayText(text)) => text.len() as u64,
        Effect::Test(effect) => effect.bytes(),
        Effect::SetTimer { .. } | Effect::ClearTimer(_) => return TIMER_EFFECT_BYTES,
        Effect::Throw(_) | Effect::Confirm { .. } => 0,
    };
    content_bytes.max(MIN_EFFECT_BYTES)
}

impl Machine for Process {
    type Config = Rc<Config>;
    type Durable = Durable;
    type Write = Write;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Reply = Reply;
    type TraceEvent = NodeEvent<ProgramEvent>;

    fn boot(config: &Rc<Config>, durable: &Durable, ctx: &mut ProcessContext<'_>) -> Self {
        let mut outbox = Outbox::default();
        let is_first_start = ctx.restart_count == 0;
        let replica = config.member.group.map(|group| {
            let raft_ctx = &mut outbox.raft_context(ctx);
            let mut replica = Replica::start(&config.topology, group, &durable.raft, raft_ctx);
            replica.node.begin_batch();
            // A test that cuts off the leader is easier to write and to follow if that is n1.
            let first_member = config.topology.in_group(group).next().map(|member| member.id);
            if is_first_start && first_member == Some(config.member.id) {
                replica.node.campaign(raft_ctx);
            }
            replica
        });
        let mut process = Self {
            config: config.clone(),
            sandbox: Sandbox::new(&config.source),
            replica,
            client: TestClient::new(config),
            stored_keys: durable.keys.clone(),
            fuel: Allowance::new(FUEL_PER_SECOND, ctx.now, ctx.restart_count),
            output: Allowance::new(MAX_OUTPUT_BYTES, ctx.now, ctx.restart_count),
            timers: BTreeSet::new(),
            apply_timer: None,
            wall: ctx.wall,
            inspection: OnceCell::new(),
        };
        // The parser accepts a statement without programs even if there is no engine.
        let is_idle_without_engine = config.source.is_empty() && process.sandbox.is_err();
        if !is_idle_without_engine {
            let input = process.boot_input(ctx);
            process.finish_step(Some(input), outbox, ctx);
        }
        process
    }

    fn step(&mut self, input: machine::Input<Self>, ctx: &mut ProcessContext<'_>) {
        // After a failed write, the contents of the disk are unknown until the node restarts.
        if let machine::Input::WriteFailed(_) = input {
            return ctx.halt();
        }
        let mut outbox = Outbox::default();
        if let Some(replica) = &mut self.replica {
            replica.node.begin_batch();
        }
        let input = self.dispatch(input, &mut outbox, ctx);
        self.finish_step(input, outbox, ctx);
    }

    fn apply_write(durable: &mut Durable, write: Write) {
        write.apply(durable);
    }

    fn tear_write(write: Write, rng: &mut Rng) -> Option<Write> {
        write.tear(rng)
    }

    fn wiped_disk(_: &Rc<Config>) -> Durable {
        Durable { raft: raft::Durable::blank(), ..Durable::default() }
    }

    /// Only Raft's log can be corrupted, because the API gives a program no way to detect damage.
    fn corrupt(durable: &mut Durable, rng: &mut Rng) -> bool {
        durable.raft.corrupt(rng)
    }

    fn disk_bytes(durable: &Durable) -> u64 {
        durable.keys.bytes() + durable.raft.bytes()
    }

    fn message_bytes(message: &Message) -> u64 {
        message.bytes()
    }

    fn write_bytes(write: &Write) -> u64 {
        write.bytes()
    }
}
