//! Reads the fields of protobuf messages in place.

use go_compat::{read_wrapping_varint, split_short_varint};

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
    let (_, after) = rest.split_first().filter(|(key, _)| u32::from(**key) == number << 3 | 2)?;
    let (length, after) = split_short_varint(after)?;
    let (content, after) = after.split_at_checked(length as usize)?;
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
    if let Some((value, after)) = split_short_varint(rest) {
        *rest = after;
        return Some(value);
    }
    read_wrapping_varint(|| rest.split_off_first().copied()).ok()
}
