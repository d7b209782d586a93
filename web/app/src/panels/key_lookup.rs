//! The "Key lookup" panel. The user types a key, and the panel traces how it is routed, in each
//! cluster of the run and under the rules of real products.

use leptos::prelude::*;
use web_sys::Event;

use shardlab_layout::wording::readable;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::KeyLookupView;

/// The typed key is kept in the player, so that the stage can mark it too.
#[component]
pub fn KeyLookup(player: Player) -> impl IntoView {
    let lookups = Memo::new(move |_| {
        // Recompute when the scenario text changes, and a few times a second during playback.
        player.text.track();
        player.coarse_revision.track();
        let key = player.lookup_key.get();
        if key.is_empty() { Vec::new() } else { player.read(|session| session.locate_key(&key)) }
    });
    view! {
        <div class="lookup" data-role="lookup">
            <label class="lookup-field">
                "Key"
                <input class="field" type="text" data-role="lookup-key" placeholder="user:42"
                    spellcheck="false" autocomplete="off"
                    prop:value=move || player.lookup_key.get()
                    on:input=move |event: Event| player.lookup_key.set(event_target_value(&event)) />
            </label>
            {move || lookups.get().into_iter().map(lookup_section).collect_view()}
        </div>
    }
}

fn lookup_section(lookup: KeyLookupView) -> impl IntoView {
    // A lookup without a location shows how a real product, such as Redis, would route the key.
    // `system` is the heading for either kind, and `steps` lists the routing's intermediate values.
    let (owner_name, other_replicas) = match lookup.location {
        Some(location) => (location.owner, location.other_replicas),
        None => (None, Vec::new()),
    };
    let row = |label: String, value: String| view! { <div><dt>{label}</dt><dd>{value}</dd></div> };
    let steps = lookup
        .steps
        .into_iter()
        .map(|step| row(step.label.to_owned(), readable(&step.value)))
        .collect_view();
    let owner = owner_name.clone().map(|name| {
        view! { <div><dt>"owner"</dt><dd><strong>{readable(&name)}</strong></dd></div> }
    });
    let replicas =
        (!other_replicas.is_empty()).then(|| row("replicas".to_owned(), other_replicas.join(", ")));
    view! {
        <section class="lookup-result" data-role="lookup-result" data-strategy=lookup.system.clone()
            data-owner=owner_name.unwrap_or_default()>
            <h3>{lookup.system.clone()}</h3>
            <dl class="rows">
                {steps}
                {owner}
                {replicas}
            </dl>
        </section>
    }
}
