//! What is done with a head that was made of any bytes.

use head::HeadView;
use model::{MatchOp, Matcher, TimeRange};

/// Reads all samples, and the state that is saved.
pub(crate) fn read_all(view: &HeadView) {
    let all = [Matcher::new(MatchOp::NotEqual, "__name__", "").expect("it has no regular expression")];
    let mut samples = series::Samples::new();
    for tenant in view.tenants() {
        let mut selection = view.select(tenant, &all, TimeRange::ALL);
        while !selection.is_over()
            && let Ok(batch) = selection.next_batch(100)
        {
            batch.iter().for_each(|series| drop(series.read(TimeRange::ALL, &mut samples)));
        }
    }
    let _ = view.digest();
}
