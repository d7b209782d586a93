//! Type-erased cluster specifications, built clusters and lab-specific commands.
//!
//! The scenario parser and the session reach a lab's hooks through these handles, without knowing
//! the lab's types. [`super`] explains the pattern: a `handle!` wraps a trait object, which is
//! implemented for the lab's own value in a `Typed`. The terms are defined in [`crate::lab`].

use super::{Config, Durable, DynEq, LabMetrics, Message, Process, Request, Typed};
use crate::lab::{
    Bug, BuildContext, Builder, Capabilities, ClientOperation, ClusterNames, ClusterSpec,
    ClusterSyntax, ClusterUsage, ClusterView, CommandGoal, CommandHooks, CommandInfo, CommonConfig,
    DriftRange, ExplanationStep, InspectionHooks, KeyLocation, Lab, LabInfo, PlacementView,
    ScriptEvent, Setup, TopologyChange, TraceView,
};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::any::Any;
use core::fmt::Debug;
use core::ops::DerefMut;
use dyn_clone::DynClone;
use shardlab_base::text::{ParseResult, Reader};
use shardlab_base::{NodeId, NodeTable};
use shardlab_placement::owners::Owners;
use shardlab_sim::World;
use shardlab_storage::{Batch, Key};

handle! {
    /// The parsed cluster statement of any lab.
    Spec(Rc<dyn DynSpec>) for L::Spec
}

impl PartialEq for Spec {
    fn eq(&self, other: &Self) -> bool {
        self.0.dyn_eq(&*other.0)
    }
}

impl Eq for Spec {}

/// Operations on a `Spec`. Most forward to the corresponding hook of the lab.
pub trait DynSpec: DynEq {
    /// Keywords and capabilities of the cluster's lab.
    fn lab(&self) -> &'static LabInfo;
    /// Properties that depend on the cluster's options.
    fn capabilities(&self, common: &CommonConfig) -> Capabilities;
    /// See [`Setup::names`].
    fn names(&self) -> ClusterNames<'_>;
    /// See [`ClusterUsage::WithBugs`].
    fn misconfiguration(&self, bugs: &[Bug]) -> Option<String>;
    /// Whether the command belongs to this lab; `unsupported_command` may still reject it.
    fn accepts_command(&self, command: &LabCommand) -> bool;
    /// Whether the planted bug belongs to this lab.
    fn defines_bug(&self, bug: Bug) -> bool;
    /// The reason why this cluster cannot run the command, if any.
    fn unsupported_command(&self, command: &LabCommand) -> Option<String>;
    /// The reason why the command cannot follow the `earlier` ones, if any.
    fn unmet_precondition<'c>(
        &self,
        command: &'c LabCommand,
        earlier: Box<dyn Iterator<Item = &'c LabCommand> + 'c>,
    ) -> Option<String>;
    /// The reason why this cluster cannot use the operation mode, if any.
    fn unsupported_mode(&self, mode: &OperationMode) -> Option<String>;
    /// See [`CommandHooks::restores_initial_state`].
    fn restores_initial_state(
        &self,
        command: &LabCommand,
        common: &CommonConfig,
        resolve: &dyn Fn(&str) -> Vec<String>,
    ) -> Option<bool>;
    /// Checks limits shared with the lab's other clusters, and reports errors through `reader`.
    fn check_shared_limits(&self, reader: &mut Reader<'_, '_>, others: &[&Spec])
    -> ParseResult<()>;
    /// A warning if clock drift is unsafe for this cluster or `modes`.
    fn clock_drift_warning(&self, drift: DriftRange, modes: &[OperationMode]) -> Option<String>;
    /// Creates the cluster's empty metrics.
    fn new_metrics(&self) -> LabMetrics;
    fn build(&self, context: &mut dyn BuildContext) -> ClusterState;
    fn apply_topology_changes(
        &self,
        state: &ClusterState,
        changes: &[TopologyChange],
        context: &mut dyn BuildContext,
    );
    /// Adds the named nodes on behalf of a command of the kind `CommandKind::AddNodes`.
    fn add_nodes(
        &self,
        command: &LabCommand,
        short_names: &[&str],
        state: &ClusterState,
        context: &mut dyn BuildContext,
    );
    /// The configuration of the named client; `None` unless the lab is a key-value store.
    fn client_config(
        &self,
        name: &str,
        state: &ClusterState,
        context: &mut dyn BuildContext,
    ) -> Option<Config>;
    /// Translates an operation into a request to a client; `None` if the lab does not support it.
    fn client_request(&self, operation: &ClientOperation) -> Option<Request>;
    /// The causal chain behind the client response whose trace sequence number is `seq`.
    fn explain_event(&self, trace: TraceView<'_>, seq: u32) -> Vec<ExplanationStep>;
    /// Writes the scenario's initial keys to a node's disk before the run starts.
    fn preload(&self, durable: &mut Durable, batch: &Rc<Batch>);
}

