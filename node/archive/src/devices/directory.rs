//! The devices in memory. Lookups never wait, so gateways repeat them for each operation and see a change at once.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock, PoisonError, RwLock, RwLockReadGuard};

use tessera_api::devices::Service;
use tessera_base::config::Config;
use tessera_consensus::SiteId;

use super::Device;

type ByTitle = BTreeMap<String, Arc<Device>>;

pub struct Devices {
    config: Config,
    configured: Vec<Arc<Device>>,
    registered: RwLock<ByTitle>,
    /// The node's directory, known once the registry is loaded.
    home: OnceLock<PathBuf>,
}

impl Devices {
    /// With only the configuration's senders.
    pub fn new(config: &Config) -> Arc<Self> {
        let configured = config.dicom.sender.iter().filter_map(Device::of_sender).map(Arc::new).collect();
        Arc::new(Self { config: config.clone(), configured, registered: RwLock::default(), home: OnceLock::new() })
    }

    pub fn load(&self, home: &Path, stored: Vec<Device>) {
        self.home.get_or_init(|| home.to_owned());
        for device in stored {
            self.set(&device.title.to_string(), Some(device));
        }
    }

    pub fn set(&self, title: &str, device: Option<Device>) {
        let mut registered = self.registered.write().unwrap_or_else(PoisonError::into_inner);
        match device {
            Some(device) => registered.insert(title.to_owned(), Arc::new(device)),
            None => registered.remove(title),
        };
    }

    pub fn registered(&self) -> RwLockReadGuard<'_, ByTitle> {
        self.registered.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether the configuration wants images sent to this title as JPEG-LS.
    pub fn prefers_jpeg_ls(&self, title: &str) -> bool {
        self.config.jpeg_ls.iter().flat_map(|it| &it.devices).any(|it| it.trim() == title)
    }

    /// The registered devices by title, then the configuration's senders.
    pub fn all(&self) -> Vec<Arc<Device>> {
        self.registered().values().chain(&self.configured).cloned().collect()
    }

    /// A registered device. It is ignored if its site has left this node.
    pub fn named(&self, title: &str) -> Option<Arc<Device>> {
        let device = self.registered().get(title.trim()).cloned();
        device.filter(|device| self.config.site.iter().any(|site| device.site.as_ref() == Some(&site.id)))
    }

    fn matching(&self, calling_ae: &str, address: IpAddr) -> impl Iterator<Item = Arc<Device>> {
        let configured = self.configured.iter().filter(move |device| device.title.as_str() == calling_ae).cloned();
        let titled = self.named(calling_ae).into_iter().chain(configured);
        titled.filter(move |device| device.addresses.contains(&address.to_canonical()))
    }

    /// The device that has both this title and this address. A registered one comes first.
    pub fn identify(&self, calling_ae: &str, address: IpAddr) -> Option<Arc<Device>> {
        self.matching(calling_ae, address).next()
    }

    /// The same among the devices whose objects are indexed.
    pub fn sender(&self, calling_ae: &str, address: IpAddr) -> Option<Arc<Device>> {
        self.matching(calling_ae, address).find(|device| device.allows(Service::Store))
    }

    pub fn site_of(&self, device: &Device, called_ae: &str) -> SiteId {
        device.site.clone().unwrap_or_else(|| self.config.site_for(called_ae).id.clone())
    }

    /// The AE title under which this node calls a device.
    pub fn own_title(&self, device: &Device) -> &str {
        let site = self.config.site.iter().find(|site| device.site.as_ref() == Some(&site.id));
        site.map(|site| &site.ae_title).filter(|it| !it.is_empty()).unwrap_or(&self.config.dicom.ae_title)
    }

    pub fn home(&self) -> &Path {
        self.home.get().map_or(Path::new(""), PathBuf::as_path)
    }
}
