//! The cache of generic plans, which spares a repeated statement its binding and planning.
//!
//! The key is the statement's template, which leaves out its constants (see `syntax::template`). When
//! a template arrives for the second time, the gateway plans it twice: as usual, which gives a
//! *custom plan*, and with parameters in place of the constants, which gives a *generic plan*. From
//! then on, it fills each statement's constants into the generic plan, and prunes its shards again.
//! For example, the plan of `UPDATE t SET n = n + 5 WHERE id = 7` also adds 2 to row 8, which may be
//! on another shard.
//!
//! A statement with a cached plan is not even parsed, since its tokens give the template. Until it is
//! planned, the job looks only at the kind of statement, for which the generic syntax tree serves.
//!
//! **Invariant:** a generic plan is kept only if, filled with the constants at hand, it equals the
//! custom plan. A statement that gains from its values, as through a partial index or a long IN
//! list, is therefore planned anew each time.
//!
//! The sessions of a gateway share the cache. A new catalog empties it, and a plan is dropped when one
//! of its tables is analyzed, or has doubled or halved in size.

use super::read::QueryExecution;
use crate::gateway::connections::options::SessionOptions;
use crate::gateway::dml::plan::Continuation;
use crate::gateway::state::JobState;
use crate::gateway::{Gateway, Job, SessionContext};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_query::distributed_planner::SEQ_SCAN_MAX_ROWS;
use shardlab_sql_query::plan::Arguments;
use shardlab_sql_query::statistics::Statistics;
use shardlab_sql_syntax::Template;
use shardlab_sql_syntax::statement::Statement;
use shardlab_sql_value::SqlResult;

/// The number of templates. TPC-C alone has about 200, because its lists vary in length.
const CAPACITY: usize = 1_024;
/// A template needs several plans if its statements reach different numbers of shards.
const MAX_PLANS_PER_TEMPLATE: usize = 4;
/// After a generic plan has been rejected, this many custom plans are made before the next attempt.
const RETRY_INTERVAL: u32 = 64;
/// If the cache has had this many hits for each new template, its clients repeat themselves. A new
/// template then gets its generic plan at once.
const HITS_PER_NEW_TEMPLATE: u32 = 4;

/// The generic plans of one gateway. Checkpoints share the map until it changes.
#[derive(Clone, Debug, Default)]
pub(crate) struct PlanCache {
    entries: Rc<BTreeMap<Rc<str>, Entry>>,
    /// The number of hits, less `HITS_PER_NEW_TEMPLATE` for each new template.
    credit: u32,
}

#[derive(Clone, Debug, Default)]
struct Entry {
    /// The newest first.
    plans: Vec<Rc<GenericPlan>>,
    /// The number of misses that do not lead to a generic plan.
    misses_to_skip: u32,
}

/// The first state of a statement, with parameters in its plan and its predicate locks.
#[derive(Debug)]
struct GenericPlan {
    statement: Rc<Statement>,
    read: QueryExecution,
    next: Continuation,
    options: SessionOptions,
    is_serializable: bool,
    /// The statistics of each scanned table, by its name.
    estimates: Vec<(String, TableEstimate)>,
}

/// The statistics on which a plan rests.
#[derive(Clone, Copy, Debug)]
struct TableEstimate {
    rows: u64,
    is_analyzed: bool,
}

impl TableEstimate {
    /// Whether a plan for `self` is still good enough for a table that has become `now`.
    fn resembles(self, now: Self) -> bool {
        let (fewer, more) = (self.rows.min(now.rows), self.rows.max(now.rows));
        // The planner ignores the indexes of a tiny table.
        let has_similar_size =
            more <= SEQ_SCAN_MAX_ROWS || (fewer > SEQ_SCAN_MAX_ROWS && more < 2 * fewer);
        has_similar_size && self.is_analyzed == now.is_analyzed
    }
}

