//! The one configuration of a node: `tessera.toml` in its directory. Unknown keys are refused, defaults stand here
//! and nowhere else, and `tessera config` prints them.
//!
//! `validate()` turns the file's words into checked values; the rest of the program never sees a string that was
//! not checked here. Units stand last in the names.
//!
//! The doc comments of the fields are user documentation: `docs/reference/configuration.md` is generated from them,
//! and `tessera init` writes them into the file.

pub mod address;
mod backup;
mod cds;
mod cloud;
mod compression;
mod connections;
mod consultation;
mod former_issuer;
mod hl7;
mod jpeg_ls;
pub mod keys;
mod monitoring;
mod off_site;
mod oidc;
mod platform;
mod portal;
mod results;
mod role_map;
mod signature;
mod sms;
mod text;
mod tiers;
mod transfers;
mod trust;
mod watched_folder;

use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};

use anyhow::Context;
use serde::{Deserialize, Serialize};
use tessera_consensus::SiteId;
use tessera_consensus::raft::cluster::Timing;
use tessera_consensus::replica::keeping::{BUNDLE, ReplicaRole};
use tessera_federation::net::proxy::Proxy;
use tessera_federation::net::{RELAYS_MAX, RelayBudget};
use tessera_site::message;

pub use self::backup::BackupConfig;
pub use self::cds::{CdsClientConfig, CdsConfig};
pub use self::cloud::CloudConfig;
pub use self::compression::{CompressionConfig, StorageCompression};
pub use self::connections::ConnectionsConfig;
pub use self::consultation::{ConsultationConfig, mobile_number};
pub use self::former_issuer::FormerIssuerConfig;
pub use self::hl7::{Hl7Config, Hl7SenderConfig};
pub use self::jpeg_ls::JpegLsConfig;
pub use self::monitoring::{AlertsConfig, AuditExportConfig, MonitoringConfig};
pub use self::off_site::OffSiteConfig;
pub use self::oidc::{CALLBACK_PATH, MappingConfig, OidcConfig, is_protected};
pub use self::platform::PlatformConfig;
pub use self::portal::PortalConfig;
pub use self::results::ResultsConfig;
pub use self::role_map::RoleMap;
pub use self::signature::SignatureConfig;
pub use self::sms::SmsConfig;
pub use self::tiers::TiersConfig;
pub use self::transfers::TransfersConfig;
pub use self::trust::TrustConfig;
pub use self::watched_folder::WatchedFolderConfig;
use tessera_dicom::charset::{CharacterSet, CharacterSets};

/// Why a configuration was not accepted.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    #[error("{}", message!(
        "cannot read {path}: {source}; run `tessera init` to create a node, or specify its directory with --dir",
        path = path.display()
    ))]
    Read { path: PathBuf, source: std::io::Error },
    #[error("{}", message!("{}: {}", path.display(), tessera_site::text::Message::from(message)))]
    Parse { path: PathBuf, message: String },
    #[error("{key}: {why}")]
    Invalid { key: &'static str, why: String },
}

/// A few groups of an image, and what is said before the first.
const CARRIED_BYTES_LEAST: u64 = 8 << 20;
/// A line of 128 kbit/s.
const CARRIED_RATE_LEAST: u64 = 16_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SecurityProfile {
    #[serde(rename = "level-3")]
    Level3,
}

