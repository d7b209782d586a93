//! The trace of the selected statement as a waterfall, in the style of distributed tracing tools.
//!
//! Each *span*, such as a request to a shard or an fsync, is a bar on a common time axis, which
//! shows where the statement's time went. Pressing a span seeks to its middle, so that the cluster
//! picture shows that moment, and a cursor marks the playback position.
//! `shardlab_lab_sql::view::waterfall` reconstructs the spans.

use leptos::prelude::*;
use shardlab_lab_sql::view::waterfall::{self, Span, SpanKind};
use shardlab_layout::unit;
use shardlab_layout::wording::readable;
use shardlab_ui::player::session::{Session, Time};
use shardlab_ui::subscriptions::unsubscribe_on_cleanup;
use shardlab_ui::widgets::transient_list::transient_list;

use super::selection::Selection;

/// Resharding can take thousands of requests.
const MAX_SPANS: usize = 300;

/// The time from the statement's start to its end.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Axis {
    start: Time,
    end: Time,
}

impl Axis {
    /// A duration as a CSS percentage of the axis.
    fn percent(self, micros: u64) -> String {
        format!("{:.2}%", micros as f64 * 100.0 / self.end.since(self.start).0.max(1) as f64)
    }
}

pub(super) fn waterfall(selection: Selection) -> impl IntoView {
    let player = selection.player;
    // A completed statement does not change, so neither playback nor a later action reads its
    // events again. They may have been evicted by then.
    let trace = Memo::new(move |_| {
        unsubscribe_on_cleanup();
        let seq = selection.seq();
        let trace = player.read(|session| waterfall::of_statement(session, seq?));
        if trace.is_none() {
            player.loading_trace.track();
            // A seek lifts a refusal, and the events can then be requested again.
            if player.read(Session::is_trace_refused) {
                player.coarse_revision.track();
            }
        }
        trace.unwrap_or_default()
    });
    let axis = move || trace.with(|trace| Axis { start: trace.start, end: trace.end });
    let shows_details = RwSignal::new(false);
    let spans = move || {
        unsubscribe_on_cleanup();
        let shows_details = shows_details.get();
        trace.get().spans.into_iter().filter(move |span| shows_details || !span.is_detail)
    };
    let cursor = Memo::new(move |_| {
        unsubscribe_on_cleanup();
        let (axis, now) = (axis(), Time(player.clock.get()));
        (axis.start..axis.end).contains(&now).then_some(now)
    });
    let bars = move || {
        let (axis, cursor) = (axis(), cursor.get());
        let numbered = spans().take(MAX_SPANS).enumerate();
        numbered.map(|(position, span)| Bar { position, axis, span, cursor }).collect::<Vec<_>>()
    };
    // A row is rebuilt when its span or the axis changes.
    let key = |bar: &Bar| (bar.position, bar.axis, bar.span.clone());
    let rows = transient_list(bars, key, move |bar| row(selection, bar));
    let note = move || match spans().count() {
        0 if trace.read().is_too_long => {
            "This statement ran for too long to list its steps.".to_owned()
        }
        0 if player.loading_trace.get() => "Replaying this part of the run…".to_owned(),
        0 if player.is_trace_refused() => {
            "There is not enough memory to replay this part of the run.".to_owned()
        }
        0 => "No client sent this statement to a gateway.".to_owned(),
        1..=MAX_SPANS => "Select a step to go to that moment.".to_owned(),
        count => format!("The first {MAX_SPANS} of {count} steps."),
    };
    let is_checked = move || {
        unsubscribe_on_cleanup();
        shows_details.get()
    };
    let total = move || unit::time(axis().end.since(axis().start).0 as f64);
    view! {
        <div class="waterfall" data-role="sql-waterfall">
            <div class="waterfall-axis">
                <span>{note}</span>
                <div><span>"0"</span><span>{total}</span></div>
            </div>
            <ol aria-label="Steps of the statement">{rows}</ol>
            <Show when=move || trace.read().spans.iter().any(|span| span.is_detail)>
                <label>
                    <input type="checkbox" data-role="sql-all-spans" prop:checked=is_checked
                        on:change=move |event| shows_details.set(event_target_checked(&event)) />
                    "Show every shard and replica"
                </label>
            </Show>
        </div>
    }
}

/// A span in the waterfall. `cursor` is the playhead, while that is within the axis.
#[derive(Clone, PartialEq)]
struct Bar {
    position: usize,
    axis: Axis,
    span: Span,
    cursor: Option<Time>,
}

fn row(selection: Selection, bar: ReadSignal<Bar>) -> AnyView {
    let Bar { axis, span, .. } = bar.get_untracked();
    let cursor = Memo::new(move |_| bar.read().cursor);
    let Span { label, kind, depth, start, end, .. } = span;
    let seek = move |_| {
        selection.follow(axis.start, axis.end);
        selection.player.pause();
        selection.player.seek(start.0.midpoint(end.0));
    };
    let is_current = move || cursor.get().is_some_and(|now| (start..=end).contains(&now));
    let aria_current = move || is_current().then_some("step");
    let offset = move |time: Time| axis.percent(time.since(axis.start).0);
    let micros = end.since(start).0;
    view! {
        <li>
            <button type="button" data-span=kind_name(kind) data-depth=depth
                aria-current=aria_current on:click=seek
            >
                <span>{readable(&label)}</span>
                <span class="waterfall-track">
                    <i style:left=offset(start) style:width=axis.percent(micros)></i>
                    {move || cursor.get().map(|now| view! { <b style:left=offset(now)></b> })}
                </span>
                <small>{unit::time(micros as f64)}</small>
            </button>
        </li>
    }
    .into_any()
}

/// The value of `data-span`, by which the style sheet colors a bar.
fn kind_name(kind: SpanKind) -> &'static str {
    match kind {
        SpanKind::Gateway => "gateway",
        SpanKind::Metadata => "metadata",
        SpanKind::Shard => "shard",
        SpanKind::Wait => "wait",
        SpanKind::Raft => "raft",
        SpanKind::Fsync => "fsync",
        SpanKind::Commit => "commit",
        SpanKind::Unanswered => "unanswered",
    }
}
