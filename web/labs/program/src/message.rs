//! The details of a selected message: its body, the handler that it ran, and what that changed.
//!
//! The receiver's state before the delivery is usually not the state at the playhead, so a
//! `DeliveryReplay` simulates that part of the run again. It works in slices between which the page
//! can draw, and begins again whenever the scenario or the selection changes.

use std::time::Duration;

use leptos::prelude::*;
use shardlab_lab_program::Position;
use shardlab_lab_program::view::view_model::{
    self, CodeReference, Delivery, DeliveryReplay, Fate, FieldChange, MessageView,
};
use shardlab_layout::unit;
use shardlab_ui::lab::{CodeLocation, RequestedCodeLocation};
use shardlab_ui::player::playback::wall_clock_ms;
use shardlab_ui::player::{Player, SelectedItem};

/// The wall-clock time of one slice of the replay.
const SLICE_MS: f64 = 8.0;

/// The section that the inspector adds to its panel for a message in flight, or for an event. It is
/// empty unless that event sends, delivers or loses a message of this lab. The handler gets a link
/// if the page provides a [`RequestedCodeLocation`].
pub(crate) fn details(player: Player, item: &SelectedItem) -> Option<AnyView> {
    let (SelectedItem::Message(seq) | SelectedItem::Event(seq)) = *item else { return None };
    let editor = use_context::<RequestedCodeLocation>();
    // A link may name an event that has not been simulated yet.
    let message = player.watch_whole_run(move |session| view_model::message(session, seq));
    let section = move || {
        player.text.track();
        let message = message.get()?;
        let fate = replay_in_slices(player, message.clone());
        let MessageView { sender, receiver, body, .. } = message;
        let heading = format!("From {sender} to {receiver}");
        let outcome = move || match fate.get() {
            Some(fate) => fate_view(player, &receiver, fate, editor),
            None => {
                view! { <p class="muted" role="status">"Replaying the delivery …"</p> }.into_any()
            }
        };
        Some(view! {
            <section class="program-message" data-role="message-details">
                <h4>{heading}</h4>
                {body.map(|body| view! {
                    <pre tabindex="0" role="group" aria-label="Message body">{body}</pre>
                })}
                {outcome}
            </section>
        })
    };
    Some(section.into_any())
}

/// Returns a signal that receives the result. The replay stops when the present owner is cleaned up.
fn replay_in_slices(player: Player, message: MessageView) -> RwSignal<Option<Fate>> {
    fn schedule(player: Player, mut replay: Box<DeliveryReplay>, fate: RwSignal<Option<Fate>>) {
        let run_slice = move || {
            if fate.is_disposed() {
                return;
            }
            let deadline = wall_clock_ms() + SLICE_MS;
            while wall_clock_ms() < deadline {
                if let Some(result) = player.read(|session| replay.step(session)) {
                    return fate.set(Some(result));
                }
            }
            schedule(player, replay, fate);
        };
        set_timeout(run_slice, Duration::ZERO);
    }
    let fate = RwSignal::new(None);
    schedule(player, Box::new(player.read(|session| DeliveryReplay::new(session, message))), fate);
    fate
}

fn fate_view(
    player: Player,
    receiver: &str,
    fate: Fate,
    editor: Option<RequestedCodeLocation>,
) -> AnyView {
    let sentence = match fate {
        Fate::Delivered(delivery) => return delivery_view(player, receiver, delivery, editor),
        Fate::Lost { at, reason } => {
            format!("The message is lost at {}, because {reason}.", unit::event_timestamp(at.0))
        }
        Fate::Undelivered => format!("The run ends before {receiver} receives the message."),
        Fate::Unknown => "The delivery lies too far ahead to be replayed.".to_owned(),
    };
    view! { <p data-role="message-fate">{sentence}</p> }.into_any()
}

fn delivery_view(
    player: Player,
    receiver: &str,
    delivery: Delivery,
    editor: Option<RequestedCodeLocation>,
) -> AnyView {
    let Delivery { at, handler, halt, changes } = delivery;
    let seek = move |_| {
        player.pause();
        player.seek(at.0);
    };
    let heading = if halt.is_some() {
        format!("State of {receiver} before it halts")
    } else if changes.iter().any(FieldChange::is_changed) {
        format!("State of {receiver}")
    } else {
        format!("State of {receiver}, unchanged")
    };
    let handler = handler.map(|code| {
        view! { <p data-role="message-handler">"Handler: "{code_view(code, editor)}</p> }
    });
    let halt = halt.map(|code| {
        view! { <p class="fault">{format!("{receiver} halts: ")}{code_view(code, editor)}</p> }
    });
    let state = (!changes.is_empty()).then(|| {
        view! {
            <h4>{heading}</h4>
            <dl class="program-state">{changes.into_iter().map(field_view).collect_view()}</dl>
        }
    });
    view! {
        <p data-role="message-fate">
            {format!("{receiver} receives it at ")}
            <button type="button" class="link" title="Go to this moment" on:click=seek>
                {unit::event_timestamp(at.0)}
            </button>
            "."
        </p>
        {handler}
        {halt}
        {state}
    }
    .into_any()
}

fn code_view(code: CodeReference, editor: Option<RequestedCodeLocation>) -> AnyView {
    let CodeReference { text, block, position } = code;
    let link = position.zip(block).zip(editor).map(|((position, block), editor)| {
        let Position { line, column } = position;
        let follow = move |_| editor.0.set(Some(CodeLocation { block, line, column }));
        view! {
            ". "
            <button type="button" class="link" data-role="show-line" on:click=follow>
                {format!("Show line {line}")}
            </button>
        }
    });
    view! { <bdi>{text}</bdi>{link} }.into_any()
}

/// A changed field has two values, which words tell apart as well as colors.
fn field_view(field: FieldChange) -> AnyView {
    let is_changed = field.is_changed();
    let FieldChange { label, before, after } = field;
    let value_view = |class: &'static str, value: Option<String>| {
        let moment = is_changed.then(|| view! { <small>{class}</small> });
        value.map(|value| view! { <dd class=class>{moment}<bdi>{value}</bdi></dd> })
    };
    view! {
        <div class:changed=is_changed>
            <dt><bdi>{label}</bdi></dt>
            {value_view("before", before)}
            {value_view("after", after.filter(|_| is_changed))}
        </div>
    }
    .into_any()
}
