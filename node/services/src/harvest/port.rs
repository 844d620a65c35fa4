//! The site's PACS port: a configured cloud is reached by DICOMweb, and a registered device by DIMSE.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use tessera_archive::Archive;
use tessera_base::config::CloudConfig;
use tessera_consensus::SiteId;
use tessera_site::features::harvest::{HarvestError, Pacs, PacsClient, PacsError};

use super::pacs::DimsePacs;
use super::web::{Endpoint, WebClient};

pub struct Archives {
    archive: Arc<Archive>,
    devices: DimsePacs,
    clouds: Vec<String>,
    /// Made at their first use, so that a missing certificate interrupts only its harvest.
    endpoints: Mutex<BTreeMap<String, Arc<Endpoint>>>,
}

impl Archives {
    pub fn new(archive: Arc<Archive>) -> Self {
        let clouds = archive.config().cloud.iter().map(|it| it.name.clone()).collect();
        Self { devices: DimsePacs(archive.clone()), archive, clouds, endpoints: Mutex::default() }
    }

    fn cloud(&self, name: &str) -> Option<&CloudConfig> {
        self.archive.config().cloud.iter().find(|it| it.name == name)
    }
}

impl Pacs for Archives {
    fn resolve(&self, device: &str) -> Result<(String, SiteId), PacsError> {
        let Some(cloud) = self.cloud(device) else { return self.devices.resolve(device) };
        let site = cloud.managed_by.as_ref().unwrap_or(&self.archive.config().default_site().id);
        Ok((cloud.name.clone(), site.clone()))
    }

    fn is_registered(&self, device: &str) -> bool {
        self.cloud(device).is_some() || self.devices.is_registered(device)
    }

    fn client(&self, device: &str, issuer: &str) -> Result<Box<dyn PacsClient>, PacsError> {
        let Some(cloud) = self.cloud(device) else { return self.devices.client(device, issuer) };
        if self.devices.is_registered(device) {
            return Err(PacsError::Failed(
                "a device has the cloud's name as its AE title; rename the newer one".into(),
            ));
        }
        let mut endpoints = self.endpoints.lock().unwrap_or_else(PoisonError::into_inner);
        let endpoint = match endpoints.get(device) {
            Some(known) => known.clone(),
            None => Arc::new(Endpoint::new(cloud, self.archive.devices().home())?),
        };
        endpoints.insert(device.to_owned(), endpoint.clone());
        Ok(Box::new(WebClient::new(self.archive.clone(), endpoint)))
    }

    fn clouds(&self) -> &[String] {
        &self.clouds
    }

    fn cache_bytes(&self) -> u64 {
        self.devices.cache_bytes()
    }

    fn remedy(&self, error: &HarvestError) -> &'static str {
        self.devices.remedy(error)
    }
}
