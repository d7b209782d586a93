//! Line charts and heat maps, with a mouse and keyboard cursor and an export menu.

use leptos::html;
use leptos::prelude::*;
use wasm_bindgen::JsCast;
use web_sys::{Element, KeyboardEvent, MouseEvent, PointerEvent};

use crate::export::{self, Around, Picture};
use crate::player::Player;
use crate::player::fact::csv;
use crate::widgets::button::Button;
use crate::widgets::measure::size_of;
use crate::widgets::menu::Menu;
use shardlab_layout::chart::{Axis, Plot, apart, cloud, field, path};
use shardlab_layout::point::short;
use shardlab_layout::unit;

const LEFT: f64 = 58.0;
const RIGHT: f64 = 92.0;
const TOP: f64 = 10.0;
const BOTTOM: f64 = 34.0;
const NAME_GAP: f64 = 15.0;
const LETTER: f64 = 6.6;

/// Further series reuse the colors with dashed lines.
const COLORS: usize = 8;

fn line_class(color: usize) -> String {
    let dashed = if color < COLORS { "" } else { " dashed" };
    format!("chart-line hue-{}{dashed}", color % COLORS + 1)
}

/// Truncates a name to fit the margin, keeping the last word that distinguishes `limping, seed 2`
/// from `limping`.
fn named(name: &str) -> String {
    let (cut, room) = (shardlab_layout::history::cut, ((RIGHT - 20.0) / LETTER) as usize);
    match name.split_once(", ").zip(name.rsplit(' ').next()) {
        Some(((party, _), last)) => {
            cut(&format!("{} {last}", cut(party, room.saturating_sub(last.len() + 1))), room)
        }
        None => cut(name, room),
    }
}

/// Menu for CSV, SVG and PNG export.
#[component]
fn Along(
    #[prop(into)] title: Signal<String>,
    drawing: NodeRef<html::Div>,
    #[prop(into)] table: Callback<(), Vec<Vec<String>>>,
) -> impl IntoView {
    let link = move || {
        let base = crate::url::present();
        crate::url::whole(&base)
    };
    let picture = move || {
        let drawing = drawing.get_untracked()?;
        let (title, foot, link) = (title.get_untracked(), document().title(), link());
        let Some(chart) = drawing.query_selector(".chart-drawing svg").ok()? else {
            return Some(Picture::of_tables(
                &drawing,
                Around { title: &title, foot: &foot, link: &link },
            ));
        };
        // The preceding element holds the legend.
        let legend = drawing.previous_element_sibling()?.text_content()?;
        Picture::of(&chart, Around { title: &title, foot: &foot, link: &link }, (0.0, &legend))
    };
    let lines = move |()| {
        let mut lines = table.run(());
        // Strip the best and worst symbols.
        lines.iter_mut().flatten().for_each(|cell| cell.retain(|sign| !['★', '▼'].contains(&sign)));
        // Append the title and the share link as extra columns.
        let width = lines.iter().map(Vec::len).max().unwrap_or(0);
        for (at, line) in lines.iter_mut().enumerate() {
            line.resize(width, String::new());
            line.extend(match at {
                0 => ["title".to_owned(), "run".to_owned()],
                1 => [title.get_untracked(), link()],
                _ => Default::default(),
            });
        }
        let mut text = Vec::new();
        lines.iter().for_each(|line| csv::push_row(&mut text, line));
        export::file(
            &(export::named(&title.get_untracked()) + ".csv"),
            "text/csv",
            &String::from_utf8_lossy(&text),
        );
    };
    view! {
        <Menu label="Export this chart" icon="export">
            <Button label="Export CSV" role_name="chart-csv" on_press=lines />
            <Button label="Export SVG" role_name="chart-svg" on_press=move |()| export::svg(picture().as_ref(), &title.get_untracked()) />
            <Button label="Export PNG" role_name="chart-png" on_press=move |()| export::png(picture().map(|it| it.above(&link())).as_ref(), &title.get_untracked()) />
        </Menu>
    }
}

