//! The values of the site's label that a record may add to its shard.

use std::collections::BTreeSet;

use model::LabelsRef;
use proto::entry;
use proto::entry::record::Record as Body;
use ring::SiteLabel;

use crate::definition::decode_borrowed;

/// The values of the site's label in the series that a record defines. One without a placement, or with an invalid definition, has none,
/// since shards reject it once queries skip shards.
pub fn site_names(record: &entry::Record) -> BTreeSet<String> {
    let Some(placement) = &record.placement else { return BTreeSet::new() };
    let definition = match &record.record {
        Some(Body::Scrape(scrape)) => scrape.definition.as_ref().or_else(|| scrape.delta.as_ref()?.appended.as_ref()),
        Some(Body::Samples(samples)) => samples.series.as_ref().filter(|_| samples.has_sites),
        Some(Body::Claim(_) | Body::Metadata(_)) | None => None,
    };
    definition.and_then(|it| names_in(it, SiteLabel::new(&placement.label).as_str())).unwrap_or_default()
}

fn names_in(definition: &entry::LayoutDefinition, label: &str) -> Option<BTreeSet<String>> {
    if let Some(name) = LabelsRef::from_canonical_bytes(&definition.common_labels)?.get(label) {
        return Some([name.to_owned()].into());
    }
    let mut bytes = Vec::new();
    let (series, _) = decode_borrowed(definition, &mut bytes).ok()?;
    let names: BTreeSet<&str> = series.into_iter().filter_map(|labels| labels.get(label)).collect();
    Some(names.into_iter().map(str::to_owned).collect())
}
