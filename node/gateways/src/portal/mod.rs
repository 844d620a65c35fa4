//! The cloud film's gateway, on a listener of its own. [`tessera_site::features::film`] makes the decisions.
//!
//! - [`shown`] converts answers
//! - [`listener`] and [`routes`] translate HTTP, and [`workload`] bounds it
//! - [`study`] renders images, reports and downloads
//! - [`archive`] has the patient's archive, and [`viewer`] the expert's full viewer

mod archive;
mod error;
mod listener;
mod page;
mod rates;
mod routes;
mod shown;
mod study;
mod verify;
mod viewer;
mod workload;

use std::sync::Arc;

use openidconnect::url::Url;
use tessera_archive::access::Access;
use tessera_base::config::PortalConfig;
use tessera_site::features::film;
use tessera_site::ledger::Ledger;

pub use self::error::PortalError;
pub use self::listener::{acceptor, start};
use crate::http::{PublicImages, Viewer};

type Result<T> = std::result::Result<T, PortalError>;

struct Portal {
    config: PortalConfig,
    url: Url,
    service: film::Portal,
    ledger: Arc<Ledger>,
    access: Arc<Access>,
    images: PublicImages,
    viewer: Arc<Viewer>,
    media: Arc<tessera_services::media::Media>,
    workload: Arc<workload::Workload>,
}
