//! Tests the client against a scripted store.
//!
//! In the expected effects, the number after `reply` is the caller's request ID, the number after
//! `to` is a node, and the other unitless numbers are operation IDs.
//!
//! The client handles timeouts and queuing, and its `Router` chooses where to send. A *retry*
//! follows a timeout. A *resend* follows a redirect and does not count as a retry. The outcome
//! `Unknown` means that the client gave up, and `Refused` that it never sent the request.
//!
//! A batch's messages and timers use the ID of its first operation.
//!
//! The parent module defines *batch*.

use super::router::{
    Booted, ClientCommand, ClientTimer, Config, OpResponse, ResponseAction, Router, Timeouts,
};
use super::{Client, ClientEvent, InFlightOp, NodeEvent, Op, OpKind, Outcome, Reply};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::hash::tagged;
use shardlab_base::machine::{Context, Effect, Input, Machine, RequestId};
use shardlab_base::{Duration, NodeId, Rng, Time};
use shardlab_storage::{Key, Value};

/// Every message carries the ID of its operation.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Message {
    Request(u32),
    /// A successful reply: the key does not exist.
    Absent(u32),
    Redirect {
        op: u32,
        /// Whether to resend at once rather than after `BACKOFF`.
        immediate: bool,
    },
    Failed(u32),
}

tagged!(Message {
    0 Request(payload),
    1 Absent(payload),
    2 Redirect { op, immediate },
    3 Failed(payload),
});

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Timer {
    NextOp,
    Timeout(u32),
    Resend,
}

tagged!(Timer {
    0 NextOp,
    1 Timeout(payload),
    2 Resend,
});

impl From<ClientTimer> for Timer {
    fn from(timer: ClientTimer) -> Self {
        match timer {
            ClientTimer::NextOp => Self::NextOp,
            ClientTimer::Timeout(op) => Self::Timeout(op),
        }
    }
}

/// With `SERIAL`, one operation is in flight, one may queue, and backoff uses the `Resend` timer.
/// Otherwise two may be in flight and none queues.
#[derive(Clone, Debug)]
struct TestRouter<const SERIAL: bool>;

#[derive(Clone, Debug)]
struct Process<const SERIAL: bool>(Client<TestRouter<SERIAL>>);

impl<const SERIAL: bool> Machine for Process<SERIAL> {
    type Config = Rc<Config<()>>;
    type Durable = ();
    type Write = ();
    type Message = Message;
    type Timer = Timer;
    type Request = Key;
    type Reply = Reply;
    type TraceEvent = NodeEvent<()>;

    fn boot(config: &Self::Config, (): &(), ctx: &mut Context<'_, Self>) -> Self {
        Self(Client::boot(config, ctx))
    }
    fn apply_write((): &mut (), (): ()) {}
    fn step(&mut self, input: Input<Self>, ctx: &mut Context<'_, Self>) {
        self.0.step(input, ctx);
    }
    fn tear_write((): (), _: &mut Rng) -> Option<()> {
        None
    }
    fn corrupt((): &mut (), _: &mut Rng) -> bool {
        false
    }
    fn disk_bytes((): &()) -> u64 {
        0
    }
    fn message_bytes(_: &Message) -> u64 {
        0
    }
    fn write_bytes((): &()) -> u64 {
        0
    }
}

impl<const SERIAL: bool> Router for TestRouter<SERIAL> {
    type Process = Process<SERIAL>;
    type Event = ();
    type Config = ();
    type Ops = Rc<[Op]>;
    type Outcomes = Vec<Outcome>;
    type Mode = ();
    /// The next target node. It grows by 1 per send and 10 per retry, so `to 11` shows one of each.
    type RouteState = u32;

    const MAX_IN_FLIGHT: usize = if SERIAL { 1 } else { 2 };
    const MAX_QUEUED: usize = if SERIAL { 1 } else { 0 };
    const RESEND_TIMER: Option<Timer> = if SERIAL { Some(Timer::Resend) } else { None };

