//! The client history view: operations, and their linearization or a counterexample, for the
//! current run or an imported history.

mod import;
mod marks;

use leptos::html;
use leptos::prelude::*;
use wasm_bindgen::JsCast;
use web_sys::{DragEvent, Event, HtmlInputElement};

use import::Import;
use marks::bars;
use shardlab_layout::history::{Bar, Story};
use shardlab_layout::unit;
use shardlab_ui::player::fact::{BARS_MAX, Session};
use shardlab_ui::player::{Chosen, Player};
use shardlab_ui::widgets::button::Button;
use shardlab_worker::history::{ImportError, Selection, story};

/// Context that makes the next history view start with its import form open. That view resets it.
#[derive(Clone, Copy)]
pub struct OpenHistoryImport(pub RwSignal<bool>);

#[derive(Clone, Copy)]
struct Look {
    player: Player,
    import: Import,
    cluster: RwSignal<usize>,
    /// `None` selects the key with a violation, or else the busiest.
    key: RwSignal<Option<String>>,
    smallest: RwSignal<bool>,
    bar: RwSignal<Option<Bar>>,
    /// The view was opened to import a history, so the run's own is hidden.
    brings: RwSignal<bool>,
}

impl Look {
    fn of_file(self) -> bool {
        self.import.is_open()
    }

    fn turn(self, key: Option<String>, smallest: bool) {
        self.bar.set(None);
        self.key.set(key.clone());
        self.smallest.set(smallest);
        self.import.select(Selection { key, counterexample_only: smallest });
    }

    fn back(self) {
        self.import.close();
        self.brings.set(false);
        self.turn(None, true);
    }
}

#[component]
pub fn HistoryView(player: Player) -> impl IntoView {
    player.quietly(Session::want_history);
    player.nudge();
    let open_import = use_context::<OpenHistoryImport>()
        .is_some_and(|request| std::mem::take(&mut *request.0.write()));
    let look = Look {
        player,
        import: Import::default(),
        cluster: RwSignal::new(0),
        key: RwSignal::new(None),
        smallest: RwSignal::new(true),
        bar: RwSignal::new(None),
        brings: RwSignal::new(open_import),
    };
    let clusters = player.watch_slowly(|session| {
        let scenario = session.scenario();
        let named = |at: usize| {
            (at, scenario.clusters.get(at).map_or_else(String::new, |it| it.name.clone()))
        };
        session.histories().into_iter().map(named).collect::<Vec<_>>()
    });
    Effect::new(move || {
        // Fall back to the first cluster that has a history.
        let first = clusters.with(|clusters| {
            let here = look.cluster.get_untracked();
            clusters
                .iter()
                .any(|(at, _)| *at == here)
                .then_some(here)
                .or(clusters.first().map(|it| it.0))
        });
        look.cluster.set(first.unwrap_or(0));
    });
    let shown = Memo::new(move |_| {
        if look.of_file() {
            return look.import.story.get();
        }
        if look.brings.get() {
            return None;
        }
        player.slow.track();
        let (key, smallest) = (look.key.get(), look.smallest.get());
        let cluster = look.cluster.get();
        player.read(|session| session.history(cluster, key.as_deref(), smallest)).map(story)
    });
    let ended = player.watch_slowly(Session::is_judged);
    view! {
        <div class="history" data-role="history" tabindex="-1"
            on:dragover=move |event: DragEvent| event.prevent_default()
            on:drop=move |event: DragEvent| {
                event.prevent_default();
                let files = event.data_transfer().and_then(|data| data.files());
                if let Some(file) = files.and_then(|files| files.get(0)) {
                    look.import.open_file(file);
                }
            }
        >
            <Show when=move || look.of_file()>
                <div class="history-file" data-role="history-file">
                    <strong>{move || look.import.name.get()}</strong>
                    <Show when=move || look.import.is_checking()>
                        <progress aria-label="Operations judged" max=move || look.import.progress.get().1.max(1).to_string()
                            prop:value=move || look.import.progress.get().0.to_string()></progress>
                        <Button label="Cancel" class="small" role_name="history-cancel" on_press=move |()| look.back() />
                    </Show>
                    <span class="quiet" data-role="history-took">{move || {
                        let elapsed = unit::time(look.import.elapsed_ms.get()? * 1000.0);
                        Some(format!("read and judged in a worker in {elapsed}"))
                    }}</span>
                    <Show when=move || !look.import.is_checking()>
                        <Button label="Back to the run" class="small" role_name="history-back" on_press=move |()| look.back() />
                    </Show>
                </div>
            </Show>
            {move || look.import.error().map(import_error)}
            {move || shown.with(|shown| shown.as_ref().map(|story| told(look, story)))}
            <Show when=move || clusters.with(|all| all.len() > 1) && !look.of_file()>
                <div class="switch history-clusters" role="group" aria-label="Cluster">
                    {move || clusters.get().into_iter().map(|(at, name)| view! {
                        <button type="button" aria-pressed=move || (look.cluster.get() == at).to_string()
                            on:click=move |_| { look.cluster.set(at); look.turn(None, true); }>{name}</button>
                    }).collect_view()}
                </div>
            </Show>
            <Show when=move || shown.with(Option::is_some)>{untrack(|| bars(look, shown))}</Show>
            <Show when=move || shown.with(Option::is_none) && !look.of_file() && !look.brings.get()>
                <p class="quiet history-empty" data-role="history-empty">{move || if ended.get() {
                    "No client has asked anything in this run. Write a line such as traffic, or c1: put \"x\" 1; or judge a history of your own."
                } else {
                    "The run is judged when it has been worked out to its end."
                }}</p>
            </Show>
            <div class="history-detail" aria-live="polite" data-role="history-detail">
                {move || {
                    let joined = shown.with(|story| story.as_ref().is_some_and(|story| story.joined > 1));
                    look.bar.get().map(|bar| detail(look, &bar, joined))
                }}
            </div>
            <Intake look=look />
        </div>
    }
}