/// The template of a client's statement.
#[derive(Clone, Debug)]
pub(crate) enum StatementForm {
    /// The job has the statement itself.
    Parsed(Rc<Template>),
    /// The job has the template's generic statement, which cannot be given a custom plan.
    Unparsed(Rc<Template>),
}

impl Gateway {
    /// The job for `text`, if a plan is cached for its template. The caller must parse any other.
    #[must_use]
    pub fn job_from_cache(&self, session: u32, text: &str) -> Option<Job> {
        // Telling a scatter from a routed statement takes its values.
        if self.sessions.get(&session).is_some_and(|session| session.options.rejects_scatter) {
            return None;
        }
        let template = Template::of(text, self.settings.dialect)?;
        let plan = self.plan_cache.entries.get(&*template.key)?.plans.first()?;
        let form = StatementForm::Unparsed(template.into());
        Some(Job::for_statement(session, Rc::clone(&plan.statement), Some(form)))
    }

    fn table_estimate(&self, table: &str) -> TableEstimate {
        TableEstimate {
            rows: self.row_counts(table).map_or(0, |counts| counts.iter().sum()),
            is_analyzed: self.estimates.sketches.get(table).is_some_and(Statistics::is_analyzed),
        }
    }
}

impl PlanCache {
    /// Records that no plan suited a statement, and returns whether to make a generic one now.
    fn record_miss(&mut self, key: &str) -> bool {
        let entries = Rc::make_mut(&mut self.entries);
        if let Some(entry) = entries.get_mut(key) {
            let is_due = entry.misses_to_skip == 0;
            entry.misses_to_skip = entry.misses_to_skip.saturating_sub(1);
            return is_due;
        }
        if entries.len() >= CAPACITY {
            // The templates that have been seen only once go first.
            entries.retain(|_, entry| !entry.plans.is_empty());
            if entries.len() > CAPACITY / 2 {
                entries.clear();
            }
        }
        entries.insert(key.into(), Entry::default());
        let is_likely_repeated = self.credit >= HITS_PER_NEW_TEMPLATE;
        self.credit = self.credit.saturating_sub(HITS_PER_NEW_TEMPLATE);
        is_likely_repeated
    }

    /// Records the result of an attempt to make a generic plan.
    fn store(&mut self, key: &str, plan: Option<GenericPlan>) {
        let Some(entry) = Rc::make_mut(&mut self.entries).get_mut(key) else { return };
        // A template that keeps displacing its own plans would be planned twice each time.
        if plan.is_none() || entry.plans.len() == MAX_PLANS_PER_TEMPLATE {
            entry.misses_to_skip = RETRY_INTERVAL;
        }
        entry.plans.splice(..0, plan.map(Rc::new));
        entry.plans.truncate(MAX_PLANS_PER_TEMPLATE);
    }
}

