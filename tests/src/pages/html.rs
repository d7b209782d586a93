//! Writes the recorded pages and the sitemap. Each page is a copy of the built `index.html`, with
//! the same scripts. Its Content-Security-Policy differs only in the hash of its inline rules.

use std::path::Path;

use xtask::shell::policy_hash;

use super::styles::StyleSheet;
use super::{Page, Site};
use crate::paths;

const LINK: &str = r#"<link rel="engine""#;
/// With this attribute, the application links to paths instead of fragments.
pub(super) const LINK_WITH_PATHS: &str = r#"<link rel="engine" data-paths"#;
const TITLE: &str = "<title>Shardlab</title>";
const SHELL: &str = r#"<div id="shell"></div>"#;
const STYLE_POLICY: &str = "style-src 'self'";
const STYLE_LINK: &str = r#"<link rel="stylesheet" href=""#;
/// Browsers ignore this relation. `static/shell/site.js` loads the sheet after the first paint.
const DEFERRED_STYLE_LINK: &str = r#"<link rel="deferred-styles" href=""#;
/// The name of the style sheet, beside a page, that only a browser without scripts fetches.
const NO_SCRIPT_STYLES: &str = "noscript.css";

/// The built `index.html`, with its places for a page's title and its recording.
pub(super) struct Template<'a> {
    html: String,
    style_sheet: StyleSheet,
    public_url: Option<&'a str>,
}

pub(super) fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('"', "&quot;")
}

pub(super) fn paragraphs(texts: &[String]) -> String {
    texts.iter().flat_map(|text| ["<p>".to_owned(), escape(text), "</p>".to_owned()]).collect()
}

impl<'a> Template<'a> {
    /// `read_file` returns the text of a file that `html` links to.
    pub(super) fn new(
        html: &str,
        read_file: impl Fn(&str) -> Result<String, String>,
        public_url: Option<&'a str>,
    ) -> Result<Self, String> {
        let places = [LINK, TITLE, SHELL, STYLE_POLICY, STYLE_LINK];
        if let Some(place) = places.iter().find(|place| html.matches(**place).count() != 1) {
            return Err(format!("index.html should contain {place} once"));
        }
        let style_url = html.split(STYLE_LINK).nth(1).and_then(|rest| rest.split('"').next());
        let style_sheet = StyleSheet::parse(&read_file(style_url.unwrap_or_default())?)?;
        Ok(Self { html: html.replace(LINK, LINK_WITH_PATHS), style_sheet, public_url })
    }

    pub(super) fn without_recording(&self) -> &str {
        &self.html
    }

    pub(super) fn write_site(&self, site: &Site, dist: &Path) -> Result<(), String> {
        for (path, page) in site {
            paths::create_dir(&dist.join(path))?;
            paths::write(&dist.join(path).join("index.html"), self.render(path, page))?;
            if !page.wide.rules.is_empty() {
                paths::write(&dist.join(path).join(NO_SCRIPT_STYLES), &page.wide.rules)?;
            }
        }
        // A sitemap and the picture for chats must have absolute URLs.
        let Some(url) = self.public_url else { return Ok(()) };
        let picture = paths::root().join("static/picture/lab.png");
        std::fs::copy(picture, dist.join("picture.png")).map_err(|error| error.to_string())?;
        paths::write(&dist.join("sitemap.xml"), sitemap(url, site))
    }

