//! The type-erased state machine that the simulator runs, with its configuration and disk.
//!
//! [`Process`] implements `Machine` for the nodes of every lab. Each step converts the input to the
//! lab's types, calls the lab's own state machine, and erases the effects that it emits.
//!
//! [`super`] explains the pattern: a `handle!` wraps a trait object, which is implemented for the
//! lab's own value in a `Typed`. The type `L` that identifies a lab is also its state machine,
//! hence `Typed<L, L>`.

use super::{ClusterMonitor, Message, Request, Timer, TraceEvent, Typed};
use crate::client::Reply;
use crate::lab::hooks::CommandHooks;
use crate::lab::{AdminCommand, ClusterView, Field, GroupStatus, InspectionHooks, Lab, WorkLimit};
use crate::session::Progress;
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::any::Any;
use core::fmt::Debug;
use core::ops::DerefMut;
use dyn_clone::DynClone;
use shardlab_base::machine::{Context, Effect, Input, Machine};
use shardlab_base::{NodeTable, Rng};
use shardlab_sim::World;
use shardlab_storage::Item;

handle! {
    /// A running node of any lab.
    Process(Box<dyn DynProcess>) for L
}

impl DerefMut for Process {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut *self.0
    }
}

impl Machine for Process {
    type Config = Config;
    type Durable = Durable;
    type Write = Write;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Reply = Reply;
    type TraceEvent = TraceEvent;

    fn boot(config: &Config, durable: &Durable, ctx: &mut Context<'_, Self>) -> Self {
        config.boot(durable, ctx)
    }

    fn apply_write(durable: &mut Durable, write: Write) {
        write.0.apply(durable);
    }

    #[inline]
    fn step(&mut self, input: Input<Self>, ctx: &mut Context<'_, Self>) {
        self.0.handle(input, ctx);
    }

    fn tear_write(write: Write, rng: &mut Rng) -> Option<Write> {
        write.0.tear(rng)
    }

    fn new_disk(config: &Config) -> Durable {
        config.new_disk()
    }

    fn wiped_disk(config: &Config) -> Durable {
        config.wiped_disk()
    }

    fn corrupt(durable: &mut Durable, rng: &mut Rng) -> bool {
        durable.0.as_mut().is_some_and(|disk| disk.corrupt(rng))
    }

    fn disk_bytes(durable: &Durable) -> u64 {
        durable.0.as_ref().map_or(0, |disk| disk.bytes())
    }

    fn message_bytes(message: &Message) -> u64 {
        message.bytes()
    }

    /// The number of log entries or similar items, each of which costs simulated CPU time.
    fn message_entries(message: &Message) -> u64 {
        message.entries()
    }

    /// A compact stand-in for the message in the trace. `digest` is the hash of the send event.
    fn summarize_for_trace(message: &Message, digest: u64) -> Option<Message> {
        message.summarize_for_trace(digest)
    }

    fn write_bytes(write: &Write) -> u64 {
        write.0.bytes()
    }

    fn write_seeks(write: &Write) -> u32 {
        write.0.seeks()
    }
}

/// Converts an effect of lab `L` into one that the simulator can carry out.
#[inline]
fn erase_effect<L: Lab>(effect: Effect<L>) -> Effect<Process> {
    match effect {
        Effect::Send { to, message, admission } => {
            Effect::Send { to, message: Message::new::<L>(message), admission }
        }
        Effect::SetTimer { timer, after } => {
            Effect::SetTimer { timer: Timer::new::<L>(timer), after }
        }
        Effect::CancelTimer(timer) => Effect::CancelTimer(Timer::new::<L>(timer)),
        Effect::Notify(timer) => Effect::Notify(Timer::new::<L>(timer)),
        Effect::ReadDisk { timer, bytes } => {
            Effect::ReadDisk { timer: Timer::new::<L>(timer), bytes }
        }
        Effect::Persist(write) => Effect::Persist(Write::new::<L>(write)),
        Effect::Fence => Effect::Fence,
        Effect::Reply { id, reply } => Effect::Reply { id, reply },
        Effect::Trace(event) => Effect::Trace(TraceEvent::new::<L>(event)),
        Effect::Halt => Effect::Halt,
    }
}

/// Converts an input to the types of lab `L`; `None` if it belongs to another lab.
#[inline]
fn downcast_input<L: Lab>(input: Input<Process>) -> Option<Input<L>> {
    Some(match input {
        Input::Message { from, message } => {
            Input::Message { from, message: message.into_inner::<L>()? }
        }
        Input::Timer(timer) => Input::Timer(timer.get::<L>()?),
        Input::Request { id, request } => {
            Input::Request { id, request: request.get::<L>()?.clone() }
        }
        Input::WriteFailed(error) => Input::WriteFailed(error),
    })
}

