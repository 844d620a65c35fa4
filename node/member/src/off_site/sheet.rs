//! The recovery sheet: where a copy is, its credentials and its key, as a code that people type back from paper.

use std::path::{Path, PathBuf};

use anyhow::Context;
use serde::{Deserialize, Serialize};
use tessera_base::config::OffSiteConfig;
use tessera_base::home::Home;
use tessera_base::http_client::HttpClient;
use tessera_base::time::{beijing, now_ms};
use tessera_consensus::wire::{decode, encode};

use super::recovery_code;
use super::s3::{Bucket, S3};
use super::state::Folder;
use crate::backup::repository::Repository;
use crate::backup::store::{Directory, Store};

/// Derived from the site key, which no rotation changes, so a sheet stays valid.
#[derive(Serialize, Deserialize)]
pub(super) struct RecoveryKey([u8; 32]);

impl RecoveryKey {
    pub fn of(site_key: &[u8; 32]) -> Self {
        Self(blake3::derive_key("tessera off-site 1: recovery key", site_key))
    }

    pub fn for_content(&self) -> [u8; 32] {
        blake3::derive_key("tessera off-site 1: content", &self.0)
    }

    pub fn for_partner(&self) -> [u8; 32] {
        blake3::derive_key("tessera off-site 1: partner", &self.0)
    }
}

/// What [`Repository::id_of`] gives in every copy of the node with this key.
pub(crate) fn id_in_copies(site_key: &[u8; 32], content: &[u8]) -> [u8; 32] {
    Repository::off_site(Box::new(Directory::new("")), "", &RecoveryKey::of(site_key).for_content()).id_of(content)
}

#[derive(Serialize, Deserialize)]
pub enum Location {
    Directory(PathBuf),
    S3(Bucket),
    Partner(String),
}

impl Location {
    pub(super) fn of(home: &Home, config: &OffSiteConfig) -> anyhow::Result<Self> {
        Ok(match (&config.directory, &config.partner) {
            (Some(root), _) => Self::Directory(root.clone()),
            (_, Some(name)) => Self::Partner(name.clone()),
            _ => Self::S3(Bucket::of(home.root(), config)?),
        })
    }

    fn shown(&self) -> String {
        match self {
            Self::Directory(root) => root.display().to_string(),
            Self::S3(bucket) => format!("{}/{}", bucket.url, bucket.prefix),
            Self::Partner(name) => name.clone(),
        }
    }
}

#[derive(Serialize, Deserialize)]
pub struct Sheet {
    key: RecoveryKey,
    /// The copy's name in the configuration.
    pub name: String,
    pub location: Location,
}

impl Sheet {
    pub fn of(home: &Home, site_key: &[u8; 32], config: &OffSiteConfig) -> anyhow::Result<Self> {
        Ok(Self { key: RecoveryKey::of(site_key), name: config.name.clone(), location: Location::of(home, config)? })
    }

    pub(super) fn code(&self) -> anyhow::Result<String> {
        recovery_code::write(&encode(self))
    }

    /// Reads the code from a whole sheet, or from its numbered lines alone.
    pub fn parse(text: &str) -> anyhow::Result<Self> {
        let body = recovery_code::read(text)?;
        Ok(decode("recovery code", &body, body.len())?)
    }

    pub fn open(&self, ca_file: Option<&Path>, approval: Option<&Path>) -> anyhow::Result<Repository> {
        let store: Box<dyn Store> = match &self.location {
            Location::Directory(root) => Box::new(Directory::new(root)),
            Location::S3(bucket) => Box::new(S3::new(bucket, HttpClient::new(Path::new(""), ca_file, "--ca-file")?)?),
            Location::Partner(name) => {
                let missing = || format!("add --approval with the file from `tessera partner approve` at {name}");
                let approval = approval.with_context(missing)?;
                Box::new(crate::partner::PartnerStore::for_restore(approval, &self.key.for_partner())?)
            }
        };
        Repository::off_site(store, &self.location.shown(), &self.key.for_content()).existing()
    }

    /// The page to print.
    pub fn text(&self, node: &str, hospital: &str) -> anyhow::Result<String> {
        let note = match &self.location {
            Location::Directory(_) => "先挂载副本所在的目录。若路径有变，加上 --from 新路径。\n   \
                Mount the copy's directory first. If its path has changed, add --from PATH."
                .to_owned(),
            Location::S3(_) => "若存储服务使用自建证书，请向其管理员索取 CA 证书，并加上 --ca-file 证书文件。\n   \
                If the store has a private CA, get its certificate and add --ca-file FILE."
                .to_owned(),
            Location::Partner(_) => format!(
                "请合作医院运行下列命令并发来生成的文件，恢复时加上 --approval approval。\n   \
                 Ask the partner for the file from this command, and add --approval approval.\n       \
                 tessera partner approve {node} --out approval"
            ),
        };
        Ok(format!(
            include_str!("sheet.txt"),
            hospital = hospital,
            node = node,
            name = self.name,
            location = self.location.shown(),
            time = beijing(now_ms()),
            code = self.code()?,
            note = note
        ))
    }

    pub(crate) fn is_of_same_node(&self, other: &Self) -> bool {
        self.key.0 == other.key.0
    }

    fn fingerprint(&self) -> [u8; 32] {
        blake3::derive_key("tessera off-site 1: printed sheet", &encode(self))
    }

    pub fn record_printed(&self, home: &Home) -> anyhow::Result<()> {
        Folder::of(home, &self.name).write("sheet", &self.fingerprint())
    }

    pub(super) fn is_printed(&self, home: &Home) -> bool {
        std::fs::read(Folder::of(home, &self.name).path("sheet")).is_ok_and(|it| it == self.fingerprint())
    }
}