fn import_error(ImportError { line, excerpt, message }: ImportError) -> impl IntoView {
    view! {
        <div class="history-wrong" role="alert" data-role="history-wrong">
            <p class="state fault">{if line > 0 { format!("Line {line}: {message}.") } else { format!("This cannot be judged: {message}.") }}</p>
            {(!excerpt.is_empty()).then(|| view! { <pre><b>{line.to_string()}</b><mark>{excerpt}</mark></pre> })}
        </div>
    }
}

/// The verdict, the key selector and the counterexample toggle.
fn told(look: Look, story: &Story) -> impl IntoView + use<> {
    let (class, sign) = match story.holds {
        Some(true) => ("state good", "✓"),
        Some(false) => ("state fault", "✗"),
        None => ("state waiting", "?"),
    };
    let drawn = story.bars.len() as u32;
    let few = look.smallest.get() && story.smallest > 0 && drawn == story.smallest;
    let many = match () {
        () if few => format!(
            "The {drawn} operations that prove it, of {} on {}",
            unit::grouped(story.of_key.into()),
            story.key
        ),
        () if drawn < story.of_key => format!(
            "{drawn} of the {} operations on {} are drawn; no more than {BARS_MAX} ever are",
            unit::grouped(story.of_key.into()),
            story.key
        ),
        () => format!("All {drawn} operations on {}", story.key),
    };
    let together = if story.joined > 1 { "Batches join these keys. " } else { "" };
    let key = story.key.clone();
    view! {
        <div class="history-head">
            <p><span class=class data-role="history-verdict">{format!("{sign} {}", story.verdict)}</span>
                " "<span data-role="history-reason">{story.reason.clone()}</span></p>
            <p class="quiet" data-role="history-drawn">{format!("{many}. {together}{}.", in_all(story))}</p>
            <div class="button-row">
                {(story.busiest.len() > 1).then(|| view! {
                    <label class="history-key">"Key "<select class="field" data-role="history-key"
                        on:change=move |event: Event| look.turn(Some(event_target_value(&event)), look.smallest.get_untracked())>
                        {story.busiest.iter().map(|(name, count)| view! {
                            <option value=name.clone() prop:selected=*name == key>{format!("{name} ({count})")}</option>
                        }).collect_view()}
                    </select></label>
                })}
                {(story.smallest > 0).then(|| view! {
                    <Button label=if few { "Show all" } else { "Only what proves it" } class="small" role_name="history-all"
                        on_press=move |()| look.turn(look.key.get_untracked(), !few) />
                })}
            </div>
        </div>
    }
}

