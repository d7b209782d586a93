//! Traces how a key is routed, in each cluster of the run and under the rules of real products.

use leptos::prelude::*;
use web_sys::Event;

use shardlab_ui::player::Player;
use shardlab_ui::player::fact::WhereFact;

#[component]
pub fn WhereIs(player: Player) -> impl IntoView {
    let found = Memo::new(move |_| {
        player.text.track();
        player.beat.track();
        let key = player.key.get();
        if key.is_empty() { Vec::new() } else { player.read(|session| session.where_is(&key)) }
    });
    view! {
        <div class="where" data-role="where">
            <label class="where-field">
                "Key"
                <input class="field" type="text" data-role="where-key" placeholder="user:42" spellcheck="false" autocomplete="off"
                    prop:value=move || player.key.get()
                    on:input=move |event: Event| player.key.set(event_target_value(&event)) />
            </label>
            {move || found.get().into_iter().map(one).collect_view()}
        </div>
    }
}

fn one(fact: WhereFact) -> impl IntoView {
    let ours = fact.cluster.is_some();
    let row = |label: String, value: String| view! { <div><dt>{label}</dt><dd>{value}</dd></div> };
    view! {
        <section class="where-one" data-role="where-one" data-rule=fact.rule.clone() data-owner=fact.owner.clone()>
            <h3>{fact.rule.clone()}</h3>
            <dl class="rows">
                {fact.steps.into_iter().map(|(label, value)| row(label.to_owned(), value)).collect_view()}
                {(ours && !fact.owner.is_empty()).then(|| view! { <div><dt>"owner"</dt><dd><strong>{fact.owner.clone()}</strong></dd></div> })}
                {(!fact.copies.is_empty()).then(|| row("copies would go to".to_owned(), fact.copies.join(", ")))}
            </dl>
        </section>
    }
}
