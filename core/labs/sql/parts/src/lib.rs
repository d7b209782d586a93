//! Parts: the components that an application puts around its database, such as caches and
//! consumers.
//!
//! A scenario deploys a part with a command such as `cache posts, ttl 1s`. The part then sees the
//! workload's statements before the database does, and may answer, rewrite or delay them, or run
//! statements of its own. The cache, for example, answers a repeated SELECT from a cache node, and
//! invalidates that entry when an UPDATE passes. A part reaches the database only through SQL.
//!
//! # Terms
//!
//! - An *application node* is a node that runs parts: `clients`, which also runs the workload, a
//!   cache node such as `cache1`, or a *worker* such as `worker1`, which does background work.
//! - A *kind* ([`PartKind`]) describes a command, such as `cache`. [`KINDS`] lists them all.
//! - A *deployment* ([`Deployment`]) is one use of that command, and a [`PartSpec`] holds its
//!   parsed settings.
//! - A [`Part`] is the state machine of a deployment on one node. It has no I/O, and acts through
//!   its [`PartContext`].
//! - The *host* ([`Host`]) runs the parts of one node, and passes statements between them.
//! - A *call* ([`Call`]) is a statement on its way through the parts.
//! - A *token* is a number that a part attaches to a statement or timer, and gets back with the
//!   result or when the timer fires.
//! - A *tick* is the interval at which nodes send keep-alives ([`PartConfig::tick`]).
//! - The *workload* is the scenario's generated traffic. A *script* is a client whose statements
//!   the scenario spells out, and which bypasses the parts.
//!
//! These terms concern the checking of parts:
//!
//! - The *trace* is the list of all events of a run. A `seq` is the sequence number of one of them,
//!   unless its documentation says otherwise.
//! - An *observer* ([`Observer`]) measures and checks a deployment from outside the simulated
//!   system.
//! - A *verdict* ([`Verdict`]) says that an invariant held, that it was violated, or that it is
//!   *untested*, because the run could not have revealed a violation.
//! - A *planted bug* ([`bugs::PartBug`]) is a deliberate error that a scenario can switch on, to
//!   show that an observer detects it.
//!
//! These terms concern the database:
//!
//! - A *gateway* is a node that receives statements, plans them and sends requests to the shards.
//! - A *row ID* is a hidden integer that follows the declared columns of a stored row. A row keeps
//!   it when it moves to another shard.
//! - A shard's *share* of a commit is the changes to the rows that it stores. The shards apply
//!   their shares at different times, and the commit is *settled* once all have done so.
//! - A *row event* reports one committed change of a row to the observers. A schema change can
//!   alter rows without any.
//! - A *reference table* is stored in full on every shard.
//! - An *asynchronous index* is updated some time after the commit, so a lookup may miss a recent
//!   write.
//!
//! Two parts keep a table's data elsewhere, which many others must allow for:
//!
//! - `salt` spreads the increments of a *salted* counter over extra rows, its *sub-keys*, in a
//!   *side table* such as `posts_salts`. A read adds them up (see [`hot`]).
//! - A *standby* is an asynchronous copy of a *source* table. If the source is lost, the standby is
//!   *promoted*, and statements are redirected to it.
//!
//! # The boundary with the lab
//!
//! The SQL lab depends on this crate, so a part cannot name the lab's nodes, messages or checkers.
//! The lab supplies a [`PartConfig`] and performs each [`PartEffect`]. It shows observers its
//! events as an [`Observation`], its messages as a [`SentMessage`], and its data as [`Tables`] and
//! [`Disks`]. Its gateways enforce the pools and throttles of [`limits`].
//!
//! # Modules
//!
//! - The parts themselves: `saga`, `lifecycle` (expiry and retention), `feeds`
//!   (consumers and standbys), `migration`, `backup`, `buffer`, `cache`, `hot`, `users`,
//!   `follow_user`, `residency`, `egress` and `limits`.
//! - Running them: `kind` parses a deployment, and `admission` refuses unsafe ones. `host` passes
//!   the calls along, `context` and `node` carry the effects, and `takeover` replaces lost workers.
//!   `change` retires the parts that a scenario changes or removes.
//! - Understanding statements: `sql`, `shape`, `usage` and `prepared`.
//! - Checking: `observer` and `observers`, which see the database through `tables` and `cluster`.
//!   `bugs` collects the planted bugs that the parts declare. `pruning` bounds the memory of the
//!   observers, and `versions` combines their verdicts on a part that was changed.
#![no_std]

