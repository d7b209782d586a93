//! The insides of the database, as far as observers may see them.
//!
//! A part reaches the database only through SQL, but its observer has to check claims such as "no
//! personal value left its region". The lab therefore describes its messages, log entries and disks
//! in the types of this module, which leave out routing and replication.
//!
//! The crate root defines *part* and *observer*.

use crate::Payload;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_raft::EntryId;
use shardlab_raft::host::GroupId;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::metadata::{MetadataReply, MetadataRequest};
use shardlab_sql::shard::{Effects, ShardRequest, ShardResponse, TransferBatch};
use shardlab_sql::txn::TxnContext;
use shardlab_sql::{Reply, SqlError, Value};

/// A request that a shard has applied from its Raft log, and its outcome.
#[derive(Clone, Copy, Debug)]
pub struct AppliedRequest<'a> {
    pub shard: usize,
    pub context: &'a TxnContext,
    pub request: &'a ShardRequest,
    pub response: &'a ShardResponse,
    /// The outcome for the shard's data, such as the row changes that the request committed.
    pub effects: &'a Effects,
}

/// The contents of a message on the network.
#[derive(Debug)]
pub enum SentMessage<'a> {
    /// A statement on its way to a gateway. `client` is the name of its session.
    Statement {
        client: &'a Rc<str>,
        text: &'a str,
    },
    /// A gateway's answer to a statement. After a timeout, it has neither a reply nor an error.
    Result {
        client: &'a str,
        text: &'a Rc<str>,
        reply: Option<&'a Reply>,
        error: Option<&'a SqlError>,
        catalog: Option<&'a Catalog>,
    },
    /// A message between the instances of one part on two nodes.
    Part(&'a dyn Payload),
    /// A gateway's request to a shard, with the transaction to which it belongs.
    ShardRequest {
        context: &'a TxnContext,
        request: &'a ShardRequest,
    },
    ShardResponse(&'a ShardResponse),
    /// Rows of a shard that is moving to another group.
    Transfer(&'a TransferBatch),
    /// Requests to the metadata service, which stores the catalog and issues timestamps.
    MetadataRequests(Vec<&'a MetadataRequest>),
    MetadataReplies {
        replies: Vec<&'a MetadataReply>,
        /// The catalog that accompanies the last reply.
        catalog: Option<&'a Catalog>,
    },
    /// A message without user data, or one of Raft, whose data shows on the receiver's disk.
    Other,
}

/// Identifies one node's log of one Raft group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogId {
    pub node: NodeId,
    pub group: GroupId,
}

/// The last entry that has been visited in each node's log of each Raft group.
pub type LogPositions = BTreeMap<LogId, EntryId>;

/// Receives stored values with their node, and with the name of their table if that is known.
pub type DiskVisitor<'v> = &'v mut dyn FnMut(NodeId, Option<&str>, &[Value]);

/// The disks of a cluster's nodes.
pub trait Disks {
    /// Visits the user data that has been stored beyond `positions`, and advances those.
    fn visit_new_values(&self, positions: &mut LogPositions, visit: DiskVisitor<'_>);
}
