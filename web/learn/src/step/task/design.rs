//! The form in which the learner sizes a cluster and adds parts to it.
//!
//! The menus and the parts' forms are the playground's. Here they edit the text of a design instead
//! of the whole scenario, so the traffic, the faults and the goals are out of their reach.

use leptos::prelude::*;
use shardlab_app::lab::closeups::LoadPictures;
use shardlab_app::panels::builder::stepped_menu;
use shardlab_builder::{Choice, ControlView, validate};
use shardlab_course::{Design, DesignControl, Input, Resource, Task};
use shardlab_ui::lab::PartDraft;
use shardlab_ui::player::Player;
use wasm_bindgen::JsCast;
use web_sys::HtmlElement;

use crate::prose::inline;

/// Selects the text fields that are followed by an error. Menus and checkboxes are left out,
/// because they return to their accepted value.
const REFUSED_FIELDS: &str = ".learn-design label:has(+ .builder-feedback) \
                              :is(input:not([type=checkbox]), textarea)";

/// The current design, and the means to change it.
#[derive(Clone, Copy)]
struct Form {
    control: &'static DesignControl,
    player: Player,
    design: Memo<Design>,
    set_value: Callback<String>,
}

impl Form {
    /// Adopts an edited design, unless the challenge or the simulator objects to it.
    fn submit(self, text: &str) -> Result<(), String> {
        let edited = self.control.read(text)?;
        let before = self.design.read_untracked().standalone_scenario();
        validate(self.player.labs.simulation_registry, &before, edited.standalone_scenario())?;
        self.set_value.run(edited.text());
        Ok(())
    }
}

pub(super) fn editor(
    control: &'static DesignControl,
    player: Player,
    value: Signal<String>,
    set_value: Callback<String>,
) -> AnyView {
    // A saved design may no longer fit a challenge that has been revised.
    let design = Memo::new(move |_| {
        control.read(&value.get()).or_else(|_| control.read(&control.start)).unwrap_or_default()
    });
    let form = Form { control, player, design, set_value };
    let adjustable = control.counts.iter().filter(|(_, [least, most])| least < most);
    let rows = adjustable.map(|(resource, bounds)| count_row(form, *resource, *bounds));
    view! {
        <div class="learn-design" data-role="design">
            <div class="builder-section" role="group" aria-label="Cluster">
                {rows.collect_view()}
                <p class="design-bill" role="status" data-role="design-bill">{move || bill(form)}</p>
                <small class="muted">"A part does nothing until your schema has every table that it names."</small>
            </div>
            {part_forms(form)}
        </div>
    }
    .into_any()
}

/// The first field whose text was refused, so that the design differs from what the form shows.
/// Such a text is never part of the answer, and only the document holds it.
pub(super) fn refused_field() -> Option<HtmlElement> {
    document().query_selector(REFUSED_FIELDS).ok()??.dyn_into().ok()
}

/// The load on the machines of a design. It stands beneath the tables, which do not show whether a
/// design can keep up.
pub(super) fn machine_load(task: &Task, player: Player) -> Option<AnyView> {
    let has_design = task.controls.iter().any(|control| matches!(control.input, Input::Design(_)));
    has_design.then(|| {
        view! {
            <div class="design-load"><LoadPictures player /></div>
            <small class="design-load-note muted">
                "The chart starts with the traffic and also counts the statements that test your "
                "design, so it can exceed a goal's p99."
            </small>
        }
        .into_any()
    })
}

fn bill(form: Form) -> String {
    let size = form.design.get().size;
    let machines = format!("{} machines: {}.", size.machines(), size.bill());
    match form.control.regions_of(&size) {
        [] => machines,
        regions => format!("{machines} Storage nodes go in turn to {}.", regions.join(", ")),
    }
}

/// The words that present a resource to the learner.
struct Caption {
    label: &'static str,
    help: &'static str,
}

fn caption(resource: Resource) -> Caption {
    let (label, help) = match resource {
        Resource::Shards => ("Shards", "Each shard holds a share of a table's rows."),
        Resource::Groups => ("Replica groups", "A group of nodes stores one or more shards."),
        Resource::Replicas => ("Replicas", "A write waits for a majority of its shard's replicas."),
        Resource::Machines => ("Storage nodes", "All replicas are spread over these machines."),
        Resource::Regions => ("Regions", "Storage nodes are assigned to the regions in turn."),
        Resource::Joins => ("Nodes to add", "These join one at a time, while traffic continues."),
        Resource::Gateways => ("Gateways", "A gateway plans queries and routes them to shards."),
        Resource::Caches => ("Cache nodes", "These hold the entries of the caches that you add."),
        Resource::Workers => ("Workers", "These run the background parts that you add."),
    };
    Caption { label, help }
}

fn count_row(form: Form, resource: Resource, [least, most]: [u16; 2]) -> AnyView {
    let Caption { label, help } = caption(resource);
    let choice = |count: u16| Choice { value: count.to_string(), label: count.to_string() };
    let menu = Memo::new(move |_| ControlView {
        label,
        value: form.design.read().size.get(resource).unwrap_or(0).to_string(),
        choices: (least..=most).map(choice).collect(),
        is_ordered: true,
        hot_key: None,
    });
    let error = RwSignal::new(None::<String>);
    // Another edit may have removed the reason for a refusal.
    Effect::new(move || {
        form.design.track();
        error.set(None);
    });
    let choose = Callback::new(move |count: String| {
        let mut design = form.design.get_untracked();
        design.size.set(resource, count.parse().unwrap_or(0));
        error.set(form.submit(&design.text()).err());
    });
    let feedback = move || {
        let message = inline(&format!("Not changed: {}.", error.get()?));
        Some(view! { <p class="builder-feedback" role="alert">{message}</p> })
    };
    let id = format!("design-{}s", resource.noun());
    let field = stepped_menu(id.clone(), menu, choose);
    view! {
        <div class="builder-control part-option" data-control=label>
            <label for=id>{label}</label>
            {field}
            <small>{help}</small>
        </div>
        {feedback}
    }
    .into_any()
}

fn part_forms(form: Form) -> Option<AnyView> {
    let offers = &form.control.parts;
    let render = form.player.labs.views().find_map(|lab| lab.part_forms)?;
    let draft = PartDraft {
        text: Memo::new(move |_| form.design.read().text()),
        offers: StoredValue::new(offers.iter().map(|offer| offer.start.clone()).collect()),
        submit: Callback::new(move |text: String| form.submit(&text)),
    };
    (!offers.is_empty()).then(|| render(form.player, draft))
}
