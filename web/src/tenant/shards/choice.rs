//! Cells of a heat map are chosen by a pointer or by keys: they can be looked at closer, and show the operations behind them.

use shardlab_view::prelude::*;
use wasm_bindgen::JsCast;
use web_sys::{Element, KeyboardEvent, PointerEvent};

use crate::layout::unit;
use crate::player::Player;
use crate::views::event::EventList;
use crate::widgets::button::Button;
use shardlab::labs::shards::Process;
use shardlab::labs::shards::heat::{Area, Map, Part, operations};

/// So many operations are listed.
const LISTED: usize = 8;

/// What is chosen of the map of a store.
#[derive(Clone, Copy)]
pub(super) struct Choice {
    player: Player,
    store: usize,
    map: Signal<Option<Map>>,
    zoom: RwSignal<Option<Area>>,
    area: RwSignal<Option<Area>>,
    /// The column and row at which the choice began, and those up to which it goes.
    corners: StoredValue<[[usize; 2]; 2]>,
}

impl Choice {
    pub(super) fn new(
        player: Player,
        store: usize,
        map: Signal<Option<Map>>,
        zoom: RwSignal<Option<Area>>,
    ) -> Self {
        Self {
            player,
            store,
            map,
            zoom,
            area: RwSignal::new(None),
            corners: StoredValue::new([[0; 2]; 2]),
        }
    }

    /// Chooses a cell, or all up to it. It is told the last one and how many columns and rows there are.
    fn choose(self, widens: bool, cell: &dyn Fn(usize, usize, usize) -> usize) {
        // The map would change under the hand.
        self.player.pause();
        let Some(map) = self.map.get_untracked() else { return };
        let ([first, last], size) = (self.corners.get_value(), [map.columns(), map.rows.len()]);
        let next = [0, 1].map(|axis| cell(axis, last[axis], size[axis]).min(size[axis] - 1));
        let first = if widens { [0, 1].map(|axis| first[axis].min(size[axis] - 1)) } else { next };
        self.corners.set_value([first, next]);
        let area = map.area(first, next);
        if self.area.get_untracked() != area {
            self.area.set(area);
        }
    }

    fn point(self, event: &PointerEvent, widens: bool) {
        let Some(frame) = event.current_target() else { return };
        let frame = frame.unchecked_into::<Element>().get_bounding_client_rect();
        let shares = [
            (f64::from(event.client_x()) - frame.left()) / frame.width(),
            (f64::from(event.client_y()) - frame.top()) / frame.height(),
        ];
        self.choose(widens, &|axis, _, size| (shares[axis] * size as f64) as usize);
    }

    fn key(self, event: &KeyboardEvent) {
        let is_chosen = self.area.with_untracked(Option::is_some);
        let go = |by: [isize; 2]| {
            let step = |axis: usize, at: usize, _| {
                at.saturating_add_signed(by[axis] * isize::from(is_chosen))
            };
            self.choose(event.shift_key() && is_chosen, &step);
        };
        match &*event.key() {
            "ArrowLeft" => go([-1, 0]),
            "ArrowRight" => go([1, 0]),
            "ArrowUp" => go([0, -1]),
            "ArrowDown" => go([0, 1]),
            "Enter" if is_chosen => self.look(self.area.get_untracked()),
            "Escape" if is_chosen || self.zoom.with_untracked(Option::is_some) => self.look(None),
            _ => return,
        }
        event.prevent_default();
        event.stop_propagation();
    }

    /// Shows an area alone, or everything.
    fn look(self, area: Option<Area>) {
        self.zoom.set(area);
        self.area.set(None);
        self.corners.set_value([[0; 2]; 2]);
    }

    /// The picture of the map, as something in which one chooses.
    pub(super) fn frame(self, picture: View) -> View {
        let mark = move || {
            let (map, area) = (self.map.get()?, self.area.get()?);
            let [columns, rows] = map.cells(&area);
            let share = |part: usize, all: usize| part as f64 * 100.0 / all as f64;
            let (left, width) =
                (share(columns.start, map.columns()), share(columns.len(), map.columns()));
            let (top, height) =
                (share(rows.start, map.rows.len()), share(rows.len(), map.rows.len()));
            let style = format!(
                "left: {left:.1}%; width: {width:.1}%; top: {top:.1}%; height: {height:.1}%"
            );
            (width * height > 0.0).then(|| view! { <i style=style></i> })
        };
        view! {
            <div class="heat-frame" data-role="heat-frame" tabindex="0" role="application"
                aria-label="Heat map. Arrows choose a cell, with Shift several; Enter zooms in, Escape out."
                on:keydown=move |event: KeyboardEvent| self.key(&event)
                on:pointerdown=move |event: PointerEvent| self.point(&event, event.shift_key())
                on:pointermove=move |event: PointerEvent| if event.buttons() == 1 { self.point(&event, true) }>
                {picture}{mark}
            </div>
        }
    }

    /// What can be done with the chosen cells, and their operations.
    pub(super) fn chosen(self) -> View {
        let Self { player, store, zoom, area, .. } = self;
        let behind = Signal::memo(move || {
            let area = area.get()?;
            player.beat.track();
            player.read(|session| {
                let (view, mut count) = (session.views::<Process>().nth(store)?, 0);
                let events = session.story(|past| {
                    let found = operations(past, view, &area, LISTED);
                    count = found.0;
                    found.1
                });
                Some((said(&area, count), events))
            })
        });
        let words = move || match (behind.get(), zoom.get()) {
            (Some((words, _)), _) => words,
            (None, Some(zoom)) => format!("{}.", named(&zoom)),
            (None, None) => "Choose cells to see their operations.".to_owned(),
        };
        let events = Signal::memo(move || behind.get().map(|it| it.1).unwrap_or_default());
        view! {
            <p class="quiet" role="status" data-role="heat-chosen">{words}</p>
            <div class="button-row">
                <Button label="Zoom in" class="small" role_name="heat-in" disabled=Signal::memo(move || area.with(Option::is_none))
                    on_press=move |()| self.look(area.get_untracked()) />
                <Button label="Zoom out" class="small" role_name="heat-out" disabled=Signal::memo(move || zoom.with(Option::is_none))
                    on_press=move |()| self.look(None) />
            </div>
            <div data-role="heat-operations"><EventList player=player events=events /></div>
        }
    }
}

fn named(area: &Area) -> String {
    let part = match &area.part {
        Part::Shards(one) if one.len() == 1 => format!("s{}", one.start),
        Part::Shards(some) => format!("s{} to s{}", some.start, some.end - 1),
        Part::Keys(first, next) => {
            let first = if first.is_empty() { String::new() } else { format!(" from {first}") };
            format!(
                "Keys{first}{}",
                next.as_ref().map(|it| format!(" before {it}")).unwrap_or_default()
            )
        }
    };
    format!("{part}, {} to {}", unit::time(area.from.0 as f64), unit::time(area.upto.0 as f64))
}

fn said(area: &Area, count: usize) -> String {
    let many = match count {
        0 => "no operation was open".to_owned(),
        1 => "1 operation was open".to_owned(),
        _ => {
            format!("{} operations were open; the slowest are listed", unit::grouped(count as u64))
        }
    };
    format!("{}: {many}.", named(area))
}