fn in_all(story: &Story) -> String {
    match story.keys {
        keys if keys <= story.joined.max(1) => "There is no other key".to_owned(),
        keys => format!(
            "{} operations on {} keys in all",
            unit::grouped(story.operations.into()),
            unit::grouped(keys.into())
        ),
    }
}

/// An operation's invocation, response and resulting state.
fn detail(look: Look, bar: &Bar, joined: bool) -> impl IntoView + use<> {
    let file = look.of_file();
    let moment =
        |at: u64, known: u32| if file { format!("line {known}") } else { unit::time(at as f64) };
    let place = match bar.number {
        Some(number) if joined => format!("{number} in the order; then {}", bar.state),
        Some(number) => format!("{number} in the order; the key then holds {}", bar.state),
        None if bar.culprit => "fits no order".to_owned(),
        None => "not needed in the order".to_owned(),
    };
    let seq = bar.returned;
    view! {
        <h2>{format!("{}: {}", bar.client, bar.told)}</h2>
        <dl class="rows">
            <div><dt>"Called"</dt><dd>{moment(bar.from, bar.called)}</dd></div>
            <div><dt>"Returned"</dt><dd>{bar.to.map_or_else(|| "never: it may still happen".to_owned(), |to| moment(to, bar.returned))}</dd></div>
            <div><dt>"What the client believes"</dt><dd>{bar.answer.clone()}</dd></div>
            <div><dt>"Place"</dt><dd>{place}</dd></div>
        </dl>
        {(!file).then(|| view! {
            <Button label="Why?" class="small" role_name="history-why" on_press=move |()| look.player.choose(Chosen::Event(seq), false) />
        })}
    }
}

#[component]
fn Intake(look: Look) -> impl IntoView {
    let pasted = NodeRef::<html::Textarea>::new();
    let judge = move |()| {
        let Some(field) = pasted.get_untracked() else { return };
        look.turn(None, true);
        look.import.open_text(&field.value());
    };
    view! {
        <details class="history-intake" data-role="history-intake" open=look.brings.get_untracked()>
            <summary on:click=move |_| look.brings.set(false)>"Judge a history of your own"</summary>
            <p class="quiet">"A log of Jepsen, EDN of Porcupine or Knossos, JSON of Jepsen or Elle, whose transactions are judged for their isolation. It is read here and nowhere else."</p>
            <div class="button-row">
                <label class="button small">"Choose a file"<input class="hidden-words" type="file" data-role="history-input"
                    on:change=move |event: Event| {
                        let Some(input) = event.target().and_then(|it| it.dyn_into::<HtmlInputElement>().ok()) else { return };
                        if let Some(file) = input.files().and_then(|files| files.get(0)) {
                            look.turn(None, true);
                            look.import.open_file(file);
                        }
                        input.set_value("");
                    } /></label>
            </div>
            <label class="where-field">"Or paste it"
                <textarea class="field pasted" rows="4" spellcheck="false" data-role="history-pasted" node_ref=pasted
                    disabled=move || look.import.is_checking()></textarea>
            </label>
            <Button label="Judge it" class="small" role_name="history-judge" on_press=judge />
        </details>
    }
}
