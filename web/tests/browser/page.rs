//! Mounts the application and drives it through the DOM.

use std::any::Any;
use std::cell::RefCell;

use include_dir::{Dir, include_dir};
use js_sys::{Date, Reflect};
use leptos::prelude::*;
use shardlab_web::Page;
use wasm_bindgen::prelude::*;
use web_sys::{Element, Event, HtmlElement, HtmlTextAreaElement, MouseEvent};

const TIMEOUT_MS: f64 = 30_000.0;
const MAIN_CSS: &str = include_str!("../../../static/style/main.css");
static STYLESHEETS: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/../static/style");

thread_local! {
    /// Dropping this handle unmounts the application. A panic in WebAssembly runs no destructors,
    /// so the handle is global, where the next test can drop it after a failure.
    static MOUNTED: RefCell<Option<Box<dyn Any>>> = const { RefCell::new(None) };
}

#[wasm_bindgen(module = "/tests/browser/probe.js")]
extern "C" {
    pub(crate) async fn sleep(ms: u32);
    /// A running count of scheduled timeouts, requested animation frames and `setInterval` ticks.
    pub(crate) fn timer_activity() -> u32;
    /// The event types of all listeners on the window and the document.
    pub(crate) fn global_listeners() -> Vec<String>;
    /// Makes the next write to the clipboard fail, as if the user had denied the permission.
    pub(crate) fn refuse_next_copy();
    fn take_errors() -> Vec<String>;
    fn take_clipboard() -> Option<String>;
}

/// Mounts the application at `url` with empty storage. Pair with [`close`].
pub(crate) async fn open(url: &str) {
    unmount().await;
    take_errors(); // Discards errors left by the previous test.
    window().local_storage().unwrap().unwrap().clear().unwrap();
    window().history().unwrap().push_state_with_url(&JsValue::NULL, "", Some(url)).unwrap();
    shardlab_ui::executor::init();
    shardlab_web::labs::load_labs().await.unwrap();
    let handle = leptos::mount::mount_to(document().body().unwrap(), || {
        view! { <style>{stylesheet()}</style> <Page /> }
    });
    MOUNTED.set(Some(Box::new(handle)));
}

/// Stands in for the download of an example, since the test server has no data files.
pub(crate) fn provide_example(name: &str, text: &str) {
    shardlab_ui::files::insert(&format!("scenarios/{name}.lab"), text.to_owned());
}

/// Unmounts the application and fails if it panicked or logged a warning.
pub(crate) async fn close() {
    unmount().await;
    assert_no_errors();
}

pub(crate) async fn unmount() {
    drop(MOUNTED.take());
    sleep(50).await;
}

fn assert_no_errors() {
    let errors = take_errors();
    assert!(errors.is_empty(), "the page reported errors:\n{}", errors.join("\n"));
}

/// The stylesheets that main.css imports, in order.
fn stylesheet() -> String {
    let names = MAIN_CSS.split('"').skip(1).step_by(2);
    names.map(|name| STYLESHEETS.get_file(name).unwrap().contents_utf8().unwrap()).collect()
}

/// Polls until `condition` holds; `describe` explains a timeout.
async fn poll(condition: impl Fn() -> bool, describe: impl Fn() -> String) {
    let deadline = Date::now() + TIMEOUT_MS;
    // Sleeping first lets pending effects update the DOM.
    loop {
        sleep(10).await;
        assert_no_errors();
        if condition() {
            return;
        }
        assert!(Date::now() < deadline, "timed out waiting for {}", describe());
    }
}

pub(crate) async fn wait_until(description: &str, condition: impl Fn() -> bool) {
    poll(condition, || description.to_owned()).await;
}

pub(crate) fn query_all(selector: &str) -> Vec<Element> {
    let nodes = document().query_selector_all(selector).unwrap();
    (0..nodes.length()).map(|index| nodes.get(index).unwrap().unchecked_into()).collect()
}

/// Waits for an element that matches `selector`.
pub(crate) async fn find(selector: &str) -> Element {
    wait_until(selector, || !query_all(selector).is_empty()).await;
    query_all(selector).remove(0)
}

pub(crate) async fn expect_count(selector: &str, expected: usize) {
    let count = || query_all(selector).len();
    poll(|| count() == expected, || format!("{expected} of {selector}, found {}", count())).await;
}

/// Waits until the text of the elements that match `selector` contains `expected`.
pub(crate) async fn expect_text(selector: &str, expected: &str) {
    let text =
        || query_all(selector).iter().filter_map(|node| node.text_content()).collect::<String>();
    let describe = || format!("{expected:?} in {selector}, found {:?}", text());
    poll(|| text().contains(expected), describe).await;
}

/// The scenario in the editor; empty until the editor has rendered.
pub(crate) fn scenario() -> String {
    let editor = query_all(".editor-field").pop();
    editor.map_or_default(|editor| editor.unchecked_into::<HtmlTextAreaElement>().value())
}

pub(crate) async fn expect_scenario(expected: &str) {
    poll(|| scenario() == expected, || format!("{expected:?}, found {:?}", scenario())).await;
}

/// The simulated time in microseconds.
pub(crate) fn clock() -> Option<u64> {
    query_all("[data-role=clock]").pop()?.get_attribute("data-at")?.parse().ok()
}

pub(crate) async fn expect_clock(micros: u64) {
    poll(|| clock() == Some(micros), || format!("time {micros}, found {:?}", clock())).await;
}

pub(crate) async fn click(selector: &str) {
    let event = MouseEvent::new("click").unwrap();
    let (bubbles, cancelable) = (true, true);
    event.init_event_with_bubbles_and_cancelable("click", bubbles, cancelable);
    find(selector).await.dispatch_event(&event).unwrap();
}

/// Replaces the value of an input or text area.
pub(crate) async fn fill(selector: &str, value: &str) {
    let field = find(selector).await;
    Reflect::set(&field, &"value".into(), &value.into()).unwrap();
    field.dispatch_event(&Event::new("input").unwrap()).unwrap();
}

pub(crate) async fn focus(selector: &str) -> Element {
    let element = find(selector).await;
    element.unchecked_ref::<HtmlElement>().focus().unwrap();
    assert_eq!(document().active_element().as_ref(), Some(&element), "cannot focus {selector}");
    element
}

/// Starts or pauses playback. The button toggles, so it is clicked only if the state differs.
pub(crate) async fn set_playing(playing: bool) {
    let button = find("[data-role=play]").await;
    if (button.get_attribute("aria-label").unwrap() == "Pause") != playing {
        button.unchecked_ref::<HtmlElement>().click();
    }
}

/// Clicks Share and returns the link that it copied.
pub(crate) async fn share() -> String {
    click("[data-role=share]").await;
    expect_text("[data-role=notice]", "clipboard").await;
    take_clipboard().expect("Share copies a link")
}
