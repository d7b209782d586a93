//! Drag and drop of nodes onto or off a diagram. A drop adds a statement to the scenario.

use leptos::prelude::*;
use wasm_bindgen::JsCast;
use web_sys::{Element, PointerEvent};

use shardlab_ui::player::Player;

const FAR: f64 = 8.0;

#[derive(Clone, Debug, PartialEq)]
pub struct Drag {
    /// The statement added on drop.
    pub statement: String,
    /// Whether the node is dragged off a diagram rather than onto one.
    pub out: bool,
    from: (f64, f64),
    /// Pointer position in viewport coordinates.
    pub at: (f64, f64),
    pub far: bool,
    pub ready: bool,
}

#[derive(Clone, Copy)]
pub struct Hand {
    pub drag: RwSignal<Option<Drag>>,
    dropped: RwSignal<bool>,
}

impl Hand {
    #[must_use]
    pub fn new() -> Self {
        Self { drag: RwSignal::new(None), dropped: RwSignal::new(false) }
    }

    pub fn take(self, event: &PointerEvent, statement: String, out: bool) {
        if event.button() != 0 {
            return;
        }
        if let Some(element) = event.current_target().and_then(|e| e.dyn_into::<Element>().ok()) {
            // Without pointer capture the drag would end at the element's edge.
            let _ = element.set_pointer_capture(event.pointer_id());
        }
        let at = (f64::from(event.client_x()), f64::from(event.client_y()));
        self.dropped.set(false);
        self.drag.set(Some(Drag { statement, out, from: at, at, far: false, ready: false }));
    }

    pub fn follow(self, event: &PointerEvent) {
        let at = (f64::from(event.client_x()), f64::from(event.client_y()));
        let Some(mut drag) = self.drag.get_untracked() else { return };
        let (x, y) = (at.0 - drag.from.0, at.1 - drag.from.1);
        drag.far |= x * x + y * y > FAR * FAR;
        drag.at = at;
        drag.ready = drag.far && is_over(at) != drag.out;
        self.drag.set(Some(drag));
    }

    pub fn drop(self, player: Player) {
        let Some(drag) = self.drag.get_untracked() else { return };
        self.drag.set(None);
        self.dropped.set(drag.far);
        if drag.ready {
            player.act(&drag.statement);
        }
    }

    /// Whether the current click merely ends a drag. Clears the flag.
    #[must_use]
    pub fn was_drag(self) -> bool {
        let was = self.dropped.get_untracked();
        self.dropped.set(false);
        was
    }
}

impl Default for Hand {
    fn default() -> Self {
        Self::new()
    }
}

fn is_over(at: (f64, f64)) -> bool {
    document()
        .element_from_point(at.0 as f32, at.1 as f32)
        .and_then(|element| element.closest("[data-role=survey-ground]").ok().flatten())
        .is_some()
}
