//! `tessera ae` and `tessera send`.

use std::path::PathBuf;

use tessera_api::devices::{DeviceShown, EchoDone, NewDevice, SendCall, SendDone, TlsFiles};
use tessera_api::internal::WITHHELD_STATUS;
use tessera_api::{self as api, client};
use tessera_base::say;
use tessera_base::say::{say, tell};
use tessera_site::message;

use super::{bar, call, json, own_name, socket};
use crate::cli::{self, Ae, AeNamed};

pub async fn ae(command: Ae) -> anyhow::Result<()> {
    match command {
        Ae::Add(options) => add(*options).await?,
        Ae::List { dir, json: as_json } => {
            let devices: Vec<DeviceShown> = call(&dir, api::devices::list_devices()).await?;
            if as_json {
                return json(&devices);
            }
            devices.iter().for_each(show);
            if devices.is_empty() {
                tell!("no devices; register one with `tessera ae add`");
            }
        }
        Ae::Remove(AeNamed { dir, title }) => {
            call(&dir, api::devices::remove_device(title.clone())).await?;
            tell!("removed {title}");
            // A node that still runs an earlier release cannot answer.
            if call(&dir, api::harvest::needed_pacs()).await.is_ok_and(|all| all.iter().any(|it| it == title.trim())) {
                say::error(&say::localised(&message!(
                    "some studies cannot be opened, because their images are in the removed PACS {title}; add it \
                     again, and follow `tessera guide replace-pacs`"
                )));
            }
        }
        Ae::Echo(AeNamed { dir, title }) => {
            let done: EchoDone = call(&dir, api::devices::echo_device(title.clone())).await?;
            tell!("{title} answered in {} ms", done.elapsed_ms);
        }
    }
    Ok(())
}

async fn add(options: cli::AeAdd) -> anyhow::Result<()> {
    let cli::AeAdd { device: AeNamed { dir, title }, address, allow, site, character_set, replace, .. } = options;
    // A file in the node's directory moves with it.
    let home = std::path::absolute(&dir.dir)?;
    let for_node = |path: PathBuf| std::path::absolute(path).map(|it| it.strip_prefix(&home).unwrap_or(&it).to_owned());
    let [ca, certificate, key] =
        [options.tls_ca, options.tls_certificate, options.tls_key].map(|path| path.map(for_node).transpose());
    let files = TlsFiles { ca: ca?, certificate: certificate?, key: key? };
    let tls = Some(files).filter(|files| options.tls || files.ca.is_some() || files.key.is_some());
    let new = NewDevice { title, address, allow, site, character_set, tls, replace };
    show(&call(&dir, api::devices::add_device(new)).await?);
    Ok(())
}

fn show(device: &DeviceShown) {
    let allow: Vec<_> = device.allow.iter().map(|service| service.name()).collect();
    let allow = if allow.is_empty() { "-".to_owned() } else { allow.join(",") };
    let flags = [device.tls.as_ref().map(|_| "TLS"), device.configured.then_some("in tessera.toml")];
    let notes: Vec<_> =
        [device.site.as_deref(), device.character_set.as_deref()].into_iter().chain(flags).flatten().collect();
    say!("{:<16} {:<28} {allow:<20} {}", device.title, device.address, notes.join(", "));
}

pub async fn send(options: cli::SendStudy) -> anyhow::Result<()> {
    let cli::SendStudy { dir, study, to: device, id, purpose, user, from: holder, json: as_json } = options;
    let request = SendCall { study, device, patient: id.unwrap_or_default(), purpose, holder };
    let done: SendDone =
        client::call(&socket(&dir), api::devices::send(request).by(&user.map_or_else(own_name, Ok)?), bar()).await?;
    if as_json {
        json(&done)?;
    } else {
        tell!("{} of {} objects sent to {}, {} with a warning", done.sent, done.objects, done.device, done.warnings);
        if let (Some(id), Some(issuer), Some(sharing_id)) = (&done.patient_id, &done.issuer, &done.sharing_id) {
            tell!("under patient ID {id} of {issuer}, marked GX with disclosure {sharing_id}");
        }
    }
    if done.failures.iter().any(|failure| failure.status == WITHHELD_STATUS) {
        say::error(&say::localised(&message!(
            "the report was not sent, because a critical finding was withdrawn; send the study again once its signer \
             has corrected it"
        )));
    }
    for failure in done.failures.iter().filter(|failure| failure.status != WITHHELD_STATUS) {
        say::error(&format!("not stored: {}: status {} {}", failure.sop_instance, failure.status, failure.comment));
    }
    anyhow::ensure!(
        done.failed == 0,
        message!("{} objects were not stored; see the reasons above and the device's log", done.failed)
    );
    Ok(())
}
