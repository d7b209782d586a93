//! Drag and drop of nodes onto or off a diagram. A drop adds a statement to the scenario.
//!
//! The toolbar's button can be dragged onto a diagram to add a node, and a node can be dragged off
//! its diagram to remove it. Both elements also respond to clicks, so a press counts as a drag only
//! once the pointer has travelled a few pixels.

use leptos::prelude::*;
use wasm_bindgen::JsCast;
use web_sys::{Element, PointerEvent};

use shardlab_layout::point::Point;
use shardlab_ui::player::Player;

const DRAG_THRESHOLD_PX: f64 = 8.0;
/// The value of `MouseEvent.button` for the left mouse button or a finger.
const PRIMARY_BUTTON: i16 = 0;

/// What a drag does when it is dropped in the right place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DragPurpose {
    /// Must be dropped on a diagram.
    AddNode,
    /// Must be dropped outside all diagrams.
    RemoveNode,
}

/// A press that has not been released yet. Positions are in viewport coordinates.
#[derive(Clone, Debug, PartialEq)]
pub struct Drag {
    /// The statement added on drop.
    pub statement: String,
    pub purpose: DragPurpose,
    origin: Point,
    pub position: Point,
    /// Stays set even if the pointer returns to the origin.
    pub past_drag_threshold: bool,
    /// Whether a release at `position` would add the statement.
    pub can_drop: bool,
}

/// Tracks the drag in progress. Draggable elements forward their pointer events to it.
#[derive(Clone, Copy)]
pub struct DragController {
    pub drag: RwSignal<Option<Drag>>,
    /// The last release ended a drag, so the click that the browser fires next is to be ignored.
    just_dragged: RwSignal<bool>,
}

impl DragController {
    #[must_use]
    pub fn new() -> Self {
        Self { drag: RwSignal::new(None), just_dragged: RwSignal::new(false) }
    }

    pub fn start(self, event: &PointerEvent, statement: String, purpose: DragPurpose) {
        if event.button() != PRIMARY_BUTTON {
            return;
        }
        if let Some(element) =
            event.current_target().and_then(|target| target.dyn_into::<Element>().ok())
        {
            // Without pointer capture the drag would end at the element's edge.
            let _ = element.set_pointer_capture(event.pointer_id());
        }
        let position = viewport_position(event);
        self.just_dragged.set(false);
        self.drag.set(Some(Drag {
            statement,
            purpose,
            origin: position,
            position,
            past_drag_threshold: false,
            can_drop: false,
        }));
    }

    pub fn move_to(self, event: &PointerEvent) {
        let position = viewport_position(event);
        let Some(mut drag) = self.drag.get_untracked() else { return };
        drag.past_drag_threshold |= position.distance(drag.origin) > DRAG_THRESHOLD_PX;
        drag.position = position;
        drag.can_drop = drag.past_drag_threshold
            && match drag.purpose {
                DragPurpose::AddNode => is_over_diagram(position),
                DragPurpose::RemoveNode => !is_over_diagram(position),
            };
        self.drag.set(Some(drag));
    }

    pub fn release(self, player: Player) {
        let Some(drag) = self.drag.get_untracked() else { return };
        self.drag.set(None);
        self.just_dragged.set(drag.past_drag_threshold);
        if drag.can_drop {
            player.inject_statement(&drag.statement);
        }
    }

    /// Abandons the drag. No release follows once the browser takes the pointer over, as to scroll.
    pub fn cancel(self) {
        self.drag.set(None);
    }

    /// Whether the current click merely ends a drag. Clears the flag.
    #[must_use]
    pub fn take_just_dragged(self) -> bool {
        let just_dragged = self.just_dragged.get_untracked();
        self.just_dragged.set(false);
        just_dragged
    }
}

impl Default for DragController {
    fn default() -> Self {
        Self::new()
    }
}

fn viewport_position(event: &PointerEvent) -> Point {
    Point::new(f64::from(event.client_x()), f64::from(event.client_y()))
}

fn is_over_diagram(position: Point) -> bool {
    document()
        .element_from_point(position.x as f32, position.y as f32)
        .and_then(|element| element.closest("[data-role=placement-background]").ok().flatten())
        .is_some()
}
