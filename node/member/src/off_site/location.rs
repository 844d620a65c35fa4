//! Opens the repository of a configured copy.

use std::sync::Arc;

use anyhow::bail;
use tessera_base::config::OffSiteConfig;
use tessera_base::home::Home;
use tessera_base::http_client::HttpClient;

use super::fence::Guarded;
use super::s3::S3;
use super::sheet::{Location, RecoveryKey};
use crate::backup::repository::Repository;
use crate::backup::store::{Directory, Store};
use crate::member::Member;

pub(super) fn store_at(home: &Home, config: &OffSiteConfig) -> anyhow::Result<Box<dyn Store>> {
    Ok(match Location::of(home, config)? {
        Location::Directory(root) => Box::new(Directory::new(root).with_short_timeout()),
        Location::S3(bucket) => {
            Box::new(S3::new(&bucket, HttpClient::new(home.root(), config.ca_file.as_deref(), "off_site.ca_file")?)?)
        }
        Location::Partner(name) => bail!("only the running node can reach its partner {name}"),
    })
}

/// Sends no request, so the copy may not exist yet.
pub(super) fn repository(member: &Arc<Member>, config: &OffSiteConfig) -> anyhow::Result<Repository> {
    let key = RecoveryKey::of(&member.secrets.site);
    let store: Box<dyn Store> = match &config.partner {
        Some(name) => Box::new(crate::partner::PartnerStore::of_member(member, name, &key.for_partner())?),
        None => store_at(&member.home, config)?,
    };
    Ok(Guarded::repository(&member.home, store, &config.location(), &key.for_content()))
}

pub fn open(member: &Arc<Member>, config: &OffSiteConfig) -> anyhow::Result<Repository> {
    repository(member, config)?.existing()
}

/// Opens a directory or S3 copy without a running node.
pub fn open_at(home: &Home, site_key: &[u8; 32], config: &OffSiteConfig) -> anyhow::Result<Repository> {
    Guarded::repository(home, store_at(home, config)?, &config.location(), &RecoveryKey::of(site_key).for_content())
        .existing()
}