/// The whole file.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The node's name in the federation: at most 64 characters from `a-z`, `0-9`, `-` and `.`.
    pub name: String,
    /// A security profile. `level-3` requires HTTPS, a second factor, password changes, separate administrators and a
    /// second person for bulk exports. If unset, there is none.
    pub security: Option<SecurityProfile>,
    /// The legal entities that this node represents. At least one is required; the first is the default.
    pub site: Vec<SiteConfig>,
    /// The DICOM service (DIMSE).
    #[serde(default)]
    pub dicom: DicomConfig,
    /// DICOMweb, the console and the viewer.
    #[serde(default)]
    pub http: HttpConfig,
    /// Connections to the other nodes of the federation.
    #[serde(default)]
    pub peer: PeerConfig,
    /// Connections between core nodes.
    #[serde(default)]
    pub core: CoreConfig,
    /// The local image archive.
    #[serde(default)]
    pub archive: ArchiveConfig,
    /// Lossless compression of stored images. Without this section, this default applies.
    pub compression: Option<CompressionConfig>,
    /// Retention of the local ledger replica.
    #[serde(default)]
    pub ledger: LedgerConfig,
    /// Access rules, consent codes and working copies.
    #[serde(default)]
    pub policy: PolicyConfig,
    /// Users. Accounts are managed with `tessera user`.
    #[serde(default)]
    pub people: PeopleConfig,
    /// Sign-in at an OpenID Connect provider. The section is optional; with it, the node always requires credentials.
    pub oidc: Option<OidcConfig>,
    /// CDS Hooks for the hospital information system (HIS). Without this section, it is served with these defaults.
    pub cds: Option<CdsConfig>,
    /// HL7 v2 messages from the HIS over MLLP: patients, orders and reports. The section is optional.
    pub hl7: Option<Hl7Config>,
    /// Alerts about remote consultations. The section is optional.
    pub consultation: Option<ConsultationConfig>,
    /// A request for each kind of text message, for a gateway that takes only approved templates. The section is optional.
    pub sms: Option<SmsConfig>,
    /// The hospital's servers for certificate signatures on reports. The section is optional.
    pub signature: Option<SignatureConfig>,
    /// The systems that are sent reports, critical findings and recognition decisions. The sections are optional.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub results: Vec<ResultsConfig>,
    /// Hospital platforms that are sent signed reports as WS/T 500 documents over SOAP. The sections are optional.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub platform: Vec<PlatformConfig>,
    /// Limits on HTTP connections. Without this section, these defaults apply, which suit 1,500 consoles.
    pub connections: Option<ConnectionsConfig>,
    /// Reverse proxies, revocation lists and checks at the identity provider. Without this section, these defaults apply.
    pub trust: Option<TrustConfig>,
    /// Devices behind a slow line that get losslessly compressed images. The section is optional.
    pub jpeg_ls: Option<JpegLsConfig>,
    /// Bandwidth and compression of image transfers between nodes. The section is optional.
    pub transfers: Option<TransfersConfig>,
    /// The patient portal for cloud films and consents. Without this section, it is off.
    pub portal: Option<PortalConfig>,
    /// Scheduled backups. `tessera off-site setup` writes this section and a continuous copy, without which a dead
    /// server loses everything since the last backup. The section is optional.
    pub backup: Option<BackupConfig>,
    /// Continuous, encrypted copies of the images and databases in other places. The sections are optional.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub off_site: Vec<OffSiteConfig>,
    /// Moving old images from this disk to the continuous copies.
    #[serde(default)]
    pub tiers: TiersConfig,
    /// Folders into which devices without DICOM write pictures, videos and PDF files. The sections are optional.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub watched_folder: Vec<WatchedFolderConfig>,
    /// Regional imaging clouds, and other archives that are harvested over DICOMweb. The sections are optional.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cloud: Vec<CloudConfig>,
    /// The issuers that sites had before a new HIS renumbered their patients. The sections are optional.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub former_issuer: Vec<FormerIssuerConfig>,
    /// Access to the Prometheus metrics. The section is optional.
    pub monitoring: Option<MonitoringConfig>,
    /// A webhook for findings about the node's health. The section is optional.
    pub alerts: Option<AlertsConfig>,
    /// Export of the audit trail as IHE ATNA syslog over TLS. The section is optional. The messages identify patients.
    pub audit_export: Option<AuditExportConfig>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SiteConfig {
    /// Site ID: 2 to 32 characters from `a-z`, `0-9` and `-`.
    pub id: SiteId,
    /// The site's name as shown to clinicians.
    pub legal_name: String,
    /// Issuer of Patient ID (0010,0021) of the site's own patient IDs.
    pub issuer: String,
    /// The called AE title that selects this site. Objects sent to any other accepted title go to the first site.
    #[serde(default)]
    pub ae_title: String,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct DicomConfig {
    /// Listen address for modalities and workstations. If unset, the DICOM service is disabled.
    pub listen: Option<SocketAddr>,
    /// Listen address for the same service over TLS, with connection limits of its own. If unset, it is disabled.
    pub tls_listen: Option<SocketAddr>,
    /// PEM file with the certificate for `tls_listen`, followed by any intermediate ones. A relative path starts at the
    /// node's directory.
    pub tls_certificate: Option<PathBuf>,
    /// PEM file with the certificate's unencrypted private key.
    pub tls_key: Option<PathBuf>,
    /// PEM file with the authorities that issue the devices' certificates. If set, a TLS client must present one.
    pub tls_client_ca: Option<PathBuf>,
    /// The node's AE title: at most 16 printable ASCII characters.
    pub ae_title: String,
    /// Maximum number of concurrent associations (1 to 4096). Further ones are rejected with "local limit exceeded".
    pub associations_max: usize,
    /// Maximum number of concurrent associations per remote address, so that a faulty device cannot lock out the
    /// others. Devices behind one NAT address share this limit.
    pub associations_per_address_max: usize,
    /// Registered senders: the devices whose images are indexed. Both AE title and address must match. Objects from
    /// other senders are quarantined and not indexed. `tessera ae add` registers a device without a restart.
    // An empty list is not written: `sender = []` would stand in the way of the tables that operators append.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub sender: Vec<SenderConfig>,
    /// Index objects from any sender. For trials only.
    pub accept_unknown_senders: bool,
    /// Maximum total size of quarantined objects from unregistered senders, in bytes. Beyond it their objects are
    /// refused.
    pub unlisted_senders_bytes_max: u64,
    /// Issuers of Patient ID (0010,0021) whose IDs mean the same person at every hospital, such as a regional patient
    /// index. Any other issuer that a device supplies is local to the site that received the images.
    pub shared_issuers: Vec<String>,
    /// The character set assumed for text that is plausible in several, if the sender's earlier objects do not settle
    /// it: `GB18030`, `ISO_IR 192` (UTF-8) or `ISO_IR 100` (Latin-1). It never overrides a correct declaration.
    pub default_character_set: String,
}

impl Default for DicomConfig {
    fn default() -> Self {
        Self {
            listen: None,
            tls_listen: None,
            tls_certificate: None,
            tls_key: None,
            tls_client_ca: None,
            ae_title: "TESSERA".into(),
            associations_max: 64,
            associations_per_address_max: 16,
            sender: Vec::new(),
            accept_unknown_senders: false,
            unlisted_senders_bytes_max: 10 << 30,
            shared_issuers: Vec::new(),
            default_character_set: "GB18030".into(),
        }
    }
}

/// A device on the list: AE title and address must both match.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SenderConfig {
    /// The device's calling AE title.
    pub ae_title: String,
    /// The device's IP address.
    pub address: std::net::IpAddr,
    /// The Specific Character Set (0008,0005) that the device actually uses, such as `GB18030` or `GBK`. Overrides what
    /// the device declares, unless the text proves a declaration of UTF-8 or GB18030 right.
    #[serde(default)]
    pub character_set: Option<String>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct HttpConfig {
    /// Listen address. If unset, HTTP is disabled. A non-loopback address requires HTTPS or `guarded_by_others`.
    pub listen: Option<SocketAddr>,
    /// Additional host names under which browsers or a reverse proxy may open the console.
    pub hosts: Vec<String>,
    /// Set this to `true` only if a proxy or a firewall protects a listen address that other machines can reach. Until
    /// the node has an account, whoever reaches it sees all names and images.
    pub guarded_by_others: bool,
    /// Directory of the prebuilt OHIF viewer (`dist` of the npm package `@ohif/app`). If unset, the one
    /// installed with the program is served, if there is one.
    pub viewer: Option<PathBuf>,
    /// PEM file with the server's certificate, followed by any intermediate ones. With it the node serves only HTTPS.
    /// A relative path starts at the node's directory.
    pub tls_certificate: Option<PathBuf>,
    /// PEM file with the certificate's unencrypted private key.
    pub tls_key: Option<PathBuf>,
}

impl HttpConfig {
    /// Whether other machines can reach the node with nothing in between.
    pub fn is_exposed(&self) -> bool {
        self.listen.is_some_and(|listen| !listen.ip().is_loopback()) && !self.guarded_by_others
    }

    /// The console's scheme, host and port, under the first of its host names.
    pub fn origin(&self) -> Option<String> {
        let (listen, is_tls) = (self.listen?, self.tls_key.is_some());
        let named = self.hosts.first().filter(|_| is_tls);
        let named = named.and_then(|host| address::Endpoint::new(host.trim_matches(['[', ']']), listen.port()));
        Some(format!("{}://{}", if is_tls { "https" } else { "http" }, named.unwrap_or_else(|| listen.into())))
    }

    /// Makes `host` the console's first name, and listens where that can be reached. Earlier names keep working.
    pub fn open_as(&mut self, host: &address::Endpoint) {
        let (name, everywhere) = match host.ip() {
            Some(IpAddr::V6(ip)) => (format!("[{ip}]"), IpAddr::from([0_u8; 16])),
            _ => (host.host.clone(), IpAddr::from([0_u8; 4])),
        };
        self.hosts.retain(|known| *known != name);
        self.hosts.insert(0, name);
        if let Some(listen) = self.listen.as_mut().filter(|it| it.ip().is_loopback() && !host.is_loopback()) {
            listen.set_ip(everywhere);
        }
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct PeerConfig {
    /// Listen addresses, as `host:port` or libp2p multiaddresses, such as `0.0.0.0:4400`. With a host name, the node
    /// listens on all IPv4 interfaces. If empty, the node only makes outbound connections.
    pub listen: Vec<String>,
    /// Addresses at which other nodes reach this one, such as `node.county-a.example:4400`. If empty, the listen
    /// addresses are used. After a change and a restart, the node tells the others through the ledger.
    pub announce: Vec<String>,
    /// Further addresses of other nodes, as `NAME=host:port`, for when none of those in the ledger answers any more.
    pub known_addresses: Vec<String>,
    /// Web proxy for outbound connections, as `host:port`. It must allow HTTP CONNECT to the other nodes' ports.
    pub proxy: Option<String>,
    /// File with one line, `user:password`, if the proxy requires authentication.
    pub proxy_login_file: Option<PathBuf>,
    /// Hosts, domains (`.health.example`) and networks (`10.0.0.0/8`) to reach without the proxy.
    pub proxy_not_for: Vec<String>,
    /// Names of the members that relay for this node if it cannot accept inbound connections, in order of preference.
    /// At most 8; two are used at a time.
    pub relays: Vec<String>,
    /// Act as a relay: forward encrypted traffic between members that cannot connect directly. Requires `listen`.
    pub carries: bool,
    /// Maximum number of concurrent relayed connections (1 to 16384). One member can use at most a quarter of them.
    pub carried_connections_max: usize,
    /// Maximum bytes per relayed connection (at least 8 MiB). A larger transfer continues on a new connection.
    pub carried_bytes_max: u64,
    /// Total bandwidth of all relayed connections, in bytes per second (at least 16000). The rest of the link stays
    /// available for the node's own traffic.
    pub carried_bytes_per_second: u64,
}

impl Default for PeerConfig {
    fn default() -> Self {
        let RelayBudget { circuits_max, circuit_bytes_max, bytes_per_second } = RelayBudget::default();
        Self {
            listen: Vec::new(),
            announce: Vec::new(),
            known_addresses: Vec::new(),
            proxy: None,
            proxy_login_file: None,
            proxy_not_for: Vec::new(),
            relays: Vec::new(),
            carries: false,
            carried_connections_max: circuits_max,
            carried_bytes_max: circuit_bytes_max,
            carried_bytes_per_second: bytes_per_second,
        }
    }
}

impl PeerConfig {
    /// What this node carries for others.
    pub fn carried(&self) -> Option<RelayBudget> {
        self.carries.then_some(RelayBudget {
            circuits_max: self.carried_connections_max,
            circuit_bytes_max: self.carried_bytes_max,
            bytes_per_second: self.carried_bytes_per_second,
        })
    }

    fn validate(&self) -> Result<(), ConfigError> {
        let invalid = |key, why: String| Err(ConfigError::Invalid { key, why });
        if self.relays.len() > RELAYS_MAX {
            return invalid(
                "peer.relays",
                format!("at most {RELAYS_MAX} relays are allowed; the node uses two at a time"),
            );
        }
        if self.carries && self.listen.is_empty() {
            return invalid("peer.carries", "a relay must accept inbound connections, so it needs peer.listen".into());
        }
        if !(1..=16_384).contains(&self.carried_connections_max) {
            return invalid("peer.carried_connections_max", "must be between 1 and 16384".into());
        }
        if self.carried_bytes_max < CARRIED_BYTES_LEAST {
            let why = format!("must be at least {CARRIED_BYTES_LEAST}, or transfers cannot make progress");
            return invalid("peer.carried_bytes_max", why);
        }
        if self.carried_bytes_per_second < CARRIED_RATE_LEAST {
            return invalid("peer.carried_bytes_per_second", format!("must be at least {CARRIED_RATE_LEAST}"));
        }
        Ok(())
    }

    /// How this node gets out, if not by itself.
    pub fn way_out(&self) -> anyhow::Result<Option<Proxy>> {
        let Some(place) = &self.proxy else { return Ok(None) };
        let read = |path: &PathBuf| std::fs::read_to_string(path).with_context(|| path.display().to_string());
        let login = self.proxy_login_file.as_ref().map(read).transpose().context("[peer] proxy_login_file")?;
        let login = login.as_deref().map(|login| login.trim_end_matches(['\r', '\n']));
        Ok(Some(Proxy::new(place, login, &self.proxy_not_for).context("[peer] proxy")?))
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct CoreConfig {
    /// Listen address for the other core nodes (gRPC, mutual TLS). If unset, the node cannot be a core node.
    pub listen: Option<SocketAddr>,
    /// `host:port` at which the other core nodes reach this one. If unset, the listen address is used.
    pub announce: Option<String>,
    /// Addresses of other core nodes, as `NAME=host:port`, that replace those in the ledger. Only needed while a
    /// majority of the core moves at once.
    pub known_addresses: Vec<String>,
    /// The longest round trip between core nodes, in milliseconds (100 to 1000). Raft's heartbeat and election
    /// timeouts grow with it, and so does the outage after a leader fails. Set the same value at every core node.
    pub round_trip_ms: u64,
}

impl Default for CoreConfig {
    fn default() -> Self {
        Self { listen: None, announce: None, known_addresses: Vec::new(), round_trip_ms: Timing::DEFAULT_ROUND_TRIP_MS }
    }
}

impl CoreConfig {
    /// By how many milliseconds a round trip exceeds what the fixed timeouts allow for.
    pub fn extra_delay_ms(&self) -> u64 {
        self.round_trip_ms.saturating_sub(Timing::DEFAULT_ROUND_TRIP_MS)
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ArchiveConfig {
    /// A study is complete after this many milliseconds without a new object (100 to 86400000).
    pub quiet_period_ms: u64,
    /// New objects are refused when the disk has fewer free bytes than this.
    pub free_bytes_min: u64,
    /// Interval between compaction steps, in milliseconds (at least 100). Each step checks one pack file and returns
    /// the space of deleted objects to the file system.
    pub compaction_interval_ms: u64,
    /// Days within which the damage check must read all local images once (at least 1).
    pub scrub_days: u32,
    /// The fastest that the damage check reads in order to finish in time (at least 1000000).
    pub scrub_bytes_per_second_max: u64,
    /// Size of the cache of images retrieved from a harvested PACS. It is at most half of the free disk space.
    pub pacs_cache_bytes: u64,
}

impl Default for ArchiveConfig {
    fn default() -> Self {
        Self {
            quiet_period_ms: 30_000,
            free_bytes_min: 2 * 1024 * 1024 * 1024,
            compaction_interval_ms: 60_000,
            scrub_days: 30,
            scrub_bytes_per_second_max: 100_000_000,
            pacs_cache_bytes: 50_000_000_000,
        }
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct LedgerConfig {
    /// How much of the ledger the node keeps. `archive`: everything. `full`: the state and the proofs of all entries.
    /// `light`: the state and fewer proofs. `full` and `light` nodes fetch old entries from other nodes on demand. Core
    /// nodes and observers always keep everything.
    pub replica: ReplicaRole,
    /// Number of most recent entries that are always kept (at least 256).
    pub newest_entries: u64,
}

impl Default for LedgerConfig {
    fn default() -> Self {
        Self { replica: ReplicaRole::Archive, newest_entries: 65_536 }
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct PolicyConfig {
    /// File with the site's own Cedar rules. They apply in addition to the federation's rules and can only restrict
    /// access.
    pub site_rules: Option<PathBuf>,
    /// Days for which a patient's consent code can be redeemed. If unset, 7.
    pub patient_code_days: Option<u32>,
    /// Hours for which a working copy of a study from another site is kept (1 to 8784).
    pub working_copy_hours: u32,
}

impl Default for PolicyConfig {
    fn default() -> Self {
        Self { site_rules: None, patient_code_days: None, working_copy_hours: 72 }
    }
}

/// Until users sign in, the node asserts who its users are, on its operator's word.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct PeopleConfig {
    /// Role asserted to other sites for users who do not sign in: on the command line, and on a node without accounts.
    /// `physician`, `radiologist`, `nurse`, ... If unset, the role
    /// is `service` (an unattended program), which the federation's rules grant no access.
    pub role: Option<String>,
    /// Minutes without activity after which a user is signed out (1 to 720). If unset, 15.
    pub idle_timeout_minutes: Option<u32>,
}

impl Config {
    pub fn is_level_3(&self) -> bool {
        self.security == Some(SecurityProfile::Level3)
    }

    /// Where the other core nodes reach this one, if they can.
    pub fn core_address(&self) -> Option<String> {
        self.core.announce.clone().or(self.core.listen.map(|address| address.to_string()))
    }

    pub fn read(path: &Path) -> Result<Self, ConfigError> {
        let bytes = std::fs::read(path).map_err(|source| ConfigError::Read { path: path.into(), source })?;
        text::parse(&bytes).map_err(|message| ConfigError::Parse { path: path.into(), message })
    }

    pub fn to_toml(&self) -> String {
        toml::to_string_pretty(self).expect("the configuration is plain tables and values")
    }

    pub fn validate(&self) -> Result<(), ConfigError> {
        let invalid = |key, why: &str| Err(ConfigError::Invalid { key, why: why.into() });
        self.backup.as_ref().map_or(Ok(()), BackupConfig::validate)?;
        OffSiteConfig::validate_all(&self.off_site)?;
        self.tiers.validate(&self.off_site)?;
        self.watched_folder.iter().try_for_each(|folder| folder.validate(&self.site))?;
        self.former_issuer.iter().try_for_each(|former| former.validate(&self.site))?;
        if self.site.is_empty() {
            return invalid("site", "at least one site is required");
        }
        if self.site.iter().any(|site| site.legal_name.is_empty() || site.issuer.is_empty()) {
            return invalid("site", "each site needs a legal_name and the issuer of its patient IDs");
        }
        let ae_ok = |ae: &str| ae.len() <= 16 && ae.bytes().all(|b| (0x20..0x7f).contains(&b) && b != b'\\');
        let titles = self.site.iter().map(|s| &s.ae_title).chain(self.dicom.sender.iter().map(|s| &s.ae_title));
        if titles.chain([&self.dicom.ae_title]).any(|title| !ae_ok(title)) {
            return invalid(
                "ae_title",
                "an AE title must have at most 16 printable ASCII characters, and no backslash",
            );
        }
        if self.http.tls_certificate.is_some() != self.http.tls_key.is_some() {
            return invalid("http.tls_key", "HTTPS needs both tls_certificate and tls_key");
        }
        if self.people.idle_timeout_minutes.is_some_and(|minutes| !(1..=720).contains(&minutes)) {
            return invalid("people.idle_timeout_minutes", "it must be 1 to 720");
        }
        if self.http.is_exposed() && self.http.tls_key.is_none() {
            let why = "other machines could reach the console, which shows all names and images without \
                       authentication or encryption: listen on 127.0.0.1, set http.tls_certificate and http.tls_key, \
                       or put a proxy in front of it and set http.guarded_by_others";
            return invalid("http.listen", why);
        }
        let role_known = |role: &String| role.parse::<tessera_policy::Role>().is_ok();
        if !self.people.role.as_ref().is_none_or(role_known) {
            return invalid("people.role", "unknown role; use physician, radiologist, technologist, nurse, ...");
        }
        for sender in &self.dicom.sender {
            if let Some(Err(why)) = sender.character_set.as_deref().map(character_set) {
                return invalid("dicom.sender.character_set", &format!("sender {}: {why}", sender.ae_title));
            }
        }
        if let Some(why) = self.dicom.shared_issuers.iter().find_map(|name| tessera_policy::Issuer::parse(name).err()) {
            return invalid("dicom.shared_issuers", &why.to_string());
        }
        if !is_detectable(&self.dicom.default_character_set) {
            return invalid("dicom.default_character_set", "must be GB18030, ISO_IR 192 or ISO_IR 100");
        }
        self.peer.validate()?;
        self.validate_addresses()?;
        if !(Timing::DEFAULT_ROUND_TRIP_MS..=1_000).contains(&self.core.round_trip_ms) {
            return invalid("core.round_trip_ms", "must be between 100 and 1000");
        }
        self.validate_archive()?;
        if self.ledger.newest_entries < BUNDLE {
            return invalid("ledger.newest_entries", "must be at least 256");
        }
        if !(1..=8_784).contains(&self.policy.working_copy_hours) {
            return invalid("policy.working_copy_hours", "must be between 1 and 8784 (one year)");
        }
        if self.dicom.tls_listen.is_some() && (self.dicom.tls_certificate.is_none() || self.dicom.tls_key.is_none()) {
            return invalid("dicom.tls_listen", "TLS needs both tls_certificate and tls_key");
        }
        if self.dicom.associations_max == 0 || self.dicom.associations_max > 4096 {
            return invalid("dicom.associations_max", "must be between 1 and 4096");
        }
        if self.dicom.associations_per_address_max == 0 {
            return invalid("dicom.associations_per_address_max", "must be at least 1");
        }
        self.validate_optional_sections()
    }

    fn validate_optional_sections(&self) -> Result<(), ConfigError> {
        self.consultation.as_ref().map(ConsultationConfig::webhook_url).transpose()?;
        self.consultation.as_ref().map(ConsultationConfig::sms_gateway).transpose()?;
        self.sms.iter().try_for_each(|it| it.validate(self.consultation.as_ref()))?;
        self.signature.as_ref().map(SignatureConfig::urls).transpose()?;
        self.results.iter().try_for_each(|it| it.validate(self))?;
        self.platform.iter().try_for_each(|it| it.validate(self))?;
        self.cloud.iter().try_for_each(|it| it.validate(self))?;
        self.alerts.as_ref().map(AlertsConfig::url).transpose()?;
        self.connections.as_ref().map(ConnectionsConfig::validate).transpose()?;
        self.trust.as_ref().map(TrustConfig::validate).transpose()?;
        self.transfers.as_ref().map(TransfersConfig::validate).transpose()?;
        self.portal.as_ref().map(PortalConfig::validate).transpose()?;
        self.audit_export.as_ref().map(AuditExportConfig::server).transpose()?;
        self.cds.as_ref().map_or(Ok(()), |cds| cds.validate(self))?;
        self.hl7.as_ref().map_or(Ok(()), |hl7| hl7.validate(self))?;
        self.oidc.as_ref().map_or(Ok(()), |oidc| oidc.validate(self))
    }

    fn validate_archive(&self) -> Result<(), ConfigError> {
        let invalid = |key, why: &str| Err(ConfigError::Invalid { key, why: why.into() });
        if !(100..=86_400_000).contains(&self.archive.quiet_period_ms) {
            return invalid("archive.quiet_period_ms", "must be between 100 (for trials) and 86400000 (one day)");
        }
        if self.archive.scrub_days == 0 {
            return invalid("archive.scrub_days", "must be at least 1");
        }
        if self.archive.scrub_bytes_per_second_max < 1_000_000 {
            return invalid("archive.scrub_bytes_per_second_max", "must be at least 1000000");
        }
        if self.archive.compaction_interval_ms < 100 {
            return invalid("archive.compaction_interval_ms", "must be at least 100");
        }
        Ok(())
    }

    pub fn default_site(&self) -> &SiteConfig {
        &self.site[0]
    }

    /// The site that a called AE title belongs to.
    pub fn site_for(&self, called_ae: &str) -> &SiteConfig {
        self.site.iter().find(|site| site.ae_title == called_ae).unwrap_or_else(|| self.default_site())
    }
}

/// Whether a host is "any address of this machine": good to listen on, not to connect to.
pub fn is_everywhere(host: &str) -> bool {
    host.parse::<IpAddr>().is_ok_and(|address| address.is_unspecified())
}

/// Whether a setting names one of the character sets that ambiguous text can be in.
fn is_detectable(setting: &str) -> bool {
    CharacterSets::parse(setting).is_ok_and(|sets| sets.family().is_some_and(|set| set != CharacterSet::Ascii))
}

/// The sets that a sender's setting names. An empty word would mean ASCII, which no setting is needed for.
pub fn character_set(setting: &str) -> Result<CharacterSets, String> {
    if setting.trim().is_empty() {
        return Err("the value is empty; remove the key if the device declares its character set correctly".into());
    }
    CharacterSets::parse(setting).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use tessera_consensus::wire::v1::Role;

    use super::*;

    const MINIMAL: &str = "name = 'a'\n[[site]]\nid = 'county-a'\nlegal_name = 'County A'\nissuer = 'CA'\n";

    fn sender(character_set: &str) -> String {
        format!("[[dicom.sender]]\nae_title = 'CT1'\naddress = '10.0.0.5'\ncharacter_set = '{character_set}'\n")
    }

    fn parse(text: &str) -> Result<(), String> {
        let config: Config = toml::from_str(text).map_err(|error| error.message().to_owned())?;
        config.validate().map_err(|error| error.to_string())
    }

    #[test]
    fn what_is_wrong_is_named() {
        let cases = [
            (MINIMAL.to_owned(), None),
            (format!("{MINIMAL}[dicom]\nassociations_max = 0\n"), Some("dicom.associations_max")),
            (format!("{MINIMAL}[dicom]\nae_titel = 'X'\n"), Some("ae_titel")),
            (format!("{MINIMAL}[archive]\nquiet_period_ms = 1\n"), Some("quiet_period_ms")),
            (format!("{MINIMAL}[people]\nrole = 'doctor'\n"), Some("people.role")),
            (format!("{MINIMAL}[peer]\ncarries = true\n"), Some("it needs peer.listen")),
            (format!("{MINIMAL}[peer]\ncarried_connections_max = 0\n"), Some("peer.carried_connections_max")),
            (format!("{MINIMAL}[peer]\nrelays = ['a', 'b']\n"), None),
            (format!("{MINIMAL}[people]\nrole = 'radiologist'\n"), None),
            (format!("{MINIMAL}[dicom]\ndefault_character_set = 'utf-8'\n"), None),
            (format!("{MINIMAL}[dicom]\ndefault_character_set = 'Big5'\n"), Some("dicom.default_character_set")),
            (format!("{MINIMAL}{}", sender("GB18030")), None),
            (format!("{MINIMAL}{}", sender(r"\ISO 2022 IR 58")), None),
            (
                format!("{MINIMAL}{}", sender("GB18O30")),
                Some("dicom.sender.character_set: sender CT1: unknown DICOM character set 'GB18O30'"),
            ),
            (format!("{MINIMAL}{}", sender(" ")), Some("sender CT1: the value is empty")),
            (format!("{MINIMAL}[policy]\nworking_copy_hours = 0\n"), Some("working_copy_hours")),
            (format!("{MINIMAL}[ledger]\nreplica = 'light'\n"), None),
            (format!("{MINIMAL}[ledger]\nnewest_entries = 255\n"), Some("ledger.newest_entries")),
            (MINIMAL.replace("county-a", "County A"), Some("site ID of 2 to 32")),
            (MINIMAL.replace("issuer = 'CA'", "issuer = ''"), Some("issuer")),
        ];
        for (text, expected) in cases {
            match (parse(&text), expected) {
                (Ok(()), None) => {}
                (Err(message), Some(part)) => assert!(message.contains(part), "{message:?} should name {part:?}"),
                (got, expected) => panic!("{text}: {got:?}, expected {expected:?}"),
            }
        }
    }

    #[test]
    fn nobody_is_told_to_connect_to_all_addresses() {
        let check = |text: &str| {
            let config: Config = toml::from_str(&format!("{MINIMAL}{text}")).expect("a configuration");
            config.check_announced(Role::Core).map_err(|error| error.to_string())
        };
        for (text, key) in [
            ("[peer]\nlisten = ['/ip4/0.0.0.0/tcp/4400']\n", "[peer]"),
            ("[peer]\nlisten = ['/ip6/::/tcp/4400']\n", "[peer]"),
            ("[core]\nlisten = '0.0.0.0:4500'\n", "[core]"),
        ] {
            let why = check(text).expect_err(text);
            assert!(why.contains("announce") && why.contains(key), "{why}");
        }
        let announced = "[peer]\nlisten = ['/ip4/0.0.0.0/tcp/4400']\nannounce = ['/dns4/a.example/tcp/4400']\n\
                         [core]\nlisten = '0.0.0.0:4500'\nannounce = 'a.example:4500'\n";
        assert_eq!(check(announced), Ok(()));
        assert_eq!(check(""), Ok(()), "it only dials out");
    }

    #[test]
    fn what_is_printed_is_read_again() {
        let config: Config = toml::from_str(MINIMAL).expect("minimal");
        let again: Config = toml::from_str(&config.to_toml()).expect("printed");
        assert_eq!(again.to_toml(), config.to_toml());
        let appended = format!("{}\n{}", config.to_toml(), sender("GBK"));
        let appended: Config = toml::from_str(&appended).expect("what operators append to what was written");
        assert_eq!(appended.dicom.sender.len(), 1);
    }
}