/// Wraps tables with a title and an export menu.
#[component]
pub fn Tables(#[prop(into)] title: Signal<String>, children: Children) -> impl IntoView {
    let node = NodeRef::<html::Div>::new();
    let table = move |()| {
        node.get_untracked().map_or_else(Vec::new, |it| {
            export::tables::numbers(&it).unwrap_or_else(|| export::tables::lines(&it))
        })
    };
    view! {
        <div class="chart-head" data-role="tables-head"><h3>{move || title.get()}</h3><Along title=title drawing=node table=table /></div>
        <div node_ref=node>{children()}</div>
    }
}

fn over(event: &MouseEvent) -> Option<(f64, f64)> {
    let target = event.current_target()?.dyn_into::<Element>().ok()?;
    let bounds = target.get_bounding_client_rect();
    Some((f64::from(event.client_x()) - bounds.left(), f64::from(event.client_y()) - bounds.top()))
}

/// The common parts of a chart: title, readout, cursor handling and export menu.
#[component]
fn Framed(
    #[prop(into)] title: Signal<String>,
    /// Values at the cursor, or the legend if there is no cursor.
    #[prop(into)]
    read: Signal<String>,
    node: NodeRef<html::Div>,
    #[prop(into)] height: Signal<f64>,
    /// In pixels from the top left corner.
    cursor: RwSignal<Option<(f64, f64)>>,
    /// The cursor's horizontal range, in pixels.
    #[prop(into)]
    reach: Signal<(f64, f64)>,
    /// Called with the x pixel on click or Enter.
    #[prop(into)]
    on_pick: Callback<f64>,
    #[prop(into)] table: Callback<(), Vec<Vec<String>>>,
    children: Children,
) -> impl IntoView {
    let key = move |event: KeyboardEvent| {
        let (from, to) = reach.get_untracked();
        let (x, y) = cursor.get_untracked().unwrap_or((from, 0.0));
        let step = (to - from) / if event.shift_key() { 10.0 } else { 60.0 };
        let next = match event.key().as_str() {
            "ArrowRight" => (x + step, y),
            "ArrowLeft" => (x - step, y),
            "ArrowDown" => (x, y + 12.0),
            "ArrowUp" => (x, y - 12.0),
            "Home" => (from, y),
            "End" => (to, y),
            "Enter" => {
                event.prevent_default();
                event.stop_propagation();
                return on_pick.run(x);
            }
            _ => return,
        };
        event.prevent_default();
        event.stop_propagation();
        let low = (height.get_untracked() - 1.0).max(0.0);
        cursor.set(Some((next.0.clamp(from, to), next.1.clamp(0.0, low))));
    };
    let (said, name) = (read, title);
    view! {
        <figure class="chart">
            <figcaption class="chart-head">
                <h3>{move || title.get()}</h3>
                <Along title=title drawing=node table=table />
            </figcaption>
            <p class="chart-read" aria-hidden="true" title=move || read.get()>{move || read.get()}</p>
            <div class="chart-drawing" node_ref=node style:height=move || format!("{}px", short(height.get()))>
                {children()}
                <div
                    class="chart-hand"
                    role="slider"
                    tabindex="0"
                    aria-label=move || name.get()
                    aria-valuemin="0"
                    aria-valuemax="100"
                    aria-valuenow=move || {
                        let (from, to) = reach.get();
                        let x = cursor.get().map_or(0.0, |cursor| cursor.0 - from);
                        short((x / (to - from).max(1.0) * 100.0).clamp(0.0, 100.0))
                    }
                    aria-valuetext=move || said.get()
                    on:pointermove=move |event: PointerEvent| cursor.set(over(&event))
                    on:pointerleave=move |_| cursor.set(None)
                    on:blur=move |_| cursor.set(None)
                    on:click=move |event: MouseEvent| if let Some((x, _)) = over(&event) { on_pick.run(x) }
                    on:keydown=key
                ></div>
            </div>
        </figure>
    }
}

