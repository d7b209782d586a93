//! The sequence diagram of one transfer, reconstructed from the trace for the UI.
//!
//! The diagram has a vertical *lifeline* for each node involved, and a row for each message,
//! protocol step or fault. The messages and faults come from a scan of the trace since the transfer
//! began, and the steps from its `TransferTimeline`. Retransmissions are folded into one row, so a
//! shard that asks a crashed coordinator twenty times yields one arrow with a count of 20.
//!
//! The replicas of a Raft group share one lifeline, and their replication traffic is omitted.

mod labels;

use self::labels::{MessageLabel, StepLabel};

use crate::Process;
use crate::check::ledger::GlobalLedger;
use crate::check::metrics::TransferTimeline;
use crate::system::bugs::Bug;
use crate::system::message::{BankEventKind, SagaStepId};
use crate::view::display;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use serde::{Serialize, Serializer};
use shardlab_base::{Duration, NodeId, Time};
use shardlab_runtime::session::Session;
use shardlab_sim::trace::{Fault, SimEventKind};

/// The trace is read only this far back from the playhead, because older events may have to be
/// replayed. The diagram shows the earlier part of a transfer by its steps alone.
pub(crate) const MAX_SCANNED_EVENTS: u32 = 40_000;
/// The trace is not read at all for an older transfer, since a quiet run evicts events by age.
pub(crate) const MAX_SCANNED_AGE: Duration = Duration::seconds(300);
const MAX_ROWS: usize = 80;

/// The sequence diagram of one attempt at a transfer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SequenceView {
    /// The client comes first and the shards last.
    pub lifelines: Vec<Lifeline>,
    pub rows: Vec<SequenceRow>,
    /// Some messages are too old to be shown, or there are too many rows.
    pub is_truncated: bool,
}

/// The vertical line that stands for one node or Raft group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lifeline {
    pub node: NodeId,
    pub title: String,
}

/// Serialized as an array of the two fields.
impl Serialize for Lifeline {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (self.node, &self.title).serialize(serializer)
    }
}

/// One message, step or fault in the diagram.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SequenceRow {
    /// Time since the transfer began.
    pub elapsed: Duration,
    /// The lifeline on which the row is drawn, or from which its arrow starts.
    pub node: NodeId,
    pub label: String,
    pub kind: RowKind,
    /// Number of identical messages that the row stands for.
    pub count: u32,
    /// The trace event at which the row is placed. For a message, that is its first sending.
    #[serde(skip)]
    pub seq: u32,
    /// The timestamp that a message carries.
    #[serde(skip)]
    pub timestamp: Option<u64>,
    #[serde(skip)]
    pub subject: Subject,
    /// Tells a saga's second step on a shard from a retransmission of its first.
    #[serde(skip)]
    saga_step: Option<SagaStepId>,
}

/// What a row shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum RowKind {
    Message {
        to: NodeId,
        tone: Tone,
        delivery: Delivery,
    },
    /// Something that a node did locally. `is_logged` means that it involved a log write.
    Step {
        is_logged: bool,
        lock: Option<LockChange>,
    },
    Crash,
    Restart,
    /// The node stops running, but keeps its memory and the messages that reach it.
    Pause,
    Resume,
    /// A fault of one replica, which its group may survive.
    ReplicaFault,
}

/// The message or step behind a row, for pictures that word or mark it in their own way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subject {
    TimestampRequest,
    StartTimestamp,
    CommitTimestamp,
    Prepare,
    Prepared,
    Vote,
    /// The coordinator's decision to commit, as opposed to the messages that announce it.
    CommitDecided,
    Decision,
    Applied,
    CommitAck,
    ExecuteStep,
    Compensate,
    /// The outcome of the transfer, on its way to the client.
    Response,
    /// A log write that no protocol step describes. The next row is the message that waited for it.
    LogWrite,
    Other,
}

/// Whether a message is good or bad news for the transfer, which determines its color.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Tone {
    Neutral,
    Success,
    Failure,
}

/// What has become of a message by the playback position.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Delivery {
    InFlight,
    Delivered,
    Lost,
}

/// How a step changes the transfer's locks on its shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum LockChange {
    Acquired,
    InDoubt,
    Released,
}

