//! Floats with any verb and precision of Go's `strconv.FormatFloat`.

use crate::{format_float, format_float_g};

/// More digits than the exact value of any float has: all further ones are zeros.
const MAX_DIGITS: usize = 1100;

/// Formats the absolute value of a finite float with one of the verbs `b`, `e`, `f`, `g` and `x`, or an upper-case one. Without
/// a precision it has as many digits as it needs.
pub fn format_magnitude(value: f64, verb: char, precision: Option<usize>) -> String {
    let value = value.abs();
    let text = match (verb.to_ascii_lowercase(), precision) {
        ('b', _) => {
            let (mantissa, exponent) = parts(value);
            format!("{mantissa}p{exponent:+}")
        }
        ('x', _) => hexadecimal(value, precision),
        ('f', None) => format_float(value),
        ('f', Some(precision)) => {
            let exact = precision.min(MAX_DIGITS);
            format!("{value:.exact$}{}", "0".repeat(precision - exact))
        }
        ('e', Some(precision)) => with_exponent(value, precision),
        (_, None) => format_float_g(value),
        (_, Some(precision)) => general(value, precision.max(1)),
    };
    if verb.is_ascii_uppercase() { text.to_ascii_uppercase() } else { text }
}

/// `1.50e+06`, with so many decimals.
fn with_exponent(value: f64, decimals: usize) -> String {
    let exact = decimals.min(MAX_DIGITS);
    let text = format!("{value:.exact$e}");
    let (mantissa, exponent) = text.split_once('e').expect("the format has an exponent");
    let exponent: i32 = exponent.parse().expect("what is written is a number");
    let sign = if exponent < 0 { '-' } else { '+' };
    format!("{mantissa}{}e{sign}{:02}", "0".repeat(decimals - exact), exponent.abs())
}

/// So many significant digits without zeros at the end. An exponent is written below 1e-4, and if there were more digits before
/// the point.
fn general(value: f64, digits: usize) -> String {
    let text = with_exponent(value, digits.min(MAX_DIGITS) - 1);
    let (mantissa, exponent) = text.split_once('e').expect("the format has an exponent");
    let power: i32 = exponent.parse().expect("what is written is a number");
    let without_zeros = |text: &str| match text.split_once('.') {
        Some(_) => text.trim_end_matches('0').trim_end_matches('.').to_owned(),
        None => text.to_owned(),
    };
    if power < -4 || power >= i32::try_from(digits).unwrap_or(i32::MAX) {
        return format!("{}e{exponent}", without_zeros(mantissa));
    }
    let significant = mantissa.replace('.', "");
    match usize::try_from(power) {
        Ok(power) if power + 1 < significant.len() => {
            without_zeros(&format!("{}.{}", &significant[..=power], &significant[power + 1..]))
        }
        // There are as many digits as were asked for, and so none is missing before the point.
        Ok(_) => significant,
        Err(_) => without_zeros(&format!("0.{}{significant}", "0".repeat(power.unsigned_abs() as usize - 1))),
    }
}

/// The mantissa as an integer and the power of two it is multiplied by.
fn parts(value: f64) -> (u64, i32) {
    let bits = value.to_bits();
    let fraction = bits & ((1 << 52) - 1);
    match (bits >> 52 & 0x7ff) as i32 {
        0 => (fraction, -1074),
        exponent => (fraction | 1 << 52, exponent - 1075),
    }
}

/// `0x1.8p+01`
fn hexadecimal(value: f64, precision: Option<usize>) -> String {
    let (mut mantissa, mut exponent) = parts(value);
    if mantissa == 0 {
        exponent = 0;
    } else {
        // The first bit is the one before the point.
        let shift = mantissa.leading_zeros() as i32 - 11;
        mantissa <<= shift;
        exponent += 52 - shift;
    }
    if let Some(digits) = precision.filter(|digits| *digits < 13) {
        let dropped = 4 * (13 - digits);
        let half = 1 << (dropped - 1);
        let rest = mantissa & ((1 << dropped) - 1);
        mantissa >>= dropped;
        mantissa += u64::from(rest > half || rest == half && mantissa & 1 == 1);
        mantissa <<= dropped;
    }
    if mantissa >> 53 == 1 {
        mantissa >>= 1;
        exponent += 1;
    }
    let all = format!("{:013x}", mantissa & ((1 << 52) - 1));
    let decimals = match precision {
        Some(digits) if digits <= 13 => all[..digits].to_owned(),
        Some(digits) => format!("{all}{}", "0".repeat(digits - 13)),
        None => all.trim_end_matches('0').to_owned(),
    };
    let point = if decimals.is_empty() { "" } else { "." };
    let sign = if exponent < 0 { '-' } else { '+' };
    format!("0x{}{point}{decimals}p{sign}{:02}", mantissa >> 52, exponent.abs())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn floats_have_the_forms_of_go() {
        for (value, verb, precision, expected) in [
            (1234567.0, 'g', Some(4), "1.235e+06"),
            (0.00012345, 'g', Some(2), "0.00012"),
            (0.1, 'g', Some(30), "0.100000000000000005551115123126"),
            (100.0, 'g', Some(3), "100"),
            (99.99, 'g', Some(3), "100"),
            (0.0, 'g', Some(4), "0"),
            (2.5, 'f', Some(0), "2"),
            (0.125, 'f', Some(2), "0.12"),
            (1.5, 'E', Some(1), "1.5E+00"),
            (1.5, 'b', None, "6755399441055744p-52"),
            (1.5, 'x', None, "0x1.8p+00"),
            (0.1, 'X', Some(2), "0X1.9AP-04"),
            (0.0, 'x', None, "0x0p+00"),
            (1.99999, 'x', Some(1), "0x1.0p+01"),
        ] {
            assert_eq!(format_magnitude(value, verb, precision), expected, "{value} {verb} {precision:?}");
        }
        assert_eq!(format_magnitude(1.0, 'f', Some(70_000)).len(), 70_002);
    }
}
