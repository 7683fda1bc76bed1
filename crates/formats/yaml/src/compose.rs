//! Parsing of text into nodes.

use std::borrow::Cow;
use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;

use granit_parser::{ErrorKind, Event, Options, Parser, ScalarStyle, ScanError, Span, StructureStyle, Tag, options};

use crate::node::{Content, INVALID_MERGE, Node};

/// Why a text is not valid YAML.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("yaml: {}{message}", if *.line == 0 { String::new() } else { format!("line {}: ", .line) })]
pub struct SyntaxError {
    /// The line, from 1; 0 if the mistake has none.
    pub line: usize,
    /// The column, from 1; 0 if the mistake has none.
    pub column: usize,
    /// What is wrong.
    pub message: String,
}

/// Text that is copied from a web page often has it in place of a space.
pub(crate) const NO_BREAK_SPACE: char = '\u{a0}';

/// The maximum nesting of values. Real files stay below 20; the limit prevents a stack overflow.
const MAX_DEPTH: usize = 100;

/// Up to this many nodes, with aliases expanded, a document is always accepted.
const MAX_FREE_NODES: u64 = 400_000;

/// A text counts as one more node for each this many bytes.
const BYTES_PER_NODE: u64 = 32;

/// Above that, at most this many for each node in the text: aliases of aliases grow exponentially.
const MAX_NODES_PER_WRITTEN: u64 = 10;

/// How many bytes are read at the most for texts that only `libyaml` accepts: they are read again from the beginning after each place
/// that is adapted to our parser. This is a second's work.
const MAX_REPEATED_BYTES: usize = 64 << 20;

/// Reads the first document of a text; `None` if there is nothing in it.
///
/// # Errors
/// The first mistake in the syntax. Further documents are not parsed.
pub fn parse(text: &str) -> Result<Option<Arc<Node>>, SyntaxError> {
    Ok(parse_documents(text, Documents::First).map_err(|error| error.with_cause_in(text))?.pop())
}

/// Like [`parse`], for a format that need not ignore further documents as Prometheus does.
///
/// # Errors
/// Also if a further document has content.
pub fn parse_single(text: &str) -> Result<Option<Arc<Node>>, SyntaxError> {
    Ok(parse_documents(text, Documents::Single).map_err(|error| error.with_cause_in(text))?.pop())
}

/// Reads all documents of a text.
///
/// # Errors
/// The first mistake in the syntax.
pub fn parse_all(text: &str) -> Result<Vec<Arc<Node>>, SyntaxError> {
    parse_documents(text, Documents::All).map_err(|error| error.with_cause_in(text))
}

/// Which documents of a text are read.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Documents {
    #[default]
    First,
    /// The first one, and content after it is a mistake.
    Single,
    All,
}

impl SyntaxError {
    /// Names a no-break space near the mistake, which looks like a space in an editor.
    fn with_cause_in(mut self, text: &str) -> Self {
        let mut near = (1usize..).zip(text.lines()).filter(|(number, _)| number.abs_diff(self.line) <= 1);
        if let Some((number, _)) = near.find(|(_, line)| line.contains(NO_BREAK_SPACE)) {
            self.message +=
                &format!(" (line {number} has a no-break space, U+00A0, which YAML does not take for a space)");
        }
        self
    }
}

fn parse_documents(text: &str, documents: Documents) -> Result<Vec<Arc<Node>>, SyntaxError> {
    if text.chars().any(|c| !is_allowed(c)) {
        return Err(SyntaxError { line: 0, column: 0, message: "control characters are not allowed".to_owned() });
    }
    let mut text = with_line_feeds(text, documents);
    let mut read_bytes = 0;
    let mut last_tab: Option<ScanError> = None;
    loop {
        let mut composer = Composer { documents, ..Composer::default() };
        let result = composer.read(&text);
        if let Some(error) = last_tab.take().filter(|error| !composer.begins_in_brackets(error.marker().line())) {
            return Err(syntax_error(&error));
        }
        let Err(error) = result else { return Ok(composer.roots) };
        read_bytes += text.len();
        match (error.kind(), error.marker().byte_offset()) {
            _ if read_bytes > MAX_REPEATED_BYTES => return Err(syntax_error(&error)),
            // For Go, a comment may follow a quote or bracket without a blank: `"a"# comment`.
            (ErrorKind::CommentNotSeparated, Some(at)) => text.to_mut().insert(at, ' '),
            // Only lines inside brackets may be indented with tabs. The next attempt shows whether this is one.
            (ErrorKind::TabInBlockIndentation, Some(at)) => {
                let line = text[..at].rfind('\n').map_or(0, |line_break| line_break + 1);
                let blanks = " ".repeat(at - line);
                text.to_mut().replace_range(line..at, &blanks);
                last_tab = Some(error);
            }
            _ => return Err(syntax_error(&error)),
        }
    }
}