#[component]
pub fn Chart(
    player: Player,
    #[prop(into)] plot: Signal<Plot>,
    /// The x axis is simulated time: marks the current time and seeks on click.
    #[prop(optional)]
    timed: bool,
) -> impl IntoView {
    const HEIGHT: f64 = 220.0;
    let node = NodeRef::<html::Div>::new();
    let size = size_of(node);
    let cursor = RwSignal::new(None::<(f64, f64)>);
    let axes = Memo::new(move |_| {
        let width = size.get().0.max(LEFT + RIGHT + 40.0);
        plot.with(|plot| plot.axes(LEFT, width - RIGHT, TOP, HEIGHT - BOTTOM))
    });
    let read = Memo::new(move |_| {
        let Some((x, _)) = cursor.get() else {
            return plot.with(Plot::legend);
        };
        let at = axes.get().0.value(x);
        plot.with(|plot| plot.read(at))
    });
    let pick = move |x: f64| {
        if timed {
            player.pause();
            player.seek(axes.get_untracked().0.value(x) as u64);
        }
    };
    let now = move || {
        let at = axes.get().0.at(player.scene_time() as f64);
        timed.then(|| line_at("chart-now", at, HEIGHT))
    };
    view! {
        <Framed title=Memo::new(move |_| plot.with(|plot| plot.title.clone())) read=read node=node
            height=HEIGHT cursor=cursor
            reach=Memo::new(move |_| (LEFT, axes.get().0.to)) on_pick=pick
            table=move |()| plot.with_untracked(Plot::table)
        >
            <svg width=move || short(size.get().0) height=short(HEIGHT) aria-hidden="true">
                {move || plot.with(|plot| drawn(plot, axes.get()))}
                {now}
                {move || cursor.get().map(|(x, _)| line_at("chart-cursor", x.clamp(LEFT, axes.get().0.to), HEIGHT))}
            </svg>
        </Framed>
    }
}

fn line_at(class: &'static str, x: f64, height: f64) -> impl IntoView {
    let x = short(x);
    view! { <line class=class x1=x.clone() x2=x y1=short(TOP) y2=short(height - BOTTOM)></line> }
}

fn feet(across: Axis, height: f64, told: &dyn Fn(f64) -> String) -> impl IntoView + use<> {
    let ticks = across.ticks(74.0);
    let foot = |value: f64| {
        view! { <text class="chart-tick" x=short(across.at(value)) y=short(height - BOTTOM + 14.0) text-anchor="middle">{told(value)}</text> }
    };
    ticks.into_iter().map(foot).collect_view()
}

