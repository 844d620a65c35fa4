//! Adds and removes devices: durable and audited first, then in effect. Also keeps their host names resolved.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::{Component, Path};
use std::sync::Arc;
use std::time::{Duration, Instant};

use tessera_api::devices::{EchoDone, NewDevice, TlsFiles};
use tessera_archive::devices::{Device, Devices};
use tessera_dicom::identifiers::AeTitle;
use tessera_site::features::audit::{Action, Audit, Concerning};
use tessera_site::shares::{Limit, Shares};
use tessera_site::store::{Prefix, Store, Table, node_tables};
use tessera_site::{Caller, Result, Site, SiteConfig, message};
use tessera_storage::engine::Batch;
use tokio::sync::Mutex;

use super::address::parse_address;
use super::{DeviceError, tls};
use crate::dimse::scu;

const DEVICES_MAX: usize = 1_000;
/// Of one host name.
const ADDRESSES_MAX: usize = 16;
const RESOLVE_INTERVAL: Duration = Duration::from_secs(60);
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(10);

static DEVICES: Table<str, Device> = node_tables::DEVICES.holding();

pub struct Registry {
    devices: Arc<Devices>,
    config: Arc<SiteConfig>,
    shares: Arc<Shares>,
    store: Arc<Store>,
    audit: Arc<Audit>,
    changing: Mutex<()>,
}

impl Registry {
    /// Loads the stored devices into `devices`.
    pub fn open(devices: Arc<Devices>, site: &Site, home: &Path) -> Result<Arc<Self>> {
        let (config, store, audit) = (site.base.config.clone(), site.base.store.clone(), site.users.audit.clone());
        devices.load(home, DEVICES.all(&store)?);
        Ok(Arc::new(Self {
            devices,
            config,
            shares: site.base.shares.clone(),
            store,
            audit,
            changing: Mutex::default(),
        }))
    }

    /// A sender in the configuration belongs to every site.
    fn may_see(caller: &Caller, device: &Device) -> bool {
        device.site.as_ref().is_none_or(|site| caller.may_see(site.as_str()))
    }

    pub fn list(&self, caller: &Caller) -> Vec<Arc<Device>> {
        self.devices.all().into_iter().filter(|device| Self::may_see(caller, device)).collect()
    }

    /// A registered device that the caller may use.
    pub fn get(&self, caller: &Caller, title: &str) -> Result<Arc<Device>, DeviceError> {
        let mut titled = self.list(caller).into_iter().filter(|device| device.title.as_str() == title.trim());
        match titled.next() {
            Some(device) if device.site.is_some() => Ok(device),
            Some(_) => Err(DeviceError::Configured(title.to_owned())),
            None => Err(DeviceError::Unknown(title.to_owned())),
        }
    }

    pub async fn add(&self, caller: &Caller, new: NewDevice) -> Result<Device, DeviceError> {
        let replaces = new.replace;
        let device = self.validate(caller, new).await?;
        let _changing = self.changing.lock().await;
        let (count, own, known) = {
            let registered = self.devices.registered();
            let own = registered.values().filter(|it| it.site == device.site).count();
            (registered.len(), own, registered.get(device.title.as_str()).cloned())
        };
        match &known {
            Some(known) if !replaces || !Self::may_see(caller, known) => {
                return Err(DeviceError::Exists(device.title.to_string()));
            }
            None if count >= DEVICES_MAX => return Err(DeviceError::Full(count)),
            _ => {}
        }
        if let (None, Some(site)) = (&known, &device.site) {
            self.shares.require(Limit::Devices, site, own + 1, count + 1, DEVICES_MAX)?;
        }
        self.change(caller, if known.is_some() { "replaced" } else { "added" }, &device, Some(&device)).await?;
        Ok(device)
    }

    async fn validate(&self, caller: &Caller, new: NewDevice) -> Result<Device, DeviceError> {
        let title = AeTitle::parse(&new.title).map_err(|error| DeviceError::invalid("title", error))?;
        let (host, port) = parse_address(&new.address)?;
        if port.is_none() && (new.allow.is_empty() || new.allow.contains(&tessera_api::devices::Service::Commit)) {
            return Err(DeviceError::invalid("address", "a destination and a device with `commit` need HOST:PORT"));
        }
        let site = new.site.as_deref().unwrap_or(caller.site.as_str());
        let site = self.config.sites.iter().find(|it| it.id.as_str() == site && caller.may_see(site));
        let site = site.ok_or_else(|| DeviceError::invalid("site", "not a site that you manage on this node"))?;
        if let Some(setting) = &new.character_set {
            tessera_base::config::character_set(setting)
                .map_err(|error| DeviceError::invalid("character_set", error))?;
        }
        if let Some(files) = &new.tls {
            if caller.is_confined && !is_in_home(files) {
                return Err(DeviceError::invalid("tls", "name the files by their paths inside the node's directory"));
            }
            tls::connector(files, self.devices.home())?;
        }
        let unresolved =
            |error| message!("cannot resolve {host}: {error}; check the name, or use an IP address").carried();
        let addresses = resolve(&host).await.map_err(|error| DeviceError::invalid("address", unresolved(error)))?;
        let (allow, site) = (new.allow.into_iter().collect(), Some(site.id.clone()));
        Ok(Device { title, host, port, addresses, allow, site, character_set: new.character_set, tls: new.tls })
    }

