/** The editor for expressions. */

import { autocompletion, closeBrackets, closeBracketsKeymap, completionKeymap } from "@codemirror/autocomplete";
import { defaultKeymap, history, historyKeymap, insertNewlineAndIndent } from "@codemirror/commands";
import { bracketMatching, HighlightStyle, syntaxHighlighting, syntaxTree } from "@codemirror/language";
import { lintKeymap } from "@codemirror/lint";
import { EditorState, Prec } from "@codemirror/state";
import { Decoration, EditorView, hoverTooltip, keymap, placeholder } from "@codemirror/view";
import { tags } from "@lezer/highlight";
import { PromQLExtension } from "@prometheus-io/codemirror-promql";
import { useEffect, useRef } from "preact/hooks";

import { useSettings } from "../state/settings.ts";
import { FUNCTIONS } from "../text/words.ts";
import { completion } from "./completion.ts";
import { marks } from "./marks.ts";
import { askMetadata } from "./metadata.ts";

interface Props {
  /**
   * A text from elsewhere: a link, the history, or the formatter. Each new object replaces what was typed; the text itself is not
   * enough, since the component may lag behind a person who types.
   */
  given: { text: string };
  /** Called for each change. */
  change: (text: string) => void;
  /** Called for Enter. */
  run: (text: string) => void;
  label: string;
  hasFocus?: boolean;
}

const colours = HighlightStyle.define([
  { tag: [tags.variableName, tags.name], color: "var(--text)" },
  { tag: [tags.keyword, tags.modifier, tags.operatorKeyword], color: "var(--accent)" },
  { tag: tags.function(tags.variableName), color: "var(--accent)" },
  { tag: tags.labelName, color: "var(--good)" },
  { tag: tags.string, color: "var(--string)" },
  { tag: tags.number, color: "var(--string)" },
  { tag: tags.comment, color: "var(--quiet)", fontStyle: "italic" },
  { tag: tags.invalid, color: "var(--bad)" },
]);

const look = EditorView.theme({
  "&": { color: "var(--text)", backgroundColor: "var(--field)", fontSize: "14px" },
  ".break::after": { content: '"\\200b"' },
  "&.cm-focused": { outline: "2px solid var(--accent)", outlineOffset: "1px" },
  ".cm-content": { fontFamily: "ui-monospace, monospace", padding: "8px 4px", caretColor: "var(--text)" },
  ".cm-cursor": { borderLeftColor: "var(--text)" },
  ".cm-placeholder": { color: "var(--quiet)" },
  ".cm-matchingBracket": { backgroundColor: "var(--line) !important" },
  ".cm-selectionBackground, &.cm-focused > .cm-scroller > .cm-selectionLayer .cm-selectionBackground": { backgroundColor: "var(--line)" },
  ".cm-tooltip": { backgroundColor: "var(--field)", color: "var(--text)", border: "1px solid var(--line)", borderRadius: "4px" },
  ".cm-tooltip.cm-tooltip-autocomplete > ul": { fontFamily: "ui-monospace, monospace", maxHeight: "20em" },
  ".cm-tooltip-autocomplete ul li[aria-selected]": { backgroundColor: "var(--accent)", color: "var(--page)" },
  ".cm-completionDetail": { color: "inherit", opacity: "0.75" },
  ".cm-completionInfo, .help": { maxWidth: "30em", padding: "4px 8px", fontFamily: "system-ui, sans-serif", fontSize: "13px" },
});

/** Lets a long expression continue on the next line after its punctuation, and not within a name. */
const breaks = EditorView.decorations.compute(["doc"], ({ doc }) => {
  const mark = Decoration.mark({ class: "break" });
  return Decoration.set([...doc.toString().matchAll(/[({,/*+|](?=\S)/g)].map(({ index }) => mark.range(index, index + 1)));
});

/** Explains the function or metric below the pointer. */
const help = hoverTooltip(async (view, position) => {
  const node = syntaxTree(view.state).resolveInner(position, 1);
  const word = view.state.sliceDoc(node.from, node.to);
  if (!/^[\p{L}\d_:.]+$/u.test(word)) return null;
  const text = FUNCTIONS[word] ?? (await metricHelp(word));
  if (!text) return null;
  return {
    pos: node.from,
    end: node.to,
    above: true,
    create: () => {
      const dom = document.createElement("div");
      dom.className = "help";
      dom.textContent = text;
      return { dom };
    },
  };
});

function metricHelp(name: string): Promise<string | undefined> {
  return askMetadata(name).then(
    (metric) => metric && [metric.type, metric.help, metric.unit && `Unit: ${metric.unit}.`].filter(Boolean).join(". "),
    (error: Error) => `The help text could not be loaded. ${error.message}`,
  );
}

export function Editor(props: Props) {
  const place = useRef<HTMLDivElement>(null);
  const editor = useRef<EditorView>(undefined);
  const current = useRef(props);
  current.current = props;
  const { completion: isCompleted, linter } = useSettings();

  useEffect(() => {
    const language = new PromQLExtension().setComplete({ completeStrategy: completion }).activateCompletion(isCompleted).activateLinter(false);
    const run = (view: EditorView) => {
      current.current.run(view.state.doc.toString());
      return true;
    };
    // Styles of a shadow root need no permission of the page's security policy.
    const root = place.current!.shadowRoot ?? place.current!.attachShadow({ mode: "open" });
    const view = new EditorView({
      root,
      parent: root,
      state: EditorState.create({
        // A change of the settings replaces the editor, but not what was typed.
        doc: editor.current?.state.doc ?? current.current.given.text,
        extensions: [
          Prec.highest(keymap.of([{ key: "Shift-Enter", run: insertNewlineAndIndent }])),
          autocompletion({ maxRenderedOptions: 100 }),
          keymap.of([...completionKeymap, { key: "Enter", run }, ...closeBracketsKeymap, ...historyKeymap, ...lintKeymap, ...defaultKeymap]),
          language.asExtension(),
          linter ? marks : [],
          history(),
          closeBrackets(),
          bracketMatching(),
          syntaxHighlighting(colours),
          look,
          help,
          breaks,
          EditorView.lineWrapping,
          EditorView.contentAttributes.of({ "aria-label": props.label }),
          placeholder("Expression (Enter runs it, Shift+Enter begins a new line)"),
          EditorView.updateListener.of((update) => update.docChanged && current.current.change(update.state.doc.toString())),
        ],
      }),
    });
    editor.current = view;
    if (props.hasFocus) view.focus();
    return () => {
      language.destroy();
      view.destroy();
    };
  }, [isCompleted, linter]);

  useEffect(() => {
    const view = editor.current;
    if (!view || view.state.doc.toString() === props.given.text) return;
    view.dispatch({ changes: { from: 0, to: view.state.doc.length, insert: props.given.text } });
  }, [props.given]);

  return <div class="editor" ref={place} />;
}
