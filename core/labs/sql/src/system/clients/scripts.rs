//! Runs the statements of the scenario's `run` commands, one at a time for each client.
//!
//! A failure skips the rest of its `run`, but not the client's later commands. For example, after
//! `run "begin; update a; update b"` fails at the first UPDATE, `run "rollback"` still runs.
//!
//! The statements with which a scenario creates and fills its tables are its *set-up*, which
//! `cpu-scale` does not slow down. The set-up ends with the first statement that reads rows, or once
//! a workload has begun.

use super::Clients;
use super::held_ddl::HeldDdl;
use super::status::{self, BlockEffect, ClientStatus};
use crate::SqlEvent;
use crate::language::command::SqlCommand;
use crate::parts::ClientId;
use crate::system::event::{StatementOutcome, StatementResult};
use crate::system::machine::ProcessContext;
use alloc::collections::VecDeque;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_sql::Dialect;
use shardlab_sql::parse::statement::Statement;
use shardlab_sql::parse::{ParsedStatement, parse};

/// A scripted client. It runs one statement at a time, and an error skips the rest of that `run`.
#[derive(Clone, Debug, Default)]
pub(super) struct Script {
    status: ClientStatus,
    queue: VecDeque<QueuedStatement>,
    is_running: bool,
}

#[derive(Clone, Debug)]
struct QueuedStatement {
    text: Rc<str>,
    place: PlaceInRun,
    effect: BlockEffect,
    is_setup: bool,
}

/// Where a statement stands in its `run` command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PlaceInRun {
    /// The latency counts from the time of the command, and so includes any wait in the queue.
    First { submitted_at: Time },
    /// The statement is submitted when its predecessor succeeds, and skipped otherwise.
    Later,
}

fn reads_rows(statement: &Statement) -> bool {
    use Statement::{Delete, Execute, Explain, OnShard, Query, Update};
    matches!(statement, Query(_) | Update(_) | Delete(_) | Explain(..) | OnShard(..) | Execute(_))
}

impl Clients {
    /// The number of scripted statements that wait behind earlier ones of their clients.
    #[must_use]
    pub fn queued_statements(&self) -> usize {
        self.scripts.values().map(|script| script.queue.len()).sum()
    }

    /// Like `queued_statements`, for one scripted client.
    pub(crate) fn queued_statements_of(&self, client: &str) -> usize {
        self.scripts.get(client).map_or(0, |script| script.queue.len())
    }

    /// Splits a `run` command into statements, and queues them for its client.
    pub(super) fn run(&mut self, command: &SqlCommand, ctx: &mut ProcessContext<'_>) {
        let script = self.scripts.entry(Rc::clone(&command.client)).or_default();
        let statements = parse(&command.text, Dialect::Postgres).unwrap_or_default();
        for (position, ParsedStatement { statement, span, .. }) in statements.iter().enumerate() {
            let text = command.text.get(span.start as usize..span.end as usize);
            let place = match position {
                0 => PlaceInRun::First { submitted_at: ctx.now },
                _ => PlaceInRun::Later,
            };
            let has_workload_begun = self.workload.is_some() && ctx.now > Time::ZERO;
            self.has_setup_ended |= has_workload_begun || reads_rows(statement);
            script.queue.push_back(QueuedStatement {
                text: text.unwrap_or_default().into(),
                place,
                effect: BlockEffect::of(statement),
                is_setup: !self.has_setup_ended,
            });
        }
        self.start_next(&command.client, ctx);
    }

    /// Like `send_next`, but first fetches the catalog if the statement needs it.
    fn start_next(&mut self, name: &Rc<str>, ctx: &mut ProcessContext<'_>) {
        let next = self.scripts.get(name).and_then(|script| script.queue.front());
        if next.is_some_and(|next| self.parts.needs_catalog_for(&next.text)) {
            self.hold_ddl(HeldDdl::Script(Rc::clone(name)), ctx);
        } else {
            self.send_next(name, ctx);
        }
    }

    /// Sends the script's next statement, unless one is running.
    pub(super) fn send_next(&mut self, name: &Rc<str>, ctx: &mut ProcessContext<'_>) {
        let Some(script) = self.scripts.get_mut(name) else { return };
        if script.is_running {
            return;
        }
        let Some(next) = script.queue.pop_front() else { return };
        script.is_running = true;
        let expects_block = script.status.in_txn_block;
        script.status.record_attempted(next.effect);
        let client = ClientId::Scripted(Rc::clone(name));
        let submitted_at = match next.place {
            PlaceInRun::First { submitted_at } => submitted_at,
            PlaceInRun::Later => ctx.now,
        };
        ctx.trace(SqlEvent::Started { client: Rc::clone(name), text: Rc::clone(&next.text) });
        self.pool.enqueue(&client, Rc::clone(&next.text), submitted_at);
        if next.is_setup {
            self.pool.mark_as_setup(&client);
        }
        let refusal = if self.pool.in_block(&client) {
            // Only the gateway can fail a statement of an open block, since that aborts the block.
            if let Err(error) = self.parts.check_schema_change(&client, &next.text) {
                self.pool.mark_refused(&client, error);
            }
            None
        } else if expects_block {
            // The block is lost, and its statements must not run in autocommit mode.
            (next.effect != BlockEffect::Rollback)
                .then(|| StatementResult::Error(status::transaction_lost()))
        } else if ctx.now.since(submitted_at) > self.config.statement_timeout() {
            // The statement has expired in the queue, so no peer is to blame.
            Some(StatementResult::TimedOut(Vec::new()))
        } else {
            self.parts.admit(&client, &next.text).err().map(StatementResult::Error)
        };
        match refusal {
            Some(result) => self.pool.fail(&client, result, ctx.now),
            None => self.pool.send(&client, ctx),
        }
    }

    pub(super) fn on_scripted_result(
        &mut self,
        name: &Rc<str>,
        outcome: StatementOutcome,
        ctx: &mut ProcessContext<'_>,
    ) {
        let Some(script) = self.scripts.get_mut(name) else { return };
        script.is_running = false;
        if outcome.result.reply().is_none() {
            // The failure skips the queued statements up to the first one of the next `run`.
            while let Some(skipped) =
                script.queue.pop_front_if(|next| next.place == PlaceInRun::Later)
            {
                script.status.record_skipped(skipped.effect);
            }
        }
        ctx.trace(SqlEvent::Completed(Rc::new(outcome)));
        self.start_next(name, ctx);
    }
}
