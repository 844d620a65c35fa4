//! Read-only lookups in the catalogue.

use std::collections::BTreeSet;
use std::ops::Range;

use tessera_storage::engine::View;

use super::keys::{CATALOGUE, PAGE, key, load, object_key, read, read_all, study_key};
use super::{
    CatalogueError, LocalPatient, ObjectRecord, Quarantine, STUDY_OBJECTS_MAX, SeriesRecord, StudyRecord, Totals,
};

/// Returns the current object with this SOP Instance UID.
pub fn object(view: &dyn View, sop: &str) -> Result<Option<ObjectRecord>, CatalogueError> {
    read(view, &object_key(sop))
}

pub fn study(view: &dyn View, study: &str) -> Result<Option<StudyRecord>, CatalogueError> {
    read(view, &study_key(study))
}

/// Returns at most `limit` studies whose UIDs sort after `after`, in key order.
pub fn studies_after(view: &dyn View, after: &str, limit: usize) -> Result<Vec<StudyRecord>, CatalogueError> {
    let mut from = study_key(after);
    from.push(0);
    view.scan(CATALOGUE, &from, Some(b"t"), limit)?.iter().map(|(_, value)| load(value)).collect()
}

pub fn totals(view: &dyn View) -> Result<Totals, CatalogueError> {
    Ok(read(view, b"n")?.unwrap_or_default())
}

/// Returns the bytes that quarantined objects from unlisted senders occupy.
pub fn unlisted_bytes(view: &dyn View) -> Result<u64, CatalogueError> {
    Ok(read(view, b"u")?.unwrap_or(0))
}

/// Returns a study's series, ordered by UID.
pub fn series_of(view: &dyn View, study: &str) -> Result<Vec<SeriesRecord>, CatalogueError> {
    read_all(view, &key(b'r', &[study.as_bytes(), b""]), STUDY_OBJECTS_MAX)
}

/// Returns the current objects of a study or of one of its series, ordered by series and SOP Instance UID.
pub fn objects_of(view: &dyn View, study: &str, series: Option<&str>) -> Result<Vec<ObjectRecord>, CatalogueError> {
    let prefix = match series {
        None => key(b'i', &[study.as_bytes(), b""]),
        Some(series) => key(b'i', &[study.as_bytes(), series.as_bytes(), b""]),
    };
    let keys = view.scan_prefix(CATALOGUE, &prefix, STUDY_OBJECTS_MAX + 1)?;
    if keys.len() > STUDY_OBJECTS_MAX {
        return Err(CatalogueError::TooLarge);
    }
    let sops = keys.iter().filter_map(|(key, _)| key.rsplit(|byte| *byte == 0).next());
    sops.map(|sop| object(view, &String::from_utf8_lossy(sop))?.ok_or(CatalogueError::Damaged)).collect()
}

/// Returns the UIDs of at most `limit` studies of a patient.
pub fn studies_of(view: &dyn View, patient: &LocalPatient, limit: usize) -> Result<Vec<String>, CatalogueError> {
    let prefix = key(b'p', &[patient.issuer.as_bytes(), patient.patient_id.as_bytes(), b""]);
    key_suffixes(view, &prefix, limit)
}

/// Returns at most `limit` issuers of the patient IDs in this archive. Seeks from one issuer to the next.
pub fn issuers(view: &dyn View, limit: usize) -> Result<Vec<String>, CatalogueError> {
    issuers_between(view, b"p", b"q", limit)
}

/// The keys of the patients of uploaded outside studies. Each such study has an issuer of its own, so there are many.
pub(super) const UPLOADED: Range<&[u8]> = b"pOUTSIDE-".as_slice()..b"pOUTSIDE.".as_slice();

pub(crate) fn is_uploaded(study: &StudyRecord) -> bool {
    is_upload_issuer(&study.patient.issuer)
}

pub(crate) fn is_upload_issuer(issuer: &str) -> bool {
    issuer.as_bytes().starts_with(&UPLOADED.start[1..])
}

/// All issuers but those of uploaded outside studies.
pub(crate) fn device_issuers(view: &dyn View) -> Result<Vec<String>, CatalogueError> {
    let between = |from: &[u8], to: &[u8]| issuers_between(view, from, to, usize::MAX);
    Ok([between(b"p", UPLOADED.start)?, between(UPLOADED.end, b"q")?].concat())
}

fn issuers_between(view: &dyn View, from: &[u8], to: &[u8], limit: usize) -> Result<Vec<String>, CatalogueError> {
    let (mut issuers, mut from) = (Vec::new(), from.to_vec());
    while issuers.len() < limit
        && let Some((key, _)) = view.scan(CATALOGUE, &from, Some(to), 1)?.into_iter().next()
    {
        let issuer = key[1..].split(|byte| *byte == 0).next().unwrap_or_default().to_vec();
        from = [b"p", issuer.as_slice(), b"\x01"].concat();
        issuers.push(String::from_utf8_lossy(&issuer).into_owned());
    }
    Ok(issuers)
}