/// Replaces the Unicode line breaks of YAML 1.1 by line feeds, except inside quotes. If the text is not valid with these as line
/// breaks, they are ordinary characters, as in YAML 1.2.
fn with_line_feeds(text: &str, documents: Documents) -> Cow<'_, str> {
    if !text.contains(['\u{85}', '\u{2028}', '\u{2029}']) {
        return text.into();
    }
    // The blanks keep all byte offsets.
    let broken = text.replace('\u{85}', " \n").replace(['\u{2028}', '\u{2029}'], "  \n");
    let mut composer = Composer { documents, ..Composer::default() };
    if composer.read(&broken).is_err() {
        return text.into();
    }
    let mut result = String::with_capacity(text.len());
    for quoted in composer.quoted {
        result.push_str(&broken[result.len()..quoted.start]);
        result.push_str(&text[quoted]);
    }
    result.push_str(&broken[result.len()..]);
    result.into()
}

/// Reads what `libyaml` reads, of which Go's library is a port. It ignores indentation inside brackets and quotes.
fn like_libyaml() -> Options {
    options! {
        strict_indentation: false,
        bom_inside_document_as_content: true,
        block_scalar_eof_without_line_feed: true,
        block_scalar_indent_at_least_one: true,
        emit_unresolved_aliases: true,
        emit_comments: false,
        flow_nesting_limit: MAX_DEPTH,
        block_nesting_limit: MAX_DEPTH,
    }
}

fn syntax_error(error: &ScanError) -> SyntaxError {
    let text = error.kind().to_string();
    let message = match (error.kind(), text.split_once(", ")) {
        (ErrorKind::RecursionLimitExceeded, _) => &format!("exceeded max depth of {MAX_DEPTH}"),
        // "while parsing a block mapping, did not find expected key": Go only prints the second half.
        (_, Some((context, problem))) if context.starts_with("while ") => problem,
        _ => &text,
    };
    let mark = error.marker();
    SyntaxError { line: mark.line(), column: mark.col() + 1, message: message.to_owned() }
}

/// Whether YAML allows this character in a document.
fn is_allowed(c: char) -> bool {
    matches!(c, '\t' | '\n' | '\r' | ' '..='~' | '\u{85}' | '\u{a0}'..='\u{fffd}' | '\u{10000}'..)
}

/// Builds nodes bottom-up from a stream of events.
#[derive(Default)]
struct Composer {
    documents: Documents,
    roots: Vec<Arc<Node>>,
    open: Vec<Open>,
    /// Nodes that aliases may refer to, with the number of nodes in each.
    anchors: HashMap<usize, (Arc<Node>, u64)>,
    written: u64,
    /// The first and last lines of values in brackets that have several lines.
    brackets: Vec<(usize, usize)>,
    /// The bytes of the scalars in quotes.
    quoted: Vec<Range<usize>>,
}

/// A sequence or mapping that is not closed yet. A mapping's keys and values alternate.
struct Open {
    anchor: usize,
    node: Node,
    is_mapping: bool,
    is_in_brackets: bool,
    /// Whether it is a text that ends with a colon, as in `[host:]`. Only YAML 1.2 reads that as a mapping.
    is_text: bool,
    children: Vec<Arc<Node>>,
    weight: u64,
}

impl Open {
    /// Whether the next node is the value of a merge key.
    fn awaits_merge(&self) -> bool {
        self.is_mapping && self.children.len() % 2 == 1 && self.children.last().is_some_and(|key| key.is_merge())
    }
}

