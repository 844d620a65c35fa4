//! The fence: sealed objects in a copy that name the machine which has taken the node over.
//!
//! A name begins with that machine's [`Claim`], so one listing tells a writer whether it is outranked. Only an intact
//! seal counts: whoever runs the store cannot stop the node.

use std::sync::Mutex;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use tessera_base::home::Home;
use tessera_base::locked;
use tessera_consensus::wire::encode;

use crate::backup::repository::{Repository, unless_damaged};
use crate::backup::store::Store;
use crate::member::claim::{Claim, Replaced, rank_above};
use crate::member::rotation_file;

const FOLDER: &str = "fence";
/// How long a writer relies on one listing.
const LEASE: Duration = Duration::from_secs(1);

#[derive(Serialize, Deserialize)]
pub(crate) struct Fence {
    pub rank: u64,
    id: u32,
    machine: String,
    /// The [`rotation_file`], for the next takeover.
    pub keys: Option<Vec<u8>>,
}

fn prefix(rank: u64, id: u32) -> String {
    format!("{rank:016x}-{id:08x}")
}

impl Fence {
    fn new(rank: u64, id: u32, keys: Option<Vec<u8>>) -> Self {
        let machine = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default().trim().to_owned();
        Self { rank, id, machine, keys }
    }

    /// The fence with which a promotion stops the present writer. The claim that the promotion makes later outranks
    /// it, however late it is written.
    pub fn provisional(repository: &Repository) -> anyhow::Result<Self> {
        let highest = all(repository)?.iter().filter(|it| it.id != 0).map(|it| it.rank).max().unwrap_or(0);
        Ok(Self::new(rank_above(highest), 0, None))
    }

    /// Other content has another name, because a store never overwrites.
    fn name(&self, repository: &Repository) -> String {
        format!("{}-{}", prefix(self.rank, self.id), hex::encode(&repository.id_of(&encode(self))[..8]))
    }

    pub fn write(&self, repository: &Repository) -> anyhow::Result<()> {
        repository.write_sealed(&format!("{FOLDER}/{}", self.name(repository)), self)
    }
}

fn read(repository: &Repository, name: &str) -> anyhow::Result<Option<Fence>> {
    unless_damaged(repository.read_sealed(&format!("{FOLDER}/{name}")))
}

/// The intact fences, lowest rank first.
pub(crate) fn all(repository: &Repository) -> anyhow::Result<Vec<Fence>> {
    repository.store().list(FOLDER)?.iter().filter_map(|name| read(repository, name).transpose()).collect()
}

fn check_names(repository: &Repository, home: &Home, claim: &Claim, names: &[String]) -> anyhow::Result<()> {
    let own = prefix(claim.rank, claim.id);
    for name in names.iter().rev().filter(|name| **name > own && !name.starts_with(&own)) {
        if let Some(fence) = read(repository, name)?.filter(|it| (it.rank, it.id) > (claim.rank, claim.id)) {
            return Err(Replaced::record(home, fence.rank, Some(&fence.machine)).into());
        }
    }
    Ok(())
}

/// Fails if a later machine has fenced the copy, and takes the directory out of service.
pub(crate) fn check(repository: &Repository, home: &Home) -> anyhow::Result<()> {
    check_names(repository, home, &Claim::read(home)?, &repository.store().list(FOLDER)?)
}

/// Like [`check`], and writes this machine's fence with its newest keys if the copy lacks it.
pub(crate) fn maintain(repository: &Repository, home: &Home) -> anyhow::Result<()> {
    let (claim, names) = (Claim::read(home)?, repository.store().list(FOLDER)?);
    check_names(repository, home, &claim, &names)?;
    let own = claim.fences.then(|| Fence::new(claim.rank, claim.id, rotation_file::read(home.root())));
    own.filter(|own| !names.contains(&own.name(repository))).map_or(Ok(()), |own| own.write(repository))
}

/// A store that a replaced machine can read but not change.
pub(super) struct Guarded {
    inner: Repository,
    home: Home,
    checked: Mutex<Option<Instant>>,
}

impl Guarded {
    pub fn repository(home: &Home, store: Box<dyn Store>, location: &str, key: &[u8; 32]) -> Repository {
        let inner = Repository::off_site(store, location, key);
        Repository::off_site(Box::new(Self { inner, home: home.clone(), checked: Mutex::default() }), location, key)
    }

    fn writable(&self) -> anyhow::Result<&dyn Store> {
        self.home.check_not_replaced()?;
        let (now, checked) = (Instant::now(), *locked(&self.checked));
        if checked.is_none_or(|at| at + LEASE <= now) {
            check(&self.inner, &self.home)?;
            *locked(&self.checked) = Some(now);
        }
        Ok(self.inner.store())
    }
}

impl Store for Guarded {
    fn put(&self, name: &str, content: &[u8]) -> anyhow::Result<()> {
        self.writable()?.put(name, content)
    }

    fn get(&self, name: &str) -> anyhow::Result<Option<Vec<u8>>> {
        self.inner.store().get(name)
    }

    fn list(&self, folder: &str) -> anyhow::Result<Vec<String>> {
        self.inner.store().list(folder)
    }

    fn delete(&self, name: &str) -> anyhow::Result<()> {
        self.writable()?.delete(name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::store::Directory;
    use crate::member::claim::mark_backup;

    #[test]
    fn golden_fence() {
        let fence = Fence { rank: 300, id: 2, machine: "m".into(), keys: Some(vec![7]) };
        assert_eq!(hex::encode(encode(&fence)), "ac0202016d010107");
        assert_eq!(prefix(300, 2), "000000000000012c-00000002");
    }

    #[test]
    fn only_the_latest_machine_changes_a_copy() {
        let [copy, scratch] = [(); 2].map(|()| tempfile::tempdir().expect("a folder"));
        let [old, new] = ["old", "new"].map(|it| Home::new(scratch.path().join(it)));
        let open = |home| Guarded::repository(home, Box::new(Directory::new(copy.path())), "nas", &[1; 32]);
        open(&old).initialise().expect("a copy");
        open(&old).store().put("fence/ffff", b"unsealed").expect("stored");
        open(&old).store().put("a", b"a").expect("an unsealed fence stops nobody");

        // The new machine's clock is far ahead.
        Claim::renew(&new, u64::MAX / 2, |claim| claim.fences = true).expect("claimed");
        maintain(&open(&new), &new).expect("fenced");
        assert!(open(&old).store().delete("a").expect_err("fenced").is::<Replaced>());
        assert!(open(&old).store().put("b", b"b").is_err() && old.check_in_service().is_err());
        assert!(open(&old).store().get("a").expect("read").is_some());

        mark_backup(&old).expect("restored");
        for home in [&old, &new] {
            maintain(&open(home), home).expect("an ordinary backup neither is stopped nor stops another");
        }
        Claim::renew(&old, 0, |claim| claim.fences = true).expect("reclaimed");
        maintain(&open(&old), &old).expect("fenced");
        assert!(check(&open(&new), &new).is_err() && old.check_in_service().is_ok());

        // A promotion fences twice, and finishes without the copy.
        let repository = open(&old);
        let first = Fence::provisional(&repository).expect("listed");
        first.write(&repository).expect("fenced");
        assert_eq!(Fence::provisional(&repository).expect("listed").rank, first.rank);
        Claim::renew(&new, 0, |_| ()).expect("promoted");
        assert!(check(&open(&old), &old).is_err() && check(&open(&new), &new).is_ok());
    }
}
