//! Lets a backup from before a key rotation work.
//!
//! A rotation writes the present and the next signing keys to one file, which goes to the backup directory at once and
//! into every later snapshot. A restore installs the newest such file as an unfinished rotation, so the ledger decides
//! which set counts. The next keys are random: the old signing keys do not reveal them, but the site key opens the file.

use std::path::Path;

use ring::aead::Aad;
use tessera_base::encryption::one_time_key;
use tessera_base::home::{Home, Secrets, replace};
use tessera_consensus::keys::SigningKey;
use tessera_consensus::{FederationId, NodeId, UnixMillis};
use zeroize::Zeroizing;

pub(crate) type Owner = (FederationId, NodeId);

/// A salt of 32 bytes, then encrypted: the rotation's number in 8 bytes, and the three seeds of each set.
pub const FILE: &str = "rotated-keys";

struct Rotation {
    number: u64,
    present: Secrets,
    next: Secrets,
    sealed: Vec<u8>,
}

/// A file of another federation, or from before `join --anew`, does not open.
fn master_key(owner: Owner, secrets: &Secrets) -> Zeroizing<[u8; 32]> {
    let mut hasher = blake3::Hasher::new_derive_key("tessera 2026-12 rotated keys");
    hasher.update(&*secrets.site).update(&tessera_consensus::wire::encode(&owner));
    Zeroizing::new(hasher.finalize().into())
}

fn open(master: &[u8; 32], own: &Secrets, sealed: Vec<u8>) -> Option<Rotation> {
    let (salt, content) = sealed.split_first_chunk::<32>()?;
    let ((cipher, nonce), mut content) = (one_time_key(master, salt), Zeroizing::new(content.to_vec()));
    let (number, seeds) = cipher.open_in_place(nonce, Aad::empty(), &mut content).ok()?.split_first_chunk::<8>()?;
    let mut keys = seeds.as_chunks::<32>().0.iter().map(|seed| SigningKey::from_seed(*seed));
    let mut set = || {
        let (sealing, site, key_file) = (own.sealing.clone(), own.site.clone(), own.key_file.clone());
        Some(Secrets {
            command: keys.next()?,
            checkpoint: keys.next()?,
            transport: keys.next()?,
            sealing,
            site,
            key_file,
        })
    };
    Some(Rotation { number: u64::from_be_bytes(*number), present: set()?, next: set()?, sealed })
}

pub(crate) fn read(directory: &Path) -> Option<Vec<u8>> {
    std::fs::read(directory.join(FILE)).ok()
}

/// Writes the file into the node's directory.
///
/// Its number is at least the time of the node's newest certificate. A mere count would tie between two machines that
/// were restored from one copy, and the clock would let a machine that has missed a rotation supersede it.
pub(crate) fn record(
    home: &Home,
    owner: Owner,
    present: &Secrets,
    next: &Secrets,
    certified_at: UnixMillis,
) -> anyhow::Result<()> {
    let (master, salt) = (master_key(owner, present), rand::random::<[u8; 32]>());
    let last = read(home.root()).and_then(|it| open(&master, present, it)).map_or(0, |it| it.number);
    let mut content = Vec::with_capacity(256);
    content.extend((last + 1).max(certified_at.0).to_be_bytes());
    for key in [present, next].into_iter().flat_map(|it| [&it.command, &it.checkpoint, &it.transport]) {
        content.extend_from_slice(key.seed().as_slice());
    }
    let (cipher, nonce) = one_time_key(&master, &salt);
    cipher.seal_in_place_append_tag(nonce, Aad::empty(), &mut content).expect("far below the cipher's limit");
    Ok(replace(&home.root().join(FILE), &[&salt[..], &content].concat(), 0o600)?)
}

