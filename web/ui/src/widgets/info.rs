//! A button that reveals background information, such as what a playground does not model.

use leptos::prelude::*;

use super::menu::Menu;

#[component]
pub fn InfoButton(#[prop(into)] label: String, children: ChildrenFn) -> impl IntoView {
    view! {
        <div class="info" data-role="info">
            // The text can take the focus, so that a keyboard or screen reader reaches it without
            // leaving the menu, which would close it.
            <Menu label icon="info"><div class="info-text" tabindex="0">{children()}</div></Menu>
        </div>
    }
}
