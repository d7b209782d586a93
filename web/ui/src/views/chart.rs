//! Line charts and heat maps, with a mouse and keyboard cursor and an export menu.
//!
//! [`Chart`] and [`HeatMap`] each compute their geometry with `shardlab_layout::chart`, and draw it
//! inside a common frame that handles input and export. The *cursor* follows the pointer or the
//! arrow keys, unlike the playhead, which marks the current time. The *readout* is the line of text
//! above a chart, which gives the values at the cursor.

pub mod export_menu;
pub mod heat_map;

use leptos::html;
use leptos::prelude::*;
use shardlab_layout::palette::{HUES, hue_class};
use wasm_bindgen::JsCast;
use web_sys::{Element, KeyboardEvent, MouseEvent, PointerEvent};

pub use export_menu::Tables;
pub use heat_map::{HeatMap, HeatMapData, HeatScale};

use crate::player::Player;
use crate::widgets::measure::use_element_size;
use export_menu::ExportMenu;
use shardlab_layout::chart::{Axes, Axis, Plot, line_path, place_scatter_labels, spread_labels};
use shardlab_layout::history::truncate;
use shardlab_layout::point::{Point, format_px};

const MARGIN_LEFT: f64 = 58.0;
const MARGIN_RIGHT: f64 = 92.0;
const MARGIN_TOP: f64 = 10.0;
const MARGIN_BOTTOM: f64 = 34.0;
/// The least vertical distance between two series labels.
const LABEL_GAP: f64 = 15.0;
/// The part of the right margin that series labels leave free, mostly for their connector lines.
const LABEL_INSET: f64 = 20.0;
const CHAR_WIDTH: f64 = 6.6;
const MIN_X_TICK_GAP_PX: f64 = 74.0;
const MIN_Y_TICK_GAP_PX: f64 = 32.0;
/// Key presses that move the cursor across the whole chart, without and with Shift.
const FINE_CURSOR_STEPS: f64 = 60.0;
const COARSE_CURSOR_STEPS: f64 = 10.0;
const VERTICAL_CURSOR_STEP_PX: f64 = 12.0;

/// Once the colors repeat, the lines are dashed.
fn line_class(color: usize) -> String {
    let dashed = if color < HUES { "" } else { " dashed" };
    format!("chart-line {}{dashed}", hue_class(color))
}

/// Truncates a series name to fit the right margin. A name such as `baseline, seed 2` (a cluster
/// and a variant of the run) becomes `baseline 2`, so that the variants stay distinguishable.
fn series_label(name: &str) -> String {
    let max_chars = ((MARGIN_RIGHT - LABEL_INSET) / CHAR_WIDTH) as usize;
    let Some((cluster, _)) = name.split_once(", ") else { return truncate(name, max_chars) };
    let variant = name.rsplit(' ').next().unwrap_or_default();
    let cluster = truncate(cluster, max_chars.saturating_sub(variant.len() + 1));
    truncate(&format!("{cluster} {variant}"), max_chars)
}

/// The pointer's position within the element that handles the event.
fn pointer_offset(event: &MouseEvent) -> Option<Point> {
    let target = event.current_target()?.dyn_into::<Element>().ok()?;
    let bounds = target.get_bounding_client_rect();
    Some(Point::new(
        f64::from(event.client_x()) - bounds.left(),
        f64::from(event.client_y()) - bounds.top(),
    ))
}

/// The position to which a key moves the cursor, within the chart; `None` for other keys.
fn move_cursor(event: &KeyboardEvent, cursor: Point, x_axis: Axis, height: f64) -> Option<Point> {
    let Axis { start_px: left, end_px: right, .. } = x_axis;
    let step_count = if event.shift_key() { COARSE_CURSOR_STEPS } else { FINE_CURSOR_STEPS };
    let step = (right - left) / step_count;
    let Point { mut x, mut y } = cursor;
    match event.key().as_str() {
        "ArrowRight" => x += step,
        "ArrowLeft" => x -= step,
        "ArrowDown" => y += VERTICAL_CURSOR_STEP_PX,
        "ArrowUp" => y -= VERTICAL_CURSOR_STEP_PX,
        "Home" => x = left,
        "End" => x = right,
        _ => return None,
    }
    let max_y = (height - 1.0).max(0.0);
    Some(Point::new(x.clamp(left, right), y.clamp(0.0, max_y)))
}

