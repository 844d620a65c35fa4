//! The recovery sheet: where a copy is, its credentials and its key, as a code that people type back from paper.
//!
//! The code is postcard in Crockford's base 32. Each line carries its number and its own checksum, so that a typing
//! mistake is named with its line.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use anyhow::{Context, ensure};
use data_encoding::{Encoding, Specification};
use serde::{Deserialize, Serialize};
use tessera_base::config::OffSiteConfig;
use tessera_base::home::Home;
use tessera_base::http_client::HttpClient;
use tessera_base::time::{now_ms, rfc3339};
use tessera_consensus::wire::{decode, encode};

use super::s3::{Bucket, S3};
use super::state::Folder;
use crate::backup::repository::Repository;
use crate::backup::store::{Directory, Store};

const VERSION: u8 = 1;
const LINE_BYTES: usize = 18;
/// The version, the length and a checksum of the whole.
const HEADER_BYTES: usize = 7;
const LINES_MAX: usize = 99;

static BASE32: LazyLock<Encoding> = LazyLock::new(|| {
    let mut specification = Specification::new();
    specification.symbols.push_str("0123456789ABCDEFGHJKMNPQRSTVWXYZ");
    specification.encoding().expect("32 different symbols")
});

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

fn checksum(number: usize, bytes: &[u8]) -> [u8; 32] {
    blake3::Hasher::new().update(&[number as u8]).update(bytes).finalize().into()
}

/// The letters and digits of a line, in the code's alphabet.
fn normalise(line: &str) -> String {
    let kept: String = line.chars().map(tessera_policy::half_width).filter(char::is_ascii_alphanumeric).collect();
    kept.to_ascii_uppercase().replace('O', "0").replace(['I', 'L'], "1")
}

impl Sheet {
    pub fn of(home: &Home, site_key: &[u8; 32], config: &OffSiteConfig) -> anyhow::Result<Self> {
        Ok(Self { key: RecoveryKey::of(site_key), name: config.name.clone(), location: Location::of(home, config)? })
    }

    pub(super) fn code(&self) -> anyhow::Result<String> {
        let body = encode(self);
        let mut bytes = [&[VERSION][..], &(body.len() as u16).to_be_bytes(), &checksum(0, &body)[..4], &body].concat();
        ensure!(bytes.len() <= LINES_MAX * LINE_BYTES, "the copy's location is too long for a recovery sheet");
        bytes.resize(bytes.len().next_multiple_of(LINE_BYTES), 0);
        let lines = bytes.chunks(LINE_BYTES).zip(1..).map(|(bytes, number)| {
            let text = BASE32.encode(&[bytes, &checksum(number, bytes)[..2]].concat());
            let groups: Vec<&str> = (0..text.len()).step_by(4).map(|at| &text[at..at + 4]).collect();
            format!("    {number:02}: {}", groups.join(" "))
        });
        Ok(lines.collect::<Vec<_>>().join("\n"))
    }

    /// Reads the code from a whole sheet, or from its numbered lines alone.
    pub fn parse(text: &str) -> anyhow::Result<Self> {
        let read = |line: String| {
            let (number, code) = line.split_at(line.len().checked_sub(32)?);
            let (number, mut bytes) = (number.parse::<usize>().ok()?, BASE32.decode(code.as_bytes()).ok()?);
            let typed = bytes.split_off(LINE_BYTES);
            checksum(number, &bytes).starts_with(&typed).then_some((number, bytes))
        };
        let lines: BTreeMap<usize, Vec<u8>> = text.split(['\n', '\r']).map(normalise).filter_map(read).collect();
        let line = |number: usize| {
            lines.get(&number).cloned().with_context(|| {
                format!(
                    "line {number:02} of the recovery code is missing or mistyped: type its number and all 8 groups \
                     (恢复码第 {number:02} 行缺失或有误，请输入行号和全部 8 组字符)"
                )
            })
        };
        let first = line(1)?;
        ensure!(first[0] == VERSION, "the sheet was printed by a newer release: upgrade Tessera");
        let end = HEADER_BYTES + usize::from(u16::from_be_bytes([first[1], first[2]]));
        let bytes = (1..=end.div_ceil(LINE_BYTES)).map(line).collect::<anyhow::Result<Vec<_>>>()?.concat();
        let body = &bytes[HEADER_BYTES..end];
        let is_whole = checksum(0, body).starts_with(&first[3..HEADER_BYTES]);
        ensure!(is_whole, "the lines are not all from the same sheet (这些行不属于同一张恢复单)");
        Ok(decode("recovery code", body, body.len())?)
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
            time = rfc3339(now_ms()),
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
