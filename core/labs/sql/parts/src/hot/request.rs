//! Answers a statement on the base table, taking the side table into account.
//!
//! Salting and copying keep some data of a hot key in a side table, but the workload's statements
//! name only the base table. The router therefore intercepts each statement on the base table, asks
//! `salt` or `copy` for a `Route`, and runs the resulting statements as a `Job`.
//!
//! For example, once post 1 is salted, an increment of its likes is redirected to a random sub-key
//! in `posts_salts`. If that updates no row, the sub-keys have been deleted, and the router runs
//! the original statement instead.
//!
//! A key that is found to be hot first enters a *transition*, in which its side rows may or may not
//! exist. Reads of a salted counter already add up the sub-keys, and writes already maintain any
//! copy, but no statement is redirected yet. That is correct whether or not the rows exist. Only
//! `clients` knows which keys are hot, so caches and workers treat every key in this way.
//!
//! The parent module defines *base table*, *side table*, *side rows* and *sub-keys*, and `switch`
//! explains how a key leaves its transition. The crate root defines *call* and `clients`.

use super::event::{CounterRequest, HotEvent};
use super::job::Job;
use super::router::{Owner, Router};
use super::statement::{Access, Route, TablePair, row_count};
use super::switch::Phase;
use super::{Mode, copy, salt};
use crate::bugs::PartBug;
use crate::{Call, PartContext, PartResult};
use alloc::vec;
use shardlab_base::Time;
use shardlab_sql::{SqlError, SqlState, Value};

/// The time for which a write with an unknown outcome may still commit, as a percentage of the
/// statement timeout. This is an assumption, which the database does not enforce.
const IN_DOUBT_PERCENT: u32 = 200;

/// An intercepted statement whose caller is waiting for the result.
#[derive(Clone, Debug)]
pub(super) struct Request {
    pub call: Call,
    /// The only key that the statement touches, or `None` if it may touch any.
    key: Option<Value>,
    path: Path,
    /// The definitions from which the router generated statements for the request, if it did.
    planned: Option<TablePair>,
    /// Whether the statement reads the salted counter or changes existing values of it.
    uses_counter: bool,
    /// Set if the checker follows the request.
    traced: Option<CounterRequest>,
}

/// The way in which a request was routed, as far as that matters after it has been sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Path {
    /// The statement runs as written, possibly followed by a write to the side table.
    Original,
    /// A write that ignores the side table. If the key were switched meanwhile, the write would
    /// leave a copy stale, or sub-keys without their row.
    DirectWrite,
    /// The statement was replaced by one on the side table.
    Redirected,
    /// The statement was rewritten to add the sub-keys to the counter.
    Merged,
}

impl Request {
    /// A request that goes to the database as it is, and that no checker follows.
    pub(super) fn unchanged(call: Call) -> Self {
        Self {
            call,
            key: None,
            path: Path::Original,
            planned: None,
            uses_counter: false,
            traced: None,
        }
    }

    /// A request from before the first catalog, which a switch must take for a write to any key.
    pub(super) fn unclassified(call: Call) -> Self {
        Self { path: Path::DirectWrite, ..Self::unchanged(call) }
    }

    /// Whether this is a direct write that may touch `key`. `None` stands for any key.
    pub(super) fn bypasses_side_rows(&self, key: Option<&Value>) -> bool {
        let may_touch_key = self.key.as_ref().zip(key).is_none_or(|(own, other)| own == other);
        self.path == Path::DirectWrite && may_touch_key
    }
}

