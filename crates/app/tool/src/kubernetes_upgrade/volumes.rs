//! Other volumes for a StatefulSet, whose claim templates Kubernetes does not allow to change.

use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail};
use serde_json::{Value, json};
use stdx::Clock;

use super::StatefulSet;
use crate::client::percent_encoded;

/// How long the deletion of a StatefulSet may take, and how often that is checked.
const DELETION_LIMIT: Duration = Duration::from_secs(120);
const POLL_PAUSE: Duration = Duration::from_millis(500);

/// The fields of a claim that decide which volume it gets, beside its size.
const KIND: [&str; 4] = ["storageClassName", "accessModes", "volumeName", "selector"];

/// The claims of a StatefulSet, including those that were kept after scaling down.
pub(super) struct Claims {
    /// These have no volume yet, and so no data.
    pending: Vec<Value>,
    bound: Vec<Value>,
}

impl Claims {
    pub(super) async fn list(set: &StatefulSet) -> Result<Self> {
        let labels = set.spec["selector"]["matchLabels"].as_object().context("the StatefulSet has no matchLabels")?;
        let labels = labels.iter().map(|(name, value)| format!("{name}={}", value.as_str().unwrap_or_default()));
        let selector = percent_encoded(&labels.collect::<Vec<_>>().join(","));
        let list = set.requests.get(&format!("{}?labelSelector={selector}", collection(set))).await;
        let list = list.with_context(|| format!("list the claims of {}", set.name))?;
        let all = list.iter().filter_map(|list| list["items"].as_array()).flatten().cloned();
        let (pending, bound) = all.partition(|claim| claim["status"]["phase"] == "Pending");
        Ok(Self { pending, bound })
    }

    pub(super) fn are_all_pending(&self) -> bool {
        !self.pending.is_empty() && self.bound.is_empty()
    }

    /// Whether the StatefulSet must be replaced. Fails if volumes would have to shrink.
    fn need_change(&self, present: &Value, wanted: &Value, may_shrink: bool) -> Result<bool> {
        let from = size_of(present);
        let to = size_of(wanted);
        let before = from.map(bytes_of).transpose()?;
        let after = to.map(bytes_of).transpose()?;
        if let (Some(from), Some(to)) = (from, to)
            && after < before
            && !may_shrink
            && !self.bound.is_empty()
        {
            bail!("they have {from}, and can't shrink to {to}");
        }
        // An interrupted upgrade may have replaced the StatefulSet, but not its claims.
        let class = &wanted["storageClassName"];
        let is_left = !class.is_null() && self.pending.iter().any(|claim| claim["spec"]["storageClassName"] != *class);
        Ok(is_left || before != after || KIND.iter().any(|field| present[field] != wanted[field]))
    }
}

/// A new claim template for a StatefulSet.
pub(super) struct Change {
    set: StatefulSet,
    claims: Claims,
    size: Option<String>,
}

impl Change {
    /// `None` if the claims stay the same. `wanted` is the spec of the claims after the upgrade, and is empty if there are none.
    pub(super) async fn plan(set: StatefulSet, wanted: &Value, may_shrink: bool) -> Result<Option<Self>> {
        let present = &set.spec["volumeClaimTemplates"][0]["spec"];
        let claims = Claims::list(&set).await?;
        let differs = claims.need_change(present, wanted, may_shrink);
        let differs = differs.with_context(|| format!("the volumes of {}", set.name))?;
        Ok(differs.then(|| Self { set, claims, size: size_of(wanted).map(str::to_owned) }))
    }

    /// Enlarges the bound claims.
    pub(super) async fn enlarge_claims(&self) -> Result<()> {
        let Some(size) = &self.size else { return Ok(()) };
        for claim in &self.claims.bound {
            let name = claim["metadata"]["name"].as_str().unwrap_or_default();
            if bytes_of(size_of(&claim["spec"]).unwrap_or("0"))? < bytes_of(size)? {
                let patch = json!({"spec": {"resources": {"requests": {"storage": size}}}});
                let patched = self.set.requests.patch(&format!("{}/{name}", collection(&self.set)), &patch).await;
                patched.with_context(|| format!("enlarge PersistentVolumeClaim {name}"))?;
                println!("enlarged PersistentVolumeClaim {name} to {size}");
            }
        }
        Ok(())
    }

