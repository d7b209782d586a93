//! Client-side routing by a cached cluster map.

use super::machine::{Process, ProcessTurn};
use super::map::{ClusterMap, Plan};
use super::message::{Message, Note, Outcome, Request, Timer, UNWRITTEN, Verb};
use super::scan::asked;
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use shardlab_base::{NodeId, Span};
use shardlab_runtime::client::{self, Alarm, Heard, Op, Operation, Reach, Scan, Wish};
use shardlab_storage::{Item, Value};

pub type ClientConfig = client::Config<Start>;

#[derive(Clone, Debug)]
pub struct Start {
    pub controller: NodeId,
    /// The initial cluster map.
    pub plan: Plan,
}

#[derive(Clone, Debug)]
pub struct ByPlan {
    config: Rc<ClientConfig>,
    plan: Plan,
}

/// Per-operation state that persists across retries.
#[derive(Clone, Debug)]
pub struct Call {
    item: Option<Rc<Item>>,
    tries: u32,
    /// Target and epoch of the last attempt.
    sent: (NodeId, u32),
    /// Rejections under that epoch.
    refusals: usize,
    scan: Option<Box<Scan>>,
}

/// Retry delay once every owner has rejected a request.
const REFUSED_AGAIN: Span = Span::millis(20);

impl ByPlan {
    #[must_use]
    pub fn plan(&self) -> &ClusterMap {
        &self.plan
    }

    fn adopt(&mut self, plan: Plan) {
        if plan.epoch > self.plan.epoch {
            self.plan = plan;
        }
    }

    /// Returns `Some(None)` to retry immediately (newer map or untried owner), `Some(Some(delay))`
    /// to back off, or `None` for a duplicate or outdated rejection, where a retry would multiply
    /// requests.
    fn refused(&self, from: NodeId, operation: &mut Operation<Self>) -> Option<Option<Span>> {
        let others = self.plan.map.serving(&operation.op()?.key).as_slice().len();
        let call = &mut operation.call;
        if call.scan.is_some() {
            return Some(
                (self.plan.epoch == call.sent.1).then(|| self.config.timeout.min(REFUSED_AGAIN)),
            );
        }
        if call.sent.0 != from {
            return None;
        }
        call.tries += 1;
        let news = self.plan.epoch > call.sent.1;
        call.refusals = if news { 0 } else { call.refusals + 1 };
        call.sent.0 = NodeId::WORLD;
        let again = news || call.refusals < others;
        Some((!again).then(|| self.config.timeout.min(REFUSED_AGAIN)))
    }
}

impl From<Alarm> for Timer {
    fn from(alarm: Alarm) -> Self {
        match alarm {
            Alarm::Next => Self::Next,
            Alarm::Timeout(op) => Self::Timeout(op),
        }
    }
}

impl Reach for ByPlan {
    type Process = Process;
    type Note = Note;
    type Config = Start;
    type Ops = [Op; 1];
    type Answer = [Outcome; 1];
    type Way = ();
    type Call = Call;

    const OPEN_MAX: usize = 256;
    const LINE_MAX: usize = 0;

    fn boot(config: &Rc<ClientConfig>, _: &mut ProcessTurn<'_>) -> (Self, u32) {
        (Self { config: config.clone(), plan: config.store.plan.clone() }, 0)
    }

    fn alarm(timer: Timer) -> Option<Alarm> {
        match timer {
            Timer::Next => Some(Alarm::Next),
            Timer::Timeout(op) => Some(Alarm::Timeout(op)),
            Timer::Heartbeat | Timer::Hello | Timer::Again => None,
        }
    }

    fn wish(request: Request) -> Wish<Self> {
        match request {
            Request::Get(key) => Wish::Do([Op::get(key)], None),
            Request::Scan(from, count) => Wish::Do([Op::scan(from, count)], None),
            Request::Put(key, value) => Wish::Do([Op::put(key, value)], None),
            Request::Work(work) => Wish::Work(work),
            Request::Leave | Request::Weight(_) | Request::Edit(_) | Request::Change(_) => {
                Wish::Other
            }
        }
    }

    fn begin(&mut self, _: u32, [op]: &[Op; 1], _: Option<()>, _: &mut ProcessTurn<'_>) -> Call {
        let item = |value: &Value| {
            Rc::new(Item { key: op.key.clone(), version: UNWRITTEN, value: value.clone() })
        };
        let item = op.value.as_ref().map(item);
        Call { item, tries: 0, sent: (NodeId::WORLD, 0), refusals: 0, scan: Scan::of(op) }
    }

    /// Tries the serving owners in rotation, starting with the primary.
    fn send(&mut self, op: u32, operation: &mut Operation<Self>, turn: &mut ProcessTurn<'_>) {
        let ([Op { key, .. }], call) = (&operation.ops, &mut operation.call);
        if let Some(scan) = &mut call.scan {
            let epoch = self.plan.epoch;
            if core::mem::replace(&mut call.sent.1, epoch) != epoch {
                scan.again();
            }
            for to in asked(&self.plan.map, &scan.from).into_iter().filter(|to| !scan.has(to.0)) {
                let (from, count) = (Box::new(scan.from.clone()), scan.count);
                turn.send(to, Message::Scan { op, epoch, from, count });
            }
            return;
        }
        let serving = self.plan.map.serving(key);
        let owners = serving.as_slice();
        if owners.is_empty() {
            turn.send(self.config.store.controller, Message::AskPlan);
            return;
        }
        let to = owners[call.tries as usize % owners.len()];
        let message = match &call.item {
            None => Message::Get { op, key: key.clone() },
            Some(item) => Message::Put { op, item: item.clone() },
        };
        turn.send(to, message);
        call.sent = (to, self.plan.epoch);
    }

    fn hear(
        &mut self,
        from: NodeId,
        message: Message,
        open: &mut BTreeMap<u32, Operation<Self>>,
        _: &mut ProcessTurn<'_>,
    ) -> Option<(u32, Heard<[Outcome; 1]>)> {
        match message {
            Message::Answer { op, found } => {
                let outcome = match (open.get(&op)?.op()?.verb, found) {
                    (Verb::Get, Some(item)) if item.value == Value::Gone => Outcome::Absent,
                    (Verb::Get, Some(item)) => Outcome::Found(item),
                    (Verb::Get, None) => Outcome::Absent,
                    (_, Some(item)) => Outcome::Written(item),
                    (_, None) => return None,
                };
                Some((op, Heard::Ended([outcome])))
            }
            Message::Rows { op, epoch, rows } => {
                let call = &mut open.get_mut(&op)?.call;
                let scan = call.scan.as_mut().filter(|_| epoch == call.sent.1)?;
                if epoch != self.plan.epoch {
                    return Some((op, Heard::Elsewhere(None)));
                }
                scan.hear(&rows)?;
                let all = asked(&self.plan.map, &scan.from).iter().all(|node| scan.has(node.0));
                all.then(|| (op, scan.turn(&rows)))
            }
            Message::Refused { op, plan } => {
                self.adopt(plan);
                let pause = self.refused(from, open.get_mut(&op)?)?;
                Some((op, Heard::Elsewhere(pause)))
            }
            Message::ClusterMap(plan) => {
                self.adopt(plan);
                None
            }
            _ => None,
        }
    }

    fn retry(&mut self, operation: &mut Operation<Self>, turn: &mut ProcessTurn<'_>) {
        operation.call.tries += 1;
        operation.call.refusals = 0;
        turn.send(self.config.store.controller, Message::AskPlan);
    }
}