/// Operations on a `Process`. Most forward to one of the lab's hooks.
pub trait DynProcess: Any + Debug + DynClone {
    /// Steps the machine. Inputs that belong to another lab are ignored.
    fn handle(&mut self, input: Input<Process>, ctx: &mut Context<'_, Process>);
    /// See [`CommandHooks::restore_client`].
    fn restore_client(&mut self, crashed: &Process);
    /// Node state for the inspector.
    fn state_fields(&self, nodes: &NodeTable) -> Vec<Field>;
    /// Computes part of an expensive request, such as re-placing all keys, so that the UI can
    /// render in between. Simulated time does not advance. Deducts the units of work done from
    /// `budget`, and returns true when none are left to do.
    fn precompute_request(&mut self, request: &Request, budget: &mut u64) -> bool;
    /// The progress of that work; `None` between requests.
    fn precompute_progress(&self) -> Option<Progress>;
    fn work_limit(&self) -> Option<WorkLimit>;
    /// Decides which node a scenario means by `leader`: the one with the highest rank. The rank is
    /// the term in which the node leads or, with several Raft groups, how many of them it leads.
    fn leader_rank(&self) -> Option<u32>;
    /// The term in which the node leads the named Raft group.
    fn group_leader_term(&self, name: &str) -> Option<u32>;
    /// Number of operations in a client's queue.
    fn queued_count(&self) -> u64;
    /// See [`InspectionHooks::runs_open_loop`].
    fn runs_open_loop(&self) -> bool;
    /// The number of the scenario's statements that the node has queued. The run limits it.
    fn waiting_statements(&self) -> usize;
}

dyn_clone::clone_trait_object!(DynProcess);

impl<L: Lab> DynProcess for Typed<L, L> {
    fn handle(&mut self, input: Input<Process>, ctx: &mut Context<'_, Process>) {
        if let Some(input) = downcast_input(input) {
            // `run_mapped` gives the lab a typed context and erases each effect that it emits.
            ctx.run_mapped(erase_effect::<L>, |ctx| self.0.step(input, ctx));
        }
    }

    fn restore_client(&mut self, crashed: &Process) {
        if let Some(crashed) = crashed.get::<L>() {
            L::Spec::restore_client(&mut self.0, crashed);
        }
    }

    fn state_fields(&self, nodes: &NodeTable) -> Vec<Field> {
        (L::FORMAT.state)(&self.0, nodes)
    }

    fn precompute_request(&mut self, request: &Request, budget: &mut u64) -> bool {
        let (Some(hooks), Some(request)) = (L::PRECOMPUTE, request.get::<L>()) else {
            return true;
        };
        hooks.precompute_request(&mut self.0, request, budget)
    }

    fn precompute_progress(&self) -> Option<Progress> {
        L::PRECOMPUTE?.precompute_progress(&self.0)
    }

    fn work_limit(&self) -> Option<WorkLimit> {
        Some(L::PRECOMPUTE?.work_limit())
    }

    fn leader_rank(&self) -> Option<u32> {
        L::Spec::leader_rank(&self.0)
    }

    fn group_leader_term(&self, name: &str) -> Option<u32> {
        L::Spec::group_leader_term(&self.0, name)
    }

    fn runs_open_loop(&self) -> bool {
        L::Spec::runs_open_loop(&self.0)
    }

    fn queued_count(&self) -> u64 {
        L::KEY_VALUE.map_or(0, |store| store.queued_count(&self.0))
    }

    fn waiting_statements(&self) -> usize {
        L::Spec::waiting_statements(&self.0)
    }
}

handle! {
    /// The configuration of a node of any lab.
    Config(Rc<dyn DynConfig>) for L::Config
}

/// Operations on a `Config`, each forwarded to the lab that it belongs to.
pub trait DynConfig: Any + Debug {
    fn boot(&self, durable: &Durable, ctx: &mut Context<'_, Process>) -> Process;
    fn new_disk(&self) -> Durable;
    /// The disk after a fault has erased it.
    fn wiped_disk(&self) -> Durable;
    /// Creates the invariant checker for the node's cluster.
    fn new_monitor(&self) -> ClusterMonitor;
    /// See [`InspectionHooks::raft_groups`].
    fn raft_groups(
        &self,
        world: &World<Process>,
        nodes: &NodeTable,
        cluster: usize,
    ) -> Vec<GroupStatus>;
    /// Summary of the node's disk.
    fn describe_disk(&self, durable: &Durable) -> Option<String>;
    /// Initial key-value items carried by the configuration.
    fn preloaded(&self) -> Option<Vec<Item>>;
    /// Translates an operator's command, such as leave; `None` if the lab does not support it.
    fn admin_request(&self, command: &AdminCommand) -> Option<Request>;
    /// Translates `change-rate`; `None` if the node generates no load of its own.
    fn rate_request(&self, rate_millionths: Option<u64>) -> Option<Request>;
}

impl<L: Lab> DynConfig for Typed<L, L::Config> {
    fn boot(&self, durable: &Durable, ctx: &mut Context<'_, Process>) -> Process {
        let durable = durable.get::<L>().expect("a disk is created from its node's configuration");
        Process::new(ctx.run_mapped(erase_effect::<L>, |ctx| L::boot(&self.0, durable, ctx)))
    }

