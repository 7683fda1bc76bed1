//! Start timestamps, each of which follows the other bits of its sample.
//!
//! ```text
//! header  1 bit: the first sample has one; 7 bits: the number of the first sample that has another one (0: none)
//! first   varint: its time minus its start
//! others  from that number on, varbit: the change of (the previous sample's time minus the start), which begins at 0
//! ```

use crate::DecodeError;
use crate::bits::BitReader;
use crate::varbit::read_int;

/// Reads the start timestamps of a chunk.
pub(crate) struct Starts {
    has_first: bool,
    first_change: u64,
    start: i64,
    distance: i64,
}

impl Starts {
    pub(crate) fn new(header: u8) -> Self {
        Self { has_first: header >= 0x80, first_change: u64::from(header & 0x7f), start: 0, distance: 0 }
    }

    /// The start timestamp of a sample; 0 if it is unknown. `previous` is the time of the sample before it, and for sample 0
    /// its own time.
    #[inline(always)]
    pub(crate) fn read(&mut self, bits: &mut BitReader<'_>, number: u64, previous: i64) -> Result<i64, DecodeError> {
        if number == 0 && self.has_first {
            self.start = previous.wrapping_sub(bits.read_varint()?);
        } else if self.first_change > 0 && number >= self.first_change {
            self.distance = self.distance.wrapping_add(read_int(bits)?);
            self.start = previous.wrapping_sub(self.distance);
        }
        Ok(self.start)
    }
}