    fn boot(_: &Rc<Config<()>>, _: &mut Context<'_, Process<SERIAL>>) -> Booted<Self> {
        Booted { router: Self, last_op_id: 0 }
    }
    fn client_timer(timer: Timer) -> Option<ClientTimer> {
        match timer {
            Timer::NextOp => Some(ClientTimer::NextOp),
            Timer::Timeout(op) => Some(ClientTimer::Timeout(op)),
            Timer::Resend => None,
        }
    }
    fn client_command(key: Key) -> ClientCommand<Self> {
        // A key with a comma stands for two that are read together.
        let ops = key.text().split(',').map(|key| Op::get(Key::new(key)));
        let mode = None;
        ClientCommand::Execute(ops.collect(), mode)
    }
    fn begin(
        &mut self,
        _op_id: u32,
        _: &Rc<[Op]>,
        _mode: Option<()>,
        _: &mut Context<'_, Process<SERIAL>>,
    ) -> u32 {
        // The initial `RouteState`: every operation goes to node 0 first.
        0
    }
    fn send(
        &mut self,
        op: u32,
        operation: &mut InFlightOp<Self>,
        ctx: &mut Context<'_, Process<SERIAL>>,
    ) {
        ctx.send(NodeId(operation.route_state), Message::Request(op));
        operation.route_state += 1;
    }
    fn handle_message(
        &mut self,
        _: NodeId,
        message: Message,
        in_flight: &mut BTreeMap<u32, InFlightOp<Self>>,
        _: &mut Context<'_, Process<SERIAL>>,
    ) -> Option<OpResponse<Vec<Outcome>>> {
        Some(match message {
            Message::Request(_) => return None,
            Message::Absent(op) => {
                let count = in_flight.get(&op)?.ops.len();
                OpResponse::new(op, ResponseAction::Complete(alloc::vec![Outcome::Absent; count]))
            }
            Message::Redirect { op, immediate } => {
                in_flight.get(&op)?;
                OpResponse::new(op, ResponseAction::Redirect((!immediate).then_some(BACKOFF)))
            }
            Message::Failed(op) => {
                in_flight.get(&op)?;
                OpResponse::new(op, ResponseAction::RetryAfter(BACKOFF))
            }
        })
    }
    fn before_retry(
        &mut self,
        operation: &mut InFlightOp<Self>,
        _: &mut Context<'_, Process<SERIAL>>,
    ) {
        operation.route_state += 10;
    }
}

const BACKOFF: Duration = Duration::millis(20);

struct Harness<const SERIAL: bool> {
    process: Process<SERIAL>,
    rng: Rng,
    now: Time,
}

impl<const SERIAL: bool> Harness<SERIAL> {
    fn new() -> Self {
        let timeouts = Timeouts { attempt: Duration::millis(100), deadline: Duration::millis(250) };
        let config = Rc::new(Config::new(timeouts, ()));
        let mut rng = Rng::derive(1, 1);
        let mut effects = Vec::new();
        let mut ctx = Context::new(NodeId(0), Time::ZERO, &mut rng, &mut effects);
        let process = Process::boot(&config, &(), &mut ctx);
        Self { process, rng, now: Time::ZERO }
    }

    /// Steps the client and formats its effects.
    fn step(&mut self, input: Input<Process<SERIAL>>) -> String {
        let mut effects = Vec::new();
        let mut ctx = Context::new(NodeId(0), self.now, &mut self.rng, &mut effects);
        self.process.step(input, &mut ctx);
        let descriptions: Vec<String> = effects.iter().map(format_effect).collect();
        descriptions.join(", ")
    }

    fn request(&mut self, id: u32, key: &str) -> String {
        self.step(Input::Request { id: RequestId(id), request: Key::new(key) })
    }

    fn deliver(&mut self, message: Message) -> String {
        self.step(Input::Message { from: NodeId(9), message })
    }

    fn fire_timer_at(&mut self, millis: u64, timer: Timer) -> String {
        self.now = Time::ZERO + Duration::millis(millis);
        self.step(Input::Timer(timer))
    }
}

fn format_effect<M>(effect: &Effect<M>) -> String
where
    M: Machine<Message = Message, Timer = Timer, Reply = Reply, TraceEvent = NodeEvent<()>>,
{
    match effect {
        Effect::Send { to, message, .. } => format!("{message:?} to {}", to.0),
        Effect::SetTimer { timer, after } => format!("{timer:?} in {}ms", after.0 / 1_000),
        Effect::CancelTimer(timer) => format!("cancel {timer:?}"),
        Effect::Reply { id, reply: Reply::Completed(outcome) } => {
            format!("reply {} {outcome:?}", id.0)
        }
        Effect::Trace(NodeEvent::Client(event)) => match event {
            ClientEvent::Invoked(invocation) if invocation.kind == OpKind::Get => {
                format!("invoked {} {}", invocation.op, invocation.key.text())
            }
            ClientEvent::Completed { op, outcome } => format!("completed {op} {outcome:?}"),
            ClientEvent::Redirected { op } => format!("redirected {op}"),
            ClientEvent::Retried { op } => format!("retried {op}"),
            ClientEvent::Invoked(_) => String::from("invoked non-get"),
            ClientEvent::Rejected { kind, key, .. } => {
                format!("rejected {} {}", kind.keyword(), key.text())
            }
        },
        _ => String::from("other effect"),
    }
}

