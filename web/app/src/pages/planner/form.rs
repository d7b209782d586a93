//! The planner's form. Inputs that differ from their defaults are kept in the URL fragment.

use std::collections::BTreeMap;

use leptos::ev;
use leptos::prelude::*;
use leptos_use_event_listener::use_event_listener;
use shardlab_capacity::{FIELDS, Field, InputError, Inputs, Section};
use shardlab_ui::url::{self, UrlState};

use crate::format_as_sentence;

/// The text of each edited field, by key.
type Edits = BTreeMap<&'static str, String>;

/// The planner's inputs as typed. They are kept as text, so that an invalid one can be corrected.
#[derive(Clone, Copy)]
pub(super) struct Form {
    edits: RwSignal<Edits>,
}

impl Form {
    pub(super) fn from_url() -> Self {
        let edits = RwSignal::new(read_url());
        let _ = use_event_listener(window(), ev::popstate, move |_| {
            let _ = edits.try_set(read_url());
        });
        Self { edits }
    }

    pub(super) fn inputs(self) -> Result<Inputs, InputError> {
        self.edits
            .with(|edits| Inputs::parse(edits.iter().map(|(key, text)| (*key, text.as_str()))))
    }

    fn text(self, field: &Field) -> String {
        self.edits
            .with(|edits| edits.get(field.key).cloned())
            .unwrap_or_else(|| field.default.into())
    }

    fn set(self, field: &Field, text: String) {
        self.edits.update(|edits| {
            if text == field.default {
                edits.remove(field.key);
            } else {
                edits.insert(field.key, text);
            }
            write_url(edits);
        });
    }

    pub(super) fn view(self) -> impl IntoView {
        let sections = [Section::Load, Section::Machine, Section::Assumptions].map(|section| {
            let fields = FIELDS.iter().filter(|field| field.section == section);
            let is_edited =
                |field: &Field| self.edits.with_untracked(|edits| edits.contains_key(field.key));
            // The assumptions are folded away unless the link has changed one of them.
            let is_open = section != Section::Assumptions || fields.clone().any(is_edited);
            let inputs = fields.map(|field| self.input(field)).collect_view();
            view! { <details open=is_open><summary>{section.title()}</summary>{inputs}</details> }
        });
        view! { <div class="planner-form">{sections}</div> }
    }

    fn input(self, field: &'static Field) -> impl IntoView {
        let error = move || field.parse(&self.text(field)).err();
        view! {
            <label>
                <span>{field.label}</span>
                <input class="field" name=field.key autocomplete="off" spellcheck="false"
                    aria-invalid=move || error().is_some().to_string()
                    prop:value=move || self.text(field)
                    on:input=move |event| self.set(field, event_target_value(&event)) />
                {move || error().map(|error| view! { <small>{format_as_sentence(&error.message)}</small> })}
            </label>
        }
    }
}

/// Parses a fragment such as `#planner&writes=30M&reads=20`, ignoring unknown keys.
fn read_url() -> Edits {
    let parse = |parameter: &str| {
        let (key, text) = parameter.split_once('=')?;
        let field = FIELDS.iter().find(|field| field.key == key)?;
        Some((field.key, js_sys::decode_uri_component(text).map_or(text.into(), String::from)))
    };
    url::fragment().split('&').filter_map(parse).collect()
}

fn write_url(edits: &Edits) {
    let mut route = url::PLANNER_ROUTE.to_owned();
    for (key, text) in edits {
        route += &format!("&{key}={}", String::from(js_sys::encode_uri_component(text)));
    }
    url::replace(&UrlState { encoded_scenario: route, ..UrlState::default() });
}
