// The editor's appearance. Every color is a token from static/style/tokens.css, which has a light and a dark value.
// The page's style sheets do not reach into the shadow root, so buttons and fields are styled again here.

import { HighlightStyle, syntaxHighlighting } from "@codemirror/language";
import { EditorView } from "@codemirror/view";
import { tags } from "@lezer/highlight";

/** Numbers, strings and comments look as they do in the scenario editor (static/style/editor.css). */
const highlighting = HighlightStyle.define([
  { tag: tags.keyword, color: "var(--accent)" },
  { tag: [tags.number, tags.bool, tags.null], color: "var(--moved)" },
  { tag: [tags.string, tags.regexp, tags.escape], color: "var(--good)" },
  { tag: tags.comment, color: "var(--text-muted)", fontStyle: "italic" },
  { tag: [tags.punctuation, tags.operator], color: "var(--text-secondary)" },
  { tag: [tags.function(tags.variableName), tags.function(tags.propertyName), tags.className], color: "var(--waiting)" },
]);

const FOCUS_RING = { outline: "2px solid var(--accent)", outlineOffset: "1px" };
const WAVY_UNDERLINE = { textDecoration: "underline wavy var(--fault)", textDecorationSkipInk: "none", textUnderlineOffset: "3px" };

const text = {
  "&": { height: "100%", color: "var(--text)", backgroundColor: "var(--panel)", fontSize: "var(--font-size-2)" },
  "&.cm-focused": { outline: "none" },
  ".cm-scroller": { fontFamily: "var(--mono)", fontVariantLigatures: "none", lineHeight: "1.6", overflow: "auto", scrollbarWidth: "thin" },
  ".cm-content": { padding: "var(--space-2) 0" },
  ".cm-line": {
    padding: "0 var(--space-2) 0 calc(var(--space-2) + var(--hanging-indent, 0px))",
    textIndent: "calc(-1 * var(--hanging-indent, 0px))",
  },
  ".cm-cursor": { borderLeft: "2px solid var(--text)", marginLeft: "-1px" },
  ".cm-placeholder": { color: "var(--text-muted)", textIndent: "0" },
  ".token-keyword": { color: "var(--accent)" },
  ".token-number": { color: "var(--moved)" },
  ".token-string": { color: "var(--good)" },
  ".token-comment": { color: "var(--text-muted)", fontStyle: "italic" },
  ".cm-specialChar": { color: "var(--fault)" },
  ".cm-selectionBackground": { background: "var(--selected)" },
  "&.cm-focused > .cm-scroller > .cm-selectionLayer .cm-selectionBackground": { background: "var(--moved-soft)" },
  ".cm-selectionMatch": { backgroundColor: "transparent", outline: "1px solid var(--line)" },
  "&.cm-focused .cm-matchingBracket": { backgroundColor: "transparent", outline: "1px solid var(--line-strong)" },
  "&.cm-focused .cm-nonmatchingBracket": { backgroundColor: "var(--fault-soft)" },
  ".cm-gutters": { color: "var(--text-muted)", backgroundColor: "var(--panel)", border: "none" },
  "&.cm-focused .cm-gutters": { boxShadow: "inset 2px 0 0 var(--accent)" },
  ".cm-lineNumbers .cm-gutterElement": { minWidth: "36px", padding: "0 6px 0 var(--space-2)" },
  ".cm-activeLineGutter": { color: "var(--text)", backgroundColor: "transparent" },
};

const errors = {
  ".cm-lintRange-error": { backgroundImage: "none", paddingBottom: "0", ...WAVY_UNDERLINE },
  ".cm-diagnostic": { padding: "var(--space-2) var(--space-3)", margin: "0" },
  ".cm-diagnostic-error": { borderLeft: "3px solid var(--fault)" },
  ".cm-runError-range": WAVY_UNDERLINE,
  ".cm-gutterElement.cm-runError-gutter": { color: "var(--fault)", backgroundColor: "var(--fault-soft)", fontWeight: "700" },
  ".cm-runError-message": {
    padding: "var(--space-1) var(--space-2)",
    borderLeft: "3px solid var(--fault)",
    color: "var(--fault)",
    backgroundColor: "var(--fault-soft)",
    font: "var(--font-size-2) / 1.5 var(--sans)",
  },
};

const NARROW_INFO = ".cm-completionInfo[class*=narrow]";

