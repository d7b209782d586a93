//! Replays the sample on a target, and counts the outcomes by template and by transaction.
//!
//! Each call is planned (`call`), run by the target, predicted (`prediction`) and checked
//! (`comparison`). A call that confirms its plan counts with the route that the analysis gives it.
//! A call that differs counts with the route that was observed, and fails the run.
//!
//! A call with an exception is normally left out of the figures, since it says nothing about its
//! route. It does count if it needed more than the report says, and if its arguments come from the
//! user's log. For example, the report takes two parameters for one tenant. If the log has two
//! tenants there, the application really does span shards, and the report's figure is too good.

use super::call::PlannedCall;
use super::comparison::{Comparison, Observation, Verdict};
use super::generated_keys::{KeyUse, names_generated_key};
use super::prediction::{Place, predict};
use super::transactions::{PlannedTemplate, TransactionSample, plan_templates};
use super::{Exception, Experiment, Omission, Shards, StatementCheck, progress};
use crate::Result;
use shardlab_advisor::simulate::Statement;
use shardlab_routing::Route;
use shardlab_sql::{Cluster, Settings};
use std::collections::BTreeSet;

/// The answer of the real servers to one call.
pub(super) enum Response {
    Ran(Observation),
    /// The statement is refused because of the sharding, for this reason.
    Refused(String),
    /// The statement failed, because it would have moved a row to another shard.
    KeyMoved,
    /// The call was not sent, or it failed for this reason, which has nothing to do with sharding.
    Skipped(String),
}

/// The outcomes of all calls.
pub(super) struct Replay {
    /// By template, including those that the sample lacks.
    pub(super) statements: Vec<StatementCheck>,
    pub(super) transactions: Vec<TransactionSample>,
}

/// The result of checking a call that the servers ran or refused.
struct Outcome {
    verdict: Verdict,
    observed_route: Route,
    /// `None` if the call was refused, or if its shards depend on the generated rows.
    servers: Option<Shards>,
    places: BTreeSet<Place>,
    key_uses: Vec<KeyUse>,
}

/// A replay in progress.
struct Replayer<'a> {
    experiment: &'a Experiment<'a>,
    table_names: Vec<&'a str>,
    templates: Vec<Option<PlannedTemplate<'a>>>,
    /// An empty database, which evaluates arguments.
    calculator: Cluster,
    statements: Vec<StatementCheck>,
}

