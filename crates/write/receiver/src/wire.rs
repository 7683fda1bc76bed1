//! Reads the fields of protobuf messages in place.

/// Why bytes are not a protobuf message of the expected type.
#[derive(Debug, thiserror::Error)]
pub(crate) enum InvalidMessage {
    #[error("failed to decode Protobuf message: a field is invalid or incomplete")]
    Field,
    #[error(transparent)]
    Content(#[from] prost::DecodeError),
}

/// Calls `read` with the number and the content of each field that has a length.
///
/// # Errors
/// If the message is invalid, or `read` fails.
pub(crate) fn read_fields<'a>(
    mut message: &'a [u8],
    mut read: impl FnMut(u32, &'a [u8]) -> Result<(), InvalidMessage>,
) -> Result<(), InvalidMessage> {
    while !message.is_empty() {
        let field = take_field(&mut message).filter(|(number, _)| *number > 0);
        if let (number, Some(content)) = field.ok_or(InvalidMessage::Field)? {
            read(number, content)?;
        }
    }
    Ok(())
}

/// Removes the next field if it has this number, below 16, and a content of less than 16 KiB. Returns the content.
#[inline(always)]
pub(crate) fn take_short_field<'a>(rest: &mut &'a [u8], number: u32) -> Option<&'a [u8]> {
    let (length, after) = match *rest {
        [key, ..] if u32::from(*key) != number << 3 | 2 => return None,
        [_, length @ ..0x80, after @ ..] => (usize::from(*length), after),
        [_, low, high @ ..0x80, after @ ..] => (usize::from(low & 0x7f) | usize::from(*high) << 7, after),
        _ => return None,
    };
    let (content, after) = after.split_at_checked(length)?;
    *rest = after;
    Some(content)
}

/// Removes the next field. Returns its number, and its content if that has a length.
#[inline(always)]
pub(crate) fn take_field<'a>(rest: &mut &'a [u8]) -> Option<(u32, Option<&'a [u8]>)> {
    let key = take_varint(rest)?;
    let field = u32::try_from(key >> 3).ok()?;
    let length = match key & 7 {
        0 => {
            take_varint(rest)?;
            return Some((field, None));
        }
        1 => 8,
        2 => usize::try_from(take_varint(rest)?).ok()?,
        5 => 4,
        _ => return None,
    };
    let (content, after) = rest.split_at_checked(length)?;
    *rest = after;
    Some((field, (key & 7 == 2).then_some(content)))
}

#[inline]
fn take_varint(rest: &mut &[u8]) -> Option<u64> {
    if let [byte @ ..0x80, after @ ..] = *rest {
        *rest = after;
        return Some((*byte).into());
    }
    let mut value = 0;
    for (at, byte) in rest.iter().enumerate().take(10) {
        value |= u64::from(byte & 0x7f) << (7 * at);
        if *byte < 0x80 {
            *rest = &rest[at + 1..];
            return Some(value);
        }
    }
    None
}