impl Composer {
    /// Reads the wanted documents of a text.
    fn read(&mut self, text: &str) -> Result<(), ScanError> {
        let mut parser = Parser::new_from_str_with_options(text, like_libyaml());
        while let Some(event) = parser.next_event() {
            let (event, span) = event?;
            if matches!(event, Event::DocumentEnd { .. }) && self.documents != Documents::All {
                break;
            }
            if let Event::Scalar { style, .. } = &event {
                self.note_scalar(text, matches!(style, ScalarStyle::Plain { .. }), span);
            }
            self.take(event, span)?;
        }
        while let Some(event) = (self.documents == Documents::Single).then(|| parser.next_event()).flatten() {
            match event? {
                (Event::DocumentStart { .. } | Event::DocumentEnd { .. } | Event::StreamEnd { .. }, _) => {}
                (Event::Scalar { value, style: ScalarStyle::Plain { .. }, .. }, _) if matches!(&*value, "" | "~") => {}
                (_, span) => return Err(error_at(span, "expected one document, and found a second one".to_owned())),
            }
        }
        Ok(())
    }

    /// Notes what depends on how a scalar is written.
    fn note_scalar(&mut self, text: &str, is_plain: bool, span: Span) {
        let Some((start, end)) = span.start.byte_offset().zip(span.end.byte_offset()) else { return };
        let (Some(written), Some(rest)) = (text.get(start..end), text.get(end..)) else { return };
        if let Some(quote) = written.chars().next().filter(|first| matches!(first, '"' | '\'')) {
            self.quoted.extend(written.rfind(quote).map(|last| start..start + last + 1));
        }
        if let [.., list, pair] = &mut self.open[..]
            && is_plain
            && list.is_in_brackets
            && !list.is_mapping
            && pair.is_mapping
            && pair.children.is_empty()
        {
            let has_braces = text[..start].trim_end().ends_with('{');
            pair.is_text = !has_braces && (rest.starts_with(":,") || rest.starts_with(":]"));
        }
    }

    /// Whether the beginning of a line is inside brackets, as far as the text was read.
    fn begins_in_brackets(&self, line: usize) -> bool {
        self.brackets.iter().any(|(first, last)| *first < line && line <= *last)
            || self.open.iter().any(|open| open.is_in_brackets && open.node.line < line)
    }

    fn take(&mut self, event: Event<'_>, span: Span) -> Result<(), ScanError> {
        let node = |tag: Option<_>, content| Node {
            line: span.start.line(),
            column: span.start.col() + 1,
            tag: tag.as_deref().map(full_tag),
            content,
        };
        match event {
            Event::Scalar { value, style, anchor_id, tag, .. } => {
                let is_plain = matches!(style, ScalarStyle::Plain { .. });
                let text_weight = value.len() as u64 / BYTES_PER_NODE;
                self.written += text_weight;
                let content = Content::Scalar { text: value.into(), is_plain };
                self.close(node(tag, content), anchor_id, 1 + text_weight, span)
            }
            Event::Alias { anchor_id, .. } => {
                let Some((target, weight)) = self.anchors.get(&anchor_id).cloned() else {
                    return Err(error_at(span, "anchor value contains itself".to_owned()));
                };
                // Go merges a list of aliases, but not an alias of a list.
                if matches!(target.content, Content::Sequence(_)) && self.open.last().is_some_and(Open::awaits_merge) {
                    return Err(error_at(span, INVALID_MERGE.to_owned()));
                }
                self.add(target, weight, span)
            }
            Event::UnresolvedAlias { name, .. } => Err(error_at(span, format!("unknown anchor '{name}' referenced"))),
            Event::SequenceStart { anchor_id, tag, style, .. } => {
                self.open(anchor_id, node(tag, Content::Sequence(Vec::new())), style);
                Ok(())
            }
            Event::MappingStart { anchor_id, tag, style, .. } => {
                self.open(anchor_id, node(tag, Content::Mapping(Vec::new())), style);
                Ok(())
            }
            Event::SequenceEnd { .. } | Event::MappingEnd { .. } => {
                let Some(open) = self.open.pop() else { return Ok(()) };
                if open.is_in_brackets && open.node.line < span.start.line() {
                    self.brackets.push((open.node.line, span.start.line()));
                }
                let key = open.children.first().filter(|_| open.is_text).and_then(|key| key.text());
                let content = if let Some(key) = key {
                    Content::Scalar { text: format!("{key}:").into(), is_plain: true }
                } else if open.is_mapping {
                    Content::Mapping(pairs(open.children))
                } else {
                    Content::Sequence(open.children)
                };
                self.close(Node { content, ..open.node }, open.anchor, open.weight, span)
            }
            _ => Ok(()),
        }
    }

