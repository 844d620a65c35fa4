//! One owner's objects on a partner's disk. No request destroys data: nothing is overwritten, and a deleted object is
//! only moved aside until [`Holding::expire`] removes it.
//!
//! The files are `objects/+FOLDER/LEAF`, `deleted/DAY/TIME~NAME` and `incoming/+/UPLOAD`, with `+` for a name's `/`.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::Duration;

use tessera_base::locked;
use tessera_federation::wire::v3::{LISTED_MAX, PIECE_BYTES_MAX, Piece, StorageRefusal, StorageReply, StorageRequest};

pub const DELETION_DELAY_DAYS: u64 = 30;
pub(super) const DAY_MS: u64 = 86_400_000;
/// Charged for each object besides its content, so that the quota also bounds the number of files.
pub(super) const OVERHEAD_BYTES: u64 = 4096;
const UPLOAD_IDLE_MAX: Duration = Duration::from_secs(3600);
const OBJECTS: &str = "objects";
const DELETED: &str = "deleted";
const INCOMING: &str = "incoming";

pub(super) struct Limits {
    /// Zero makes the holding read-only.
    pub quota_bytes: u64,
    /// What must stay free on the disk.
    pub reserve_bytes: u64,
}

pub(super) struct Holding {
    root: PathBuf,
    /// The charged bytes, once counted. Every change holds this lock.
    used: Mutex<Option<u64>>,
}

/// The names in a directory, in order. A missing one has none.
fn names_in(directory: &Path) -> io::Result<Vec<String>> {
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    let names = entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
    let mut names = names.collect::<io::Result<Vec<_>>>()?;
    names.sort_unstable();
    Ok(names)
}

fn charge(file: &Path) -> io::Result<u64> {
    Ok(file.metadata()?.len() + OVERHEAD_BYTES)
}

fn remove(file: &Path, used: &mut u64) -> io::Result<()> {
    let freed = charge(file)?;
    fs::remove_file(file).map(|()| *used = used.saturating_sub(freed))
}

fn has_hash(file: &Path, hash: &[u8; 32]) -> io::Result<bool> {
    Ok(blake3::Hasher::new().update_reader(File::open(file)?)?.finalize() == *hash)
}

fn move_durably(from: &Path, to: &Path) -> io::Result<()> {
    to.parent().map_or(Ok(()), fs::create_dir_all)?;
    fs::rename(from, to)?;
    to.ancestors().skip(1).take(2).try_for_each(|folder| File::open(folder)?.sync_all())
}

impl Holding {
    pub fn new(root: PathBuf) -> Self {
        Self { root, used: Mutex::default() }
    }

    pub fn create(root: &Path) -> io::Result<()> {
        [OBJECTS, DELETED, INCOMING].iter().try_for_each(|area| fs::create_dir_all(root.join(area)))?;
        root.ancestors().take(2).try_for_each(|folder| File::open(folder)?.sync_all())
    }

    /// An unmounted disk must not look like an empty holding.
    pub fn check_present(&self) -> io::Result<()> {
        self.root.join(OBJECTS).metadata().map(drop)
    }

    fn folder(&self, folder: &str) -> PathBuf {
        self.root.join(OBJECTS).join(format!("+{}", folder.replace('/', "+")))
    }

    pub fn path(&self, name: &str) -> PathBuf {
        let (folder, leaf) = name.rsplit_once('/').unwrap_or(("", name));
        self.folder(folder).join(leaf)
    }

    fn for_each_file(&self, area: &str, mut visit: impl FnMut(PathBuf, &str) -> io::Result<()>) -> io::Result<()> {
        let area = self.root.join(area);
        for folder in names_in(&area)?.iter().map(|folder| area.join(folder)) {
            names_in(&folder)?.iter().try_for_each(|name| visit(folder.join(name), name))?;
        }
        Ok(())
    }

    fn change<T>(&self, change: impl FnOnce(&mut u64) -> io::Result<T>) -> io::Result<T> {
        self.check_present()?;
        let (mut used, mut counted) = (locked(&self.used), 0);
        if used.is_none() {
            for area in [OBJECTS, DELETED, INCOMING] {
                self.for_each_file(area, |file, _| charge(&file).map(|bytes| counted += bytes))?;
            }
        }
        change(used.get_or_insert(counted))
    }

    pub fn used_bytes(&self) -> io::Result<u64> {
        self.change(|used| Ok(*used))
    }

    /// The request's names were validated when it was parsed.
    pub fn answer(&self, request: &StorageRequest, limits: &Limits, now_ms: u64) -> io::Result<StorageReply> {
        self.check_present()?;
        match request {
            StorageRequest::Get { name, offset } => self.get(name, *offset),
            StorageRequest::List { folder, after } => {
                let names = names_in(&self.folder(folder))?.into_iter().filter(|name| name > after);
                Ok(StorageReply::Listed(names.take(LISTED_MAX).collect()))
            }
            _ if limits.quota_bytes == 0 => Ok(StorageReply::Refused(StorageRefusal::OverQuota)),
            StorageRequest::Put { name, hash, piece } => self.change(|used| self.put(name, hash, piece, limits, used)),
            StorageRequest::Delete { name } => {
                self.change(|_| self.set_aside(name, now_ms)).map(|()| StorageReply::Done)
            }
        }
    }

