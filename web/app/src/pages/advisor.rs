//! The shard key advisor: samples a CSV table in the browser and evaluates each candidate key.
//!
//! A candidate can link to the placement lab, the page that simulates sharding the table by that
//! key. `ADVISOR_FILE` keeps the opened file, so that both pages can read it.

use leptos::either::Either;
use leptos::html;
use leptos::prelude::*;
use leptos::task::spawn_local;
use std::cell::RefCell;
use std::time::Duration;
use wasm_bindgen_futures::JsFuture;
use web_sys::{DragEvent, Event, File, HtmlInputElement};

use super::site_header::SiteHeader;
use crate::panels::files::{ADVISOR_FILE, looks_binary, read_chunk};
use shardlab_layout::unit;
use shardlab_ui::player::encode_link;
use shardlab_ui::player::session::placement_scenario;
use shardlab_ui::player::session::shard_key::{
    self, Advice, Candidate, ShardingRequirements, TableSample,
};
use shardlab_ui::views::chart::Tables;
use shardlab_ui::views::sort::TableSort;
use shardlab_ui::widgets::button::Button;

/// Files are read in chunks to keep the page responsive.
const CHUNK_BYTES: f64 = 1_048_576.0;
/// Larger files are sampled with this many evenly spaced chunks.
const MAX_CHUNKS: f64 = 64.0;
const DEBOUNCE_MS: u64 = 400;

thread_local! {
    /// The last workload input, restored when the user returns from the lab.
    static LAST_WORKLOAD: RefCell<Option<WorkloadInput>> = const { RefCell::new(None) };
}

#[derive(Clone, Default)]
struct WorkloadInput {
    queries: String,
    /// The queries were guessed from the column names.
    queries_are_guessed: bool,
    /// For rows generated from column names, a note on what was assumed about their values.
    assumptions: String,
}

#[derive(Clone)]
struct Analysis {
    candidates: Vec<Candidate>,
    advice: Advice,
    workload: ShardingRequirements,
}

#[derive(Clone, Copy)]
struct AdvisorState {
    sample: StoredValue<Option<TableSample>, LocalStorage>,
    table_name_and_fraction_read: RwSignal<(String, f64)>,
    nodes: RwSignal<u32>,
    nodes_after_resize: RwSignal<u32>,
    replicas: RwSignal<u32>,
    /// Also evaluate column pairs that no query filters on.
    include_all_pairs: RwSignal<bool>,
    queries: RwSignal<String>,
    /// The queries were guessed from the column names.
    queries_are_guessed: RwSignal<bool>,
    /// See [`WorkloadInput::assumptions`].
    assumptions: RwSignal<String>,
    status: RwSignal<String>,
    query_error: RwSignal<String>,
    /// The latest analysis, if any, or why the table could not be read.
    analysis: RwSignal<Result<Option<Analysis>, String>>,
    /// Incremented for each task; tasks of an older generation stop.
    generation: StoredValue<u32>,
}

impl AdvisorState {
    fn new() -> Self {
        Self {
            sample: StoredValue::new_local(None),
            table_name_and_fraction_read: RwSignal::new((String::new(), 1.0)),
            nodes: RwSignal::new(8),
            nodes_after_resize: RwSignal::new(9),
            replicas: RwSignal::new(3),
            include_all_pairs: RwSignal::new(false),
            queries: RwSignal::new(String::new()),
            queries_are_guessed: RwSignal::new(false),
            assumptions: RwSignal::new(String::new()),
            status: RwSignal::new(String::new()),
            query_error: RwSignal::new(String::new()),
            analysis: RwSignal::new(Ok(None)),
            generation: StoredValue::new(0),
        }
    }

    fn begin_task(self) -> u32 {
        if self.analysis.with_untracked(Result::is_err) {
            self.analysis.set(Ok(None));
        }
        self.query_error.set(String::new());
        self.generation.update_value(|generation| *generation += 1);
        self.generation.get_value()
    }

