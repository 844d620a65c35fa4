//! Checks that an MP4 file holds H.264 as DICOM allows it (PS3.5 8.2.7, 8.2.8), and blanks its metadata in place.

use std::ops::Range;

/// Constrained Baseline and Main are subsets of High.
const PROFILES: [u8; 3] = [66, 77, 100];
/// The fields of a visual sample entry, before its boxes.
const SAMPLE_ENTRY_BYTES: usize = 78;
/// Of all metadata tracks. One for each frame of an hour is far less.
const METADATA_CHUNKS_MAX: usize = 1 << 20;

pub(super) struct Video {
    /// Width and height.
    pub size: [u16; 2],
    pub frames: u32,
    pub frame_ms: f64,
    pub syntax: &'static str,
    pub file: Vec<u8>,
}

/// A big-endian number of `count` bytes.
fn number(bytes: &[u8], at: usize, count: usize) -> Option<u64> {
    Some(bytes.get(at..at + count)?.iter().fold(0_u64, |sum, byte| (sum << 8) | u64::from(*byte)))
}

/// Where the first box's content starts and ends (ISO/IEC 14496-12 section 4.2).
fn extent(bytes: &[u8]) -> Option<(usize, usize)> {
    let (start, end) = match number(bytes, 0, 4)? {
        0 => (8, bytes.len()),
        1 => (16, usize::try_from(number(bytes, 8, 8)?).ok()?),
        size => (8, size as usize),
    };
    (start <= end && end <= bytes.len()).then_some((start, end))
}

/// The content of the next box of this type. `bytes` becomes what follows it.
fn next_box<'a>(bytes: &mut &'a [u8], name: &str) -> Option<&'a [u8]> {
    loop {
        let all: &'a [u8] = bytes;
        let (start, end) = extent(all)?;
        *bytes = &all[end..];
        if all[4..].starts_with(name.as_bytes()) {
            return Some(&all[start..end]);
        }
    }
}

fn find<'a>(bytes: &'a [u8], path: &str) -> Option<&'a [u8]> {
    path.split('/').try_fold(bytes, |mut within, name| next_box(&mut within, name))
}

/// Phones record locations, faces and motion in such tracks.
fn is_metadata(track: &[u8]) -> bool {
    matches!(find(track, "mdia/hdlr").and_then(|it| it.get(8..12)), Some(b"meta" | b"camm"))
}

/// Adds where in the file the samples of a sample table lie (ISO/IEC 14496-12 section 8.7).
fn add_chunks(table: &[u8], chunks: &mut Vec<Range<usize>>) -> Option<()> {
    let word = |bytes: &[u8], index: usize| number(bytes, 4 * index, 4).map(|it| it as usize);
    let (runs, sizes) = (find(table, "stsc")?, find(table, "stsz")?);
    let (offsets, width): (&[u8], usize) = match find(table, "stco") {
        Some(offsets) => (offsets, 4),
        None => (find(table, "co64")?, 8),
    };
    let (mut run, mut sample) = (0_usize, 0_usize);
    for chunk in 0..word(offsets, 1).filter(|it| chunks.len() + it <= METADATA_CHUNKS_MAX)? {
        run += usize::from(word(runs, 5 + 3 * run) == Some(chunk + 1));
        let count = word(runs, 3 + 3 * run)?;
        let length = match word(sizes, 1)? {
            0 => (sample..sample + count).map(|it| word(sizes, 3 + it)).sum::<Option<usize>>()?,
            each => each.checked_mul(count)?,
        };
        let start = usize::try_from(number(offsets, 8 + width * chunk, width)?).ok()?;
        chunks.push(start..start.checked_add(length)?);
        sample += count;
    }
    (sample == word(sizes, 2)?).then_some(())
}

fn blank_metadata_samples(file: &mut [u8]) -> Option<()> {
    let (mut movie, mut chunks) = (find(file, "moov")?, Vec::<Range<usize>>::new());
    while let Some(track) = next_box(&mut movie, "trak") {
        if is_metadata(track) {
            add_chunks(find(track, "mdia/minf/stbl")?, &mut chunks)?;
        }
    }
    // Bounds the work if chunks overlap.
    let mut remaining = file.len();
    for chunk in chunks {
        remaining = remaining.checked_sub(chunk.len())?;
        file.get_mut(chunk)?.fill(0);
    }
    Some(())
}

