//! Fetches the parts of the page that a view needs, such as a lab, and reports on the download
//! meanwhile.
//!
//! Without its labs, a scenario has errors. A link is therefore opened only after the download,
//! which keeps its time and its selection valid. A scenario can also come to need a lab through an
//! edit, and is then parsed a second time.

use leptos::ev;
use leptos::prelude::*;
use leptos_use_event_listener::use_event_listener;
use shardlab_ui::download::Download;
use shardlab_ui::player::Player;
use shardlab_ui::shell::DOWNLOAD_PROGRESS_EVENT;
use shardlab_ui::widgets::button::Button;
use web_sys::CustomEvent;

/// Shows `content` once everything that it needs has been downloaded.
///
/// `missing` returns the next download, and is asked again after each one. Meanwhile, `frame`
/// receives a view of the download's progress and places it on the page. Once `content` is shown,
/// it stays, even if `missing` names another download later.
pub fn after_downloads(
    missing: impl Fn() -> Option<Download> + Send + Sync + 'static,
    frame: impl Fn(AnyView) -> AnyView + Send + Sync + 'static,
    content: impl Fn() -> AnyView + Send + Sync + 'static,
) -> AnyView {
    let queue = DownloadQueue::new(missing);
    let is_ready =
        Memo::new(move |was_ready: Option<&bool>| was_ready == Some(&true) || queue.is_empty());
    let waiting = move || untrack(|| frame(queue.status(|| ())));
    view! { <Show when=move || is_ready.get() fallback=waiting>{untrack(&content)}</Show> }
        .into_any()
}

/// Like [`after_downloads`], for a view of one value. `find` returns that value, or else the next
/// download that it needs.
pub fn with_downloaded<T: 'static>(
    find: impl Fn() -> Result<T, Download> + Clone + Send + Sync + 'static,
    frame: impl Fn(AnyView) -> AnyView + Send + Sync + 'static,
    content: impl Fn(T) -> AnyView + Send + Sync + 'static,
) -> AnyView {
    let find_again = find.clone();
    after_downloads(move || find().err(), frame, move || find_again().ok().map(&content).into_any())
}

/// Covers the stage while an edit has made the open scenario wait for a download.
#[component]
pub fn DownloadAfterEdit(player: Player) -> impl IntoView {
    let queue = DownloadQueue::new(move || player.labs.missing_download(&player.text.read()));
    view! {
        <Show when=move || !queue.is_empty()>
            <div class="stage-download">{queue.status(move || player.reparse())}</div>
        </Show>
    }
}

/// The downloads for which a view is waiting.
#[derive(Clone, Copy)]
struct DownloadQueue {
    /// Changes only with the download's name, so that typing does not restart one that has failed.
    next: Memo<Option<Download>>,
    /// Makes `next` ask again, since a completed download changes no signal by itself.
    arrived: Trigger,
}

impl DownloadQueue {
    fn new(missing: impl Fn() -> Option<Download> + Send + Sync + 'static) -> Self {
        let arrived = Trigger::new();
        let next = Memo::new(move |_| {
            arrived.track();
            missing()
        });
        Self { next, arrived }
    }

    fn is_empty(self) -> bool {
        self.next.read().is_none()
    }

    /// A view that runs the downloads for as long as it is shown.
    fn status(self, on_arrival: impl Fn() + Send + Sync + 'static) -> AnyView {
        let on_loaded = Callback::new(move |()| {
            on_arrival();
            self.arrived.notify();
        });
        view! {
            <For each=move || self.next.get() key=|download| (download.name, download.file) let(download)>
                <DownloadStatus download on_loaded />
            </For>
        }
        .into_any()
    }
}

/// Starts the download, shows its progress, and offers to repeat it if it fails.
#[component]
fn DownloadStatus(download: Download, on_loaded: Callback<()>) -> impl IntoView {
    let failure = RwSignal::new(None::<String>);
    let fraction = RwSignal::new(0.0);
    let progress_event = ev::Custom::<CustomEvent>::new(DOWNLOAD_PROGRESS_EVENT);
    let _ = use_event_listener(window(), progress_event, move |event: CustomEvent| {
        fraction.set(event.detail().as_f64().unwrap_or_default());
    });
    let start = move || {
        failure.set(None);
        fraction.set(0.0);
        // A task of Leptos would be cancelled along with the Retry button that started it.
        wasm_bindgen_futures::spawn_local(async move {
            let result = download.run().await;
            // The user may have left the page in the meantime.
            if !failure.is_disposed() {
                result.map_or_else(|reason| failure.set(Some(reason)), |()| on_loaded.run(()));
            }
        });
    };
    start();
    let has_failed = move || failure.read().is_some();
    // The button stays during a second attempt, so that it keeps the keyboard focus.
    let offers_retry =
        Memo::new(move |offered: Option<&bool>| offered == Some(&true) || has_failed());
    let retry = move |()| {
        if failure.read_untracked().is_some() {
            start();
        }
    };
    let sentence = move || failure.get().unwrap_or_else(|| format!("Loading {} …", download.name));
    view! {
        <div class="download-status" class:failed=has_failed data-role="download" data-pending>
            <span class="shell-bar" aria-hidden="true">
                <span style:transform=move || format!("scaleX({})", fraction.get())></span>
            </span>
            <p role="status">{sentence}</p>
            <Show when=move || offers_retry.get()>
                <Button label="Retry" class="main" data_role="retry-download" on_press=retry />
            </Show>
        </div>
    }
}
