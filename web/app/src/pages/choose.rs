//! The shard key advisor: samples a CSV table in the browser and evaluates each candidate key.

use leptos::either::Either;
use leptos::html;
use leptos::prelude::*;
use leptos::task::spawn_local;
use std::cell::RefCell;
use std::time::Duration;
use wasm_bindgen_futures::JsFuture;
use web_sys::{DragEvent, Event, File, HtmlInputElement};

use crate::panels::files::{TABLE, piece};
use shardlab_layout::unit;
use shardlab_ui::player::fact::choice::{self, Advice, Candidate, Sample, Wish};
use shardlab_ui::player::fact::placing;
use shardlab_ui::player::link_of;
use shardlab_ui::views::chart::Tables;
use shardlab_ui::views::sort::Sort;
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::icon::Wordmark;
use shardlab_ui::widgets::theme::ThemeSwitch;

/// Files are read in chunks to keep the page responsive.
const PIECE: f64 = 1_048_576.0;
/// Larger files are sampled with this many evenly spaced chunks.
const PIECES_MAX: f64 = 64.0;
const REST_MS: u64 = 400;

thread_local! {
    /// The last workload input, restored when the user returns from the lab.
    static ASKED: RefCell<Option<Asked>> = const { RefCell::new(None) };
}

#[derive(Clone, Default)]
struct Asked {
    queries: String,
    /// The queries were guessed from the column names.
    guessed: bool,
    /// Assumptions behind synthetic rows.
    assumed: String,
}

#[derive(Clone)]
struct Found {
    candidates: Vec<Candidate>,
    advice: Advice,
    wish: Wish,
}

#[derive(Clone, Copy)]
struct Choice {
    sample: StoredValue<Option<Sample>, LocalStorage>,
    /// The table's name and the fraction of it that was read.
    table: RwSignal<(String, f64)>,
    nodes: RwSignal<u32>,
    then: RwSignal<u32>,
    replicas: RwSignal<u32>,
    /// Also evaluate column pairs that no query filters on.
    every_pair: RwSignal<bool>,
    queries: RwSignal<String>,
    /// The queries were guessed from the column names.
    guessed: RwSignal<bool>,
    /// Assumptions behind synthetic rows.
    assumed: RwSignal<String>,
    busy: RwSignal<String>,
    mistake: RwSignal<String>,
    /// The latest analysis, if any, or why the table could not be read.
    found: RwSignal<Result<Option<Found>, String>>,
    /// Incremented for each task; tasks of an older generation stop.
    wanted: StoredValue<u32>,
}

impl Choice {
    fn new() -> Self {
        Self {
            sample: StoredValue::new_local(None),
            table: RwSignal::new((String::new(), 1.0)),
            nodes: RwSignal::new(8),
            then: RwSignal::new(9),
            replicas: RwSignal::new(3),
            every_pair: RwSignal::new(false),
            queries: RwSignal::new(String::new()),
            guessed: RwSignal::new(false),
            assumed: RwSignal::new(String::new()),
            busy: RwSignal::new(String::new()),
            mistake: RwSignal::new(String::new()),
            found: RwSignal::new(Ok(None)),
            wanted: StoredValue::new(0),
        }
    }

    fn begin(self) -> u32 {
        if self.found.with_untracked(Result::is_err) {
            self.found.set(Ok(None));
        }
        self.mistake.set(String::new());
        self.wanted.update_value(|number| *number += 1);
        self.wanted.get_value()
    }

    fn is_wanted(self, number: u32) -> bool {
        self.wanted.try_get_value() == Some(number)
    }

    fn refuse(self, words: String) {
        self.busy.set(String::new());
        self.found.set(Err(words));
    }

    /// Reports invalid queries, keeping the analysis of the last valid ones.
    fn doubt(self, words: String) {
        self.busy.set(String::new());
        self.mistake.set(words);
    }

    fn example(self) {
        let asked = Asked { queries: choice::example::QUERIES.to_owned(), ..Asked::default() };
        self.made("shop-orders.csv", choice::example::table().as_bytes(), Some(asked));
    }

