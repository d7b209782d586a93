//! A gateway node, which runs the SQL engine's jobs over the network. It never writes to its disk.
//!
//! A statement arrives on one of the `connections` and becomes a `task`. The task asks the engine
//! for the job's next `round`, passes it through `admission`, and sends its requests to the nodes
//! that the `router` suggests. When all have been answered, the job takes its next step, until it
//! has a result. `duties` starts the tasks that no client has asked for. `lib.rs` defines the
//! terms.
//!
//! For example, `select count(*) from orders` on four shards has a round of four requests, one for
//! each shard. When the last count has arrived, the job adds them up and the gateway answers the
//! client.

mod admission;
mod calls;
mod connections;
mod duties;
mod job_waits;
mod planted_bugs;
mod round;
mod router;
mod task;

pub(crate) use connections::OpenTransaction;
pub(crate) use job_waits::JobWaits;
pub(crate) use round::RequestSlot;

use crate::system::config::ClusterConfig;
use crate::system::machine::ProcessContext;
use crate::system::message::{AnsweredCall, MetadataReplies};
use crate::system::work::WorkQueue;
use crate::{Message, Process, Timer};
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use shardlab_base::NodeId;
use shardlab_base::machine::Input;
use shardlab_sql::gateway::Gateway as Engine;
use shardlab_sql::metadata::Caller;
use task::{Origin, Task};

/// The state of a gateway node, all of which a crash destroys.
#[derive(Clone, Debug)]
pub struct Gateway {
    config: Rc<ClusterConfig>,
    engine: Engine,
    router: router::Router,
    connections: connections::Connections,
    duties: duties::Duties,
    admission: admission::Admission,
    tasks: BTreeMap<u64, Box<Task>>,
    /// Starts at random on each boot, so that responses from before a restart match no task.
    last_task_id: u64,
    /// The IDs of the tasks that are computing.
    work: WorkQueue<u64>,
    /// The page size for background work on change feeds. A timeout halves it, and a full page doubles it.
    feed_page_bytes: u64,
    /// A statement of the set-up has ended in this step, so the clean-ups belong to the set-up too.
    has_finished_setup_task: bool,
}

/// The number of a gateway's tasks, by who has started them.
#[derive(Clone, Copy, Debug)]
pub struct TaskCounts {
    /// The statements of clients.
    pub statements: usize,
    pub background: usize,
}

impl Gateway {
    /// Starts the gateway that is at position `index` in `config.gateways`.
    pub(crate) fn boot(
        config: &Rc<ClusterConfig>,
        index: usize,
        ctx: &mut ProcessContext<'_>,
    ) -> Self {
        // The monotonic clock keeps running across restarts.
        let incarnation = ctx.now.0 + 1;
        let nonce = ctx.rng.next_u64();
        let caller = Caller { gateway: index, booted_at: ctx.now, nonce };
        let mut gateway = Self {
            config: Rc::clone(config),
            engine: Engine::new(config.settings(), index, incarnation),
            router: router::Router::new(config, caller, ctx.id),
            connections: connections::Connections::default(),
            duties: duties::Duties::default(),
            admission: admission::Admission::new(ctx.now),
            tasks: BTreeMap::new(),
            // Halving leaves room to count upwards.
            last_task_id: nonce / 2,
            work: WorkQueue::new(),
            feed_page_bytes: task::MAX_FEED_PAGE_BYTES,
            has_finished_setup_task: false,
        };
        gateway.engine.job_settings = config.job_settings();
        config.application_nodes().for_each(|node| gateway.reset_connections(node, ctx));
        gateway.on_tick(ctx);
        gateway
    }

    pub(crate) fn step(&mut self, input: Input<Process>, ctx: &mut ProcessContext<'_>) {
        self.engine.wall_clock = ctx.wall;
        match input {
            Input::Message { from, message } => self.on_message(from, message, ctx),
            Input::Timer(Timer::Tick) => self.on_tick(ctx),
            Input::Timer(Timer::Task(id)) => self.on_task_timer(id, ctx),
            Input::Timer(_) | Input::Request { .. } | Input::WriteFailed(_) => {}
        }
        // Any input may have ended a transaction, which frees pooled connections and leaves
        // clean-up to do. The metadata calls of the whole step then leave as one batch.
        self.serve_pool_queue(ctx);
        let is_setup = core::mem::take(&mut self.has_finished_setup_task);
        self.start_clean_ups(&Origin::Background { is_setup }, ctx);
        self.router.flush_metadata(ctx);
        if self.engine.has_unreported_leases() {
            self.send_heartbeat(ctx);
        }
    }

    fn on_message(&mut self, from: NodeId, message: Message, ctx: &mut ProcessContext<'_>) {
        if let Message::ShardReply(_) | Message::NotLeader { .. } | Message::NotServed { .. } =
            message
        {
            self.router.retransmission.on_answer(from);
        }
        if let Message::ShardReply(reply) = &message {
            self.router.note_reply(reply.group, from, ctx.now);
        }
        match message {
            Message::Statement(request) => self.on_statement(request, ctx),
            Message::Segment { .. } => self.on_segment(from, ctx),
            Message::Ping(ping) => self.on_ping(from, &ping, ctx),
            Message::ShardReply(reply) => self.update_round(reply.id, ctx, |round, router, ctx| {
                round.on_reply(from, reply, router, ctx);
            }),
            Message::NotLeader { id, leader } => {
                self.update_round(id, ctx, |round, router, ctx| {
                    round.on_not_leader(id, from, leader, router, ctx);
                });
            }
            Message::NotServed { id, holder } => {
                self.update_round(id, ctx, |round, router, ctx| {
                    round.on_not_served(id, holder.as_deref(), router, ctx);
                });
            }
            Message::MetadataReplies(batch) => self.on_metadata_replies(from, &batch, ctx),
            Message::ReportNow(timestamp) => {
                self.engine.observe_timestamp(timestamp);
                self.send_heartbeat(ctx);
            }
            Message::Abandoned(txns) => self.resolve_abandoned(&txns, ctx),
            Message::Work { id, .. } => {
                if let Some(task) = self.work.resume(id, ctx) {
                    self.on_computed(task, ctx);
                }
            }
            _ => {}
        }
    }

    fn on_metadata_replies(
        &mut self,
        from: NodeId,
        batch: &MetadataReplies,
        ctx: &mut ProcessContext<'_>,
    ) {
        self.router.on_metadata_replies(from, batch, ctx.now);
        self.engine.observe_timestamp(batch.released_at);
        for AnsweredCall { id, replies } in &batch.calls {
            self.on_heartbeat_reply(*id, replies, ctx);
            self.update_round(*id, ctx, |round, router, ctx| {
                round.on_metadata(*id, replies, router, ctx);
            });
        }
    }

    fn on_tick(&mut self, ctx: &mut ProcessContext<'_>) {
        ctx.set_timer(Timer::Tick, self.config.tick());
        self.expire_connections(ctx);
        self.send_heartbeat(ctx);
    }

    fn next_task_id(&mut self) -> u64 {
        self.last_task_id += 1;
        self.last_task_id
    }

    #[must_use]
    pub fn engine(&self) -> &Engine {
        &self.engine
    }

    #[must_use]
    pub fn task_counts(&self) -> TaskCounts {
        let statements =
            self.tasks.values().filter(|task| matches!(task.origin, Origin::Client(_))).count();
        TaskCounts { statements, background: self.tasks.len() - statements }
    }
}