impl RowKind {
    /// Whether the row shows a fault of a node, and not a step of the protocol.
    #[must_use]
    pub fn is_fault(self) -> bool {
        matches!(
            self,
            Self::Crash | Self::Restart | Self::Pause | Self::Resume | Self::ReplicaFault
        )
    }
}

/// The events of the recent transfer `name`, up to the playback position.
#[must_use]
pub fn sequence(session: &Session, cluster: usize, name: &str) -> Option<SequenceView> {
    let view = session.lab_view::<Process>(cluster)?;
    let timelines = &view.lab_metrics()?.timelines;
    let timeline =
        timelines.iter().rfind(|timeline| display::txn_name(timeline.transfer.txn) == name)?;
    let first = timeline.steps.first()?;
    let ledger = GlobalLedger::from_cluster(&view.cluster)?;
    let now_seq = session.playback_run().world.next_event_seq();
    let is_recent = view.cluster.now().since(first.at) <= MAX_SCANNED_AGE;
    let scan_start = if is_recent { now_seq.saturating_sub(MAX_SCANNED_EVENTS) } else { now_seq };
    let mut builder = Builder {
        session,
        ledger: &ledger,
        timeline,
        start: first.at,
        scan_start,
        rows: BTreeMap::new(),
    };
    for seq in first.seq.max(scan_start)..now_seq {
        builder.add_event(seq);
    }
    builder.add_steps();
    let nodes = builder.lifelines(first.node);
    let is_finished = builder.is_finished();
    let mut rows =
        merge_retries(builder.rows.into_values().filter(|row| nodes.contains(&row.node)));
    // Faults after the end of the transfer have nothing to do with it.
    while is_finished && rows.last().is_some_and(|row| row.kind.is_fault()) {
        rows.pop();
    }
    let is_truncated = rows.len() > MAX_ROWS || first.seq < scan_start;
    rows.truncate(MAX_ROWS);
    let title = |node| if node == first.node { "client".into() } else { session.node_name(node) };
    let lifelines = nodes.into_iter().map(|node| Lifeline { node, title: title(node) }).collect();
    Some(SequenceView { lifelines, rows, is_truncated })
}

/// The place of a row in the diagram.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct RowKey {
    /// The trace event at which the row is placed.
    seq: u32,
    /// Orders the rows that are placed at the same event.
    order: u32,
}

impl RowKey {
    /// The place of the row that shows the event `seq` itself.
    fn of_event(seq: u32) -> Self {
        Self { seq, order: 0 }
    }
}

/// Collects the rows of one transfer's diagram.
struct Builder<'a, 'w> {
    session: &'a Session,
    ledger: &'a GlobalLedger<'w>,
    timeline: &'a TransferTimeline,
    start: Time,
    /// The earliest trace event that may be read.
    scan_start: u32,
    rows: BTreeMap<RowKey, SequenceRow>,
}

impl Builder<'_, '_> {
    /// Returns the new row, so that the caller can add details.
    fn insert(
        &mut self,
        key: RowKey,
        at: Time,
        node: NodeId,
        label: &str,
        kind: RowKind,
    ) -> &mut SequenceRow {
        let (elapsed, node) = (at.since(self.start), self.ledger.settings.group_address(node));
        let row = SequenceRow {
            elapsed,
            node,
            label: label.into(),
            kind,
            count: 1,
            seq: key.seq,
            timestamp: None,
            subject: Subject::Other,
            saga_step: None,
        };
        self.rows.remove(&key);
        self.rows.entry(key).or_insert(row)
    }

    fn is_disk_write(&self, seq: u32) -> bool {
        if seq < self.scan_start {
            return false;
        }
        let event = self.session.trace().get(seq);
        event.is_some_and(|event| matches!(event.kind, SimEventKind::WriteCompleted { .. }))
    }