    /// Deletes the pending claims and the pods that wait for them. The next StatefulSet creates both from its template.
    pub(super) async fn delete_pending_claims(&self) -> Result<()> {
        let StatefulSet { requests, namespace, spec, .. } = &self.set;
        let Some(volume) = spec["volumeClaimTemplates"][0]["metadata"]["name"].as_str() else { return Ok(()) };
        for claim in Claims::list(&self.set).await?.pending {
            let name = claim["metadata"]["name"].as_str().unwrap_or_default();
            let Some(pod) = name.strip_prefix(&format!("{volume}-")) else { continue };
            // The deletion fails if the claim was bound meanwhile.
            let unchanged = json!({"preconditions": {"resourceVersion": claim["metadata"]["resourceVersion"]}});
            let deleted = requests.delete(&format!("{}/{name}", collection(&self.set)), &unchanged).await;
            deleted.with_context(|| format!("delete PersistentVolumeClaim {name}"))?;
            let path = format!("/api/v1/namespaces/{namespace}/pods/{pod}");
            let what = || format!("delete Pod {pod}");
            // A claim that was kept after scaling down has no pod.
            if requests.get(&path).await.with_context(what)?.is_some() {
                requests.delete(&path, &json!({})).await.with_context(what)?;
            }
            println!("deleted PersistentVolumeClaim {name}, which was pending");
        }
        Ok(())
    }

    /// Deletes the StatefulSet without its pods. Helm creates it again with the new template, and it adopts them.
    ///
    /// Pods that have no claim yet are deleted, too: the controller would try for ever to add the volume to them.
    pub(super) async fn release_pods(&self, clock: &Clock) -> Result<()> {
        let StatefulSet { requests, name, path, spec, .. } = &self.set;
        let keeps_pods = !spec["volumeClaimTemplates"][0].is_null();
        let policy = if keeps_pods { "Orphan" } else { "Foreground" };
        let what = || format!("delete StatefulSet {name}");
        requests.delete(path, &json!({"propagationPolicy": policy})).await.with_context(what)?;
        let deadline = clock.now() + DELETION_LIMIT;
        while requests.get(path).await.with_context(what)?.is_some() {
            if clock.now() > deadline {
                bail!("StatefulSet {name} is still being deleted: repeat the upgrade");
            }
            clock.sleep(POLL_PAUSE).await;
        }
        println!("deleted StatefulSet {name} {} its pods", if keeps_pods { "and kept" } else { "with" });
        Ok(())
    }
}

fn collection(set: &StatefulSet) -> String {
    format!("/api/v1/namespaces/{}/persistentvolumeclaims", set.namespace)
}

fn size_of(spec: &Value) -> Option<&str> {
    spec["resources"]["requests"]["storage"].as_str()
}

/// The value of a Kubernetes quantity.
pub(super) fn bytes_of(quantity: &str) -> Result<u64> {
    let number = quantity.trim_end_matches(char::is_alphabetic);
    let unit = &quantity[number.len()..];
    let power = |units: [&str; 7]| units.iter().position(|known| *known == unit).map(|power| power as i32);
    let binary = power(["", "Ki", "Mi", "Gi", "Ti", "Pi", "Ei"]).map(|power| 1024_f64.powi(power));
    let decimal = power(["", "k", "M", "G", "T", "P", "E"]).map(|power| 1000_f64.powi(power));
    // Kubernetes writes a fraction of a byte, as in 1.1Gi, in thousandths.
    match (number.parse::<f64>(), binary.or(decimal).or((unit == "m").then_some(0.001))) {
        (Ok(number), Some(factor)) if number >= 0.0 => Ok((number * factor).round() as u64),
        _ => Err(anyhow!("{quantity:?} is not a size such as 30Gi")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_pending_claims_may_shrink_and_any_other_kind_is_a_change() {
        let spec = |size, class: Option<&str>| json!({"resources": {"requests": {"storage": size}}, "storageClassName": class});
        let claim = json!({"spec": spec("20Gi", None)});
        let bound = Claims { pending: Vec::new(), bound: vec![claim.clone()] };
        let pending = Claims { pending: vec![claim], bound: Vec::new() };
        let present = spec("20Gi", None);
        let smaller = spec("10Gi", None);
        let gp3 = spec("20Gi", Some("gp3"));

        assert!(!bound.need_change(&present, &spec("20480Mi", None), false).unwrap());
        assert!(!pending.need_change(&present, &present, false).unwrap());
        assert!(!bound.need_change(&Value::Null, &json!({}), false).unwrap());
        assert!(bound.need_change(&present, &smaller, false).unwrap_err().to_string().contains("can't shrink to 10Gi"));
        assert!(bound.need_change(&present, &smaller, true).unwrap());
        assert!(pending.need_change(&present, &smaller, false).unwrap());
        assert!(pending.need_change(&present, &gp3, false).unwrap());
        assert!(pending.need_change(&gp3, &gp3, false).unwrap());
        assert!(bound.need_change(&Value::Null, &present, false).unwrap());
        assert!(bound.need_change(&present, &json!({}), false).unwrap());
    }

    #[test]
    fn quantities_are_compared_by_value() {
        for (one, other) in [("0.5Ti", "512Gi"), ("2G", "2e9"), ("1Ki", "1024"), ("1.1Gi", "1181116006400m")] {
            assert_eq!(bytes_of(one).unwrap(), bytes_of(other).unwrap(), "{one}");
        }
        assert!(["30GB", "Gi", "", "-1"].iter().all(|wrong| bytes_of(wrong).is_err()));
    }
}
