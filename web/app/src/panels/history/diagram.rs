//! The history diagram: operations per client, linearization points and faults.
//!
//! A history comes from the simulation or is *imported* from a file. An imported one is drawn in
//! event order, without a time axis or faults. Lengths are in pixels.
//!
//! Each operation is a *bar* from its call to its return. If the history is not linearizable, the
//! *culprit* is the operation of the counterexample that cannot be linearized. The `spacetime-*`
//! CSS classes are shared with the space-time diagram.
//!
//! The parent module defines *counterexample*.

use leptos::html;
use leptos::prelude::*;
use wasm_bindgen::JsCast;
use web_sys::KeyboardEvent;

use super::HistoryState;
use shardlab_layout::history::{
    BAR_HEIGHT, BarLayout, HistoryLayout, HistoryReport, OperationBar, POINT_RADIUS, lay_out,
    truncate,
};
use shardlab_layout::point::format_px;
use shardlab_layout::timeline::ticks;
use shardlab_layout::wording::readable;
use shardlab_ui::widgets::focus::focusable;
use shardlab_ui::widgets::measure::use_element_size;

const CLIENT_COLUMN_WIDTH: f64 = 72.0;
const RIGHT_MARGIN: f64 = 12.0;
const AXIS_HEIGHT: f64 = 28.0;
const WIDTH_PER_BAR: f64 = 26.0;
const MAX_WIDTH: f64 = 5_000.0;
/// A short history may shrink to fit a narrow screen; a longer one scrolls instead.
const MAX_SHORT_HISTORY_BARS: usize = 8;
const MIN_SHORT_HISTORY_WIDTH: f64 = 200.0;
const MIN_LONG_HISTORY_WIDTH: f64 = 420.0;
/// The room to the right of the culprit when it is scrolled into view.
const CULPRIT_LABEL_WIDTH: f64 = 120.0;
const MIN_TICK_GAP: f64 = 110.0;
/// The part of the right margin that lies inside the SVG element.
const PLOT_OVERHANG: f64 = 8.0;
/// The distances of a client's name from the plot, and of its baseline from the row's `y`.
const CLIENT_NAME_GAP: f64 = 10.0;
const CLIENT_NAME_BASELINE: f64 = 4.0;
/// The distance from a bar up to the baseline of its label.
const LABEL_GAP: f64 = 5.0;
/// The clickable area of a bar includes the label above it, and is wide enough for a finger.
const LABEL_HEIGHT: f64 = 14.0;
const MIN_HIT_WIDTH: f64 = 24.0;

pub(super) fn history_diagram(
    state: HistoryState,
    report: Memo<Option<HistoryReport>>,
) -> impl IntoView {
    let node = NodeRef::<html::Div>::new();
    let size = use_element_size(node);
    let bars = Memo::new(move |_| report.get().map_or_default(|report| report.bars));
    let layout = Memo::new(move |_| {
        let bars = bars.read();
        let width = plot_width(bars.len(), size.get().width);
        lay_out(&bars, width, AXIS_HEIGHT)
    });
    let culprit_end = Memo::new(move |_| {
        let index = bars.read().iter().position(|bar| bar.is_unlinearizable)?;
        layout.with(|layout| layout.positions.get(index).map(|bar| bar.x + bar.width))
    });
    Effect::new(move |_| {
        if let (Some(end), Some(container)) = (culprit_end.get(), node.get()) {
            // The diagram has its new width only after this update.
            request_animation_frame(move || {
                let right = CLIENT_COLUMN_WIDTH + end + CULPRIT_LABEL_WIDTH;
                container.scroll_to_with_x_and_y(right - f64::from(container.client_width()), 0.0);
            });
        }
    });
    let width = move || {
        let plot_width = layout.with(|layout| layout.scale.width);
        format_px(CLIENT_COLUMN_WIDTH + plot_width + PLOT_OVERHANG)
    };
    let event_order_note = || {
        view! {
            <text class="spacetime-time" x=format_px(CLIENT_COLUMN_WIDTH) y="14">
                "in the order of calls and returns →"
            </text>
        }
    };
    view! {
        <div class="history-bars" node_ref=node>
            <svg
                width=width
                height=move || format_px(layout.with(|layout| layout.height))
                role="group"
                aria-label="Operations by client over time"
            >
                {move || layout.with(client_rows)}
                <Show when=move || !state.is_imported() fallback=event_order_note>
                    {move || layout.with(time_axis)}
                    {move || faults(state, layout)}
                </Show>
                {move || operations(state, &layout.read(), &bars.read())}
            </svg>
        </div>
    }
}

