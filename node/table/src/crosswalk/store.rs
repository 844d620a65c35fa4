//! Holds a file's rows compactly, sorts them by patient ID and divides them into calls.

use anyhow::ensure;

/// As many rows as a node's crosswalk holds.
const ROWS_MAX: usize = 10_000_000;
/// The text grows by blocks, because growing one buffer would copy it and double the peak memory.
const BLOCK_BYTES: usize = 1 << 20;
const BLOCKS_MAX: usize = 1024;
/// The size of a cell that is used.
pub const FIELD_BYTES_MAX: usize = 512;
/// A part ends at the first change of patient ID after this many bytes.
const PART_BYTES: usize = 256 * 1024;
/// A part ends here in any case, since escaping can double it and a call is limited to 2 MB. Only a placeholder ID
/// has so many rows.
const PART_BYTES_MAX: usize = 768 * 1024;
/// The JSON around the fields of one row.
const ROW_OVERHEAD_BYTES: usize = 48;
/// Ends each field. Control characters within fields are replaced by blanks.
const END: char = '\u{1f}';

/// Issuer, patient ID, kind, value, name, sex and birth date.
pub type Fields<'a> = [&'a str; 7];

/// A row's place in the text, which starts with its patient ID.
struct Entry {
    start: u32,
    line: u32,
    length: u16,
    id_length: u16,
}

#[derive(Default)]
pub struct Store {
    blocks: Vec<String>,
    entries: Vec<Entry>,
}

/// The rows of one call.
pub struct Part<'a> {
    blocks: &'a [String],
    entries: &'a [Entry],
}

impl Entry {
    /// The text from this row to the end of its block.
    fn text<'a>(&self, blocks: &'a [String]) -> &'a str {
        let start = self.start as usize;
        &blocks[start / BLOCK_BYTES][start % BLOCK_BYTES..]
    }

    fn patient_id<'a>(&self, blocks: &'a [String]) -> &'a [u8] {
        &self.text(blocks).as_bytes()[..self.id_length.into()]
    }
}

impl Store {
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    pub fn push(&mut self, line: u64, [issuer, id, kind, value, name, sex, date]: Fields<'_>) -> anyhow::Result<()> {
        let fields = [id, issuer, kind, value, name, sex, date];
        let length: usize = fields.iter().map(|field| field.len() + END.len_utf8()).sum();
        if self.blocks.last().is_none_or(|block| block.len() + length > BLOCK_BYTES) {
            self.blocks.push(String::with_capacity(BLOCK_BYTES));
        }
        ensure!(
            self.len() < ROWS_MAX && self.blocks.len() <= BLOCKS_MAX,
            "the file has more than {ROWS_MAX} rows or 1 GiB of data; split it"
        );
        let last = self.blocks.len() - 1;
        let start = (last * BLOCK_BYTES + self.blocks[last].len()).try_into()?;
        let (line, length, id_length) = (line.try_into()?, length.try_into()?, id.len().try_into()?);
        self.entries.push(Entry { start, line, length, id_length });
        for field in fields {
            self.blocks[last].extend(field.chars().map(|c| if c.is_ascii_control() { ' ' } else { c }).chain([END]));
        }
        Ok(())
    }

    /// Brings the rows of each patient ID together, in the order of the file.
    pub fn sort(&mut self) {
        let blocks = &self.blocks;
        self.entries.sort_unstable_by_key(|entry| (entry.patient_id(blocks), entry.start));
    }

    pub fn parts(&self) -> impl Iterator<Item = Part<'_>> {
        let (blocks, mut rest) = (self.blocks.as_slice(), self.entries.as_slice());
        std::iter::from_fn(move || {
            let mut bytes = 0;
            let is_last = |pair: &[Entry]| {
                bytes += usize::from(pair[0].length) + ROW_OVERHEAD_BYTES;
                bytes >= PART_BYTES_MAX
                    || (bytes >= PART_BYTES && pair[0].patient_id(blocks) != pair[1].patient_id(blocks))
            };
            let entries;
            (entries, rest) = rest.split_at(rest.windows(2).position(is_last).map_or(rest.len(), |last| last + 1));
            (!entries.is_empty()).then_some(Part { blocks, entries })
        })
    }
}

impl<'a> Part<'a> {
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Each row's line and fields.
    pub fn rows(&self) -> impl Iterator<Item = (u64, Fields<'a>)> {
        self.entries.iter().map(|entry| {
            let mut fields = entry.text(self.blocks).split(END);
            let [id, issuer, kind, value, name, sex, date] = std::array::from_fn(|_| fields.next().unwrap_or_default());
            (entry.line.into(), [issuer, id, kind, value, name, sex, date])
        })
    }
}
