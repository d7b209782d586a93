//! Recent bank transfers, and a per-shard lock timeline for the selected one.
//!
//! A *lane* is the timeline of one participant shard, with times relative to the transfer's start.
//! A participant is *in doubt* when it has prepared but cannot learn the commit decision.

use leptos::prelude::*;
use shardlab_lab_commit::inspect::BankView;
use shardlab_lab_commit::timeline::{ParticipantLane, TransferStatus, TransferView};
use shardlab_layout::unit;
use shardlab_ui::player::session::Duration;
use shardlab_ui::views::display::short_name;

const MAX_LISTED_TRANSFERS: usize = 5;

/// Lists recent transfers. Selects by default one that was in doubt, else the newest committed one.
#[component]
pub(crate) fn Transfers(bank: Memo<Option<BankView>>) -> impl IntoView {
    let selected_name = RwSignal::new(None::<String>);
    let transfers = Memo::new(move |_| {
        bank.read().as_ref().map(|bank| bank.transfers.clone()).unwrap_or_default()
    });
    let selected_index = move || {
        let selected_name = selected_name.get();
        transfers.with(|transfers| {
            let by_name = transfers.iter().position(|it| Some(&it.name) == selected_name.as_ref());
            let in_doubt =
                || transfers.iter().position(|it| it.lanes.iter().any(|lane| lane.was_in_doubt));
            let committed =
                || transfers.iter().position(|it| it.status == TransferStatus::Committed);
            by_name.or_else(in_doubt).or_else(committed).unwrap_or(0)
        })
    };
    view! {
        <ol class="sql-list" reversed=true aria-label="Transfers, newest first" data-role="transfers-list">
            {move || {
                let selected_index = selected_index();
                transfers.with(|transfers| {
                    let listed = transfers.iter().enumerate();
                    let listed = listed.filter(|(index, _)| *index < MAX_LISTED_TRANSFERS || *index == selected_index);
                    listed.map(|(index, it)| transfer_item(selected_name, it, index == selected_index)).collect_view()
                })
            }}
        </ol>
        {move || {
            let selected_index = selected_index();
            transfers.with(|transfers| transfers.get(selected_index).map(transfer_details))
        }}
    }
}

/// The CSS class that colors a status; `waiting` is the warning color.
fn state_class(state: TransferStatus) -> &'static str {
    match state {
        TransferStatus::Committed => "good",
        TransferStatus::InFlight => "muted",
        TransferStatus::Aborted => "waiting",
        TransferStatus::Unknown => "fault",
    }
}

fn transfer_item(
    selected_name: RwSignal<Option<String>>,
    transfer: &TransferView,
    is_selected: bool,
) -> impl IntoView + use<> {
    let name = transfer.name.clone();
    let on_click = move |_| selected_name.set(Some(name.clone()));
    view! {
        <li>
            <button type="button" class="link" aria-pressed=is_selected.to_string() on:click=on_click>
                <b>{transfer.name.clone()}</b><code>{transfer.description.clone()}</code><span class=state_class(transfer.status)>{transfer.summary.clone()}</span>
            </button>
        </li>
    }
}

/// One transfer: a lane for each shard, all on the same scale.
fn transfer_details(transfer: &TransferView) -> impl IntoView + use<> {
    let decided =
        transfer.decided_at.map(|at| format!("; decided after {}", unit::time(at.0 as f64)));
    let text = format!("{}: {}{}", transfer.name, transfer.summary, decided.unwrap_or_default());
    let lanes = transfer.lanes.iter().map(|it| lane(it, transfer));
    view! {
        <p class="muted" data-role="transfer-summary">{text}</p>
        <ul class="bank-lanes" aria-label="Participant shards" data-role="transfer-lanes">{lanes.collect_view()}</ul>
    }
}

fn lane(shard: &ParticipantLane, transfer: &TransferView) -> impl IntoView + use<> {
    let percent = |at: Duration| at.0 as f64 * 100.0 / transfer.duration.0.max(1) as f64;
    let bar = shard.lock_interval.map(|(from, until)| {
        let (left, right) = (percent(from), percent(until));
        let width = (right - left).max(0.5);
        view! { <i class:in-doubt=shard.was_in_doubt style:left=format!("{left:.1}%") style:width=format!("{width:.1}%")></i> }
    });
    let mark = |at: Option<Duration>, class: &'static str| {
        at.map(
            |at| view! { <i class=class style:left=format!("{:.1}%", percent(at).min(99.0))></i> },
        )
    };
    view! {
        <li>
            <b>{short_name(&shard.name).to_owned()}</b>
            <span class="track">{bar}{mark(transfer.decided_at, "decided")}{mark(shard.last_write_at, "done")}</span>
            <span>{shard.summary.clone()}</span>
        </li>
    }
}
