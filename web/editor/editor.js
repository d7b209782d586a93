// The editor for JavaScript programs and for SQL: CodeMirror 6 behind a small interface for the Leptos page.
//
// CodeMirror adds its styles with a <style> element, which the page's Content-Security-Policy blocks. In a shadow root
// it uses a constructed style sheet instead, which the policy allows. The page's CSS custom properties are inherited
// into the shadow root, so the editor follows the page's theme.

import { autocompletion, acceptCompletion, closeBrackets, closeBracketsKeymap } from "@codemirror/autocomplete";
import { defaultKeymap, history, historyKeymap, indentWithTab, isolateHistory } from "@codemirror/commands";
import { javascriptLanguage, localCompletionSource } from "@codemirror/lang-javascript";
import { bracketMatching, indentOnInput } from "@codemirror/language";
import { highlightSelectionMatches, search, searchKeymap } from "@codemirror/search";
import { EditorState } from "@codemirror/state";
import { EditorView, ViewPlugin, drawSelection, highlightActiveLineGutter, highlightSpecialChars, keymap, lineNumbers, placeholder } from "@codemirror/view";

import { apiHelp } from "./api-help.js";
import { hangingIndent } from "./hanging-indent.js";
import { offsetAt } from "./position.js";
import { centerOn, firstTodo, replaceText } from "./replace-text.js";
import { runErrors, showRunErrors } from "./run-errors.js";
import { sqlLanguage } from "./sql.js";
import { syntaxErrors } from "./syntax-errors.js";
import { theme } from "./theme.js";

/** Marks the transactions of `setText`. The page knows about those, and a callback would reenter its code. */
const SET_TEXT = "set";

/** For this long after Escape, Tab moves the focus instead of indenting, unless another key is pressed first. */
const TAB_RELEASE_MS = 10_000;

const KEYBOARD_HINT_ID = "keyboard-hint";
const KEYBOARD_HINT = "Tab indents. To leave the editor, press Escape and then Tab. Control or Command with Enter runs the program.";
const SQL_KEYBOARD_HINT = "Tab accepts a completion. Control or Command with Enter runs the statement.";

/**
 * Mounts an editor that fills `host`. Lines and columns count from 1.
 *
 * @param {HTMLElement} host
 * @param {object} options
 * @param {string} options.doc The initial text.
 * @param {string} options.label The name of the editor for screen readers.
 * @param {boolean} options.opensAtTodo Whether the cursor begins at the first TODO instead of at the top.
 * @param {{name: string, signature: string, description: string}[]} options.api The entries for completion and hover help.
 * @param {object} [options.sql] Makes this an editor for SQL; see `sqlLanguage`.
 * @param {string} options.example Shown while the text is empty.
 * @param {(text: string) => void} options.onChange Called after each edit by the user, including undo, but not by `setText`.
 * @param {() => void} options.onRun Called on Mod-Enter.
 */
export function createEditor(host, { doc = "", label = "Program", opensAtTodo = false, api = [], sql, example = "", onChange, onRun } = {}) {
  // A shadow root cannot be removed, so a host that had an editor before still has one.
  const root = host.shadowRoot ?? host.attachShadow({ mode: "open" });
  const hint = Object.assign(document.createElement("p"), { id: KEYBOARD_HINT_ID, hidden: true, textContent: sql ? SQL_KEYBOARD_HINT : KEYBOARD_HINT });
  const extensions = [
    pageIntegration({ label, onChange, onRun }),
    editing(),
    sql ? sqlLanguage(sql) : javascript(api),
    viewing(),
    example ? placeholder(example) : [],
    runErrors,
    theme,
  ];
  const anchor = opensAtTodo ? firstTodo(doc) : 0;
  // Centering a line can scroll the whole page, which on a phone would push the cluster out of sight.
  const scrollTo = anchor > 0 ? centerOn(anchor) : undefined;
  const view = new EditorView({ doc, selection: { anchor }, scrollTo, extensions, root, parent: root });
  root.append(hint);

  return {
    /** Replaces the text, as one step that the user can undo. */
    setText(text) {
      const doc = view.state.toText(text);
      if (doc.eq(view.state.doc)) return;
      view.dispatch({ ...replaceText(view.state, doc), userEvent: SET_TEXT, annotations: isolateHistory.of("full") });
    },
    /** Replaces the errors of the last run, each a `{ line, column, message }`. */
    setErrors: (errors) => showRunErrors(view, errors),
    /** Moves the cursor and the focus to a position. */
    goTo(line, column) {
      const anchor = offsetAt(view.state.doc, line, column);
      view.dispatch({ selection: { anchor }, effects: centerOn(anchor) });
      view.focus();
    },
    destroy() {
      view.destroy();
      hint.remove();
    },
  };
}

function pageIntegration({ label, onChange, onRun }) {
  const run = () => {
    onRun?.();
    return true;
  };
  const isUserEdit = (transaction) => transaction.docChanged && !transaction.isUserEvent(SET_TEXT);
  return [
    // The page saves every edit, so Mod-S only has to keep the browser's dialog away.
    keymap.of([
      { key: "Mod-Enter", run, scope: "editor search-panel" },
      { key: "Mod-s", run: () => true, scope: "editor search-panel" },
    ]),
    EditorView.updateListener.of((update) => {
      if (update.transactions.some(isUserEdit)) onChange?.(update.state.doc.toString());
    }),
    // CodeMirror itself turns off spell checking, autocorrection and capitalization.
    EditorView.contentAttributes.of({ "aria-label": label, tabindex: "0", "aria-describedby": KEYBOARD_HINT_ID }),
    // Outside the shadow root, a key event seems to come from the host and not from a text field, so the page would
    // take typing for its single-key shortcuts.
    ViewPlugin.define((view) => {
      view.dom.addEventListener("keydown", (event) => event.stopPropagation());
      return {};
    }),
  ];
}

function javascript(api) {
  return [
    javascriptLanguage,
    javascriptLanguage.data.of({ autocomplete: localCompletionSource }),
    autocompletion({ icons: false }),
    apiHelp(api),
    syntaxErrors,
    lineNumbers(),
    highlightActiveLineGutter(),
    indentOnInput(),
    closeBrackets(),
    keymap.of([...closeBracketsKeymap, indentWithTab]),
    // CodeMirror releases Tab only after an Escape that had no other effect, such as closing the completions.
    EditorView.domEventObservers({
      keydown(event, view) {
        if (event.key === "Escape") view.setTabFocusMode(TAB_RELEASE_MS);
      },
    }),
  ];
}

function viewing() {
  return [
    EditorView.lineWrapping,
    hangingIndent,
    highlightSpecialChars(),
    drawSelection(),
    EditorState.allowMultipleSelections.of(true),
    bracketMatching(),
    highlightSelectionMatches({ minSelectionLength: 2 }),
    search({ top: true }),
    keymap.of([...searchKeymap, ...defaultKeymap]),
  ];
}

function editing() {
  return [history(), keymap.of([...historyKeymap, { key: "Tab", run: acceptCompletion }])];
}
