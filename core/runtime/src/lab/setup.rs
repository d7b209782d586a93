//! How a lab builds a cluster from its parsed statement. Its other hooks are in [`super::hooks`].
//!
//! Before a run starts, the runtime calls [`Setup::build`] for each cluster. The lab registers its
//! nodes through a [`Builder`] and gives each a configuration, from which the node boots. Later
//! statements such as `join n4` reach the lab as a [`TopologyChange`]. The terms are defined in the
//! crate root and in [`super`].

use super::{Bug, Capabilities, ClusterNames, Config, Lab, OperationMode, Process, Request, Spec};
use crate::client::{Op, OpKind, Timeouts};
use crate::session::precomputed::Precomputed;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::Debug;
use core::marker::PhantomData;
use core::ops::{Deref, DerefMut};
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_base::{BudgetRef, Duration, NodeId, Role, Time};
use shardlab_placement::Strategy;
use shardlab_placement::failure_domain::FailureDomain;
use shardlab_placement::keys::KeySet;
use shardlab_placement::strategy::PlacementCost;
use shardlab_sim::World;
use shardlab_storage::{Item, Key, Value};

/// A cluster as declared in a scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterSpec {
    /// Empty for an unnamed cluster.
    pub name: String,
    /// Lab-specific settings.
    pub lab_spec: Spec,
    pub common: CommonConfig,
}

impl ClusterSpec {
    /// The scenario keyword for this kind of cluster, such as `raft` or the strategy `modulo`.
    #[must_use]
    pub fn keyword(&self) -> &'static str {
        let lab = self.lab_spec.lab();
        if lab.uses_placement() { self.common.strategy.keyword() } else { lab.keyword() }
    }

    /// The properties that depend on the cluster's options.
    #[must_use]
    pub fn capabilities(&self) -> Capabilities {
        self.lab_spec.capabilities(&self.common)
    }

    /// Estimated work of the placement strategy, for rejecting oversized scenarios; `None` if the
    /// cluster places no keys with it.
    pub(crate) fn placement_cost(&self) -> Option<PlacementCost> {
        let places_keys =
            self.lab_spec.lab().uses_placement() || self.capabilities().preloaded_replicas > 0;
        places_keys.then(|| self.common.strategy.estimate_cost(self.common.nodes.into()))
    }
}

/// Configuration shared by all kinds of cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommonConfig {
    /// How keys are assigned to nodes.
    pub strategy: Strategy,
    /// Initial node count.
    pub nodes: u32,
    /// The number of copies of each key.
    pub replicas: u32,
    pub timeouts: Timeouts,
}

impl CommonConfig {
    /// The defaults, which the options of the cluster statement then override.
    #[must_use]
    pub fn new(strategy: Strategy) -> Self {
        Self {
            strategy,
            nodes: 3,
            replicas: 1,
            timeouts: Timeouts { attempt: Duration::millis(250), deadline: Duration::seconds(1) },
        }
    }

    /// Parses comma-separated options, delegating all but timeouts to `parse_lab_option`.
    pub fn parse_options(
        &mut self,
        reader: &mut Reader<'_, '_>,
        mut parse_lab_option: impl FnMut(&mut Reader<'_, '_>, &mut Self) -> ParseResult<()>,
    ) -> ParseResult<()> {
        while reader.peek().is_some() {
            if !self.parse_timeout(reader)? {
                parse_lab_option(reader, self)?;
            }
            if !reader.accept(",") {
                break;
            }
        }
        self.extend_deadline_to_timeout();
        Ok(())
    }

    /// Raises the deadline so that the first attempt gets its full timeout. This must be repeated
    /// after the last option, because `deadline` may follow `timeout` and lower it again.
    pub(super) fn extend_deadline_to_timeout(&mut self) {
        self.timeouts.deadline = self.timeouts.deadline.max(self.timeouts.attempt);
    }

