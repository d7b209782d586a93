//! A form for a client of a replicated store: one operation, written into the text at this moment.

use shardlab_view::prelude::*;
use web_sys::{Event, SubmitEvent};

use crate::player::fact::{EventFact, Session};
use crate::player::{Chosen, Player};
use crate::views::event::EventList;
use shardlab::labs::raft;

/// What a client can do.
const VERBS: [&str; 6] = ["put", "get", "cas", "append", "delete", "scan"];

/// So many lines of what was asked and heard are shown.
const LINES_MAX: usize = 6;

/// The form.
#[component]
pub fn Ask(
    /// The run.
    player: Player,
) -> View {
    let clients = player.watch(clients);
    let picked = RwSignal::new(String::new());
    // A client that is chosen on the stage is the one that asks.
    let client = Signal::memo(move || {
        let clients = clients.get();
        let chosen = player.chosen.with(|chosen| {
            chosen.iter().find_map(|one| match one {
                Chosen::Node(name) if clients.contains(name) => Some(name.clone()),
                _ => None,
            })
        });
        let picked = Some(picked.get()).filter(|name| clients.contains(name));
        chosen.or(picked).or_else(|| clients.first().cloned()).unwrap_or_default()
    });
    let verb = RwSignal::new("put".to_owned());
    let key = RwSignal::new("x".to_owned());
    let value = RwSignal::new("1".to_owned());
    let expected = RwSignal::new("null".to_owned());
    let reading = RwSignal::new(String::new());
    let submit = move |event: SubmitEvent| {
        event.prevent_default();
        // The browser refuses a field that is shown and cannot be spelled; the others are not used.
        let spelled =
            |field: RwSignal<String>| crate::player::fact::spelled(&field.get_untracked());
        let [key, expected, value] =
            [key, expected, value].map(|it| spelled(it).unwrap_or_default());
        let what = match verb.get_untracked().as_str() {
            "cas" => format!("cas {key} {expected} {value}"),
            verb @ ("put" | "append") => format!("{verb} {key} {value}"),
            "scan" => format!("scan {key} 10"),
            verb => format!("{verb} {key}"),
        };
        let by = Some(reading.get_untracked()).filter(|by| !by.is_empty());
        let by = by.filter(|_| verb.with_untracked(|verb| verb == "get"));
        let by = by.map_or_else(String::new, |by| format!(" by {by}"));
        player.act(&format!("{}: {what}{by}", client.get_untracked()));
    };
    let answers = Signal::memo(move || {
        player.beat.track();
        let client = client.get();
        player.read(|session| answers(session, &client))
    });
    let waits = Signal::memo(move || {
        player.beat.track();
        let client = client.get();
        !player.playing.get()
            && player.read(|session| {
                let all = raft::fact::all_clients(session.sites());
                all.iter().any(|one| one.open > 0 && session.name(one.id) == client)
            })
    });
    let is = move |verbs: &[&str]| verb.with(|verb| verbs.contains(&verb.as_str()));
    view! {
        <form class="ask" data-role="ask" on:submit=submit>
            {choice("Client", "ask-client", move || clients.get(), Signal::memo(move || client.get()), picked)}
            {choice("Does", "ask-verb", || VERBS.map(str::to_owned).to_vec(), Signal::from(verb), verb)}
            {field("Key", "ask-key", key)}
            <Show when=move || is(&["cas"])>{field("If it holds", "ask-expected", expected)}</Show>
            <Show when=move || is(&["put", "cas", "append"])>{field("Value", "ask-value", value)}</Show>
            <Show when=move || is(&["get"])>{choice("By", "ask-reading", readings, Signal::from(reading), reading)}</Show>
            <button type="submit" class="button small main" data-role="ask-send">"Send"</button>
        </form>
        <Show when=move || !answers.with(Vec::is_empty)>
            <div class="ask-answers" data-role="ask-answers">
                <h3>{move || format!("What {} asked and heard", client.get())}</h3>
                <EventList player=player events=answers />
            </div>
        </Show>
        <Show when=move || waits.get()>
            <p class="quiet" data-role="ask-waits">"Play on: an answer takes its time."</p>
        </Show>
    }
}

/// What a client asked and heard up to the moment, the newest first.
fn answers(session: &Session, client: &str) -> Vec<EventFact> {
    let all = raft::fact::all_clients(session.sites());
    let id = all.iter().map(|one| one.id).find(|id| session.name(*id) == client);
    id.map_or_else(Vec::new, |id| session.asked(id, LINES_MAX))
}

/// The clients that there are, or the one that the first statement would bring.
fn clients(session: &Session) -> Vec<String> {
    let all = raft::fact::all_clients(session.sites());
    let mut names: Vec<String> = all.iter().map(|one| session.name(one.id)).collect();
    names.truncate(20);
    if names.is_empty() {
        let several = session.scenario().clusters.len() > 1;
        let first = session.of::<raft::Process>().into_iter().next();
        let cluster = first.and_then(|at| session.scenario().clusters.get(at));
        let prefix = cluster.filter(|_| several).map(|spec| format!("{}.", spec.name));
        names.push(format!("{}c1", prefix.unwrap_or_default()));
    }
    names
}

fn readings() -> Vec<String> {
    let words = raft::words::READINGS.iter().map(|(word, _)| match *word {
        "within" => "within 500ms".to_owned(),
        word => word.to_owned(),
    });
    std::iter::once(String::new()).chain(words).collect()
}

fn field(label: &'static str, hook: &'static str, value: RwSignal<String>) -> View {
    view! {
        <label>
            {label}
            <input class="field" type="text" data-role=hook spellcheck="false" autocomplete="off"
                pattern="[^\"]*" title="Anything but a quotation mark"
                prop:value=move || value.get()
                on:input=move |event: Event| value.set(event_target_value(&event))
                on:keydown=|event| event.stop_propagation() />
        </label>
    }
}

fn choice(
    label: &'static str,
    hook: &'static str,
    words: impl Fn() -> Vec<String> + 'static,
    now: Signal<String>,
    into: RwSignal<String>,
) -> View {
    view! {
        <label>
            {label}
            <select class="field" data-role=hook on:change=move |event| into.set(event_target_value(&event)) on:keydown=|event| event.stop_propagation()>
                {move || {
                    words()
                        .into_iter()
                        .map(|word| {
                            let chosen = now.with(|now| *now == word);
                            let shown = if word.is_empty() { "as the store does".to_owned() } else { word.clone() };
                            view! { <option value=word selected=chosen>{shown}</option> }
                        })
                        .collect_view()
                }}
            </select>
        </label>
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab::LABS;

    #[test]
    fn a_store_without_clients_gets_its_first() {
        assert_eq!(clients(&Session::open(LABS, "raft 3 nodes\n")), ["c1"]);
        let two = Session::open(LABS, "raft a: 3 nodes\nraft b: 3 nodes\n");
        assert_eq!(clients(&two), ["a.c1"]);
    }
}
