//! The names of Go's types, which messages and the verb `%T` show.

use std::borrow::Cow;

use super::Value;

impl Value {
    /// The name of the Go type.
    pub(crate) fn type_name(&self) -> Cow<'static, str> {
        let name = match self {
            Self::Nil => "<nil>",
            Self::Bool(_) => "bool",
            Self::Int(_) => "int",
            Self::Uint(_) => "uint",
            Self::Float(_) => "float64",
            Self::Complex(..) => "complex128",
            Self::String(_) => "string",
            Self::Html(_) => "template.HTML",
            Self::List(items) => return list_name(items),
            Self::Map(_) => "map[string]interface {}",
            Self::Struct(value) => value.type_name,
            Self::Labels(_) => "map[string]string",
            Self::Sample(_) => "*template.sample",
            Self::Samples(_) => "template.queryResult",
            Self::Histogram(_) => "*histogram.FloatHistogram",
            Self::Time(_) => "time.Time",
            Self::Duration(_) => "time.Duration",
            Self::Integer(_, kind) => kind.name(),
            Self::Pointer(target) => return format!("*{}", target.type_name()).into(),
        };
        name.into()
    }
}

/// Lists have the type of their items if all have the same.
fn list_name(items: &[Value]) -> Cow<'static, str> {
    let first = items.first().map(Value::type_name).filter(|name| name != "<nil>");
    let common = first.filter(|first| items.iter().all(|item| item.type_name() == *first));
    format!("[]{}", common.unwrap_or("interface {}".into())).into()
}
