//! A heat map with one row per item and one column per interval of simulated time, called a
//! *bucket*. The parent module supplies the frame, and defines *cursor* and *readout*.

use leptos::html;
use leptos::prelude::*;
use shardlab_layout::chart::{Axis, Shading, heat_map_paths};
use shardlab_layout::history::truncate;
use shardlab_layout::point::{Point, Size, format_fixed, format_px};
use shardlab_layout::unit;

use super::{ChartFrame, MARGIN_BOTTOM, MARGIN_LEFT, MARGIN_TOP, vertical_line, x_tick_labels};
use crate::player::Player;
use crate::widgets::measure::use_element_size;

/// Describes how a heat map's values are formatted and shaded.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct HeatScale {
    /// A unit that `unit::format_value` understands.
    pub unit: &'static str,
    /// Displays bucket totals as rates.
    pub per_second: bool,
    pub shading: Shading,
}

/// A quantity over time for each of several items, such as the requests that each node received.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct HeatMapData {
    pub title: &'static str,
    pub scale: HeatScale,
    pub row_names: Vec<String>,
    /// Each row holds one total per time bucket.
    pub rows: Vec<Vec<u64>>,
    pub bucket_micros: f64,
    /// End of the last bucket, in microseconds.
    pub end_micros: f64,
}

impl HeatMapData {
    fn format_value(&self, amount: u64) -> String {
        if self.scale.shading == Shading::Percent {
            return format!("{amount} %");
        }
        let factor = if self.scale.per_second { 1e6 / self.bucket_micros.max(1.0) } else { 1.0 };
        unit::format_value(amount as f64 * factor, self.scale.unit)
    }

    fn max_value(&self) -> u64 {
        self.rows.iter().flatten().max().copied().unwrap_or(0)
    }

    /// The readout while there is no cursor.
    fn legend(&self) -> String {
        let max = self.format_value(self.max_value());
        match self.scale.shading {
            Shading::Linear => format!("Strongest shade: {max}"),
            Shading::Logarithmic => {
                format!("Strongest shade: {max}; each fainter shade halves the value")
            }
            Shading::Percent => format!("Strongest shade: over 80 %; the peak is {max}"),
        }
    }

    /// The readout for the bucket that contains `micros`. A `row` past the end means the last one.
    fn describe_cell(&self, row: usize, micros: f64) -> String {
        let row = row.min(self.rows.len().saturating_sub(1));
        // The right edge belongs to the last bucket.
        let column = (micros.min(self.end_micros - 1.0) / self.bucket_micros.max(1.0)) as usize;
        let amount = self.rows.get(row).and_then(|row| row.get(column)).copied().unwrap_or(0);
        let name = self.row_names.get(row).map_or("", String::as_str);
        format!("{name} at {}: {}", unit::time(micros), self.format_value(amount))
    }

    /// A header, and then one row per time bucket with its totals rather than rates.
    fn csv_rows(&self) -> Vec<Vec<String>> {
        let unit = self.scale.unit.trim_end_matches("/s");
        let mut header = vec!["time (us)".to_owned()];
        header.extend(self.row_names.iter().map(|name| format!("{name} ({unit})")));
        let mut lines = vec![header];
        for bucket in 0..self.rows.iter().map(Vec::len).max().unwrap_or(0) {
            let start_micros = bucket as f64 * self.bucket_micros;
            let total = |row: &Vec<u64>| row.get(bucket).copied().unwrap_or(0).to_string();
            let mut line = vec![format_fixed(start_micros, /* decimals */ 1)];
            line.extend(self.rows.iter().map(total));
            lines.push(line);
        }
        lines
    }
}