    /// Parses a `timeout` or `deadline` option; returns false if neither is next.
    pub fn parse_timeout(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<bool> {
        match reader.peek_text() {
            "timeout" => {
                reader.next_token();
                self.timeouts.attempt = reader.duration("a client timeout per attempt")?;
                self.extend_deadline_to_timeout();
            }
            "deadline" => {
                reader.next_token();
                self.timeouts.deadline =
                    reader.duration("a client deadline across all attempts")?;
            }
            _ => return Ok(false),
        }
        Ok(true)
    }
}

/// A cluster-level change. Nodes are given by name, since a lab need not simulate them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TopologyChange {
    Join(JoiningNode),
    /// Removes the named node. If it runs a state machine, the runtime also tells it to leave.
    Leave(Rc<str>),
    /// Sets a node's weight, in hundredths. As with `Leave`, a running node is also told.
    Weight {
        node: Rc<str>,
        weight: u32,
    },
    /// Splits a range at the key.
    Split(Rc<str>),
    /// Merges the range that starts at the key into its predecessor.
    Merge(Rc<str>),
    /// Moves a key's partition to the named node.
    Move {
        key: Rc<str>,
        to: Rc<str>,
    },
}

/// A node that a `join` statement adds to a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoiningNode {
    /// Name within the cluster.
    pub short_name: Rc<str>,
    /// Name as written in the scenario.
    pub name: Rc<str>,
    /// Placement weight, in hundredths.
    pub weight: u32,
}

/// An operation that a scenario issues through a client.
#[derive(Clone, Debug)]
pub enum ClientOperation {
    Get(Key),
    /// Writes a key; a tombstone value deletes it.
    Put(Key, Value),
    /// An atomic batch with an optional [`Setup::Mode`]; not every store supports batches.
    Batch(Rc<[Op]>, Option<OperationMode>),
}

/// A kind of operation that the scenario makes its clients issue.
#[derive(Clone, Debug)]
pub struct PlannedOperation {
    /// The region of the client; for traffic, that of its first client.
    pub region: u32,
    pub kind: OpKind,
    pub mode: Option<OperationMode>,
    /// The time from which the cluster must be able to serve it.
    pub from: Time,
    /// The time from which the cluster need no longer be able to serve it, or `Time::NEVER`.
    pub until: Time,
}

/// For labs without operation modes. Cannot be constructed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NoMode(());

/// For labs without commands of their own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoCommand {}

/// Runtime services available to a lab while it builds or changes a cluster.
pub trait BuildContext {
    /// The statement of the cluster that is being built.
    fn cluster(&self) -> &ClusterSpec;
    /// The planted bugs that the scenario enables.
    fn bugs(&self) -> &[Bug];
    /// The real-time limit for long work that cannot be split into steps; `None` if unlimited.
    fn budget(&self) -> BudgetRef;
    /// The node of the cluster with that short name.
    fn find(&self, short_name: &str) -> Option<NodeId>;
    fn nodes_with_role(&self, role: Role) -> Vec<NodeId>;
    /// A node's rack and geographic region. The scenario may assign them by either of its names.
    fn location(&self, short_name: &str, full_name: &str) -> FailureDomain;
    /// The racks and regions of the scenario.
    fn locations(&self) -> &[crate::scenario::ast::LocationSpec];
    /// The longest round-trip time between two of `nodes`, which must be registered. Uses the
    /// median latencies that untimed statements set, and ignores faults.
    fn max_round_trip(&self, nodes: &[NodeId]) -> Duration;
    /// Also counts the machines that have a rack or region, and may join later.
    fn max_round_trip_with_newcomers(&self, nodes: &[NodeId]) -> Duration;
    fn short_name(&self, node: NodeId) -> String;
    fn full_name(&self, short_name: &str) -> String;
    /// A node's initial placement weight, in hundredths.
    fn weight(&self, short_name: &str) -> u32;
    /// All keys that the scenario loads into the cluster.
    fn key_set(&self) -> KeySet;
    /// The first `limit` items that the scenario loads into the cluster. Warns if there are more.
    fn items(&mut self, limit: usize) -> Vec<Item>;
    /// Warns the user that a size limit let the cluster load only `loaded_count` of its keys.
    fn report_truncated_load(&mut self, loaded_count: usize);
    /// The results of the labs' work before the run. Empty while an incremental session is still
    /// doing that work; the session then builds the cluster again.
    fn precomputed(&self) -> &Precomputed;
    /// Allocates a node ID. Nodes must be passed to `install` in the order of their registration.
    fn register_node(&mut self, short_name: &str, role: Role) -> NodeId;
    /// Adds a node's machine to the world, without starting it.
    fn install(&mut self, node: NodeId, config: Config);
    fn world(&mut self) -> &mut World<Process>;
    /// Turns a node on, if it is off.
    fn start(&mut self, node: NodeId);
    /// Sends a request to a node, as a statement of the scenario would.
    fn request(&mut self, node: NodeId, request: Request);
    /// Sends a request that takes much real time to handle. The node first computes the result in
    /// short steps, while simulated time stands still, and then receives the request before any
    /// other event.
    fn request_after_precompute(&mut self, node: NodeId, request: Request);
}

