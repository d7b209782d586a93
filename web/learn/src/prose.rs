//! Renders the course's Markdown as views, with figures and glossary terms.
//!
//! A figure such as `{{moved(a)}}` is replaced by that metric of the step's run, or by an ellipsis
//! while there is no value. The first use of each glossary term in a section carries its
//! definition.

use std::collections::BTreeSet;

use leptos::prelude::*;
use leptos::tachys::html::element::custom;
use shardlab_course::figure;
use shardlab_ui::closeup::NameColors;
use shardlab_ui::url::LEARN_ROUTE;
use shardlab_ui::widgets::term::Term;

use crate::model::glossary::{Glossary, TermMatch};
use crate::model::javascript::{self, Token};
use crate::model::library::Step;
use crate::model::markdown::{self, Node};
use crate::step::run::Run;

/// A renderer for the texts of one section. It remembers which terms it has marked, so the texts
/// must be passed in reading order. The default renderer has no glossary and no run.
#[derive(Default)]
pub(crate) struct Prose {
    glossary: Option<&'static Glossary>,
    run: Option<Run>,
    /// The definitions of the terms marked so far.
    defined: BTreeSet<&'static str>,
}

/// Renders one paragraph's content, without marking terms or measuring figures.
pub(crate) fn inline(text: &str) -> AnyView {
    Prose::default().inline(text)
}

/// Renders a block of code with its syntax highlighted.
pub(crate) fn javascript(code: &str) -> AnyView {
    let token = |Token { text, class }: Token<'_>| match class {
        Some(class) => view! { <span class=class>{text.to_owned()}</span> }.into_any(),
        None => text.to_owned().into_any(),
    };
    let tokens = javascript::tokenize(code).into_iter().map(token).collect_view();
    view! { <pre class="learn-code" tabindex="0">{tokens}</pre> }.into_any()
}

/// Passes a link within the course through `href`, so that an embedded course stays embedded.
fn link_target(url: &str) -> String {
    match url.strip_prefix(&format!("#{LEARN_ROUTE}")) {
        Some(path) if path.is_empty() || path.starts_with('/') => {
            crate::href(path.trim_start_matches('/'))
        }
        _ if url.starts_with('#') => shardlab_ui::url::href(url),
        _ => url.to_owned(),
    }
}

impl Prose {
    pub(crate) fn new(step: Step, run: Option<Run>) -> Self {
        let glossary = &step.library.glossary;
        // A term that counts as defined already is never marked.
        let plain_words = step.document.intro.meta.plain_words.iter();
        let defined = plain_words.filter_map(|word| Some(glossary.find(word)?.definition));
        Self { glossary: Some(glossary), run, defined: defined.collect() }
    }

    /// A renderer for a text that belongs to no step, and so has no run.
    pub(crate) fn with_glossary(glossary: &'static Glossary) -> Self {
        Self { glossary: Some(glossary), ..Self::default() }
    }

    /// Counts the terms in `text` as defined, because the reader has already seen that text.
    pub(crate) fn skip_terms_of(&mut self, mut text: &str) {
        while let Some(term) = self.glossary.and_then(|glossary| glossary.find(text)) {
            self.defined.insert(term.definition);
            text = &text[term.bytes.end..];
        }
    }

    /// Renders a text that may have several paragraphs, lists or tables.
    pub(crate) fn blocks(&mut self, text: &str) -> AnyView {
        let content = self.nodes(&markdown::parse(text));
        view! { <div class="prose">{content}</div> }.into_any()
    }

    /// Renders a single paragraph without its enclosing `p` element. The markup of any other text
    /// is shown unparsed.
    pub(crate) fn inline(&mut self, text: &str) -> AnyView {
        match &markdown::parse(text)[..] {
            [Node::Element("p", children)] => self.nodes(children),
            _ => self.text(text),
        }
    }

    fn nodes(&mut self, nodes: &[Node]) -> AnyView {
        nodes.iter().map(|node| self.node(node)).collect_view().into_any()
    }

    /// Renders nodes in which a definition would be out of place, such as links and code.
    fn without_terms(&self, nodes: &[Node]) -> AnyView {
        Self { run: self.run, ..Self::default() }.nodes(nodes)
    }

    fn node(&mut self, node: &Node) -> AnyView {
        match node {
            Node::Text(text) => self.text(text),
            Node::JavaScript(code) => javascript(code),
            Node::Link(url, children) => {
                let content = self.without_terms(children);
                view! { <a href=link_target(url) rel="noreferrer">{content}</a> }.into_any()
            }
            Node::OrderedList(start, items) => {
                let items = self.nodes(items);
                view! { <ol start=start.to_string()>{items}</ol> }.into_any()
            }
            // The scrolling container would clip a definition.
            Node::Element("table", rows) => view! {
                <div class="prose-table" tabindex="0" role="group" aria-label="Table">
                    <table>{self.without_terms(rows)}</table>
                </div>
            }
            .into_any(),
            // A keyboard can scroll a wide block only if it can take the focus.
            Node::Element("pre", children) => {
                view! { <pre tabindex="0">{self.without_terms(children)}</pre> }.into_any()
            }
            // Italics are mostly the titles of papers.
            Node::Element(name @ ("code" | "h2" | "h3" | "em"), children) => {
                custom(*name).child(self.without_terms(children)).into_any()
            }
            Node::Element("strong", children) => self.strong(children),
            Node::Element(name, children) => custom(*name).child(self.nodes(children)).into_any(),
        }
    }

    /// Bold text that names something in the picture takes its color.
    fn strong(&mut self, children: &[Node]) -> AnyView {
        let name = match children {
            [Node::Text(text)] => text.to_lowercase(),
            _ => String::new(),
        };
        let colors = use_context::<NameColors>();
        let color = move || colors.and_then(|NameColors(colors)| colors.read().get(&name).cloned());
        // A term is set in bold where the sentence itself defines it.
        let content = self.without_terms(children);
        view! { <strong class="named" style=("--name-color", color)>{content}</strong> }.into_any()
    }

    fn text(&mut self, text: &str) -> AnyView {
        // A text without a run has no figures, but its code may have double braces.
        let Some(run) = self.run else { return self.mark_terms(text) };
        // Each figure's name is wrapped in NUL characters. After splitting on those, the parts at
        // even positions are prose and the parts at odd positions are names.
        let separated = figure::substitute(text, |name| format!("\0{name}\0"));
        let render = |(index, part): (usize, &str)| {
            let is_prose = index.is_multiple_of(2);
            if is_prose { self.mark_terms(part) } else { Self::figure(run, part) }
        };
        separated.split('\0').enumerate().map(render).collect_view().into_any()
    }

    fn figure(run: Run, name: &str) -> AnyView {
        view! { <b data-figure=name.to_owned()>{run.figure(name.to_owned())}</b> }.into_any()
    }

    /// Attaches a definition to each glossary term that this section has not used before.
    fn mark_terms(&mut self, mut text: &str) -> AnyView {
        let mut parts = Vec::new();
        while let Some(TermMatch { bytes, definition }) =
            self.glossary.and_then(|glossary| glossary.find(text))
        {
            let term = text[bytes.clone()].to_owned();
            parts.push(text[..bytes.start].to_owned().into_any());
            parts.push(if self.defined.insert(definition) {
                // The style sheet shows the definition, since a `title` does not appear on focus.
                view! { <Term term definition attr:title="" /> }.into_any()
            } else {
                term.into_any()
            });
            text = &text[bytes.end..];
        }
        (parts, text.to_owned()).into_any()
    }
}
