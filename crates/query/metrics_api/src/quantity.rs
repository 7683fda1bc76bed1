//! Numbers as quantities of Kubernetes.

use crate::status::Status;

/// A value in thousandths, the precision of autoscalers. NaN is 0, as in prometheus-adapter: it is what a ratio without requests has.
pub(crate) fn quantity(value: f64) -> Result<String, Status> {
    let thousandths = if value.is_nan() { 0.0 } else { (value * 1000.0).round() };
    if thousandths.abs() >= i64::MAX as f64 {
        let value = go_compat::format_float_g(value);
        return Err(Status::internal(format!("the value {value} is too large for an autoscaler")));
    }
    Ok(match thousandths as i64 {
        whole if whole % 1000 == 0 => (whole / 1000).to_string(),
        thousandths => format!("{thousandths}m"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_rounded_to_thousandths() {
        for (value, text) in [(2.0, "2"), (0.2504, "250m"), (-1.5, "-1500m"), (f64::NAN, "0"), (1e12, "1000000000000")]
        {
            assert_eq!(quantity(value).unwrap(), text);
        }
        assert!(quantity(f64::INFINITY).unwrap_err().message.contains("+Inf"));
        assert!(quantity(1e16).is_err());
    }
}
