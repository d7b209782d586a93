//! The examples in `static/advisor`, which are read like the user's own files.

use leptos::prelude::*;
use wasm_bindgen::JsCast;
use wasm_bindgen_futures::JsFuture;
use web_sys::{File, Response};

/// A set of synthetic input files that the user can try.
pub(crate) struct Example {
    /// The folder in `static/advisor`, which is also the example's path in the URL.
    directory: &'static str,
    pub(crate) title: &'static str,
    description: &'static str,
    files: &'static [&'static str],
}

static EXAMPLES: [Example; 3] = [
    Example {
        directory: "helpdesk",
        title: "Help desk",
        description: "A multi-tenant service, with a query log and statistics",
        files: &["schema.sql", "statements.csv", "sizes.csv", "log.csv.gz", "pg_stats.csv"],
    },
    Example {
        directory: "social",
        title: "Social network",
        description: "A follower feed, with query counts and table sizes",
        files: &["schema.sql", "statements.csv", "sizes.csv"],
    },
    Example {
        directory: "shop",
        title: "Online shop",
        description: "A first answer from a schema alone",
        files: &["schema.sql"],
    },
];

pub(crate) fn find(path: &str) -> Option<&'static Example> {
    EXAMPLES.iter().find(|example| example.directory == path)
}

impl Example {
    /// Downloads the files. Returns `None` if any request fails.
    pub(crate) async fn fetch(&self) -> Option<Vec<File>> {
        let mut files = Vec::new();
        for name in self.files {
            let url = shardlab_ui::url::of_file(&format!("advisor/{}/{name}", self.directory));
            let request = window().fetch_with_str(&url);
            let response: Response = JsFuture::from(request).await.ok()?.unchecked_into();
            if !response.ok() {
                return None;
            }
            let contents = JsFuture::from(response.array_buffer().ok()?).await.ok()?;
            files.push(crate::files::create(name, &contents)?);
        }
        Some(files)
    }
}

pub(crate) fn links() -> AnyView {
    let link = |example: &'static Example| {
        view! {
            <a class="card" href=crate::route(example.directory).href()
                data-role="advisor-example">
                <strong>{example.title}</strong>
                <span>{example.description}</span>
            </a>
        }
    };
    view! {
        <div class="advisor-examples">
            <h2>"Or try a synthetic example"</h2>
            {EXAMPLES.iter().map(link).collect_view()}
        </div>
    }
    .into_any()
}
