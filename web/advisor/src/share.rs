//! The section of the page that creates a share link. A link contains the user's schema, so it is
//! made only on request, and has rows and literal values only if the user opts in.

use leptos::prelude::*;
use shardlab_layout::unit;
use shardlab_ui::export::copy_to_clipboard;
use shardlab_ui::url;
use shardlab_ui::widgets::button::Button;
use shardlab_worker::Worker;

use crate::protocol::{ShareJob, ShareLink};
use crate::report::fold;
use crate::state::State;

pub(crate) fn section(state: State) -> AnyView {
    let worker = Worker::default();
    let includes_values = RwSignal::new(false);
    let link = RwSignal::new(None::<Result<ShareLink, String>>);
    // A link with values must not remain on show after the user opts out.
    Effect::new(move || {
        includes_values.track();
        state.options.track();
        worker.reset();
        link.set(None);
    });
    let create = move |()| {
        let Some(input) = state.parsed.get() else { return };
        let job = ShareJob {
            input,
            options: state.options.get(),
            includes_values: includes_values.get(),
        };
        worker.start(job, move |response| {
            worker.stop();
            link.set(Some(response));
        });
    };
    let outcome = move || match worker.error() {
        Some(error) => Some(Err(error.to_string())),
        None => link.get(),
    };
    let result = move || match outcome() {
        Some(Ok(link)) => link_field(&link),
        Some(Err(error)) => view! { <p class="advisor-error">{error}</p> }.into_any(),
        None => worker.is_running().then_some("Creating the link …").into_any(),
    };
    let content = view! {
        <p>"The link itself contains the schema, the query templates, statistics and your \
            choices. Rows and literal values are left out unless you include them, so the \
            recipient’s figures can differ."</p>
        <label class="advisor-check">
            <input type="checkbox" data-role="advisor-include-values"
                bind:checked=includes_values />
            "Include sampled rows and literal values"
        </label>
        <div><Button label="Create link" data_role="advisor-share" on_press=create /></div>
        <div role="status">{result}</div>
    };
    fold("share", "Share this answer", "As a link that needs no server".into(), content.into_any())
}

fn link_field(link: &ShareLink) -> AnyView {
    let address = url::absolute(&crate::route(&link.encoded));
    let length = unit::with_commas(address.len() as u64);
    let is_copied = RwSignal::new(false);
    let label = Signal::derive(move || if is_copied.get() { "Copied" } else { "Copy" }.to_owned());
    let value = address.clone();
    let copy = move |()| copy_to_clipboard(&address, move |succeeded| is_copied.set(succeeded));
    view! {
        <div class="advisor-form">
            <input class="field" readonly aria-label="Share link" data-role="advisor-share-link"
                prop:value=value />
            <Button label=label on_press=copy />
            <p class="muted">{length}" characters."
                {link.is_thinned.then_some(" The samples were reduced to fit.")}</p>
        </div>
    }
    .into_any()
}
