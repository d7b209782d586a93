//! The inspector's panel for a message that is in flight at the playhead.
//!
//! The user can drop, delay, duplicate or forge the message, or crash either of its ends. Each of
//! these adds a statement to the scenario, so it can be undone and shared like any other edit.

use leptos::prelude::*;

use shardlab_layout::unit;
use shardlab_layout::wording::readable;
use shardlab_ui::player::session::{InFlightMessageView, NodeId, Snapshot};
use shardlab_ui::player::{Player, SelectedItem};
use shardlab_ui::views::action::{Actions, ScenarioAction, action, crash_buttons};
use shardlab_ui::views::event::CausalChain;
use shardlab_ui::views::row::{Field, Rows};

/// The label and the edit of each way to forge a message. 99 is an arbitrary high Raft term.
const FORGERIES: [(&str, &str); 2] =
    [("Forge a later term", "term 99"), ("Forge the value", "value forged")];

/// A message in flight, with the names of its two ends.
#[derive(Clone, PartialEq)]
struct Message {
    sender: String,
    receiver: String,
    details: InFlightMessageView,
}

/// One end of a message: the node, and the time at which it sends or receives the message.
#[derive(Clone, PartialEq)]
struct Endpoint {
    node: String,
    micros: u64,
}

impl Message {
    /// Returns `None` if the message is not in flight.
    fn find(snapshot: &Snapshot, seq: u32) -> Option<Self> {
        let details = snapshot.in_flight.iter().find(|message| message.seq == seq)?.clone();
        let name = |id: NodeId| {
            let node = snapshot.nodes.iter().find(|node| node.id == id);
            node.map_or_default(|node| node.name.clone())
        };
        Some(Self { sender: name(details.from), receiver: name(details.to), details })
    }

    /// The label and value of each property to list.
    fn rows(&self) -> Vec<Field> {
        vec![
            Field::new("From", self.sender.clone()),
            Field::new("To", self.receiver.clone()),
            Field::new("Size", unit::bytes(f64::from(self.details.bytes))),
            Field::new("Sent at", unit::timestamp(self.details.sent_at.0)),
            Field::new(
                "Latency",
                unit::time(self.details.due.since(self.details.sent_at).0 as f64),
            ),
        ]
    }

    fn actions(&self, player: Player) -> Vec<ScenarioAction> {
        // A scenario names a message by its link and its one-based arrival order on that link.
        let target = format!("{} -> {} {}", self.sender, self.receiver, self.details.arrival_rank);
        // Each action has a label, an icon name and the scenario statement that it adds.
        let mut actions = vec![
            action("Drop", "cross", format!("drop {target}")),
            action("Delay", "slow", format!("delay {target} by 10ms")),
            action("Duplicate", "plus", format!("duplicate {target}")),
        ];
        // Offer to forge only the fields that this message has.
        for (label, edit) in FORGERIES {
            let statement = format!("edit {target} {edit}");
            if player.read(|session| session.can_edit_message(self.details.seq, &statement)) {
                actions.push(action(label, "wipe", statement));
            }
        }
        actions
    }
}

#[component]
pub fn MessagePanel(
    player: Player,
    /// Sequence number of the send event.
    seq: u32,
) -> impl IntoView {
    let message = player.watch_snapshot(move |snapshot| Message::find(snapshot, seq));
    let rows = Memo::new(move |_| message.get().map_or_else(Vec::new, |message| message.rows()));
    let actions =
        Memo::new(move |_| message.get().map_or_else(Vec::new, |message| message.actions(player)));
    // This memo omits the arrival rank, so the buttons are not rebuilt as other messages arrive.
    let endpoints = Memo::new(move |_| {
        let Message { sender, receiver, details } = message.get()?;
        let sender = Endpoint { node: sender, micros: details.sent_at.0 };
        let receiver = Endpoint { node: receiver, micros: details.due.0 };
        Some([sender, receiver])
    });
    let crash_controls = move || {
        let [sender, receiver] = endpoints.get()?;
        Some(view! {
            {crash_buttons(player, &sender.node, sender.micros, "sending")}
            {crash_buttons(player, &receiver.node, receiver.micros, "delivery")}
        })
    };
    let title = move || match message.get() {
        Some(message) => message.details.kind,
        None => format!("Message {seq}"),
    };
    let description = move || match message.get() {
        Some(message) => readable(&message.details.text),
        None => "The message is no longer in flight.".to_owned(),
    };
    view! {
        <article class="panel-section" data-role="message-panel">
            <header class="panel-section-head"><h3>{title}</h3></header>
            <p class="mono message-payload">{description}</p>
            {super::lab_details(player, &SelectedItem::Message(seq))}
            <Actions player=player actions=actions />
            {crash_controls}
            <Rows rows=rows />
            <CausalChain player=player seq=seq />
        </article>
    }
}