/// A [`BuildContext`] that takes and returns the types of lab `L`.
pub struct Builder<'a, L> {
    context: &'a mut dyn BuildContext,
    lab: PhantomData<L>,
}

impl<'a, L: Lab> Builder<'a, L> {
    pub(super) fn new(context: &'a mut dyn BuildContext) -> Self {
        Self { context, lab: PhantomData }
    }

    /// The planted bugs of this lab that the scenario enables.
    pub fn bugs(&self) -> impl Iterator<Item = L::Bug> {
        self.context.bugs().iter().filter_map(|bug| bug.get::<L>())
    }

    /// See [`BuildContext::install`].
    pub fn install(&mut self, node: NodeId, config: L::Config) {
        self.context.install(node, Config::new::<L>(config));
    }

    /// See [`BuildContext::request`].
    pub fn request(&mut self, node: NodeId, request: L::Request) {
        self.context.request(node, Request::new::<L>(request));
    }

    /// See [`BuildContext::request_after_precompute`].
    pub fn request_after_precompute(&mut self, node: NodeId, request: L::Request) {
        self.context.request_after_precompute(node, Request::new::<L>(request));
    }

    /// Modifies a node's disk directly, without simulating a write.
    pub fn preload(&mut self, node: NodeId, update: impl FnOnce(&mut L::Durable)) {
        self.context.world().preload(node, |durable| durable.update::<L>(update));
    }
}

impl<'a, L> Deref for Builder<'a, L> {
    type Target = dyn BuildContext + 'a;

    fn deref(&self) -> &Self::Target {
        self.context
    }
}

impl<L> DerefMut for Builder<'_, L> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        self.context
    }
}

/// Builds and resizes a cluster. Implemented by a lab's parsed cluster statement.
pub trait Setup: Debug + Eq + Sized + 'static {
    /// The handle that `build` returns for later calls, with data such as the nodes' IDs.
    type Built: Clone + Debug;
    type Process: Lab;
    /// A per-operation option, such as `by lease` on a Raft read.
    type Mode: Copy + Debug + PartialEq + Eq;
    /// A lab-specific command; see `LabInfo::commands`.
    type Command: Clone + Debug + PartialEq + Eq;

    /// The properties that depend on the cluster's options.
    fn capabilities(&self, common: &CommonConfig) -> Capabilities;

    /// The cluster's own names that other statements can use.
    fn names(&self) -> ClusterNames<'_> {
        ClusterNames::default()
    }

    /// Creates the cluster's nodes.
    fn build(&self, builder: &mut Builder<'_, Self::Process>) -> Self::Built;

    /// The node that holds the placement map, at which reports such as `explain` are recorded. The
    /// default is the pseudo-node that stands for no node.
    fn coordinator(_built: &Self::Built) -> NodeId {
        NodeId::WORLD
    }

    /// Carries out the changes of one command, which has a change for each node that it names. They
    /// arrive together so that a lab can move its data only once. The default ignores them.
    fn apply_changes(
        &self,
        _built: &Self::Built,
        _changes: &[TopologyChange],
        _builder: &mut Builder<'_, Self::Process>,
    ) {
    }
}