    fn is_current(self, generation: u32) -> bool {
        self.generation.try_get_value() == Some(generation)
    }

    fn fail(self, text: String) {
        self.status.set(String::new());
        self.analysis.set(Err(crate::format_as_sentence(&text)));
    }

    /// Reports invalid queries, keeping the analysis of the last valid ones.
    fn reject_queries(self, text: String) {
        self.status.set(String::new());
        self.query_error.set(crate::format_as_sentence(&text));
    }

    fn load_example(self) {
        let input = WorkloadInput {
            queries: shard_key::example::QUERIES.to_owned(),
            ..WorkloadInput::default()
        };
        self.load_generated("shop-orders.csv", shard_key::example::table().as_bytes(), Some(input));
    }

    /// Generates synthetic rows from a header line or `CREATE TABLE`.
    fn synthesize(self, text: &str) {
        match shard_key::synthetic::table(text) {
            Ok(generated) => {
                let input = WorkloadInput {
                    assumptions: generated.assumptions,
                    queries_are_guessed: true,
                    ..WorkloadInput::default()
                };
                self.load_generated("synthetic.csv", &generated.csv, Some(input));
            }
            Err(text) => {
                self.begin_task();
                self.fail(text);
            }
        }
    }

    /// Wraps generated CSV in a `File`, so that the lab can load it like an upload.
    fn load_generated(self, name: &str, csv: &[u8], input: Option<WorkloadInput>) {
        let parts = js_sys::Array::of1(&js_sys::Uint8Array::from(csv));
        if let Ok(file) = File::new_with_u8_array_sequence(&parts, name) {
            self.load_file(file, input);
        }
    }

    /// Samples a table and analyzes it. The queries are guessed unless `input` has some.
    fn load_file(self, file: File, input: Option<WorkloadInput>) {
        ADVISOR_FILE.set(Some(file.clone()));
        let generation = self.begin_task();
        self.analysis.set(Ok(None));
        spawn_local(async move {
            let name = file.name();
            let chunks = (file.size() / CHUNK_BYTES).ceil().max(1.0);
            let chunk_stride = (chunks / MAX_CHUNKS).max(1.0);
            let (mut sample, mut chunk_index) = (None::<TableSample>, 0.0);
            while chunk_index < chunks {
                let from = chunk_index.floor() * CHUNK_BYTES;
                let chunk = read_chunk(&file, from, from + CHUNK_BYTES).await;
                if !self.is_current(generation) {
                    return;
                }
                let Some(mut chunk) = chunk else {
                    return self.fail(format!("Could not read {name}."));
                };
                if looks_binary(&chunk) {
                    return self.fail(format!(
                        "File {name} is not text. Save it as UTF-8 CSV or plain text."
                    ));
                }
                chunk_index += chunk_stride;
                if chunk_stride > 1.0 {
                    // Non-adjacent chunks are trimmed to whole rows.
                    let end =
                        chunk.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
                    chunk.truncate(end);
                    let start =
                        chunk.iter().position(|byte| *byte == b'\n').map_or(0, |index| index + 1);
                    chunk.drain(..if from > 0.0 { start } else { 0 });
                }
                let sample = sample.get_or_insert_with(|| TableSample::new(&chunk));
                let is_last = chunk_index >= chunks;
                sample.read(&chunk, is_last);
                // `pending_bytes` is the incomplete cell carried over to the next chunk.
                if sample.pending_bytes() as f64 > CHUNK_BYTES {
                    return self.fail(format!(
                        "File {name} has an unterminated field; a closing quote may be missing."
                    ));
                }
                self.status.set(format!(
                    "Reading {name}: {} rows, {}",
                    unit::with_commas(sample.total_rows),
                    unit::percent((chunk_index / chunks).min(1.0))
                ));
            }
            let Some(sample) = sample.filter(|sample| sample.sampled_rows() > 0) else {
                return self.fail(format!("File {name} has no data rows."));
            };
            let WorkloadInput { queries, queries_are_guessed, assumptions } =
                input.unwrap_or_else(|| WorkloadInput {
                    queries_are_guessed: true,
                    ..WorkloadInput::default()
                });
            self.queries.set(match queries.is_empty() {
                true => shard_key::guess_queries(&sample.column_names),
                false => queries,
            });
            self.queries_are_guessed.set(queries_are_guessed);
            self.assumptions.set(assumptions);
            self.sample.set_value(Some(sample));
            self.table_name_and_fraction_read.set((name, 1.0 / chunk_stride));
            self.evaluate_candidates();
        });
    }

