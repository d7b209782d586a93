//! A form that adds one client operation to the scenario at the current time.
//!
//! Submitting it writes a statement such as `c1: put x 1` into the scenario's text, so the
//! operation can be replayed, shared and undone like any other. Below the form are the client's
//! latest requests and responses.

use leptos::prelude::*;
use web_sys::{Event, SubmitEvent};

use shardlab_lab_raft as raft;
use shardlab_lab_raft::view::view_model;
use shardlab_ui::player::session::{EventView, NodeId, Session, quote_if_needed};
use shardlab_ui::player::{Player, SelectedItem};
use shardlab_ui::views::event::EventList;

const OPERATIONS: [&str; 6] = ["put", "get", "cas", "append", "delete", "scan"];

const MAX_LISTED_EVENTS: usize = 10;
const MAX_LISTED_CLIENTS: usize = 20;
/// The form has no field for the number of keys that a scan returns.
const SCAN_LIMIT: u32 = 10;

/// The contents of the fields that describe the operation.
#[derive(Clone, Copy)]
struct OperationFields {
    /// One of `OPERATIONS`.
    verb: RwSignal<String>,
    key: RwSignal<String>,
    value: RwSignal<String>,
    /// The value that a compare-and-set (`cas`) must find.
    expected: RwSignal<String>,
    /// Empty for the cluster's default.
    read_mode: RwSignal<String>,
}

impl OperationFields {
    fn new() -> Self {
        Self {
            verb: RwSignal::new("put".to_owned()),
            key: RwSignal::new("x".to_owned()),
            value: RwSignal::new("1".to_owned()),
            expected: RwSignal::new("null".to_owned()),
            read_mode: RwSignal::new(String::new()),
        }
    }

    /// The operation as a scenario writes it, such as `put x 1` or `get x by lease`.
    fn operation(self) -> String {
        // Quoting fails only on a double quote, which the inputs' `pattern` rejects. A field that
        // is hidden for this operation escapes that check, but is unused, so a default is harmless.
        let quote =
            |field: RwSignal<String>| quote_if_needed(&field.get_untracked()).unwrap_or_default();
        let [key, expected, value] = [self.key, self.expected, self.value].map(quote);
        let read_mode = self.read_mode.get_untracked();
        match self.verb.get_untracked().as_str() {
            "cas" => format!("cas {key} {expected} {value}"),
            verb @ ("put" | "append") => format!("{verb} {key} {value}"),
            "scan" => format!("scan {key} {SCAN_LIMIT}"),
            "get" if !read_mode.is_empty() => format!("get {key} by {read_mode}"),
            verb => format!("{verb} {key}"),
        }
    }
}

/// The form shows only the fields that the chosen operation takes.
#[component]
pub fn RequestForm(player: Player) -> impl IntoView {
    let clients = player.watch(clients);
    let dropdown_client = RwSignal::new(String::new());
    // A client selected on the stage (the drawing of the cluster) overrides the drop-down.
    let client = Memo::new(move |_| {
        let clients = clients.get();
        let stage_selection = player.selection.with(|stage_selection| {
            stage_selection.iter().find_map(|item| match item {
                SelectedItem::Node(name) if clients.contains(name) => Some(name.clone()),
                _ => None,
            })
        });
        let dropdown_client = Some(dropdown_client.get()).filter(|name| clients.contains(name));
        stage_selection.or(dropdown_client).or_else(|| clients.first().cloned()).unwrap_or_default()
    });
    let fields = OperationFields::new();
    let OperationFields { verb, key, value, expected, read_mode } = fields;
    let submit = move |event: SubmitEvent| {
        event.prevent_default();
        player.inject_statement(&format!("{}: {}", client.get_untracked(), fields.operation()));
    };
    // `watch_text` reruns only when the scenario's text changes. `coarse_revision` changes a few
    // times a second during playback, so tracking it keeps these current without a rerun per frame.
    let client_state = player.watch_text(move |session| {
        player.coarse_revision.track();
        view_model::client(session, &client.read())
    });
    let client_events = player.watch_text(move |session| {
        player.coarse_revision.track();
        client_state.get().map_or_else(Vec::new, |client| request_log(session, client.id))
    });
    let paused_with_pending_request = move || {
        !player.playing.get()
            && client_state.get().is_some_and(|client| client.pending_requests > 0)
    };
    let verb_is_one_of = move |verbs: &[&str]| verb.with(|verb| verbs.contains(&verb.as_str()));
    view! {
        <form class="request-form" data-role="request-form" on:submit=submit>
            <Select label="Client" data_role="request-client" options=clients value=client
                set_value=dropdown_client.write_only() />
            <Select label="Operation" data_role="request-operation"
                options=OPERATIONS.map(str::to_owned).to_vec() value=verb
                set_value=verb.write_only() />
            {field("Key", "request-key", key)}
            <Show when=move || verb_is_one_of(&["cas"])>
                {field("Expected value", "request-expected", expected)}
            </Show>
            <Show when=move || verb_is_one_of(&["put", "cas", "append"])>
                {field("Value", "request-value", value)}
            </Show>
            <Show when=move || verb_is_one_of(&["get"])>
                <Select label="Read mode" data_role="request-read-mode" options=read_modes()
                    value=read_mode set_value=read_mode.write_only() />
            </Show>
            <button type="submit" class="button small main" data-role="request-send">"Send"</button>
        </form>
        <Show when=move || !client_events.with(Vec::is_empty)>
            <div class="request-responses" data-role="request-responses">
                <h3>{move || format!("Requests and responses of {}", client.get())}</h3>
                <EventList player=player events=client_events />
            </div>
        </Show>
        <Show when=paused_with_pending_request>
            <p class="muted" data-role="request-pending">
                "Resume playback to receive the response."
            </p>
        </Show>
    }
}

