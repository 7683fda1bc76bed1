//! The methods of values.

use std::sync::Arc;

use model::Histogram;

use super::{Duration, IntegerType, Time, Value};
use crate::parameter::{Arguments, Type};

/// A method of a certain value.
pub(crate) struct Method {
    pub(crate) parameters: &'static [Type],
    call: Call,
}

/// The code of a method with its receiver.
enum Call {
    Time(Time, fn(Time, Arguments<'_>) -> Value),
    Duration(Duration, fn(Duration, Arguments<'_>) -> Value),
    Histogram(Arc<Histogram>, fn(&Arc<Histogram>) -> Value),
    /// Its result is known.
    Constant(Value),
}

impl Method {
    /// Calls the method with arguments that have been checked.
    pub(crate) fn call(&self, arguments: &[Value]) -> Value {
        let arguments = Arguments(arguments);
        match &self.call {
            Call::Time(time, call) => call(*time, arguments),
            Call::Duration(duration, call) => call(*duration, arguments),
            Call::Histogram(histogram, call) => call(histogram),
            Call::Constant(value) => value.clone(),
        }
    }
}

/// The method with this name, if the value has one.
pub(crate) fn method(receiver: &Value, name: &str) -> Option<Method> {
    match receiver.target() {
        Value::Time(time) => {
            let (parameters, call) = time_method(name)?;
            Some(Method { parameters, call: Call::Time(*time, call) })
        }
        Value::Duration(duration) => {
            let (parameters, call) = duration_method(name)?;
            Some(Method { parameters, call: Call::Duration(*duration, call) })
        }
        Value::Histogram(histogram) => {
            let call = histogram_method(name)?;
            Some(Method { parameters: &[], call: Call::Histogram(histogram.clone(), call) })
        }
        Value::Integer(value, kind) if name == "String" => {
            let text = kind.text(*value)?;
            Some(Method { parameters: &[], call: Call::Constant(text.into()) })
        }
        _ => None,
    }
}

type TimeMethod = (&'static [Type], fn(Time, Arguments<'_>) -> Value);

fn time_method(name: &str) -> Option<TimeMethod> {
    const NONE: &[Type] = &[];
    let method: TimeMethod = match name {
        "Add" => (&[Type::Duration], |time, arguments| Value::Time(time.add(arguments.duration(0)))),
        "AddDate" => (&[Type::Int, Type::Int, Type::Int], |time, arguments| {
            Value::Time(time.add_date(arguments.int(0), arguments.int(1), arguments.int(2)))
        }),
        "After" => (&[Type::Time], |time, arguments| Value::Bool(time > arguments.time(0))),
        "Before" => (&[Type::Time], |time, arguments| Value::Bool(time < arguments.time(0))),
        "Compare" => (&[Type::Time], |time, arguments| Value::Int(time.cmp(&arguments.time(0)) as i64)),
        "Day" => (NONE, |time, _| Value::Int(time.date().day)),
        "Equal" => (&[Type::Time], |time, arguments| Value::Bool(time == arguments.time(0))),
        "Format" => (&[Type::String], |time, arguments| time.format(arguments.text(0)).into()),
        "Hour" => (NONE, |time, _| Value::Int(time.clock().0)),
        "IsDST" => (NONE, |_, _| Value::Bool(false)),
        "IsZero" => (NONE, |time, _| Value::Bool(time == Time::year_one())),
        // There are no time zones: the local time is UTC.
        "Local" | "UTC" => (NONE, |time, _| Value::Time(time)),
        "Minute" => (NONE, |time, _| Value::Int(time.clock().1)),
        "Month" => (NONE, |time, _| Value::Integer(time.date().month, IntegerType::Month)),
        "Nanosecond" => (NONE, |time, _| Value::Int(time.nanosecond())),
        "Round" => (&[Type::Duration], |time, arguments| Value::Time(round(time, arguments.duration(0)))),
        "Second" => (NONE, |time, _| Value::Int(time.clock().2)),
        "String" => (NONE, |time, _| time.to_string().into()),
        "Sub" => (&[Type::Time], |time, arguments| Value::Duration(time.since(arguments.time(0)))),
        "Truncate" => (&[Type::Duration], |time, arguments| Value::Time(truncate(time, arguments.duration(0)))),
        "Unix" => (NONE, |time, _| int64(time.unix(1_000_000_000))),
        "UnixMicro" => (NONE, |time, _| int64(time.unix(1000))),
        "UnixMilli" => (NONE, |time, _| int64(time.unix(1_000_000))),
        "UnixNano" => (NONE, |time, _| int64(time.unix(1))),
        "Weekday" => (NONE, |time, _| Value::Integer(time.date().weekday().into(), IntegerType::Weekday)),
        "Year" => (NONE, |time, _| Value::Int(time.date().year)),
        "YearDay" => (NONE, |time, _| Value::Int(time.date().year_day())),
        _ => return None,
    };
    Some(method)
}

fn int64(value: i64) -> Value {
    Value::Integer(value, IntegerType::Int64)
}

fn truncate(time: Time, unit: Duration) -> Time {
    if unit.nanoseconds() <= 0 {
        return time;
    }
    time.add(Duration::from_nanoseconds(-time.remainder(unit).nanoseconds()))
}

/// The nearest multiple of a duration, the later one of two.
fn round(time: Time, unit: Duration) -> Time {
    let down = truncate(time, unit);
    let rest = time.since(down).nanoseconds();
    if unit.nanoseconds() <= 0 || rest < unit.nanoseconds() - rest { down } else { down.add(unit) }
}

type DurationMethod = (&'static [Type], fn(Duration, Arguments<'_>) -> Value);

fn duration_method(name: &str) -> Option<DurationMethod> {
    const NONE: &[Type] = &[];
    const SECOND: i64 = 1_000_000_000;
    let method: DurationMethod = match name {
        "Abs" => {
            (NONE, |duration, _| Value::Duration(Duration::from_nanoseconds(duration.nanoseconds().saturating_abs())))
        }
        "Hours" => (NONE, |duration, _| Value::Float(duration.in_units(3600 * SECOND))),
        "Microseconds" => (NONE, |duration, _| int64(duration.nanoseconds() / 1000)),
        "Milliseconds" => (NONE, |duration, _| int64(duration.nanoseconds() / 1_000_000)),
        "Minutes" => (NONE, |duration, _| Value::Float(duration.in_units(60 * SECOND))),
        "Nanoseconds" => (NONE, |duration, _| int64(duration.nanoseconds())),
        "Round" => (&[Type::Duration], |duration, arguments| Value::Duration(duration.round(arguments.duration(0)))),
        "Seconds" => (NONE, |duration, _| Value::Float(duration.seconds())),
        "String" => (NONE, |duration, _| duration.to_string().into()),
        "Truncate" => {
            (&[Type::Duration], |duration, arguments| Value::Duration(duration.truncate(arguments.duration(0))))
        }
        _ => return None,
    };
    Some(method)
}

fn histogram_method(name: &str) -> Option<fn(&Arc<Histogram>) -> Value> {
    match name {
        "Copy" => Some(|histogram| Value::Histogram(histogram.clone())),
        "String" => Some(|histogram| histogram.to_string().into()),
        "UsesCustomBuckets" => Some(|histogram| Value::Bool(histogram.has_custom_buckets())),
        _ => None,
    }
}

impl Value {
    /// The text of a value that has a method `String`.
    pub(crate) fn own_text(&self) -> Option<String> {
        match self {
            Self::Time(time) => Some(time.to_string()),
            Self::Duration(duration) => Some(duration.to_string()),
            Self::Integer(value, kind) => kind.text(*value),
            Self::Histogram(histogram) => Some(histogram.to_string()),
            Self::Pointer(target) => target.own_text(),
            _ => None,
        }
    }
}