    /// Evaluates the candidate keys, yielding to the browser between them.
    fn evaluate_candidates(self) {
        let generation = self.begin_task();
        let (nodes, nodes_after) =
            (self.nodes.get_untracked(), self.nodes_after_resize.get_untracked());
        let input = self.queries.get_untracked();
        if input.trim().is_empty() {
            return self.reject_queries(
                "Enter at least one query pattern; the best key depends on the workload."
                    .to_owned(),
            );
        }
        let Some(queries) = self.sample.with_value(|sample| {
            sample.as_ref().map(|sample| shard_key::parse_queries(&input, &sample.column_names))
        }) else {
            return;
        };
        let workload = match queries {
            Ok(queries) => ShardingRequirements {
                nodes,
                target_nodes: nodes_after,
                queries,
                queries_guessed: self.queries_are_guessed.get_untracked(),
            },
            Err(text) => return self.reject_queries(text),
        };
        let assumptions = self.assumptions.get_untracked();
        LAST_WORKLOAD.set(Some(WorkloadInput {
            queries: input,
            queries_are_guessed: workload.queries_guessed,
            assumptions,
        }));
        let column_count = self
            .sample
            .with_value(|sample| sample.as_ref().map_or(0, |sample| sample.column_names.len()));
        let candidate_keys = shard_key::candidates(
            column_count,
            &workload.queries,
            self.include_all_pairs.get_untracked(),
        );
        spawn_local(async move {
            let mut candidates = Vec::new();
            for (index, key) in candidate_keys.iter().enumerate() {
                self.status.set(format!(
                    "Evaluating key {} of {}",
                    index + 1,
                    candidate_keys.len()
                ));
                yield_to_browser().await;
                if !self.is_current(generation) {
                    return;
                }
                candidates.extend(self.sample.with_value(|sample| {
                    sample.as_ref().and_then(|sample| shard_key::measure(sample, key, &workload))
                }));
            }
            let advice = self.sample.with_value(|sample| {
                sample.as_ref().and_then(|sample| {
                    shard_key::advise(&candidates, &sample.column_names, &workload)
                })
            });
            self.status.set(String::new());
            self.analysis.set(Ok(advice.map(|advice| Analysis { candidates, advice, workload })));
        });
    }

    fn column_names(self) -> Vec<String> {
        self.sample
            .with_value(|sample| sample.as_ref().map(|sample| sample.column_names.clone()))
            .unwrap_or_default()
    }
}

async fn yield_to_browser() {
    let promise = js_sys::Promise::new(&mut |resolve, _| {
        set_timeout(
            move || {
                let _ = resolve.call0(&wasm_bindgen::JsValue::NULL);
            },
            Duration::ZERO,
        );
    });
    let _ = JsFuture::from(promise).await;
}

