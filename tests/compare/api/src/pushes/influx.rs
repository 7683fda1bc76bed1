//! Generates Influx line protocol.

use super::Expected::{self, Accepted, AsUsual, Refused, RestIsStored, Same};
use super::{Dice, Push};
use crate::Request;

/// The database of all requests.
pub(super) const DATABASE: &str = "telegraf";

pub(super) const ODDITIES: &[(&str, Expected)] = &[
    ("blanks between the parts", Same),
    ("an indented line", Same),
    ("comments and empty lines", Same),
    ("no timestamp", Same),
    ("a repeated field", Same),
    ("a repeated line", Same),
    ("a line in two halves", Same),
    ("an invalid tag", Same),
    ("an invalid field", Same),
    ("an invalid value", Same),
    ("an invalid timestamp", Same),
    ("an invalid line", Same),
    ("a quote that is not closed", Same),
    ("an empty body", Same),
    ("gzip", Same),
    ("gzip that is cut short", Same),
    ("text that is called gzip", Same),
    ("an encoding that is none", Same),
    ("further parameters", Same),
    ("CRLF", AsUsual),
    ("a byte order mark", AsUsual),
    ("an unsigned integer", AsUsual),
    ("a number with a plus", AsUsual),
    ("a tag without a value", AsUsual),
    ("no precision", AsUsual),
    ("the path of InfluxDB 2", AsUsual),
    ("gzip in capitals", AsUsual),
    ("a comma at the end of the tags or fields", AsUsual),
    ("snappy", AsUsual),
    ("a value that InfluxDB can't store", Accepted),
    ("an equals sign in the value of a tag", Accepted),
    ("a second value for a time", RestIsStored),
    ("a line that is not UTF-8", RestIsStored),
    ("a timestamp in the future", RestIsStored),
    ("an invalid precision", Refused),
];