/// The name of each client, and the line above its row.
fn client_rows(layout: &HistoryLayout) -> impl IntoView + use<> {
    let rows = layout.rows.iter().map(|row| {
        let name_x = format_px(CLIENT_COLUMN_WIDTH - CLIENT_NAME_GAP);
        let name_y = format_px(row.y + CLIENT_NAME_BASELINE);
        view! {
            <line class="history-line" x1="0" x2="100%" y1=format_px(row.top)
                y2=format_px(row.top)></line>
            <text class="spacetime-name" x=name_x y=name_y text-anchor="end">
                {row.client.clone()}
            </text>
        }
    });
    rows.collect_view()
}

fn time_axis(layout: &HistoryLayout) -> impl IntoView + use<> {
    let views = ticks(layout.scale, MIN_TICK_GAP).into_iter().map(|tick| {
        let x = format_px(CLIENT_COLUMN_WIDTH + tick.x);
        view! {
            <line class="spacetime-tick" x1=x.clone() x2=x.clone() y1="20" y2="100%"></line>
            <text class="spacetime-time" x=x y="14" text-anchor="middle">{tick.label}</text>
        }
    });
    views.collect_view()
}

/// All bars, followed by their linearization points, so that no bar covers a point.
fn operations(
    state: HistoryState,
    layout: &HistoryLayout,
    bars: &[OperationBar],
) -> impl IntoView + use<> {
    let mut bar_views = Vec::new();
    let mut points = Vec::new();
    for (geometry, bar) in layout.positions.iter().zip(bars) {
        bar_views.push(operation_bar(state, geometry, bar));
        points.extend(linearization_point(geometry, bar));
    }
    (bar_views, points)
}

/// The width of the area that holds the bars. It fills the container, and grows beyond it, with a
/// scroll bar, if the bars would otherwise be too narrow to read.
fn plot_width(bar_count: usize, container_width: f64) -> f64 {
    let available = container_width - CLIENT_COLUMN_WIDTH - RIGHT_MARGIN;
    let preferred = (bar_count as f64 * WIDTH_PER_BAR).min(MAX_WIDTH);
    let is_short = bar_count <= MAX_SHORT_HISTORY_BARS;
    let minimum = if is_short { MIN_SHORT_HISTORY_WIDTH } else { MIN_LONG_HISTORY_WIDTH };
    available.max(preferred).max(minimum)
}

/// Markers for the faults within the visible time range, taken from the playback timeline's lanes.
fn faults(state: HistoryState, layout: Memo<HistoryLayout>) -> impl IntoView {
    state.player.timeline_lanes.with(|lanes| {
        layout.with(|layout| {
            let visible_faults =
                lanes.faults.iter().filter(|fault| layout.scale.contains(fault.at.0));
            visible_faults
                .map(|fault| {
                    let x = format_px(CLIENT_COLUMN_WIDTH + layout.scale.x(fault.at.0));
                    view! {
                        <g class="history-fault">
                            <title>{readable(&fault.text)}</title>
                            <line x1=x.clone() x2=x.clone() y1="24" y2="100%"></line>
                            <path d="M0 18L6 28H-6Z" transform=format!("translate({x},0)")></path>
                        </g>
                    }
                })
                .collect_view()
        })
    })
}

