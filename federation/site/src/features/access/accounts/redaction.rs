//! Keeps password hashes and authenticator secrets out of the ledger.
//!
//! Each is replaced by a fingerprint, which tells whether a node still has that credential. It cannot test a guess,
//! because a hash's random salt is not published. An account that holds a fingerprint has lost the credential: it still
//! requires it, and accepts nothing for it. The entry keeps its format, so release 0.3 reads it, and accepts nothing either.

use std::collections::BTreeMap;

use tessera_consensus::SiteId;
use tessera_consensus::wire::encode;

use super::Accounts;
use super::directory::{ACCOUNTS, Stored};
use crate::finding::Finding;
use crate::store::journal::wire::{Entry, Kind, REDACTED};
use crate::{Result, message};

const NAMES_SHOWN_MAX: usize = 20;

pub(super) fn fingerprint(secret: &[u8]) -> [u8; 8] {
    let hash = blake3::derive_key("tessera 2027-01 credential fingerprint", secret);
    std::array::from_fn(|index| hash[index])
}

impl Stored {
    pub fn has_lost_password(&self) -> bool {
        self.password_hash.starts_with(REDACTED)
    }

    pub fn has_lost_authenticator(&self) -> bool {
        self.second_factor.as_ref().is_some_and(|it| it.is_lost())
    }

    pub fn redacted(&self) -> Self {
        let password_hash = match self.is_external() || self.has_lost_password() {
            true => self.password_hash.clone(),
            false => format!("{REDACTED}{}", hex::encode(fingerprint(self.password_hash.as_bytes()))),
        };
        Self { password_hash, second_factor: self.second_factor.as_ref().map(|it| it.redacted()), ..self.clone() }
    }
}

/// A journal entry as the ledger gets it.
pub(crate) fn without_secrets(entry: Entry) -> Result<Entry> {
    match entry.kind {
        Kind::Account => Ok(Entry { value: encode(&entry.read::<Stored>()?.redacted()), ..entry }),
        _ => Ok(entry),
    }
}

impl Accounts {
    /// By site: the names of the usable accounts that match.
    fn names_of(&self, matches: fn(&Stored) -> bool) -> Result<Vec<(SiteId, String)>> {
        let mut sites = BTreeMap::<SiteId, Vec<String>>::new();
        for account in ACCOUNTS.select(&self.store, |it| self.is_usable(it) && matches(it))? {
            sites.entry(account.site).or_default().push(account.name.into());
        }
        let list = |mut names: Vec<String>| {
            let more = if names.len() > NAMES_SHOWN_MAX { ", …" } else { "" };
            names.sort();
            names.truncate(NAMES_SHOWN_MAX);
            names.join(", ") + more
        };
        Ok(sites.into_iter().map(|(site, names)| (site, list(names))).collect())
    }

    pub(super) fn lost_credential_findings(&self) -> Result<Vec<Finding>> {
        let passwords = self.names_of(Stored::has_lost_password)?.into_iter().map(|(site, names)| {
            Finding::warning("credentials.password_lost", message!("the restore lost the newest passwords of {names}"))
                .remedy("reset them on the Users page, or with `tessera user set NAME --password-stdin`")
                .at(&site)
        });
        let authenticators = self.names_of(Stored::has_lost_authenticator)?.into_iter().map(|(site, names)| {
            let text = message!("the restore lost the newest authenticators of {names}");
            Finding::warning("credentials.authenticator_lost", text)
                .remedy("remove them on the Users page, or with `tessera user set NAME --remove-totp`")
                .at(&site)
        });
        Ok(passwords.chain(authenticators).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::super::totp::SecondFactor;
    use super::*;

    #[test]
    fn the_redacted_form_is_frozen() {
        let account = Stored {
            name: tessera_policy::UserId::parse("li").unwrap(),
            display_name: String::new(),
            site: "county-a".parse().unwrap(),
            roles: [].into(),
            title: None,
            is_disabled: false,
            password_hash: "hash".into(),
            second_factor: Some(SecondFactor::new([7; 20])),
        };
        let print = |it: &[u8]| blake3::derive_key("tessera 2027-01 credential fingerprint", it)[..8].to_vec();
        let (password, secret) = (hex::encode(print(b"hash")), print(&[7; 20]));
        let end = [&b"\x1c\0(redacted)\0"[..], password.as_bytes(), b"\x01\0(redacted)\0", &secret, &[255; 9], &[1]];
        assert!(encode(&account.redacted()).ends_with(&end.concat()));
        assert_eq!(encode(&account.redacted().redacted()), encode(&account.redacted()));
    }
}