    /// Generates synthetic rows from a header line or `CREATE TABLE`.
    fn invent(self, words: &str) {
        match choice::invented::table(words) {
            Ok(made) => {
                let asked = Asked { assumed: made.told, guessed: true, ..Asked::default() };
                self.made("invented.csv", &made.csv, Some(asked));
            }
            Err(words) => {
                self.begin();
                self.refuse(words);
            }
        }
    }

    /// Wraps generated CSV in a `File`, so that the lab can load it like an upload.
    fn made(self, name: &str, csv: &[u8], asked: Option<Asked>) {
        let parts = js_sys::Array::of1(&js_sys::Uint8Array::from(csv));
        if let Ok(file) = File::new_with_u8_array_sequence(&parts, name) {
            self.read(file, asked);
        }
    }

    /// Samples a table and analyzes it. Without `input`, the queries are guessed.
    fn read(self, file: File, asked: Option<Asked>) {
        TABLE.set(Some(file.clone()));
        let number = self.begin();
        self.found.set(Ok(None));
        spawn_local(async move {
            let name = file.name();
            let pieces = (file.size() / PIECE).ceil().max(1.0);
            let step = (pieces / PIECES_MAX).max(1.0);
            let (mut sample, mut at) = (None::<Sample>, 0.0);
            while at < pieces {
                let from = at.floor() * PIECE;
                let next = piece(&file, from, from + PIECE).await;
                if !self.is_wanted(number) {
                    return;
                }
                let Some(mut next) = next else {
                    return self.refuse(format!("{name} cannot be read by this browser."));
                };
                if next.iter().take(4_096).filter(|byte| **byte == 0).count() > 8 {
                    return self.refuse(format!(
                        "{name} is no text: save it as CSV or plain text, in UTF-8."
                    ));
                }
                at += step;
                if step > 1.0 {
                    // Non-adjacent chunks are trimmed to whole rows.
                    let end = next.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
                    next.truncate(end);
                    let start = next.iter().position(|byte| *byte == b'\n').map_or(0, |at| at + 1);
                    next.drain(..if from > 0.0 { start } else { 0 });
                }
                let sample = sample.get_or_insert_with(|| Sample::new(&next));
                sample.read(&next, at >= pieces);
                if sample.underway() as f64 > PIECE {
                    return self.refuse(format!(
                        "{name} has a cell without an end: a quotation mark may be missing."
                    ));
                }
                self.busy.set(format!(
                    "Reading {name}: {} rows, {}",
                    unit::grouped(sample.seen),
                    unit::percent((at / pieces).min(1.0))
                ));
            }
            let Some(sample) = sample.filter(|sample| sample.kept() > 0) else {
                return self.refuse(format!("{name} has no rows under its first line."));
            };
            let Asked { queries, guessed, assumed } =
                asked.unwrap_or_else(|| Asked { guessed: true, ..Asked::default() });
            self.queries.set(match queries.is_empty() {
                true => choice::usual(&sample.names),
                false => queries,
            });
            self.guessed.set(guessed);
            self.assumed.set(assumed);
            self.sample.set_value(Some(sample));
            self.table.set((name, 1.0 / step));
            self.measure();
        });
    }

    /// Evaluates the candidate keys, yielding to the browser between them.
    fn measure(self) {
        let number = self.begin();
        let (nodes, then) = (self.nodes.get_untracked(), self.then.get_untracked());
        let asked = self.queries.get_untracked();
        if asked.trim().is_empty() {
            return self.doubt("Say how the table is asked: that decides between keys.".to_owned());
        }
        let Some(queries) = self.sample.with_value(|sample| {
            sample.as_ref().map(|sample| choice::queries(&asked, &sample.names))
        }) else {
            return;
        };
        let wish = match queries {
            Ok(queries) => Wish { nodes, then, queries, guessed: self.guessed.get_untracked() },
            Err(words) => return self.doubt(words),
        };
        let assumed = self.assumed.get_untracked();
        ASKED.set(Some(Asked { queries: asked, guessed: wish.guessed, assumed }));
        let count = self.sample.with_value(|it| it.as_ref().map_or(0, |sample| sample.names.len()));
        let all = choice::candidates(count, &wish.queries, self.every_pair.get_untracked());
        spawn_local(async move {
            let mut candidates = Vec::new();
            for (at, columns) in all.iter().enumerate() {
                self.busy.set(format!("Measuring key {} of {}", at + 1, all.len()));
                breath().await;
                if !self.is_wanted(number) {
                    return;
                }
                candidates.extend(self.sample.with_value(|sample| {
                    sample.as_ref().and_then(|sample| choice::measure(sample, columns, &wish))
                }));
            }
            let advice = self.sample.with_value(|sample| {
                sample.as_ref().and_then(|it| choice::advise(&candidates, &it.names, &wish))
            });
            self.busy.set(String::new());
            self.found.set(Ok(advice.map(|advice| Found { candidates, advice, wish })));
        });
    }