impl<L: Lab> DynSpec for Typed<L, L::Spec> {
    fn lab(&self) -> &'static LabInfo {
        L::INFO
    }

    fn capabilities(&self, common: &CommonConfig) -> Capabilities {
        self.0.capabilities(common)
    }

    fn names(&self) -> ClusterNames<'_> {
        self.0.names()
    }

    fn misconfiguration(&self, bugs: &[Bug]) -> Option<String> {
        self.0.usage_warning(ClusterUsage::WithBugs(bugs))
    }

    fn accepts_command(&self, command: &LabCommand) -> bool {
        command.get::<L>().is_some()
    }

    fn defines_bug(&self, bug: Bug) -> bool {
        bug.get::<L>().is_some()
    }

    fn unsupported_command(&self, command: &LabCommand) -> Option<String> {
        self.0.usage_warning(ClusterUsage::Command(command.get::<L>()?))
    }

    fn unmet_precondition<'c>(
        &self,
        command: &'c LabCommand,
        earlier: Box<dyn Iterator<Item = &'c LabCommand> + 'c>,
    ) -> Option<String> {
        let earlier = Box::new(earlier.filter_map(LabCommand::get::<L>));
        self.0.usage_warning(ClusterUsage::Sequence { command: command.get::<L>()?, earlier })
    }

    fn unsupported_mode(&self, mode: &OperationMode) -> Option<String> {
        self.0.usage_warning(ClusterUsage::Mode(*mode.get::<L>()?))
    }

    fn restores_initial_state(
        &self,
        command: &LabCommand,
        common: &CommonConfig,
        resolve: &dyn Fn(&str) -> Vec<String>,
    ) -> Option<bool> {
        L::Spec::restores_initial_state(command.get::<L>()?, common, resolve)
    }

    fn check_shared_limits(
        &self,
        reader: &mut Reader<'_, '_>,
        others: &[&Spec],
    ) -> ParseResult<()> {
        let others: Vec<&L::Spec> = others.iter().filter_map(|other| other.get::<L>()).collect();
        self.0
            .usage_warning(ClusterUsage::Alongside(&others))
            .map_or(Ok(()), |reason| reader.fail(reason))
    }

    fn clock_drift_warning(&self, drift: DriftRange, modes: &[OperationMode]) -> Option<String> {
        let modes: Vec<_> = modes.iter().filter_map(OperationMode::get::<L>).copied().collect();
        self.0.usage_warning(ClusterUsage::Drift { drift, modes: &modes })
    }

    fn new_metrics(&self) -> LabMetrics {
        LabMetrics::new::<L>(L::Metrics::default())
    }

    fn build(&self, context: &mut dyn BuildContext) -> ClusterState {
        ClusterState::new::<L>(self.0.build(&mut Builder::new(context)))
    }

    fn apply_topology_changes(
        &self,
        state: &ClusterState,
        changes: &[TopologyChange],
        context: &mut dyn BuildContext,
    ) {
        if let Some(state) = state.get::<L>() {
            self.0.apply_changes(state, changes, &mut Builder::new(context));
        }
    }

    fn add_nodes(
        &self,
        command: &LabCommand,
        short_names: &[&str],
        state: &ClusterState,
        context: &mut dyn BuildContext,
    ) {
        let (Some(command), Some(state)) = (command.get::<L>(), state.get::<L>()) else { return };
        let mut builder = Builder::new(context);
        for short_name in short_names {
            self.0.add_node(command, short_name, state, &mut builder);
        }
    }

    fn client_config(
        &self,
        name: &str,
        state: &ClusterState,
        context: &mut dyn BuildContext,
    ) -> Option<Config> {
        let builder = Builder::new(context);
        let config = L::KEY_VALUE?.client_config(&self.0, name, state.get::<L>()?, &builder);
        Some(Config::new::<L>(config))
    }

    fn client_request(&self, operation: &ClientOperation) -> Option<Request> {
        L::KEY_VALUE?.client_request(operation).map(Request::new::<L>)
    }

    fn explain_event(&self, trace: TraceView<'_>, seq: u32) -> Vec<ExplanationStep> {
        L::KEY_VALUE.map_or_else(Vec::new, |store| store.explain_event(trace, seq))
    }

    fn preload(&self, durable: &mut Durable, batch: &Rc<Batch>) {
        if let Some(store) = L::KEY_VALUE {
            durable.update::<L>(|disk| store.preload(disk, batch));
        }
    }
}

handle! {
    /// A cluster's state outside its nodes, such as the initial topology.
    ClusterState(Box<dyn DynClusterState>) for <L::Spec as Setup>::Built
}

/// Object-safe forms of the lab hooks that read a built cluster's state.
pub trait DynClusterState: Any + Debug + DynClone {
    /// See [`Setup::coordinator`].
    fn coordinator(&self) -> NodeId;
    fn initial_replicas(&self, key: &Key) -> Owners;
    fn placement_view(
        &self,
        world: &World<Process>,
        nodes: &NodeTable,
        cluster: usize,
    ) -> Option<PlacementView>;
    fn locate_key(
        &self,
        world: &World<Process>,
        nodes: &NodeTable,
        cluster: usize,
        key: &str,
    ) -> Option<KeyLocation>;
    /// The reason why a command's goal, such as a node having joined, is not reached yet.
    fn pending_reason(
        &self,
        world: &World<Process>,
        nodes: &NodeTable,
        cluster: usize,
        goal: &CommandGoal,
        metrics: &LabMetrics,
    ) -> Option<String>;
}

