//! The portal's sessions. They are kept in memory, so a restart ends them.

use std::collections::BTreeMap;
use std::sync::Mutex;

use data_encoding::BASE64URL_NOPAD;
use tessera_consensus::SiteId;

use super::FilmError;
use crate::{Result, lock};

const SESSIONS_MAX: usize = 10_000;
/// Sessions that were opened with one link's code. A further one replaces the least recently used.
const PER_LINK_MAX: usize = 8;

#[derive(Clone)]
pub struct Session {
    pub link: String,
    /// The ID of the expert link that opened it.
    pub expert: Option<String>,
    /// The one study of an archive to which it is confined.
    pub study: Option<String>,
    pub expires_ms: u64,
    pub idle_ms: u64,
}

struct Entry {
    session: Session,
    site: SiteId,
    used_ms: u64,
}

/// By the hash of the session's key.
#[derive(Default)]
pub struct Sessions(Mutex<BTreeMap<[u8; 32], Entry>>);

fn hash_of(key: &str) -> [u8; 32] {
    blake3::hash(key.as_bytes()).into()
}

impl Entry {
    fn is_live(&self, now_ms: u64) -> bool {
        now_ms < self.session.expires_ms.min(self.used_ms + self.session.idle_ms)
    }
}

impl Sessions {
    /// Returns the session's key, which is made from `secret`. `fits` judges the site's sessions with this one, the
    /// node's, and their limit.
    pub fn begin(
        &self,
        session: Session,
        site: &SiteId,
        fits: impl FnOnce(usize, usize, usize) -> bool,
        secret: [u8; 32],
        now_ms: u64,
    ) -> Result<String> {
        let mut all = lock(&self.0);
        all.retain(|_, entry| entry.is_live(now_ms));
        let same = || all.iter().filter(|(_, it)| it.session.link == session.link && it.session.expert.is_none());
        let is_crowded = session.expert.is_none() && same().count() >= PER_LINK_MAX;
        let evicted = same().min_by_key(|(_, it)| it.used_ms).map(|(hash, _)| *hash).filter(|_| is_crowded);
        if let Some(hash) = evicted {
            all.remove(&hash);
        }
        let own = all.values().filter(|it| it.site == *site).count();
        if all.len() >= SESSIONS_MAX || (evicted.is_none() && !fits(own + 1, all.len() + 1, SESSIONS_MAX)) {
            return Err(FilmError::Busy.into());
        }
        let key = BASE64URL_NOPAD.encode(&secret);
        all.insert(hash_of(&key), Entry { session, site: site.clone(), used_ms: now_ms });
        Ok(key)
    }

    pub fn resume(&self, key: &str, now_ms: u64) -> Option<Session> {
        let mut all = lock(&self.0);
        let entry = all.get_mut(&hash_of(key)).filter(|entry| entry.is_live(now_ms))?;
        entry.used_ms = now_ms;
        Some(entry.session.clone())
    }

    /// Like [`Self::resume`], but it does not count as a use.
    pub fn peek(&self, key: &str, now_ms: u64) -> Option<Session> {
        lock(&self.0).get(&hash_of(key)).filter(|entry| entry.is_live(now_ms)).map(|entry| entry.session.clone())
    }

    pub fn end(&self, key: &str) {
        lock(&self.0).remove(&hash_of(key));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn session(expert: Option<&str>) -> Session {
        Session { link: "film".into(), expert: expert.map(str::to_owned), study: None, expires_ms: 250, idle_ms: 100 }
    }

    fn site(id: &str) -> SiteId {
        id.parse().expect("a site")
    }

    #[test]
    fn each_sites_sessions_are_counted_apart() {
        let sessions = Sessions::default();
        let begin =
            |(id, secret)| sessions.begin(session(None), &site(id), |own, _, _| own <= 1, [secret; 32], 0).is_ok();
        assert_eq!([("county", 1), ("county", 2), ("township", 3)].map(begin), [true, false, true]);
    }

    #[test]
    fn a_session_ends_when_it_idles_or_expires() {
        for (uses, expected) in [(&[99][..], true), (&[100], false), (&[90, 180, 249], true), (&[90, 180, 250], false)]
        {
            let sessions = Sessions::default();
            let key = sessions.begin(session(None), &site("county"), |_, _, _| true, [1; 32], 0).expect("a place");
            let resumed: Vec<bool> = uses.iter().map(|now_ms| sessions.resume(&key, *now_ms).is_some()).collect();
            assert_eq!(resumed.last(), Some(&expected), "{uses:?}");
        }
    }

    #[test]
    fn further_sign_ins_replace_the_oldest_but_no_experts() {
        let sessions = Sessions::default();
        let begin = |at: usize| {
            sessions
                .begin(
                    session((at == 0).then_some("film-1")),
                    &site("county"),
                    |_, _, _| true,
                    [at as u8; 32],
                    at as u64,
                )
                .expect("a place")
        };
        let keys: Vec<String> = (0..PER_LINK_MAX + 2).map(begin).collect();
        let ended: Vec<usize> = (0..keys.len()).filter(|at| sessions.resume(&keys[*at], 50).is_none()).collect();
        assert_eq!(ended, [1]);
    }
}