const tooltips = {
  ".cm-tooltip": {
    color: "var(--text)",
    backgroundColor: "var(--raised)",
    border: "1px solid var(--line-strong)",
    borderRadius: "var(--radius)",
    boxShadow: "var(--card-shadow)",
    font: "var(--font-size-2) / 1.5 var(--sans)",
  },
  ".cm-tooltip-hover": { maxWidth: "min(440px, 90vw)", overflow: "auto" },
  ".cm-tooltip-section:not(:first-child)": { borderTop: "1px solid var(--line)" },
  ".cm-tooltip.cm-tooltip-autocomplete > ul": { fontFamily: "var(--mono)", maxHeight: "200px", padding: "var(--space-1)", scrollbarWidth: "thin" },
  ".cm-tooltip.cm-tooltip-autocomplete > ul > li": { padding: "0 var(--space-2)", borderRadius: "4px", lineHeight: "24px" },
  ".cm-tooltip-autocomplete ul li[aria-selected]": { color: "var(--text)", background: "var(--accent-soft)" },
  ".cm-tooltip-autocomplete-disabled ul li[aria-selected]": { background: "var(--selected)" },
  ".cm-completionMatchedText": { textDecoration: "none", fontWeight: "700" },
  ".cm-completionDetail": { marginLeft: "0", color: "var(--text-secondary)", fontStyle: "normal" },
  ".cm-tooltip.cm-completionInfo": { padding: "0", whiteSpace: "normal" },
  // Without room at the side, CodeMirror's inline style puts the description on top of the other completions.
  [NARROW_INFO]: { inset: "100% auto auto -1px !important", margin: "2px 0" },
  [`.cm-tooltip-above ${NARROW_INFO}`]: { inset: "auto auto 100% -1px !important" },
  ".cm-apiHelp": { padding: "var(--space-2) var(--space-3)" },
  ".cm-apiHelp strong, .cm-apiHelp code": { fontFamily: "var(--mono)", fontSize: "0.92em" },
  ".cm-apiHelp p": { margin: "var(--space-1) 0 0", color: "var(--text-secondary)" },
};

const CONTROL = { minHeight: "28px", boxSizing: "border-box", color: "var(--text)", background: "var(--raised)", borderRadius: "var(--radius)", font: "inherit" };

const searchPanel = {
  ".cm-panels": { color: "var(--text)", backgroundColor: "var(--background)", fontFamily: "var(--sans)", zIndex: "1" },
  ".cm-panels-top": { borderBottom: "1px solid var(--line)" },
  ".cm-panels-bottom": { borderTop: "1px solid var(--line)" },
  ".cm-panel.cm-search": { padding: "var(--space-1) 32px var(--space-1) var(--space-2)" },
  ".cm-panel.cm-search label": { display: "inline-flex", alignItems: "center", minHeight: "24px", fontSize: "var(--font-size-2)", verticalAlign: "middle" },
  ".cm-panel.cm-search [name=close]": { top: "var(--space-1)", width: "28px", height: "28px", margin: "0", color: "inherit", cursor: "pointer" },
  ".cm-panel input": { accentColor: "var(--accent)" },
  ".cm-panel :focus-visible": FOCUS_RING,
  ".cm-textfield": { ...CONTROL, border: "1px solid var(--line-strong)" },
  ".cm-textfield::placeholder": { color: "var(--text-muted)" },
  ".cm-button": { ...CONTROL, border: "1px solid var(--line)", fontSize: "var(--font-size-2)", cursor: "pointer" },
  ".cm-button:active": { background: "var(--selected)" },
  ".cm-searchMatch": { backgroundColor: "transparent", outline: "1px solid var(--waiting)" },
  ".cm-searchMatch-selected": { backgroundColor: "transparent", outline: "2px solid var(--accent)" },
};

const devices = {
  // iOS zooms in on a focused field whose text is smaller than 16px.
  "@media (pointer: coarse)": { ".cm-scroller, .cm-textfield": { fontSize: "16px" } },
  // The soft colors are the background color in this mode.
  "@media (forced-colors: active)": { ".cm-selectionBackground, li[aria-selected]": { outline: "2px solid Highlight", outlineOffset: "-2px" } },
};

export const theme = [syntaxHighlighting(highlighting), EditorView.theme({ ...text, ...errors, ...tooltips, ...searchPanel, ...devices })];
