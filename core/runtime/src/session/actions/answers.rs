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
    /// The number of bytes of a SQL script whose statements have ended.
    script_offset: usize,
}

impl ActionLog {
    /// Every pending request with the command that sent it, oldest first.
    fn pending_requests(&self) -> impl Iterator<Item = (&Command, PendingRequest)> {
        let commands = self.actions.iter().flat_map(|action| &action.commands);
        commands.flat_map(|executed| {
            executed.pending.iter().map(move |request| (&*executed.command, *request))
        })
    }

    /// The oldest request that satisfies `is_match` together with its command.
    fn find_pending(
        &self,
        is_match: impl Fn(&Command, &PendingRequest) -> bool,
    ) -> Option<PendingRequest> {
        let found = self.pending_requests().find(|(command, request)| is_match(command, request));
        found.map(|(_, request)| request)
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
            QueryStage::Started => {
                let started = PendingRequest { query_client: Some(report.client), ..request };
                return self.update_pending(request, started);
            }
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

    fn update_pending(&mut self, request: PendingRequest, updated: PendingRequest) {
        if let Some(executed) = self.sender_mut(request)
            && let Some(pending) = executed.pending.iter_mut().find(|other| **other == request)
        {
            *pending = updated;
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
            let request = PendingRequest {
                id: *id,
                node: event.node,
                cluster,
                query_client: None,
                script_offset: 0,
            };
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
        let waiting = self
            .actions
            .pending_requests()
            .filter(|(_, request)| Some(request.cluster) == cluster)
            .find_map(|(command, request)| {
                Some((request, script_progress(command, request.script_offset, report)?))
            });
        let Some((request, progress)) = waiting else { return };
        if let ScriptProgress::ContinuesAt(script_offset) = progress {
            return self
                .actions
                .update_pending(request, PendingRequest { script_offset, ..request });
        }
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

/// The state of a command after one of its statements has reported a result.
enum ScriptProgress {
    /// Further statements follow this byte offset.
    ContinuesAt(usize),
    /// The result is the command's answer: its first error, or the result of its last statement.
    Answered,
}

/// Returns `None` if `report` is not about `command`. A script may repeat a statement, so the search
/// begins at `offset`, after the statements that have ended.
fn script_progress(
    command: &Command,
    offset: usize,
    report: StatementReport<'_>,
) -> Option<ScriptProgress> {
    let Command::Lab(targeted) = command else { return None };
    let info = targeted.command.info();
    if info.session != Some(report.session) {
        return None;
    }
    let (Some(script), Some(statement)) = (info.sql, report.sql) else {
        return Some(ScriptProgress::Answered);
    };
    let (_, rest) =
        skip_separators(script.get(offset..)?).split_once(skip_separators(statement))?;
    Some(if report.has_failed || skip_separators(rest).is_empty() {
        ScriptProgress::Answered
    } else {
        ScriptProgress::ContinuesAt(script.len() - rest.len())
    })
}

/// Removes leading semicolons, white space and comments.
fn skip_separators(mut sql: &str) -> &str {
    loop {
        sql = sql.trim_start_matches(|letter: char| letter == ';' || letter.is_whitespace());
        let comment_end = match sql.get(..2) {
            Some("--") => "\n",
            Some("/*") => "*/",
            _ => return sql,
        };
        sql = sql.split_once(comment_end).map_or("", |(_, rest)| rest);
    }
}
