//! The commands that the controller accepts, and the reasons for which it rejects them. Operators
//! and balancers issue most commands, and servers report new groups and disks. The [crate
//! documentation](crate) defines the terms.

use crate::cause::{LoadStats, MoveCause, SplitCause};
use crate::configuration::ShardId;
use crate::topology::FailureDomains;
use alloc::rc::Rc;
use serde::{Deserialize, Serialize};
use shardlab_base::NodeId;
use shardlab_base::hash::tagged;
use shardlab_raft::host::GroupId;

/// The way in which a command names a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum GroupSelector {
    Group(GroupId),
    /// The group that was created because this node joined the cluster.
    FoundedBy(NodeId),
}

tagged!(GroupSelector { 0 Group(payload), 1 FoundedBy(payload) });

/// A request for a new configuration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ControllerCommand {
    /// Adds a group, spread across failure domains on the nodes with the fewest replicas.
    Join {
        selector: GroupSelector,
        /// Relative weight in percent.
        capacity: u32,
        replicas: u32,
        /// Candidate nodes.
        machines: Rc<[NodeId]>,
        /// The failure domains of those nodes.
        zones: FailureDomains,
    },
    /// Reports that a joining group has a leader and has adopted this epoch. The epoch keeps a
    /// delayed report from activating the group after it has left and joined again.
    Ready(GroupId, u32),
    Leave(GroupSelector),
    Move(ShardId, GroupId),
    /// Records that a node restarted with an empty disk.
    NewDisk {
        node: NodeId,
        disk_id: u64,
    },
    /// Cancels the shard's migration. `Pause` and `Resume` also act on the migration.
    Cancel(ShardId),
    Pause(ShardId),
    Resume(ShardId),
    /// Sets or removes the migration rate limit, in bytes per second.
    Throttle(Option<u64>),
    Split {
        key: Rc<str>,
        cause: SplitCause,
    },
    /// Merges the key's region into its left neighbour.
    Merge(Rc<str>),
    /// Moves a shard to even out load. The statistics record the imbalance that prompted the move.
    BalanceLoad(ShardId, GroupId, LoadStats),
    BalanceSize {
        shard: ShardId,
        to: GroupId,
        /// Sizes of the source and the target group.
        group_bytes: [u64; 2],
    },
    /// Moves a region to its neighbour's group in preparation for a merge.
    Colocate(ShardId, GroupId),
    /// Moves one of the group's replicas from the first node to the second.
    MoveReplica(GroupId, [NodeId; 2], MoveCause),
    /// Marks or unmarks a node as one from which all leaders and replicas are to be moved away.
    Drain {
        node: NodeId,
        drained: bool,
    },
    /// Moves the region that contains the key at apply time.
    MoveKey(Rc<str>, GroupId),
    /// Runs the inner command only if the epoch is still current.
    IfEpoch(u32, Rc<Self>),
    /// Runs the inner `Cancel`, `Pause` or `Resume` on the region that contains the key at apply
    /// time. The inner command's shard ID is a placeholder.
    ForKey(Rc<str>, Rc<Self>),
    /// Creates an empty shard, which must have the next ID, in the ready group with the fewest
    /// shards. Only for services that address shards by ID, since no keys are rehashed.
    AddShard(ShardId),
}

tagged!(ControllerCommand {
    0 Join { selector, capacity, replicas, machines, zones },
    1 Leave(payload),
    2 Move(a, b),
    3 Ready(a, b),
    4 NewDisk { node, disk_id },
    5 Cancel(payload),
    6 Pause(payload),
    7 Resume(payload),
    8 Throttle(payload),
    9 Split { key, cause },
    10 Merge(payload),
    11 BalanceLoad(a, b, c),
    12 Colocate(a, b),
    13 MoveKey(a, b),
    14 IfEpoch(a, b),
    15 ForKey(a, b),
    16 BalanceSize { shard, to, group_bytes },
    17 MoveReplica(a, b, c),
    18 Drain { node, drained },
    19 AddShard(payload),
});

/// A command with the unique ID by which the controller recognizes its duplicates.
#[derive(Clone, Debug)]
pub struct IssuedCommand {
    pub id: u64,
    pub command: Rc<ControllerCommand>,
}

/// The reason why a command produced no configuration. See [`ControllerError::message`] for the
/// meaning of each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum ControllerError {
    Duplicate = 0,
    AlreadyMember = 1,
    UnknownGroup = 2,
    LastGroup = 3,
    /// The shard does not exist or is already on the target.
    InvalidShard = 4,
    LimitReached = 5,
    Superseded = 6,
    /// The command stays pending until the joining group has a leader.
    GroupNotReady = 7,
    InvalidBoundary = 8,
    NotColocated = 9,
    HashSharded = 10,
    StaleEpoch = 11,
    /// The shard has not moved since its creation or last split, merge or cancellation.
    NoMigration = 12,
    Unchanged = 13,
    Expired = 14,
    HistoryFull = 15,
}

impl ControllerError {
    #[must_use]
    pub fn message(self) -> &'static str {
        match self {
            Self::Duplicate => "the command was already executed",
            Self::AlreadyMember => "the group is already a member",
            Self::UnknownGroup => "the group is not a member",
            Self::LastGroup => "the last group cannot leave",
            Self::InvalidShard => "the shard does not exist or is already on that group",
            Self::LimitReached => "too many groups or shards have been created",
            Self::GroupNotReady => "the group has no leader yet",
            Self::InvalidBoundary => "no range can be split or merged at that key",
            Self::NotColocated => "the ranges belong to different groups; move one of them first",
            Self::HashSharded => "splits and merges require range sharding",
            Self::StaleEpoch => "the command is based on an outdated configuration",
            Self::NoMigration => "the shard has no migration to cancel",
            Self::Unchanged => "the setting is already in effect",
            Self::Expired => "the command is too old to tell whether it was already executed",
            Self::HistoryFull => {
                "too many configurations wait for a group to catch up; resume any paused move and \
                 restart any group that is down"
            }
            Self::Superseded => "a later conflicting command was already executed",
        }
    }
}
