// Highlighting and completion for SQL. The engine's own scanner and catalog supply both, so the editor agrees with the
// parser about where a string ends, and knows the tables of the running cluster.

import { autocompletion } from "@codemirror/autocomplete";
import { Decoration, EditorView } from "@codemirror/view";

const WORD = /[\p{L}\p{N}_]+/u;

/**
 * @param {object} sql
 * @param {(text: string) => [number, string][]} sql.highlight The length and the class of each stretch of the text.
 * @param {(textBeforeCursor: string) => string[]} sql.complete The words that may replace the one before the cursor.
 */
export function sqlLanguage({ highlight, complete }) {
  const colors = EditorView.decorations.compute(["doc"], ({ doc }) => {
    const marks = [];
    let from = 0;
    for (const [length, name] of highlight(doc.toString())) {
      if (name) marks.push(Decoration.mark({ class: name }).range(from, from + length));
      from += length;
    }
    return Decoration.set(marks);
  });
  const source = (context) => {
    const word = context.matchBefore(WORD);
    if (!word) return null;
    const options = complete(context.state.sliceDoc(0, context.pos)).map((label) => ({ label }));
    return { from: word.from, options, filter: false };
  };
  return [colors, autocompletion({ icons: false, override: [source] })];
}