    fn get(&self, name: &str, offset: u64) -> io::Result<StorageReply> {
        let file = match File::open(self.path(name)) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(StorageReply::Missing),
            file => file?,
        };
        let object_bytes = file.metadata()?.len();
        let offset = offset.min(object_bytes);
        let mut bytes = vec![0; (object_bytes - offset).min(PIECE_BYTES_MAX as u64) as usize];
        file.read_exact_at(&mut bytes, offset)?;
        Ok(StorageReply::Piece(Piece { object_bytes, offset, bytes }))
    }

    /// Repeating a piece is harmless. The first one reserves the whole object's share of the quota.
    fn put(
        &self,
        name: &str,
        hash: &[u8; 32],
        piece: &Piece,
        limits: &Limits,
        used: &mut u64,
    ) -> io::Result<StorageReply> {
        let (path, refused) = (self.path(name), |why| Ok(StorageReply::Refused(why)));
        if path.try_exists()? {
            return if has_hash(&path, hash)? { Ok(StorageReply::Done) } else { refused(StorageRefusal::Exists) };
        }
        let disk = rustix::fs::statvfs(&self.root)?;
        if disk.f_bavail.saturating_mul(disk.f_frsize) < limits.reserve_bytes.saturating_add(piece.object_bytes) {
            return Err(ErrorKind::StorageFull.into());
        }
        let uploads = self.root.join(INCOMING).join("+");
        let upload = uploads.join(format!("{}-{}", blake3::keyed_hash(hash, name.as_bytes()), piece.object_bytes));
        if !upload.try_exists()? {
            let with_it = *used + piece.object_bytes + OVERHEAD_BYTES;
            if with_it > limits.quota_bytes {
                return refused(StorageRefusal::OverQuota);
            }
            fs::create_dir_all(uploads)?;
            File::create_new(&upload)?.set_len(piece.object_bytes)?;
            *used = with_it;
        }
        let file = File::options().write(true).open(&upload)?;
        file.write_all_at(&piece.bytes, piece.offset)?;
        if piece.end() < piece.object_bytes {
            return Ok(StorageReply::Continue);
        }
        if !has_hash(&upload, hash)? {
            remove(&upload, used)?;
            return refused(StorageRefusal::Interrupted);
        }
        file.sync_data()?;
        move_durably(&upload, &path).map(|()| StorageReply::Done)
    }

    fn set_aside(&self, name: &str, mut at_ms: u64) -> io::Result<()> {
        let (path, flat) = (self.path(name), name.replace('/', "+"));
        let aside = |at_ms: u64| self.root.join(format!("{DELETED}/{:08}/{at_ms:016}~{flat}", at_ms / DAY_MS));
        if path.try_exists()? {
            while aside(at_ms).try_exists()? {
                at_ms += 1;
            }
            move_durably(&path, &aside(at_ms))?;
            // It fails unless the folder is empty.
            let _ = path.parent().map(fs::remove_dir);
        }
        Ok(())
    }

    /// Brings back what was deleted from `since_ms` on. Of several objects with one name, the first returns and the
    /// others are set aside.
    pub fn undelete(&self, since_ms: u64, now_ms: u64) -> io::Result<u64> {
        self.change(|used| {
            let mut first = std::collections::BTreeMap::new();
            self.for_each_file(DELETED, |file, label| {
                if let Some((at_ms, flat)) = label.split_once('~')
                    && at_ms.parse().is_ok_and(|at_ms: u64| at_ms >= since_ms)
                {
                    first.entry(flat.replace('+', "/")).or_insert(file);
                }
                Ok(())
            })?;
            for (name, file) in &first {
                // The deleted version stays as a second link, so that repeating this chooses it again.
                let path = self.path(name);
                if path.try_exists()? && path.metadata()?.ino() == file.metadata()?.ino() {
                    continue;
                }
                self.set_aside(name, now_ms)?;
                path.parent().map_or(Ok(()), fs::create_dir_all)?;
                fs::hard_link(file, &path)?;
                *used += charge(&path)?;
            }
            rustix::fs::syncfs(File::open(&self.root)?)?;
            Ok(first.len() as u64)
        })
    }

    /// Removes abandoned uploads, and the deleted objects whose delay is over at a time that has certainly passed.
    pub fn expire(&self, passed_ms: u64) -> io::Result<()> {
        let is_over = |day: &String| day.parse().is_ok_and(|day: u64| day + DELETION_DELAY_DAYS < passed_ms / DAY_MS);
        for day in names_in(&self.root.join(DELETED))?.into_iter().filter(is_over) {
            let day = self.root.join(DELETED).join(day);
            // A day has up to a hundred thousand segments of the change log, and new ones must not wait for them all.
            names_in(&day)?.iter().try_for_each(|name| self.change(|used| remove(&day.join(name), used)))?;
            fs::remove_dir(day)?;
        }
        self.change(|used| {
            self.for_each_file(INCOMING, |file, _| match file.metadata()?.modified()?.elapsed() {
                Ok(idle) if idle > UPLOAD_IDLE_MAX => remove(&file, used),
                _ => Ok(()),
            })
        })
    }
}
