//! Divides a list into messages.

/// Collects items into batches, each of which ends when it has reached `limit_bytes`.
pub(crate) fn batches<T>(
    items: impl Iterator<Item = T>,
    limit_bytes: usize,
    size_bytes: impl Fn(&T) -> usize,
) -> impl Iterator<Item = Vec<T>> {
    let mut items = items.fuse();
    std::iter::from_fn(move || {
        let mut batch = Vec::new();
        let mut bytes = 0;
        while bytes < limit_bytes
            && let Some(item) = items.next()
        {
            bytes += size_bytes(&item);
            batch.push(item);
        }
        (!batch.is_empty()).then_some(batch)
    })
}
