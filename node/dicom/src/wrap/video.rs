//! Checks that an MP4 file holds H.264 as DICOM allows it (PS3.5 8.2.7, 8.2.8), and blanks its metadata in place.

/// Constrained Baseline and Main are subsets of High.
const PROFILES: [u8; 3] = [66, 77, 100];
/// The fields of a visual sample entry, before its boxes.
const SAMPLE_ENTRY_BYTES: usize = 78;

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

/// Makes free space of every box that playback does not need. Offsets stay valid.
fn blank_metadata(mut bytes: &mut [u8], depth: u8) -> Option<()> {
    while !bytes.is_empty() {
        let (start, end) = extent(bytes)?;
        let (one, rest) = std::mem::take(&mut bytes).split_at_mut(end);
        let name: [u8; 4] = *one[4..].first_chunk()?;
        match (depth, &name) {
            (0, b"moov") | (1, b"trak") | (2, b"mdia") => blank_metadata(&mut one[start..], depth + 1)?,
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

/// The only video track. A track of timed metadata may hold locations, so it refuses the file.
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
        blank_metadata(&mut file, 0)?;
        find(&file, "mdat")?;
        let track = video_track(&file)?;
        let (header, clock) = (find(track, "tkhd")?, find(track, "mdia/mdhd")?);
        let matrix = header.len().checked_sub(44)?;
        let is_upright = [number(header, matrix, 4)?, number(header, matrix + 16, 4)?] == [1_u64 << 16; 2];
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
        (is_upright && is_plausible && PROFILES.contains(&profile)).then_some(Self {
            size,
            frames,
            frame_ms,
            syntax,
            file,
        })
    }
}
