//! Which sites a user sees.

use model::{Labels, TenantId};

use super::covers;
use crate::caller::Caller;

/// Whether the caller may see a figure about all series with these labels. The labels alone must pass the caller's matchers.
pub(crate) fn is_visible(caller: &Caller, tenant: Option<&TenantId>, labels: &Labels) -> bool {
    let has_tenant = match tenant {
        Some(tenant) => caller.tenants().any(|own| own == tenant),
        None => caller.is_operator,
    };
    has_tenant && covers(caller.matchers(), |name| labels.get(name))
}
