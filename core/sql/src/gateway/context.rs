//! The context in which a statement runs: the gateway, and the session that issued the statement.
//!
//! All sessions of a gateway share its catalog and caches, but each has its own transaction and
//! variables. Code that needs only the shared state is a method of `Gateway`. Code that acts for a
//! session is a method of `SessionContext`, or takes one as `cx`.

use super::Gateway;
use super::connections::session::Session;
use crate::metadata::GatewayReport;
use alloc::vec::Vec;
use shardlab_sql_query::Settings;
use shardlab_sql_query::bind::Binder;
use shardlab_sql_query::bind::ResultColumn;
use shardlab_sql_query::catalog::{Catalog, View};
use shardlab_sql_query::executor::ResourceMeter;
use shardlab_sql_value::SqlResult;
use shardlab_sql_value::SqlState;
use shardlab_sql_value::memory::MemoryBudget;

/// A gateway together with its executing session. A context lasts for one step of a job, so
/// anything that a later step needs belongs in the session or in the `JobState`.
pub(crate) struct SessionContext<'g> {
    pub(super) gateway: &'g mut Gateway,
    pub(super) session: &'g mut Session,
    /// The shard to which `ON SHARD` confines the statement that is being planned.
    pub(super) target_shard: Option<usize>,
}

impl<'g> SessionContext<'g> {
    pub(super) fn new(gateway: &'g mut Gateway, session: &'g mut Session) -> Self {
        Self { gateway, session, target_shard: None }
    }

    /// The settings under which the session's statement is planned and executed.
    pub(super) fn settings(&self) -> Settings {
        self.session.settings(self.gateway.settings)
    }

    /// A binder for the gateway's working copy of the catalog. Whatever it binds stays charged to
    /// the statement.
    pub(super) fn binder(&self) -> Binder<'_> {
        Binder::new(&self.gateway.catalog, &self.settings()).charging(&self.session.memory)
    }

    /// A meter for an expression that the gateway evaluates within the statement's budget.
    pub(super) fn meter(&self) -> ResourceMeter {
        self.settings().meter_within(&self.session.memory)
    }

    /// Binds `view` against `catalog`, and returns its columns. `None` if the view is invalid there.
    /// Running out of memory says nothing about the view, so it fails the statement instead.
    pub(super) fn rebind_view(
        &self,
        view: &View,
        catalog: &Catalog,
    ) -> SqlResult<Option<Vec<ResultColumn>>> {
        let binder = Binder::new(catalog, &self.settings()).within(&self.session.memory);
        match binder.view_columns(view) {
            Ok(columns) => Ok(Some(columns)),
            Err(error) if error.state == SqlState::OutOfMemory => Err(error),
            Err(_) => Ok(None),
        }
    }

    /// Gives the session a new memory budget, of which only its open cursors take a part.
    pub(super) fn reset_memory(&mut self) -> SqlResult<()> {
        self.session.memory = MemoryBudget::new(self.gateway.settings.memory_limit);
        self.session.memory.charge(self.session.cursors.memory_bytes())
    }

    /// The gateway's report of its running transactions, including this session's.
    pub(super) fn report(&mut self) -> GatewayReport {
        self.gateway.report(Some(self.session))
    }
}
