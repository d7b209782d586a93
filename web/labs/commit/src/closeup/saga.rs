//! Lists a saga's plan, and uses its step numbers in the sequence diagram and the log records.
//!
//! A saga may send the same request several times, and a shard must carry it out only once. The
//! shared numbers let a reader check this: a second `do step 1` arrives at a log that already says
//! `step 1 done`.

use leptos::prelude::*;
use shardlab_lab_commit::view::closeup::{BankDetails, SagaProgress};
use shardlab_lab_commit::view::inspect::BankView;
use shardlab_lab_commit::view::sequence::{RowKind, SequenceView, Subject, Tone};
use shardlab_ui::closeup::marks::highlights_part;
use shardlab_ui::player::Player;
use shardlab_ui::views::display::short_name;

use super::signed_dollars;
use crate::wording::AccountNames;

/// The steps with their progress on the shards, of which the coordinator may not have heard yet.
/// `None` unless the transfer has a plan.
pub(super) fn plan(player: Player, details: &BankDetails, names: &AccountNames) -> Option<AnyView> {
    let steps = Vec::from_iter(details.legs.iter().zip(1_usize..).filter_map(|(leg, number)| {
        let (class, status) = match leg.progress? {
            SagaProgress::NotRun => ("", "not run"),
            SagaProgress::Committed => ("good", "✓ committed"),
            SagaProgress::Refused => ("fault", "✕ refused"),
            SagaProgress::Compensated => ("moved", "↩ refunded"),
        };
        Some(view! {
            <li class=class data-evidence=highlights_part(player, &format!("step {number}"))>
                <small>{format!("step {number}")}</small>" "
                <span>{format!("{} {}", names.title(leg.account), signed_dollars(leg.delta))}</span>" "
                <b>{status}</b>
            </li>
        })
    }));
    (!steps.is_empty()).then(|| {
        view! {
            <div class="closeup-card bank-plan" data-evidence=highlights_part(player, "plan")>
                <b>"Plan"<small>"what the shards have done"</small></b>
                <ol class="bank-saga" aria-label="Steps of the saga">{steps}</ol>
            </div>
        }
        .into_any()
    })
}

/// Whether the transfer is a saga, or a payment with a queued credit, which has steps too.
pub(super) fn has_plan(details: &BankDetails) -> bool {
    details.legs.iter().any(|leg| leg.progress.is_some())
}

/// The number of the step that runs on the node with this short name; `None` unless the transfer is
/// a saga with exactly one step there.
pub(super) fn step_on(node_name: &str, bank: &BankView, details: &BankDetails) -> Option<usize> {
    if !has_plan(details) {
        return None;
    }
    let mut shards = bank.shards.iter();
    let shard =
        shards.find(|shard| shard.nodes.iter().any(|node| short_name(&node.name) == node_name))?;
    let mut local_steps = details.legs.iter().zip(1_usize..).filter_map(|(leg, number)| {
        shard.accounts.iter().any(|account| account.number == leg.account).then_some(number)
    });
    let first = local_steps.next()?;
    local_steps.next().is_none().then_some(first)
}

/// Names each request after its step, which shows how a shard can recognize a repeated one.
pub(super) fn name_steps(sequence: &mut SequenceView, bank: &BankView, details: &BankDetails) {
    for row in &mut sequence.rows {
        let RowKind::Message { to, .. } = row.kind else { continue };
        let recipient = sequence.lifelines.iter().find(|lifeline| lifeline.node == to);
        let step = recipient.and_then(|line| step_on(short_name(&line.title), bank, details));
        match (row.subject, step) {
            (Subject::ExecuteStep, Some(number)) => row.label = format!("do step {number}"),
            (Subject::Compensate, Some(number)) => row.label = format!("undo step {number}"),
            _ => {}
        }
    }
}

/// Names each log write after the message that had to wait for it. Before any other message, a
/// write keeps its general label.
pub(super) fn name_log_writes(sequence: &mut SequenceView) {
    for index in 1..sequence.rows.len() {
        let [write, message, ..] = &mut sequence.rows[index - 1..] else { break };
        if write.subject != Subject::LogWrite {
            continue;
        }
        let record = match (message.subject, message.kind) {
            (Subject::ExecuteStep, _) => "plan",
            (Subject::Compensate, _) => "plan to undo",
            (_, RowKind::Message { tone: Tone::Failure, .. }) => "refused",
            (Subject::Response, _) => "finished",
            _ => continue,
        };
        write.label = record.to_owned();
    }
}
