//! Estimates the memory of a message before it is decoded.
//!
//! An empty message takes two bytes in its encoding and hundreds of bytes in memory, so that a small request could otherwise
//! need gigabytes.

use crate::wire::take_field;

/// The fields of a message that take more memory than their encoding, by number.
pub(crate) struct Shape(pub(crate) &'static [(u32, Part)]);

/// What a field holds.
pub(crate) enum Part {
    /// Messages of this size in memory.
    Messages(usize, &'static Shape),
    /// Bytes or strings.
    Texts,
    /// Packed numbers, of at least one byte each.
    Numbers,
}

/// The size of a string or a slice without its content.
const TEXT_BYTES: usize = 32;
/// The size of a number.
const NUMBER_BYTES: usize = 8;
/// A growing vector holds up to twice its elements.
pub(crate) const GROWTH: u64 = 2;
/// As deep as messages may be nested.
const DEPTH: usize = 100;

/// The approximate memory of a message once it is decoded. An invalid message is counted up to its first error.
pub(crate) fn footprint(message: &[u8], shape: &Shape) -> u64 {
    sum(message, shape, DEPTH) * GROWTH
}

fn sum(mut rest: &[u8], shape: &Shape, depth: usize) -> u64 {
    let mut total = 0;
    while let Some((field, content)) = take_field(&mut rest) {
        let Some(content) = content else { continue };
        total += match shape.0.iter().find(|(number, _)| *number == field) {
            Some((_, Part::Messages(size, shape))) if depth > 0 && !shape.0.is_empty() => {
                *size as u64 + sum(content, shape, depth - 1)
            }
            Some((_, Part::Messages(size, _))) => *size as u64,
            Some((_, Part::Texts)) => TEXT_BYTES as u64,
            Some((_, Part::Numbers)) => (content.len() * NUMBER_BYTES) as u64,
            None => 0,
        };
    }
    total
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const INNER: Shape = Shape(&[(1, Part::Texts), (2, Part::Numbers)]);
    const OUTER: Shape = Shape(&[(3, Part::Messages(100, &INNER))]);

    #[test]
    fn nested_fields_are_counted() {
        let inner = [1 << 3 | 2, 1, b'a', 2 << 3 | 2, 3, 0, 0, 0, 7 << 3, 0xff, 1];
        let mut message = vec![3 << 3 | 2, 0, 3 << 3 | 2, inner.len() as u8];
        message.extend(inner);
        let expected = (200 + TEXT_BYTES + 3 * NUMBER_BYTES) as u64;
        assert_eq!(footprint(&message, &OUTER), GROWTH * expected);
        message.truncate(6);
        assert_eq!(footprint(&message, &OUTER), GROWTH * 100, "the second message is cut");
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_do_not_panic(bytes: Vec<u8>) {
            footprint(&bytes, &OUTER);
        }
    }
}
