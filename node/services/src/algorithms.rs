//! Sends studies to algorithms by C-STORE or STOW-RS, and reads their results.

use std::collections::VecDeque;
use std::io::{Read, Write};
use std::sync::Arc;

use anyhow::{Context, ensure};
use futures::FutureExt;
use futures::future::BoxFuture;
use hyper::{Request, header};
use tessera_archive::access::{Access, RequestContext};
use tessera_archive::charsets::charset_policy;
use tessera_archive::devices::Device;
use tessera_base::http_client::HttpClient;
use tessera_base::internal::spawn_blocking;
use tessera_dicom::identifiers::Uid;
use tessera_dicom::part10::file_head;
use tessera_dicom::report;
use tessera_dicom::syntax::TransferSyntax;
use tessera_site::catalogue::ObjectRecord;
use tessera_site::catalogue::algorithms::{Algorithm, Content};
use tessera_site::features::algorithms::{DeliveryError, Port};
use tessera_site::ports::ImageError;
use tessera_site::{Caller, Site};
use tessera_storage::pixels::ObjectHash;

use crate::devices::{outgoing, peer};
use crate::dimse::scu::{Outgoing, RESPONSE_TIMEOUT, Storer};

/// A STOW-RS request ends with the file that takes it beyond this size.
const REQUEST_BYTES: usize = 64 << 20;
/// A request is held in memory, so a larger object can be sent only by C-STORE.
const STOW_OBJECT_BYTES_MAX: u64 = 512 << 20;
const REPORT_BYTES_MAX: u64 = 32 << 20;
const STRUCTURED_REPORTS: &str = "1.2.840.10008.5.1.4.1.1.88.";
/// The high byte of the C-STORE statuses for "out of resources".
const BUSY: u16 = 0xA7;

type Objects = VecDeque<Arc<dyn Outgoing>>;

/// Another attempt would end the same way.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Refusal(String);

struct Link {
    site: Arc<Site>,
    access: Arc<Access>,
}

pub fn start(site: &Arc<Site>, access: &Arc<Access>) {
    let port: Arc<dyn Port> = Arc::new(Link { site: site.clone(), access: access.clone() });
    site.supervisor.spawn("algorithms", &site.algorithms(), move |it| it.run(port.clone()));
}

impl Port for Link {
    fn deliver<'a>(
        &'a self,
        algorithm: &'a Algorithm,
        device: &'a Caller,
        study: &'a str,
        images: Vec<ObjectRecord>,
    ) -> BoxFuture<'a, Result<(), DeliveryError>> {
        let classify = |error: anyhow::Error| match error.downcast::<Refusal>() {
            Ok(Refusal(cause)) => DeliveryError::Refused(cause),
            Err(error) => DeliveryError::Interrupted(format!("{error:#}")),
        };
        async move { self.send(algorithm, device, study, images).await.map_err(classify) }.boxed()
    }

    fn read(&self, result: &ObjectRecord) -> Result<(Content, Vec<String>), ImageError> {
        self.read_affirmed(result, &[]).map(|(content, codes)| (content, codes.unwrap_or_default()))
    }

    fn read_affirmed(
        &self,
        result: &ObjectRecord,
        negations: &[String],
    ) -> Result<(Content, Option<Vec<String>>), ImageError> {
        self.content(result, negations).map_err(|error| ImageError(format!("{error:#}")))
    }
}

impl Link {
    async fn send(
        &self,
        to: &Algorithm,
        caller: &Caller,
        study: &str,
        images: Vec<ObjectRecord>,
    ) -> anyhow::Result<()> {
        let (access, devices) = (self.access.for_device(caller), self.access.archive().devices());
        let device = devices.named(&to.device).filter(|it| it.site.as_ref() == Some(&to.site));
        let device = device.context("the algorithm's device is no longer registered")?;
        let fits_memory = images.iter().all(|it| it.size <= STOW_OBJECT_BYTES_MAX);
        let proof = access.open(study, &RequestContext::default()).await?;
        let objects = outgoing::prepare(&self.site, &access, &proof, &to.site, images).await?;
        if to.stow_path.is_empty() {
            let storer = Storer::new(peer(devices, &to.device)?, objects, None);
            return store(storer).await;
        }
        ensure!(fits_memory, Refusal("an object is too large for STOW-RS; use C-STORE".into()));
        self.stow(&device, &to.stow_path, objects.into()).await
    }