/// A client's requests, retries and responses, newest first.
fn request_log(session: &Session, client: NodeId) -> Vec<EventView> {
    let mut events = session.client_log(client, MAX_LISTED_EVENTS);
    // Other labs' clients also retry after a refusal, so the shared description names no cause.
    for retry in events.iter_mut().filter(|event| event.kind == "retried") {
        retry.text = "attempt timed out; retrying at the next node".to_owned();
    }
    events
}

/// The existing clients, or the one that the first operation would create.
fn clients(session: &Session) -> Vec<String> {
    let clients = view_model::clients(session);
    let mut names: Vec<String> =
        clients.iter().map(|client| session.node_name(client.id)).collect();
    names.truncate(MAX_LISTED_CLIENTS);
    if names.is_empty() {
        let has_multiple_clusters = session.scenario().clusters.len() > 1;
        let first = session.clusters_of::<raft::Process>().into_iter().next();
        let cluster = first.and_then(|index| session.scenario().clusters.get(index));
        names.push(match cluster {
            Some(spec) if has_multiple_clusters => format!("{}.c1", spec.name),
            _ => "c1".to_owned(),
        });
    }
    names
}

/// The drop-down's options, starting with the empty one for the cluster's default.
fn read_modes() -> Vec<String> {
    let keywords = raft::language::keywords::READ_MODES.iter().map(|doc| match doc.keyword {
        // A bounded-staleness read needs a bound.
        "within" => "within 500ms".to_owned(),
        keyword => keyword.to_owned(),
    });
    std::iter::once(String::new()).chain(keywords).collect()
}

/// A labelled text input. Key presses stop here, so that they do not trigger the page's shortcuts.
fn field(label: &'static str, data_role: &'static str, value: RwSignal<String>) -> impl IntoView {
    view! {
        <label>
            {label}
            <input class="field" type="text" data-role=data_role spellcheck="false"
                autocomplete="off" pattern="[^\"]*" title="Must not contain double quotes"
                prop:value=move || value.get()
                on:input=move |event: Event| value.set(event_target_value(&event))
                on:keydown=|event| event.stop_propagation() />
        </label>
    }
}

/// A labelled drop-down list. The empty option stands for the cluster's default.
#[component]
fn Select(
    label: &'static str,
    data_role: &'static str,
    #[prop(into)] options: Signal<Vec<String>>,
    #[prop(into)] value: Signal<String>,
    set_value: WriteSignal<String>,
) -> impl IntoView {
    let option = move |option: String| {
        let text = if option.is_empty() { "cluster default" } else { &option }.to_owned();
        let option_value = option.clone();
        view! {
            <option value=option prop:selected=move || value.read() == option_value>{text}</option>
        }
    };
    view! {
        <label>
            {label}
            <select class="field" data-role=data_role
                on:change=move |event| set_value.set(event_target_value(&event))
                on:keydown=|event| event.stop_propagation()
            >
                <For each=move || options.get() key=String::clone children=option />
            </select>
        </label>
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::LABS;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn log_shows_the_timeout_and_the_retry() {
        let text =
            "raft 5 nodes\nat 1s c1: put x 1\nat 2s partition leader\nat 2s c1: put y 2\nend 5s\n";
        let mut session = Session::open(LABS, text);
        session.seek(session.end());
        let log = request_log(&session, view_model::clients(&session)[0].id);
        assert_eq!(log[0].text, "wrote y");
        assert!(log[1].text.starts_with("attempt timed out"), "{log:?}");
    }

    #[wasm_bindgen_test]
    fn offers_default_client_when_there_is_none() {
        assert_eq!(clients(&Session::open(LABS, "raft 3 nodes\n")), ["c1"]);
        let two = Session::open(LABS, "raft a: 3 nodes\nraft b: 3 nodes\n");
        assert_eq!(clients(&two), ["a.c1"]);
    }
}
