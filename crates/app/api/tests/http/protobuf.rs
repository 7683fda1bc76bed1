//! Hand-written protobuf messages, which are independent of the decoders under test.

/// An encoded message.
#[derive(Clone, Default)]
pub(crate) struct Bytes(pub(crate) Vec<u8>);

impl Bytes {
    pub(crate) fn number(mut self, field: u8, value: u64) -> Self {
        self.put_varint(u64::from(field) << 3);
        self.put_varint(value);
        self
    }

    /// A number of the type `sint64`.
    pub(crate) fn signed(self, field: u8, value: i64) -> Self {
        self.number(field, zigzag(value))
    }

    pub(crate) fn double(mut self, field: u8, value: f64) -> Self {
        self.put_varint(u64::from(field) << 3 | 1);
        self.0.extend(value.to_le_bytes());
        self
    }

    pub(crate) fn bytes(mut self, field: u8, value: &[u8]) -> Self {
        self.put_varint(u64::from(field) << 3 | 2);
        self.put_varint(value.len() as u64);
        self.0.extend(value);
        self
    }

    pub(crate) fn message(self, field: u8, value: Self) -> Self {
        self.bytes(field, &value.0)
    }

    /// A packed list of numbers.
    pub(crate) fn numbers(self, field: u8, values: &[u64]) -> Self {
        let mut packed = Self::default();
        values.iter().for_each(|value| packed.put_varint(*value));
        self.message(field, packed)
    }

    /// A packed list of numbers of the type `double`.
    pub(crate) fn doubles(self, field: u8, values: &[f64]) -> Self {
        let packed: Vec<u8> = values.iter().flat_map(|value| value.to_le_bytes()).collect();
        self.bytes(field, &packed)
    }

    fn put_varint(&mut self, mut value: u64) {
        while value >= 0x80 {
            self.0.push(value as u8 | 0x80);
            value >>= 7;
        }
        self.0.push(value as u8);
    }
}

/// The encoding of signed numbers.
pub(crate) fn zigzag(value: i64) -> u64 {
    (value << 1 ^ value >> 63) as u64
}

/// A label of Prometheus' remote protocols.
pub(crate) fn pair(name: &str, value: &str) -> Bytes {
    Bytes::default().bytes(1, name.as_bytes()).bytes(2, value.as_bytes())
}