    fn open(&mut self, anchor: usize, node: Node, style: StructureStyle) {
        let is_mapping = matches!(node.content, Content::Mapping(_));
        let is_in_brackets = style == StructureStyle::Flow;
        self.open.push(Open {
            anchor,
            node,
            is_mapping,
            is_in_brackets,
            is_text: false,
            children: Vec::new(),
            weight: 1,
        });
    }

    /// Adds a complete node.
    fn close(&mut self, node: Node, anchor: usize, weight: u64, span: Span) -> Result<(), ScanError> {
        self.written += 1;
        let node = Arc::new(node);
        if anchor != 0 {
            self.anchors.insert(anchor, (Arc::clone(&node), weight));
        }
        self.add(node, weight, span)
    }

    /// Adds a node to the innermost open one.
    fn add(&mut self, node: Arc<Node>, weight: u64, span: Span) -> Result<(), ScanError> {
        let Some(parent) = self.open.last_mut() else {
            self.roots.push(node);
            return Ok(());
        };
        parent.children.push(node);
        parent.weight = parent.weight.saturating_add(weight);
        let limit = MAX_FREE_NODES.max(self.written.saturating_mul(MAX_NODES_PER_WRITTEN));
        if parent.weight > limit {
            return Err(error_at(span, "document contains excessive aliasing".to_owned()));
        }
        Ok(())
    }
}

fn error_at(span: Span, message: String) -> ScanError {
    ScanError::new(span.start, message)
}

fn pairs(children: Vec<Arc<Node>>) -> Vec<(Arc<Node>, Arc<Node>)> {
    let mut pairs = Vec::with_capacity(children.len() / 2);
    let mut children = children.into_iter();
    while let (Some(key), Some(value)) = (children.next(), children.next()) {
        pairs.push((key, value));
    }
    pairs
}

