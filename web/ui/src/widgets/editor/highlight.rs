//! The syntax-highlighted layer under the editor's text area.
//!
//! A text area cannot color its contents, so its text is transparent and this copy shows through.
//! Each line is cut into segments wherever a highlight span or a diagnostic starts or ends. For
//! example, in `crsh n1` with an error on the first word, `crsh` is one segment, which gets the
//! class `invalid`. Lines are keyed by their content, so typing rerenders only the changed ones.

use leptos::html;
use leptos::prelude::*;
use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;

/// A CSS class for the byte range `start..end`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HighlightSpan {
    pub start: usize,
    pub end: usize,
    pub class: &'static str,
}

/// An error or warning for the byte range `start..end`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EditorDiagnostic {
    /// One-based.
    pub line: usize,
    pub start: usize,
    pub end: usize,
    pub message: String,
    /// Suggested replacement.
    pub fix: Option<String>,
    /// Unlike an error, a warning does not keep the statement on this line from running.
    pub is_warning: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Segment {
    text: String,
    class: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Line {
    segments: Vec<Segment>,
    /// The line's first error, or else its first warning.
    diagnostic: Option<LineDiagnostic>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct LineDiagnostic {
    message: String,
    is_warning: bool,
}

/// A line as an item of the rendered list, whose keys must be distinct even if lines are identical.
#[derive(Clone, PartialEq, Eq, Hash)]
struct KeyedLine {
    line: Arc<Line>,
    /// Counts the identical lines up to and including this one.
    occurrence: usize,
}

/// Splits the text into lines of styled segments. `spans` must be in text order.
fn highlight_lines(
    text: &str,
    spans: &[HighlightSpan],
    diagnostics: &[EditorDiagnostic],
) -> Vec<Arc<Line>> {
    let mut result = Vec::new();
    let (mut start, mut first_span) = (0, 0);
    for (index, line) in text.split('\n').enumerate() {
        let end = start + line.len();
        let line_diagnostics: Vec<&EditorDiagnostic> =
            diagnostics.iter().filter(|diagnostic| diagnostic.line == index + 1).collect();
        // Skip the spans that end before this line. They cannot matter to later lines either.
        while spans.get(first_span).is_some_and(|span| span.end <= start) {
            first_span += 1;
        }
        let span_count = spans[first_span..].iter().take_while(|span| span.start < end).count();
        let line_spans = &spans[first_span..first_span + span_count];
        let segments = split_line(text, start..end, line_spans, &line_diagnostics);
        let most_severe = line_diagnostics.iter().min_by_key(|diagnostic| diagnostic.is_warning);
        let diagnostic = most_severe.map(|diagnostic| LineDiagnostic {
            message: diagnostic.message.clone(),
            is_warning: diagnostic.is_warning,
        });
        result.push(Arc::new(Line { segments, diagnostic }));
        start = end + 1;
    }
    result
}

/// Cuts the bytes `line` of `text` at the starts and ends ("edges") of spans and diagnostics.
fn split_line(
    text: &str,
    line: Range<usize>,
    spans: &[HighlightSpan],
    diagnostics: &[&EditorDiagnostic],
) -> Vec<Segment> {
    let span_edges = spans.iter().flat_map(|span| [span.start, span.end]);
    let diagnostic_edges =
        diagnostics.iter().flat_map(|diagnostic| [diagnostic.start, diagnostic.end]);
    let mut edges = vec![line.start, line.end];
    for edge in span_edges.chain(diagnostic_edges) {
        // Diagnostics lag behind typing, so an edge may be no valid offset in the current text.
        if line.contains(&edge)
            && text.is_char_boundary(edge)
            && let Err(position) = edges.binary_search(&edge)
        {
            edges.insert(position, edge);
        }
    }
    let segment = |start: usize, end: usize| {
        let span = spans.iter().find(|span| span.start <= start && start < span.end);
        let mut class = span.map_or("", |span| span.class).to_owned();
        // An empty diagnostic range marks the segment that starts there.
        let is_invalid = diagnostics.iter().any(|diagnostic| {
            diagnostic.start == start || (diagnostic.start < start && end <= diagnostic.end)
        });
        if is_invalid {
            class.push_str(" invalid");
        }
        Segment { text: text[start..end].to_owned(), class }
    };
    let nonempty = edges.windows(2).filter(|pair| pair[0] < pair[1]);
    nonempty.map(|pair| segment(pair[0], pair[1])).collect()
}

#[component]
pub fn HighlightedText(
    /// The current contents of the text area.
    draft: RwSignal<String>,
    compute_highlights: Callback<String, Vec<HighlightSpan>>,
    diagnostics: Signal<Vec<EditorDiagnostic>>,
    /// One-based line to mark as current.
    current_line: Signal<Option<usize>>,
) -> impl IntoView {
    let node = NodeRef::<html::Pre>::new();
    let highlighted = Memo::new(move |_| {
        let text = draft.get();
        let spans = compute_highlights.run(text.clone());
        diagnostics.with(|diagnostics| highlight_lines(&text, &spans, diagnostics))
    });
    // Move the `current` CSS class in the DOM directly, so that thousands of lines need not each
    // subscribe to `current_line`.
    Effect::new(move || {
        // Subscribe to `highlighted`, because re-rendered lines lose the class.
        highlighted.with(|_| ());
        let Some(pre_element) = node.get() else { return };
        let position = current_line.get().and_then(|line| u32::try_from(line.checked_sub(1)?).ok());
        let element = position.and_then(|position| pre_element.children().item(position));
        if let Ok(Some(previous)) = pre_element.query_selector(".current") {
            let _ = previous.class_list().remove_1("current");
        }
        if let Some(element) = element {
            let _ = element.class_list().add_1("current");
        }
    });
    view! {
        <pre class="editor-highlight" aria-hidden="true" node_ref=node>
            <For each=move || with_occurrence_numbers(highlighted.get()) key=Clone::clone let:keyed>
                {render_line(&keyed.line)}
            </For>
        </pre>
    }
}

fn with_occurrence_numbers(lines: Vec<Arc<Line>>) -> Vec<KeyedLine> {
    let mut counts = HashMap::new();
    let number = |line: Arc<Line>| {
        let count = counts.entry(line.clone()).or_insert(0);
        *count += 1;
        KeyedLine { line, occurrence: *count }
    };
    lines.into_iter().map(number).collect()
}

fn render_line(line: &Line) -> impl IntoView + use<> {
    let class = match &line.diagnostic {
        Some(diagnostic) if diagnostic.is_warning => "editor-line warning",
        Some(_) => "editor-line bad",
        None => "editor-line",
    };
    let segments = line.segments.iter().cloned();
    let segments =
        segments.map(|segment| view! { <span class=segment.class>{segment.text}</span> });
    let segments = segments.collect_view();

    view! { <div class=class>{segments}</div> }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    fn highlight(start: usize, end: usize, class: &'static str) -> HighlightSpan {
        HighlightSpan { start, end, class }
    }

    #[wasm_bindgen_test]
    fn splits_lines_into_segments() {
        let result = highlight_lines(
            "at 1s\ncrash",
            &[highlight(0, 2, "when"), highlight(6, 11, "verb")],
            &[],
        );
        assert_eq!(result.len(), 2);
        assert_eq!(
            result[0].segments[0],
            Segment { text: "at".to_owned(), class: "when".to_owned() }
        );
        assert_eq!(result[1].segments[0].class, "verb");
    }

    #[wasm_bindgen_test]
    fn attaches_diagnostic_to_its_line() {
        let message = "unknown keyword".to_owned();
        let diagnostic =
            EditorDiagnostic { line: 2, start: 6, end: 10, message, fix: None, is_warning: false };
        let result = highlight_lines("at 1s\ncrsh n1\n", &[], &[diagnostic]);
        assert_eq!(result.len(), 3);
        assert_eq!(
            result[1].segments[0],
            Segment { text: "crsh".to_owned(), class: " invalid".to_owned() }
        );
        assert_eq!(result[1].segments[1].class, "");
        assert!(
            result[1].diagnostic.is_some()
                && result[0].diagnostic.is_none()
                && result[2].segments.is_empty()
        );
    }

    #[wasm_bindgen_test]
    fn tolerates_out_of_range_spans() {
        assert_eq!(highlight_lines("é", &[highlight(1, 99, "verb")], &[]).len(), 1);
        assert_eq!(highlight_lines("", &[], &[]).len(), 1);
    }

    #[wasm_bindgen_test]
    fn empty_error_after_a_warning_is_marked() {
        let diagnostic = |start, end, is_warning| EditorDiagnostic {
            line: 1,
            start,
            end,
            message: String::new(),
            fix: None,
            is_warning,
        };
        let lines =
            highlight_lines("at crash", &[], &[diagnostic(0, 2, true), diagnostic(3, 3, false)]);
        assert_eq!(lines[0].segments[2].class, " invalid");
        assert!(!lines[0].diagnostic.as_ref().unwrap().is_warning);
    }
}
