//! `tessera erase`, `tessera import --wait`, and a regulator's totals of registered studies.

use tessera_api::Result;
use tessera_api::archive::{EraseCall, EraseDone, RegistrationApi};
use tessera_api::status::VolumeShown;
use tessera_site::catalogue::{self, RECEIVING_MAX};
use tessera_site::features::registration::{EraseStudy, Erased};
use tessera_site::features::statistics::MonthlyVolume;

use super::Operations;

impl RegistrationApi for Operations {
    async fn erase(&self, call: EraseCall) -> Result<EraseDone> {
        let request = EraseStudy { study: call.study, reason: call.reason };
        let erased = self.site.registration.erasure.erase(&self.caller_named(&call.by), request).await;
        let Erased { records, remaining } = erased.map_err(|error| self.failed(error))?;
        Ok(EraseDone { records, remaining })
    }

    async fn await_registered(&self) -> Result<()> {
        let view = self.site.base.catalogue.view();
        let studies =
            [catalogue::receiving(view, RECEIVING_MAX)?, catalogue::changed_after(view, "", RECEIVING_MAX)?].concat();
        self.answer(self.site.registration.registrar.await_registered(&self.caller()).await)?;
        self.answer(self.site.quality.assessor.await_published(&studies).await)
    }
}

impl Operations {
    /// Those of the newest months.
    pub fn volumes(&self) -> Vec<VolumeShown> {
        self.volumes_shown(self.site.statistics.newest_volumes())
    }

    pub(crate) fn volumes_shown(&self, volumes: Vec<MonthlyVolume>) -> Vec<VolumeShown> {
        let shown = |MonthlyVolume { month, site, volume }| VolumeShown {
            month: format!("{:04}-{:02}", month / 100, month % 100),
            site: site.to_string(),
            site_name: self.site_name(&site),
            examinations: volume.studies,
            objects: volume.objects,
            bytes: volume.bytes,
        };
        volumes.into_iter().map(shown).collect()
    }
}
