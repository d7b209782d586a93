//! Recent bank transfers, and the sequence diagram of the selected one.
//!
//! A participant is *in doubt* when it has prepared but cannot learn the commit decision.

use leptos::prelude::*;
use shardlab_lab_commit::inspect::BankView;
use shardlab_lab_commit::sequence::sequence;
use shardlab_lab_commit::timeline::{TransferStatus, TransferView};
use shardlab_ui::player::Player;
use shardlab_ui::views::display::short_name;
use shardlab_ui::views::figure;

const MAX_LISTED_TRANSFERS: usize = 5;

/// Lists recent transfers. Selects by default one that was in doubt, else the newest committed one.
#[component]
pub(crate) fn Transfers(
    player: Player,
    cluster: usize,
    bank: Memo<Option<BankView>>,
) -> impl IntoView {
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
    let selected = Memo::new(move |_| {
        let index = selected_index();
        transfers.read().get(index).cloned()
    });
    let events = player.watch(move |session| sequence(session, cluster, &selected.get()?.name));
    let items = move || {
        let (transfers, selected_index) = (transfers.get(), selected_index());
        let listed = transfers.iter().enumerate();
        let listed =
            listed.filter(|(index, _)| *index < MAX_LISTED_TRANSFERS || *index == selected_index);
        listed
            .map(|(index, it)| transfer_item(selected_name, it, index == selected_index))
            .collect_view()
    };
    view! {
        <section class="sheet sequence" data-sheet="sequence">
            <h3 data-role="transfer-summary">{move || bank.with(|bank| Some(bank.as_ref()?.protocol))}": "{move || selected.get().map_or_else(|| "no transfer yet".to_owned(), |it| format!("move {}, {}", it.description, it.summary))}</h3>
            {figure::responsive("sequence", move |width| events.read().as_ref().map(|it| crate::sequence::diagram(it, width)))}
            {move || selected.read().as_ref().map(transfer_details)}
            <ol class="recent-transfers" reversed=true aria-label="Transfers, newest first" data-role="transfers-list">{items}</ol>
        </section>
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
                <b>{transfer.name.clone()}</b><code>{transfer.description.clone()}</code><span>{transfer.summary.clone()}</span>
            </button>
        </li>
    }
}

/// The diagram's legend, and a sentence about each participant.
fn transfer_details(transfer: &TransferView) -> impl IntoView + use<> {
    let shards = transfer.lanes.iter().map(|shard| {
        view! { <li><b>{short_name(&shard.name).to_owned()}</b>" "{shard.summary.clone()}</li> }
    });
    view! {
        <ul class="figure-legend" aria-label="Legend">
            <li class="moved">"log write"</li><li class="waiting">"locks held"</li><li class="fault">"locks held in doubt"</li>
        </ul>
        <ul class="participant-summaries" aria-label="Participant shards" data-role="transfer-lanes">{shards.collect_view()}</ul>
    }
}