    async fn stow(&self, device: &Device, path: &str, mut objects: Objects) -> anyhow::Result<()> {
        let home = self.access.archive().devices().home();
        let (scheme, client) = match &device.tls {
            Some(files) => ("https", HttpClient::new(home, files.ca.as_deref(), "--tls-ca")?),
            None => ("http", HttpClient::plain()?),
        };
        while !objects.is_empty() {
            let boundary = hex::encode(rand::random::<[u8; 16]>());
            let media_type = format!("multipart/related; type=\"application/dicom\"; boundary={boundary}");
            let (body, rest) = spawn_blocking(move || multipart(objects, &boundary)).await??;
            objects = rest;
            let request = Request::post(format!("{scheme}://{}{path}", device.address()))
                .header(header::CONTENT_TYPE, media_type)
                .header(header::ACCEPT, "application/dicom+json")
                .header("tessera-remaining", objects.len())
                .body(body)?;
            let status = tokio::time::timeout(RESPONSE_TIMEOUT * 2, client.send(request)).await??.status().as_u16();
            ensure!(!matches!(status, 408 | 429 | 500..), "HTTP {status}");
            ensure!((200..300).contains(&status), Refusal(format!("HTTP {status}")));
        }
        Ok(())
    }

    /// A document that cannot be read has no text, and counts as resembling a report.
    fn content(&self, result: &ObjectRecord, negations: &[String]) -> anyhow::Result<(Content, Option<Vec<String>>)> {
        let is_document = tessera_site::catalogue::moves::is_document(result);
        let mut content = Content { text: String::new(), resembles_report: is_document };
        let is_structured = result.description.sop_class.starts_with(STRUCTURED_REPORTS);
        let (is_readable, unread) = (is_document || is_structured, (!is_structured).then(Vec::new));
        if !is_readable || result.size > REPORT_BYTES_MAX {
            return Ok((content, unread));
        }
        let (pixels, hash) = (self.access.archive().pixels(), ObjectHash::blake3(result.hash));
        let (syntax, mut bytes) = (TransferSyntax::of(&Uid::parse(&result.receipt.transfer_syntax)?), Vec::new());
        pixels.reader(&hash)?.read_to_end(&mut bytes)?;
        // Another node knows only the bytes, and not who has sent them.
        let source = tessera_dicom::source::in_file(pixels.reader(&hash)?, result.size, &syntax);
        content.resembles_report &= report::appraise(source, &syntax).ok().is_none_or(|it| it.is_doctors);
        let document = report::read_findings(&bytes, &syntax, &charset_policy(result.receipt.character_set.as_deref()));
        if let Ok(report::Content::Text(text)) = document.map(|it| it.content) {
            content.text = text;
        }
        Ok((content, report::affirmed_values(&bytes, &syntax, negations).ok().or(unread)))
    }
}

/// Releases the association only if all objects were stored, which tells the algorithm that it has the whole study.
async fn store(mut storer: Storer) -> anyhow::Result<()> {
    while let Some((_, status)) = storer.next().await.transpose()? {
        let cause = format!("C-STORE 0x{:04X}", status.code);
        ensure!((status.code >> 8) != BUSY, "{cause}");
        ensure!(status.is_success() || status.is_warning(), Refusal(cause));
    }
    storer.release().await;
    Ok(())
}

/// The body of the next request, and the objects that remain. Blocks for the disk.
fn multipart(mut objects: Objects, boundary: &str) -> anyhow::Result<(Vec<u8>, Objects)> {
    let mut body = Vec::<u8>::new();
    while body.len() < REQUEST_BYTES
        && let Some(object) = objects.pop_front()
    {
        object.check()?;
        let syntax = Uid::parse(object.syntaxes().first().copied().unwrap_or_default())?;
        write!(body, "--{boundary}\r\nContent-Type: application/dicom\r\n\r\n")?;
        body.extend(file_head(&object.sop_class(), &object.sop_instance(), &syntax, None));
        object.write(syntax.as_str(), &mut body)?;
        body.extend_from_slice(b"\r\n");
    }
    write!(body, "--{boundary}--")?;
    Ok((body, objects))
}