/// Passes each call of the sample to `run`, which sends it to the real servers, and checks the
/// response.
pub(super) fn replay(
    experiment: &Experiment<'_>,
    mut run: impl FnMut(&PlannedCall<'_>) -> Result<Response>,
) -> Result<Replay> {
    progress("Replaying the workload");
    let mut replayer = Replayer {
        experiment,
        table_names: experiment.design.tables.iter().map(|table| table.table.as_str()).collect(),
        templates: plan_templates(experiment, &experiment.router()),
        calculator: Cluster::new(Settings::default()),
        statements: reported_statements(experiment),
    };
    let mut transactions = Vec::new();
    for calls in &experiment.dataset.transactions {
        transactions.extend(replayer.replay_transaction(calls, &mut run)?);
    }
    Ok(Replay { statements: replayer.statements, transactions })
}

/// A check for each template, with the route, the shards and the weight that the report gives it.
fn reported_statements(experiment: &Experiment<'_>) -> Vec<StatementCheck> {
    let advisor = experiment.advisor;
    let planned =
        advisor.input.workload.templates.iter().zip(&advisor.ranking.evaluations[0].plans);
    let understood = planned.clone().filter(|(_, plan)| plan.is_some());
    let total: f64 = understood.map(|(template, _)| template.calls as f64).sum();
    let checks = planned.map(|(template, plan)| StatementCheck {
        sql: template.sql.clone(),
        share: if plan.is_some() { template.calls as f64 / total.max(1.0) } else { 0.0 },
        reported_route: plan.as_ref().map(|plan| plan.route),
        must_change: plan.as_ref().is_some_and(|plan| plan.must_change),
        reported_shards: plan.as_ref().map_or(0.0, |plan| plan.shards),
        ..StatementCheck::default()
    });
    checks.collect()
}

impl Replayer<'_> {
    /// Runs and records the calls of one transaction. As in the report, a transaction that uses no
    /// table does not count, and yields `None`.
    fn replay_transaction(
        &mut self,
        calls: &[Statement],
        run: &mut impl FnMut(&PlannedCall<'_>) -> Result<Response>,
    ) -> Result<Option<TransactionSample>> {
        let router = self.experiment.router();
        let (mut transaction, mut key_uses) = (TransactionSample::default(), Vec::new());
        for statement in calls {
            let outcome = self.replay_call(statement, run)?;
            // The report ignores a call that is not understood, and no shard sees one that uses
            // no table.
            let template = self.templates[statement.template].as_ref();
            let Some(PlannedTemplate { shape, plan }) = template else { continue };
            if shape.accesses.is_empty() {
                continue;
            }
            if !transaction.templates.contains(&statement.template) {
                transaction.templates.push(statement.template);
            }
            // An added key is a guess, which need not agree with the keys of the other calls.
            let is_faithful = !statement.has_added_keys || calls.len() == 1;
            let omission = match outcome {
                None => Omission::CallNotCompared,
                Some(Outcome { observed_route: Route::Refused, .. }) => Omission::Refused,
                Some(Outcome { servers: None, .. }) => Omission::DependsOnRows,
                Some(_) if !is_faithful => Omission::AddedKey,
                Some(Outcome { servers: Some(servers), places, key_uses: uses, .. }) => {
                    transaction.analysis.add(&router, shape, plan, &statement.arguments);
                    transaction.servers.extend(servers);
                    transaction.places.extend(places);
                    key_uses.extend(uses);
                    continue;
                }
            };
            transaction.unobserved.get_or_insert(omission);
        }
        let Experiment { advisor, design, .. } = self.experiment;
        if names_generated_key(&advisor.input.schema, design, &key_uses) {
            transaction.unobserved.get_or_insert(Omission::GeneratedKey);
        }
        let uses_tables = !transaction.templates.is_empty();
        Ok(uses_tables.then_some(transaction))
    }

    /// Runs and records one call. Returns its outcome if it counts in the figures.
    fn replay_call(
        &mut self,
        statement: &Statement,
        run: &mut impl FnMut(&PlannedCall<'_>) -> Result<Response>,
    ) -> Result<Option<Outcome>> {
        let (router, template) = (self.experiment.router(), statement.template);
        self.statements[template].changes.extend(&statement.changes);
        let call = PlannedCall::new(&router, statement, &mut self.calculator);
        let (Some(planned), Ok(call)) = (&self.templates[template], call) else {
            self.statements[template].not_compared.record("it is not understood".into());
            return Ok(None);
        };
        // The report describes the template as the user wrote it, without any added keys.
        let route = planned.plan.route();
        let outcome = match run(&call)? {
            Response::Ran(observation) => self.compare(route, &call, observation),
            Response::Refused(_) if route == Route::Refused => refusal(Verdict::Confirmed),
            Response::Refused(reason) => refusal(Verdict::Different(format!("refused: {reason}"))),
            Response::KeyMoved => refusal(key_move_verdict(route)),
            Response::Skipped(reason) => {
                self.statements[template].not_compared.record(reason);
                return Ok(None);
            }
        };
        Ok(self.record(statement, outcome))
    }

    fn compare(&self, route: Route, call: &PlannedCall<'_>, observation: Observation) -> Outcome {
        let prediction = predict(self.experiment, call, &observation.supplied_keys);
        let comparison = Comparison {
            route,
            prediction: &prediction,
            observation: &observation,
            table_names: &self.table_names,
            shard_count: self.experiment.advisor.options.shards,
        };
        let verdict = comparison.verdict();
        let observed_route = match verdict {
            Verdict::Confirmed => route,
            // Each table was reached by its keys, even if they happen to cover every shard.
            Verdict::Excepted(Exception::DifferentKeys) => Route::SeveralKeys,
            _ => comparison.observed_route(),
        };
        // The report counts one index entry, whereas the call writes one for each of its rows.
        let has_many_entries = observation.writes_index && observation.changed_rows > Some(1);
        let is_countable = !prediction.depends_on_rows && !has_many_entries;
        let servers = is_countable.then_some(observation.servers);
        Outcome {
            verdict,
            observed_route,
            servers,
            places: prediction.places,
            key_uses: prediction.key_uses,
        }
    }

    /// Adds an outcome to its template's check, and returns it if it counts in the figures.
    fn record(&mut self, statement: &Statement, outcome: Outcome) -> Option<Outcome> {
        let check = &mut self.statements[statement.template];
        match &outcome.verdict {
            Verdict::Confirmed if check.reported_route == Some(outcome.observed_route) => {}
            Verdict::Confirmed => {
                check
                    .different
                    .record("the servers confirm another route than the report's".into());
            }
            Verdict::Different(difference) => check.different.record(difference.clone()),
            Verdict::Excepted(exception) => {
                *check.exceptions.entry(*exception).or_default() += 1;
                let is_logged =
                    self.experiment.advisor.input.workload.is_traced && !statement.has_added_keys;
                if !(is_logged && exception.is_worse_than_route()) {
                    return None;
                }
            }
        }
        *check.observed_routes.entry(outcome.observed_route).or_default() += 1;
        if let Some(servers) = &outcome.servers {
            // As in the report, a call that needs no particular shard still runs on one server.
            *check.observed_shards.entry(servers.len().max(1)).or_default() += 1;
        }
        Some(outcome)
    }
}

fn refusal(verdict: Verdict) -> Outcome {
    Outcome {
        verdict,
        observed_route: Route::Refused,
        servers: None,
        places: BTreeSet::new(),
        key_uses: Vec::new(),
    }
}

fn key_move_verdict(route: Route) -> Verdict {
    if route == Route::Refused {
        Verdict::Confirmed
    } else {
        Verdict::Excepted(Exception::MovedKey)
    }
}