#[component]
pub fn ShardKeyAdvisor() -> impl IntoView {
    let state = AdvisorState::new();
    // Restore the table when the user returns from the lab.
    if let Some(table) = ADVISOR_FILE.with_borrow(Clone::clone) {
        state.load_file(table, LAST_WORKLOAD.with_borrow(Clone::clone));
    }
    let edit_count = StoredValue::new(0_u32);
    let evaluate_debounced = move || {
        edit_count.update_value(|number| *number += 1);
        let this_edit = edit_count.get_value();
        set_timeout(
            move || {
                if edit_count.try_get_value() == Some(this_edit) {
                    state.evaluate_candidates();
                }
            },
            Duration::from_millis(DEBOUNCE_MS),
        );
    };
    let number_field = move |label: &'static str,
                             data_role: &'static str,
                             target: RwSignal<u32>,
                             slider_max: u32| {
        let on_input = move |event: Event| {
            let parsed = event_target_value(&event).parse().ok();
            if let Some(number) = parsed.filter(|count| (1..=shard_key::MAX_NODES).contains(count))
            {
                target.set(number);
                evaluate_debounced();
            }
        };
        view! {
            <div class="advisor-number">
                <label>
                    {label}
                    <input class="field" type="number" min="1" max="1000" data-role=data_role prop:value=move || target.get().to_string() on:input=on_input />
                </label>
                <input type="range" min="1" max=slider_max aria-label=label prop:value=move || target.get().to_string() on:input=on_input />
            </div>
        }
    };
    let columns = NodeRef::<html::Textarea>::new();
    let synthesize = move |()| {
        if let Some(field) = columns.get_untracked() {
            state.synthesize(&field.value());
        }
    };
    let recommendation = move || {
        state.analysis.get().map(|analysis| {
            analysis.map(|analysis| view! { <Recommendation state=state analysis=analysis /> })
        })
    };
    let alert = |errors: ArcRwSignal<Errors>| {
        let message =
            move || errors.read().iter().map(|(_, error)| error.to_string()).collect::<String>();
        view! { <p class="state fault" role="alert">{message}</p> }
    };
    view! {
        <div class="gallery-page">
            <SiteHeader />
            <main class="advisor"
                on:dragover=move |event: DragEvent| event.prevent_default()
                on:drop=move |event: DragEvent| {
                    event.prevent_default();
                    let files = event.data_transfer().and_then(|data| data.files());
                    if let Some(file) = files.and_then(|files| files.get(0)) {
                        state.load_file(file, None);
                    }
                }
            >
                <h1>"Which column should be the shard key?"</h1>
                <p class="muted">"Open a CSV file with a header row. It is processed in your \
                 browser and never uploaded."</p>
                <div class="button-row">
                    <label class="button main">
                        "Open a CSV file"
                        <input class="visually-hidden" type="file" accept=".csv,.tsv,.txt,text/*" data-role="advisor-file"
                            on:change=move |event: Event| {
                                let input = event_target::<HtmlInputElement>(&event);
                                if let Some(file) = input.files().and_then(|files| files.get(0)) {
                                    state.load_file(file, None);
                                }
                                input.set_value("");
                            } />
                    </label>
                    <Button label="Try it on an example" data_role="advisor-example" on_press=move |()| state.load_example() />
                </div>
                <details class="advisor-columns">
                    <summary>"No CSV file? Enter the columns instead"</summary>
                    <label>
                        "CSV header or CREATE TABLE statement; rows are generated"
                        <textarea class="field pasted" rows="4" spellcheck="false" data-role="advisor-columns" node_ref=columns
                            placeholder="id, tenant_id, status, created_at"></textarea>
                    </label>
                    <div class="button-row"><Button label="Generate rows" class="small" data_role="advisor-generate" on_press=synthesize /></div>
                </details>
                <Show when=move || state.table_name_and_fraction_read.with(|(name, _)| !name.is_empty())>
                    <form class="advisor-form" on:submit=|event| event.prevent_default()>
                        <label class="advisor-queries">
                            "Query patterns: filter columns and their share of the workload"
                            <input class="field" spellcheck="false" autocomplete="off" data-role="advisor-queries"
                                aria-invalid=move || state.query_error.with(|text| !text.is_empty()).to_string()
                                prop:value=move || state.queries.get()
                                on:input=move |event: Event| {
                                    state.queries_are_guessed.set(false);
                                    state.queries.set(event_target_value(&event));
                                    evaluate_debounced();
                                } />
                        </label>
                        {number_field("Nodes", "advisor-nodes", state.nodes, 64)}
                        {number_field("Nodes after resize", "advisor-target-nodes", state.nodes_after_resize, 64)}
                        {number_field("Replication factor", "advisor-replicas", state.replicas, 7)}
                    </form>
                    {move || Some(state.query_error.get()).filter(|text| !text.is_empty()).map(|text| view! {
                        <p class="state fault" role="alert">{text}" The recommendation below is for the last valid queries."</p>
                    })}
                    <p hidden=move || !state.queries_are_guessed.get()>"These queries were guessed from the \
                     column names. Enter your own, such as “user_id 70%, created range 30%”."</p>
                    <p hidden=move || state.assumptions.with(String::is_empty)>"The rows are synthetic. "{move || state.assumptions.get()}" A single very frequent value would change the recommendation."</p>
                </Show>
                <p role="status" class="muted" data-role="advisor-busy">{move || state.status.get()}</p>
                <ErrorBoundary fallback=alert>{recommendation}</ErrorBoundary>
                <div class="button-row" hidden=move || state.analysis.with(|analysis| !matches!(analysis, Ok(Some(_))))>
                    <Button label="Include column pairs that no query filters on" class="small" data_role="advisor-pairs" pressed=state.include_all_pairs
                        on_press=move |()| {
                            state.include_all_pairs.update(|enabled| *enabled = !*enabled);
                            state.evaluate_candidates();
                        } />
                </div>
            </main>
        </div>
    }
}

