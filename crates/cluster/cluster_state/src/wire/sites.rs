//! The slots of sites.

use proto::site;
use ring::{SiteChange, SiteId, SiteLabel, SiteSlots, Sites};

use super::WireError;

/// `None` if nothing is placed by site.
pub fn sites_to_proto(sites: &Sites) -> Option<site::Placement> {
    let placed = || sites.placed.iter().map(|(site, slots)| placed_to_proto(*site, *slots)).collect();
    sites.version.map(|version| site::Placement {
        version,
        sites: placed(),
        places_elections: sites.places_elections,
        label: sites.label.encode(),
    })
}

pub fn sites_from_proto(message: Option<&site::Placement>) -> Result<Sites, WireError> {
    let placed = message.iter().flat_map(|it| &it.sites).map(placed_from_proto).collect::<Result<_, _>>()?;
    Ok(Sites {
        version: message.map(|it| it.version),
        placed,
        places_elections: message.is_some_and(|it| it.places_elections),
        label: message.map(|it| SiteLabel::new(&it.label)).unwrap_or_default(),
    })
}

pub fn site_change_to_proto(change: &SiteChange) -> site::Change {
    let sites = change.sites.iter().map(|(site, slots)| placed_to_proto(*site, *slots)).collect();
    site::Change { id: change.id, sites, places_elections: change.places_elections }
}

pub fn site_change_from_proto(message: &site::Change) -> Result<SiteChange, WireError> {
    let sites = message.sites.iter().map(placed_from_proto).collect::<Result<_, _>>()?;
    Ok(SiteChange { id: message.id, sites, places_elections: message.places_elections })
}

fn placed_to_proto(site: SiteId, slots: SiteSlots) -> site::Placed {
    let keeps_targets_whole = slots.spreads_whole_targets();
    site::Placed { site: site.0, first: slots.first().0.into(), count: slots.count().into(), keeps_targets_whole }
}

fn placed_from_proto(message: &site::Placed) -> Result<(SiteId, SiteSlots), WireError> {
    let site::Placed { site, first, count, keeps_targets_whole } = *message;
    let invalid = || WireError::Invalid(format!("a site can't have {count} slots from {first} on"));
    Ok((SiteId(site), SiteSlots::around(first, count).ok_or_else(invalid)?.with_whole_targets(keeps_targets_whole)))
}