/// The parts of a chart that depend on neither the clock nor the cursor.
fn drawn(plot: &Plot, (across, up): (Axis, Axis)) -> impl IntoView + use<> {
    let (left, right) = (across.from, across.to);
    let shades = plot.shades.iter().map(|(from, to)| {
        let (x, end) = (across.at(*from), across.at(*to));
        view! { <rect class="chart-shade" x=short(x) width=short((end - x).max(1.0)) y=short(TOP) height=short(up.from - TOP)></rect> }
    });
    let bands = plot.bands.iter().map(|band| {
        let (y, end) = (up.at(band.high), up.at(band.low));
        // A band that applies to one series is outlined in that series' color.
        let line = plot.lines.iter().find(|line| band.of.as_ref() == Some(&line.name));
        let edges = [y, end].into_iter().filter(|edge| (up.to + 1.0..up.from - 1.0).contains(edge));
        let edges = edges.filter_map(|edge| {
            let (class, path) = (line_class(line?.color), format!("M{} {}H{}", short(left), short(edge), short(right)));
            Some(view! { <path class=format!("{class} edge") d=path></path> })
        });
        view! {
            <rect class="course-band" x=short(left) width=short(right - left) y=short(y) height=short((end - y).max(2.0))></rect>
            {edges.collect_view()}
        }
    });
    let rungs = up.ticks(32.0).into_iter().map(|value| {
        let y = short(up.at(value));
        view! {
            <line class="chart-rung" x1=short(left) x2=short(right) y1=y.clone() y2=y.clone()></line>
            <text class="chart-tick" x=short(left - 6.0) y=y text-anchor="end" dominant-baseline="middle">{plot.up.told(value)}</text>
        }
    });
    let dots = plot.is_cloud();
    let lines = plot.lines.iter().enumerate().map(|(at, line)| {
        let more = match plot.covered(at) {
            _ if dots => " dot",
            0 => "",
            1 => " broad",
            _ => " broader",
        };
        view! { <path class=format!("{}{more}", line_class(line.color)) d=path(&line.points, across, up)></path> }
    });
    // Lines are labeled in the margin, scatter points in place.
    let ends = plot.ends(across, up);
    let names = if dots {
        let widths =
            plot.lines.iter().map(|line| named(&line.name).chars().count() as f64 * LETTER);
        cloud(&ends, &widths.collect::<Vec<_>>(), (across.from, right + RIGHT))
    } else {
        let wanted: Vec<f64> = ends.iter().map(|end| end.1).collect();
        let places = apart(&wanted, NAME_GAP, TOP + 4.0, up.from);
        places.into_iter().map(|place| Some((right + 16.0, place))).collect()
    };
    let names = plot.lines.iter().zip(ends).zip(names).filter_map(|((line, (_, y)), place)| {
        let (x, place) = place?;
        let lead = format!("M{} {}L{} {}h5", short(right + 1.0), short(y), short(x - 8.0), short(place));
        Some(view! {
            {(!dots).then(|| view! { <path class=format!("{} lead", line_class(line.color)) d=lead></path> })}
            <text class="chart-name" x=short(x) y=short(place) dominant-baseline="middle">{named(&line.name)}</text>
        })
    });
    let (shades, bands, rungs) =
        (shades.collect_view(), bands.collect_view(), rungs.collect_view());
    let (lines, names) = (lines.collect_view(), names.collect_view());
    let across_said = plot.across.title;
    let feet = feet(across, up.from + BOTTOM, &|value| plot.across.told(value));
    view! {
        {shades}{bands}{rungs}
        {feet}
        <text class="chart-axis" x=short(right) y=short(up.from + BOTTOM - 3.0) text-anchor="end">{across_said}</text>
        {lines}{names}
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Scale {
    pub unit: &'static str,
    /// Displays bucket totals as rates.
    pub rate: bool,
    /// Each lighter shade stands for half the value.
    pub wide: bool,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Heat {
    pub title: &'static str,
    pub scale: Scale,
    pub names: Vec<String>,
    /// One value per time bucket.
    pub rows: Vec<Vec<u64>>,
    pub stretch: f64,
    /// End of the last bucket, in microseconds.
    pub end: f64,
}

impl Heat {
    fn told(&self, amount: u64) -> String {
        let by_second = if self.scale.rate { 1e6 / self.stretch.max(1.0) } else { 1.0 };
        unit::amount(amount as f64 * by_second, self.scale.unit)
    }

    fn most(&self) -> u64 {
        self.rows.iter().flatten().max().copied().unwrap_or(0)
    }
}

#[component]
pub fn HeatMap(player: Player, #[prop(into)] heat: Signal<Heat>) -> impl IntoView {
    let node = NodeRef::<html::Div>::new();
    let size = size_of(node);
    let cursor = RwSignal::new(None::<(f64, f64)>);
    let tall = Memo::new(move |_| {
        let rows = heat.with(|heat| heat.rows.len()).max(1) as f64;
        (180.0 / rows).clamp(3.0, 16.0)
    });
    let height =
        Memo::new(move |_| heat.with(|heat| heat.rows.len()) as f64 * tall.get() + TOP + BOTTOM);
    let across = Memo::new(move |_| {
        let to = size.get().0.max(LEFT + 60.0) - 8.0;
        Axis {
            low: 0.0,
            high: heat.with(|heat| heat.end).max(1.0),
            log: false,
            from: LEFT + 22.0,
            to,
        }
    });
    let cell = move |x: f64, y: f64| {
        let (row, at) = (((y - TOP) / tall.get()) as usize, across.get().value(x));
        heat.with(|heat| {
            let row = row.min(heat.rows.len().saturating_sub(1));
            let column = (at / heat.stretch.max(1.0)) as usize;
            let amount = heat.rows.get(row).and_then(|row| row.get(column)).copied().unwrap_or(0);
            let name = heat.names.get(row).map_or("", String::as_str);
            format!("{name} at {}: {}", unit::time(at), heat.told(amount))
        })
    };
    let read = Memo::new(move |_| match cursor.get() {
        None => heat.with(|heat| {
            let paler = if heat.scale.wide { "; each paler shade is for half" } else { "" };
            format!("The darkest: {}{paler}", heat.told(heat.most()))
        }),
        Some((x, y)) => cell(x, y),
    });
    let pick = move |x: f64| {
        player.pause();
        player.seek(across.get_untracked().value(x) as u64);
    };
    let table = move |()| {
        heat.with_untracked(|heat| {
            let mut lines = vec![vec!["time (us)".to_owned()]];
            let unit = heat.scale.unit.trim_end_matches("/s");
            lines[0].extend(heat.names.iter().map(|name| format!("{name} ({unit})")));
            let columns = heat.rows.iter().map(Vec::len).max().unwrap_or(0);
            lines.extend((0..columns).map(|column| {
                let mut line = vec![short(column as f64 * heat.stretch)];
                let count = |row: &Vec<u64>| row.get(column).copied().unwrap_or(0).to_string();
                line.extend(heat.rows.iter().map(count));
                line
            }));
            lines
        })
    };
    let squares = move || {
        let (across, tall) = (across.get(), tall.get());
        heat.with(|heat| {
            let rows: Vec<&[u64]> = heat.rows.iter().map(Vec::as_slice).collect();
            let columns = (heat.end / heat.stretch.max(1.0)).ceil() as usize;
            let width = across.to - across.from;
            let size = (width, tall * rows.len() as f64);
            let paths = field(&rows, columns, size, heat.scale.wide);
            let place = format!("translate({} {})", short(across.from), short(TOP));
            let path = |(at, path): (usize, String)| view! { <path class=format!("heat-{}", at + 1) d=path></path> };
            // Skip labels when rows are shorter than the text.
            let every = (12.0 / tall).ceil() as usize;
            let names = heat.names.iter().enumerate().step_by(every.max(1)).map(|(at, name)| {
                let y = TOP + (at as f64 + 0.5) * tall;
                view! { <text class="chart-tick" x=short(across.from - 6.0) y=short(y) text-anchor="end" dominant-baseline="middle">{shardlab_layout::history::cut(name, 11)}</text> }
            });
            let names = names.collect_view();
            view! { <g transform=place>{paths.into_iter().enumerate().map(path).collect_view()}</g>{names} }
        })
    };
    view! {
        <Framed title=Memo::new(move |_| heat.with(|heat| heat.title.to_owned())) read=read node=node height=height cursor=cursor
            reach=Memo::new(move |_| (across.get().from, across.get().to)) on_pick=pick table=table
        >
            <svg width=move || short(size.get().0) height=move || short(height.get()) aria-hidden="true">
                {squares}
                {move || feet(across.get(), height.get(), &|value| if value == 0.0 { "0".to_owned() } else { unit::time(value) })}
                {move || line_at("chart-now", across.get().at(player.scene_time() as f64), height.get())}
                {move || cursor.get().map(|(x, _)| line_at("chart-cursor", x.max(across.get().from), height.get()))}
            </svg>
        </Framed>
    }
}
