//! Hands records to the linearizability checker.
//!
//! The checker compares keys and values very often, so it wants them *interned*, that is, replaced
//! by small integers. It also wants *logical times*, which are positions among all calls and
//! returns. For example, a get that runs entirely within a put has the times 2 and 3, and the put
//! has 1 and 4.
//!
//! An operation's `call_ref` and `return_ref` are the sequence numbers of its two trace events, by
//! which a violation points back into the run.

use super::record::{KeyAccess, Record, Request, Response, text_of};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_check::{
    ABSENT, Access, Budget, History, Input, LinearizabilityChecker, ModelKind, OPEN, Operation,
    Output, Symbol, Violation,
};
use shardlab_storage::Value;

/// Work units charged for loading one operation into a checker.
pub(super) const SETUP_COST_PER_RECORD: u64 = 40;

/// The search for a linearization of some records.
#[derive(Clone, Debug)]
pub(super) struct Search {
    pub(super) checker: LinearizabilityChecker,
    /// Indexed like the operations of the checker's history.
    pub(super) records: Vec<Rc<Record>>,
    /// The simulated time of each logical time.
    pub(super) times: Vec<Time>,
    /// The violation to report, once it has been explained.
    pub(super) violation: Option<Violation>,
}

impl Search {
    pub(super) fn new(records: Vec<Rc<Record>>, budget: Budget) -> Self {
        SearchBuilder::new(records).finish(budget)
    }

    pub(super) fn history(&self) -> &History {
        self.checker.history()
    }

    pub(super) fn work(&self) -> u64 {
        self.checker.search_cost().work + self.records.len() as u64 * SETUP_COST_PER_RECORD
    }

    /// The IDs of the linearized records, in order within each partition. A partition is a set of
    /// keys that is searched on its own, because no operation connects it with other keys.
    pub(super) fn linearization(&self) -> impl Iterator<Item = u64> {
        let partitions = self.checker.partitions().iter();
        let indexes = partitions.flat_map(|partition| &partition.linearization);
        indexes.map(|index| self.records[*index as usize].id)
    }
}

/// A call or a return. The derived order is that of logical time.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Endpoint {
    seq: u32,
    /// False for an initial write, which returns before other operations are called at `seq`.
    is_client: bool,
    is_return: bool,
    operation: u32,
}

/// Prepares a [`Search`], in steps if there are many records.
#[derive(Clone, Debug)]
pub(super) struct SearchBuilder {
    /// In call order.
    records: Vec<Rc<Record>>,
    history: History,
    /// Each client's index into `History::clients`.
    client_indexes: BTreeMap<Symbol, u32>,
}

impl SearchBuilder {
    pub(super) fn new(mut records: Vec<Rc<Record>>) -> Self {
        records
            .sort_by_cached_key(|record| (record.call.seq, !record.is_initial_write(), record.id));
        Self { records, history: History::default(), client_indexes: BTreeMap::new() }
    }

    /// Interns up to `count` more records. Returns true once none is left.
    pub(super) fn advance(&mut self, count: usize) -> bool {
        for index in (self.history.operations.len()..self.records.len()).take(count) {
            let record = self.records[index].clone();
            self.push(&record);
        }
        self.history.operations.len() == self.records.len()
    }

    pub(super) fn finish(mut self, budget: Budget) -> Search {
        self.advance(usize::MAX);
        let times = self.assign_logical_times();
        let history = Rc::new(self.history);
        let checker = LinearizabilityChecker::new(history.clone(), ModelKind::Store, budget)
            .unwrap_or_else(|_| LinearizabilityChecker::unchecked(history));
        Search { checker, records: self.records, times, violation: None }
    }

    fn push(&mut self, record: &Record) {
        let first = self.intern_access(&record.accesses[0]);
        let Access { key, mut input, mut output } = first;
        if record.is_batch {
            let offset = self.history.accesses.len() as u32;
            self.history.accesses.push(first);
            for access in &record.accesses[1..] {
                let access = self.intern_access(access);
                self.history.accesses.push(access);
            }
            input = Input::Batch { offset, len: record.accesses.len() as u32 };
            if record.was_executed() {
                output = Output::Done;
            }
        }
        let name = self.history.symbols.intern(&record.client);
        let clients = &mut self.history.clients;
        let client = *self.client_indexes.entry(name).or_insert_with(|| {
            clients.push(name);
            clients.len() as u32 - 1
        });
        self.history.operations.push(Operation {
            client,
            key,
            input,
            output,
            call_time: 0,
            return_time: OPEN,
            call_ref: record.call.seq,
            return_ref: record.end.seq,
        });
    }

    fn intern_access(&mut self, access: &KeyAccess) -> Access {
        let symbols = &mut self.history.symbols;
        let key = symbols.intern(access.key.text());
        let mut intern = |value: &Value| match value {
            Value::Tombstone => ABSENT,
            _ => symbols.intern(&text_of(value)),
        };
        let input = match &access.request {
            Request::Get => Input::Get,
            Request::Put(value) => Input::Put(intern(value)),
            Request::Delete => Input::Delete,
            Request::Append(suffix) => Input::Append(intern(suffix)),
            Request::Cas { expected, new } => {
                Input::Cas { new: intern(new), expected: intern(expected) }
            }
        };
        let output = match &access.response {
            Response::Unknown => Output::Unknown,
            Response::Done => Output::Done,
            Response::Found(value) => Output::Found(intern(value)),
            Response::Mismatch => Output::Mismatch,
            Response::Failed => Output::Failed,
        };
        Access { key, input, output }
    }

    /// Numbers the calls and returns, and returns their simulated times.
    fn assign_logical_times(&mut self) -> Vec<Time> {
        let mut endpoints = Vec::with_capacity(2 * self.records.len());
        for (record, operation) in self.records.iter().zip(0..) {
            let is_client = !record.is_initial_write();
            let call = Endpoint { seq: record.call.seq, is_client, is_return: false, operation };
            endpoints.push(call);
            if !record.is_open() {
                endpoints.push(Endpoint { seq: record.end.seq, is_return: true, ..call });
            }
        }
        endpoints.sort_unstable();
        // Logical time zero precedes every call.
        let mut times = alloc::vec![Time::ZERO];
        for endpoint in endpoints {
            let index = endpoint.operation as usize;
            let (operation, record) = (&mut self.history.operations[index], &self.records[index]);
            if endpoint.is_return {
                operation.return_time = times.len() as u32;
                times.push(record.end.at);
            } else {
                operation.call_time = times.len() as u32;
                times.push(record.call.at);
            }
        }
        times
    }
}
