//! Tests the client against a scripted store.

use super::router::{ClientCommand, ClientTimer, Config, ResponseAction, Router};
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

#[derive(Clone, Debug, PartialEq, Eq)]
enum Message {
    Ask(u32),
    Absent(u32),
    Redirect(u32, bool),
    Failed(u32),
}

tagged!(Message {
    0 Ask(a),
    1 Absent(a),
    2 Redirect(a, b),
    3 Failed(a),
});

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Timer {
    Next,
    Timeout(u32),
    Again,
}

tagged!(Timer {
    0 Next,
    1 Timeout(a),
    2 Again,
});

impl From<ClientTimer> for Timer {
    fn from(timer: ClientTimer) -> Self {
        match timer {
            ClientTimer::Next => Self::Next,
            ClientTimer::Timeout(op) => Self::Timeout(op),
        }
    }
}

/// With `ONE`, only one operation is in flight at a time.
#[derive(Clone, Debug)]
struct TestRouter<const ONE: bool>;

#[derive(Clone, Debug)]
struct Process<const ONE: bool>(Client<TestRouter<ONE>>);

impl<const ONE: bool> Machine for Process<ONE> {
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

impl<const ONE: bool> Router for TestRouter<ONE> {
    type Process = Process<ONE>;
    type Event = ();
    type Config = ();
    type Ops = Rc<[Op]>;
    type Outcomes = Vec<Outcome>;
    type Mode = ();
    /// The next target node: advances by 1 per send and 10 per retry.
    type RouteState = u32;

    const MAX_IN_FLIGHT: usize = if ONE { 1 } else { 2 };
    const MAX_QUEUED: usize = if ONE { 1 } else { 0 };
    const RESEND_TIMER: Option<Timer> = if ONE { Some(Timer::Again) } else { None };

    fn boot(_: &Rc<Config<()>>, _: &mut Context<'_, Process<ONE>>) -> (Self, u32) {
        (Self, 0)
    }
    fn client_timer(timer: Timer) -> Option<ClientTimer> {
        match timer {
            Timer::Next => Some(ClientTimer::Next),
            Timer::Timeout(op) => Some(ClientTimer::Timeout(op)),
            Timer::Again => None,
        }
    }
    fn client_command(key: Key) -> ClientCommand<Self> {
        // A key with a comma stands for two that are read together.
        let ops = key.text().split(',').map(|key| Op::get(Key::new(key)));
        ClientCommand::Execute(ops.collect(), None)
    }
    fn begin(
        &mut self,
        _: u32,
        _: &Rc<[Op]>,
        _: Option<()>,
        _: &mut Context<'_, Process<ONE>>,
    ) -> u32 {
        0
    }
    fn send(
        &mut self,
        op: u32,
        operation: &mut InFlightOp<Self>,
        ctx: &mut Context<'_, Process<ONE>>,
    ) {
        ctx.send(NodeId(operation.route_state), Message::Ask(op));
        operation.route_state += 1;
    }
    fn handle_message(
        &mut self,
        _: NodeId,
        message: Message,
        in_flight: &mut BTreeMap<u32, InFlightOp<Self>>,
        _: &mut Context<'_, Process<ONE>>,
    ) -> Option<(u32, ResponseAction<Vec<Outcome>>)> {
        Some(match message {
            Message::Ask(_) => return None,
            Message::Absent(op) => {
                let count = in_flight.get(&op)?.ops.len();
                (op, ResponseAction::Complete(alloc::vec![Outcome::Absent; count]))
            }
            Message::Redirect(op, now) => {
                in_flight.get(&op)?;
                (op, ResponseAction::Redirect((!now).then_some(PAUSE)))
            }
            Message::Failed(op) => {
                in_flight.get(&op)?;
                (op, ResponseAction::RetryAfter(PAUSE))
            }
        })
    }
    fn retry(&mut self, operation: &mut InFlightOp<Self>, _: &mut Context<'_, Process<ONE>>) {
        operation.route_state += 10;
    }
}

const PAUSE: Duration = Duration::millis(20);

struct Harness<const ONE: bool> {
    process: Process<ONE>,
    rng: Rng,
    now: Time,
}

impl<const ONE: bool> Harness<ONE> {
    fn new() -> Self {
        let config = Rc::new(Config::new((Duration::millis(100), Duration::millis(250)), ()));
        let mut rng = Rng::derive(1, 1);
        let mut effects = Vec::new();
        let mut ctx = Context::new(NodeId(0), Time::ZERO, &mut rng, &mut effects);
        let process = Process::boot(&config, &(), &mut ctx);
        Self { process, rng, now: Time::ZERO }
    }

