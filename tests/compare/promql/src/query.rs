//! Random queries, which are well typed by construction: each rule generates an expression of the requested type.

mod call;
mod operation;
mod selector;

use promql::ValueType;

use crate::Dice;
use crate::data::Shape;

/// Labels that series may have, and some that they never have.
const LABELS: [&str; 9] = ["instance", "job", "env", "le", "__name__", "__type__", "version", "my.label", "missing"];

/// A random query over the series of [`Data::random`](crate::Data::random). Most are valid; some fail during
/// evaluation, and a few are parse errors.
pub fn random_query(dice: &mut Dice) -> String {
    let depth = [1, 2, 2, 3, 3, 4][dice.index(6)];
    let mut grammar = Grammar { dice };
    match grammar.dice.index(40) {
        0 => grammar.scalar(depth),
        1 => grammar.matrix(1, Taste::Any, Edges::Given),
        2 => grammar.text(),
        _ => grammar.vector(depth, Taste::Any),
    }
}

/// The grammar rules. `depth` limits the nesting of the generated expressions.
struct Grammar<'a> {
    dice: &'a mut Dice,
}

/// The preferred series of an expression.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Taste {
    Any,
    Counter,
    Histogram,
    Classic,
}

/// The allowed range modifiers, since only some functions support `anchored` and `smoothed`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Edges {
    Given,
    Anchored,
    Any,
}

impl Taste {
    fn likes(self, shape: Shape) -> bool {
        match self {
            Self::Any => true,
            Self::Counter => matches!(shape, Shape::Counter | Shape::Exponential | Shape::Custom | Shape::Classic),
            Self::Histogram => matches!(shape, Shape::Exponential | Shape::Custom | Shape::Mixed),
            Self::Classic => shape == Shape::Classic,
        }
    }
}

impl Grammar<'_> {
    fn expression(&mut self, of: ValueType, depth: usize, taste: Taste) -> String {
        match of {
            ValueType::Scalar => self.scalar(depth),
            ValueType::String => self.text(),
            ValueType::Vector => self.vector(depth, taste),
            ValueType::Matrix => self.matrix(depth, taste, Edges::Given),
        }
    }

    fn vector(&mut self, depth: usize, taste: Taste) -> String {
        if depth == 0 {
            return self.selector(taste);
        }
        match self.dice.index(20) {
            0..=1 => self.selector(taste),
            2..=8 => self.call(depth - 1, taste),
            9..=12 => self.aggregation(depth - 1, taste),
            13..=16 => self.vector_operation(depth - 1, taste),
            17 => format!("-({})", self.vector(depth - 1, taste)),
            18 => format!("({})", self.vector(depth - 1, taste)),
            _ => self.scalar_operation(depth - 1, taste),
        }
    }

    fn scalar(&mut self, depth: usize) -> String {
        if depth == 0 {
            return self.number();
        }
        match self.dice.index(12) {
            0..=5 => self.number(),
            6 => format!("scalar({})", self.vector(depth - 1, Taste::Any)),
            7 => self.dice.pick(&["time()", "start()", "end()", "step()", "range()", "pi()"]).to_owned(),
            8 => {
                let function = self.dice.pick(&["min_of", "max_of"]);
                format!("{function}({}, {})", self.scalar(depth - 1), self.scalar(depth - 1))
            }
            9 => format!("-({})", self.scalar(depth - 1)),
            _ => {
                let op = self.dice.pick(&["+", "-", "*", "/", "%", "^", "atan2", "== bool", "< bool", "!= bool"]);
                format!("({} {op} {})", self.scalar(depth - 1), self.scalar(depth - 1))
            }
        }
    }

    fn number(&mut self) -> String {
        match self.dice.index(5) {
            0 => (self.dice.pick(&["NaN", "Inf", "-Inf", "0", "-1", "1e308", "-0.5", "1e3", "5m", "0x1F", "1e-10"]))
                .to_owned(),
            1 => format!("{:.2}", self.dice.unit()),
            _ => self.dice.within(0..12).to_string(),
        }
    }

    fn text(&mut self) -> String {
        let texts = ["", "a", "env", "$1", "${1}x", "(.*)", "instance", "-", "é", "new"];
        go_compat::quote(self.dice.pick(&texts))
    }

    /// Label names in parentheses.
    fn labels(&mut self) -> String {
        let most = self.dice.index(4);
        let names: Vec<String> = (0..most).map(|_| label(self.dice.pick(&LABELS))).collect();
        format!("({})", names.join(", "))
    }
}

fn label(name: &str) -> String {
    if model::is_legacy_label_name(name) { name.to_owned() } else { go_compat::quote(name) }
}

#[cfg(test)]
mod tests {
    use promql::ParseOptions;

    use super::*;

    #[test]
    fn most_queries_are_valid_and_determined_by_the_seed() {
        let queries = |seed| {
            let mut dice = Dice::from_seed(seed);
            (0..500).map(|_| random_query(&mut dice)).collect::<Vec<_>>()
        };
        let first = queries(7);
        assert_eq!(first, queries(7));
        let is_refused = |query: &&String| promql::parse(query, &ParseOptions::ALL).is_err();
        let refused: Vec<&String> = first.iter().filter(is_refused).collect();
        assert!(refused.len() < 50, "{refused:#?}");
    }
}