/// The common parts of a chart: title, readout, cursor handling and export menu.
#[component]
fn ChartFrame(
    #[prop(into)] title: Signal<String>,
    /// Values at the cursor, or the legend if there is no cursor.
    #[prop(into)]
    readout: Signal<String>,
    /// Receives the element around the drawing, so that the caller can measure it.
    node: NodeRef<html::Div>,
    #[prop(into)] height: Signal<f64>,
    /// In pixels from the top left corner.
    cursor: RwSignal<Option<Point>>,
    /// The keys move the cursor between the ends of this axis.
    #[prop(into)]
    x_axis: Signal<Axis>,
    /// Called with the x pixel on click or Enter.
    #[prop(into)]
    on_pick: Callback<f64>,
    /// Produces the rows of the CSV export.
    #[prop(into)]
    table: Callback<(), Vec<Vec<String>>>,
    children: Children,
) -> impl IntoView {
    let on_keydown = move |event: KeyboardEvent| {
        let x_axis = x_axis.get_untracked();
        let position = cursor.get_untracked().unwrap_or(Point::new(x_axis.start_px, 0.0));
        if event.key() == "Enter" {
            event.prevent_default();
            event.stop_propagation();
            on_pick.run(position.x);
        } else if let Some(next) = move_cursor(&event, position, x_axis, height.get_untracked()) {
            event.prevent_default();
            event.stop_propagation();
            cursor.set(Some(next));
        }
    };
    let on_click = move |event: MouseEvent| {
        if let Some(pointer) = pointer_offset(&event) {
            on_pick.run(pointer.x);
        }
    };
    let cursor_percent = move || {
        let Axis { start_px: from, end_px: to, .. } = x_axis.get();
        let offset = cursor.get().map_or(0.0, |cursor| cursor.x - from);
        format_px((offset / (to - from).max(1.0) * 100.0).clamp(0.0, 100.0))
    };
    view! {
        <figure class="chart">
            <figcaption class="chart-head">
                <h3>{move || title.get()}</h3>
                <ExportMenu title=title drawing=node table=table />
            </figcaption>
            <p class="chart-readout" aria-hidden="true" title=move || readout.get()>
                {move || readout.get()}
            </p>
            <div class="chart-drawing" node_ref=node
                style:height=move || format!("{}px", format_px(height.get()))>
                {children()}
                <div
                    class="chart-hit-area"
                    role="slider"
                    tabindex="0"
                    aria-label=move || title.get()
                    aria-valuemin="0"
                    aria-valuemax="100"
                    aria-valuenow=cursor_percent
                    aria-valuetext=move || readout.get()
                    on:pointermove=move |event: PointerEvent| cursor.set(pointer_offset(&event))
                    on:pointerleave=move |_| cursor.set(None)
                    on:blur=move |_| cursor.set(None)
                    on:click=on_click
                    on:keydown=on_keydown
                ></div>
            </div>
        </figure>
    }
}

