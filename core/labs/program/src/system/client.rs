//! Turns the reports of a test client into trace events.
//!
//! A client's program generates the load and validates the replies, so a teacher can write a new
//! kind of test in JavaScript alone. The checks that need a search of the whole history stay in
//! `shardlab_check`. For those, the program reports when each operation began and ended, and what
//! it read and wrote.
//!
//! For example, `test.begin([["get", "x"]])` followed by `ok(["1"])` becomes the invocation and the
//! response of `get x`, exactly as the client of a built-in store would trace them.

use crate::system::config::{Config, ProgramRole};
use crate::system::halt::Halt;
use crate::system::message::ProgramEvent;
use crate::system::protocol::{Access, AccessKind, DisplayText, Ending, TestEffect};
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, Time};
use shardlab_runtime::client::{ClientEvent, Invocation, OpKind, OpOrigin, Outcome};
use shardlab_storage::{Item, Key, Value};

/// Bounds the memory of a client that begins operations and never ends them.
const MAX_OPEN_OPERATIONS: usize = 1_000;

#[derive(Clone, Debug)]
struct OpenOperation {
    began_at: Time,
    accesses: Vec<Access>,
    /// The ID of the first access in the history. The others follow it.
    first_access_id: u32,
    transaction: Option<u32>,
}

/// The operations that one test client has begun and not ended.
#[derive(Clone, Debug)]
pub(crate) struct TestClient {
    /// This client's position among the `client_count` clients, from zero.
    index: u32,
    client_count: u32,
    /// By the ID that the program gave them.
    open: BTreeMap<u32, OpenOperation>,
    next_access_id: u32,
    transaction_count: u32,
}

impl TestClient {
    /// Returns `None` unless the node is a client.
    pub(crate) fn new(config: &Config) -> Option<Self> {
        let clients = || config.topology.with_role(ProgramRole::Client);
        Some(Self {
            index: clients().position(|client| client.id == config.member.id)? as u32,
            client_count: clients().count() as u32,
            open: BTreeMap::new(),
            next_access_id: 0,
            transaction_count: 0,
        })
    }

    /// `now` is the simulator's true time, so that a drifting clock cannot distort latencies.
    pub(crate) fn handle(
        &mut self,
        effect: TestEffect,
        now: Time,
        events: &mut Vec<ProgramEvent>,
    ) -> Result<(), Halt> {
        match effect {
            TestEffect::Task(stage) => events.push(ProgramEvent::Task(stage)),
            TestEffect::Check(None) => events.push(ProgramEvent::CheckPassed),
            TestEffect::Check(Some(DisplayText(complaint))) => {
                events.push(ProgramEvent::CheckFailed(complaint.into()));
            }
            TestEffect::Begin { id, accesses, is_transaction } => {
                if self.open.len() == MAX_OPEN_OPERATIONS {
                    return Err(Halt::TooMuchOutput);
                }
                let operation = self.begin(accesses, is_transaction, now, events)?;
                self.open.insert(id, operation);
            }
            TestEffect::Record { id, accesses } => {
                if let Some(number) = self.open.get(&id).and_then(|open| open.transaction) {
                    events.push(ProgramEvent::TransactionAccessed {
                        number,
                        accesses: accesses.into(),
                    });
                }
            }
            // Only the first ending of an operation counts.
            TestEffect::End { id, outcome, results } => {
                if let Some(operation) = self.open.remove(&id) {
                    operation.end(outcome, &results, now, events);
                }
            }
        }
        Ok(())
    }