extern crate alloc;

pub mod admission;
mod backup;
mod buffer;
pub mod bugs;
mod cache;
mod change;
mod cluster;
mod config;
mod context;
pub mod diversion;
pub mod egress;
mod feeds;
mod follow_user;
pub mod geography;
mod host;
pub mod hot;
mod impact;
mod keyed;
mod kind;
mod lifecycle;
pub mod limits;
mod migration;
mod node;
mod observer;
mod observers;
mod padding;
mod prepared;
mod pruning;
mod quoted_sql;
mod renames;
mod residency;
mod saga;
mod session;
pub mod shape;
mod sql;
mod tables;
mod takeover;
mod usage;
mod users;
mod versions;

pub use backup::BackupPeriods;
pub use cache::CachedResult;
pub use change::Revision;
pub use cluster::{AppliedRequest, DiskVisitor, Disks, LogId, LogPositions, SentMessage};
pub use config::{ClusterOptions, MAX_PART_NODES, PartConfig};
pub use context::{Call, Caller, PartContext, PartId, PartResult};
pub use feeds::cursor::is_cursor_table;
pub use host::{Host, Output};
pub use kind::{BackgroundWork, Deployment, OptionHelp, PartKind};
pub use migration::migration_source;
pub use node::{Node, PartEffect, RunsParts};
pub use observer::{
    ClusterState, Observation, Observer, ObserverView, Status, StatusLine, Verdict,
};
pub use observers::{ObservedPart, Observers};
pub use quoted_sql::parse_quoted_sql;
pub use session::ClientId;
pub use sql::Sql;
pub use tables::{ColumnRename, CommittedTables, StoredRow, TableSnapshot, Tables, pins_snapshot};

use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::any::Any;
use core::fmt::Debug;
use core::hash::{Hash, Hasher};
use dyn_clone::DynClone;
use feeds::Redirected;
use impact::{Impact, ImpactKind};
use shardlab_base::hash::StableHasher;
use shardlab_base::text::{ParseResult, Reader};
use shardlab_base::{Duration, MessageClass, NodeId, Time};
use shardlab_sql::catalog::Catalog;
use shardlab_sql::parse::statement::Statement;
use shardlab_sql::shard::ValueVisitor;

/// Every kind of part. A statement passes through the deployed parts in this order.
pub const KINDS: &[PartKind] = &[
    // Workflows.
    saga::KIND,
    // Expiry deletes rows as the application would. Its statements must follow a promoted standby,
    // invalidate the cache, and remove a row's sub-keys and copies.
    lifecycle::EXPIRY,
    // Change feed consumers.
    feeds::consumer::KIND,
    feeds::standby::KIND,
    // Schema changes.
    migration::KIND,
    backup::KIND,
    // Caching and buffering. A flush passes through the cache, and so invalidates it.
    buffer::KIND,
    cache::KIND,
    // Time partitions.
    lifecycle::RETENTION,
    // Hot keys.
    hot::DETECT,
    hot::SALT,
    hot::COPY,
    // Geography.
    users::KIND,
    follow_user::KIND,
    residency::KIND,
    egress::KIND,
    // Connections.
    limits::retry::KIND,
    limits::pool::KIND,
    limits::throttle::KIND,
];

/// Whether an error comes from a fault, a conflict or overload, so that a retry may succeed.
///
/// After some of these errors, such as 08007 and 40003, the statement may have committed. Only an
/// idempotent statement can therefore be retried on this evidence alone.
fn is_transient(error: &shardlab_sql::SqlError) -> bool {
    const TRANSIENT_CLASSES: [&str; 5] = [
        "08", // connection exception
        "40", // transaction rollback
        "53", // insufficient resources
        "55", // object not in prerequisite state
        "57", // operator intervention
    ];
    TRANSIENT_CLASSES.iter().any(|class| error.state.code().starts_with(class))
}

/// The number from which a part that starts at `now` counts its requests. A restarted node has
/// forgotten its earlier IDs, but late replies must not match new requests. Reserving 65,536 IDs
/// for each microsecond puts the new IDs above all old ones.
fn first_request_id(now: Time) -> u64 {
    now.0 << 16
}

