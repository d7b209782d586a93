//! The syntax-highlighted layer under the text area, with end-of-line diagnostics.

use leptos::html;
use leptos::prelude::*;
use std::collections::HashMap;
use std::sync::Arc;

/// A CSS class for the byte range `start..end`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stretch {
    pub start: usize,
    pub end: usize,
    pub class: &'static str,
}

/// An error or warning for the byte range `start..end`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// One-based.
    pub line: usize,
    pub start: usize,
    pub end: usize,
    pub message: String,
    /// Suggested replacement.
    pub fix: Option<String>,
    /// The statement still runs.
    pub mild: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Run {
    text: String,
    class: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Line {
    pieces: Vec<Run>,
    /// The message and whether it is a warning.
    said: Option<(String, bool)>,
}

/// Splits text into styled segments, ignoring span edges that are not valid offsets.
fn lines(text: &str, stretches: &[Stretch], problems: &[Problem]) -> Vec<Arc<Line>> {
    let mut result = Vec::new();
    let (mut start, mut at) = (0, 0);
    for (index, line) in text.split('\n').enumerate() {
        let end = start + line.len();
        let wrong: Vec<&Problem> = problems.iter().filter(|it| it.line == index + 1).collect();
        while stretches.get(at).is_some_and(|one| one.end <= start) {
            at += 1;
        }
        let here = stretches[at..].iter().take_while(|one| one.start < end);
        let here: Vec<&Stretch> = here.collect();
        let of_stretches = here.iter().flat_map(|one| [one.start, one.end]);
        let of_problems = wrong.iter().flat_map(|one| [one.start, one.end]);
        let mut edges = vec![start, end];
        for edge in of_stretches.chain(of_problems) {
            if (start..end).contains(&edge)
                && text.is_char_boundary(edge)
                && let Err(place) = edges.binary_search(&edge)
            {
                edges.insert(place, edge);
            }
        }
        let pairs = edges.windows(2).map(|pair| (pair[0], pair[1]));
        let pieces = pairs.filter(|(start, end)| start < end).map(|(start, end)| {
            let stretch = here.iter().find(|one| one.start <= start && start < one.end);
            let mut class = stretch.map_or("", |one| one.class).to_owned();
            if wrong.iter().any(|one| one.start <= start && end <= one.end.max(one.start + 1)) {
                class.push_str(" wrong");
            }
            Run { text: text[start..end].to_owned(), class }
        });
        let said = wrong.first().map(|one| (one.message.clone(), one.mild));
        result.push(Arc::new(Line { pieces: pieces.collect(), said }));
        start = end + 1;
    }
    result
}

#[component]
pub fn Print(
    draft: RwSignal<String>,
    stretches: Callback<String, Vec<Stretch>>,
    problems: Signal<Vec<Problem>>,
    /// One-based line to mark as current.
    current: Signal<Option<usize>>,
) -> impl IntoView {
    let node = NodeRef::<html::Pre>::new();
    let printed = Memo::new(move |_| {
        let text = draft.get();
        let marks = stretches.run(text.clone());
        problems.with(|problems| lines(&text, &marks, problems))
    });
    // Move the class directly, rather than have thousands of lines track `current`.
    Effect::new(move || {
        printed.with(|_| ());
        let Some(print) = node.get() else { return };
        let place = current.get().and_then(|line| u32::try_from(line.checked_sub(1)?).ok());
        let here = place.and_then(|place| print.children().item(place));
        if let Ok(Some(before)) = print.query_selector(".current") {
            let _ = before.class_list().remove_1("current");
        }
        if let Some(here) = here {
            let _ = here.class_list().add_1("current");
        }
    });
    view! {
        <pre class="editor-print" aria-hidden="true" node_ref=node>
            <For each=move || numbered(printed.get()) key=Clone::clone let((line, _))>
                {printed_line(&line)}
            </For>
        </pre>
    }
}

/// Pairs each line with its occurrence number, so that identical lines have distinct keys.
fn numbered(lines: Vec<Arc<Line>>) -> Vec<(Arc<Line>, usize)> {
    let mut counts = HashMap::new();
    let number = |line: Arc<Line>| {
        let count = counts.entry(line.clone()).or_insert(0);
        *count += 1;
        (line, *count)
    };
    lines.into_iter().map(number).collect()
}

fn printed_line(line: &Line) -> impl IntoView + use<> {
    let class = match &line.said {
        Some((_, true)) => "editor-line mild",
        Some((_, false)) => "editor-line bad",
        None => "editor-line",
    };
    let pieces = line.pieces.iter().cloned();
    let pieces = pieces.map(|piece| view! { <span class=piece.class>{piece.text}</span> });
    let pieces = pieces.collect_view();
    let said = line.said.clone();
    let said = said.map(|(words, _)| view! { <span class="editor-said">{words}</span> });
    view! { <div class=class>{pieces}{said}</div> }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stretch(start: usize, end: usize, class: &'static str) -> Stretch {
        Stretch { start, end, class }
    }

    #[test]
    fn lines_hold_their_pieces() {
        let result = lines("at 1s\ncrash", &[stretch(0, 2, "when"), stretch(6, 11, "verb")], &[]);
        assert_eq!(result.len(), 2);
        assert_eq!(result[0].pieces[0], Run { text: "at".to_owned(), class: "when".to_owned() });
        assert_eq!(result[1].pieces[0].class, "verb");
    }

    #[test]
    fn a_problem_is_marked_and_said_in_its_line() {
        let message = "no such word".to_owned();
        let problem = Problem { line: 2, start: 6, end: 10, message, fix: None, mild: false };
        let result = lines("at 1s\n\u{63}rsh n1\n", &[], &[problem]);
        assert_eq!(result.len(), 3);
        assert_eq!(
            result[1].pieces[0],
            Run { text: "crsh".to_owned(), class: " wrong".to_owned() }
        );
        assert_eq!(result[1].pieces[1].class, "");
        assert!(
            result[1].said.is_some() && result[0].said.is_none() && result[2].pieces.is_empty()
        );
    }

    #[test]
    fn a_stretch_beyond_the_text_is_harmless() {
        assert_eq!(lines("é", &[stretch(1, 99, "verb")], &[]).len(), 1);
        assert_eq!(lines("", &[], &[]).len(), 1);
    }
}
