//! Performs `nextval`, `currval`, `lastval` and `setval`.
//!
//! The metadata service holds each sequence's position, and asking it for every value would cost a
//! round trip each time. A gateway therefore reserves a block of at least CACHE values, which its
//! sessions share. Values are unique, but unordered across gateways. For example, with CACHE 10 one
//! gateway may reserve 1 to 10 and another 11 to 20, so that successive calls return 1, 11 and 2.
//! `setval` returns only once every gateway has discarded its reservation, or has lost its lease at
//! the service (see `transactions::survey`).
//!
//! An expression cannot wait for the network in the middle of its evaluation. The binder therefore
//! defers the outputs that call sequences until the rows have been read. Evaluation stops at each
//! call, and is resumed with the results of the calls made so far.

use super::plan::Continuation;
use crate::gateway::state::JobState;
use crate::gateway::{Gateway, Responses, SessionContext};
use crate::metadata::{MetadataRequest, MetadataResponse, SequenceUpdate};
use crate::txn::Timestamp;
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_sql_query::bind::{DeferredOutput, DeferredOutputs};
use shardlab_sql_query::catalog::Catalog;
use shardlab_sql_query::executor::{Evaluation, Executor, PhysicalExpr};
use shardlab_sql_query::sequence::{Position, Sequence, SequenceId};
use shardlab_sql_syntax::{SequenceFunction, relation_name};
use shardlab_sql_value::limits::MAX_SEQUENCE_CALLS;
use shardlab_sql_value::memory::payload_bytes;
use shardlab_sql_value::{Dialect, Row, SqlError, SqlResult, SqlState, Value};

/// The unused part of a gateway's reservation.
#[derive(Clone, Debug)]
pub(crate) struct SequenceBlock {
    sequence: Rc<Sequence>,
    /// The position after the last value that was handed out from this block.
    position: Position,
    remaining: i64,
    /// The timestamp of the reply that granted the block. A later `setval` invalidates the block.
    reserved_at: Timestamp,
}

/// The state behind `currval` and `lastval`.
#[derive(Clone, Debug, Default)]
pub(crate) struct SessionSequences {
    values: BTreeMap<SequenceId, i64>,
    last_used: Option<SequenceId>,
}

/// The outcome of trying to evaluate a sequence call, or an expression that contains some.
pub(super) enum CallStep {
    Done(Value),
    /// Evaluation can continue once this request has completed.
    Request(SequenceRequest),
}

/// An update of a sequence that the metadata service must perform before evaluation continues.
#[derive(Clone, Debug)]
pub(crate) struct SequenceRequest {
    sequence: Rc<Sequence>,
    update: SequenceUpdate,
}

impl SequenceRequest {
    /// Sends the request, and enters `next` once its response has been processed.
    pub(crate) fn send(self, next: JobState) -> JobState {
        let request = MetadataRequest::UpdateSequence(Rc::clone(&self.sequence), self.update);
        JobState::ask(request, JobState::AwaitSequence(self, Box::new(next)))
    }

    /// Stores the block that the service has reserved. After `setval`, instead waits until all
    /// gateways have heard of it.
    pub(crate) fn advance(
        self,
        cx: &mut SessionContext<'_>,
        next: JobState,
        input: &Responses,
    ) -> JobState {
        let Self { sequence, update } = self;
        // ALTER SEQUENCE may have overtaken the reply. The statement then asks again, and is
        // replanned.
        if !cx.gateway.committed_catalog.sequences.values().any(|current| *current == sequence) {
            return next;
        }
        let old = cx.gateway.sequence_blocks.remove(&sequence.id);
        if let SequenceUpdate::Reserve(count) = update
            && let Some(&MetadataResponse::SequencePosition(position)) = input.answer()
        {
            let reserved_at =
                input.metadata.last().map_or(cx.gateway.oracle_time, |reply| reply.now);
            // Keep the rest of the old block if the new one directly follows it. Otherwise another
            // gateway has reserved the values in between, and the rest is never used.
            let adjacent =
                old.filter(|block| sequence.skip(block.position, block.remaining) == position);
            let mut block =
                adjacent.unwrap_or(SequenceBlock { sequence, position, remaining: 0, reserved_at });
            block.remaining = block.remaining.saturating_add(count);
            cx.gateway.sequence_blocks.insert(block.sequence.id.clone(), block);
            // The reply may have been overtaken by the news of a later `setval`.
            cx.gateway.discard_reservations_before_setval();
        }
        if matches!(update, SequenceUpdate::Set(_)) { JobState::survey(next) } else { next }
    }
}

