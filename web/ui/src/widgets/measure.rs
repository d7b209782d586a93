//! Element size and visibility as signals, for drawings that lay themselves out to fit their
//! container or that pause while off screen.

use leptos::html::ElementType;
use leptos::prelude::*;
use leptos_use_intersection_observer::use_intersection_observer;
use leptos_use_resize_observer::use_resize_observer;
use shardlab_layout::point::Size;
use wasm_bindgen::JsCast;
use web_sys::Element;

/// The client width and height of an element, in whole pixels; zero until it is mounted.
#[must_use]
pub fn use_element_size<E: ElementType<Output: JsCast + Clone>>(node: NodeRef<E>) -> Memo<Size> {
    observe_size(element(node))
}

/// Whether an element intersects the viewport.
#[must_use]
pub fn use_visibility<E: ElementType<Output: JsCast + Clone>>(node: NodeRef<E>) -> Memo<bool> {
    observe_visibility(element(node))
}

/// An element of any type, so that the observers are compiled only once.
type Target = Signal<Option<Element>, LocalStorage>;

fn element<E: ElementType<Output: JsCast + Clone>>(node: NodeRef<E>) -> Target {
    Signal::derive_local(move || node.get().map(JsCast::unchecked_into))
}

fn observe_size(target: Target) -> Memo<Size> {
    let size = RwSignal::new(Size::default());
    let resized = Trigger::new();
    // Redrawing inside the callback could resize the element, which browsers report as an error.
    use_resize_observer(target, move |_, _| request_animation_frame(move || resized.notify()));
    // Also measures on mount, without waiting for the observer's first callback.
    Effect::new(move || {
        resized.track();
        if let Some(element) = target.get() {
            let (width, height) = (element.client_width(), element.client_height());
            size.set(Size { width: width.into(), height: height.into() });
        }
    });
    Memo::new(move |_| size.get())
}

fn observe_visibility(target: Target) -> Memo<bool> {
    let visible = RwSignal::new(false);
    use_intersection_observer(target, move |entries, _| {
        if let Some(entry) = entries.last() {
            visible.try_set(entry.is_intersecting());
        }
    });
    Memo::new(move |_| visible.get())
}
