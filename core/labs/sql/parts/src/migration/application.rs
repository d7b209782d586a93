//! The application's side of a migration: runs the workload's statements under the current release.
//!
//! A transaction keeps the release under which it began, so two releases overlap for a while. The
//! worker must not move on until the older one has drained. For example, a transaction that writes
//! only the old column could otherwise commit after the backfill has passed its row. The
//! application therefore acknowledges a release only when no transaction of an earlier one can
//! still commit. A write buffer answers a statement before it writes it, so the application then
//! also waits for the table's buffers to flush what they have accepted.
//!
//! The parent module defines *release* and *backfill*, and the crate root defines *call* and
//! *tick*.

use super::event::{Deploy, Event, Refused, Released};
use super::refusal::refusal;
use super::rewrite::{UnsupportedWrite, rewrite};
use super::{Migration, Release, Step};
use crate::{
    Call, ClientId, IN_DOUBT_TICKS, Impact, Notice, Part, PartContext, PartResult, PartSpec,
    Payload, Sql,
};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::String;
use core::cmp::max_by_key;
use shardlab_base::{NodeId, Time};
use shardlab_sql::catalog::Catalog;
use shardlab_sql::parse::statement::{Statement, TransactionControl};
use shardlab_sql::{SqlError, SqlState};

/// The acknowledgement of a release whose predecessors have no statement running.
#[derive(Clone, Debug)]
struct Echo {
    worker: NodeId,
    deploy: Deploy,
    /// The writes that were deferred until this time may come from an earlier release.
    barrier: Time,
}

/// The migration's part on `clients`, which rewrites statements and tracks their releases.
#[derive(Clone, Debug, Default)]
pub(super) struct Application {
    spec: Rc<Migration>,
    /// The release under which new transactions run.
    release: Release,
    /// The catalog that came with `release`, which may be newer than the node's own.
    release_catalog: Rc<Catalog>,
    /// The release of each session's running statement or open transaction block.
    transactions: BTreeMap<ClientId, Release>,
    /// For each release, the time until which a write with an unknown outcome may still commit.
    in_doubt_until: BTreeMap<Release, Time>,
    /// The forwarded calls that await their results, by token.
    calls: BTreeMap<u64, Call>,
    last_token: u64,
    echo: Option<Echo>,
    /// Whether a crash has reset `release`, and the worker has requested none since.
    has_lost_release: bool,
    /// Whether the worker has found that the table's definition rules out the migration.
    is_refused: bool,
}

impl Application {
    pub(super) fn new(spec: Rc<Migration>) -> Self {
        Self { spec, ..Self::default() }
    }

    /// The statement as `release` sends it, or `None` if it needs no change. The error is the
    /// reason why the release cannot run it.
    fn rewritten(
        &self,
        sql: &Sql,
        catalog: &Catalog,
        release: Release,
    ) -> Result<Option<String>, &'static str> {
        let table = catalog.tables.get(&self.spec.table).map(Rc::as_ref);
        let rewritten =
            rewrite(sql, &self.spec, table, release).map_err(UnsupportedWrite::message)?;
        match refusal(sql, &self.spec, catalog, release) {
            Some(reason) => Err(reason),
            None => Ok(rewritten),
        }
    }

    /// Whether `error` says that the old or the new column does not exist.
    fn is_missing_column(&self, error: &SqlError) -> bool {
        let mut words = error.message.split([' ', '"', '.']);
        error.state == SqlState::UndefinedColumn
            && words.any(|word| word == self.spec.old || word == self.spec.new)
    }

    /// Whether a transaction of a release before `release` may still be running.
    fn runs_before(&self, release: Release, now: Time) -> bool {
        self.transactions.values().any(|running| *running < release)
            || self.in_doubt_until.range(..release).any(|(_, until)| now < *until)
    }
}

/// Whether the session is in a transaction block after `call` has succeeded. The command tag cannot
/// tell, because ROLLBACK TO SAVEPOINT has the tag of ROLLBACK although its transaction goes on.
fn leaves_block_open(call: &Call) -> bool {
    use TransactionControl::{Begin, Commit, Prepare, Rollback};
    match call.sql.statement() {
        Some(Statement::Transaction(Begin(_))) => true,
        Some(Statement::Transaction(Commit | Rollback | Prepare(_))) => false,
        _ => call.in_block,
    }
}