/// Fills in the deferred outputs of a read phase, row by row.
#[derive(Clone, Debug)]
pub(crate) struct SequenceCalls {
    outputs: Rc<DeferredOutputs>,
    rows: Vec<Row>,
    next: Continuation,
    finished_rows: usize,
    /// The number of deferred outputs already computed for the current row.
    finished_outputs: usize,
    /// The results of the calls that the current expression has made.
    results: Vec<Value>,
    /// The current expression's seed for `random()`. A resumed evaluation must draw the same
    /// numbers, or it could take another branch and give `results` to the wrong calls.
    seed: Option<u64>,
}

impl SequenceCalls {
    pub(crate) fn start(
        outputs: Rc<DeferredOutputs>,
        rows: Vec<Row>,
        next: Continuation,
    ) -> JobState {
        JobState::CallSequences(Box::new(Self {
            outputs,
            rows,
            next,
            finished_rows: 0,
            finished_outputs: 0,
            results: Vec::new(),
            seed: None,
        }))
    }

    pub(crate) fn advance(mut self: Box<Self>, cx: &mut SessionContext<'_>) -> SqlResult<JobState> {
        let (outputs, row_count) = (Rc::clone(&self.outputs), self.rows.len());
        while let Some(row) = self.rows.get_mut(self.finished_rows) {
            // Each row of a VALUES list has its own expressions. Otherwise one list serves all
            // rows.
            let list = outputs.lists.get(self.finished_rows).or(outputs.lists.first());
            let Some(DeferredOutput { position, expr }) =
                list.and_then(|list| list.get(self.finished_outputs))
            else {
                // The row is complete, so drop the columns that served only as inputs to the calls.
                *row = row[..outputs.width].into();
                self.finished_rows += 1;
                self.finished_outputs = 0;
                continue;
            };
            let seed = *self.seed.get_or_insert(cx.gateway.next_random_seed());
            match cx.eval_with_sequences(
                expr,
                row,
                &mut self.results,
                (row_count - self.finished_rows) as i64,
                seed,
            )? {
                CallStep::Done(value) => {
                    cx.session.memory.charge(payload_bytes(&value))?;
                    Rc::make_mut(row)[*position] = value;
                }
                CallStep::Request(request) => {
                    return Ok(request.send(JobState::CallSequences(self)));
                }
            }
            self.finished_outputs += 1;
            self.results.clear();
            self.seed = None;
        }
        cx.continue_with_rows(self.next, self.rows)
    }
}

impl Continuation {
    /// The continuation that receives the rows after any sequence calls.
    pub(crate) fn final_consumer(&self) -> &Self {
        if let Self::CallSequences(_, next) = self { next } else { self }
    }

    /// Wraps this continuation so that the deferred outputs, if there are any, are computed first.
    pub(crate) fn after_sequence_calls(self, outputs: Option<Rc<DeferredOutputs>>) -> Self {
        match outputs {
            Some(outputs) => Self::CallSequences(outputs, Box::new(self)),
            None => self,
        }
    }
}