    fn names(self) -> Vec<String> {
        self.sample.with_value(|it| it.as_ref().map(|it| it.names.clone())).unwrap_or_default()
    }
}

async fn breath() {
    let promise = js_sys::Promise::new(&mut |done, _| {
        set_timeout(
            move || {
                let _ = done.call0(&wasm_bindgen::JsValue::NULL);
            },
            Duration::ZERO,
        );
    });
    let _ = JsFuture::from(promise).await;
}

#[component]
pub fn Choose() -> impl IntoView {
    let choice = Choice::new();
    // Restore the table when the user returns from the lab.
    if let Some(table) = TABLE.with_borrow(Clone::clone) {
        choice.read(table, ASKED.with_borrow(Clone::clone));
    }
    let rest = StoredValue::new(0_u32);
    let later = move || {
        rest.update_value(|number| *number += 1);
        let mine = rest.get_value();
        set_timeout(
            move || {
                if rest.try_get_value() == Some(mine) {
                    choice.measure();
                }
            },
            Duration::from_millis(REST_MS),
        );
    };
    let number = move |label: &'static str, role: &'static str, of: RwSignal<u32>, most: u32| {
        let take = move |event: Event| {
            let given = event_target_value(&event).parse().ok();
            if let Some(number) = given.filter(|it| (1..=choice::NODES_MAX).contains(it)) {
                of.set(number);
                later();
            }
        };
        view! {
            <div class="choose-number">
                <label>
                    {label}
                    <input class="field" type="number" min="1" max="1000" data-role=role prop:value=move || of.get().to_string() on:input=take />
                </label>
                <input type="range" min="1" max=most aria-label=label prop:value=move || of.get().to_string() on:input=take />
            </div>
        }
    };
    let columns = NodeRef::<html::Textarea>::new();
    let invent = move |()| {
        if let Some(field) = columns.get_untracked() {
            choice.invent(&field.value());
        }
    };
    let answer = move || {
        choice
            .found
            .get()
            .map(|found| found.map(|found| view! { <Answer choice=choice found=found /> }))
    };
    let alert = |errors: ArcRwSignal<Errors>| {
        let message =
            move || errors.read().iter().map(|(_, error)| error.to_string()).collect::<String>();
        view! { <p class="state fault" role="alert">{message}</p> }
    };
    view! {
        <div class="gallery-page">
            <header class="header wide">
                <a class="wordmark" href="#" title="To the gallery" aria-label="Shardlab, to the gallery"><Wordmark /></a>
                <div class="header-tools"><ThemeSwitch /></div>
            </header>
            <main class="choose"
                on:dragover=move |event: DragEvent| event.prevent_default()
                on:drop=move |event: DragEvent| {
                    event.prevent_default();
                    let files = event.data_transfer().and_then(|data| data.files());
                    if let Some(file) = files.and_then(|files| files.get(0)) {
                        choice.read(file, None);
                    }
                }
            >
                <h1>"Which column should be the shard key?"</h1>
                <p class="quiet">"Give a table as CSV, with the names of its columns in the first line. It is read in this page and sent nowhere."</p>
                <div class="button-row">
                    <label class="button main">
                        "Choose a table"
                        <input class="hidden-words" type="file" accept=".csv,.tsv,.txt,text/*" data-role="choose-file"
                            on:change=move |event: Event| {
                                let input = event_target::<HtmlInputElement>(&event);
                                if let Some(file) = input.files().and_then(|files| files.get(0)) {
                                    choice.read(file, None);
                                }
                                input.set_value("");
                            } />
                    </label>
                    <Button label="Try it on an example" role_name="choose-example" on_press=move |()| choice.example() />
                </div>
                <details class="choose-columns">
                    <summary>"No table at hand? Write its columns"</summary>
                    <label>
                        "A header line or a CREATE TABLE; the rows are invented"
                        <textarea class="field pasted" rows="4" spellcheck="false" data-role="choose-columns" node_ref=columns
                            placeholder="id, tenant_id, status, created_at"></textarea>
                    </label>
                    <div class="button-row"><Button label="Invent rows" class="small" role_name="choose-invent" on_press=invent /></div>
                </details>
                <Show when=move || choice.table.with(|table| !table.0.is_empty())>
                    <form class="choose-form" on:submit=|event| event.prevent_default()>
                        <label class="choose-queries">
                            "How it is asked: columns that a query gives, with its share"
                            <input class="field" spellcheck="false" autocomplete="off" data-role="choose-queries"
                                aria-invalid=move || choice.mistake.with(|words| !words.is_empty()).to_string()
                                prop:value=move || choice.queries.get()
                                on:input=move |event: Event| {
                                    choice.guessed.set(false);
                                    choice.queries.set(event_target_value(&event));
                                    later();
                                } />
                        </label>
                        {number("Nodes", "choose-nodes", choice.nodes, 64)}
                        {number("And then", "choose-then", choice.then, 64)}
                        {number("Replicas of each", "choose-replicas", choice.replicas, 7)}
                    </form>
                    {move || Some(choice.mistake.get()).filter(|words| !words.is_empty()).map(|words| view! {
                        <p class="state fault" role="alert">{words}" The answer below is for the queries before."</p>
                    })}
                    <p hidden=move || !choice.guessed.get()>"These queries are guessed from the names of the columns. Write yours, such as “user_id 70%, created range 30%”."</p>
                    <p hidden=move || choice.assumed.with(String::is_empty)>"The rows are invented. "{move || choice.assumed.get()}" One large value would change the answer."</p>
                </Show>
                <p role="status" class="quiet" data-role="choose-busy">{move || choice.busy.get()}</p>
                <ErrorBoundary fallback=alert>{answer}</ErrorBoundary>
                <div class="button-row" hidden=move || choice.found.with(|found| !matches!(found, Ok(Some(_))))>
                    <Button label="Also the pairs that no query gives" class="small" role_name="choose-pairs" pressed=choice.every_pair
                        on_press=move |()| {
                            choice.every_pair.update(|it| *it = !*it);
                            choice.measure();
                        } />
                </div>
            </main>
        </div>
    }
}