impl Router {
    /// Decides how to run a statement, given the phase of its key.
    fn route(&self, access: &Access<'_>, cx: &mut PartContext<'_>) -> Route {
        // Without the side table, a read would miss sub-keys, and a write would leave copies stale.
        // A plain INSERT is harmless, because a new row has no side rows.
        let needs_side_table = self.spec.mode == Mode::Salt || access.is_write();
        if let Some(problem) = self.key_mismatch()
            && needs_side_table
            && !access.only_inserts()
        {
            return Route::Refuse(problem);
        }
        let phase = access.key.as_ref().and_then(|key| self.keys.get(key));
        // Only `clients` knows the hot keys, so another node must assume that any key is hot. A
        // statement without a single key may touch any of the hot ones.
        let may_touch_hot_key =
            if access.key.is_some() { phase.is_some() } else { !self.keys.is_empty() };
        let may_be_hot = !cx.is_client() || may_touch_hot_key;
        if !may_be_hot {
            return Route::Direct;
        }
        let Some(tables) = &self.tables else { return Route::Direct };
        let is_active = phase == Some(&Phase::Active);
        let ways = self.spec.ways;
        match self.spec.mode {
            Mode::Salt if !access.is_write() && cx.config.has_bug(PartBug::MergeSkipsSubKey) => {
                salt::route(tables, access, ways - 1, /* salt */ None)
            }
            Mode::Salt => {
                let is_salted = is_active || cx.config.has_bug(PartBug::SaltBeforeSubKeys);
                salt::route(tables, access, ways, is_salted.then(|| cx.rng().below(ways)))
            }
            Mode::Copy if !is_active && cx.config.has_bug(PartBug::CopyWithoutDualWrite) => {
                Route::Direct
            }
            Mode::Copy => copy::route(tables, access, is_active),
            // `detect` has no side table.
            Mode::Detect => Route::Direct,
        }
    }

    /// The name of the salted counter, if the statement reads it or changes existing values of it.
    pub(super) fn counter_used_by(&self, access: &Access<'_>) -> Option<&str> {
        let counter = self.tables.as_ref().map(salt::counter).or(self.counter.as_deref())?;
        let is_used = access.usage.uses(counter) && !access.only_inserts();
        (self.spec.mode == Mode::Salt && is_used).then_some(counter)
    }

    /// Starts the job that answers a call on the base table, or refuses the call.
    pub(super) fn intercept(&mut self, call: Call, access: &Access<'_>, cx: &mut PartContext<'_>) {
        let original = access.sql.clone();
        // Sub-keys must go with a deleted row, and a copy must follow every change of its original.
        // A switch has to wait for such a write if that ignores the side table.
        let affects_side_rows = match self.spec.mode {
            Mode::Salt => access.usage.deletes,
            _ => access.is_write() && !access.only_inserts(),
        };
        if self.spec.mode == Mode::Copy && access.is_point_read() {
            self.has_outdated_copies = self.tables.as_ref().and_then(copy::alter_table).is_some();
        }
        let route = self.route(access, cx);
        let planned = self.tables.clone().filter(|_| !matches!(route, Route::Direct));
        let (path, steps) = match route {
            Route::Direct if affects_side_rows => (Path::DirectWrite, vec![original]),
            Route::Direct => (Path::Original, vec![original]),
            Route::Merge(sql) => (Path::Merged, vec![sql.into()]),
            Route::Redirect(sql) => (Path::Redirected, vec![sql.into()]),
            Route::DualWrite(sql) => (Path::Original, vec![original, sql.into()]),
            Route::Refuse(reason) => {
                return cx
                    .respond(&call, Err(SqlError::new(SqlState::FeatureNotSupported, reason)));
            }
        };

        let counter = self.counter_used_by(access);
        // The checker cannot verify a statement in a block, which may yet roll back, or a read that
        // may use an old snapshot.
        let reads_are_current = cx.config.options.max_staleness.is_none();
        let is_checkable = |request: &CounterRequest| {
            !call.in_block && (request.increment.is_some() || reads_are_current)
        };
        let traced = counter
            .and_then(|counter| CounterRequest::of(access, counter, &call))
            .filter(is_checkable);

        // A dual write must be atomic, which inside a transaction block it already is.
        let needs_transaction = steps.len() > 1 && !call.in_block;
        let key = access.key.clone();
        let uses_counter = counter.is_some();
        let owner = Owner::Request(Request {
            call,
            key,
            path,
            planned,
            uses_counter,
            traced: traced.clone(),
        });
        let mut job =
            if needs_transaction { Job::transaction(owner, steps) } else { Job::new(owner, steps) };
        // If the statement reports that it changed no row, the side table needs no write either.
        job.stops_without_rows = access.reports_all_effects();
        let id = self.start_job(job, cx);
        if let Some(request) = traced {
            cx.trace(HotEvent::Requested { id, request });
        }
    }