impl Part for Application {
    fn intercepted_table(&self) -> Option<&str> {
        Some(&self.spec.table)
    }

    /// Until the last release, both columns must keep their names and values. The worker may begin
    /// as soon as the old column exists, which is well before it requests the first release.
    fn is_broken_by(&self, impact: &Impact, catalog: &Catalog) -> bool {
        let Migration { table, old, new, steps, .. } = &*self.spec;
        let is_to_come = |step: &Step| matches!(step, Step::Deploy(next) if *next > self.release);
        let has_column = |name: &str| {
            catalog.table(table).is_some_and(|table| table.column_position(name).is_some())
        };
        let is_under_way = if self.has_lost_release {
            has_column(old) && (has_column(new) || self.spec.obstacle(catalog).is_none())
        } else {
            let may_have_begun =
                self.release > Release::Original || (has_column(old) && !self.is_refused);
            may_have_begun && steps.iter().any(is_to_come)
        };
        is_under_way && self.spec.is_blocked_by(impact, catalog)
    }

    fn on_notice(&mut self, notice: Notice, cx: &mut PartContext<'_>) {
        match notice {
            Notice::Recovered => self.has_lost_release = true,
            Notice::Drained if let Some(echo) = &self.echo => {
                cx.send(echo.worker, echo.deploy.clone());
            }
            Notice::Drained | Notice::Retired => {}
        }
    }

    fn on_call(&mut self, call: Call, cx: &mut PartContext<'_>) -> Option<Call> {
        // A transaction block keeps the release under which it began.
        let release = match self.transactions.get(&call.session) {
            Some(pinned) if call.in_block => *pinned,
            _ => self.release,
        };
        let catalog = max_by_key(&*self.release_catalog, cx.catalog, |catalog| catalog.version);
        let sql = match self.rewritten(&call.sql, catalog, release) {
            Ok(Some(text)) => Sql::from(text),
            Ok(None) => call.sql.clone(),
            // Running the statement unchanged would write a value that the migration then drops.
            Err(message) => {
                cx.respond(&call, Err(SqlError::new(SqlState::FeatureNotSupported, message)));
                return None;
            }
        };
        self.transactions.insert(call.session.clone(), release);
        self.last_token += 1;
        cx.forward(&call, sql, self.last_token);
        self.calls.insert(self.last_token, call);
        None
    }

    fn on_result(&mut self, token: u64, result: PartResult, cx: &mut PartContext<'_>) {
        let Some(call) = self.calls.remove(&token) else { return };
        // The session keeps its release only while a block is open. An error counts as the end of
        // the block, because the workload and the parts then roll back the whole transaction.
        let stays_open = result.is_ok() && leaves_block_open(&call);
        let ended = if stays_open { None } else { self.transactions.remove(&call.session) };
        if let (Some(release), Err(error)) = (ended, &result) {
            if error.state == SqlState::StatementCompletionUnknown {
                self.in_doubt_until.insert(release, cx.now() + cx.config.ticks(IN_DOUBT_TICKS));
            } else if self.is_missing_column(error) {
                cx.trace(Event::MissingColumn);
            }
        }
        cx.respond(&call, result);
    }

    fn on_message(&mut self, from: NodeId, message: &dyn Payload, cx: &mut PartContext<'_>) {
        if message.get::<Refused>().is_some() {
            self.is_refused = true;
            return cx.send(from, Refused);
        }
        let Some(deploy) = message.get::<Deploy>() else { return };
        let release = deploy.release;
        if release > self.release {
            self.release = release;
            self.has_lost_release = false;
            self.release_catalog = Rc::clone(&deploy.catalog);
            cx.trace(Released { spec: Rc::clone(&self.spec), release });
        }
        // The worker repeats its request until the echo arrives.
        if self.runs_before(release, cx.now()) {
            return;
        }
        self.echo.take_if(|echo| echo.deploy.release < release);
        let echo = self.echo.get_or_insert_with(|| Echo {
            worker: from,
            deploy: deploy.clone(),
            barrier: cx.now(),
        });
        cx.drain(&self.spec.table, echo.barrier);
    }
}
