//! The lab's `Machine`, which is the interface between the simulator and a node. It dispatches each
//! input to the database, a replica or the clients, and models the database's disk. The crate root
//! defines the terms.
//!
//! A *step* of a machine handles one input and emits effects, such as messages and disk writes. It
//! is unrelated to a session's step.

use super::clients::{self, WorkloadClients};
use super::database::Database;
use super::level::DatabaseProduct;
use super::log::{RowWrite, RowWrites, TableApp, VALUE_BYTES};
use super::message::NamedRow;
use super::message::PendingCommit;
use super::replica::{self, Replica};
use super::session_clients::SessionClients;
use crate::{DatabaseEvent, Message, Request, Timer};
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::sync::Arc;
use alloc::vec::Vec;
use shardlab_base::machine::{Context, Effect, Input, Machine};
use shardlab_base::{NodeId, Rng};
use shardlab_isolation::{self as isolation, IsolationLevel};
use shardlab_raft as raft;
use shardlab_raft::primary_backup::capture_effects;
use shardlab_runtime::client::{NodeEvent, Reply};

// Simulated wire sizes.
const REQUEST_BYTES: u64 = 48;
const RESPONSE_BYTES: u64 = 32;
const CONTROL_MESSAGE_BYTES: u64 = 16;

/// The in-memory state of one simulated node, which a crash destroys.
#[derive(Clone, Debug)]
pub enum Process {
    /// An unreplicated database.
    Database(Box<Database>),
    /// All workload clients.
    Clients(Box<WorkloadClients>),
    /// One member of a database replicated with Raft.
    Replica(Box<Replica>),
    /// The scripted sessions of a replicated database.
    SessionClients(Box<SessionClients>),
}

/// The configuration from which the corresponding `Process` boots.
#[derive(Clone, Debug)]
pub enum Config {
    Database(Rc<DatabaseConfig>),
    Clients(Rc<clients::Config>),
    Replica(Rc<replica::Config>),
    /// Holds the replicas that the sessions connect to.
    SessionClients(Rc<[NodeId]>),
}

/// The options of a database, whether or not it is replicated.
#[derive(Clone, Debug)]
pub struct DatabaseConfig {
    /// The real database whose behavior is modeled.
    pub product: DatabaseProduct,
    /// The default isolation level.
    pub level: IsolationLevel,
    /// Planted bugs: deliberate defects in the isolation engine that the checkers should detect.
    pub bugs: isolation::Bugs,
    /// Planted bug: acknowledge commits before they are durable.
    pub early_ack: bool,
    /// The initial rows.
    pub rows: Rc<[NamedRow]>,
    /// With a workload, reads and writes are checked for anomalies as the run proceeds, instead of
    /// being kept as a full history.
    pub has_workload: bool,
    /// Commit read-only transactions through the Raft log too. A deposed leader, whose reads may be
    /// stale, then cannot commit them.
    pub replicate_read_only: bool,
    pub deadlock_policy: isolation::DeadlockPolicy,
    /// Timestamps come from a hybrid logical clock, which follows the node's wall clock.
    pub hybrid_clock: bool,
}

/// The part of a database node that survives a crash.
#[derive(Clone, Debug, Default)]
pub struct DatabaseDisk {
    /// Committed rows of an unreplicated database.
    pub rows: BTreeMap<Arc<str>, i64>,
    /// Set by the first write, so that a restart does not load the initial rows again. A wiped disk
    /// has it set too, so that the database comes back empty.
    pub initialized: bool,
    /// The number of commit groups in `rows`, which is also the number of the next one.
    pub(crate) group_count: u64,
    /// Raft state of a replica, which leaves `rows` empty.
    pub log: raft::Durable<TableApp>,
}

/// Row values that are written atomically.
#[derive(Clone, Debug)]
pub struct CommitBatch(pub(crate) RowWrites);