    /// Revises a job that writes to an original row and then to its copy, between those two
    /// statements.
    ///
    /// The result of the first may have brought a catalog in which a table has other columns.
    /// Updating the copy as planned could then omit, round or reject the new values, so the copy is
    /// deleted instead.
    pub(super) fn revise_dual_write(&self, job: &mut Job) {
        if self.spec.mode == Mode::Copy
            && let Owner::Request(request) = &job.owner
            && let Some(tables) = &self.tables
            && request.planned.as_ref().is_some_and(|planned| self.has_other_columns(planned))
        {
            let deletion = copy::delete(tables, request.key.as_ref());
            job.replace_second_statement(deletion.into());
        }
    }

    /// Answers an intercepted statement, unless it found no side row and must run again on the
    /// original.
    pub(super) fn finish_request(
        &mut self,
        id: u64,
        request: Request,
        mut result: PartResult,
        cx: &mut PartContext<'_>,
    ) {
        match (request.path, &mut result) {
            (Path::Redirected, Ok(reply)) if row_count(reply) > 0 => cx.trace(HotEvent::Redirected),
            // The planted bug acknowledges an increment that has found no sub-key.
            (Path::Redirected, Ok(reply)) if cx.config.has_bug(PartBug::SaltBeforeSubKeys) => {
                reply.command_tag = "UPDATE 1".into();
            }
            (Path::Redirected, Ok(_)) => return self.fall_back(id, request, cx),
            (Path::Merged, Ok(_)) => cx.trace(HotEvent::Merged),
            (Path::DirectWrite, Err(error))
                if error.state == SqlState::StatementCompletionUnknown =>
            {
                let until = cx.now() + cx.config.statement_timeout.scaled(IN_DOUBT_PERCENT);
                self.postpone_switches(&request, until);
            }
            _ => {}
        }

        // Tell the checker the answer, or else that the counter was used without being checked.
        let reply = result.as_ref().ok();
        let answer =
            request.traced.as_ref().zip(reply).and_then(|(traced, reply)| traced.answer(reply));
        if request.traced.is_some() {
            cx.trace(HotEvent::Answered { id, answer });
        }
        if request.uses_counter && reply.is_some() && answer.is_none() {
            cx.trace(HotEvent::Unchecked { missed_sub_keys: false });
        }
        // A generated statement lists all columns, and so fails if any has just been dropped or
        // renamed. The request is routed again if a fresh catalog confirms that.
        if let Err(error) = &result
            && error.state == SqlState::UndefinedColumn
            && !request.call.in_block
            && let Some(planned) = request.planned
        {
            let owner = Owner::Recheck { call: request.call, planned, error: error.clone() };
            self.start_job(Job::new(owner, vec!["select 1".into()]), cx);
            return;
        }
        cx.respond(&request.call, result);
    }

    /// Uses the original row, because the key's side rows have been deleted.
    fn fall_back(&mut self, id: u64, request: Request, cx: &mut PartContext<'_>) {
        if let Some(key) = &request.key
            && self.keys.get(key) == Some(&Phase::Active)
        {
            self.begin_transition(key.clone(), cx);
        }
        let steps = vec![request.call.sql.clone()];
        let owner = Owner::Request(Request { path: Path::Original, ..request });
        self.run(id, Job::new(owner, steps), cx);
    }

    /// Puts the keys that a write with an unknown outcome may touch back into transition. The write
    /// could still commit until `until`, and would then miss any side rows created before.
    fn postpone_switches(&mut self, in_doubt: &Request, until: Time) {
        self.in_doubt_until = until;
        for (key, phase) in &mut self.keys {
            if in_doubt.bypasses_side_rows(Some(key)) {
                *phase = Phase::Transition { not_before: until };
            }
        }
    }
}
