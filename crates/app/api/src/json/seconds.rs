//! Formats timestamps as seconds.

/// Appends a time in seconds, as an integer or with three decimals.
pub(super) fn push_time(bytes: &mut Vec<u8>, ms: i64) {
    if ms < 0 {
        bytes.push(b'-');
    }
    let ms = ms.unsigned_abs();
    bytes.extend_from_slice(itoa::Buffer::new().format(ms / 1000).as_bytes());
    let decimals = (ms % 1000) as u16;
    if decimals != 0 {
        let digit = |ten: u16| b'0' + (decimals / ten % 10) as u8;
        bytes.extend_from_slice(&[b'.', digit(100), digit(10), digit(1)]);
    }
}
