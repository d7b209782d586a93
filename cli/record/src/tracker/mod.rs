//! Turns the bytes of one connection into events.
//!
//! In PostgreSQL's *simple* protocol, a client sends the text of its statements in one Query
//! message. In the *extended* protocol, it sends Parse, Bind and Execute for each statement, and
//! need not wait for the responses. Such a *pipeline* ends with Sync. The server answers both Query
//! and Sync with a final `ReadyForQuery`.
//!
//! A request alone does not show what happens. The server may refuse it, and after an error it
//! skips the rest of a pipeline. The tracker therefore only queues each request, and interprets it
//! once the server has answered. The server answers in order, so a response always belongs to the
//! oldest request in the queue.
//!
//! For example, a client sends Bind, Execute, Bind, Execute and Sync. The responses BindComplete
//! and CommandComplete take the first two from the queue, and make a call. If an ErrorResponse
//! follows, the server ignores everything up to Sync, and the second Execute is never counted.
//!
//! `framer`, `fields` and `tags` read messages, which this module matches. `session` applies the
//! confirmed requests, using `action` to classify statements, `names` to store prepared statements
//! and `event_log` to collect calls. `quotes` finds the texts that cannot be read safely,
//! `embedded` finds a query within another command, and `outcome` tells whether a statement that
//! failed has run.
//!
//! Invariant: memory is bounded, whatever either side sends. A tracker that cannot follow its
//! connection counts all further statements as unanalyzed, and does not guess.

mod action;
mod embedded;
mod event_log;
mod fields;
mod framer;
mod names;
mod outcome;
mod quotes;
mod session;
mod tags;

pub use shardlab_server::grouping::TransactionMode;

use crate::{Event, UnanalyzedReason};
use fields::Fields;
use framer::{Framer, Message, OutOfStep};
use outcome::Outcome;
use session::Session;
use std::collections::VecDeque;
use tags::request::{
    BIND, CLOSE, COPY_DONE, COPY_FAIL, DESCRIBE, EXECUTE, FUNCTION_CALL, PARSE, QUERY, SYNC,
};
use tags::response::{
    BIND_COMPLETE, CLOSE_COMPLETE, COMMAND_COMPLETE, COPY_IN, EMPTY_QUERY, ERROR, FUNCTION_RESULT,
    NO_DATA, PARAMETER_DESCRIPTION, PARAMETER_STATUS, PARSE_COMPLETE, PORTAL_SUSPENDED,
    READY_FOR_QUERY, ROW_DESCRIPTION,
};

/// A statement is unanalyzed if its text or its parameters need a longer message.
const MAX_MESSAGE_BYTES: usize = 1 << 20;
/// The limit on unanswered requests. It is far more than the sockets' buffers can hold.
const MAX_QUEUED_BYTES: usize = 64 << 20;

/// The progress of the server with the oldest request.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    /// The next response is the first for the oldest request.
    Waiting,
    /// A Query or a FunctionCall has had a result, and ReadyForQuery may now end it.
    Answered,
    /// An extended query has failed, and the server discards requests up to the next Sync.
    SkippingToSync,
    /// Responses can no longer be matched to requests, so the queue has been discarded for the rest
    /// of the connection.
    Lost,
}

/// Follows one connection from the end of its startup message.
pub struct Tracker {
    requests: Framer,
    responses: Framer,
    /// The requests that the server has not finished, oldest first.
    queue: VecDeque<Message>,
    queued_bytes: usize,
    phase: Phase,
    /// Whether the oldest request has started a `COPY FROM STDIN` that has not ended yet.
    is_copying_in: bool,
    session: Session,
}

impl Tracker {
    #[must_use]
    pub fn new(mode: TransactionMode) -> Self {
        Self {
            requests: Framer::new(request_body_limit),
            responses: Framer::new(response_body_limit),
            queue: VecDeque::new(),
            queued_bytes: 0,
            phase: Phase::Waiting,
            is_copying_in: false,
            session: Session::new(mode),
        }
    }

    /// Observes bytes from the client. The server must not have received them yet.
    pub fn observe_requests(&mut self, mut bytes: &[u8]) {
        while self.phase != Phase::Lost && !bytes.is_empty() {
            match self.requests.next(&mut bytes) {
                Ok(Some(message)) => self.enqueue(message),
                Ok(None) => {}
                Err(OutOfStep) => self.lose_track(),
            }
        }
    }