    /// Bypasses the restriction journal: a change in the DNS must not overrule a removal that is yet to be replayed.
    async fn put_addresses(&self, device: Device) -> Result<()> {
        let (title, mut batch) = (device.title.to_string(), Default::default());
        self.store.vault().put(&mut batch, Prefix::Devices, title.as_bytes(), &device);
        self.store.durable(self.store.submit(batch)?).await?;
        self.devices.set(&title, Some(device));
        Ok(())
    }

    pub async fn remove(&self, caller: &Caller, title: &str) -> Result<(), DeviceError> {
        let _changing = self.changing.lock().await;
        let device = self.get(caller, title)?;
        Ok(self.change(caller, "removed", &device, None).await?)
    }

    async fn change(&self, caller: &Caller, change: &str, device: &Device, new: Option<&Device>) -> Result<()> {
        let (title, address, services) = (&device.title, device.address(), device.services());
        let tls = if device.tls.is_some() { " over TLS" } else { "" };
        // The auditors of the device's site must see what the node's operator did to it.
        let caller = Caller { site: device.site.clone().unwrap_or_else(|| caller.site.clone()), ..caller.clone() };
        let detail = message!("{change} {title} at {address}{tls} [{services}]");
        let mut batch = Batch::new();
        DEVICES.set(&self.store, &mut batch, title.as_str(), new);
        self.audit.stage(&mut batch, &caller, Action::DeviceChanged, &Concerning::Nobody, &detail)?;
        self.audit.durable(self.store.submit(batch)?).await?;
        self.devices.set(title.as_str(), new.cloned());
        Ok(())
    }

    pub async fn echo(&self, caller: &Caller, title: &str) -> Result<EchoDone, DeviceError> {
        let device = self.get(caller, title).map_err(|error| match error {
            DeviceError::Configured(title) => DeviceError::NoPort(title),
            error => error,
        })?;
        let (peer, started) = (crate::devices::peer(&self.devices, device.title.as_str())?, Instant::now());
        scu::echo(&peer).await?;
        Ok(EchoDone { elapsed_ms: started.elapsed().as_millis() as u64 })
    }

    /// Puts into effect the changes that are replayed after a restore.
    pub async fn follow_replays(self: Arc<Self>) -> Result<()> {
        loop {
            let replayed = self.store.on_replay();
            let changing = self.changing.lock().await;
            let stored: Vec<Device> = DEVICES.all(&self.store)?;
            let titles = Vec::from_iter(self.devices.registered().keys().cloned());
            for title in titles.iter().filter(|title| stored.iter().all(|it| it.title.as_str() != title.as_str())) {
                self.devices.set(title, None);
            }
            stored.iter().for_each(|device| self.devices.set(device.title.as_str(), Some(device.clone())));
            drop(changing);
            replayed.await;
        }
    }

    /// Follows changes in the DNS. A name that cannot be resolved keeps its last addresses.
    pub async fn refresh_addresses(self: Arc<Self>) -> anyhow::Result<()> {
        loop {
            for device in self.devices.all().into_iter().filter(|device| device.host.parse::<IpAddr>().is_err()) {
                match resolve(&device.host).await {
                    // Storing the device again would undo a removal that only the ledger knows.
                    Ok(_) if self.store.may_lack_revocations() => {}
                    Ok(addresses) if addresses != device.addresses => self.readdress(&device, addresses).await,
                    Ok(_) => {}
                    Err(error) => tracing::warn!(title = %device.title, %error, "failed to resolve a device's host"),
                }
            }
            tokio::time::sleep(RESOLVE_INTERVAL).await;
        }
    }

    async fn readdress(&self, device: &Arc<Device>, addresses: BTreeSet<IpAddr>) {
        let _changing = self.changing.lock().await;
        let is_unchanged = self.devices.named(device.title.as_str()).is_some_and(|now| Arc::ptr_eq(&now, device));
        if is_unchanged && let Err(error) = self.put_addresses(Device { addresses, ..Device::clone(device) }).await {
            tracing::warn!(title = %device.title, %error, "failed to store a device's new address");
        }
    }
}

/// A user of the API must not make the node read other files on its machine.
fn is_in_home(files: &TlsFiles) -> bool {
    let paths = [&files.ca, &files.certificate, &files.key].into_iter().flatten();
    paths.flat_map(|path| path.components()).all(|part| matches!(part, Component::Normal(_)))
}

async fn resolve(host: &str) -> std::io::Result<BTreeSet<IpAddr>> {
    let found = tokio::time::timeout(RESOLVE_TIMEOUT, tokio::net::lookup_host((host, 0))).await??;
    Ok(found.map(|address| address.ip().to_canonical()).take(ADDRESSES_MAX).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node::testing::{A, World};

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_site_leaves_devices_for_its_siblings() {
        let world = World::found().await;
        let node = &world.nodes[A];
        let opened = Registry::open(node.archive.devices().clone(), &node.site, node.home.root()).expect("opened");
        // With this many sites, each has one device.
        let shares = Arc::new(Shares::new(DEVICES_MAX, node.site.base.ports.runtime.clone()));
        let registry = Registry { shares, ..Arc::into_inner(opened).expect("not shared") };
        for (title, fits) in [("CT", true), ("MR", false), ("CT", true)] {
            let new = serde_json::json!({ "title": title, "address": "127.0.0.1:104", "replace": true });
            let added = registry.add(&node.operations.caller(), serde_json::from_value(new).expect("a device")).await;
            assert_eq!(added.is_ok(), fits, "{title}");
        }
        assert_eq!(registry.shares.warnings().len(), 1);
    }
}
