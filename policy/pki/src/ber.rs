//! Splits BER into values that keep their bytes, because a signature covers those and not a new encoding of them.
//! `yasna` decodes the primitive values; its own way to skip a value overflows on a hostile length.

use yasna::{ASN1Result, BERReader};

use crate::{Fault, Result, require};

pub const BOOLEAN: u8 = 0x01;
pub const INTEGER: u8 = 0x02;
pub const UTC_TIME: u8 = 0x17;
pub const GENERALIZED_TIME: u8 = 0x18;
pub const BMP_STRING: u8 = 0x1e;
pub const SEQUENCE: u8 = 0x30;
pub const SET: u8 = 0x31;
/// The constructed field `[0]`. Add the number for the others.
pub const FIELD: u8 = 0xa0;

const CONSTRUCTED: u8 = 0x20;
/// Of nested values with an indefinite length.
const DEPTH_MAX: u8 = 16;

#[derive(Clone, Copy)]
pub struct Value<'a> {
    pub tag: u8,
    pub encoded: &'a [u8],
    pub content: &'a [u8],
}

/// The values that are left of a constructed one.
pub struct Fields<'a>(&'a [u8]);

fn split(bytes: &[u8], depth: u8) -> Option<(Value<'_>, &[u8])> {
    let (&[tag, first], body) = bytes.split_first_chunk()?;
    let (content, rest) = match first {
        _ if tag & 0x1f == 0x1f => return None,
        0..0x80 => body.split_at_checked(first.into())?,
        0x80 if tag & CONSTRUCTED != 0 && depth < DEPTH_MAX => {
            let mut rest = body;
            while !rest.starts_with(&[0, 0]) {
                rest = split(rest, depth + 1)?.1;
            }
            (&body[..body.len() - rest.len()], &rest[2..])
        }
        0x81..=0x84 => {
            let (length, body) = body.split_at_checked((first & 0x7f).into())?;
            body.split_at_checked(length.iter().fold(0, |sum, it| (sum << 8) | usize::from(*it)))?
        }
        _ => return None,
    };
    Some((Value { tag, encoded: &bytes[..bytes.len() - rest.len()], content }, rest))
}

impl<'a> Value<'a> {
    pub fn parse(bytes: &'a [u8]) -> Result<Self> {
        split(bytes, 0).filter(|it| it.1.is_empty()).map(|it| it.0).ok_or(Fault::Malformed)
    }

    pub const fn fields(self) -> Fields<'a> {
        Fields(self.content)
    }

    /// The first `N` fields.
    pub fn first<const N: usize>(self) -> Result<[Self; N]> {
        require(self.tag & CONSTRUCTED != 0, Fault::Malformed)?;
        self.fields().read()
    }

    pub fn decode<T>(self, read: impl for<'b> FnOnce(BERReader<'a, 'b>) -> ASN1Result<T>) -> Result<T> {
        yasna::parse_ber(self.encoded, read).map_err(|_| Fault::Malformed)
    }

    pub fn oid(self) -> Result<String> {
        self.decode(|it| it.read_oid()).map(|it| it.to_string())
    }

    /// The OID that begins an algorithm identifier, an attribute or an extension.
    pub fn kind(self) -> Result<String> {
        self.first::<1>()?[0].oid()
    }

    pub fn octets(self) -> Result<Vec<u8>> {
        self.decode(|it| it.read_bytes())
    }

    /// A bit string of whole bytes.
    pub fn bits(self) -> Result<&'a [u8]> {
        self.content.strip_prefix(&[0]).ok_or(Fault::Malformed)
    }

    /// In Unix seconds.
    pub fn time(self) -> Result<i64> {
        // Both standards demand UTC, and an offset could overflow the calendar.
        require(!self.content.iter().any(|it| b"+-".contains(it)), Fault::Malformed)?;
        match self.tag {
            UTC_TIME => self.decode(|it| Ok(it.read_utctime()?.datetime().unix_timestamp())),
            _ => self.decode(|it| Ok(it.read_generalized_time()?.datetime().unix_timestamp())),
        }
    }
}

impl<'a> Fields<'a> {
    pub fn read<const N: usize>(&mut self) -> Result<[Value<'a>; N]> {
        self.take(N).collect::<Result<Vec<_>>>()?.try_into().map_err(|_| Fault::Malformed)
    }

    pub fn optional(&mut self, tag: u8) -> Result<Option<Value<'a>>> {
        if self.0.first() == Some(&tag) { self.next().transpose() } else { Ok(None) }
    }
}

impl<'a> Iterator for Fields<'a> {
    type Item = Result<Value<'a>>;

    fn next(&mut self) -> Option<Self::Item> {
        let bytes = Some(std::mem::take(&mut self.0)).filter(|it| !it.is_empty())?;
        Some(split(bytes, 0).inspect(|it| self.0 = it.1).map(|it| it.0).ok_or(Fault::Malformed))
    }
}

/// The members of an optional list of at most `count_max`.
pub fn members(list: Option<Value<'_>>, count_max: usize) -> Result<Vec<Value<'_>>> {
    let all = list.into_iter().flat_map(Value::fields).take(count_max + 1).collect::<Result<Vec<_>>>()?;
    require(all.len() <= count_max, Fault::Unsupported).map(|()| all)
}
