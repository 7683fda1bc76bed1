//! Compiled expressions.

mod cache;

use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use regex_automata::util::primitives::NonMaxUsize;
use regex_automata::{Input, meta};
use regex_syntax::hir::literal::{ExtractKind, Extractor};
use regex_syntax::hir::{Hir, HirKind, Look};

use self::cache::Cache;
use crate::cost::MAX_COMPILED_BYTES;
use crate::error::{Error, ErrorKind};
use crate::shape::{Case, Shape, trim};
use crate::syntax::{Flags, Groups, Parsed, parse};
use crate::template::Template;

/// The length of expressions that never take so much, unless they have repetitions such as `{100}`.
const MAX_SURELY_SMALL: usize = 500;
/// The longest text that is converted to lower case on the stack for case-insensitive comparison.
const MAX_SMALL_BYTES: usize = 128;

/// A compiled expression. Clones share it.
///
/// Matching takes time linear in the text, whatever the expression.
#[derive(Clone)]
pub struct Regex(Arc<Compiled>);

#[derive(Clone)]
struct Compiled {
    pattern: Box<str>,
    group_names: Vec<Option<Box<str>>>,
    plan: Plan,
}

/// The matching strategy.
#[derive(Clone)]
enum Plan {
    /// String comparison. The engine is only built if capture groups must be found.
    Shape { shape: Shape, engine: Option<meta::Regex> },
    /// String comparison in lower case, for short ASCII texts.
    IgnoringCase { shape: Shape, engine: meta::Regex },
    /// The engine, after a check of the required prefix and suffix.
    Engine { start: String, end: String, engine: meta::Regex },
}

impl Regex {
    /// Compiles an expression that is searched for: Go's `regexp.Compile(pattern)`.
    ///
    /// # Errors
    /// If Go would refuse the expression, or it would take more than 32 MiB of memory.
    pub fn new(pattern: &str) -> Result<Self, Error> {
        Self::compile(pattern, parse(pattern, Flags::default(), Groups::Capture)?)
    }

    /// Compiles an expression that matches whole texts and whose dot matches a new line too, as in matchers.
    ///
    /// Its groups capture nothing: matchers do not use them, and so `(a|b)-.*` needs no engine.
    ///
    /// # Errors
    /// As [`Regex::new`].
    pub fn anchored(pattern: &str) -> Result<Self, Error> {
        if let Some(shape) = Shape::of_words(pattern) {
            let plan = Plan::Shape { shape, engine: None };
            return Ok(Self(Arc::new(Compiled { pattern: pattern.into(), group_names: vec![None], plan })));
        }
        static CACHE: Cache = Cache::new();
        CACHE.get(pattern, || {
            let flags = Flags { dot_all: true, ..Flags::default() };
            let mut parsed = parse(pattern, flags, Groups::Forget)?;
            parsed.hir = Hir::concat(vec![Hir::look(Look::Start), parsed.hir, Hir::look(Look::End)]);
            Self::compile(pattern, parsed)
        })
    }

    /// Compiles `^(?s:pattern)$`, as relabelling and `label_replace` do.
    ///
    /// It matches what [`Regex::anchored`] matches; but groups capture, errors show the longer expression, and a pattern may
    /// close the group and open another.
    ///
    /// # Errors
    /// As [`Regex::new`].
    pub fn wrapped(pattern: &str) -> Result<Self, Error> {
        static CACHE: Cache = Cache::new();
        CACHE.get(pattern, || {
            let whole = format!("^(?s:{pattern})$");
            Self::compile(pattern, parse(&whole, Flags::default(), Groups::Capture)?)
        })
    }

    /// Checks whether [`Regex::wrapped`] accepts an expression, in a small part of the time.
    ///
    /// # Errors
    /// As [`Regex::wrapped`].
    pub fn check_wrapped(pattern: &str) -> Result<(), Error> {
        // Only long expressions and repetitions can take too much memory, which is known when the engine is built.
        if pattern.len() > MAX_SURELY_SMALL || pattern.contains('{') {
            return Self::wrapped(pattern).map(|_| ());
        }
        let whole = format!("^(?s:{pattern})$");
        parse(&whole, Flags::default(), Groups::Capture).map(|_| ())
    }

