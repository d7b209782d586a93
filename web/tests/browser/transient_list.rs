//! Regression tests for the memory that removed rows and other short-lived views used to leave
//! behind.

use leptos::prelude::*;
use shardlab_ui::player::memory::bytes_in_use;
use shardlab_ui::subscriptions::unsubscribe_on_cleanup;
use shardlab_ui::widgets::transient_list::transient_list;
use wasm_bindgen_test::wasm_bindgen_test;

use crate::page::sleep;

#[wasm_bindgen_test]
async fn removed_rows_leave_no_memory_behind() {
    const ROWS: u32 = 100;
    shardlab_ui::executor::init();
    let first = RwSignal::new(0_u32);
    let _mounted = leptos::mount::mount_to(document().body().unwrap(), move || {
        let numbers = move || (first.get()..first.get() + ROWS).collect::<Vec<u32>>();
        let row = |number: ReadSignal<u32>| {
            view! { <i class="transient">{move || number.get()}</i> }.into_any()
        };
        transient_list(numbers, |number: &u32| *number, row)
    });
    let mut sizes = Vec::new();
    for round in 1..=50 {
        first.set(round * ROWS);
        sleep(0).await;
        sizes.push(bytes_in_use());
    }
    let shown = document().query_selector(".transient").unwrap().unwrap();
    assert_eq!(shown.text_content().as_deref(), Some("5000"));
    // The last 40 rounds have removed 4,000 rows.
    assert!(sizes[49] < sizes[9] + 20_000, "{sizes:?}");
}

#[wasm_bindgen_test]
async fn unsubscribed_closures_leave_no_memory_behind() {
    shardlab_ui::executor::init();
    let round = RwSignal::new(0_u32);
    let _mounted = leptos::mount::mount_to(document().body().unwrap(), move || {
        let text = move || {
            unsubscribe_on_cleanup();
            round.get()
        };
        let is_shown = move || round.get() % 3 != 2;
        view! { <Show when=is_shown><i class="unsubscribed">{[text; 20]}</i></Show> }
    });
    let mut sizes = Vec::new();
    for next in 0..=121 {
        round.set(next);
        sleep(0).await;
        sizes.push(bytes_in_use());
    }
    // The closures were created in round 120, and still follow their signal.
    let shown = document().query_selector(".unsubscribed").unwrap().unwrap();
    assert_eq!(shown.text_content(), Some("121".repeat(20)));
    assert!(sizes[121] < sizes[22] + 5_000, "{sizes:?}");
}
