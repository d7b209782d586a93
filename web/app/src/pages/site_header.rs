//! The site's header and navigation.

use leptos::prelude::*;
use shardlab_ui::url;
use shardlab_ui::widgets::icon::{Icon, Wordmark};
use shardlab_ui::widgets::theme::ThemeSwitch;

/// A link in the site's navigation.
struct Section {
    label: &'static str,
    route: &'static str,
    /// The `data-role` attribute, for tests.
    role: &'static str,
}

const SECTIONS: [Section; 4] = [
    Section { label: "Learn", route: url::LEARN_ROUTE, role: "learn-link" },
    Section { label: "Playground", route: url::NEW_ROUTE, role: "playground-link" },
    Section { label: "Advisor", route: url::ADVISOR_ROUTE, role: "advisor-link" },
    Section { label: "Examples", route: url::EXAMPLES_ROUTE, role: "examples-link" },
];

#[component]
pub fn SiteHeader() -> impl IntoView {
    view! {
        <header class="header wide">
            <a class="wordmark" href=url::href("") aria-label="Shardlab"><Wordmark /></a>
            <SiteNav />
            <div class="header-tools"><ThemeSwitch icon_only=true /></div>
        </header>
    }
}

/// Links to the site's sections, and the search box. The section in which the component is mounted
/// is marked as current. `static/shell/search.js` handles the search, also before the engine loads.
#[component]
pub fn SiteNav() -> impl IntoView {
    let current = url::current().encoded_scenario;
    let section = match current.split('/').next() {
        Some(url::PLANNER_ROUTE) => Some(url::ADVISOR_ROUTE),
        first => first,
    };
    let link = |Section { label, route, role }: Section| {
        let aria_current = (section == Some(route)).then_some("page");
        view! { <a href=url::href(route) data-role=role aria-current=aria_current>{label}</a> }
    };
    let links = SECTIONS.map(link);
    view! {
        <nav class="site-nav" aria-label="Site">
            {links}
            <button type="button" class="button search-button" data-role="search" title="Search (/)"
                aria-haspopup="dialog" aria-keyshortcuts="/ Control+K">
                <Icon name="search" /><span>"Search"</span><kbd aria-hidden="true">"/"</kbd>
            </button>
        </nav>
    }
}

/// The advisor's two steps, of which the capacity planner is the first. `current` is a route.
#[component]
pub fn AdvisorSteps(current: &'static str) -> impl IntoView {
    let steps =
        [("Do I need to shard?", url::PLANNER_ROUTE), ("How should I shard?", url::ADVISOR_ROUTE)];
    let item = |(question, route): (&'static str, &'static str)| {
        let aria_current = (route == current).then_some("step");
        view! { <li><a href=url::href(route) aria-current=aria_current>{question}</a></li> }
    };
    view! { <nav class="advisor-steps" aria-label="Steps of the advisor"><ol>{steps.map(item)}</ol></nav> }
}

/// Saves the whole site in the browser. `static/shell/offline.js` handles the button.
#[component]
pub fn SaveForOffline() -> impl IntoView {
    view! {
        <button type="button" class="button small" data-role="save-offline">
            "Save for offline use"
        </button>
    }
}