impl SessionContext<'_> {
    /// Evaluates `expr` as far as the reserved values allow. `results` holds the results of the
    /// calls made so far, and `demand` is the number of rows still to come, for which a reservation
    /// should suffice.
    pub(super) fn eval_with_sequences(
        &mut self,
        expr: &PhysicalExpr,
        row: &[Value],
        results: &mut Vec<Value>,
        demand: i64,
        seed: u64,
    ) -> SqlResult<CallStep> {
        while results.len() <= MAX_SEQUENCE_CALLS {
            let meter =
                self.gateway.settings.meter_within(&self.session.memory).with_random_seed(seed);
            let (function, args) = match Executor::scalar(self.gateway.settings.dialect, &meter)
                .resume(expr, row, results)?
            {
                Evaluation::Done(value) => return Ok(CallStep::Done(value)),
                Evaluation::Call(function, args) => (function, args),
            };
            match self.call_sequence(function, &args, demand)? {
                CallStep::Done(value) => results.push(value),
                request => {
                    // The request completes a `setval`, whose result is its second argument.
                    // `nextval` records no result, so that it is called again with the new block.
                    if matches!(function, SequenceFunction::Set) {
                        results.push(args[1].clone());
                    }
                    return Ok(request);
                }
            }
        }
        let message = format!("an expression can make at most {MAX_SEQUENCE_CALLS} sequence calls");
        Err(SqlError::new(SqlState::StatementTooComplex, message))
    }

    fn call_sequence(
        &mut self,
        function: SequenceFunction,
        args: &[Value],
        demand: i64,
    ) -> SqlResult<CallStep> {
        if args.iter().any(Value::is_null) {
            return Ok(CallStep::Done(Value::Null));
        }
        // Only `lastval` has no arguments.
        let Some(name) = args.first() else {
            let exists = |id: &&SequenceId| {
                self.gateway.catalog.sequences.values().any(|sequence| sequence.id == **id)
            };
            return self
                .current_value(function, self.session.sequences.last_used.as_ref().filter(exists));
        };
        let name = relation_name(&name.to_text(Dialect::Postgres))?;
        self.check_visible(&name)?;
        let sequence = Rc::clone(self.gateway.catalog.sequence(&name)?);
        match function {
            SequenceFunction::Current => self.current_value(function, Some(&sequence.id)),
            _ if self.session.txn.modes.read_only == Some(true) => {
                let message =
                    format!("cannot execute {}() in a read-only transaction", function.name());
                Err(SqlError::new(SqlState::ReadOnlySqlTransaction, message))
            }
            SequenceFunction::Set => self.set_value(sequence, &args[1..]),
            _ => self.next_value(&name, &sequence, demand),
        }
    }

    fn current_value(
        &self,
        function: SequenceFunction,
        id: Option<&SequenceId>,
    ) -> SqlResult<CallStep> {
        let value = id.and_then(|id| self.session.sequences.values.get(id));
        value.map(|value| CallStep::Done(Value::Integer(*value))).ok_or_else(|| {
            let message = format!("{} is not yet defined in this session", function.name());
            SqlError::new(SqlState::ObjectNotInPrerequisiteState, message)
        })
    }

    fn next_value(
        &mut self,
        name: &str,
        sequence: &Rc<Sequence>,
        demand: i64,
    ) -> SqlResult<CallStep> {
        let Some(block) =
            self.gateway.sequence_blocks.get_mut(&sequence.id).filter(|block| block.remaining > 0)
        else {
            return Ok(CallStep::Request(reservation(sequence, demand)));
        };
        block.remaining -= 1;
        block.position = sequence.next(block.position, name)?;

        self.session.sequences.values.insert(sequence.id.clone(), block.position.value);
        self.session.sequences.last_used = Some(sequence.id.clone());
        Ok(CallStep::Done(Value::Integer(block.position.value)))
    }

    fn set_value(&mut self, sequence: Rc<Sequence>, args: &[Value]) -> SqlResult<CallStep> {
        let position = match *args {
            [Value::Integer(value)] => Position { value, is_called: true },
            [Value::Integer(value), Value::Boolean(is_called)] => Position { value, is_called },
            _ => {
                return Err(SqlError::new(
                    SqlState::UndefinedFunction,
                    "setval takes a bigint and a boolean",
                ));
            }
        };
        sequence.check_bounds(position.value, SqlState::NumericValueOutOfRange)?;
        if position.is_called {
            self.session.sequences.values.insert(sequence.id.clone(), position.value);
        }
        Ok(CallStep::Request(SequenceRequest { sequence, update: SequenceUpdate::Set(position) }))
    }
}

impl Gateway {
    /// Drops the blocks that were reserved before the latest known `setval` of their sequence.
    pub(crate) fn discard_reservations_before_setval(&mut self) {
        self.sequence_blocks.retain(|id, block| {
            self.setval_times.get(id).is_none_or(|set_at| *set_at < block.reserved_at)
        });
    }

    /// The request to send, if any, before `nextval` can be called `demand` times.
    pub(super) fn reserve_values(
        &self,
        sequence: &Rc<Sequence>,
        demand: i64,
    ) -> Option<SequenceRequest> {
        let remaining = self.sequence_blocks.get(&sequence.id).map_or(0, |block| block.remaining);
        (remaining < demand).then(|| reservation(sequence, demand))
    }