dyn_clone::clone_trait_object!(DynClusterState);

impl<L: Lab> DynClusterState for Typed<L, <L::Spec as Setup>::Built> {
    fn coordinator(&self) -> NodeId {
        L::Spec::coordinator(&self.0)
    }

    fn initial_replicas(&self, key: &Key) -> Owners {
        L::KEY_VALUE.map_or(Owners::NONE, |store| store.initial_replicas(&self.0, key))
    }

    fn placement_view(
        &self,
        world: &World<Process>,
        nodes: &NodeTable,
        cluster: usize,
    ) -> Option<PlacementView> {
        L::KEY_VALUE?.placement_view(ClusterView::new(world, nodes, cluster), &self.0)
    }

    fn locate_key(
        &self,
        world: &World<Process>,
        nodes: &NodeTable,
        cluster: usize,
        key: &str,
    ) -> Option<KeyLocation> {
        L::Spec::locate_key(ClusterView::new(world, nodes, cluster), &self.0, key)
    }

    fn pending_reason(
        &self,
        world: &World<Process>,
        nodes: &NodeTable,
        cluster: usize,
        goal: &CommandGoal,
        metrics: &LabMetrics,
    ) -> Option<String> {
        let view = ClusterView::<L>::new(world, nodes, cluster);
        L::Spec::pending_reason(view, &self.0, metrics.get::<L>()?, goal)
    }
}

handle! {
    /// A lab-specific way to run a client operation, such as `by lease` for a Raft read.
    OperationMode(Rc<dyn DynEq>) for <L::Spec as Setup>::Mode
}

impl PartialEq for OperationMode {
    fn eq(&self, other: &Self) -> bool {
        self.0.dyn_eq(&*other.0)
    }
}

impl Eq for OperationMode {}

handle! {
    /// A lab-specific command, such as `campaign n3`.
    LabCommand(Box<dyn DynCommand>) for <L::Spec as Setup>::Command
}

impl PartialEq for LabCommand {
    fn eq(&self, other: &Self) -> bool {
        self.0.dyn_eq(&*other.0)
    }
}

impl Eq for LabCommand {}

impl DerefMut for LabCommand {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut *self.0
    }
}

/// Object-safe forms of the `CommandHooks` methods on a lab-specific command.
pub trait DynCommand: DynEq + DynClone {
    /// The lab that defines the command.
    fn lab(&self) -> &'static LabInfo;
    /// See [`CommandHooks::describe_command`].
    fn info(&self) -> CommandInfo<'_>;
    /// The altered message; `None` if the edit does not apply to it, or it is of another lab.
    fn edit_message(&self, message: &Message) -> Option<Message>;
    /// The event to record about a cluster of any lab; `None` if the command does not apply to it.
    fn report(&self, cluster: &ClusterSpec) -> Option<ScriptEvent>;
    fn set_session(&mut self, session: &str);
    /// Translates the command into a request to `node`; `None` if it does not apply to that node.
    fn command_request(
        &self,
        cluster_states: &mut [ClusterState],
        world: &World<Process>,
        nodes: &NodeTable,
        node: NodeId,
    ) -> Option<Request>;
}

dyn_clone::clone_trait_object!(DynCommand);

impl<L: Lab> DynCommand for Typed<L, <L::Spec as Setup>::Command> {
    fn lab(&self) -> &'static LabInfo {
        L::INFO
    }

    fn info(&self) -> CommandInfo<'_> {
        L::Spec::describe_command(&self.0)
    }

    fn edit_message(&self, message: &Message) -> Option<Message> {
        L::Spec::edit_message(&self.0, message.get::<L>()?).map(Message::new::<L>)
    }

    fn report(&self, cluster: &ClusterSpec) -> Option<ScriptEvent> {
        L::Spec::report(&self.0, cluster)
    }

    fn set_session(&mut self, session: &str) {
        L::Spec::set_session(&mut self.0, session);
    }

    fn command_request(
        &self,
        cluster_states: &mut [ClusterState],
        world: &World<Process>,
        nodes: &NodeTable,
        node: NodeId,
    ) -> Option<Request> {
        let cluster = ClusterView::<L>::new(world, nodes, nodes.get(node)?.cluster);
        let is_of_this_lab = cluster.config(node).is_some();
        if !is_of_this_lab {
            return None;
        }
        let erased_state = cluster_states.get_mut(cluster.cluster_index())?;
        let state = Typed::<L, _>::downcast_mut(&mut *erased_state.0)?;
        L::Spec::command_request(&self.0, state, cluster, node).map(Request::new::<L>)
    }
}