impl SessionContext<'_> {
    /// Plans a client's statement, or takes its plan from the cache.
    pub(crate) fn plan_with_cache(
        &mut self,
        statement: &Rc<Statement>,
        form: &StatementForm,
    ) -> SqlResult<JobState> {
        let plan_custom = |cx: &mut Self| match form {
            StatementForm::Parsed(_) => cx.plan_next_part(statement),
            StatementForm::Unparsed(template) => cx.plan_next_part(&template.parse()?.into()),
        };
        if !self.can_share_plans() {
            return plan_custom(self);
        }
        let (StatementForm::Parsed(template) | StatementForm::Unparsed(template)) = form;
        let arguments = Arguments::new(template, &self.settings());
        if let Some(state) = self.start_from_cache(&template.key, &arguments) {
            let credit = &mut self.gateway.plan_cache.credit;
            *credit = (*credit + 1).min(CAPACITY as u32);
            return Ok(state);
        }
        self.drop_outdated_plans(&template.key);
        let custom = plan_custom(self)?;
        if self.gateway.plan_cache.record_miss(&template.key) {
            let generic = self.plan_generic(template, arguments, &custom);
            self.gateway.plan_cache.store(&template.key, generic);
        }
        Ok(custom)
    }

    /// Whether the session sees the same tables and indexes as any other, and needs no EXPLAIN tree.
    fn can_share_plans(&self) -> bool {
        let (gateway, session) = (&*self.gateway, &*self.session);
        gateway.settings.caches_plans
            && !gateway.settings.keep_explain_trees
            && session.temporaries.is_empty()
            && !session.txn.has_foreign_key_actions
            && gateway.catalog.version == gateway.committed_catalog.version
            // An older snapshot cannot use an index that has been built since.
            && gateway.catalog.version <= session.txn.snapshot
    }

    fn is_current(&self, plan: &GenericPlan) -> bool {
        let mut estimates = plan.estimates.iter();
        estimates.all(|(table, planned)| planned.resembles(self.gateway.table_estimate(table)))
    }

    fn start_from_cache(&mut self, key: &str, arguments: &Arguments) -> Option<JobState> {
        let plans = self.gateway.plan_cache.entries.get(key)?.plans.iter();
        let mut usable = plans.filter(|plan| {
            plan.options == self.session.options
                && plan.is_serializable == self.is_serializable()
                && self.is_current(plan)
        });
        let (read, next) = usable.find_map(|plan| {
            let read = plan.read.specialize(arguments, &self.gateway.catalog, self.settings())?;
            Some((read, plan.next.clone()))
        })?;
        self.session.trace.async_indexes.extend_from_slice(&read.distributed_plan().async_indexes);
        Some(JobState::Read(read.into(), next))
    }

    fn drop_outdated_plans(&mut self, key: &str) {
        let Some(entry) = self.gateway.plan_cache.entries.get(key) else { return };
        let current = entry.plans.iter().filter(|plan| self.is_current(plan)).cloned().collect();
        if let Some(entry) = Rc::make_mut(&mut self.gateway.plan_cache.entries).get_mut(key) {
            entry.plans = current;
        }
    }

    /// Plans the template with parameters. Returns `None` unless that can replace `custom`.
    fn plan_generic(
        &mut self,
        template: &Template,
        arguments: Arguments,
        custom: &JobState,
    ) -> Option<GenericPlan> {
        let JobState::Read(custom, next) = custom else { return None };
        if self.session.txn.compound.is_some() || next.calls_sequences() {
            return None;
        }
        let statement = template.parse_generic().ok()?;
        // This second planning must leave no trace in the session.
        let (trace, used_memory) = (self.session.trace.clone(), self.session.memory.used());
        self.gateway.catalog.arguments = Some(Rc::new(arguments));
        let planned = self.plan_statement(&statement);
        let arguments = self.gateway.catalog.arguments.take()?;
        self.session.trace = trace;
        self.session.memory.restore(used_memory);

        let JobState::Read(read, _) = planned.ok()? else { return None };
        let specialized = read.specialize(&arguments, &self.gateway.catalog, self.settings())?;
        let tables = &read.distributed_plan().scanned_tables;
        let estimate = |name: &String| (name.clone(), self.gateway.table_estimate(name));
        let estimates = Vec::from_iter(tables.iter().map(|table| estimate(&table.name)));
        // Other values could select a partial index, or be so frequent that the best join changes.
        let has_partial_index =
            tables.iter().flat_map(|table| &table.indexes).any(|index| index.predicate.is_some());
        let joins_by_distribution =
            estimates.len() > 1 && estimates.iter().any(|(_, estimate)| estimate.is_analyzed);
        let is_specific = arguments.is_plan_specific.get()
            || !arguments.are_all_used()
            || has_partial_index
            || joins_by_distribution;
        (!is_specific && specialized.computes_same_rows_as(custom)).then(|| GenericPlan {
            statement: statement.into(),
            read: *read,
            next: next.clone(),
            options: self.session.options,
            is_serializable: self.is_serializable(),
            estimates,
        })
    }
}
