//! The hashes XXH3 and XXH64. Their values are stored and compared between releases, so they never change.
//!
//! `twox-hash` chooses its vector instructions at run time, so a binary for any x86-64 processor uses AVX2 where it can.

use std::hash::Hasher;

use twox_hash::xxhash3_64::{DEFAULT_SECRET_LENGTH, SecretBuffer};
use twox_hash::{XxHash3_64, XxHash3_128, XxHash64, xxhash3_64, xxhash3_128};

/// The default hashers of the library copy this secret to the heap.
type Secret = &'static [u8; DEFAULT_SECRET_LENGTH];

/// XXH3 with 64 bits.
#[inline]
pub fn xxh3_64(bytes: &[u8]) -> u64 {
    XxHash3_64::oneshot(bytes)
}

/// XXH3 with 64 bits and a seed.
#[inline]
pub fn xxh3_64_with_seed(bytes: &[u8], seed: u64) -> u64 {
    XxHash3_64::oneshot_with_seed(seed, bytes)
}

/// XXH3 with 128 bits.
pub fn xxh3_128(bytes: &[u8]) -> u128 {
    XxHash3_128::oneshot(bytes)
}

/// XXH3 with 128 bits and a seed.
pub fn xxh3_128_with_seed(bytes: &[u8], seed: u64) -> u128 {
    XxHash3_128::oneshot_with_seed(seed, bytes)
}

/// XXH64, with which Prometheus hashes labels.
pub fn xxh64(bytes: &[u8]) -> u64 {
    XxHash64::oneshot(0, bytes)
}

/// [`xxh3_64`] of bytes that arrive in pieces.
#[derive(Clone)]
pub struct Xxh3_64(xxhash3_64::RawHasher<Secret>);

impl Xxh3_64 {
    /// A hasher without bytes.
    #[inline]
    pub fn new() -> Self {
        Self(xxhash3_64::RawHasher::new(SecretBuffer::default()))
    }

    /// Appends bytes.
    pub fn update(&mut self, bytes: &[u8]) {
        self.0.write(bytes);
    }

    /// The hash of the bytes so far.
    pub fn digest(&self) -> u64 {
        self.0.finish()
    }
}

impl Default for Xxh3_64 {
    fn default() -> Self {
        Self::new()
    }
}

impl Hasher for Xxh3_64 {
    fn write(&mut self, bytes: &[u8]) {
        self.update(bytes);
    }

    fn finish(&self) -> u64 {
        self.digest()
    }
}

/// [`xxh3_128`] of bytes that arrive in pieces.
#[derive(Clone)]
pub struct Xxh3_128(xxhash3_128::RawHasher<Secret>);

impl Xxh3_128 {
    /// A hasher without bytes.
    #[inline]
    pub fn new() -> Self {
        Self(xxhash3_128::RawHasher::new(SecretBuffer::default()))
    }

    /// Appends bytes.
    pub fn update(&mut self, bytes: &[u8]) {
        self.0.write(bytes);
    }

    /// The hash of the bytes so far.
    pub fn digest128(&self) -> u128 {
        self.0.finish_128()
    }
}

impl Default for Xxh3_128 {
    fn default() -> Self {
        Self::new()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The lengths select each of the algorithm's cases. The values are those of release 0.6.0, which used another library.
    #[test]
    fn hashes_have_the_values_that_are_stored() {
        for (length, narrow, wide) in [
            (
                0,
                [0x2d06800538d394c2, 0x913ae0873e9b7eb8, 0xef46db3751d8e999],
                [0x99aa06d3014798d86001c324468d497f, 0x76a30bdf56cdfa2ccb4aa04fe72c771f],
            ),
            (
                3,
                [0xc3489259e968ad9e, 0xb5fc1cf4e88d6431, 0x9ff70a635a6209ab],
                [0x656e81c56e41fe02c3489259e968ad9e, 0x4ba9c1f6307f216bb5fc1cf4e88d6431],
            ),
            (
                8,
                [0xb88dee77f6bf6980, 0x3bd2528777f426f9, 0x87116b3365b924eb],
                [0xe4b9dd0b66ff3c50ebabbd0695002ff6, 0x74b83b3a851e3c957c02fd2e79ccd2b3],
            ),
            (
                16,
                [0x9da23836adf2be1e, 0x67512397cf4e348d, 0xed1dd2fac0a31fbc],
                [0xddf6c1254d70f76794eaa17b20756f46, 0xa903fadb4e2ee83aa9c7b22f7cd57fdb],
            ),
            (
                100,
                [0x1023ae92e631eac5, 0x34ab136679e28a0b, 0xb7fe1d84b2f23a05],
                [0xfc8da0d97205f51d6c45cd2f745cc3a7, 0x7c4b05d4a5e16d8df9c0eb56c4ce190a],
            ),
            (
                200,
                [0xd12016b53c9565ba, 0x7caf6b2a6d66187a, 0x565ad4f3dc6591d8],
                [0x5451071ed36ad47079ad90815b45bbd9, 0x410d8796b92ef802b58c65e9fddf3bf5],
            ),
            (
                1000,
                [0xd1eb8367bf3294e7, 0xf38244ba03bcb2e4, 0x023fd2ed1ff957d5],
                [0x5ed35fc6b4f0ef20d1eb8367bf3294e7, 0xb54fc1afe57c1f3ff38244ba03bcb2e4],
            ),
            (
                5000,
                [0xce29a19460ee1bfc, 0x1bd177b55cb232fe, 0xf7bb37cd25b3bb34],
                [0x5ecbf80121973a82ce29a19460ee1bfc, 0xee2db3afa2a6f58f1bd177b55cb232fe],
            ),
        ] {
            let bytes: Vec<u8> = (0..length).map(|at: u32| (at * 7 % 251) as u8).collect();
            assert_eq!([xxh3_64(&bytes), xxh3_64_with_seed(&bytes, 7), xxh64(&bytes)], narrow, "{length}");
            assert_eq!([xxh3_128(&bytes), xxh3_128_with_seed(&bytes, 7)], wide, "{length}");
            for piece_length in [1, 64, 300] {
                let (mut narrow_hasher, mut wide_hasher) = (Xxh3_64::new(), Xxh3_128::new());
                for piece in bytes.chunks(piece_length) {
                    narrow_hasher.update(piece);
                    wide_hasher.update(piece);
                }
                assert_eq!((narrow_hasher.digest(), wide_hasher.digest128()), (narrow[0], wide[0]), "{length}");
            }
        }
    }
}
