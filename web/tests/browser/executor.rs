//! Regression test for `shardlab_ui::executor`, which ties Leptos tasks to their reactive owner.
//! Without it, an already scheduled effect runs once more after its component is removed.

use leptos::prelude::*;
use wasm_bindgen_test::wasm_bindgen_test;

use crate::page::sleep;

#[wasm_bindgen_test]
async fn nested_effects_do_not_run_after_their_subtree_is_removed() {
    shardlab_ui::executor::init();
    let (tick, runs) = (RwSignal::new(0), StoredValue::new(0));
    let nested = move || {
        runs.update_value(|runs| *runs += 1);
        tick.get()
    };
    let _mounted = leptos::mount::mount_to(document().body().unwrap(), move || {
        view! { <Show when=move || tick.get() == 0><Show when=|| true>{nested}</Show></Show> }
    });
    sleep(0).await;
    tick.set(1);
    sleep(0).await;
    assert_eq!(runs.get_value(), 1);
}
