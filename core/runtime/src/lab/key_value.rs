//! The optional part of the lab interface for key-value stores.
//!
//! The runtime gives every key-value store the same client, preloads its keys, and keeps a ledger,
//! from which it checks durability and availability. In return, the store describes itself with a
//! [`KeyValueInfo`] and sets [`Lab::KEY_VALUE`] to its [`KeyValueHooks`]. Labs of other kinds need
//! nothing from this module.
//!
//! The crate root defines *ledger*.

use super::{
    AdminCommand, Builder, ClientOperation, ClusterView, ExplanationStep, Lab, PlacementView,
    PlannedOperation, ReadAttribution, Setup, TraceView,
};
use crate::metric::ledger::ReplicaLedger;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::{KeywordDoc, ParseResult, Reader};
use shardlab_placement::owners::Owners;
use shardlab_storage::{Batch, Item, Key};

/// The keywords and properties that all clusters of a key-value store share.
#[derive(Debug)]
pub struct KeyValueInfo {
    /// Read modes that may follow `reads` in the cluster statement.
    pub read_modes: &'static [KeywordDoc],
    /// Modes that a scripted client operation can select with a `by` clause.
    pub operation_modes: &'static [KeywordDoc],
    /// The cluster's placement strategy assigns keys to nodes.
    pub uses_placement: bool,
    /// The ledger records the keys of each node, as `keys(n1)` and `bytes(n1)` require.
    pub counts_keys_per_node: bool,
    /// The nodes form one consensus group, whose last voter cannot leave.
    pub is_consensus_group: bool,
    /// Writes are acknowledged without waiting for replicas that are down. A nemesis destroys only
    /// as many disks as the cluster can survive losing, and counts such a replica as one of them
    /// until it has caught up.
    pub acks_without_down_replicas: bool,
}

impl KeyValueInfo {
    /// Base value for struct update syntax.
    pub const DEFAULT: Self = Self {
        read_modes: &[],
        operation_modes: &[],
        uses_placement: false,
        counts_keys_per_node: false,
        is_consensus_group: false,
        acks_without_down_replicas: false,
    };
}

/// The lowest and highest clock drift among a cluster's nodes, in parts per million. A slow clock
/// has a negative drift.
#[derive(Clone, Copy, Debug, Default)]
pub struct DriftRange {
    pub slowest_ppm: i32,
    pub fastest_ppm: i32,
}

/// Connects lab `L` to the shared client, the `load` statement and the ledger.
///
/// A lab implements this trait for a unit struct. The methods take `&self` only so that
/// [`Lab::KEY_VALUE`] can hold a trait object.
///
/// A store receives the keys of `load` statements in one of two ways. Either the runtime writes
/// them to disk, using `Capabilities::preloaded_replicas`, `initial_replicas` and `preload`, or the
/// store puts them in its nodes' configuration and reports them through `preloaded`.
pub trait KeyValueHooks<L: Lab>: ReadAttribution<L> {
    /// The configuration of the client with this short name, such as `c1`.
    fn client_config(
        &self,
        spec: &L::Spec,
        short_name: &str,
        built: &<L::Spec as Setup>::Built,
        builder: &Builder<'_, L>,
    ) -> L::Config;

    /// Translates an operation into a request to a client; `None` if the store does not support it.
    fn client_request(&self, operation: &ClientOperation) -> Option<L::Request>;

    /// Translates a command into a request to its node; `None` if the store does not support it.
    fn admin_request(&self, command: &AdminCommand) -> Option<L::Request>;

    /// Number of operations in a client's queue; zero for other nodes.
    fn queued_count(&self, process: &L) -> u64;

    /// The nodes to whose disks the runtime writes a loaded key.
    fn initial_replicas(&self, _built: &<L::Spec as Setup>::Built, _key: &Key) -> Owners {
        Owners::NONE
    }

    /// Writes loaded items to a disk before the run starts.
    fn preload(&self, _disk: &mut L::Durable, _items: &Rc<Batch>) {}

    /// The loaded items that a node's configuration carries, if any.
    fn preloaded(&self, _config: &L::Config) -> Option<Vec<Item>> {
        None
    }

    /// How the key space is divided among the nodes, for drawing.
    fn placement_view(
        &self,
        _cluster: ClusterView<'_, L>,
        _built: &<L::Spec as Setup>::Built,
    ) -> Option<PlacementView> {
        None
    }

    /// The number of under-replicated keys, for a store in which the ledger alone cannot tell which
    /// copies are replicas. `None` leaves the count to the ledger.
    fn under_replicated(
        &self,
        _cluster: ClusterView<'_, L>,
        _ledger: &ReplicaLedger,
    ) -> Option<u64> {
        None
    }

    /// Whether some replicas are missing, and all of them are on their way. Such a state violates
    /// neither `always replicated` nor the deadline of `eventually replicated`. If the run ends in
    /// it, `replicated` is untested.
    fn is_replicating(
        &self,
        _monitor: &L::Monitor,
        _cluster: ClusterView<'_, L>,
        _ledger: &ReplicaLedger,
        _replicas: usize,
    ) -> bool {
        false
    }

    /// Whether some group that holds keys is waiting for a running leader that reaches a majority.
    /// An election is no `outage`, but `eventually available` sees no recovery until it is over.
    fn awaits_leader(&self, _cluster: ClusterView<'_, L>, _ledger: &ReplicaLedger) -> bool {
        false
    }

    /// The reason why some live key cannot be served now, even if a running node holds it. For
    /// example, its replicas may lack a quorum. The `available` invariant asks after every event.
    fn outage(
        &self,
        monitor: &L::Monitor,
        cluster: ClusterView<'_, L>,
        ledger: &ReplicaLedger,
        planned: &[PlannedOperation],
    ) -> Option<&'static str>;

    /// Parses one of `KeyValueInfo::operation_modes`.
    fn parse_mode(&self, reader: &mut Reader<'_, '_>) -> ParseResult<<L::Spec as Setup>::Mode> {
        reader.fail(String::from("this lab has no operation modes"))
    }

    /// The causal chain behind the client response that is trace event `seq`; may be empty.
    fn explain_event(&self, _trace: TraceView<'_>, _seq: u32) -> Vec<ExplanationStep> {
        Vec::new()
    }
}