    /// Adds the rows for the trace event `seq`, if it is a fault or a message of this transfer.
    fn add_event(&mut self, seq: u32) {
        let Some(event) = self.session.trace().get(seq) else { return };
        let (at, node) = (event.at, event.node);
        match &event.kind {
            SimEventKind::Sent { to, message, .. } => {
                let message_label = message.get::<Process>().and_then(labels::message);
                let Some(MessageLabel { txn, label, tone, subject, saga_step, timestamp }) =
                    message_label
                else {
                    return;
                };
                if txn != self.timeline.transfer.txn || !self.is_in_cluster(node) {
                    return;
                }
                // The message had to wait for a log write, which gets a row of its own.
                if self.is_disk_write(event.cause) {
                    let kind = RowKind::Step { is_logged: true, lock: None };
                    self.insert(RowKey::of_event(event.cause), at, node, "write", kind).subject =
                        Subject::LogWrite;
                }
                let to = self.ledger.settings.group_address(*to);
                let kind = RowKind::Message { to, tone, delivery: Delivery::InFlight };
                let row = self.insert(RowKey::of_event(seq), at, node, label, kind);
                row.subject = subject;
                row.saga_step = saga_step;
                row.timestamp = timestamp;
            }
            SimEventKind::Delivered { .. } => self.set_delivery(event.cause, Delivery::Delivered),
            SimEventKind::Lost { .. } => self.set_delivery(event.cause, Delivery::Lost),
            SimEventKind::Fault(Fault::Crashed | Fault::Halted) => {
                self.add_fault(seq, at, node, "crashes", RowKind::Crash);
            }
            SimEventKind::Fault(Fault::Started) if at > Time::ZERO => {
                self.add_fault(seq, at, node, "restarts", RowKind::Restart);
            }
            SimEventKind::Fault(Fault::Paused) => {
                self.add_fault(seq, at, node, "freezes", RowKind::Pause);
            }
            SimEventKind::Fault(Fault::Resumed) => {
                self.add_fault(seq, at, node, "wakes up", RowKind::Resume);
            }
            _ => {}
        }
    }

    /// Attempt IDs are unique only within a cluster.
    fn is_in_cluster(&self, node: NodeId) -> bool {
        let cluster = |node| self.session.playback_run().nodes.get(node).map(|info| info.cluster);
        self.timeline.steps.first().is_some_and(|step| cluster(step.node) == cluster(node))
    }

    /// Records the fate of a message. If the network duplicated it, one delivered copy suffices.
    fn set_delivery(&mut self, send_seq: u32, outcome: Delivery) {
        if let Some(RowKind::Message { delivery, .. }) =
            self.rows.get_mut(&RowKey::of_event(send_seq)).map(|row| &mut row.kind)
            && *delivery != Delivery::Delivered
        {
            *delivery = outcome;
        }
    }

    fn add_fault(&mut self, seq: u32, at: Time, node: NodeId, verb: &str, kind: RowKind) {
        if self.ledger.settings.replicas(node).is_none() {
            self.insert(RowKey::of_event(seq), at, node, verb, kind);
            return;
        }
        let label = format!("{} {verb}", self.session.node_name(node));
        self.insert(RowKey::of_event(seq), at, node, &label, RowKind::ReplicaFault);
    }

    fn step_label(&self, kind: &BankEventKind) -> Option<StepLabel> {
        let mut step = labels::step(kind)?;
        if self.ledger.settings.bugs.contains(&Bug::UnlockAtPrepare)
            && step.lock.take() == Some(LockChange::Acquired)
        {
            step.label.push_str(", unlocked");
        }
        Some(step)
    }

    /// Adds a row for each protocol step in the transfer's timeline.
    fn add_steps(&mut self) {
        for step in &self.timeline.steps {
            let Some(StepLabel { label, lock, subject }) = self.step_label(&step.kind) else {
                continue;
            };
            if step.seq < self.scan_start {
                let kind = RowKind::Step { is_logged: false, lock };
                self.insert(RowKey::of_event(step.seq), step.at, step.node, &label, kind).subject =
                    subject;
                continue;
            }
            let Some(event) = self.session.trace().get(step.seq) else { continue };
            let SimEventKind::Traced(traced) = &event.kind else { continue };
            let follows_write = self.is_disk_write(event.cause);
            if follows_write {
                // The step describes the write better than the generic row does.
                self.rows.remove(&RowKey::of_event(event.cause));
            }
            // Under Raft, the step's cause is the commit of a log entry and not a disk write. The
            // event's count of forced writes then shows whether the step logged anything.
            let has_replicated_write = self.ledger.settings.replicas(step.node).is_some()
                && traced.get::<Process>().is_some_and(|bank_event| bank_event.forced_writes > 0);
            let kind = RowKind::Step { is_logged: follows_write || has_replicated_write, lock };
            // A node traces a step after sending the messages that result from it, so the row goes
            // at their common cause.
            let cause = if event.cause < self.scan_start {
                None
            } else {
                self.session.trace().get(event.cause)
            };
            let position =
                cause.filter(|cause| cause.at == step.at).map_or(step.seq, |cause| cause.seq);
            let key = RowKey { seq: position, order: step.seq };
            self.insert(key, step.at, step.node, &label, kind).subject = subject;
        }
    }

