//! The client history view: operations, and their linearization or a counterexample, for the
//! current run or an imported history.
//!
//! A history is *linearizable* if its operations can be put in one order, a *linearization*, that
//! explains every result and respects real time. For example, if `put x 1` returns and
//! a later `get x` still finds the old value, no such order exists. A *counterexample* is a minimal
//! set of operations that shows this.
//!
//! The session checks the run's history, and `import` has a web worker check an imported one. Both
//! yield a `HistoryReport`, whose operations `diagram` draws. A long run is checked in windows, and
//! its report follows the latest one until there is a violation.
//!
//! In a `HistoryReport`, `key` names the displayed key, or several if atomic batches connect them,
//! and `key_operations` counts their operations. `keys` and `operations` count the whole history.

mod diagram;
mod import;

use leptos::html;
use leptos::prelude::*;
use serde::Serialize;
use web_sys::{DragEvent, Event, FileList, HtmlInputElement};

use diagram::history_diagram;
use import::Import;
use shardlab_layout::history::{HistoryReport, OperationBar};
use shardlab_layout::unit;
use shardlab_layout::wording::readable;
use shardlab_ui::player::session::{Linearizability, MAX_HISTORY_BARS, Session};
use shardlab_ui::player::{Player, SelectedItem};
use shardlab_ui::widgets::button::Button;
use shardlab_worker::history::{ErrorLocation, ImportError, Selection, to_history_report};

/// Context that makes the next history view start with its import form open. That view resets it.
#[derive(Clone, Copy)]
pub struct OpenHistoryImport(pub RwSignal<bool>);

impl OpenHistoryImport {
    /// Returns whether the form was requested, and clears the request.
    fn take(self) -> bool {
        std::mem::take(&mut *self.0.write())
    }
}

/// Which history the view shows, and which part of it.
#[derive(Clone, Copy)]
struct HistoryState {
    player: Player,
    import: Import,
    /// The index of the simulated cluster whose history is shown, unless one is imported.
    cluster: RwSignal<usize>,
    /// `None` selects the key with a violation, or else the busiest.
    key: RwSignal<Option<String>>,
    counterexample_only: RwSignal<bool>,
    /// The operation whose details are shown.
    focused: RwSignal<Option<OperationBar>>,
    /// The panel was opened to import a history, so the simulation's history is hidden.
    is_awaiting_import: RwSignal<bool>,
}

impl HistoryState {
    fn is_imported(self) -> bool {
        // An import is open while a file or pasted text is loaded, whatever the state of the form.
        self.import.is_open()
    }

    /// The report to show, or `None` if there is none yet.
    fn report(self) -> Option<HistoryReport> {
        if self.is_imported() {
            return self.import.report.get();
        }
        if self.is_awaiting_import.get() {
            return None;
        }
        self.player.run_revision.track();
        let key = self.key.get();
        let counterexample_only = self.counterexample_only.get();
        let cluster = self.cluster.get();
        self.player
            .read(|session| session.history(cluster, key.as_deref(), counterexample_only))
            .map(to_history_report)
    }

    /// Falls back to the first of `clusters` if the selected cluster is not among them.
    fn keep_cluster_valid(self, clusters: &[ClusterChoice]) {
        let current = self.cluster.get_untracked();
        let selected = clusters.iter().find(|cluster| cluster.index == current);
        self.cluster.set(selected.or(clusters.first()).map_or(0, |cluster| cluster.index));
    }

    /// Imports the first of the dropped or chosen files, if there is one.
    fn import_file(self, files: Option<FileList>) {
        if let Some(file) = files.and_then(|files| files.get(0)) {
            self.reset_selection();
            self.import.open_file(file);
        }
    }

    fn select(self, key: Option<String>, counterexample_only: bool) {
        self.focused.set(None);
        self.key.set(key.clone());
        self.counterexample_only.set(counterexample_only);
        self.import.select(Selection { key, counterexample_only });
    }

    /// Shows the default key, reduced to its counterexample if it has one.
    fn reset_selection(self) {
        let counterexample_only = true;
        self.select(None, counterexample_only);
    }

    fn close_import(self) {
        self.import.close();
        self.is_awaiting_import.set(false);
        self.reset_selection();
    }
}

/// A simulated cluster that has a history.
#[derive(Clone, PartialEq, Serialize)]
struct ClusterChoice {
    /// The cluster's position in the scenario.
    index: usize,
    name: String,
}

fn cluster_choices(session: &Session) -> Vec<ClusterChoice> {
    let choice = |index: usize| {
        let name = session.scenario().clusters.get(index).map(|cluster| cluster.name.clone());
        ClusterChoice { index, name: name.unwrap_or_default() }
    };
    session.clusters_with_history().into_iter().map(choice).collect()
}