    fn compile(pattern: &str, parsed: Parsed) -> Result<Self, Error> {
        let Parsed { hir, group_names } = parsed;
        let whole_text = whole_text(&hir);
        let engine = || build(&hir).ok_or_else(|| Error::new(ErrorKind::TooLarge, pattern));
        let plan = if let Some(shape) = whole_text.and_then(|inner| Shape::of(inner, Case::Exact)) {
            let engine = if groups_are_inside(&hir, group_names.len() - 1) { Some(engine()?) } else { None };
            Plan::Shape { shape, engine }
        } else if let Some(shape) = whole_text.and_then(|inner| Shape::of(inner, Case::Ignored)) {
            Plan::IgnoringCase { shape, engine: engine()? }
        } else {
            Plan::Engine {
                start: whole_text.map(common_start).unwrap_or_default(),
                end: whole_text.map(common_end).unwrap_or_default(),
                engine: engine()?,
            }
        };
        Ok(Self(Arc::new(Compiled { pattern: pattern.into(), group_names, plan })))
    }

    /// About the memory that it takes before it has matched a text.
    pub fn size_bytes(&self) -> usize {
        /// About what an engine takes beyond the size that it reports.
        const ENGINE_BYTES: usize = 4096;
        let of_engine = |engine: &meta::Regex| ENGINE_BYTES + engine.memory_usage();
        let plan = match &self.0.plan {
            Plan::Shape { shape, engine } => shape.size_bytes() + engine.as_ref().map_or(0, of_engine),
            Plan::IgnoringCase { shape, engine } => shape.size_bytes() + of_engine(engine),
            Plan::Engine { engine, .. } => of_engine(engine),
        };
        size_of::<Compiled>() + self.as_str().len() + plan
    }

    /// The expression as it was given.
    pub fn as_str(&self) -> &str {
        &self.0.pattern
    }

    /// Whether the expression matches somewhere in `text`, or, if it is for whole texts, all of it.
    pub fn is_match(&self, text: &str) -> bool {
        match &self.0.plan {
            Plan::Shape { shape, .. } => shape.is_match(text),
            Plan::IgnoringCase { shape, engine } => {
                is_match_ignoring_case(shape, text).unwrap_or_else(|| engine.is_match(text))
            }
            Plan::Engine { start, end, engine } => fits(text, start, end) && engine.is_match(text),
        }
    }

    /// The positions of the first match and its groups.
    pub fn captures(&self, text: &str) -> Option<Captures> {
        match &self.0.plan {
            Plan::Shape { shape, engine } => {
                if !shape.is_match(text) {
                    None
                } else if let Some(engine) = engine {
                    self.search(engine, Input::new(text))
                } else {
                    let whole = [NonMaxUsize::new(0), NonMaxUsize::new(text.len())];
                    Some(Captures { slots: whole.repeat(self.0.group_names.len()) })
                }
            }
            Plan::IgnoringCase { engine, .. } => {
                self.is_match(text).then(|| self.search(engine, Input::new(text))).flatten()
            }
            Plan::Engine { start, end, engine } => {
                fits(text, start, end).then(|| self.search(engine, Input::new(text))).flatten()
            }
        }
    }

    fn search(&self, engine: &meta::Regex, input: Input<'_>) -> Option<Captures> {
        let mut slots = vec![None; 2 * self.0.group_names.len()];
        engine.search_slots(&input, &mut slots)?;
        Some(Captures { slots })
    }

    /// The first match that starts at byte `from` or later.
    fn captures_from(&self, text: &str, from: usize) -> Option<Captures> {
        match &self.0.plan {
            _ if from == 0 => self.captures(text),
            // An expression with a shape matches whole texts: once or not at all.
            Plan::Shape { .. } | Plan::IgnoringCase { .. } => None,
            Plan::Engine { engine, .. } => self.search(engine, Input::new(text).range(from..)),
        }
    }

    /// The text with every match replaced: Go's `ReplaceAllString`.
    ///
    /// Matches do not overlap, and an empty one right after another match is ignored.
    pub fn replace_all(&self, text: &str, template: &Template) -> String {
        let mut out = String::with_capacity(text.len());
        let mut copied = 0;
        let mut from = 0;
        while from <= text.len()
            && let Some(captures) = self.captures_from(text, from)
        {
            let found = captures.span();
            out.push_str(&text[copied..found.start]);
            if found.end > copied || found.start == 0 {
                template.expand(text, &captures, &mut out);
            }
            copied = found.end;
            let next_character = from + text[from..].chars().next().map_or(1, char::len_utf8);
            from = found.end.max(next_character);
        }
        out.push_str(&text[copied..]);
        out
    }

    /// The texts that match, ascending, each once, if the expression is only a list of texts: `a|b|c`, `x[12]`.
    pub fn set_matches(&self) -> Option<&[String]> {
        match &self.0.plan {
            Plan::Shape { shape, .. } => shape.texts(),
            _ => None,
        }
    }

    /// The known common prefix of all matching texts; may be empty.
    pub fn prefix(&self) -> &str {
        match &self.0.plan {
            Plan::Shape { shape, .. } => shape.prefix(),
            Plan::IgnoringCase { .. } => "",
            Plan::Engine { start, .. } => start,
        }
    }