const MEASUREMENTS: [&str; 9] = ["cpu", "a.b-c", r"a\ b", r"a\,b", "a=b", "größe", "\"q", "a#", r"a\b"];
const TAGS: [&str; 8] = ["host", "db", r"a\ b", r"a\=b", r"a\,b", "\"k\"", "9", "ü"];
const TAG_VALUES: [&str; 11] = ["a", r"a\ b", r"a\,b", r"a\=b", "55\"", "\"a", "'", r"C:\dir", "/", "#", "日本"];
/// Fields, each with values of one type: InfluxDB refuses a change of the type.
const FIELDS: [(&str, &[&str]); 6] = [
    ("value", &["1", "-1.5", "1e3", "1.E+2", "-1e-7", ".5", "5.", "0", "007"]),
    (r"a\ b\,c\=d", &["2", "1.25E2"]),
    ("n", &["0i", "-7i", "9223372036854775807i", "-9223372036854775808i"]),
    ("is.up", &["t", "T", "true", "True", "TRUE", "f", "F", "false", "False", "FALSE"]),
    ("text", &["\"\"", "\"a b,c=d\"", r#""a\"b""#, r#""a\\""#, "\"a\nb c=1\"", "\"12.5\"", "\"#\"", r#""\", x=1""#]),
    ("é", &["3"]),
];
/// Each precision with its number of units in a second.
const PRECISIONS: [(&str, i64); 5] =
    [("ns", 1_000_000_000), ("n", 1_000_000_000), ("u", 1_000_000), ("ms", 1000), ("s", 1)];

pub(super) fn generate(dice: &mut Dice) -> Push {
    let (precision, units) = dice.pick(&PRECISIONS);
    let count = 1 + dice.below(3);
    let odd_line = dice.below(count);
    let mut lines: Vec<String> = (0..count).map(|number| line(dice, number, units, number == odd_line)).collect();
    let name = dice.name.clone();
    let further = [
        dice.odd("comments and empty lines", &["", "# a b=1", "  ", "\t# x", "#"]).map(str::to_owned),
        dice.has("a repeated line").then(|| lines[odd_line].clone()),
        dice.odd("an invalid line", &["", " ", ",a=b", ",a=b ", " 1", " a"]).map(|rest| format!("{name}{rest}")),
        dice.has("a timestamp in the future").then(|| format!("{name} a=1 {}", (dice.time + 86_400) * units)),
    ];
    lines.splice(odd_line..odd_line, further.into_iter().flatten());
    lines.extend(dice.has("a second value for a time").then(|| lines[odd_line].replace("seven=7i", "seven=8i")));
    lines.extend(
        dice.odd("a quote that is not closed", &["a=\"", "a=1,b=\"c d"]).map(|fields| format!("{name} {fields}")),
    );
    let end = if dice.has("CRLF") { "\r\n" } else { "\n" };
    let mut body = (lines.join(end) + if dice.one_in(2) { end } else { "" }).into_bytes();
    if dice.has("a byte order mark") {
        body.splice(..0, "\u{feff}".bytes());
    } else if dice.has("a line that is not UTF-8") {
        body.extend([b"\n", name.as_bytes(), b",a=\xff b=1"].concat());
    } else if dice.has("an empty body") {
        body.clear();
    }
    let path = if dice.has("the path of InfluxDB 2") { "/api/v2/write?org=a&bucket" } else { "/write?db" };
    let precision =
        dice.odd("an invalid precision", &["seconds", "MS"]).or(dice.odd("no precision", &[""])).unwrap_or(precision);
    let further =
        dice.odd("further parameters", &["&rp=autogen", "&consistency=any", "&u=a&p=b", "&rp="]).unwrap_or_default();
    let request = Request::new("POST", &format!("{path}={DATABASE}&precision={precision}{further}"));
    let (body, encoding) = dice.compress(body);
    Push { request: encoding.into_iter().fold(request, |request, it| request.with("Content-Encoding", it)), body }
}

fn line(dice: &mut Dice, number: usize, units: i64, is_odd: bool) -> String {
    let mut key = format!("{}_{number}{}", dice.name.clone(), dice.pick(&MEASUREMENTS));
    for tag in dice.some(&TAGS, 0) {
        key += &format!(",{tag}={}", dice.pick(&TAG_VALUES));
    }
    let mut fields: Vec<String> =
        dice.some(&FIELDS, 1).iter().map(|(name, values)| format!("{name}={}", dice.pick(values))).collect();
    let time = (dice.time * units + dice.below(units as usize) as i64).to_string();
    if !is_odd {
        return format!("{key} {} {time}", fields.join(","));
    }
    key += dice.odd("an invalid tag", &[",x", ",=y", ",x=1,x=2", ",,x=1", ",x=y z"]).unwrap_or_default();
    key += dice.odd("an equals sign in the value of a tag", &[",x=y=z"]).unwrap_or_default();
    let commas = dice.odd("a comma at the end of the tags or fields", &[(",", ""), ("", ",")]).unwrap_or_default();
    key += commas.0;
    key += dice.odd("a tag without a value", &[",x="]).unwrap_or_default();
    let seven = dice.odd("an unsigned integer", &["7u"]).or(dice.odd("a number with a plus", &["+7i", "+7"]));
    fields.push(format!("seven={}{}", seven.unwrap_or("7i"), commas.1));
    fields.extend(dice.odd("a repeated field", &["seven=8i", "seven=7i"]).map(str::to_owned));
    fields.extend(dice.odd("an invalid field", &["x", "=1", "x=", "x==1", "x=1=2", ",x=1"]).map(str::to_owned));
    let values = ["abc", "tRUE", "1.5i", "1e", "--1", "0x10", "1_0", "'a'", "i", "-", "1.2.3"];
    let beyond = dice.odd("a value that InfluxDB can't store", &["NaN", "inf", "1e999", "9223372036854775808i"]);
    fields.extend(dice.odd("an invalid value", &values).or(beyond).map(|value| format!("x={value}")));
    let time = dice
        .odd("an invalid timestamp", &["1.5", "1e9", "now", "1 2", "\"1\"", "99999999999999999999", "-"])
        .unwrap_or(&time);
    let time = dice.odd("no timestamp", &[""]).unwrap_or(time);
    if dice.has("a line in two halves") {
        return fields.iter().map(|field| format!("{key} {field} {time}")).collect::<Vec<_>>().join("\n");
    }
    let indent = dice.odd("an indented line", &[" ", "\t", "    "]).unwrap_or_default();
    let (blank, after) =
        dice.odd("blanks between the parts", &[("  ", ""), (" ", " "), ("   ", "  ")]).unwrap_or((" ", ""));
    format!("{indent}{key}{blank}{}{}{time}{after}", fields.join(","), if time.is_empty() { "" } else { blank })
}