fn first_violated_cluster(session: &Session) -> Option<usize> {
    let mut results = session.consistency().into_iter().map(|cluster| cluster.linearizability);
    results.position(|result| matches!(result, Linearizability::Violated { .. }))
}

#[component]
pub fn HistoryView(player: Player) -> impl IntoView {
    // The check runs incrementally in the player's frame loop, so wake that loop.
    player.mutate_untracked(Session::request_history_check);
    player.request_frames();
    let open_import = use_context::<OpenHistoryImport>().is_some_and(OpenHistoryImport::take);
    let state = HistoryState {
        player,
        import: Import::default(),
        cluster: RwSignal::new(0),
        key: RwSignal::new(None),
        counterexample_only: RwSignal::new(true),
        focused: RwSignal::new(None),
        is_awaiting_import: RwSignal::new(open_import),
    };
    let clusters = player.watch_whole_run(cluster_choices);
    Effect::new(move || clusters.with(|clusters| state.keep_cluster_valid(clusters)));
    // A violation's mark leads here, so its cluster is selected as soon as the check has found it.
    let violated = player.watch_whole_run(first_violated_cluster);
    Effect::new(move || {
        if let Some(cluster) = violated.get() {
            state.cluster.set(cluster);
        }
    });
    let report = Memo::new(move |_| state.report());
    let on_drop = move |event: DragEvent| {
        event.prevent_default();
        state.import_file(event.data_transfer().and_then(|data| data.files()));
    };
    let header = move || report.read().as_ref().map(|history| verdict_header(state, history));
    let details = move || {
        let report = report.read();
        let history = report.as_ref()?;
        // An edit of the scenario may have removed the operation since it was focused.
        let bar = state.focused.get().filter(|bar| history.bars.contains(bar))?;
        let is_multi_key = history.displayed_key_count > 1;
        Some(operation_details(state, &bar, is_multi_key))
    };
    view! {
        <div class="history" data-role="history" tabindex="-1"
            on:dragover=move |event: DragEvent| event.prevent_default() on:drop=on_drop>
            <Show when=move || state.is_imported()><ImportStatus state /></Show>
            {move || state.import.error().map(import_error)}
            {header}
            <ClusterSwitch state clusters />
            <Show when=move || report.with(Option::is_some)>
                {untrack(|| history_diagram(state, report))}
            </Show>
            <NoHistoryNote state report />
            <div class="history-detail" aria-live="polite" data-role="history-detail">
                {details}
            </div>
            <ImportForm state=state />
        </div>
    }
}

/// The buttons that choose among the simulated clusters, if several have a history.
#[component]
fn ClusterSwitch(state: HistoryState, clusters: Memo<Vec<ClusterChoice>>) -> impl IntoView {
    let button = move |ClusterChoice { index, name }: ClusterChoice| {
        let is_pressed = move || (state.cluster.get() == index).to_string();
        let choose = move |_| {
            state.cluster.set(index);
            state.reset_selection();
        };
        view! { <button type="button" aria-pressed=is_pressed on:click=choose>{name}</button> }
    };
    let has_choice = move || clusters.with(|all| all.len() > 1) && !state.is_imported();
    view! {
        <Show when=has_choice>
            <div class="switch history-clusters" role="group" aria-label="Cluster">
                {move || clusters.get().into_iter().map(button).collect_view()}
            </div>
        </Show>
    }
}

/// Explains why the run has no history to show.
#[component]
fn NoHistoryNote(state: HistoryState, report: Memo<Option<HistoryReport>>) -> impl IntoView {
    let is_checked = state.player.watch_whole_run(Session::is_history_check_complete);
    let is_endless = state.player.watch_whole_run(Session::is_endless);
    let is_missing = move || {
        report.with(Option::is_none) && !state.is_imported() && !state.is_awaiting_import.get()
    };
    let has_program = state.player.watch_text(move |session| {
        state.player.labs.used_by(session).any(|lab_ui| lab_ui.program_panel.is_some())
    });
    let reason = move || {
        if is_checked.get() && has_program.get() {
            "No client has recorded a read or a write. A client's program does so by passing its \
             accesses to test.begin."
        } else if is_checked.get() {
            "This run has no client operations. Add a statement such as “traffic” or \
             “c1: put \"x\" 1”, or import a history."
        } else if is_endless.get() {
            "No client operation has been checked yet. Operations appear here within a second of \
             simulated time."
        } else {
            "The history is checked once the simulation has finished."
        }
    };
    view! {
        <Show when=is_missing>
            <p class="muted history-empty" data-role="history-empty">{reason}</p>
        </Show>
    }
}