/// The error for an option that a parser lists among its keywords but has no case for.
fn unhandled_option<T>(option: &str, reader: &mut Reader<'_, '_>) -> ParseResult<T> {
    reader.fail(alloc::format!("`{option}` is not implemented"))
}

/// The settings of a part.
pub trait PartSpec: Debug {
    /// The reason why the part cannot run on this cluster, such as a lack of workers.
    fn misconfiguration(&self, cluster: &ClusterOptions) -> Option<String>;

    /// The harm of combining the part with `other`. The later of the two is refused.
    fn conflict(&self, _other: &Deployment) -> Option<&'static str> {
        None
    }

    /// The tables and columns that the part called `name` uses.
    fn footprint<'a>(&'a self, name: &'a str) -> Footprint<'a> {
        Footprint::of_table(name)
    }

    /// Whether this effect of a schema change would stop the part, or make its results wrong.
    fn is_broken_by(&self, _impact: &Impact, _catalog: &Catalog) -> bool {
        false
    }

    /// Whether the part cannot be deployed while a schema change with this effect is unfinished.
    /// The part has no state yet, so this must cover whatever it may come to rely on.
    fn is_blocked_by(&self, impact: &Impact, catalog: &Catalog) -> bool {
        self.is_broken_by(impact, catalog)
    }

    /// Called on every application node, and again after it restarts. `None` if the part has no
    /// role there.
    fn start(self: Rc<Self>, cx: &mut PartContext<'_>) -> Option<Box<dyn Part>>;

    /// Creates the observer that measures and checks this deployment on all nodes.
    fn observer(self: Rc<Self>) -> Box<dyn Observer>;

    /// Adds the settings that gateways enforce on this node's statements.
    fn add_limits(&self, _limits: &mut limits::Limits, _cx: &mut PartContext<'_>) {}
}

/// The tables and columns that a part uses. Other parts and the checkers learn from this how the
/// part affects them, without knowing its kind.
#[derive(Clone, Debug, Default)]
pub struct Footprint<'a> {
    /// The table whose changes give the part background work.
    pub source_table: &'a str,
    /// The table that this work changes, apart from the tables in `statements`.
    pub written_table: Option<&'a str>,
    /// The SQL that a worker runs on the scenario's columns. It may have parameters such as `:id`.
    pub statements: Vec<&'a str>,
    /// The column from which the part counts the age of rows, if it expires them one by one.
    pub age_column: Option<&'a str>,
    /// The column that the part replaces with a new one.
    pub replaced_column: Option<&'a str>,
    /// Set if the written table is a copy, which replaces the source after an outage of this length.
    pub replaces_source_after: Option<Duration>,
    /// The tables and change feeds that record the part's progress, which nobody else may change.
    pub private_relations: Vec<String>,
    /// The tables that must stay on the machines where the scenario has placed them.
    pub placed_tables: Vec<String>,
}

impl<'a> Footprint<'a> {
    /// Most parts use only the table after which they are named.
    fn of_table(name: &'a str) -> Self {
        Self { source_table: name, written_table: Some(name), ..Self::default() }
    }

    /// The source table, if a copy may replace it.
    fn copied_table(&self) -> Option<&'a str> {
        self.replaces_source_after.map(|_| self.source_table)
    }
}

/// A change to the cluster, to which a running part can object.
#[derive(Clone, Copy, Debug)]
pub enum Proposal<'a> {
    /// Another part is to run beside this one, either now or once a schema change has taken effect.
    Part { other: &'a Deployment, after: Option<&'a Impact> },
    /// A DDL statement. Unless it bypasses the parts, as a script's does, they can intercept it.
    SchemaChange { statement: &'a Statement, bypasses_parts: bool },
}

/// News from the host about a part's own life.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Notice {
    /// The part has been changed or removed, and is offered no more statements.
    Retired,
    /// The part has lost its earlier state in a crash. This comes right after [`PartSpec::start`],
    /// only on the node `clients`, and only if the part ran there before.
    Recovered,
    /// The part's call of `PartContext::drain` has succeeded.
    Drained,
}