/// Whether a track header's matrix only turns the picture by right angles. Players apply it.
fn is_rotation(header: &[u8]) -> bool {
    const ONE: u64 = 0x0001_0000;
    const MINUS: u64 = 0xffff_0000;
    let found = [44_usize, 40, 32, 28].map(|back| number(header, header.len().checked_sub(back)?, 4));
    let turns = [[ONE, 0, 0, ONE], [0, ONE, MINUS, 0], [MINUS, 0, 0, MINUS], [0, MINUS, ONE, 0]];
    turns.into_iter().any(|it| it.map(Some) == found)
}

/// Makes free space of every box that playback does not need. Offsets stay valid.
fn blank_metadata(mut bytes: &mut [u8], depth: u8) -> Option<()> {
    while !bytes.is_empty() {
        let (start, end) = extent(bytes)?;
        let (one, rest) = std::mem::take(&mut bytes).split_at_mut(end);
        let name: [u8; 4] = *one[4..].first_chunk()?;
        match (depth, &name) {
            (0, b"moov") | (1, b"trak") | (2, b"mdia") if !is_metadata(&one[start..]) => {
                blank_metadata(&mut one[start..], depth + 1)?;
            }
            // The index of a fragmented file does not count all frames.
            (_, b"moof") => return None,
            (_, b"ftyp" | b"mdat" | b"mvhd" | b"tkhd" | b"edts" | b"mdhd" | b"hdlr" | b"minf") => {}
            _ => {
                one[4..8].copy_from_slice(b"free");
                one[start..].fill(0);
            }
        }
        bytes = rest;
    }
    Some(())
}

/// The only video track. A track of another type, such as subtitles, may hold locations, so it refuses the file.
fn video_track(file: &[u8]) -> Option<&[u8]> {
    let (mut movie, mut found) = (find(file, "moov")?, None::<&[u8]>);
    while let Some(track) = next_box(&mut movie, "trak") {
        match find(track, "mdia/hdlr")?.get(8..12)? {
            b"vide" if found.is_none() => found = Some(track),
            b"soun" | b"tmcd" => {}
            _ => return None,
        }
    }
    found
}

impl Video {
    pub fn read(mut file: Vec<u8>) -> Option<Self> {
        blank_metadata_samples(&mut file)?;
        blank_metadata(&mut file, 0)?;
        find(&file, "mdat")?;
        let track = video_track(&file)?;
        let (header, clock) = (find(track, "tkhd")?, find(track, "mdia/mdhd")?);
        let entry = find(find(track, "mdia/minf/stbl/stsd")?.get(8..)?, "avc1")?;
        let &[_, profile, _, level] = find(entry.get(SAMPLE_ENTRY_BYTES..)?, "avcC")?.first_chunk::<4>()?;
        let syntax = match level {
            0..=41 => "1.2.840.10008.1.2.4.102",
            42 => "1.2.840.10008.1.2.4.104",
            _ => return None,
        };
        let (rate, duration) = match *clock.first()? {
            0 => (number(clock, 12, 4)?, number(clock, 16, 4)?),
            _ => (number(clock, 20, 4)?, number(clock, 24, 8)?),
        };
        let frames = number(find(track, "mdia/minf/stbl/stsz")?, 8, 4)? as u32;
        let frame_ms = 1000.0 * duration as f64 / rate as f64 / f64::from(frames);
        let size = [number(entry, 24, 2)? as u16, number(entry, 26, 2)? as u16];
        let is_plausible = (1.0..=60_000.0).contains(&frame_ms) && !size.contains(&0) && file.len() > frames as usize;
        (is_rotation(header) && is_plausible && PROFILES.contains(&profile)).then_some(Self {
            size,
            frames,
            frame_ms,
            syntax,
            file,
        })
    }
}
