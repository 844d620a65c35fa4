//! The working copies that are being downloaded, through which readers ask for images ahead of the rest.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use tessera_base::locked;
pub use tessera_federation::net::Interrupted;
use tessera_federation::net::TransferControl;
use tessera_federation::retrieve::wire::v1::Reading;
use tessera_federation::wire::v1::Manifest;
use tessera_site::catalogue::copies::CopyId;

#[derive(Default)]
pub struct Arrivals(Mutex<BTreeMap<CopyId, Arc<Arrival>>>);

/// Lists an arrival until it is dropped.
pub struct Listed<'a> {
    arrivals: &'a Arrivals,
    copy: CopyId,
    arrival: Arc<Arrival>,
}

impl Arrivals {
    pub fn of(&self, copy: &CopyId) -> Option<Arc<Arrival>> {
        locked(&self.0).get(copy).cloned()
    }

    /// The caller holds the study's lock.
    pub fn list(&self, copy: CopyId, arrival: Arc<Arrival>) -> Listed<'_> {
        locked(&self.0).insert(copy.clone(), arrival.clone());
        Listed { arrivals: self, copy, arrival }
    }
}

impl Drop for Listed<'_> {
    fn drop(&mut self) {
        locked(&self.arrivals.0).retain(|copy, listed| *copy != self.copy || !Arc::ptr_eq(listed, &self.arrival));
        self.arrival.control.end();
    }
}

/// One download. Objects are named by their places in the manifest.
pub struct Arrival {
    control: Arc<TransferControl>,
    /// The verified manifest, and the holder's character set overrides.
    offer: Mutex<Option<(Arc<Manifest>, Vec<Reading>)>>,
}

impl Arrival {
    pub fn new(control: Arc<TransferControl>) -> Arc<Self> {
        Arc::new(Self { control, offer: Mutex::default() })
    }

    pub fn set_offer(&self, manifest: Manifest, readings: Vec<Reading>) {
        *locked(&self.offer) = Some((Arc::new(manifest), readings));
    }

    pub fn manifest(&self) -> Option<Arc<Manifest>> {
        locked(&self.offer).as_ref().map(|(manifest, _)| manifest.clone())
    }

    /// The holder's setting for the device that an object came from.
    pub fn character_set(&self, place: u32) -> Option<String> {
        let offer = locked(&self.offer);
        offer.as_ref()?.1.iter().find(|reading| reading.covers(place)).map(|reading| reading.character_set.clone())
    }

    pub fn wire_bytes(&self) -> u64 {
        self.control.wire_bytes()
    }

    /// Turns a background download into a reader's.
    pub fn hurry(&self) {
        self.control.hurry();
    }

    /// Asks for objects ahead of the rest, and returns when they are durable and listed in the copy.
    pub async fn objects(&self, places: &[u32]) -> Result<(), Interrupted> {
        self.control.objects(places).await
    }

    /// The verified first bytes of objects, up to their pixels. Where it is `None`, ask for the whole object.
    pub async fn headers(&self, places: &[u32]) -> Result<Vec<Option<Bytes>>, Interrupted> {
        Ok(self.control.headers(places).await?.into_iter().map(|header| header.map(Bytes::from_owner)).collect())
    }
}
