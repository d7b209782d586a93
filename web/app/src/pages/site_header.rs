//! The site's header and navigation. `static/index.html` repeats their markup.

use leptos::prelude::*;
use shardlab_ui::url;
use shardlab_ui::widgets::icon::Wordmark;
use shardlab_ui::widgets::theme::ThemeSwitch;

use super::gallery::EXAMPLES_ROUTE;

/// The first segment of the course's routes.
pub const LEARN_ROUTE: &str = "learn";

/// A link in the site's navigation.
struct Section {
    label: &'static str,
    route: &'static str,
    /// The `data-role` attribute, for tests.
    role: &'static str,
}

const SECTIONS: [Section; 5] = [
    Section { label: "Learn", route: LEARN_ROUTE, role: "learn-link" },
    Section { label: "Playground", route: url::NEW_ROUTE, role: "playground-link" },
    Section { label: "Advisor", route: url::ADVISOR_ROUTE, role: "advisor-link" },
    Section { label: "Planner", route: url::PLANNER_ROUTE, role: "planner-link" },
    Section { label: "Examples", route: EXAMPLES_ROUTE, role: "examples-link" },
];

#[component]
pub fn SiteHeader() -> impl IntoView {
    view! {
        <header class="header wide">
            <a class="wordmark" href="#" aria-label="Shardlab"><Wordmark /></a>
            <SiteNav />
            <div class="header-tools"><ThemeSwitch icon_only=true /></div>
        </header>
    }
}

/// Links to the site's sections. The one on which the component is mounted is marked as current.
#[component]
pub fn SiteNav() -> impl IntoView {
    let current = url::current().encoded_scenario;
    let link = |Section { label, route, role }: Section| {
        let aria_current = (current.split('/').next() == Some(route)).then_some("page");
        view! { <a href=format!("#{route}") data-role=role aria-current=aria_current>{label}</a> }
    };
    let links = SECTIONS.map(link);
    view! { <nav class="site-nav" aria-label="Site">{links}</nav> }
}
