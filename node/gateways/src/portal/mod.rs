//! The cloud film: a patient's access to one examination, and to the own consents, on a listener of its own.
//!
//! - [`Desk`] issues and manages links, which [`links`] stores
//! - [`Portal`] serves their holders: [`admission`], [`experts`], [`study`], [`accesses`] and [`consents`]
//! - [`listener`] and [`routes`] translate HTTP
//!
//! A session holds no rights. Every request, and every chunk of a download, reads its link and its study again.

mod accesses;
mod admission;
mod consents;
mod desk;
mod error;
mod experts;
mod links;
mod listener;
mod page;
mod rates;
mod record;
mod routes;
mod sessions;
mod study;
mod workload;

use std::sync::Arc;

use openidconnect::url::Url;
use tessera_site::Site;

pub use self::desk::Desk;
pub use self::error::PortalError;
pub use self::links::Links;
pub use self::listener::{acceptor, start};
use tessera_archive::access::Access;
use tessera_base::config::PortalConfig;

type Result<T> = std::result::Result<T, PortalError>;

const MINUTE_MS: u64 = 60_000;
const DAY_MS: u64 = 24 * 60 * MINUTE_MS;

struct Portal {
    config: PortalConfig,
    url: Url,
    site: Arc<Site>,
    access: Arc<Access>,
    links: Arc<Links>,
    sessions: sessions::Sessions,
    workload: workload::Workload,
}