/// One write to a `DatabaseDisk`.
#[derive(Clone, Debug)]
pub enum DatabaseWrite {
    /// The initial rows, or a commit that has yet to join a group or the Raft log.
    Rows(CommitBatch),
    /// The commits of one step of an unreplicated database. Groups are numbered from zero.
    Group { number: u64, batch: CommitBatch },
    /// A change to a replica's Raft state.
    Log(raft::Write<TableApp>),
}

/// Runs one step of an unreplicated database and persists all its commits in a single write.
///
/// One step can commit several transactions, because a commit may unblock other sessions. A write
/// holds back the step's remaining effects, so a second write would be issued only after the first
/// had completed. A later step's write could then reach the disk in between, and the delayed write
/// would overwrite it with older values.
fn with_group_commit(
    database: &mut Database,
    ctx: &mut Context<'_, Process>,
    run: impl FnOnce(&mut Database, &mut Context<'_, Process>),
) {
    let effects = capture_effects(ctx.id, ctx, |ctx| run(database, ctx));
    trace_started_commits(&effects, ctx);
    // Merge the writes. Here only a fence makes later effects wait, and a write alone does not. The
    // effects before the first fence are therefore emitted at once.
    let mut merged_rows: Option<RowWrites> = None;
    let mut has_fence = false;
    let mut deferred_effects = Vec::new();
    for effect in effects {
        match effect {
            Effect::Persist(DatabaseWrite::Rows(CommitBatch(rows))) => {
                merged_rows.get_or_insert_default().extend(rows);
            }
            Effect::Fence => has_fence = true,
            other if has_fence => deferred_effects.push(other),
            other => replica::emit(other, ctx),
        }
    }
    // The other effects must wait for the disk. A write holds them back just as a fence does.
    if let Some(rows) = merged_rows {
        let number = database.group_count;
        database.group_count += 1;
        ctx.persist(DatabaseWrite::Group { number, batch: CommitBatch(rows) });
    } else if has_fence {
        ctx.fence();
    }
    for effect in deferred_effects {
        replica::emit(effect, ctx);
    }
}

/// Traces each commit before its write, because a crash can keep the write and lose the events that
/// wait for it.
fn trace_started_commits(effects: &[Effect<Process>], ctx: &mut Context<'_, Process>) {
    // The database emits each commit as a write, a fence and the event that acknowledges it.
    for window in effects.windows(3) {
        if let [
            Effect::Persist(DatabaseWrite::Rows(CommitBatch(rows))),
            Effect::Fence,
            Effect::Trace(NodeEvent::Lab(acknowledgment)),
        ] = window
        {
            let commit = PendingCommit::new(rows.clone(), acknowledgment);
            ctx.trace(DatabaseEvent::CommitStarted(Rc::new(commit)));
        }
    }
}

impl Machine for Process {
    type Config = Config;
    type Durable = DatabaseDisk;
    type Write = DatabaseWrite;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Reply = Reply;
    type TraceEvent = NodeEvent<DatabaseEvent>;

    fn boot(config: &Config, durable: &DatabaseDisk, ctx: &mut Context<'_, Self>) -> Self {
        match config {
            Config::Database(db_config) => {
                Self::Database(Box::new(Database::boot(db_config, durable, ctx)))
            }
            Config::Clients(config) => Self::Clients(Box::new(WorkloadClients::boot(config, ctx))),
            Config::Replica(config) => Self::Replica(Box::new(Replica::boot(config, durable, ctx))),
            Config::SessionClients(replicas) => {
                Self::SessionClients(Box::new(SessionClients::new(ctx.id, replicas.clone())))
            }
        }
    }

    fn apply_write(durable: &mut DatabaseDisk, write: DatabaseWrite) {
        let CommitBatch(rows) = match write {
            DatabaseWrite::Rows(rows) => rows,
            // A crash can keep a write and lose an earlier one, whose commits the later ones may
            // have read. Recovery therefore stops at the first gap, as it does in a write-ahead
            // log.
            DatabaseWrite::Group { number, batch } => {
                if !durable.initialized || number != durable.group_count {
                    return;
                }
                durable.group_count += 1;
                batch
            }
            DatabaseWrite::Log(write) => return write.apply(&mut durable.log),
        };
        durable.initialized = true;
        for write in &rows {
            write.apply_to(&mut durable.rows);
        }
    }

    fn step(&mut self, input: Input<Self>, ctx: &mut Context<'_, Self>) {
        match self {
            Self::Database(database) => match input {
                Input::Request { request: Request::Execute(command), .. } => {
                    with_group_commit(database, ctx, |database, ctx| {
                        database.on_command(&command, ctx);
                    });
                }
                Input::Message { from, message: Message::Request(request) } => {
                    with_group_commit(database, ctx, |database, ctx| {
                        database.serve(from, &request, ctx);
                    });
                }
                Input::WriteFailed(_) => ctx.halt(),
                Input::Message { .. } | Input::Request { .. } | Input::Timer(_) => {}
            },
            Self::Clients(clients) => match input {
                Input::Message { message: Message::Response(response), .. } => {
                    clients.on_response(&response, ctx);
                }
                Input::Request { request: Request::SetRate(rate), .. } => {
                    clients.set_rate(rate, ctx);
                }
                Input::Request { request: Request::SetWorkload(workload), .. } => {
                    clients.set_workload(workload);
                }
                Input::Timer(timer) => clients.on_timer(timer, ctx),
                Input::Message { .. } | Input::Request { .. } | Input::WriteFailed(_) => {}
            },
            Self::Replica(replica) => replica.step(input, ctx),
            Self::SessionClients(clients) => match input {
                Input::Request { request: Request::Execute(command), .. } => {
                    clients.on_command(&command, ctx);
                }
                Input::Message { from, message: Message::StepAck { session, seq } } => {
                    clients.on_answer(from);
                    clients.on_ack(&session, seq, ctx);
                }
                Input::Message { from, message: Message::Redirect(leader) } => {
                    clients.on_answer(from);
                    clients.on_redirect(leader, ctx);
                }
                Input::Timer(_) => clients.retransmit(ctx),
                Input::Message { .. } | Input::Request { .. } | Input::WriteFailed(_) => {}
            },
        }
    }

    /// A commit is a single record, discarded if torn.
    fn tear_write(write: DatabaseWrite, rng: &mut Rng) -> Option<DatabaseWrite> {
        match write {
            DatabaseWrite::Rows(_) | DatabaseWrite::Group { .. } => None,
            DatabaseWrite::Log(write) => write.tear(rng).map(DatabaseWrite::Log),
        }
    }

    fn wiped_disk(_: &Self::Config) -> DatabaseDisk {
        DatabaseDisk { initialized: true, log: raft::Durable::blank(), ..DatabaseDisk::default() }
    }

    fn corrupt(durable: &mut DatabaseDisk, rng: &mut Rng) -> bool {
        durable.log.corrupt(rng)
    }

    fn disk_bytes(durable: &DatabaseDisk) -> u64 {
        // A log without a replica ID is unformatted, as in an unreplicated database.
        let log = durable.log.replica.map_or(0, |_| durable.log.bytes());
        log + durable.rows.keys().map(|name| name.len() as u64 + VALUE_BYTES).sum::<u64>()
    }

    fn message_bytes(message: &Message) -> u64 {
        match message {
            Message::Request(_) => REQUEST_BYTES,
            Message::Response(_) => RESPONSE_BYTES,
            Message::Raft(message) => message.bytes(),
            Message::Step(_) => REQUEST_BYTES,
            Message::StepAck { .. } | Message::Redirect(..) => CONTROL_MESSAGE_BYTES,
        }
    }

    fn message_entries(message: &Message) -> u64 {
        match message {
            Message::Raft(message) => message.entry_count(),
            _ => 0,
        }
    }

    fn write_bytes(write: &DatabaseWrite) -> u64 {
        match write {
            DatabaseWrite::Rows(CommitBatch(rows))
            | DatabaseWrite::Group { batch: CommitBatch(rows), .. } => {
                rows.iter().map(RowWrite::bytes).sum()
            }
            DatabaseWrite::Log(write) => write.bytes(),
        }
    }
}
