//! Shows the failure of a web worker, such as a panic or a load error, in the panel that started
//! it.

use leptos::prelude::*;
use shardlab_worker::Worker;

/// Shows an alert, in place of any children, while the worker's last job has failed.
#[component]
pub fn WorkerBoundary(
    /// The worker that runs the job.
    worker: Worker,
    /// Content that is meaningless after a failure.
    #[prop(optional)]
    children: Option<Children>,
) -> impl IntoView {
    let status = Memo::new(move |_| worker.error().map_or(Ok(()), Err));
    let alert = |errors: ArcRwSignal<Errors>| {
        let message = move || errors.read().iter().next().map(|(_, error)| error.to_string());
        view! { <p class="state fault" role="alert">{message}</p> }
    };
    view! {
        <ErrorBoundary fallback=alert>
            {move || status.get()}
            {children.map(|children| children())}
        </ErrorBoundary>
    }
}