/// The name of the imported history, and the progress or the duration of its check.
#[component]
fn ImportStatus(state: HistoryState) -> impl IntoView {
    let import = state.import;
    let close = move |()| state.close_import();
    let elapsed = move || {
        let elapsed_micros = import.elapsed_ms.get()? * 1000.0;
        Some(format!("parsed and checked in {}", unit::time(elapsed_micros)))
    };
    view! {
        <div class="history-file" data-role="history-file">
            <strong>{move || import.name.get().unwrap_or_default()}</strong>
            <Show when=move || import.is_checking()>
                <progress aria-label="Operations checked"
                    max=move || import.progress.get().total.max(1).to_string()
                    prop:value=move || import.progress.get().done.to_string()></progress>
                <Button label="Cancel" class="small" data_role="history-cancel" on_press=close />
            </Show>
            <span class="muted" data-role="history-elapsed">{elapsed}</span>
            <Show when=move || !import.is_checking()>
                <Button label="Back to the run" class="small" data_role="history-back"
                    on_press=close />
            </Show>
        </div>
    }
}

fn import_error(ImportError { location, message }: ImportError) -> impl IntoView {
    let text = match &location {
        Some(ErrorLocation { line, .. }) => format!("Line {line}: {message}."),
        None => format!("Cannot check this history: {message}."),
    };
    let quoted_line = location.filter(|location| !location.excerpt.is_empty());
    view! {
        <div class="history-error" role="alert" data-role="history-error">
            <p class="state fault">{text}</p>
            {quoted_line.map(|ErrorLocation { line, excerpt }| view! {
                <pre><b>{line.to_string()}</b><mark>{excerpt}</mark></pre>
            })}
        </div>
    }
}

/// Whether the bars are the counterexample. A request for it has no effect on any key but the
/// violated one, which is listed first.
fn shows_counterexample(history: &HistoryReport) -> bool {
    history.counterexample_len > 0
        && history.busiest_keys.first().is_some_and(|violated| violated.label == history.key)
        && history.bars.len() == history.counterexample_len as usize
}

/// The verdict, the key selector and the counterexample toggle.
fn verdict_header(state: HistoryState, history: &HistoryReport) -> impl IntoView + use<> {
    let (class, symbol) = match history.holds {
        Some(true) => ("state good", "✓"),
        Some(false) => ("state fault", "✗"),
        None => ("state waiting", "?"),
    };
    let bar_count = history.bars.len() as u32;
    let is_counterexample = state.counterexample_only.get() && shows_counterexample(history);
    let key = &history.key;
    let key_operations = unit::with_commas(history.key_operations.into());
    let count_label = if is_counterexample {
        format!("Counterexample: {bar_count} of {key_operations} operations on {key}")
    } else if bar_count < history.key_operations {
        format!(
            "Showing {bar_count} of {key_operations} operations on {key} \
             (limit: {MAX_HISTORY_BARS})"
        )
    } else if bar_count == 1 {
        format!("The only operation on {key}")
    } else {
        format!("All {bar_count} operations on {key}")
    };
    let multi_key_note = if history.displayed_key_count > 1 {
        "These keys are checked together because batches span them. "
    } else {
        ""
    };
    let legend = "Circles give the order of effect; dashed lines mark faults.";
    let summary = format!("{count_label}. {multi_key_note}{}. {legend}", totals_label(history));
    let toggle = (history.counterexample_len > 0).then(|| {
        let label = if is_counterexample { "Show all" } else { "Show counterexample" };
        // The counterexample belongs to the default key, whichever key is displayed.
        let press = move |()| state.select(None, !is_counterexample);
        view! { <Button label=label class="small" data_role="history-all" on_press=press /> }
    });
    view! {
        <div class="history-head">
            <p>
                <span class=class data-role="history-verdict">
                    {format!("{symbol} {}", history.verdict)}
                </span>
                " "
                <span data-role="history-reason">{readable(&history.reason)}</span>
            </p>
            <p class="muted" data-role="history-summary">{summary}</p>
            <div class="button-row">
                {(history.busiest_keys.len() > 1).then(|| key_menu(state, history))}
                {toggle}
            </div>
        </div>
    }
}

