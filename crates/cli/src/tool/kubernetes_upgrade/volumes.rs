//! Larger volumes for a StatefulSet, whose claim templates Kubernetes does not allow to change.

use std::time::Duration;

use serde_json::{Value, json};
use stdx::Clock;

use super::StatefulSet;
use crate::tool::client::percent_encoded;

/// How long the deletion of a StatefulSet may take, and how often that is checked.
const DELETION_LIMIT: Duration = Duration::from_secs(120);
const POLL_PAUSE: Duration = Duration::from_millis(500);

/// A new size for the volumes of a StatefulSet.
pub(super) struct Resize {
    set: StatefulSet,
    size: String,
    bytes: u64,
}

impl Resize {
    /// `None` if the size stays the same.
    pub(super) fn plan(set: StatefulSet, size: &str, may_shrink: bool) -> Result<Option<Self>, String> {
        let Some(present) = size_of(&set.spec["volumeClaimTemplates"][0]) else { return Ok(None) };
        let (before, bytes) = (bytes_of(present)?, bytes_of(size)?);
        if bytes < before && !may_shrink {
            return Err(format!("the volumes of {} have {present}, and can't shrink to {size}", set.name));
        }
        Ok((bytes != before).then(|| Self { set, size: size.to_owned(), bytes }))
    }

    /// Enlarges the claims, including those that were kept after scaling down.
    pub(super) async fn enlarge_claims(&self) -> Result<(), String> {
        let StatefulSet { requests, namespace, spec, .. } = &self.set;
        let labels = spec["selector"]["matchLabels"].as_object().ok_or("the StatefulSet has no matchLabels")?;
        let labels = labels.iter().map(|(name, value)| format!("{name}={}", value.as_str().unwrap_or_default()));
        let selector = percent_encoded(&labels.collect::<Vec<_>>().join(","));
        let collection = format!("/api/v1/namespaces/{namespace}/persistentvolumeclaims");
        let claims = requests.get(&format!("{collection}?labelSelector={selector}")).await;
        let claims = claims.map_err(|failure| format!("list the claims of {}: {failure}", self.set.name))?;
        for claim in claims.iter().filter_map(|claims| claims["items"].as_array()).flatten() {
            let name = claim["metadata"]["name"].as_str().unwrap_or_default();
            if bytes_of(size_of(claim).unwrap_or("0"))? < self.bytes {
                let patch = json!({"spec": {"resources": {"requests": {"storage": self.size}}}});
                let patched = requests.patch(&format!("{collection}/{name}"), &patch).await;
                patched.map_err(|failure| format!("enlarge PersistentVolumeClaim {name}: {failure}"))?;
                println!("enlarged PersistentVolumeClaim {name} to {}", self.size);
            }
        }
        Ok(())
    }

    /// Deletes the StatefulSet without its pods. Helm creates it again with the new size, and it adopts them.
    pub(super) async fn release_pods(&self, clock: &Clock) -> Result<(), String> {
        let StatefulSet { requests, name, path, .. } = &self.set;
        let fail = |failure| format!("delete StatefulSet {name}: {failure}");
        requests.delete(path, &json!({"propagationPolicy": "Orphan"})).await.map_err(fail)?;
        let deadline = clock.now() + DELETION_LIMIT;
        while requests.get(path).await.map_err(fail)?.is_some() {
            if clock.now() > deadline {
                return Err(format!("StatefulSet {name} is still being deleted: repeat the upgrade"));
            }
            clock.sleep(POLL_PAUSE).await;
        }
        println!("deleted StatefulSet {name} and kept its pods");
        Ok(())
    }
}

fn size_of(claim: &Value) -> Option<&str> {
    claim["spec"]["resources"]["requests"]["storage"].as_str()
}

/// The value of a Kubernetes quantity.
fn bytes_of(quantity: &str) -> Result<u64, String> {
    let number = quantity.trim_end_matches(char::is_alphabetic);
    let unit = &quantity[number.len()..];
    let power = |units: [&str; 7]| units.iter().position(|known| *known == unit).map(|power| power as i32);
    let binary = power(["", "Ki", "Mi", "Gi", "Ti", "Pi", "Ei"]).map(|power| 1024_f64.powi(power));
    let decimal = power(["", "k", "M", "G", "T", "P", "E"]).map(|power| 1000_f64.powi(power));
    // Kubernetes writes a fraction of a byte, as in 1.1Gi, in thousandths.
    match (number.parse::<f64>(), binary.or(decimal).or((unit == "m").then_some(0.001))) {
        (Ok(number), Some(factor)) if number >= 0.0 => Ok((number * factor).round() as u64),
        _ => Err(format!("{quantity:?} is not a size such as 30Gi")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantities_are_compared_by_value() {
        for (one, other) in [("0.5Ti", "512Gi"), ("2G", "2e9"), ("1Ki", "1024"), ("1.1Gi", "1181116006400m")] {
            assert_eq!(bytes_of(one).unwrap(), bytes_of(other).unwrap(), "{one}");
        }
        assert!(["30GB", "Gi", "", "-1"].iter().all(|wrong| bytes_of(wrong).is_err()));
    }
}
