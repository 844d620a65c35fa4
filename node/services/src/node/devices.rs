//! The operations on DICOM devices.

use tessera_api::devices::{DeviceApi, DeviceShown, EchoDone, NewDevice, SendCall, SendDone, SendRequest};
use tessera_api::progress::Progress;
use tessera_api::{Error, Result};
use tessera_archive::access::AccessError;
use tessera_site::message;

use super::Context;
use crate::devices::SendError;
use crate::devices::outgoing::ExportError;

impl DeviceApi for Context {
    async fn list_devices(&self) -> Result<Vec<DeviceShown>> {
        Ok(self.node.registry.list(&self.caller).iter().map(|device| DeviceShown::from(&**device)).collect())
    }

    async fn add_device(&self, new: NewDevice) -> Result<DeviceShown> {
        Ok(DeviceShown::from(&self.node.registry.add(&self.caller, new).await?))
    }

    async fn remove_device(&self, title: String) -> Result<()> {
        Ok(self.node.registry.remove(&self.caller, &title).await?)
    }

    async fn echo_device(&self, title: String) -> Result<EchoDone> {
        Ok(self.node.registry.echo(&self.caller, &title).await?)
    }

    async fn destinations(&self) -> Result<Vec<String>> {
        let devices = self.node.registry.list(&self.caller).into_iter();
        Ok(devices.filter(|device| device.port.is_some()).map(|device| device.title.to_string()).collect())
    }

    async fn send(&self, call: SendCall) -> Result<SendDone> {
        let sent = self.node.sends.send(&self.access, self.caller.clone(), call, self.operations.reporter.clone());
        sent.await.map_err(|error| match error {
            SendError::Export(ExportError::Access(error @ (AccessError::NotHeld | AccessError::CopyClosed(_)))) => {
                let text = message!("{error}; to fetch it from another hospital, name the patient with --id");
                Error::from(error).for_operator(text)
            }
            error => error.into(),
        })
    }

    async fn send_study(&self, request: SendRequest) -> Result<SendDone> {
        let SendRequest { study, device, patient, purpose, holder, encounter } = request;
        let context = self.clone().acting_in(encounter.as_deref(), &patient).await?;
        // A client that disconnects must not leave half a study.
        tokio::spawn(async move { context.send(SendCall { study, device, patient, purpose, holder }).await }).await?
    }

    async fn send_progress(&self, study: String) -> Result<Option<Progress>> {
        Ok(self.node.sends.progress(&self.caller, &study))
    }
}