/// The menu of the keys with the most operations.
fn key_menu(state: HistoryState, history: &HistoryReport) -> impl IntoView + use<> {
    let choose = move |event: Event| {
        state.select(Some(event_target_value(&event)), state.counterexample_only.get_untracked());
    };
    let options = history.busiest_keys.iter().map(|key| {
        let is_selected = key.label == history.key;
        let label = format!("{} ({})", key.label, key.operation_count);
        view! { <option value=key.label.clone() prop:selected=is_selected>{label}</option> }
    });
    let options = options.collect_view();
    view! {
        <label class="history-key">
            "Key "
            <select class="field" data-role="history-key" on:change=choose>{options}</select>
        </label>
    }
}

fn totals_label(history: &HistoryReport) -> String {
    match history.keys {
        keys if keys <= history.displayed_key_count.max(1) => "No other keys".to_owned(),
        keys => format!(
            "{} operations on {} keys in total",
            unit::with_commas(history.operations.into()),
            unit::with_commas(keys.into())
        ),
    }
}

/// An operation's invocation, response and resulting state.
fn operation_details(
    state: HistoryState,
    bar: &OperationBar,
    is_multi_key: bool,
) -> impl IntoView + use<> {
    let is_imported = state.is_imported();
    // `call_id` and `return_id` are line numbers if imported, and trace sequence numbers otherwise.
    // `from` is the call time, and `state` the model's state after the operation.
    let format_time_or_line = |time: u64, line: u32| {
        if is_imported { format!("line {line}") } else { unit::time(time as f64) }
    };
    let position = match bar.linearization_position {
        Some(number) if is_multi_key => {
            format!("position {number}; resulting state: {}", bar.state)
        }
        Some(number) => format!("position {number}; resulting value: {}", bar.state),
        None if bar.is_unlinearizable => "cannot be linearized".to_owned(),
        None => "not part of the linearization".to_owned(),
    };
    let returned = match bar.returned_at {
        Some(time) => format_time_or_line(time, bar.return_id),
        None => "never (may still take effect)".to_owned(),
    };
    let return_seq = bar.return_id;
    let inspect_return = move |()| {
        state.player.toggle_selection(SelectedItem::Event(return_seq), /* extend */ false);
    };
    view! {
        <h2>{format!("{}: {}", bar.client, bar.label)}</h2>
        <dl class="rows">
            <div><dt>"Called"</dt><dd>{format_time_or_line(bar.from, bar.call_id)}</dd></div>
            <div><dt>"Returned"</dt><dd>{returned}</dd></div>
            <div><dt>"Response"</dt><dd>{bar.response.clone()}</dd></div>
            <div><dt>"Linearization"</dt><dd>{position}</dd></div>
        </dl>
        {(!is_imported).then(|| view! {
            <Button label="Why?" class="small" data_role="history-causes" on_press=inspect_return />
        })}
    }
}

#[component]
fn ImportForm(state: HistoryState) -> impl IntoView {
    let pasted = NodeRef::<html::Textarea>::new();
    let check = move |()| {
        let Some(field) = pasted.get_untracked() else { return };
        state.reset_selection();
        state.import.open_text(&field.value());
    };
    let on_file = move |event: Event| {
        let input = event_target::<HtmlInputElement>(&event);
        state.import_file(input.files());
        // Otherwise, choosing the same file again would fire no `change` event.
        input.set_value("");
    };
    view! {
        <details class="history-import" data-role="history-import"
            open=state.is_awaiting_import.get_untracked()>
            <summary on:click=move |_| state.is_awaiting_import.set(false)>
                "Check your own history"
            </summary>
            <p class="muted">"Accepts Jepsen logs, Porcupine or Knossos EDN, and Jepsen or Elle \
             JSON. Transactions are checked for isolation anomalies. Nothing is uploaded."</p>
            <div class="button-row">
                <label class="button small">
                    "Choose a file"
                    <input class="visually-hidden" type="file" data-role="history-input"
                        on:change=on_file />
                </label>
            </div>
            <label class="lookup-field">"Or paste it"
                <textarea class="field pasted" rows="4" spellcheck="false"
                    data-role="history-pasted" node_ref=pasted
                    disabled=move || state.import.is_checking()></textarea>
            </label>
            <Button label="Check" class="small" data_role="history-check" on_press=check />
        </details>
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_layout::history::SelectableKey;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn only_the_violated_key_shows_the_counterexample() {
        let listed = |key: &str| SelectableKey { label: key.to_owned(), operation_count: 2 };
        let report = |key: &str| HistoryReport {
            busiest_keys: vec![listed("x"), listed("y")],
            key: key.to_owned(),
            counterexample_len: 2,
            bars: vec![OperationBar::default(); 2],
            ..HistoryReport::default()
        };
        assert!(shows_counterexample(&report("x")));
        assert!(!shows_counterexample(&report("y")));
    }
}