    /// Whether the expression is known to match every text, like `.*`.
    pub fn matches_everything(&self) -> bool {
        self.matches_all_from(0)
    }

    /// Whether the expression is known to match every non-empty text, like `.+` and `.*`.
    pub fn matches_all_nonempty(&self) -> bool {
        self.matches_all_from(1)
    }

    fn matches_all_from(&self, characters: usize) -> bool {
        matches!(&self.0.plan, Plan::Shape { shape, .. } if shape.matches_all_from(characters))
    }

    /// The names of the groups that capture, in order of their opening parentheses, after one for the whole match.
    pub fn group_names(&self) -> &[Option<Box<str>>] {
        &self.0.group_names
    }
}

impl fmt::Debug for Regex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Regex({:?})", self.as_str())
    }
}

/// The positions of a match and its groups.
#[derive(Clone, Debug)]
pub struct Captures {
    /// For each group, its start and end.
    slots: Vec<Option<NonMaxUsize>>,
}

impl Captures {
    /// The bytes of a group, if it took part in the match; group 0 is the whole match.
    pub fn get(&self, group: usize) -> Option<Range<usize>> {
        let at = group.checked_mul(2)?;
        match self.slots.get(at..at.checked_add(2)?)? {
            [Some(start), Some(end)] => Some(start.get()..end.get()),
            _ => None,
        }
    }

    /// The bytes of the whole match.
    pub fn span(&self) -> Range<usize> {
        self.get(0).expect("the whole match always takes part")
    }
}

/// The expression, if it starts with the assertion of the text's start and ends with that of its end: it matches whole texts.
fn whole_text(hir: &Hir) -> Option<&Hir> {
    let HirKind::Concat(parts) = hir.kind() else {
        return None;
    };
    let edge = |part: Option<&Hir>, look| matches!(part.map(Hir::kind), Some(HirKind::Look(found)) if *found == look);
    (edge(parts.first(), Look::Start) && edge(parts.last(), Look::End)).then_some(hir)
}

/// Whether some of the groups have other bounds than the whole match.
fn groups_are_inside(hir: &Hir, groups: usize) -> bool {
    let mut hir = hir;
    let mut around = 0;
    loop {
        match hir.kind() {
            HirKind::Capture(capture) => {
                hir = &capture.sub;
                around += 1;
            }
            HirKind::Concat(parts) => {
                let mut consuming = parts.iter().filter(|part| !matches!(part.kind(), HirKind::Look(_)));
                match (consuming.next(), consuming.next()) {
                    (Some(only), None) => hir = only,
                    _ => return around < groups,
                }
            }
            _ => return around < groups,
        }
    }
}

/// The longest text that all matches are known to start with.
fn common_start(hir: &Hir) -> String {
    let literals = Extractor::new().kind(ExtractKind::Prefix).extract(hir);
    let start = literals.longest_common_prefix().unwrap_or_default();
    // Bytes that some literals share may stop inside a character.
    let valid = start.utf8_chunks().next().map_or("", |chunk| chunk.valid());
    valid.to_owned()
}

/// The longest text that all matches are known to end with.
fn common_end(hir: &Hir) -> String {
    let literals = Extractor::new().kind(ExtractKind::Suffix).extract(hir);
    let mut end = literals.longest_common_suffix().unwrap_or_default();
    while std::str::from_utf8(end).is_err() {
        end = &end[1..];
    }
    String::from_utf8_lossy(end).into_owned()
}

/// Whether a text starts and ends with these; they may overlap.
fn fits(text: &str, start: &str, end: &str) -> bool {
    trim(text, start, "").is_some() && trim(text, "", end).is_some()
}

/// Matches ignoring case; `None` if the text is not ASCII, or long.
fn is_match_ignoring_case(shape: &Shape, text: &str) -> Option<bool> {
    let mut small = [0; MAX_SMALL_BYTES];
    let small = small.get_mut(..text.len()).filter(|_| text.is_ascii())?;
    small.copy_from_slice(text.as_bytes());
    small.make_ascii_lowercase();
    std::str::from_utf8(small).ok().map(|small| shape.is_match(small))
}

/// Builds the engine; `None` if it would be too large.
fn build(hir: &Hir) -> Option<meta::Regex> {
    // Expressions come with every query, and texts are short: engines that search long texts faster take six times as long to
    // build.
    let config = meta::Config::new().nfa_size_limit(Some(MAX_COMPILED_BYTES)).dfa(false).auto_prefilter(false);
    meta::Builder::new().configure(config).build_from_hir(hir).ok()
}

#[cfg(test)]
mod tests;