    fn render(&self, path: &str, page: &Page) -> String {
        let (head, body) = self.html.split_once(SHELL).expect("`new` has found the place");
        let to_root = "../".repeat(path.matches('/').count());
        let body = recording(path, page) + body;
        let rules = self.style_sheet.rules_for(&body);
        let head = head
            .replace(r#"href="./"#, &format!(r#"href="./{to_root}"#))
            .replace(STYLE_POLICY, &format!("{STYLE_POLICY} {}", policy_hash(&rules)))
            .replace(STYLE_LINK, &format!("<style>{rules}</style>{DEFERRED_STYLE_LINK}"))
            .replace(TITLE, &self.metadata(path, page));
        head + &body
    }

    fn metadata(&self, path: &str, page: &Page) -> String {
        let (title, description) = (escape(&page.wide.title), escape(&page.wide.description));
        let address = self.public_url.map_or("./".to_owned(), |url| format!("{url}{path}"));
        let absolute_tags = self.public_url.map_or_default(|url| {
            format!(
                r#"
    <meta property="og:url" content="{address}" />
    <meta property="og:image" content="{url}picture.png" />
    <meta property="og:image:alt" content="A running lab with nodes, messages and verdicts" />
    <meta name="twitter:card" content="summary_large_image" />"#
            )
        });
        format!(
            r#"<title>{title}</title>
    <meta name="description" content="{description}" />
    <link rel="canonical" href="{address}" />
    <meta property="og:type" content="website" />
    <meta property="og:site_name" content="Shardlab" />
    <meta property="og:title" content="{title}" />
    <meta property="og:description" content="{description}" />{absolute_tags}"#
        )
    }
}

/// The first wide still is in the document, and the others wait in templates. A narrow still follows
/// the wide one of its beat, and is left out if it is the same.
fn recording(path: &str, Page { wide, narrow }: &Page) -> String {
    let template =
        |beat: usize, still: &str| format!(r#"<template data-beat="{beat}">{still}</template>"#);
    let mut html = String::new();
    for (beat, (wide, narrow)) in (1..).zip(wide.stills.iter().zip(&narrow.stills)) {
        html += &match beat {
            1 => format!(r#"<div id="shell" data-path="{path}" data-beat="1">{wide}</div>"#),
            _ => template(beat, wide),
        };
        if narrow != wide {
            html += &template(beat, narrow);
        }
    }
    if !wide.rules.is_empty() {
        html +=
            &format!(r#"<noscript><link rel="stylesheet" href="{NO_SCRIPT_STYLES}" /></noscript>"#);
    }
    if !wide.transcript.is_empty() {
        let text = paragraphs(&wide.transcript);
        html += &format!(r#"<section class="shell-transcript" aria-label="Text">{text}</section>"#);
    }
    html
}

fn sitemap(public_url: &str, site: &Site) -> String {
    let entries =
        Vec::from_iter(site.keys().map(|path| format!("<url><loc>{public_url}{path}</loc></url>")));
    format!(
        r#"<?xml version="1.0" encoding="UTF-8"?>
<urlset xmlns="http://www.sitemaps.org/schemas/sitemap/0.9">
{}
</urlset>
"#,
        entries.join("\n")
    )
}

#[cfg(test)]
mod tests {
    use super::super::Recording;
    use super::*;

    fn story(stills: [&str; 2]) -> Recording {
        Recording {
            title: "\"Quorums\" <b>".into(),
            description: "R + W > N & more".into(),
            stills: stills.map(String::from).into(),
            rules: String::new(),
            transcript: vec!["1 < 2".into()],
            search_text: Vec::new(),
            links: Vec::new(),
        }
    }

    #[test]
    fn a_page_has_its_own_metadata_and_finds_the_sites_files() {
        let head =
            format!(r#"{STYLE_POLICY}{TITLE}{STYLE_LINK}./a.css" />{LINK} href="./a.wasm" />"#);
        let built = format!(r#"{head}{SHELL}<script>'href="./'</script>"#);
        let read_file = |_: &str| Ok("p{a:b}.unused{a:b}".to_owned());
        let template = Template::new(&built, read_file, Some("https://example.org/lab/")).unwrap();
        let page = Page { wide: story(["one", "two"]), narrow: story(["one", "2"]) };
        let html = template.render("learn/quorums/", &page);
        for expected in [
            "<title>&quot;Quorums&quot; &lt;b></title>",
            r#"content="R + W > N &amp; more""#,
            r#"<link rel="canonical" href="https://example.org/lab/learn/quorums/" />"#,
            r#"href="./../../a.wasm""#,
            r#"<style>p{a:b}</style><link rel="deferred-styles" href="./../../a.css""#,
            &policy_hash("p{a:b}"),
            r#"one</div><template data-beat="2">two</template><template data-beat="2">2</template>"#,
            "<p>1 &lt; 2</p>",
            // The policy has the script's hash.
            r#"<script>'href="./'</script>"#,
        ] {
            assert!(html.contains(expected), "{expected} is not in {html}");
        }
        let site = Site::from([("learn/quorums/".to_owned(), page)]);
        assert!(sitemap("https://a/", &site).contains("<loc>https://a/learn/quorums/</loc>"));
    }
}