/// A line chart or scatter plot that fills the width of its container.
#[component]
pub fn Chart(
    player: Player,
    #[prop(into)] plot: Signal<Plot>,
    /// The x axis is simulated time: marks the current time and seeks on click.
    #[prop(optional)]
    time_axis: bool,
) -> impl IntoView {
    const HEIGHT: f64 = 220.0;
    let node = NodeRef::<html::Div>::new();
    let size = use_element_size(node);
    let cursor = RwSignal::new(None::<Point>);
    let axes = Memo::new(move |_| {
        let width = size.get().width.max(MARGIN_LEFT + MARGIN_RIGHT + 40.0);
        plot.with(|plot| {
            plot.axes(MARGIN_LEFT, width - MARGIN_RIGHT, MARGIN_TOP, HEIGHT - MARGIN_BOTTOM)
        })
    });
    let x_axis = move || axes.get().x;
    let readout = Memo::new(move |_| {
        let Some(Point { x, .. }) = cursor.get() else {
            return plot.with(Plot::legend);
        };
        let value = x_axis().to_value(x);
        plot.with(|plot| plot.readout(value))
    });
    let seek_to_pixel = move |x: f64| {
        if time_axis {
            player.pause();
            player.seek(axes.get_untracked().x.to_value(x) as u64);
        }
    };
    let playhead = move || {
        let x = x_axis().to_pixel(player.render_time() as f64);
        time_axis.then(|| vertical_line("chart-now", x, HEIGHT))
    };
    let cursor_line = move || {
        let x = cursor.get()?.x.clamp(MARGIN_LEFT, x_axis().end_px);
        Some(vertical_line("chart-cursor", x, HEIGHT))
    };
    let title = Memo::new(move |_| plot.with(|plot| plot.title.clone()));
    let width = move || format_px(size.get().width);
    view! {
        <ChartFrame title=title readout=readout node=node height=HEIGHT cursor=cursor
            x_axis=Memo::new(move |_| axes.get().x) on_pick=seek_to_pixel
            table=move |()| plot.with_untracked(Plot::csv_rows)
        >
            <svg width=width height=format_px(HEIGHT) aria-hidden="true">
                {move || plot.with(|plot| plot_body(plot, axes.get()))}
                {playhead}
                {cursor_line}
            </svg>
        </ChartFrame>
    }
}

fn vertical_line(class: &'static str, x: f64, height: f64) -> impl IntoView {
    let x = format_px(x);
    let [top, bottom] = [MARGIN_TOP, height - MARGIN_BOTTOM].map(format_px);
    view! { <line class=class x1=x.clone() x2=x y1=top y2=bottom></line> }
}

fn x_tick_labels(
    x_axis: Axis,
    height: f64,
    format_value: &dyn Fn(f64) -> String,
) -> impl IntoView + use<> {
    let ticks = x_axis.ticks(MIN_X_TICK_GAP_PX);
    let label = |value: f64| {
        let [x, y] = [x_axis.to_pixel(value), height - MARGIN_BOTTOM + 14.0].map(format_px);
        view! { <text class="chart-tick" x=x y=y text-anchor="middle">{format_value(value)}</text> }
    };
    ticks.into_iter().map(label).collect_view()
}

/// The parts of a chart that depend on neither the playhead nor the cursor. The y axis runs upward,
/// from `start_px` at the bottom to `end_px` at the top.
fn plot_body(plot: &Plot, axes: Axes) -> impl IntoView + use<> {
    let height = axes.y.start_px + MARGIN_BOTTOM;
    let [title_x, title_y] = [axes.x.end_px, height - 3.0].map(format_px);
    let x_title = plot.x_axis.title;
    let x_labels = x_tick_labels(axes.x, height, &|value| plot.x_axis.format_value(value));
    view! {
        {fault_shading(plot, axes)}{expected_bands(plot, axes)}{grid_lines(plot, axes)}
        {x_labels}
        <text class="chart-axis" x=title_x y=title_y text-anchor="end">{x_title}</text>
        {series_lines(plot, axes)}{series_labels(plot, axes)}
    }
}

/// Shades the periods of active faults.
fn fault_shading(plot: &Plot, axes: Axes) -> impl IntoView + use<> {
    let height = axes.y.start_px - MARGIN_TOP;
    let rectangles = plot.shaded_ranges.iter().map(|fault| {
        let (x, end) = (axes.x.to_pixel(fault.start), axes.x.to_pixel(fault.end));
        let width = (end - x).max(1.0);
        let [x, width, y, height] = [x, width, MARGIN_TOP, height].map(format_px);
        view! { <rect class="chart-shade" x=x width=width y=y height=height></rect> }
    });
    rectangles.collect_view()
}