/// The shaded cells of a heat map, and the names of its rows.
fn heat_cells(heat: &HeatMapData, x_axis: Axis, row_height: f64) -> impl IntoView + use<> {
    const TEXT_HEIGHT: f64 = 12.0;
    const MAX_NAME_CHARS: usize = 11;
    let rows: Vec<&[u64]> = heat.rows.iter().map(Vec::as_slice).collect();
    let columns = (heat.end_micros / heat.bucket_micros.max(1.0)).ceil() as usize;
    let size =
        Size { width: x_axis.end_px - x_axis.start_px, height: row_height * rows.len() as f64 };
    let paths = heat_map_paths(&rows, columns, size, heat.scale.shading);
    let shades = paths.into_iter().enumerate().map(|(shade, path)| {
        view! { <path class=format!("heat-{}", shade + 1) d=path></path> }
    });
    // Skip names when rows are shorter than the text.
    let stride = ((TEXT_HEIGHT / row_height).ceil() as usize).max(1);
    let names = heat.row_names.iter().enumerate().step_by(stride).map(|(index, name)| {
        let y = MARGIN_TOP + (index as f64 + 0.5) * row_height;
        let name = truncate(name, MAX_NAME_CHARS);
        view! {
            <text class="chart-tick" x=format_px(x_axis.start_px - 6.0) y=format_px(y)
                text-anchor="end" dominant-baseline="middle">{name}</text>
        }
    });
    let (shades, names) = (shades.collect_view(), names.collect_view());
    let position = format!("translate({} {})", format_px(x_axis.start_px), format_px(MARGIN_TOP));
    view! { <g transform=position>{shades}</g>{names} }
}

fn format_tick(micros: f64) -> String {
    if micros == 0.0 { "0".to_owned() } else { unit::time(micros) }
}

/// A heat map over simulated time. Clicking it seeks to that time.
#[component]
pub fn HeatMap(player: Player, #[prop(into)] heat: Signal<HeatMapData>) -> impl IntoView {
    let node = NodeRef::<html::Div>::new();
    let size = use_element_size(node);
    let cursor = RwSignal::new(None::<Point>);
    let row_height = Memo::new(move |_| {
        let rows = heat.with(|heat| heat.rows.len()).max(1) as f64;
        // Rows share a target height of 180 pixels, within limits that keep them legible.
        (180.0 / rows).clamp(3.0, 16.0)
    });
    let height = Memo::new(move |_| {
        heat.with(|heat| heat.rows.len()) as f64 * row_height.get() + MARGIN_TOP + MARGIN_BOTTOM
    });
    let x_axis = Memo::new(move |_| {
        let end_px = size.get().width.max(MARGIN_LEFT + 60.0) - 8.0;
        Axis {
            low: 0.0,
            high: heat.with(|heat| heat.end_micros).max(1.0),
            log: false,
            start_px: MARGIN_LEFT + 22.0,
            end_px,
        }
    });
    let readout = Memo::new(move |_| {
        let Some(Point { x, y }) = cursor.get() else { return heat.with(HeatMapData::legend) };
        let row = ((y - MARGIN_TOP) / row_height.get()) as usize;
        let micros = x_axis.get().to_value(x);
        heat.with(|heat| heat.describe_cell(row, micros))
    });
    let seek_to_pixel = move |x: f64| {
        player.pause();
        player.seek(x_axis.get_untracked().to_value(x) as u64);
    };
    let table = move |()| heat.with_untracked(HeatMapData::csv_rows);
    let cells = move || {
        let (x_axis, row_height) = (x_axis.get(), row_height.get());
        heat.with(|heat| heat_cells(heat, x_axis, row_height))
    };
    let playhead = move || {
        let x = x_axis.get().to_pixel(player.render_time() as f64);
        vertical_line("chart-now", x, height.get())
    };
    let cursor_line = move || {
        let x = cursor.get()?.x.max(x_axis.get().start_px);
        Some(vertical_line("chart-cursor", x, height.get()))
    };
    let title = Memo::new(move |_| heat.with(|heat| heat.title.to_owned()));
    view! {
        <ChartFrame title=title readout=readout node=node height=height cursor=cursor
            x_axis=x_axis on_pick=seek_to_pixel table=table
        >
            <svg width=move || format_px(size.get().width) height=move || format_px(height.get())
                aria-hidden="true">
                {cells}
                {move || x_tick_labels(x_axis.get(), height.get(), &format_tick)}
                {playhead}
                {cursor_line}
            </svg>
        </ChartFrame>
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn right_edge_reads_the_last_bucket() {
        let heat = HeatMapData {
            rows: vec![vec![3, 7]],
            bucket_micros: 10.0,
            end_micros: 20.0,
            ..HeatMapData::default()
        };
        assert!(heat.describe_cell(0, 20.0).ends_with(": 7"));
    }
}