    /// The nodes involved in the transfer, in the order in which they are drawn.
    fn lifelines(&self, client: NodeId) -> Vec<NodeId> {
        let mut nodes = self.ledger.settings.shards_of(&self.timeline.transfer.legs);
        nodes.push(client);
        for row in self.rows.values().filter(|row| !row.kind.is_fault()) {
            nodes.push(row.node);
            if let RowKind::Message { to, .. } = row.kind {
                nodes.push(to);
            }
        }
        nodes.sort_by_key(|node| {
            let is_server = *node != client;
            let is_shard = self.ledger.settings.shards.contains(node);
            (is_server, is_shard, *node)
        });
        nodes.dedup();
        nodes
    }

    /// Whether the client has an outcome and no node is still working on the transfer.
    fn is_finished(&self) -> bool {
        let TransferTimeline { transfer, steps } = self.timeline;
        steps.iter().any(|step| matches!(step.kind, BankEventKind::Completed(..)))
            && !self.ledger.is_in_flight(transfer.txn)
    }
}

/// Counts a retransmission in the row of the original, unless a fault lies between them or their
/// fates differ. A retry that a lost reply has caused also keeps its own row, or else it would be
/// drawn above its cause.
fn merge_retries(rows: impl Iterator<Item = SequenceRow>) -> Vec<SequenceRow> {
    let mut merged: Vec<SequenceRow> = Vec::new();
    for row in rows {
        let is_original = |other: &&mut SequenceRow| {
            matches!(row.kind, RowKind::Message { .. })
                && (other.node, other.kind, &other.label) == (row.node, row.kind, &row.label)
                && other.saga_step == row.saga_step
        };
        // A saga's messages take turns, so only a run of unanswered requests is folded.
        let max_distance = if row.saga_step.is_some() { 1 } else { merged.len() };
        let recent = merged.iter_mut().rev().take(max_distance);
        let mut candidates =
            recent.take_while(|earlier| !earlier.kind.is_fault() && !is_lost_reply(earlier, &row));
        match candidates.find(is_original) {
            Some(original) => original.count += 1,
            None => merged.push(row),
        }
    }
    merged
}

/// Whether `earlier` was lost on its way back from the node to which `request` was delivered.
fn is_lost_reply(earlier: &SequenceRow, request: &SequenceRow) -> bool {
    let RowKind::Message { to: receiver, delivery: Delivery::Delivered, .. } = request.kind else {
        return false;
    };
    let RowKind::Message { to, delivery: Delivery::Lost, .. } = earlier.kind else { return false };
    earlier.node == receiver && to == request.node
}

/// Adds the first debit of the saga `other` to the diagram of an older one, so that the reader can
/// see between which steps it arrived. Its three messages are labelled with `amount`.
pub fn add_concurrent_debit(
    session: &Session,
    shown: &mut SequenceView,
    other: SequenceView,
    amount: &str,
) {
    let time_of = |row: &SequenceRow| session.trace().get(row.seq).map(|event| event.at);
    let Some(start) = shown.rows.first().and_then(time_of) else { return };
    let messages = other.rows.into_iter().filter(|row| matches!(row.kind, RowKind::Message { .. }));
    for mut row in messages.take(3) {
        let Some(sent_at) = time_of(&row) else { continue };
        row.label = match (row.subject, row.kind) {
            (Subject::ExecuteStep, _) => format!("charge {amount}"),
            (_, RowKind::Message { tone: Tone::Success, .. }) => format!("{amount} charged"),
            (_, RowKind::Message { tone: Tone::Failure, .. }) => format!("{amount} refused"),
            _ => format!("order {amount}"),
        };
        row.elapsed = sent_at.since(start);
        row.subject = Subject::Other;
        shown.rows.push(row);
    }
    shown.rows.sort_by_key(|row| row.seq);
}
