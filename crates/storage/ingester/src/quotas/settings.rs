//! What shards need to know of the settings of a tenant.

use record::SeriesLimits;
use simd::xxhash::Xxh3_64;
use tenant_settings::Settings;

/// For how long a series of a tenant stays active, in ms.
pub(crate) fn idle_ms(settings: &Settings) -> i64 {
    i64::try_from(settings.active_series_idle_timeout.as_millis()).unwrap_or(i64::MAX)
}

/// Identifies the series limits of a tenant.
pub(crate) fn series_limits(settings: &Settings) -> SeriesLimits {
    if !settings.limits_series() {
        return SeriesLimits::None;
    }
    let mut hash = Xxh3_64::new();
    hash.update(&settings.max_global_series_per_user.to_le_bytes());
    hash.update(&settings.max_global_series_per_metric.to_le_bytes());
    for (selector, limit) in &settings.max_global_series_per_selector {
        hash.update(selector.text.as_bytes());
        hash.update(&limit.to_le_bytes());
    }
    SeriesLimits::Hashed(hash.digest().max(2))
}