/// The unexpired contents of a part's memory on one node.
#[derive(Default)]
pub struct PartView<'p> {
    pub results: Vec<CachedResult<'p>>,
    /// Some client holds the right to fill a missing result.
    pub has_lease: bool,
}

/// A write with an unknown outcome may still commit after its error has been returned, so it counts
/// as running for this long. The time is twice a gateway's lease.
const IN_DOUBT_TICKS: u64 = 20;

/// The volatile state of a part on one node.
pub trait Part: DynClone + Debug {
    /// Offers a statement of the workload, or of an earlier part on this node. The part either
    /// returns it, possibly rewritten, or keeps it and must eventually `respond` exactly once.
    fn on_call(&mut self, call: Call, _cx: &mut PartContext<'_>) -> Option<Call> {
        Some(call)
    }

    /// The contents of this node's memory, for display.
    fn view(&self, _now: Time) -> PartView<'_> {
        PartView::default()
    }

    /// The table on which the part must see every statement, or else results would be wrong.
    /// A prepared statement on that table is refused.
    fn intercepted_table(&self) -> Option<&str> {
        None
    }

    /// The reason for refusing a change, given what the part has learned since its deployment.
    fn objection(&self, _proposal: Proposal<'_>) -> Option<String> {
        None
    }

    /// Like [`PartSpec::is_broken_by`], for what the part has come to rely on since its deployment.
    fn is_broken_by(&self, _impact: &Impact, _catalog: &Catalog) -> bool {
        false
    }

    fn on_notice(&mut self, _notice: Notice, _cx: &mut PartContext<'_>) {}

    /// Precedes every successful result on this node, for a part that derives state from the
    /// catalog. The version never decreases. Other parts simply read `PartContext::catalog`.
    fn on_catalog(&mut self, _catalog: &Rc<Catalog>) {}

    /// Delivers the result of the statement that the part ran with this token. Every statement gets
    /// exactly one result.
    fn on_result(&mut self, _token: u64, _result: PartResult, _cx: &mut PartContext<'_>) {}

    /// A message from the same part on another node. Messages can be lost, duplicated and
    /// reordered.
    fn on_message(&mut self, _from: NodeId, _message: &dyn Payload, _cx: &mut PartContext<'_>) {}

    /// Whether all writes to `table` that the part accepted until `barrier` have ended in the
    /// database. A part that has to ask another node returns false, and is polled again.
    fn poll_drained(&mut self, _table: &str, _barrier: Time, _cx: &mut PartContext<'_>) -> bool {
        true
    }

    /// Fires the timer that the part set with this token.
    fn on_timer(&mut self, _token: u64, _cx: &mut PartContext<'_>) {}
}
dyn_clone::clone_trait_object!(Part);

/// A message or trace event of a part.
pub trait Payload: Any + Debug {
    /// A short label. An event whose kind is in [`PartKind::events`] is a trigger and a timeline
    /// marker.
    fn kind(&self) -> &'static str;

    /// The text that the trace shows, such as "throttles a request to s2".
    fn describe(&self) -> String;

    /// The size of a message's body.
    fn bytes(&self) -> u64 {
        0
    }

    /// Whether a cache or a worker receives the message on account of a client's request, so that
    /// `cpu-scale` slows its handling.
    fn serves_client(&self) -> bool {
        false
    }

    /// Visits the user data in a message, for the residency checker.
    fn visit_values(&self, _visit: ValueVisitor<'_>) {}

    /// The category that selects the symbol with which the page draws a message.
    fn class(&self) -> MessageClass {
        MessageClass::Request
    }

    /// The heading under which a picture counts this message or event, if any.
    fn tally(&self) -> Option<Tally> {
        None
    }
}

/// Something that a part does to a request, and whose rate a picture shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tally {
    Retry,
    Throttled,
    BufferedWrite,
    CacheHit,
    CacheMiss,
    /// A reader is told to wait for the holder of a cache lease.
    CacheWait,
}

impl dyn Payload {
    /// Downcasts the payload, if it is a `T`.
    #[must_use]
    pub fn get<T: Payload>(&self) -> Option<&T> {
        (self as &dyn Any).downcast_ref()
    }
}

impl Hash for dyn Payload {
    // Payloads need not implement `Hash`, so only their kind and size enter the trace's hash.
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(StableHasher::of(&(self.kind(), self.bytes())));
    }
}
