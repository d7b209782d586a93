//! The messages in flight, which the learner can deliver or make a move on.
//!
//! The simulator has already decided when each message arrives, so delivering one only plays the run
//! up to that time. Messages that are due together, such as those of a broadcast, cannot arrive one
//! by one. They therefore share a single button, which says how many it delivers. A move, such as
//! dropping a message, changes the scenario.

use leptos::prelude::*;
use shardlab_course::{MessageTarget, Move};
use shardlab_ui::closeup::MessageLabels;
use shardlab_ui::player::SelectedItem;
use shardlab_ui::player::session::InFlightMessageView;
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::focus::focus;
use shardlab_ui::widgets::transient_list::positional_list;

use super::actions::Actions;
use super::transport;

/// The element that takes the focus when a message leaves the list together with its buttons.
const LIST_ID: &str = "task-messages";
const MAX_LISTED_MESSAGES: usize = 20;

/// A row of the list.
#[derive(Clone, PartialEq)]
struct ListedMessage {
    target: MessageTarget,
    text: String,
    /// The time at which the network will deliver the message.
    due_micros: u64,
    is_selected: bool,
}

impl ListedMessage {
    fn route(&self) -> String {
        format!("{} → {}", self.target.from, self.target.to)
    }
}

pub(super) fn list(actions: Actions) -> impl IntoView {
    let player = actions.player;
    let labels = use_context::<MessageLabels>().unwrap_or_default();
    let listed = move |message: &InFlightMessageView| {
        let target = player.read(|session| MessageTarget::new(session, message));
        let label = labels.find(message.seq);
        // A message that is neither drawn nor open to a move is the cluster's own housekeeping.
        let has_move = actions.rules.moves.iter().any(|kind| kind.accepts(&target.to_string()));
        (has_move || label.is_some()).then(|| ListedMessage {
            target,
            text: label.unwrap_or_else(|| message.text.clone()),
            due_micros: message.due.0,
            is_selected: player.is_selected(&SelectedItem::Message(message.seq)),
        })
    };
    let messages = Memo::new(move |_| {
        let mut messages =
            Vec::from_iter(player.snapshot.read().in_flight.iter().filter_map(listed));
        // A message that was selected on the picture comes first, where it needs no scrolling.
        messages.sort_by_key(|message| (!message.is_selected, message.due_micros));
        messages.truncate(MAX_LISTED_MESSAGES);
        messages
    });
    // A delivery that leaves nothing in flight plays on, so that there is always a next choice.
    let delivered_at = RwSignal::new(None);
    Effect::new(move || {
        let has_arrived = delivered_at.get() == Some(player.clock.get()) && !player.playing.get();
        if has_arrived && messages.read().is_empty() {
            delivered_at.set(None);
            if let Some(moment) = untrack(|| transport::next_send(player)) {
                untrack(|| transport::step_to(player, moment));
            }
        }
    });
    let next_due =
        Memo::new(move |_| messages.read().iter().map(|message| message.due_micros).min());
    let advance = move |()| {
        let due_micros = next_due.get_untracked();
        match due_micros.or_else(|| transport::next_send(player)) {
            Some(moment) => transport::step_to(player, moment),
            None => transport::step_forward(player),
        }
        delivered_at.set(due_micros);
    };
    let label = Signal::derive(move || delivery_label(&messages.read()));
    let rows = positional_list(move || messages.get(), move |message| row(actions, message));
    view! {
        <div class="task-control">
            <div class="task-row">
                <h3>"Messages in flight"</h3>
                <Button label class="small" data_role="deliver" on_press=advance />
            </div>
            <div class="task-messages" id=LIST_ID tabindex="-1">
                <p class="muted" hidden=move || !messages.read().is_empty()>"None right now."</p>
                <ul>{rows}</ul>
            </div>
        </div>
    }
}

/// Says which of the messages arrive next.
fn delivery_label(messages: &[ListedMessage]) -> String {
    let Some(first) = messages.iter().min_by_key(|message| message.due_micros) else {
        return "Play to the next message".to_owned();
    };
    match messages.iter().filter(|message| message.due_micros == first.due_micros).count() {
        1 => format!("Deliver {}", first.route()),
        count if count == messages.len() => format!("Deliver these {count}"),
        count => format!("Deliver the next {count}"),
    }
}

/// One message, with a button for each move.
fn row(actions: Actions, message: ReadSignal<ListedMessage>) -> AnyView {
    let target = move || message.read().target.to_string();
    let route = move || message.read().route();
    let text = move || message.read().text.clone();
    let button = move |kind: &'static Move| {
        let disabled = Signal::derive(move || !kind.accepts(&target()));
        let take = move |()| {
            focus(LIST_ID);
            actions.take(kind, untrack(target));
        };
        view! { <Button label=kind.label.as_str() class="small" data_role="message-move" disabled on_press=take /> }
    };
    let moves = actions.rules.moves.iter().filter(|kind| kind.targets_message());
    view! {
        <li class:picked=move || message.read().is_selected>
            <span class="task-message" title=text><b>{route}</b>" "{text}</span>
            <span class="task-row" role="group" aria-label=route>
                {moves.map(button).collect_view()}
            </span>
        </li>
    }
    .into_any()
}