#[test]
fn retries_until_deadline() {
    let mut harness = Harness::<false>::new();
    assert_eq!(harness.request(7, "x"), "invoked 1 x, Request(1) to 0, Timeout(1) in 100ms");
    let retry = harness.fire_timer_at(100, Timer::Timeout(1));
    assert_eq!(retry, "retried 1, Request(1) to 11, Timeout(1) in 100ms");
    // Another 100 ms attempt would end after the 250 ms deadline.
    let gave_up = harness.fire_timer_at(200, Timer::Timeout(1));
    assert_eq!(gave_up, "cancel Timeout(1), reply 7 Unknown, completed 1 Unknown");
    // Late responses and timers are ignored.
    assert_eq!(harness.deliver(Message::Absent(1)), "");
    assert_eq!(harness.fire_timer_at(300, Timer::Timeout(1)), "");
    assert_eq!(harness.process.0.pending_batch_count(), 0);
}

#[test]
fn rejects_operations_beyond_in_flight_limit() {
    let mut harness = Harness::<false>::new();
    harness.request(1, "x");
    assert_eq!(
        harness.request(2, "y,z"),
        "invoked 2 y, invoked 3 z, Request(2) to 0, Timeout(2) in 100ms"
    );
    assert_eq!(harness.request(3, "v,w"), "reply 3 Refused, rejected get v, rejected get w");
    let completed = "cancel Timeout(2), reply 2 Absent, completed 2 Absent, completed 3 Absent";
    assert_eq!(harness.deliver(Message::Absent(2)), completed);
    assert_eq!(harness.request(4, "w"), "invoked 4 w, Request(4) to 0, Timeout(4) in 100ms");
    // Without a resend timer, backoff is a shortened timeout, of 10 to 20 ms with jitter.
    assert_eq!(harness.deliver(Message::Failed(1)), "Timeout(1) in 11ms");
    assert_eq!(
        harness.deliver(Message::Redirect { op: 1, immediate: false }),
        "redirected 1, Timeout(1) in 20ms"
    );
}

#[test]
fn serial_client_queues_requests_and_does_not_count_redirects_as_retries() {
    let mut harness = Harness::<true>::new();
    harness.request(1, "x");
    assert_eq!(harness.request(2, "y"), "");
    let rejected = "reply 3 Refused, rejected get z";
    assert_eq!(
        (harness.request(3, "z").as_str(), harness.process.0.pending_batch_count()),
        (rejected, 2)
    );
    let redirected = harness.deliver(Message::Redirect { op: 1, immediate: true });
    assert_eq!(redirected, "redirected 1, Request(1) to 1, Timeout(1) in 100ms");
    assert_eq!(
        harness.deliver(Message::Redirect { op: 1, immediate: false }),
        "redirected 1, Resend in 20ms"
    );
    assert_eq!(harness.fire_timer_at(20, Timer::Resend), "Request(1) to 2, Timeout(1) in 100ms");
    let next = "cancel Timeout(1), cancel Resend, reply 1 Absent, completed 1 Absent, \
                invoked 2 y, Request(2) to 0, Timeout(2) in 100ms";
    assert_eq!(harness.deliver(Message::Absent(1)), next);
    // The client gives up if no further attempt fits before the deadline.
    harness.now = Time::ZERO + Duration::millis(200);
    let gave_up =
        "redirected 2, cancel Timeout(2), cancel Resend, reply 2 Unknown, completed 2 Unknown";
    assert_eq!(harness.deliver(Message::Redirect { op: 2, immediate: false }), gave_up);
}

#[test]
fn put_of_tombstone_is_delete() {
    assert_eq!(Op::put(Key::new("x"), Value::Tombstone).kind, OpKind::Delete);
    assert_eq!(Op::put(Key::new("x"), Value::Text("1".into())).kind, OpKind::Put);
}
