//! The township's export, import and release, as the node's commands run them.

use std::collections::BTreeMap;
use std::io::{self, Cursor, Read};
use std::sync::Mutex;

use tessera_site::catalogue::{self, ObjectRecord};
use tessera_site::features::handover::{Folder, Pixels};
use tessera_site::ports::ImageError;
use tessera_site::{LocalSite, Result, SiteConfig};

use super::workload::OBJECTS;
use super::{Services, Tried, Witness, require};
use crate::drill::township;
use crate::images::Examination;
use crate::journal::Promise;
use crate::network::Host;
use crate::runtime::lock;

/// The disk that the operator carries.
#[derive(Default)]
pub(super) struct Drive(Mutex<BTreeMap<String, Vec<u8>>>);

impl Folder for Drive {
    fn size(&self, name: &str) -> io::Result<u64> {
        self.read(name).map(|it| it.len() as u64)
    }

    fn read(&self, name: &str) -> io::Result<Vec<u8>> {
        lock(&self.0).get(name).cloned().ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    fn write(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        lock(&self.0).insert(name.to_owned(), bytes.to_vec());
        Ok(())
    }
}

fn generated(object: &ObjectRecord) -> Option<Vec<u8>> {
    let study = Examination::of_uid(&object.description.study.parse().ok()?)?;
    (0..OBJECTS).map(|it| study.object(it)).find(|it| *blake3::hash(it).as_bytes() == object.hash)
}

impl Pixels for Services {
    fn open(&self, object: &ObjectRecord) -> Result<Option<Box<dyn Read + '_>>, ImageError> {
        Ok(generated(object).map(|it| Box::new(Cursor::new(it)) as Box<dyn Read>))
    }

    fn store(&self, all: &[&ObjectRecord], bytes: &mut dyn Read, file: &mut dyn FnMut() -> Result<()>) -> Result<()> {
        for object in all {
            let mut content = vec![0; object.size as usize];
            bytes.read_exact(&mut content).map_err(|it| ImageError(it.to_string()))?;
            if Some(content) != generated(object) {
                self.breach(
                    Promise::WhatWasSent,
                    format!("imports wrong bytes as {}", object.description.sop_instance),
                );
            }
        }
        file()
    }
}

/// Adds the township to the new node's configuration, once its operator has.
pub(super) fn configure(config: &mut SiteConfig, host: Host, witness: &Witness) {
    if witness.site_move.is_some_and(|it| it.to == host) && witness.progress().township.is_configured {
        let (issuer, legal_name) = (township().as_str().to_uppercase(), "Simulated township".into());
        config.sites.push(LocalSite { id: township(), issuer, legal_name });
    }
}

impl Services {
    pub async fn sync(&self) -> Tried {
        self.site.base.store.sync().await?;
        Ok(self.site.handover().sync().await?)
    }

    pub fn knows_fence(&self) -> Result<bool> {
        let ledger = &self.site.base.ledger;
        Ok(ledger.moved_away(&township())?.is_some_and(|it| ledger.is_certified(it.index)))
    }

    pub async fn export_township(&self) -> Tried {
        let (handover, drive) = (self.site.handover(), self.witness.progress().township.drive.clone());
        require(self.site.base.commands.outbox().waiting() == 0, "commands wait")?;
        self.sync().await?;
        require(handover.assign(&township())? == 0, "records are being assigned")?;
        let key = &self.world.founding.identity(self.host).command;
        let contents = handover.export((&self.caller(), key), &township(), (&*drive, self), false)?;
        self.world.journal.tell(&format!("{} exports {contents:?}", self.host));
        self.sync().await
    }

    /// Returns whether the receipt is written.
    pub async fn import_township(&self) -> Tried<bool> {
        self.sync().await?;
        let (key, sealing) = (&self.world.founding.identity(self.host).command, self.witness.sealing_key(self.host));
        let drive = self.witness.progress().township.drive.clone();
        let imported = self.site.handover().import((&self.caller(), key, &sealing), (&*drive, self))?;
        self.witness.progress().township.is_staged = true;
        self.sync().await.map(|()| imported.is_complete)
    }

    pub async fn release_township(&self) -> Tried {
        let drive = self.witness.progress().township.drive.clone();
        self.site.handover().release(&self.caller(), &township(), &*drive)?;
        for study in self.township_studies() {
            let kept = catalogue::study(self.site.base.catalogue.view(), self.study(study).study_uid().as_str())?;
            require(kept.is_none(), format!("it still has study {study}"))?;
        }
        self.sync().await
    }
}