    fn begin(
        &mut self,
        accesses: Vec<Access>,
        is_transaction: bool,
        now: Time,
        events: &mut Vec<ProgramEvent>,
    ) -> Result<OpenOperation, Halt> {
        let first_access_id = self.next_access_id;
        // The history treats consecutive IDs from one step as one operation, so a gap is left.
        self.next_access_id = first_access_id.wrapping_add(accesses.len() as u32 + 1);
        for (offset, access) in (0..).zip(&accesses) {
            let invocation = invocation(first_access_id.wrapping_add(offset), access)?;
            events.push(ProgramEvent::History(ClientEvent::Invoked(Box::new(invocation))));
        }
        // The clients take turns in the numbering, which keeps the numbers unique and small.
        let number = self.transaction_count.wrapping_mul(self.client_count) + self.index + 1;
        let transaction = is_transaction.then_some(number);
        self.transaction_count += u32::from(is_transaction);
        events.extend(transaction.map(ProgramEvent::TransactionBegan));
        Ok(OpenOperation { began_at: now, accesses, first_access_id, transaction })
    }
}

impl OpenOperation {
    fn end(
        self,
        ending: Ending,
        results: &[Option<Rc<str>>],
        now: Time,
        events: &mut Vec<ProgramEvent>,
    ) {
        let found = |position: usize| value_at(results, position);
        let mismatches = |position: usize, access: &Access| {
            access.kind == AccessKind::Cas && found(position) != value_at(&access.values, 0)
        };
        // One false comparison cancels all accesses of the operation.
        let is_cancelled =
            self.accesses.iter().enumerate().any(|(position, access)| mismatches(position, access));
        // The history takes the refusal of a conditional batch to mean that its condition was false.
        // A failure says no such thing, so it is recorded as the weaker "unknown".
        let is_conditional_batch = self.accesses.len() > 1
            && self.accesses.iter().any(|access| access.kind == AccessKind::Cas);
        for (position, access) in self.accesses.iter().enumerate() {
            let item = |value| Rc::new(Item::preloaded(&access.key, value));
            let outcome = match ending {
                Ending::Unknown => Outcome::Unknown,
                Ending::Aborted | Ending::Failed if is_conditional_batch => Outcome::Unknown,
                Ending::Aborted | Ending::Failed => Outcome::Refused,
                Ending::Ok if mismatches(position, access) => Outcome::CasMismatch(found(position)),
                Ending::Ok if is_cancelled => Outcome::Refused,
                Ending::Ok => match (written_value(access), found(position)) {
                    (Some(written), _) => Outcome::Written(item(written)),
                    (None, Value::Tombstone) => Outcome::Absent,
                    (None, value) => Outcome::Found(item(value)),
                },
            };
            let op = self.first_access_id.wrapping_add(position as u32);
            events.push(ProgramEvent::History(ClientEvent::Completed { op, outcome }));
        }
        let (latency, transaction) = (now.since(self.began_at), self.transaction);
        events.push(ProgramEvent::OperationEnded { ending, latency, transaction });
    }
}

/// A missing value or `null` is a tombstone, which stands for a key that does not exist.
fn value_at(values: &[Option<Rc<str>>], position: usize) -> Value {
    values.get(position).cloned().flatten().map_or(Value::Tombstone, Value::Text)
}

/// The value that an access stores or appends; `None` for a read.
fn written_value(access: &Access) -> Option<Value> {
    match access.kind {
        AccessKind::Get | AccessKind::ReadList => None,
        AccessKind::Delete => Some(Value::Tombstone),
        AccessKind::Put | AccessKind::Append => Some(value_at(&access.values, 0)),
        AccessKind::Cas => Some(value_at(&access.values, 1)),
    }
}

fn invocation(op: u32, access: &Access) -> Result<Invocation, Halt> {
    let kind = match access.kind {
        AccessKind::Get => OpKind::Get,
        AccessKind::Put => OpKind::Put,
        AccessKind::Delete => OpKind::Delete,
        AccessKind::Append => OpKind::Append,
        AccessKind::Cas => OpKind::Cas,
        AccessKind::ReadList => return Err(Halt::DamagedRuntime),
    };
    Ok(Invocation {
        op,
        kind,
        key: Key::new(&access.key),
        value: written_value(access),
        expected: (kind == OpKind::Cas).then(|| value_at(&access.values, 0)),
        queue_time: Duration::ZERO,
        is_historical: false,
        origin: OpOrigin::Scripted { mode: None },
    })
}