/// Returns the lengths of an issuer's patient IDs that start with a zero, sampled for each number of leading zeros.
pub fn zero_padded_lengths(view: &dyn View, issuer: &str) -> Result<BTreeSet<usize>, CatalogueError> {
    const ZEROS_MAX: usize = 16;
    const SAMPLE: usize = 32;
    let (start, mut lengths) = (key(b'p', &[issuer.as_bytes(), b""]), BTreeSet::new());
    for zeros in 1..=ZEROS_MAX {
        let prefix = [start.clone(), vec![b'0'; zeros]].concat();
        let (from, to) = ([&prefix[..], b"1"].concat(), [&prefix[..], b"\xff"].concat());
        let sample = view.scan(CATALOGUE, &from, Some(&to), SAMPLE)?;
        lengths.extend(sample.iter().filter_map(|(key, _)| key[start.len()..].iter().position(|byte| *byte == 0)));
    }
    Ok(lengths)
}

/// Returns the dates and UIDs of the studies dated `from` to `to` (`YYYYMMDD`, inclusive), newest first.
pub fn studies_by_date(
    view: &dyn View,
    from: &str,
    to: &str,
    limit: usize,
) -> Result<Vec<(String, String)>, CatalogueError> {
    let (first, last) = (key(b'd', &[from.as_bytes()]), key(b'd', &[to.as_bytes(), b"\xff"]));
    let pairs = view.scan_back(CATALOGUE, &first, Some(&last), limit)?;
    let text = |part: &[u8]| String::from_utf8_lossy(part).into_owned();
    let parts = |key: &[u8]| {
        let nul = key.iter().rposition(|byte| *byte == 0)?;
        Some((text(&key[1..nul]), text(&key[nul + 1..])))
    };
    Ok(pairs.iter().filter_map(|(key, _)| parts(key)).collect())
}

fn key_suffixes(view: &dyn View, prefix: &[u8], limit: usize) -> Result<Vec<String>, CatalogueError> {
    let pairs = view.scan_prefix(CATALOGUE, prefix, limit)?;
    Ok(pairs.iter().map(|(key, _)| String::from_utf8_lossy(&key[prefix.len()..]).into_owned()).collect())
}

/// Returns the UIDs of at most `limit` studies that are still receiving, or wait in the backlog.
pub fn receiving(view: &dyn View, limit: usize) -> Result<Vec<String>, CatalogueError> {
    let mut uids = BTreeSet::from_iter(key_suffixes(view, b"w", limit)?);
    uids.extend(super::backlog::uids(view, limit - uids.len())?);
    Ok(uids.into_iter().collect())
}

/// Like [`receiving`], but starts after the UID `after` and wraps around. It omits deferred studies.
pub fn receiving_from(view: &dyn View, after: &str, limit: usize) -> Result<Vec<String>, CatalogueError> {
    let start = key(b'w', &[after.as_bytes(), b""]);
    let mut pairs = view.scan(CATALOGUE, &start, Some(b"x"), limit)?;
    pairs.extend(view.scan(CATALOGUE, b"w", Some(&start), limit - pairs.len())?);
    Ok(pairs.iter().map(|(key, _)| String::from_utf8_lossy(&key[1..]).into_owned()).collect())
}

/// Whether the current object, a variant or a superseded object with this SOP Instance UID has this hash.
pub fn is_own(view: &dyn View, sop: &str, hash: &[u8; 32]) -> Result<bool, CatalogueError> {
    if object(view, sop)?.is_some_and(|known| known.hash == *hash) {
        return Ok(true);
    }
    let kept = |kind| view.get(CATALOGUE, &key(kind, &[sop.as_bytes(), hash]));
    Ok(kept(b'v')?.is_some() || kept(b'z')?.is_some())
}

/// Returns those of `hashes` that belong to a quarantined object.
pub fn quarantined_hashes(view: &dyn View, hashes: &BTreeSet<[u8; 32]>) -> Result<BTreeSet<[u8; 32]>, CatalogueError> {
    let mut quarantined = BTreeSet::new();
    for hash in hashes {
        if !view.scan_prefix(CATALOGUE, &key(b'h', &[hash]), 1)?.is_empty() {
            quarantined.insert(*hash);
        }
    }
    Ok(quarantined)
}

/// Calls `found` for every current object, variant and quarantined object that has one of these hashes.
pub fn objects_of_hashes(
    view: &dyn View,
    hashes: &BTreeSet<[u8; 32]>,
    mut found: impl FnMut(&ObjectRecord),
) -> Result<(), CatalogueError> {
    for kind in *b"ovq" {
        let mut from = vec![kind];
        loop {
            let page = view.scan(CATALOGUE, &from, Some(&[kind + 1]), PAGE)?;
            for (_, value) in &page {
                let object: ObjectRecord = match kind {
                    b'q' => load::<(Quarantine, ObjectRecord)>(value)?.1,
                    _ => load(value)?,
                };
                if hashes.contains(&object.hash) {
                    found(&object);
                }
            }
            match page.last() {
                Some((last, _)) if page.len() == PAGE => from = [last.as_slice(), b"\0"].concat(),
                _ => break,
            }
        }
    }
    Ok(())
}