    /// Steps the client and formats its effects.
    fn step(&mut self, input: Input<Process<ONE>>) -> String {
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

    fn timer(&mut self, millis: u64, timer: Timer) -> String {
        self.now = Time::ZERO + Duration::millis(millis);
        self.step(Input::Timer(timer))
    }
}

fn format_effect<M>(effect: &Effect<M>) -> String
where
    M: Machine<Message = Message, Timer = Timer, Reply = Reply, TraceEvent = NodeEvent<()>>,
{
    match effect {
        Effect::Send { to, message } => format!("{message:?} to {}", to.0),
        Effect::SetTimer { timer, after } => format!("{timer:?} in {}", after.0 / 1_000),
        Effect::CancelTimer(timer) => format!("no {timer:?}"),
        Effect::Reply { id, reply: Reply::Completed(outcome) } => format!("{} {outcome:?}", id.0),
        Effect::Trace(NodeEvent::Client(note)) => match note {
            ClientEvent::Invoked(it) if it.verb == OpKind::Get => {
                format!("asked {} {}", it.op, it.key.text())
            }
            ClientEvent::Completed { op, outcome } => format!("answered {op} {outcome:?}"),
            ClientEvent::Redirected { op } => format!("redirected {op}"),
            ClientEvent::Retried { op } => format!("retried {op}"),
            ClientEvent::Invoked(_) => String::from("asked otherwise"),
            ClientEvent::Rejected { verb, key } => format!("no {} {}", verb.keyword(), key.text()),
        },
        _ => String::from("something else"),
    }
}

#[test]
fn retries_until_deadline() {
    let mut harness = Harness::<false>::new();
    assert_eq!(harness.request(7, "x"), "asked 1 x, Timeout(1) in 100, Ask(1) to 0");
    let again = harness.timer(100, Timer::Timeout(1));
    assert_eq!(again, "retried 1, Timeout(1) in 100, Ask(1) to 11");
    let end = harness.timer(200, Timer::Timeout(1));
    assert_eq!(end, "no Timeout(1), 7 Unknown, answered 1 Unknown");
    // Late responses and timers are ignored.
    assert_eq!(harness.deliver(Message::Absent(1)), "");
    assert_eq!(harness.timer(300, Timer::Timeout(1)), "");
    assert_eq!(harness.process.0.pending_count(), 0);
}

#[test]
fn rejects_operations_beyond_in_flight_limit() {
    let mut harness = Harness::<false>::new();
    harness.request(1, "x");
    assert_eq!(harness.request(2, "y,z"), "asked 2 y, asked 3 z, Timeout(2) in 100, Ask(2) to 0");
    assert_eq!(harness.request(3, "v,w"), "3 Refused, no get v, no get w");
    let ended = "no Timeout(2), 2 Absent, answered 2 Absent, answered 3 Absent";
    assert_eq!(harness.deliver(Message::Absent(2)), ended);
    assert_eq!(harness.request(4, "w"), "asked 4 w, Timeout(4) in 100, Ask(4) to 0");
    // Without a resend timer, backoff is a shortened timeout.
    assert_eq!(harness.deliver(Message::Failed(1)), "Timeout(1) in 20");
    assert_eq!(harness.deliver(Message::Redirect(1, false)), "redirected 1, Timeout(1) in 20");
}

#[test]
fn serial_client_queues_and_backs_off_without_retry() {
    let mut harness = Harness::<true>::new();
    harness.request(1, "x");
    assert_eq!(harness.request(2, "y"), "");
    let left = "3 Refused, no get z";
    assert_eq!((harness.request(3, "z").as_str(), harness.process.0.pending_count()), (left, 2));
    let at_once = harness.deliver(Message::Redirect(1, true));
    assert_eq!(at_once, "redirected 1, Timeout(1) in 100, Ask(1) to 1");
    assert_eq!(harness.deliver(Message::Redirect(1, false)), "redirected 1, Again in 20");
    assert_eq!(harness.timer(20, Timer::Again), "Timeout(1) in 100, Ask(1) to 2");
    let next = "no Timeout(1), no Again, 1 Absent, answered 1 Absent, \
                asked 2 y, Timeout(2) in 100, Ask(2) to 0";
    assert_eq!(harness.deliver(Message::Absent(1)), next);
    // A pause that would end too late ends the operation.
    harness.now = Time::ZERO + Duration::millis(200);
    let end = "redirected 2, no Timeout(2), no Again, 2 Unknown, answered 2 Unknown";
    assert_eq!(harness.deliver(Message::Redirect(2, false)), end);
}

#[test]
fn put_of_tombstone_is_delete() {
    assert_eq!(Op::put(Key::new("x"), Value::Tombstone).verb, OpKind::Delete);
    assert_eq!(Op::put(Key::new("x"), Value::Text("1".into())).verb, OpKind::Put);
}
