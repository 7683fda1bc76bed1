//! Label names and values as messages.

use proto::select;
use proto::select::shard_error::Kind;
use series::Texts;

use super::exemplars::MAX_REPLY_BYTES;

/// The limits of a shard's reply.
#[derive(Clone, Copy, Debug)]
pub(super) struct ReplyFormat {
    /// The most names or values; 0: unlimited.
    pub(super) limit: usize,
    /// The most bytes; a larger reply is an error.
    limit_bytes: u64,
}

impl ReplyFormat {
    pub(super) fn for_request(request: &select::LabelsRequest) -> Self {
        let limit = usize::try_from(request.limit).unwrap_or(usize::MAX);
        // 0: as much as fits into a message.
        let limit_bytes =
            if request.limit_bytes == 0 { MAX_REPLY_BYTES } else { request.limit_bytes.min(MAX_REPLY_BYTES) };
        Self { limit, limit_bytes }
    }

    /// The reply of a shard.
    pub(super) fn reply(self, shard: u32, header: select::Header, texts: Texts) -> select::ShardLabels {
        let texts = texts.cut(self.limit);
        let bytes = texts.size_bytes() as u64;
        if bytes > self.limit_bytes {
            let message = format!("labels of {bytes} bytes exceed the limit of {} bytes", self.limit_bytes);
            let error = Some(select::ShardError { kind: Kind::TooLarge.into(), message });
            return select::ShardLabels { shard, error, ..Default::default() };
        }
        let truncated = texts.is_cut();
        let (joined, lengths) = texts.into_joined();
        let lengths = lengths.map(|length| length as u32).collect();
        select::ShardLabels { shard, header: Some(header), truncated, joined, lengths, ..Default::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reply(limit: u64, limit_bytes: u64) -> select::ShardLabels {
        let request = select::LabelsRequest { limit, limit_bytes, ..Default::default() };
        ReplyFormat::for_request(&request).reply(7, select::Header::default(), ["a", "bc", "d"].into_iter().collect())
    }

    #[test]
    fn too_many_texts_are_truncated_and_too_large_ones_are_an_error() {
        let whole = reply(0, 28);
        assert_eq!(
            (&*whole.joined, &*whole.lengths, whole.truncated, whole.error),
            ("abcd", &[1, 2, 1][..], false, None)
        );
        let cut = reply(2, 27);
        assert_eq!((&*cut.joined, &*cut.lengths, cut.truncated, cut.error), ("abc", &[1, 2][..], true, None));
        assert_eq!(reply(0, 27).error.map(|error| error.kind()), Some(Kind::TooLarge));
        assert_eq!(reply(0, 0).lengths.len(), 3);
    }
}
