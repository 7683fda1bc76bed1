//! A parsed template.

use std::sync::Arc;

use crate::environment::Format;
use crate::execute::{Execution, Stop};
use crate::syntax::{self, Functions, Parsed};
use crate::{Answers, Environment, Error, Expansion, Value};

/// A parsed template. Clones share it.
#[derive(Clone, Debug)]
pub struct Template(Arc<Source>);

#[derive(Debug)]
enum Source {
    /// Text without actions.
    Plain(String),
    Actions {
        name: String,
        text: String,
        parsed: Parsed,
    },
}

/// Defines the variables that Prometheus gives to the templates of alerts. Messages count it as part of the template.
const ALERT_VARIABLES: &str = "{{$labels := .Labels}}{{$externalLabels := .ExternalLabels}}\
                               {{$externalURL := .ExternalURL}}{{$value := .Value}}";

impl Template {
    /// Parses a template. `name` appears in messages.
    ///
    /// # Errors
    /// If the syntax is wrong, or a function or variable does not exist.
    pub fn parse(name: &str, text: &str) -> Result<Self, Error> {
        Self::with_functions(name, text, Functions::All)
    }

    /// Parses a label or annotation of the alert `name`, which may use `$labels`, `$externalLabels`, `$externalURL` and
    /// `$value`. Expand it with [`Value::alert`].
    ///
    /// # Errors
    /// As [`Template::parse`], and for functions that only HTML templates have.
    pub fn alert(name: &str, text: &str) -> Result<Self, Error> {
        let name = format!("__alert_{name}");
        if text.contains("{{") {
            Self::with_functions(&name, &format!("{ALERT_VARIABLES}{text}"), Functions::Text)
        } else {
            Self::parse(&name, text)
        }
    }

    fn with_functions(name: &str, text: &str, functions: Functions) -> Result<Self, Error> {
        if !text.contains("{{") {
            return Ok(Self(Arc::new(Source::Plain(text.to_owned()))));
        }
        let parsed = syntax::parse(name, text, functions).map_err(|error| Error::parsing(name, &error))?;
        Ok(Self(Arc::new(Source::Actions { name: name.to_owned(), text: text.to_owned(), parsed })))
    }

    /// Expands the template, or says which query it needs an answer to.
    ///
    /// # Errors
    /// If an action fails, or the output or the work exceeds a limit.
    pub fn expand(&self, data: &Value, environment: &Environment, answers: &Answers) -> Result<Expansion, Error> {
        self.check_format(environment.format)?;
        match &*self.0 {
            Source::Plain(text) => Ok(Expansion::Text(text.clone())),
            Source::Actions { name, text, parsed } => {
                let execution = Execution::new(name, text, &parsed.definitions, environment, answers);
                match execution.run(data) {
                    Ok(text) => Ok(Expansion::Text(text)),
                    Err(Stop::Query(expression)) => Ok(Expansion::Query(expression)),
                    Err(Stop::Failed(detail)) => Err(Error::executing(name, detail)),
                }
            }
        }
    }

    fn check_format(&self, format: Format) -> Result<(), Error> {
        match &*self.0 {
            Source::Actions { name, parsed: Parsed { html_only: Some(error), .. }, .. } if format == Format::Text => {
                Err(Error::parsing(name, error))
            }
            _ => Ok(()),
        }
    }
}
