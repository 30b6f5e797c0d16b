//! A minimal encoder and decoder for protobuf's wire format. Fields are written straight into the request and read
//! straight from the response, without copies or intermediate messages.
//!
//! Truncated and malformed input is an error; unknown fields are skipped, as protobuf demands. Source: the "Encoding"
//! page of the protobuf documentation.

use super::Malformed;

/// Appends a variable-length integer.
pub(crate) fn varint(mut value: u64, out: &mut Vec<u8>) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

/// Appends a field of bytes or text, even if it is empty.
pub(crate) fn put_bytes(field: u32, bytes: &[u8], out: &mut Vec<u8>) {
    varint(u64::from(field) << 3 | 2, out);
    varint(bytes.len() as u64, out);
    out.extend_from_slice(bytes);
}

/// Appends a text field, unless it is empty, which is the default.
pub(crate) fn put_text(field: u32, text: &str, out: &mut Vec<u8>) {
    if !text.is_empty() {
        put_bytes(field, text.as_bytes(), out);
    }
}

/// Appends a numeric field, unless it is zero, which is the default.
pub(crate) fn put_number(field: u32, value: u64, out: &mut Vec<u8>) {
    if value != 0 {
        varint(u64::from(field) << 3, out);
        varint(value, out);
    }
}

/// Appends a numeric field, even if it is zero: in a `oneof`, presence selects the member.
pub(crate) fn put_number_always(field: u32, value: u64, out: &mut Vec<u8>) {
    varint(u64::from(field) << 3, out);
    varint(value, out);
}

/// Appends a message whose fields are appended by `write`. Its length comes first but is known only afterwards, so the
/// bytes are moved up, which is cheaper than an allocation.
pub(crate) fn put_message(field: u32, out: &mut Vec<u8>, write: impl FnOnce(&mut Vec<u8>)) {
    varint(u64::from(field) << 3 | 2, out);
    let start = out.len();
    write(out);
    let end = out.len();
    varint((end - start) as u64, out);
    let length_bytes = out.len() - end;
    out[start..].rotate_right(length_bytes);
}

/// The value of a field.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Value<'a> {
    /// A variable-length or fixed number.
    Number(u64),
    /// Bytes, text, or a message.
    Bytes(&'a [u8]),
}

impl<'a> Value<'a> {
    pub(crate) fn number(self) -> u64 {
        match self {
            Value::Number(number) => number,
            Value::Bytes(_) => 0,
        }
    }

    pub(crate) fn bytes(self) -> &'a [u8] {
        match self {
            Value::Bytes(bytes) => bytes,
            Value::Number(_) => &[],
        }
    }

    /// The value as text.
    pub(crate) fn text(self) -> Result<&'a str, Malformed> {
        std::str::from_utf8(self.bytes()).map_err(|_| Malformed("a text is not UTF-8".into()))
    }
}

/// Iterates over the fields of a message, in order.
#[derive(Debug, Clone)]
pub(crate) struct Fields<'a> {
    rest: &'a [u8],
}

impl<'a> Fields<'a> {
    pub(crate) fn of(message: &'a [u8]) -> Fields<'a> {
        Fields { rest: message }
    }

    /// The next field and its value; `None` at the end.
    pub(crate) fn next(&mut self) -> Result<Option<(u32, Value<'a>)>, Malformed> {
        if self.rest.is_empty() {
            return Ok(None);
        }
        let key = self.varint()?;
        let field = u32::try_from(key >> 3).map_err(|_| Malformed("a field number is too large".into()))?;
        Ok(Some((field, self.value(key as u8 & 7)?)))
    }

    fn value(&mut self, wire_type: u8) -> Result<Value<'a>, Malformed> {
        Ok(match wire_type {
            0 => Value::Number(self.varint()?),
            1 => Value::Number(u64::from_le_bytes(self.fixed()?)),
            2 => {
                let length = usize::try_from(self.varint()?).unwrap_or(usize::MAX);
                Value::Bytes(self.take(length)?)
            }
            5 => Value::Number(u64::from(u32::from_le_bytes(self.fixed()?))),
            other => {
                return Err(Malformed(format!("a field has the unsupported wire type {other}")));
            }
        })
    }

    /// The next number of a packed list with this wire type; `None` at the end.
    pub(crate) fn next_packed(&mut self, wire_type: u8) -> Result<Option<Value<'a>>, Malformed> {
        if self.rest.is_empty() { Ok(None) } else { self.value(wire_type).map(Some) }
    }

    fn varint(&mut self) -> Result<u64, Malformed> {
        let mut value = 0;
        for shift in (0..70).step_by(7) {
            let [byte] = self.fixed()?;
            value |= u64::from(byte & 0x7f).checked_shl(shift).unwrap_or(0);
            if byte < 0x80 {
                return Ok(value);
            }
        }
        Err(Malformed("a number is longer than ten bytes".into()))
    }

    fn fixed<const N: usize>(&mut self) -> Result<[u8; N], Malformed> {
        let (first, rest) = self.rest.split_first_chunk().ok_or_else(truncated)?;
        self.rest = rest;
        Ok(*first)
    }

    fn take(&mut self, length: usize) -> Result<&'a [u8], Malformed> {
        let (first, rest) = self.rest.split_at_checked(length).ok_or_else(truncated)?;
        self.rest = rest;
        Ok(first)
    }
}

fn truncated() -> Malformed {
    Malformed("the message is cut short".into())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(testkit::properties(256))]

        #[test]
        fn fields_round_trip(key in ".*", value: Vec<u8>, number: u64) {
            let mut message = Vec::new();
            put_text(1, &key, &mut message);
            put_number(7, number, &mut message);
            put_bytes(300, &value, &mut message);
            let mut seen = (String::new(), 0, Vec::new());
            let mut fields = Fields::of(&message);
            while let Some((field, value)) = fields.next().unwrap() {
                match field {
                    1 => seen.0 = value.text().unwrap().to_owned(),
                    7 => seen.1 = value.number(),
                    300 => seen.2 = value.bytes().to_vec(),
                    other => panic!("field {other}"),
                }
            }
            prop_assert_eq!(seen, (key, number, value));
        }

        #[test]
        fn arbitrary_bytes_neither_panic_nor_loop(bytes: Vec<u8>) {
            let mut fields = Fields::of(&bytes);
            for _ in 0..=bytes.len() {
                match fields.next() {
                    Ok(Some(_)) => {}
                    Ok(None) | Err(_) => return Ok(()),
                }
            }
            prop_assert!(false, "more fields than bytes");
        }
    }
}