/// The recommended key and the table of all candidates.
#[component]
fn Recommendation(state: AdvisorState, analysis: Analysis) -> impl IntoView {
    let Analysis { candidates, advice, workload } = analysis;
    let names = state.column_names();
    let (table, fraction_read) = state.table_name_and_fraction_read.get_untracked();
    let (rows_read, sampled) = state.sample.with_value(|sample| {
        sample.as_ref().map_or((0, 0), |sample| (sample.total_rows, sample.sampled_rows() as u64))
    });
    let sample_description = if rows_read == sampled && fraction_read >= 1.0 {
        format!("All {} rows of {table}.", unit::with_commas(rows_read))
    } else {
        let estimated_rows = unit::count(rows_read as f64 / fraction_read);
        let sampled = unit::with_commas(sampled);
        // 0.3 % is the sampling error. In a sorted column, equal values are adjacent, so a value's
        // share can be off by one of the `MAX_CHUNKS` blocks at each end of its rows.
        let accuracy_note = match fraction_read < 1.0 {
            true => format!(
                ", in {MAX_CHUNKS} evenly spaced blocks. Shares are accurate to 0.3 % if the \
                 rows are unordered, and to {} for a sorted column",
                unit::percent(2.0 / MAX_CHUNKS)
            ),
            false => "; shares are accurate to 0.3 %".to_owned(),
        };
        format!(
            "{sampled} rows of {table}, randomly sampled from about {estimated_rows}{accuracy_note}. Distinct \
             counts refer to the sample and are lower bounds."
        )
    };
    let list = |text: Vec<String>| {
        view! { <ul>{text.into_iter().map(|text| view! { <li>{text}</li> }).collect_view()}</ul> }
    };
    let load_header = format!("Max/mean load, {} nodes", workload.nodes);
    let moved_header = format!("Moved, {} to {} nodes", workload.nodes, workload.target_nodes);
    // A node holds at most one replica of a row, so the node count caps the replication factor.
    let replicas = state.replicas.get_untracked().min(workload.target_nodes);
    // Scales the sample's moved bytes to the whole table. A row that changes its shard goes to
    // every replica of the new one.
    let scale = f64::from(replicas) * rows_read as f64 / fraction_read / sampled.max(1) as f64;
    let data_moved_header = format!("Data moved (replicas: {replicas})");
    let table_rows: Vec<Vec<String>> = advice
        .ranking
        .iter()
        .map(|index| {
            let candidate = &candidates[*index];
            let (top_value, top_value_share) = &candidate.top_value;
            vec![
                shard_key::candidate_name(candidate, &names),
                unit::with_commas(candidate.distinct_values as u64),
                if candidate.is_unique { "all unique".to_owned() } else { top_value.clone() },
                if candidate.is_unique {
                    "1 row".to_owned()
                } else {
                    unit::percent(*top_value_share)
                },
                format!("{:.2}", candidate.imbalance),
                format!("{:.1}", candidate.mean_fan_out),
                unit::percent(candidate.busiest_node_query_share),
                unit::percent(candidate.moved_share),
                unit::bytes(candidate.moved_bytes as f64 * scale),
                shard_key::describe_flaw(candidate, &workload).unwrap_or_default(),
            ]
        })
        .collect();
    let ranked: Vec<Candidate> =
        advice.ranking.iter().map(|index| candidates[*index].clone()).collect();
    let count = ranked.len();
    // Only hashed single-column keys get a link. The first cell of a row is the key's name.
    let links: Vec<Option<String>> = ranked
        .iter()
        .zip(&table_rows)
        .map(|(candidate, cells)| {
            (candidate.key.columns.len() == 1 && !candidate.key.by_range).then(|| {
                format!(
                    "#{}",
                    encode_link(&placement_scenario(
                        &table,
                        &cells[0],
                        (workload.nodes, workload.target_nodes)
                    ))
                )
            })
        })
        .collect();
    // The array follows the order of `headers`; text columns have placeholder values.
    let sort_key = move |column: usize, index: usize| {
        let candidate = &ranked[index];
        let bytes = candidate.moved_bytes as f64;
        let (_, top_value_share) = candidate.top_value;
        [
            index as f64,
            candidate.distinct_values as f64,
            0.0,
            top_value_share,
            candidate.imbalance,
            candidate.mean_fan_out,
            candidate.busiest_node_query_share,
            candidate.moved_share,
            bytes,
        ][column]
    };
    let sort = TableSort::default();
    let headers = [
        "Key",
        "Distinct values",
        "Top value",
        "Top value share",
        &load_header,
        "Nodes per query",
        "Busiest node's query share",
        &moved_header,
        &data_moved_header,
        "Drawback",
    ];
    let headers = headers.into_iter().enumerate().map(|(index, title)| match index {
        // The text columns are not sortable.
        0 | 2 | 9 => Either::Left(view! { <th scope="col">{title.to_owned()}</th> }),
        _ => Either::Right(sort.header(index, title, title.to_owned().into_any())),
    });
    let row = move |index: usize| {
        let link = links[index].clone();
        let mut cells = table_rows[index].clone().into_iter();
        let key = cells.next().unwrap_or_default();
        view! {
            <tr class:best=index == 0>
                <th scope="row">{match link {
                    Some(link) => Either::Left(view! { <a href=link title="Simulate placement with this key">{key}</a> }),
                    None => Either::Right(key),
                }}</th>
                {cells.map(|cell| view! { <td>{cell}</td> }).collect_view()}
            </tr>
        }
    };
    let candidate_table = view! {
        <div class="compare-scroll" tabindex="0" role="region" aria-label="Candidate keys">
            <table class="metrics compare-table">
                <caption>{sample_description}</caption>
                <thead><tr>{headers.collect_view()}</tr></thead>
                <tbody>{move || sort.sorted_indices(count, &sort_key).into_iter().map(&row).collect_view()}</tbody>
            </table>
        </div>
    };
    view! {
        <section class="advisor-result" data-role="advisor-result" aria-label="Recommendation">
            <h2>{advice.headline.clone()}</h2>
            {list(advice.reasons.clone())}
            {(!advice.adoption_steps.is_empty()).then(|| view! {
                <h3>"Next steps"</h3>
                {list(advice.adoption_steps.clone())}
            })}
            {(!advice.caveats.is_empty()).then(|| view! {
                <h3>"Caveats"</h3>
                {list(advice.caveats.clone())}
            })}
            <Tables title="Candidate keys">{candidate_table}</Tables>
        </section>
    }
}
