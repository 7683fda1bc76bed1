//! Translates the fields of an object to those of Alertmanager.

use kubernetes::ObjectKey;
use serde_json::{Map, Value, json};

use crate::invalid::{Invalid, Mistake};
use crate::references::{References, SourceKind};
use crate::schema::{Fields, Form};
use crate::settings::Settings;

pub(crate) struct Converter<'a> {
    pub(crate) key: &'a ObjectKey,
    pub(crate) settings: &'a Settings,
    pub(crate) references: &'a References,
}

impl Converter<'_> {
    pub(crate) fn object(&self, fields: &Fields, value: &Value, path: &str) -> Result<Map<String, Value>, Invalid> {
        let mut given = entries(value, path)?.clone();
        let mut converted = Map::new();
        for (form, entry) in fields.0.iter().flat_map(|(form, names)| names.split(' ').map(move |name| (form, name))) {
            let (name, target) = entry.split_once('>').unwrap_or((entry, entry));
            let Some(value) = given.remove(name).filter(|value| is_set(name, value)) else { continue };
            let target = snake_case(target);
            match (form, self.value(form, &value, &format!("{path}.{name}"))?) {
                (Form::Prefixed(_), Value::Object(inner)) => {
                    converted.extend(inner.into_iter().map(|(name, value)| (format!("{target}_{name}"), value)));
                }
                (_, value) => {
                    converted.insert(target, value);
                }
            }
        }
        match given.keys().next() {
            Some(name) => Err(Mistake::UnknownField.at(&format!("{path}.{name}"))),
            None => Ok(converted),
        }
    }

    fn value(&self, form: &Form, value: &Value, path: &str) -> Result<Value, Invalid> {
        let field = |name: &str| scalar(&value[name], &format!("{path}.{name}"));
        Ok(match form {
            Form::File if self.key.namespace() != self.settings.namespace => return Err(Mistake::ForeignFile.at(path)),
            Form::Plain | Form::File => scalar(value, path).map(|_| value.clone())?,
            Form::Name => format!("{}/{}", self.key, scalar(value, path)?).into(),
            Form::Secret => self.text(SourceKind::Secret, value, path)?.into(),
            Form::SecretUrl => self.text(SourceKind::Secret, value, path)?.trim().into(),
            Form::SecretOrConfigMap => self.secret_or_config_map(value, path)?.into(),
            Form::Matcher => self.matcher(value, path)?.into(),
            Form::Days => format!("{}:{}", field("start")?, field("end")?).into(),
            Form::Address => match field("host")? {
                host if host.contains(':') => format!("[{host}]:{}", field("port")?).into(),
                host => format!("{host}:{}", field("port")?).into(),
            },
            Form::Threading => json!({"enabled": true, "thread_by_date": field("threadByDate")?.to_lowercase()}),
            Form::Pairs => {
                let pair = |item: &Value| Ok((scalar(&item["key"], path)?, scalar(&item["value"], path)?));
                items(value, path)?.iter().map(pair).collect::<Result<_, Invalid>>()?
            }
            Form::List(form) => {
                let item = |(index, item)| self.value(form, item, &format!("{path}[{index}]"));
                items(value, path)?.iter().enumerate().map(item).collect::<Result<_, _>>()?
            }
            Form::Map(form) => {
                let entry = |(key, item)| Ok((key, self.value(form, item, &format!("{path}.{key}"))?));
                entries(value, path)?.iter().map(entry).collect::<Result<_, Invalid>>()?
            }
            Form::Object(fields) | Form::Prefixed(fields) => self.object(fields, value, path)?.into(),
        })
    }

    pub(crate) fn secret_or_config_map(&self, value: &Value, path: &str) -> Result<&str, Invalid> {
        match (value.get("secret"), value.get("configMap")) {
            (Some(selector), None) => self.text(SourceKind::Secret, selector, path),
            (None, Some(selector)) => self.text(SourceKind::ConfigMap, selector, path),
            _ => Err(Mistake::Expected("either a secret or a configMap").at(path)),
        }
    }

    fn text(&self, kind: SourceKind, selector: &Value, path: &str) -> Result<&str, Invalid> {
        self.references.text(kind, self.key.namespace(), selector).map_err(|mistake| mistake.at(path))
    }

    fn matcher(&self, value: &Value, path: &str) -> Result<String, Invalid> {
        let given = Value::from(self.object(&Fields(&[(Form::Plain, "name value matchType regex")]), value, path)?);
        let operator = match given["match_type"].as_str() {
            Some(operator @ ("=" | "!=" | "=~" | "!~")) => operator,
            Some(_) => return Err(Mistake::Expected("=, !=, =~ or !~").at(&format!("{path}.matchType"))),
            None if given["regex"] == true => "=~",
            None => "=",
        };
        let name = scalar(&given["name"], &format!("{path}.name"))?;
        let text = given.get("value").map(|value| scalar(value, path)).transpose()?;
        Ok(matcher(&name, operator, &text.unwrap_or_default()))
    }
}

/// A matcher in Alertmanager's syntax.
pub(crate) fn matcher(name: &str, operator: &str, value: &str) -> String {
    let escaped = value.replace('\\', r"\\").replace('\n', r"\n").replace('"', "\\\"");
    format!("{name}{operator}\"{escaped}\"")
}

/// Clients in Go write empty values for fields that are not set. Only an empty `html` has a meaning: mail as plain text.
fn is_set(name: &str, value: &Value) -> bool {
    match value {
        Value::Null => false,
        Value::String(text) => !text.is_empty() || name == "html",
        Value::Array(items) => !items.is_empty(),
        Value::Object(fields) => fields.iter().any(|(name, value)| is_set(name, value)),
        Value::Bool(_) | Value::Number(_) => true,
    }
}

fn scalar(value: &Value, path: &str) -> Result<String, Invalid> {
    match value {
        Value::String(text) => Ok(text.clone()),
        Value::Bool(_) | Value::Number(_) => Ok(value.to_string()),
        _ => Err(Mistake::Expected("a text, a number or a boolean").at(path)),
    }
}

fn items<'a>(value: &'a Value, path: &str) -> Result<&'a Vec<Value>, Invalid> {
    value.as_array().ok_or_else(|| Mistake::Expected("a list").at(path))
}

fn entries<'a>(value: &'a Value, path: &str) -> Result<&'a Map<String, Value>, Invalid> {
    value.as_object().ok_or_else(|| Mistake::Expected("an object").at(path))
}

/// `iconURL` becomes `icon_url`.
fn snake_case(name: &str) -> String {
    let mut snake = String::new();
    let mut follows_capital = false;
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !follows_capital {
            snake.push('_');
        }
        snake.push(letter.to_ascii_lowercase());
        follows_capital = letter.is_ascii_uppercase();
    }
    snake
}
