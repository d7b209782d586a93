//! The sheet that opens beside the diagram: every shard's accounts, a sentence about each participant
//! of the transfer shown, and the recent transfers from which to choose another.

use leptos::prelude::*;
use shardlab_lab_commit::view::timeline::{ParticipantLane, TransferView};
use shardlab_layout::wording::readable;
use shardlab_ui::views::display::short_name;
use shardlab_ui::widgets::transient_list::positional_list;

use crate::Bank;
use crate::picture::BankPicture;
use crate::wording::{bank_title, payment};

/// The transfer in the diagram is listed in addition, however old it is.
const MAX_LISTED_TRANSFERS: usize = 5;

pub(crate) fn sheet(bank: Bank, is_thumbnail: bool) -> AnyView {
    let Bank { player, cluster, view: state, .. } = bank;
    view! {
        <section class="sheet transfers" data-sheet="transfers">
            <h3>{move || state.read().as_ref().map(bank_title)}</h3>
            <BankPicture player cluster bank=state is_thumbnail />
            {(!is_thumbnail).then(|| [participants(bank), recent_transfers(bank)])}
        </section>
    }
    .into_any()
}

fn participants(bank: Bank) -> AnyView {
    let lanes = move || bank.transfer.get().map_or_default(|transfer| transfer.lanes);
    let item = |lane: ReadSignal<ParticipantLane>| {
        let name = move || short_name(&lane.read().name).to_owned();
        view! { <li><b>{name}</b>" "{move || readable(&lane.read().summary)}</li> }.into_any()
    };
    view! {
        <ul class="participant-summaries" aria-label="Participant shards" data-role="transfer-lanes">
            {positional_list(lanes, item)}
        </ul>
    }
    .into_any()
}

#[derive(Clone, PartialEq)]
struct ListedTransfer {
    transfer: TransferView,
    is_shown: bool,
}

fn recent_transfers(bank: Bank) -> AnyView {
    let listed = move || {
        let transfers = bank.view.get().map_or_default(|view| view.transfers);
        let shown = bank.transfer.get().map(|transfer| transfer.name);
        Vec::from_iter(transfers.into_iter().enumerate().filter_map(|(age, transfer)| {
            let is_shown = shown.as_ref() == Some(&transfer.name);
            (is_shown || age < MAX_LISTED_TRANSFERS)
                .then_some(ListedTransfer { transfer, is_shown })
        }))
    };
    let item = move |listed: ReadSignal<ListedTransfer>| {
        // A busy bank forgets a transfer within a second, so choosing one stops the run.
        let choose = move |_| {
            bank.chosen_transfer.set(Some(listed.get_untracked().transfer.name));
            bank.player.pause();
        };
        let label = move || {
            let transfer = listed.get().transfer;
            format!(
                "{}: {}, {}",
                transfer.name,
                payment(&transfer.payment),
                readable(&transfer.summary)
            )
        };
        view! {
            <li>
                <button type="button" class="link"
                    aria-pressed=move || listed.read().is_shown.to_string() on:click=choose>{label}</button>
            </li>
        }
        .into_any()
    };
    view! {
        <ol class="recent-transfers" aria-label="Transfers, newest first" data-role="transfers-list">
            {positional_list(listed, item)}
        </ol>
    }
    .into_any()
}