/// Copies the file to a backup directory, unless that is an empty mount point. It hangs if a share does.
pub(crate) fn deposit(home: &Home, owner: Owner, directory: &Path) -> Option<()> {
    let sealed = read(home.root())?;
    std::fs::read_dir(directory).ok()?.next()?.ok()?;
    // A node that was put back from an older copy must not overwrite the keys that it lacks.
    let secrets = home.load_secrets().ok()?;
    let number = |sealed| open(&master_key(owner, &secrets), &secrets, sealed).map(|it| it.number);
    if read(directory).and_then(number) > number(sealed.clone()) {
        return None;
    }
    replace(&directory.join(FILE), &sealed, 0o600).ok()
}

/// Returns whether one of the files is newer than the directory's own.
pub(crate) fn install(home: &Home, owner: Owner, files: impl IntoIterator<Item = Vec<u8>>) -> anyhow::Result<bool> {
    let secrets = home.load_secrets()?;
    let master = master_key(owner, &secrets);
    let opened = |sealed| open(&master, &secrets, sealed);
    let own = read(home.root()).and_then(opened).map_or(0, |it| it.number);
    let newest = files.into_iter().filter_map(opened).max_by_key(|it| it.number);
    let Some(newest) = newest.filter(|it| it.number > own) else { return Ok(false) };
    if !super::epochs::epochs_on_disk(home, owner.0)?.is_empty() {
        super::seat_keys::retain(home, &secrets)?;
    }
    home.resume_rotation(&newest.present, &newest.next)?;
    replace(&home.root().join(FILE), &newest.sealed, 0o600)?;
    Ok(true)
}

#[cfg(test)]
mod tests {
    use tessera_consensus::Hash;

    use super::*;

    #[test]
    fn an_old_directory_gets_the_last_rotation_of_its_own_node() {
        let scratch = tempfile::tempdir().expect("a folder");
        let (home, later) = (Home::new(scratch.path().join("old")), Home::new(scratch.path().join("later")));
        let (first, making) = home.create().expect("a node");
        making.finish().expect("finished");
        let owner = |name: &[u8]| (FederationId::new(Hash::blake3(&[b"f"])), NodeId::new(Hash::blake3(&[name])));
        let rotate = |present: &Secrets| {
            let next = later.begin_rotation(present).expect("next keys");
            record(&later, owner(b"a"), present, &next, UnixMillis(0)).expect("recorded");
            later.finish_rotation().expect("finished");
            (next, read(later.root()).expect("the file"))
        };
        let (second, older) = rotate(&first);
        let (third, newer) = rotate(&second);
        assert!(!install(&home, owner(b"b"), [newer.clone()]).expect("read"));
        assert!(install(&home, owner(b"a"), [newer, older.clone(), vec![7; 40]]).expect("installed"));
        assert!(!install(&home, owner(b"a"), [older]).expect("read"));
        assert_eq!(home.load_secrets().expect("keys").transport.public(), second.transport.public());
        assert_eq!(home.next_secrets().expect("read").expect("keys").command.public(), third.command.public());
    }

    #[test]
    fn a_later_machines_rotation_supersedes_one_that_never_reached_the_ledger() {
        let scratch = tempfile::tempdir().expect("a folder");
        let [failed, later] = ["failed", "later"].map(|it| Home::new(scratch.path().join(it)));
        let (present, making) = failed.create().expect("a node");
        making.finish().expect("finished");
        let owner = (FederationId::new(Hash::blake3(&[b"f"])), NodeId::new(Hash::blake3(&[b"a"])));
        let [(_, abandoned), (key, newer)] = [(&failed, 1_000), (&later, 4_000)].map(|(home, time)| {
            let next = home.begin_rotation(&present).expect("next keys");
            record(home, owner, &present, &next, UnixMillis(time)).expect("recorded");
            (next.command.public(), read(home.root()).expect("the file"))
        });
        assert!(install(&failed, owner, [newer, abandoned]).expect("installed"));
        assert_eq!(failed.next_secrets().expect("read").expect("keys").command.public(), key);
    }
}