    /// Fails if ALTER SEQUENCE would leave the last value that this gateway issued out of bounds.
    pub(crate) fn check_position(&self, altered: &Sequence) -> SqlResult<()> {
        let block = self
            .sequence_blocks
            .get(&altered.id)
            .filter(|block| block.sequence.restart_count == altered.restart_count);
        block.map_or(Ok(()), |block| {
            altered.check_bounds(block.position.value, SqlState::InvalidParameterValue)
        })
    }

    /// Removes the reservations of the sequences that `catalog` alters. The returned requests give
    /// their values back, unless another gateway has reserved later ones.
    pub(crate) fn release_values(&mut self, catalog: &Catalog) -> Vec<MetadataRequest> {
        let stale = self.sequence_blocks.extract_if(.., |_, block| {
            catalog.sequences.values().all(|sequence| *sequence != block.sequence)
        });
        stale
            .map(|(_, SequenceBlock { sequence, position, remaining, .. })| {
                let update = SequenceUpdate::Release {
                    used_until: position,
                    reserved_until: sequence.skip(position, remaining),
                };
                MetadataRequest::UpdateSequence(sequence, update)
            })
            .collect()
    }
}

/// Requests enough values for `demand` calls, plus CACHE - 1 for later ones.
fn reservation(sequence: &Rc<Sequence>, demand: i64) -> SequenceRequest {
    let count = demand.saturating_add(sequence.cache - 1);
    SequenceRequest { sequence: Rc::clone(sequence), update: SequenceUpdate::Reserve(count) }
}

#[cfg(test)]
mod tests {
    use crate::Cluster;
    use shardlab_sql_query::Settings;
    use shardlab_sql_value::{SqlState, Value};

    #[test]
    fn a_subquery_in_an_untaken_branch_raises_no_error() {
        let run = |expr: &str| {
            Cluster::new(Settings::default()).run(&alloc::format!(
                "create sequence s; create table t (a int); insert into t values (0), (1);
                select {expr} from t order by a"
            ))
        };
        for expr in [
            "case when a = 0 then nextval('s') else (select 2 / a) end",
            "case a when 1 then (select 2 / a) else nextval('s') end",
            "case when a = 0 then nextval('s') when (select 2 / a) = 2 then (select 2 / a) end",
            "nextval('s') + case when a < 5 then 0 else (select a from t) end",
            "coalesce(nullif(a + 1, 2), (select 2 / a), nextval('s'))",
        ] {
            let replies = run(expr).unwrap();
            let values = replies[3].rows.iter().map(|row| row[0].clone());
            assert!(values.eq([1, 2].map(Value::Integer)), "{expr}");
        }
        let error = run("case when nextval('s') = 0 then (select a from t) end").unwrap_err();
        assert_eq!(error.state, SqlState::FeatureNotSupported);
    }

    #[test]
    fn a_resumed_expression_keeps_its_random_numbers() {
        let sql = "create sequence s;
            select case when random() < 0.5 then setval('s', 1) else setval('s', 2) * 10 end
            from generate_series(1, 50)";
        let replies = Cluster::new(Settings::default()).run(sql).unwrap();
        for row in &replies[1].rows {
            assert!(matches!(row[0], Value::Integer(1 | 20)), "{row:?}");
        }
    }

    #[test]
    fn a_statement_that_restarts_at_the_oracle_sees_the_same_currval() {
        let mut cluster = Cluster::new(Settings::default());
        cluster.run("create sequence s; select nextval('s')").unwrap();
        // With a grant, the statement begins as a local transaction, which `setval` must leave.
        cluster.gateway.grant.last_id = Some(cluster.gateway.oracle_time);
        let replies = cluster.run("select setval('s', currval('s') + 10)").unwrap();
        assert_eq!(replies[0].rows[0][0], Value::Integer(11));
    }

    #[test]
    fn a_restart_invalidates_the_reservations_of_other_gateways() {
        let mut cluster = Cluster::new(Settings::default());
        cluster.run("create table t (id serial); insert into t default values").unwrap();
        let other_gateway = cluster.gateway.clone();
        cluster.run("truncate t restart identity").unwrap();
        cluster.gateway = other_gateway;
        let replies = cluster.run("insert into t default values returning id").unwrap();
        assert_eq!(replies[0].rows[0][0], Value::Integer(1));
    }
}