    fn new_disk(&self) -> Durable {
        Durable::new::<L>(L::new_disk(&self.0))
    }

    fn wiped_disk(&self) -> Durable {
        Durable::new::<L>(L::wiped_disk(&self.0))
    }

    fn raft_groups(
        &self,
        world: &World<Process>,
        nodes: &NodeTable,
        cluster: usize,
    ) -> Vec<GroupStatus> {
        L::Spec::raft_groups(ClusterView::new(world, nodes, cluster))
    }

    fn new_monitor(&self) -> ClusterMonitor {
        ClusterMonitor::new::<L>(L::Monitor::default())
    }

    fn describe_disk(&self, durable: &Durable) -> Option<String> {
        (L::FORMAT.disk)(&self.0, durable.get::<L>()?)
    }

    fn preloaded(&self) -> Option<Vec<Item>> {
        L::KEY_VALUE?.preloaded(&self.0)
    }

    fn admin_request(&self, command: &AdminCommand) -> Option<Request> {
        L::KEY_VALUE?.admin_request(command).map(Request::new::<L>)
    }

    fn rate_request(&self, rate_millionths: Option<u64>) -> Option<Request> {
        L::Spec::rate_request(&self.0, rate_millionths).map(Request::new::<L>)
    }
}

/// The disk of a node of any lab. The default value belongs to no lab.
#[derive(Clone, Debug, Default)]
pub struct Durable(Option<Box<dyn DynDurable>>);

impl Durable {
    fn new<L: Lab>(durable: L::Durable) -> Self {
        Self(Some(Box::new(Typed::<L, _>::new(durable))))
    }

    /// The typed disk, if it belongs to lab `L`.
    #[must_use]
    pub fn get<L: Lab>(&self) -> Option<&L::Durable> {
        Typed::<L, _>::downcast(self.0.as_deref()?)
    }

    /// Modifies the disk, if it belongs to lab `L`.
    pub fn update<L: Lab>(&mut self, update: impl FnOnce(&mut L::Durable)) {
        if let Some(erased) = self.0.as_deref_mut()
            && let Some(disk) = Typed::<L, _>::downcast_mut(erased)
        {
            update(disk);
        }
    }
}

/// Operations on a `Durable`.
trait DynDurable: Any + Debug + DynClone {
    fn corrupt(&mut self, rng: &mut Rng) -> bool;
    fn bytes(&self) -> u64;
}

dyn_clone::clone_trait_object!(DynDurable);

impl<L: Lab> DynDurable for Typed<L, L::Durable> {
    fn corrupt(&mut self, rng: &mut Rng) -> bool {
        L::corrupt(&mut self.0, rng)
    }

    fn bytes(&self) -> u64 {
        L::disk_bytes(&self.0)
    }
}

/// A disk write of any lab.
#[derive(Clone, Debug)]
pub struct Write(Box<dyn DynWrite>);

impl Write {
    fn new<L: Lab>(write: L::Write) -> Self {
        Self(Box::new(Typed::<L, _>::new(write)))
    }
}

/// Operations on a `Write`.
trait DynWrite: Debug + DynClone {
    fn apply(self: Box<Self>, durable: &mut Durable);
    /// The part of the write that survives a crash in its middle, if any.
    fn tear(self: Box<Self>, rng: &mut Rng) -> Option<Write>;
    fn bytes(&self) -> u64;
    fn seeks(&self) -> u32;
}

dyn_clone::clone_trait_object!(DynWrite);

impl<L: Lab> DynWrite for Typed<L, L::Write> {
    fn apply(self: Box<Self>, durable: &mut Durable) {
        durable.update::<L>(|disk| L::apply_write(disk, self.0));
    }

    fn tear(self: Box<Self>, rng: &mut Rng) -> Option<Write> {
        L::tear_write(self.0, rng).map(Write::new::<L>)
    }

    fn bytes(&self) -> u64 {
        L::write_bytes(&self.0)
    }

    fn seeks(&self) -> u32 {
        L::write_seeks(&self.0)
    }
}
