//! Measures the shared strings of an xls file ([MS-XLS] 2.4.265 and 2.5.293), stepping through them as calamine does.

/// The rest of a record, and the records that continue it.
struct Parts<'a, I> {
    current: &'a [u8],
    rest: I,
}

impl<'a, I: Iterator<Item = &'a [u8]>> Parts<'a, I> {
    /// A field, which never spans two records.
    fn field<const N: usize>(&mut self) -> Option<[u8; N]> {
        let (field, rest) = self.current.split_first_chunk()?;
        self.current = rest;
        Some(*field)
    }

    /// Skips what this record has of `count` units, and returns how many are left.
    fn skip(&mut self, count: usize, unit: usize) -> usize {
        let here = count.min(self.current.len() / unit);
        self.current = &self.current[here * unit..];
        count - here
    }

    /// Skips a string, and returns its number of characters.
    fn string(&mut self) -> Option<u16> {
        let [low, high, flags] = self.field()?;
        let runs = if flags & 8 == 0 { 0 } else { u16::from_le_bytes(self.field()?) };
        let phonetic = if flags & 4 == 0 { 0 } else { u32::from_le_bytes(self.field()?) };
        let (length, width) = (u16::from_le_bytes([low, high]), |flags: u8| 1 + usize::from(flags & 1));
        let mut left = self.skip(length.into(), width(flags));
        while left > 0 {
            self.current = self.rest.next()?;
            let [flags] = self.field()?;
            left = self.skip(left, width(flags));
        }
        left = self.skip((usize::from(runs) * 4).saturating_add(phonetic as usize), 1);
        while left > 0 {
            self.current = self.rest.next()?;
            left = self.skip(left, 1);
        }
        Some(length)
    }
}

/// The characters of each string in a table and its continuations. `None` if it is damaged.
pub(crate) fn lengths<'a>(table: &'a [u8], rest: impl Iterator<Item = &'a [u8]>) -> Option<Vec<u16>> {
    let (mut parts, mut lengths) = (Parts { current: table.get(8..)?, rest }, Vec::new());
    loop {
        if parts.current.is_empty() {
            let Some(next) = parts.rest.next() else { return Some(lengths) };
            parts.current = next;
        }
        lengths.push(if parts.current.is_empty() { 0 } else { parts.string()? });
    }
}