/// The recommended key and the table of all candidates.
#[component]
fn Answer(choice: Choice, found: Found) -> impl IntoView {
    let Found { candidates, advice, wish } = found;
    let names = choice.names();
    let (table, read) = choice.table.get_untracked();
    let (seen, kept) =
        choice.sample.with_value(|it| it.as_ref().map_or((0, 0), |it| (it.seen, it.kept() as u64)));
    let measured = if seen == kept && read >= 1.0 {
        format!("All {} rows of {table}.", unit::grouped(seen))
    } else {
        let all = unit::count(seen as f64 / read);
        let kept = unit::grouped(kept);
        let error = match read < 1.0 {
            true => format!(
                ", in {PIECES_MAX} blocks spread over the file. A share is within 0.3 % of the whole table's if its rows are in no order; of a column by which it is sorted, within {}",
                unit::percent(2.0 / PIECES_MAX)
            ),
            false => ": a share is within 0.3 % of the whole table's".to_owned(),
        };
        format!(
            "{kept} rows of {table}, drawn by lot from about {all}{error}. Values are those of the sample; the table has at least as many."
        )
    };
    let list = |words: Vec<String>| {
        view! { <ul>{words.into_iter().map(|words| view! { <li>{words}</li> }).collect_view()}</ul> }
    };
    let load = format!("Max/mean load, {} nodes", wish.nodes);
    let moved = format!("Moved, {} to {} nodes", wish.nodes, wish.then);
    // No node has two replicas of a row.
    let replicas = choice.replicas.get_untracked().min(wish.then);
    // A row that changes its shard goes to every replica of the new one.
    let scale = f64::from(replicas) * seen as f64 / read / kept.max(1) as f64;
    let travels = format!("Data moved, × {replicas}");
    let lines: Vec<Vec<String>> = advice
        .order
        .iter()
        .map(|at| {
            let it = &candidates[*at];
            vec![
                choice::name(it, &names),
                unit::grouped(it.distinct as u64),
                if it.is_unique { "each once".to_owned() } else { it.top.0.clone() },
                if it.is_unique { "one".to_owned() } else { unit::percent(it.top.1) },
                format!("{:.2}", it.balance),
                format!("{:.1}", it.asked),
                unit::percent(it.busiest),
                unit::percent(it.moved),
                unit::bytes(it.moved_bytes as f64 * scale),
                choice::fault(it, &wish).unwrap_or_default(),
            ]
        })
        .collect();
    let ranked: Vec<Candidate> = advice.order.iter().map(|at| candidates[*at].clone()).collect();
    let count = ranked.len();
    let links: Vec<Option<String>> = ranked
        .iter()
        .zip(&lines)
        .map(|(it, line)| {
            (it.key.columns.len() == 1 && !it.key.by_range).then(|| {
                format!("#{}", link_of(&placing(&table, &line[0], (wish.nodes, wish.then))))
            })
        })
        .collect();
    // The sort key of a cell.
    let value = move |column: usize, at: usize| {
        let it = &ranked[at];
        let bytes = it.moved_bytes as f64;
        [
            at as f64,
            it.distinct as f64,
            0.0,
            it.top.1,
            it.balance,
            it.asked,
            it.busiest,
            it.moved,
            bytes,
        ][column]
    };
    let sort = Sort::default();
    let heads = [
        "Key",
        "Values",
        "Most frequent",
        "Its rows",
        &load,
        "Nodes per query",
        "Busiest node answers",
        &moved,
        &travels,
        "Against it",
    ];
    let heads = heads.into_iter().enumerate().map(|(at, head)| match at {
        0 | 2 | 9 => Either::Left(view! { <th scope="col">{head.to_owned()}</th> }),
        _ => Either::Right(sort.head(at, head, head.to_owned().into_any())),
    });
    let row = move |at: usize| {
        let link = links[at].clone();
        let mut cells = lines[at].clone().into_iter();
        let key = cells.next().unwrap_or_default();
        view! {
            <tr class:best=at == 0>
                <th scope="row">{match link {
                    Some(link) => Either::Left(view! { <a href=link title="See where its keys go">{key}</a> }),
                    None => Either::Right(key),
                }}</th>
                {cells.map(|cell| view! { <td>{cell}</td> }).collect_view()}
            </tr>
        }
    };
    let all = view! {
        <div class="compare-scroll" tabindex="0" role="region" aria-label="All keys">
            <table class="metrics compare-table">
                <caption>{measured}</caption>
                <thead><tr>{heads.collect_view()}</tr></thead>
                <tbody>{move || sort.rows(count, &value).into_iter().map(&row).collect_view()}</tbody>
            </table>
        </div>
    };
    view! {
        <section class="chosen" data-role="choose-answer" aria-label="The answer">
            <h2>{advice.head.clone()}</h2>
            {list(advice.reasons.clone())}
            {(!advice.steps.is_empty()).then(|| view! {
                <h3>"What to do"</h3>
                {list(advice.steps.clone())}
            })}
            {(!advice.overturns.is_empty()).then(|| view! {
                <h3>"What would change that"</h3>
                {list(advice.overturns.clone())}
            })}
            <Tables title="All keys">{all}</Tables>
        </section>
    }
}
