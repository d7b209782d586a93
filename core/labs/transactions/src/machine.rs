//! The transaction lab's `Machine`, the state machine that the simulator runs on each node.
//!
//! A *step* of a machine handles one input and emits effects, such as messages and disk writes.
//! `Message::Step` is unrelated: it carries a statement of a *scripted session*, a client whose
//! statements the scenario lists. Workload clients generate their transactions instead.

use super::clients::{self, WorkloadClients};
use super::database::Database;
use super::in_doubt::PendingCommit;
use super::level::DatabaseProduct;
use super::log::{TableApp, VALUE_BYTES};
use super::replica::{self, Replica};
use super::session_clients::SessionClients;
use super::{DatabaseEvent, Message, Request, Timer};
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

#[derive(Clone, Debug)]
pub enum Config {
    Database(Rc<DatabaseConfig>),
    Clients(Rc<clients::Config>),
    Replica(Rc<replica::Config>),
    /// Holds the replicas that the sessions connect to.
    SessionClients(Rc<[NodeId]>),
}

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
    /// Initial rows.
    pub rows: Rc<[(Arc<str>, i64)]>,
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

#[derive(Clone, Debug, Default)]
pub struct DatabaseDisk {
    /// Committed rows of an unreplicated database.
    pub rows: BTreeMap<Arc<str>, i64>,
    /// Set by the first write, so that a restart does not load the initial rows again. A wiped disk
    /// has it set too, so that the database comes back empty.
    pub initialized: bool,
    /// The number of commit groups in `rows`, which is also the number of the next one.
    pub(super) group_count: u64,
    /// Raft state of a replica, which leaves `rows` empty.
    pub log: raft::Durable<TableApp>,
}

/// Row values written atomically; `None` for a deletion.
#[derive(Clone, Debug)]
pub struct CommitBatch(pub(super) Vec<(Arc<str>, Option<i64>)>);

#[derive(Clone, Debug)]
pub enum DatabaseWrite {
    /// The initial rows, or a commit that has yet to join a group or the Raft log.
    Rows(CommitBatch),
    /// The commits of one step of an unreplicated database. Groups are numbered from zero.
    Group {
        number: u64,
        batch: CommitBatch,
    },
    Log(raft::Write<TableApp>),
}

/// Runs one step of an unreplicated database and persists all its commits in a single write.
///
/// One step can commit several transactions by unblocking sessions. A write defers the step's
/// remaining effects, so a second write would be issued late. A later step's write could then reach
/// the disk first and be overwritten with older values.
fn with_group_commit(
    database: &mut Database,
    ctx: &mut Context<'_, Process>,
    run: impl FnOnce(&mut Database, &mut Context<'_, Process>),
) {
    let effects = capture_effects(ctx.id, ctx, |ctx| run(database, ctx));
    trace_started_commits(&effects, ctx);
    // A fence defers later effects until pending writes are durable, so those effects must follow
    // the combined write. `persist` implies a fence. `replica::emit` passes an effect to `ctx`.
    // `rows` is `None` until the first write, and `after_fence` until the first fence.
    let (mut rows, mut after_fence): (Option<Vec<_>>, Option<Vec<_>>) = (None, None);
    for effect in effects {
        match (effect, &mut after_fence) {
            (Effect::Persist(DatabaseWrite::Rows(CommitBatch(batch))), _) => {
                rows.get_or_insert_default().extend(batch);
            }
            (Effect::Fence, after_fence) => _ = after_fence.get_or_insert_default(),
            (effect, Some(after_fence)) => after_fence.push(effect),
            (effect, None) => replica::emit(effect, ctx),
        }
    }
    match rows {
        Some(rows) => {
            let number = database.group_count;
            database.group_count += 1;
            ctx.persist(DatabaseWrite::Group { number, batch: CommitBatch(rows) });
        }
        None if after_fence.is_some() => ctx.fence(),
        None => {}
    }
    after_fence.into_iter().flatten().for_each(|effect| replica::emit(effect, ctx));
}

/// Traces each commit before its write, because a crash can keep the write and lose the events that
/// wait for it.
fn trace_started_commits(effects: &[Effect<Process>], ctx: &mut Context<'_, Process>) {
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
                Self::SessionClients(Box::new(SessionClients::new(replicas.clone())))
            }
        }
    }

    fn apply_write(durable: &mut DatabaseDisk, write: DatabaseWrite) {
        let CommitBatch(rows) = match write {
            DatabaseWrite::Rows(rows) => rows,
            // A crash can keep a write and lose an earlier one, whose commits the later ones may have
            // read. Recovery therefore stops at the first gap, as it does in a write-ahead log.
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
        for (name, value) in rows {
            match value {
                Some(value) => durable.rows.insert(name, value),
                None => durable.rows.remove(&name),
            };
        }
    }

    fn step(&mut self, input: Input<Self>, ctx: &mut Context<'_, Self>) {
        match (self, input) {
            (
                Self::Database(database),
                Input::Request { request: Request::Execute(command), .. },
            ) => {
                with_group_commit(database, ctx, |database, ctx| {
                    database.on_command(&command, ctx);
                });
            }
            (
                Self::Database(database),
                Input::Message { from, message: Message::Request(request) },
            ) => {
                with_group_commit(database, ctx, |database, ctx| {
                    database.serve(from, &request, ctx);
                });
            }
            (Self::Database(_), Input::WriteFailed(_)) => ctx.halt(),
            (
                Self::Clients(clients),
                Input::Message { message: Message::Response(response), .. },
            ) => {
                clients.on_response(&response, ctx);
            }
            (Self::Clients(clients), Input::Timer(timer)) => clients.on_timer(timer, ctx),
            (Self::Replica(replica), input) => replica.step(input, ctx),
            (
                Self::SessionClients(clients),
                Input::Request { request: Request::Execute(command), .. },
            ) => {
                clients.on_command(&command, ctx);
            }
            (
                Self::SessionClients(clients),
                Input::Message { message: Message::StepAck { session, seq }, .. },
            ) => clients.on_ack(&session, seq, ctx),
            (
                Self::SessionClients(clients),
                Input::Message { message: Message::Redirect(leader), .. },
            ) => {
                clients.on_redirect(leader, ctx);
            }
            (Self::SessionClients(clients), Input::Timer(_)) => clients.retransmit(ctx),
            (Self::Database(_), Input::Message { .. } | Input::Timer(_))
            | (
                Self::Clients(_) | Self::SessionClients(_),
                Input::Message { .. } | Input::Request { .. } | Input::WriteFailed(_),
            ) => {}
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
            DatabaseWrite::Rows(batch) | DatabaseWrite::Group { batch, .. } => {
                batch.0.iter().map(|(name, _)| name.len() as u64 + VALUE_BYTES).sum()
            }
            DatabaseWrite::Log(write) => write.bytes(),
        }
    }
}