fn operation_bar(
    state: HistoryState,
    geometry: &BarLayout,
    bar: &OperationBar,
) -> impl IntoView + use<> {
    let (x, y, width) = (CLIENT_COLUMN_WIDTH + geometry.x, geometry.y, geometry.width);
    let mut class = String::from("operation");
    for (enabled, name) in [
        (bar.is_unlinearizable, " culprit"),
        (bar.in_counterexample, " counterexample"),
        (bar.returned_at.is_none(), " open"),
        (bar.is_read, " reads"),
    ] {
        if enabled {
            class += name;
        }
    }
    let symbol = if bar.is_unlinearizable { "✗ " } else { "" };
    let label = truncate(&format!("{symbol}{}", bar.label), geometry.max_chars);
    let description = describe_operation(bar);
    let end = x + width;
    let [left, top, right, bottom] = [x, y, end, y + BAR_HEIGHT].map(format_px);
    let path = if bar.returned_at.is_some() {
        format!("M{left} {top}H{right}V{bottom}H{left}Z")
    } else {
        // An operation that never returned has no right edge.
        format!("M{right} {top}H{left}V{bottom}H{right}")
    };
    let hit_top = format_px(y - LABEL_HEIGHT);
    let hit_width = format_px(width.max(MIN_HIT_WIDTH));
    let label_x = format_px(if geometry.align_end { end } else { x });
    let cross = bar.is_unlinearizable.then(|| {
        let [middle_x, middle_y] = [x + width / 2.0, y + BAR_HEIGHT / 2.0].map(format_px);
        let middle = format!("translate({middle_x},{middle_y})");
        view! { <path class="operation-cross" d="M-5 -5L5 5M5 -5L-5 5" transform=middle></path> }
    });
    let (for_focus, for_click) = (bar.clone(), bar.clone());
    view! {
        <g class=class use:focusable role="button" aria-label=description.clone()
            data-role="operation"
            on:focus=move |_| state.focused.set(Some(for_focus.clone()))
            on:click=move |_| state.focused.set(Some(for_click.clone()))
            on:keydown=move_focus
        >
            <title>{description.clone()}</title>
            <rect class="operation-hit-area" x=format_px(x) y=hit_top width=hit_width
                height="34"></rect>
            <path class="operation-bar" d=path></path>
            <text class="operation-label" x=label_x y=format_px(y - LABEL_GAP)
                text-anchor=geometry.align_end.then_some("end")>{label}</text>
            {cross}
        </g>
    }
}

/// The tooltip of a bar, which is also its label for screen readers.
fn describe_operation(bar: &OperationBar) -> String {
    let operation = format!("{}: {}", bar.client, bar.label);
    if bar.is_unlinearizable {
        format!("{operation}, cannot be linearized")
    } else if let Some(position) = bar.linearization_position {
        format!("{operation}, position {position} in the linearization")
    } else if bar.returned_at.is_none() {
        format!("{operation}, never returned")
    } else {
        operation
    }
}

/// The operation's position in the linearization. Hidden from screen readers, since the bar's label
/// includes it.
fn linearization_point(geometry: &BarLayout, bar: &OperationBar) -> Option<impl IntoView + use<>> {
    let (point_x, position) = geometry.linearization_x.zip(bar.linearization_position)?;
    let middle = format!(
        "translate({},{})",
        format_px(CLIENT_COLUMN_WIDTH + point_x),
        format_px(geometry.y + BAR_HEIGHT / 2.0)
    );
    // Two digits fit in the circle, and each further digit widens it.
    let number = position.to_string();
    let half_width = POINT_RADIUS * (number.len() as f64 / 2.0).max(1.0);
    Some(view! {
        <g class="operation-number" aria-hidden="true" transform=middle>
            <ellipse rx=format_px(half_width) ry=format_px(POINT_RADIUS)></ellipse>
            <text y="3.5" text-anchor="middle">{number}</text>
        </g>
    })
}

/// Arrow keys move the focus between operations.
fn move_focus(event: KeyboardEvent) {
    let Some(current) =
        event.current_target().and_then(|target| target.dyn_into::<web_sys::Element>().ok())
    else {
        return;
    };
    let next = match event.key().as_str() {
        "ArrowRight" | "ArrowDown" => current.next_element_sibling(),
        "ArrowLeft" | "ArrowUp" => current.previous_element_sibling(),
        _ => return,
    };
    event.prevent_default();
    event.stop_propagation();
    if let Some(next) =
        next.filter(|sibling| sibling.get_attribute("data-role").as_deref() == Some("operation"))
    {
        let _ = next.unchecked_into::<web_sys::SvgElement>().focus();
    }
}