fn full_tag(tag: &Tag) -> Box<str> {
    format!("{}{}", tag.handle(), tag.suffix()).into()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn message(text: &str) -> String {
        parse(text).unwrap_err().to_string()
    }

    #[test]
    fn nodes_have_positions() {
        let root = parse("a: 1\nb:\n  - x\n  - {c: d}\n").unwrap().unwrap();
        let list = root.get("b").unwrap();
        assert_eq!((list.line, list.column), (3, 3));
        let inner = list.item(1).unwrap().get("c").unwrap();
        assert_eq!((inner.line, inner.column, inner.text()), (4, 9, Some("d")));
        assert_eq!(root.get("z"), None);
    }

    #[test]
    fn aliases_are_resolved() {
        let root = parse("base: &b {x: 1, y: 2}\nother:\n  <<: *b\n  y: 3\nagain: *b\n").unwrap().unwrap();
        assert_eq!(root.get("again"), root.get("base"));
        let other = root.get("other").unwrap();
        assert_eq!(other.get("x").unwrap().text(), Some("1"));
        assert_eq!(other.get("y").unwrap().text(), Some("3"));
    }

    #[test]
    fn a_single_document_may_be_followed_by_empty_ones() {
        for text in ["a", "---\na\n...\n", "a\n---\n# b\n---\n"] {
            assert_eq!(parse_single(text).unwrap().unwrap().text(), Some("a"), "{text}");
        }
        for text in ["a\n---\nb: 1", "---\n---\nb"] {
            let error = parse_single(text).unwrap_err();
            assert_eq!((error.line, &*error.message), (3, "expected one document, and found a second one"));
        }
    }

    #[test]
    fn only_the_first_document_is_read() {
        assert_eq!(parse("---\na\n---\n[").unwrap().unwrap().text(), Some("a"));
        assert_eq!(parse("").unwrap(), None);
        assert_eq!(parse("# nothing\n").unwrap(), None);
    }

    #[test]
    fn libyaml_extensions_are_accepted() {
        let text = |yaml: &str, path: &[&str]| {
            let root = parse(yaml).unwrap().unwrap();
            let mut node: &Node = &root;
            for key in path {
                node = key.parse().map_or_else(|_| node.get(key), |index| node.item(index)).unwrap();
            }
            node.text().unwrap().to_owned()
        };
        let brackets = "a:\n  - b: [\n    x,\n  y\n]\n    c: {\nd: e,\n}\n  - f\n";
        assert_eq!(text(brackets, &["a", "0", "b", "1"]), "y");
        assert_eq!(text(brackets, &["a", "0", "c", "d"]), "e");
        assert_eq!(text(brackets, &["a", "1"]), "f");
        assert_eq!(text("a:\n  b: \"x|\n  y|\nz\"\n  c: 'x\n\ny'\n", &["a", "b"]), "x| y| z");
        assert_eq!(text("a:\n  b: 'x\n\ny'\n", &["a", "b"]), "x\ny");
        assert_eq!(text("a:\t15s\t# often\nb:\t'x'\t\n", &["a"]), "15s");
        assert_eq!(text("a:\t15s\t# often\nb:\t'x'\t\n", &["b"]), "x");
        assert_eq!(text("a: |\n  x", &["a"]), "x");
        assert_eq!(text("a:\n  b: [\n\tx,\n\t\ty,\n\t]\n  c: {\n\td: e,\n\t}\n", &["a", "b", "1"]), "y");
        assert_eq!(text("a: [\"x\"#c\n]#d\nb: {}# e\nc: 'y'#f\n", &["c"]), "y");
        assert_eq!(["0", "1", "2"].map(|at| text("[a:80,b:, c:]", &[at])), ["a:80", "b:", "c:"]);
        assert_eq!(text("[{a:, b: c}]", &["0", "b"]), "c");
        let breaks = "a:\u{2028}  b: 1m\u{85}  c: 'x\u{2029}y'\u{2029}";
        assert_eq!(["b", "c"].map(|key| text(breaks, &["a", key])), ["1m", "x\u{2029}y"]);
    }

    #[test]
    fn errors_have_lines() {
        assert_eq!(message("a: b: c"), "yaml: line 1: mapping values are not allowed in this context");
        assert_eq!(
            message("a:\n  b: [x]\n\tc: d\n"),
            "yaml: line 3: tabs disallowed within this context (block indentation)"
        );
        assert_eq!(message("a\u{1}"), "yaml: control characters are not allowed");
        let repeated = format!("- &a {}\n{}", "x".repeat(200_000), "- *a\n".repeat(100));
        assert!(message(&repeated).contains("excessive aliasing"));
        assert_eq!(message("x: 1\ny: *nobody\n"), "yaml: line 2: unknown anchor 'nobody' referenced");
        assert_eq!(message("x: &x [{}]\ny: {<<: *x}"), format!("yaml: line 2: {INVALID_MERGE}"));
        assert_eq!(message("x: &x [*x]"), "yaml: line 1: anchor value contains itself");
        assert!(message(&"- ".repeat(1000)).ends_with("exceeded max depth of 100"));
        assert!(message(&"[".repeat(1000)).ends_with("exceeded max depth of 100"));
    }

    #[test]
    fn exponential_aliases_are_rejected() {
        let mut text = "l0: &l0 [x, x, x, x, x, x, x, x, x, x]\n".to_owned();
        for level in 1..12 {
            let above = format!("*l{}", level - 1);
            text += &format!("l{level}: &l{level} [{}]\n", [above.as_str(); 10].join(", "));
        }
        assert!(message(&text).ends_with("document contains excessive aliasing"));
    }

    proptest! {
        #[test]
        fn arbitrary_text_does_not_panic(text in "[-a:\\[\\]{}\"'&*!|>#%?, \\n\\t\\\\x0~<\u{85}\u{2028}]{0,60}") {
            let _ = parse(&text);
        }
    }
}
