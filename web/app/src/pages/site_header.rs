//! The site's header and navigation. `static/index.html` repeats their markup.

use leptos::prelude::*;
use shardlab_ui::url;
use shardlab_ui::widgets::icon::Wordmark;
use shardlab_ui::widgets::theme::ThemeSwitch;

use super::gallery::EXAMPLES_ROUTE;

/// The first segment of the course's routes.
pub const LEARN_ROUTE: &str = "learn";

/// The label, route and `data-role` of each link.
const SECTIONS: [(&str, &str, &str); 5] = [
    ("Learn", LEARN_ROUTE, "learn-link"),
    ("Playground", url::NEW_ROUTE, "playground-link"),
    ("Advisor", url::ADVISOR_ROUTE, "advisor-link"),
    ("Planner", url::PLANNER_ROUTE, "planner-link"),
    ("Examples", EXAMPLES_ROUTE, "examples-link"),
];

#[component]
pub fn SiteHeader() -> impl IntoView {
    view! {
        <header class="header wide">
            <a class="wordmark" href="#" aria-label="Shardlab"><Wordmark /></a>
            <SiteNav />
            <div class="header-tools"><ThemeSwitch /></div>
        </header>
    }
}

/// Links to the site's sections. The one on which the component is mounted is marked as current.
#[component]
pub fn SiteNav() -> impl IntoView {
    let current = url::current().encoded_scenario;
    let link = |(label, route, role): (&'static str, &str, &'static str)| {
        let aria_current = (current.split('/').next() == Some(route)).then_some("page");
        view! { <a href=format!("#{route}") data-role=role aria-current=aria_current>{label}</a> }
    };
    let links = SECTIONS.map(link);
    view! { <nav class="site-nav" aria-label="Site">{links}</nav> }
}
