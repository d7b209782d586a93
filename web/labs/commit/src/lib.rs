//! Views of the atomic commit lab: accounts, locks and recent bank transfers.
//!
//! The lab simulates a bank whose accounts are spread over shards, and each cluster is one such
//! bank. The views use these terms of [`shardlab_lab_commit`]:
//!
//! - A *transfer* is a transaction that moves money between accounts. The shards that it touches
//!   are its *participants*.
//! - A participant is *in doubt* when it has prepared a transfer but has to ask for the outcome. It
//!   keeps the accounts locked meanwhile.
//! - An *audit* is a read of all balances, whose sum should never change.

mod comparison;
pub mod lanes;
pub mod picture;
pub mod results;
mod sequence;

use leptos::prelude::*;
use shardlab_lab_commit::inspect::BankView;
use shardlab_lab_commit::{Process, view_model};
use shardlab_layout::wording::readable;
use shardlab_ui::lab::{LabUi, LegendEntry};
use shardlab_ui::player::Player;
use shardlab_ui::player::session::{MessageClass, Session};

/// This lab's entry in the application's registry of views.
pub const UI: LabUi = LabUi {
    clusters: Session::clusters_of::<Process>,
    sheet: Some(|player, cluster, is_thumbnail| {
        view! { <BankPanel player cluster is_thumbnail /> }.into_any()
    }),
    stage_label: Some("Protocol"),
    legend: &LEGEND,
    charts: |player| view! { <results::Charts player /> }.into_any(),
    run_until_suggestions: &[
        "in-doubt",
        "prepared",
        "decided",
        "applied",
        "compensated",
        "audited",
    ],
    has_live_metrics: true,
    comparison: Some(&comparison::TRANSFER_COMPARISON),
    starter_declaration: "transfers a: 3 shards, 12 accounts = 100, 4 clients, two-phase",
    ..LabUi::DEFAULT
};

const LEGEND: [LegendEntry; 5] = [
    LegendEntry { class: MessageClass::Request, label: "request" },
    LegendEntry { class: MessageClass::Data, label: "shard operation" },
    LegendEntry { class: MessageClass::Accept, label: "yes vote" },
    LegendEntry { class: MessageClass::Reject, label: "no vote or abort" },
    LegendEntry { class: MessageClass::Control, label: "commit" },
];

/// Everything that the stage shows of one bank. A thumbnail has only the title and the picture.
#[component]
fn BankPanel(player: Player, cluster: usize, is_thumbnail: bool) -> impl IntoView {
    let bank = player.watch(move |session| view_model::bank(session, cluster));
    view! {
        {(!is_thumbnail).then(|| view! { <lanes::Transfers player cluster bank /> })}
        <section class="sheet transfers" data-sheet="transfers">
            <Overview player cluster bank is_thumbnail />
        </section>
    }
}

#[component]
fn Overview(
    player: Player,
    cluster: usize,
    bank: Memo<Option<BankView>>,
    is_thumbnail: bool,
) -> impl IntoView {
    let status_lines = move || {
        let bank = bank.read();
        if is_thumbnail { None } else { bank.as_ref().map(status) }
    };
    view! {
        <h3>{move || bank.read().as_ref().map(title)}</h3>
        <picture::BankPicture player cluster bank is_thumbnail />
        {status_lines}
    }
}

fn title(bank: &BankView) -> String {
    let title = match bank.name.as_str() {
        "" => bank.protocol.to_owned(),
        name if name == bank.protocol => name.to_owned(),
        name => format!("{name}: {}", bank.protocol),
    };
    match bank.timestamp_source_label {
        Some(timestamp_source) => format!("{title}, {timestamp_source}"),
        None => title,
    }
}

/// The CSS class that colors the bank's summary by the worst condition present.
fn status_class(bank: &BankView) -> &'static str {
    let accounts = || bank.shards.iter().flat_map(|shard| &shard.accounts);
    let is_in_doubt = accounts().any(|account| account.in_doubt);
    let is_total_wrong = bank.observed_total != bank.initial_total;
    let is_deadlocked = bank.deadlocked_transfers.is_some();
    // Some protocols split one shared account across all shards; it must not be overdrawn.
    let is_overdrawn = bank.shared_account.is_some_and(|account| account.balance < 0);
    if is_in_doubt || is_total_wrong || is_deadlocked || is_overdrawn {
        "fault"
    } else if accounts().any(|account| account.locked_for.is_some()) {
        "waiting"
    } else {
        "good"
    }
}

/// The bank's summary, and the result of the last audit if there was one.
fn status(bank: &BankView) -> impl IntoView + use<> {
    let class = status_class(bank);
    let audit = bank.audit_summary().map(|audit| {
        let class = if audit.is_consistent { "muted" } else { "state fault" };
        view! { <p class=class data-role="audit">{readable(&audit.text)}</p> }
    });
    view! {
        <p class=format!("state {class}") data-role="transfers-state">{bank.summary()}</p>
        {audit}
    }
}
