//! Matches the results of clients' requests with the commands that sent them.
//!
//! A key-value reply carries the ID of its request, but the result of a statement is only a trace
//! event. A session runs its statements in order, so such a result belongs to the oldest command
//! of that session that still waits in that cluster.
//!
//! For example, if Ann's `update` waits for a lock and her `commit` is queued behind it, her next
//! result is that of the `update`, whatever Bob runs meanwhile.
//!
//! Queries such as audits can overlap, and a workload may run its own. A query's command therefore
//! notes which client starts next on its node, and takes only the result of that client.

use super::ActionLog;
use super::view_model::{Answer, AnswerResult, ExecutedCommand};
use crate::client::Outcome;
use crate::lab::{Process, QueryReport, QueryStage, StatementReport, TraceEvent};
use crate::scenario::Command;
use crate::session::run::Run;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::machine::RequestId;
use shardlab_base::{NodeId, Time};
use shardlab_sim::{Event, PowerState, SimEventKind};

/// The description of a statement's result is cut off after this many characters.
const MAX_ANSWER_CHARS: usize = 400;

/// A request that a node has received, and whose final result is not yet known.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct PendingRequest {
    id: RequestId,
    node: NodeId,
    cluster: usize,
    /// The client that runs a query, once it has started.
    query_client: Option<u32>,
}

impl ActionLog {
    /// The oldest request that satisfies `is_match` together with its command.
    fn find_pending(
        &self,
        is_match: impl Fn(&Command, &PendingRequest) -> bool,
    ) -> Option<PendingRequest> {
        let mut commands = self.actions.iter().flat_map(|action| &action.commands);
        commands.find_map(|executed| {
            executed.pending.iter().copied().find(|request| is_match(&executed.command, request))
        })
    }

    fn sender_mut(&mut self, request: PendingRequest) -> Option<&mut ExecutedCommand> {
        let is_sender = |executed: &ExecutedCommand| executed.pending.contains(&request);
        let mut actions = Rc::make_mut(&mut self.actions).iter_mut();
        let action = actions.find(|action| action.commands.iter().any(is_sender))?;
        Rc::make_mut(action).commands.iter_mut().find(|executed| is_sender(executed))
    }

    fn set_answer(&mut self, request: PendingRequest, answer: Answer) {
        if let Some(executed) = self.sender_mut(request) {
            executed.answers.insert(request.cluster, answer);
        }
    }

    fn stop_waiting(&mut self, request: PendingRequest) {
        if let Some(executed) = self.sender_mut(request) {
            executed.pending.retain(|other| other.cluster != request.cluster);
        }
    }

    pub(in crate::session) fn record_reply(&mut self, id: RequestId, outcome: &Outcome, at: Time) {
        if let Some(request) = self.find_pending(|_, request| request.id == id) {
            let result = AnswerResult::KeyValue(outcome.clone());
            self.set_answer(request, Answer { at, result });
            self.stop_waiting(request);
        }
    }

    /// Follows a query on `node`, if a command has asked for it.
    pub(in crate::session) fn record_query(
        &mut self,
        node: NodeId,
        report: QueryReport<'_>,
        at: Time,
    ) {
        let client = (!matches!(report.stage, QueryStage::Started)).then_some(report.client);
        let waiting = self.find_pending(|command, request| {
            request.node == node
                && request.query_client == client
                && matches!(command, Command::Lab(targeted) if targeted.command.info().is_query)
        });
        let Some(request) = waiting else { return };
        let text = match report.stage {
            QueryStage::Started => return self.set_query_client(request, report.client),
            QueryStage::Answered(result) => result.answer_text(),
            QueryStage::Failed => String::from("it failed without a result"),
        };
        let has_failed = matches!(report.stage, QueryStage::Failed);
        self.set_answer(
            request,
            Answer { at, result: AnswerResult::Described { text, has_failed } },
        );
        self.stop_waiting(request);
    }

    fn set_query_client(&mut self, request: PendingRequest, client: u32) {
        if let Some(executed) = self.sender_mut(request)
            && let Some(pending) = executed.pending.iter_mut().find(|other| **other == request)
        {
            pending.query_client = Some(client);
        }
    }

    /// A node that crashes forgets its requests, which must not take the answers of later ones.
    pub(in crate::session) fn abandon_requests_to(&mut self, node: NodeId) {
        while let Some(request) = self.find_pending(|_, request| request.node == node) {
            self.stop_waiting(request);
        }
    }
}

impl Run {
    /// The requests among `events` that have reached a node.
    pub(super) fn delivered_requests(&self, events: &[Event<Process>]) -> Vec<PendingRequest> {
        let delivered = |event: &Event<Process>| {
            let SimEventKind::Requested { id, .. } = &event.kind else { return None };
            let cluster = self.nodes.get(event.node)?.cluster;
            let request = PendingRequest { id: *id, node: event.node, cluster, query_client: None };
            (self.world.power(event.node) != PowerState::Down).then_some(request)
        };
        events.iter().filter_map(delivered).collect()
    }

    /// Records `traced`, which `node` emitted, as the result of the command that waits for it.
    pub(in crate::session) fn record_answer(
        &mut self,
        node: NodeId,
        report: StatementReport<'_>,
        traced: &TraceEvent,
    ) {
        let cluster = self.nodes.get(node).map(|entry| entry.cluster);
        let waiting = self.actions.find_pending(|command, request| {
            Some(request.cluster) == cluster && is_answered_by(command, report)
        });
        let Some(request) = waiting else { return };
        let full_text = match report.result {
            Some(result) => result.answer_text(),
            None => traced.describe(&self.nodes).text,
        };
        let text = full_text.chars().take(MAX_ANSWER_CHARS).collect();
        let result = AnswerResult::Described { text, has_failed: report.has_failed };
        let answer = Answer { at: self.now(), result };
        self.actions.set_answer(request, answer);
        if !report.is_blocked {
            self.actions.stop_waiting(request);
        }
    }
}

/// A script of several SQL statements ends with its first error or its last statement.
fn is_answered_by(command: &Command, report: StatementReport<'_>) -> bool {
    let Command::Lab(targeted) = command else { return false };
    let info = targeted.command.info();
    if info.session != Some(report.session) {
        return false;
    }
    let (Some(script), Some(statement)) = (info.sql, report.sql) else { return true };
    let Some((_, rest)) = script.rsplit_once(statement) else { return false };
    report.has_failed || !has_statement(rest)
}

/// Whether `sql` holds anything but semicolons, white space and comments.
fn has_statement(mut sql: &str) -> bool {
    loop {
        sql = sql.trim_start_matches(|letter: char| letter == ';' || letter.is_whitespace());
        let comment_end = match sql.get(..2) {
            Some("--") => "\n",
            Some("/*") => "*/",
            _ => return !sql.is_empty(),
        };
        sql = sql.split_once(comment_end).map_or("", |(_, rest)| rest);
    }
}