    /// Observes bytes from the server up to the first message that causes events, and returns the
    /// rest. The caller should drain the events in between, because a response of a few bytes can
    /// stand for a call of a megabyte.
    pub fn observe_responses<'b>(&mut self, mut bytes: &'b [u8]) -> &'b [u8] {
        while !bytes.is_empty() {
            let applied = match self.responses.next(&mut bytes) {
                Ok(Some(message)) => self.apply_response(&message),
                Ok(None) => Ok(()),
                Err(error) => Err(error),
            };
            if applied.is_err() {
                self.lose_track();
            }
            if !self.session.events().is_empty() {
                break;
            }
        }
        bytes
    }

    /// Ends the open transaction, as the server does when a client disconnects.
    pub fn disconnect(&mut self) {
        self.session.on_ready(/* is_in_block */ false);
    }

    /// Removes the events that the observed bytes have caused so far.
    pub fn drain_events(&mut self) -> impl Iterator<Item = Event> {
        self.session.events().drain(..)
    }

    /// Stops interpreting the connection. Its further statements are only counted.
    pub(crate) fn lose_track(&mut self) {
        self.phase = Phase::Lost;
        self.queue = VecDeque::new();
        self.disconnect();
    }

    fn enqueue(&mut self, message: Message) {
        // The other requests, such as Flush, CopyData and passwords, need no matching.
        let is_marker = matches!(message.tag, FUNCTION_CALL | SYNC) || ends_copy(&message);
        if !is_marker && request_body_limit(message.tag) == 0 {
            return;
        }
        self.queued_bytes += queued_size(&message);
        self.queue.push_back(message);
        if self.queued_bytes > MAX_QUEUED_BYTES {
            self.lose_track();
        }
    }

    fn remove_request(&mut self, position: usize) -> Result<Message, OutOfStep> {
        let message = self.queue.remove(position).ok_or(OutOfStep)?;
        self.queued_bytes -= queued_size(&message);
        Ok(message)
    }

    /// Matches a response with the oldest request. Fails if the two cannot belong together.
    fn apply_response(&mut self, message: &Message) -> Result<(), OutOfStep> {
        if self.phase == Phase::Lost {
            if matches!(message.tag, COMMAND_COMPLETE | ERROR) {
                self.session.skip(UnanalyzedReason::LostTrack);
            }
            return Ok(());
        }
        // The server ignores the end of a COPY that has already failed.
        while self.queue.front().is_some_and(ends_copy) {
            self.remove_request(0)?;
        }
        let mut fields = Fields(&message.body);
        match (message.tag, self.queue.front().map(|oldest| oldest.tag)) {
            (PARSE_COMPLETE, Some(PARSE)) => self.confirm(Session::on_parse)?,
            (BIND_COMPLETE, Some(BIND)) => self.confirm(Session::on_bind)?,
            (CLOSE_COMPLETE, Some(CLOSE)) => self.confirm(Session::on_close)?,
            (ROW_DESCRIPTION | NO_DATA, Some(DESCRIBE)) => drop(self.remove_request(0)?),
            (PARAMETER_DESCRIPTION, Some(DESCRIBE)) => {
                self.session.on_describe(&self.queue[0], fields.type_oids().ok_or(OutOfStep)?)?;
            }
            (COMMAND_COMPLETE | EMPTY_QUERY | PORTAL_SUSPENDED, Some(QUERY | EXECUTE)) => {
                let command_tag = fields.string().unwrap_or_default();
                self.finish_statement(Outcome::Succeeded { command_tag })?;
            }
            (FUNCTION_RESULT, Some(FUNCTION_CALL)) => {
                self.session.skip(UnanalyzedReason::Procedural);
                self.phase = Phase::Answered;
            }
            (COPY_IN, Some(QUERY | EXECUTE)) => self.is_copying_in = true,
            (ERROR, oldest) => self.on_error(oldest, Outcome::of_error(&fields.error()))?,
            (READY_FOR_QUERY, oldest) => self.on_ready(oldest, fields.byte().ok_or(OutOfStep)?)?,
            (PARAMETER_STATUS, _) => self.session.on_setting(fields),
            (PARSE_COMPLETE | BIND_COMPLETE | CLOSE_COMPLETE | COMMAND_COMPLETE, _) => {
                return Err(OutOfStep);
            }
            // Rows, notices and notifications say nothing about the progress of a request.
            _ => {}
        }
        Ok(())
    }

    /// Removes the oldest request, which has succeeded, and applies it to the session.
    fn confirm(
        &mut self,
        apply: fn(&mut Session, &Message) -> Result<(), OutOfStep>,
    ) -> Result<(), OutOfStep> {
        let message = self.remove_request(0)?;
        apply(&mut self.session, &message)
    }

    /// Handles the end of the oldest request, an Execute, or of one statement of a Query.
    fn finish_statement(&mut self, outcome: Outcome<'_>) -> Result<(), OutOfStep> {
        self.finish_copy()?;
        if self.queue[0].tag == EXECUTE {
            let execute = self.remove_request(0)?;
            return self.session.on_execute(&execute, outcome);
        }
        if self.phase == Phase::Waiting {
            self.session.begin_query(&self.queue[0]);
            self.phase = Phase::Answered;
        }
        self.session.on_query_result(outcome);
        Ok(())
    }

    /// Removes the requests that belong to a finished `COPY FROM STDIN`. Drivers send Sync after
    /// Execute before they know that it starts a COPY. The server ignores Sync during the COPY, so
    /// these requests will get no response.
    fn finish_copy(&mut self) -> Result<(), OutOfStep> {
        if std::mem::take(&mut self.is_copying_in) {
            while self.queue.get(1).is_some_and(|next| next.tag == SYNC) {
                self.remove_request(1)?;
            }
            if self.queue.get(1).is_some_and(ends_copy) {
                self.remove_request(1)?;
            }
        }
        Ok(())
    }

    fn on_error(&mut self, oldest: Option<u8>, outcome: Outcome<'_>) -> Result<(), OutOfStep> {
        match oldest {
            // The error ends the connection, or comes from the commit at Sync.
            None | Some(SYNC) => {}
            Some(FUNCTION_CALL) => self.phase = Phase::Answered,
            Some(QUERY) => self.finish_statement(outcome)?,
            Some(EXECUTE) => {
                self.finish_statement(outcome)?;
                self.phase = Phase::SkippingToSync;
            }
            Some(_) => {
                self.session.events().push(Event::Rejected);
                self.phase = Phase::SkippingToSync;
            }
        }
        Ok(())
    }

    /// Handles `ReadyForQuery`, whose `status` says whether the session is still within a block.
    fn on_ready(&mut self, oldest: Option<u8>, status: u8) -> Result<(), OutOfStep> {
        const IDLE: u8 = b'I';
        if self.phase == Phase::SkippingToSync {
            while !self.queue.is_empty() && self.remove_request(0)?.tag != SYNC {}
        } else if self.phase == Phase::Answered || oldest == Some(SYNC) {
            self.remove_request(0)?;
        }
        // Any other ReadyForQuery belongs to no queued request. It ends the startup, or answers a
        // Sync that `finish_copy` has dropped although the COPY failed before reading it.
        self.phase = Phase::Waiting;
        self.session.on_ready(/* is_in_block */ status != IDLE);
        Ok(())
    }
}

/// The number of bytes to keep of a request. Nothing is kept of a password or of COPY data.
fn request_body_limit(tag: u8) -> usize {
    match tag {
        BIND | CLOSE | DESCRIBE | EXECUTE | PARSE | QUERY => MAX_MESSAGE_BYTES,
        _ => 0,
    }
}

fn response_body_limit(tag: u8) -> usize {
    match tag {
        COMMAND_COMPLETE | ERROR | PARAMETER_DESCRIPTION | PARAMETER_STATUS | READY_FOR_QUERY => {
            MAX_MESSAGE_BYTES
        }
        _ => 0,
    }
}

fn ends_copy(message: &Message) -> bool {
    matches!(message.tag, COPY_DONE | COPY_FAIL)
}

fn queued_size(message: &Message) -> usize {
    size_of::<Message>() + message.body.len()
}
