//! Drag and drop of nodes onto or off a diagram. A drop adds a statement to the scenario.

use leptos::prelude::*;
use wasm_bindgen::JsCast;
use web_sys::{Element, PointerEvent};

use shardlab_ui::player::Player;

const DRAG_THRESHOLD_PX: f64 = 8.0;

#[derive(Clone, Debug, PartialEq)]
pub struct Drag {
    /// The statement added on drop.
    pub statement: String,
    /// Whether the node is dragged off a diagram rather than onto one.
    pub removes_node: bool,
    origin: (f64, f64),
    /// Pointer position in viewport coordinates.
    pub position: (f64, f64),
    pub past_drag_threshold: bool,
    pub can_drop: bool,
}

#[derive(Clone, Copy)]
pub struct DragController {
    pub drag: RwSignal<Option<Drag>>,
    just_dragged: RwSignal<bool>,
}

impl DragController {
    #[must_use]
    pub fn new() -> Self {
        Self { drag: RwSignal::new(None), just_dragged: RwSignal::new(false) }
    }

    pub fn start(self, event: &PointerEvent, statement: String, removes_node: bool) {
        if event.button() != 0 {
            return;
        }
        if let Some(element) = event.current_target().and_then(|e| e.dyn_into::<Element>().ok()) {
            // Without pointer capture the drag would end at the element's edge.
            let _ = element.set_pointer_capture(event.pointer_id());
        }
        let position = (f64::from(event.client_x()), f64::from(event.client_y()));
        self.just_dragged.set(false);
        self.drag.set(Some(Drag {
            statement,
            removes_node,
            origin: position,
            position,
            past_drag_threshold: false,
            can_drop: false,
        }));
    }

    pub fn move_to(self, event: &PointerEvent) {
        let position = (f64::from(event.client_x()), f64::from(event.client_y()));
        let Some(mut drag) = self.drag.get_untracked() else { return };
        let (x, y) = (position.0 - drag.origin.0, position.1 - drag.origin.1);
        drag.past_drag_threshold |= x * x + y * y > DRAG_THRESHOLD_PX * DRAG_THRESHOLD_PX;
        drag.position = position;
        drag.can_drop = drag.past_drag_threshold && is_over_diagram(position) != drag.removes_node;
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

fn is_over_diagram(position: (f64, f64)) -> bool {
    document()
        .element_from_point(position.0 as f32, position.1 as f32)
        .and_then(|element| element.closest("[data-role=placement-background]").ok().flatten())
        .is_some()
}
