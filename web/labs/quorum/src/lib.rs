//! Views of the leaderless replication lab: preference lists, hinted handoff and Merkle trees.

pub mod lines;
pub mod trees;

use leptos::prelude::*;
use web_sys::Event;

use lines::Lines;
use shardlab_lab_quorum as quorum;
use shardlab_lab_quorum::view_model::{self, CopyFact};
use shardlab_ui::cluster;
use shardlab_ui::lab::{Bench, Panel};
use shardlab_ui::player::fact::{Form, Session};
use shardlab_ui::player::{Chosen, Player};
use shardlab_ui::views::chart::Tables;

pub const BENCH: Bench = Bench {
    parties: Session::of::<quorum::Process>,
    stage: |ground| {
        cluster::stage_with(ground, |player, cluster, plan| {
            view! { <Lines player=player cluster=cluster plan=plan /> }.into_any()
        })
    },
    word: Some("Ring"),
    legend: &LEGEND,
    courses: &cluster::COURSES,
    until: &["coordinated", "crash", "siblings", "hint", "repair", "collected"],
    panels: &[Panel {
        name: "copies",
        title: "Copies of a key",
        open: true,
        view: |player, _| view! { <Copies player=player /> }.into_any(),
    }],
    places: true,
    first: "quorum 5 nodes, 3 replicas, read 2, write 2",
    ..Bench::PLAIN
};

const LEGEND: [(Form, &str); 5] = [
    (Form::Ask, "request"),
    (Form::Tell, "response"),
    (Form::Data, "a copy"),
    (Form::Rule, "hashes"),
    (Form::Block, "many copies"),
];

/// Shows what each replica stores for the selected key.
#[component]
pub fn Copies(player: Player) -> impl IntoView {
    let found = player.watch_text(move |session| {
        player.beat.track();
        view_model::inspected_copies(session, &player.key.read())
    });
    let key = Memo::new(move |_| {
        found.with(|found| found.as_ref().map(|found| found.key.clone()).unwrap_or_default())
    });
    view! {
        <div class="where" data-role="copies">
            <label class="where-field">
                "Key"
                <input class="field" type="text" data-role="copies-key" spellcheck="false" autocomplete="off"
                    placeholder=move || key.get()
                    prop:value=move || player.key.get()
                    on:input=move |event: Event| player.key.set(event_target_value(&event)) />
            </label>
            <Show
                when=move || found.with(Option::is_some)
                fallback=|| view! { <p class="quiet">"Nobody has written anything yet."</p> }
            >
                <p class="copies-said" data-role="copies-said">
                    {move || found.get().map(|found| view! { <code>{found.key}</code> ": " {found.said} })}
                </p>
                <Tables title="Copies"><table class="metrics copies">
                    <thead><tr><th scope="col">"Preference"</th><th scope="col">"Node"</th><th scope="col">"Holds"</th></tr></thead>
                    <tbody>
                        {move || {
                            let rows = found.get().map_or_else(Vec::new, |found| found.copies);
                            rows.into_iter().map(|copy| row(player, copy)).collect_view()
                        }}
                    </tbody>
                </table></Tables>
            </Show>
            <trees::Trees player=player />
        </div>
    }
}

fn row(player: Player, copy: CopyFact) -> impl IntoView {
    let place = copy.place.map_or_else(|| "stands in".to_owned(), |place| format!("home {place}"));
    let held = match (&copy.values[..], copy.place) {
        ([], Some(_)) => "nothing".to_owned(),
        ([], None) => String::new(),
        (values, _) => values.join(" | "),
    };
    let mut notes = Vec::new();
    if !copy.is_up {
        notes.push("off".to_owned());
    }
    if copy.place.is_some() && !copy.is_newest {
        notes.push("behind".to_owned());
    }
    notes.extend(copy.hints.iter().map(|(home, what)| format!("hint for {home}: {what}")));
    let state = if !copy.is_up {
        "fault"
    } else if copy.is_newest || copy.place.is_none() {
        "good"
    } else {
        "waiting"
    };
    let (name, label) = (copy.name.clone(), copy.name.clone());
    view! {
        <tr class=state data-role="copy" data-node=copy.name>
            <th scope="row">{place}</th>
            <td><button type="button" class="link" on:click=move |_| player.choose(Chosen::Node(name.clone()), false)>{label}</button></td>
            <td>
                <code>{held}</code>
                {(!notes.is_empty()).then(|| view! { <span class="copy-notes">{notes.join(", ")}</span> })}
            </td>
        </tr>
    }
}