/// Marks the ranges of values that the scenario expects.
fn expected_bands(plot: &Plot, axes: Axes) -> impl IntoView + use<> {
    let (left, right) = (axes.x.start_px, axes.x.end_px);
    let interior = axes.y.end_px + 1.0..axes.y.start_px - 1.0;
    let bands = plot.bands.iter().map(|band| {
        let (top, bottom) = (axes.y.to_pixel(band.high), axes.y.to_pixel(band.low));
        // A band that applies to one series is outlined in that series' color, except where the
        // axis cuts it off.
        let line = plot.lines.iter().find(|line| band.series.as_ref() == Some(&line.name));
        let edges = [top, bottom].into_iter().filter(|edge| interior.contains(edge));
        let edges = edges.filter_map(|edge| {
            let class = line_class(line?.palette_index);
            let path = format!("M{} {}H{}", format_px(left), format_px(edge), format_px(right));
            Some(view! { <path class=format!("{class} edge") d=path></path> })
        });
        let height = (bottom - top).max(2.0);
        view! {
            <rect class="series-band" x=format_px(left) width=format_px(right - left)
                y=format_px(top) height=format_px(height)></rect>
            {edges.collect_view()}
        }
    });
    bands.collect_view()
}

/// A labeled horizontal line at each tick of the y axis.
fn grid_lines(plot: &Plot, axes: Axes) -> impl IntoView + use<> {
    let (left, right) = (axes.x.start_px, axes.x.end_px);
    let lines = axes.y.ticks(MIN_Y_TICK_GAP_PX).into_iter().map(|value| {
        let y = format_px(axes.y.to_pixel(value));
        view! {
            <line class="chart-gridline" x1=format_px(left) x2=format_px(right)
                y1=y.clone() y2=y.clone()></line>
            <text class="chart-tick" x=format_px(left - 6.0) y=y text-anchor="end"
                dominant-baseline="middle">{plot.y_axis.format_value(value)}</text>
        }
    });
    lines.collect_view()
}

fn series_lines(plot: &Plot, axes: Axes) -> impl IntoView + use<> {
    let is_scatter = plot.is_scatter();
    let lines = plot.lines.iter().enumerate().map(|(index, line)| {
        // A line that later lines overlap is drawn wider, so that it stays visible.
        let modifier = match plot.overlap_count(index) {
            _ if is_scatter => " dot",
            0 => "",
            1 => " thick",
            _ => " thicker",
        };
        let class = format!("{}{modifier}", line_class(line.palette_index));
        view! { <path class=class d=line_path(&line.points, axes.x, axes.y)></path> }
    });
    lines.collect_view()
}

/// The position of each series' label, given its last point. Scatter points are labeled in place if
/// there is room, and lines in the right margin.
fn label_positions(plot: &Plot, axes: Axes, ends: &[Point]) -> Vec<Option<Point>> {
    let right = axes.x.end_px;
    if plot.is_scatter() {
        let lengths = plot.lines.iter().map(|line| series_label(&line.name).chars().count());
        let widths: Vec<f64> = lengths.map(|length| length as f64 * CHAR_WIDTH).collect();
        return place_scatter_labels(ends, &widths, axes.x.start_px..right + MARGIN_RIGHT);
    }
    let preferred: Vec<f64> = ends.iter().map(|end| end.y).collect();
    let spread = spread_labels(&preferred, LABEL_GAP, MARGIN_TOP + 4.0, axes.y.start_px);
    spread.into_iter().map(|y| Some(Point::new(right + 16.0, y))).collect()
}

fn series_labels(plot: &Plot, axes: Axes) -> impl IntoView + use<> {
    let is_scatter = plot.is_scatter();
    let ends = plot.last_points(axes.x, axes.y);
    let positions = label_positions(plot, axes, &ends);
    let labels = plot.lines.iter().enumerate().filter_map(|(index, line)| {
        let Point { x, y } = positions[index]?;
        // A label in the margin may have been shifted, so a short line ties it to its series.
        let connector = (!is_scatter && !line.name.is_empty()).then(|| {
            let [x1, y1, x2, y2] = [axes.x.end_px + 1.0, ends[index].y, x - 8.0, y].map(format_px);
            let class = format!("{} lead", line_class(line.palette_index));
            view! { <path class=class d=format!("M{x1} {y1}L{x2} {y2}h5")></path> }
        });
        Some(view! {
            {connector}
            <text class="chart-name" x=format_px(x) y=format_px(y) dominant-baseline="middle">
                {series_label(&line.name)}
            </text>
        })
    });
    labels.collect_view()
}
