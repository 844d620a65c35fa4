//! The demo's step on algorithms. The demo itself is one: it gets a CT by STOW-RS, measures how far the patient lies
//! from the centre, and returns a structured report by C-STORE.

use std::io::{self, Write};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, ensure};
use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::http::{HeaderMap, header};
use axum::routing::post;
use bytes::Bytes;
use dicom_dictionary_std::tags;
use dicom_object::DefaultDicomObject;
use serde_json::{from_value, json};
use tessera_api as api;
use tessera_api::algorithms::{AlgorithmMode, AlgorithmSettings};
use tessera_base::time::{beijing, now_ms};
use tessera_dicom::identifiers::AeTitle;
use tessera_dicom::multipart::{self, Event, Parser};
use tessera_dicom::report::{self, BASIC_TEXT_SR, Content, Document, Subject};
use tessera_dicom::syntax::EXPLICIT_LITTLE;
use tessera_services::dimse::scu::{Outgoing, Peer, RESPONSE_TIMEOUT, Storer};

use super::federation::{Federation, until};
use super::scans::{Patient, Scan};
use super::story::{self, A, Steps, say};

const TITLE: &str = "CENTRING";
const SEED: u64 = 65;
const SCAN: Scan = Scan { number: 1, days_ago: 400, thickness_mm: 5, slices: 6 };
const REPORT_SERIES: &str = "2.25.650001.9";
const REPORT: &str = "2.25.650001.9.1";
const REQUEST_BYTES_MAX: usize = 16 << 20;
const PREAMBLE_BYTES: usize = 128;
const TISSUE_HU_MIN: f64 = -300.0;

pub async fn tell(federation: &mut Federation, root: &Path, steps: &mut Steps) -> anyhow::Result<()> {
    steps.title("A quality algorithm checks a new CT at Hospital A; its finding stays outside the study");
    let listener = tokio::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
    let device = json!({"title": TITLE, "address": listener.local_addr()?.to_string(), "allow": ["store"]});
    let (sender, mut requests) = tokio::sync::mpsc::channel::<(HeaderMap, Bytes)>(1);
    let receive = move |headers: HeaderMap, body: Bytes| async move { drop(sender.send((headers, body)).await) };
    let routes: Router = Router::new().route("/studies", post(receive)).layer(DefaultBodyLimit::max(REQUEST_BYTES_MAX));
    tokio::spawn(async move { axum::serve(listener, routes).await });
    federation.call(A, api::devices::add_device(from_value(device)?).by("demo")).await?;
    let settings: AlgorithmSettings = from_value(json!({
        "name": "摆位质控", "version": "1.0", "task": "quality", "mode": "visible", "device": TITLE,
        "stow_path": "/studies", "modality": "CT", "sends_to_pacs": false,
    }))?;
    federation.call(A, api::algorithms::save_algorithm(settings.clone()).by("demo")).await?;

    let (patient, directory) = (Patient::at(SEED, &federation.members[A]), root.join("scans-algorithm"));
    patient.write(SCAN, &directory)?;
    story::send(federation, A, &directory).await?;
    let objects = federation.status(A).await?.objects;
    let request = tokio::time::timeout(RESPONSE_TIMEOUT, requests.recv()).await.ok().flatten();
    let (headers, body) = request.context("the algorithm did not get the study")?;
    let finding = finding(&first_image(&headers, body)?)?;
    send(finding, federation.members[A].dicom).await?;

    let result = until("the finding reaches the technologist", async || {
        let jobs = federation.call(A, api::algorithms::algorithm_findings(None).by("demo-technologist")).await?;
        Ok(jobs.into_iter().flat_map(|it| it.results).next())
    })
    .await?;
    ensure!(federation.status(A).await?.objects == objects, "the algorithm's result has joined the study");
    say(format!("the technologist's page shows: {}", result.text.replace('\n', " ")));
    let versions = federation.call(A, api::algorithms::list_algorithms().by("demo")).await?;
    let delay_ms = versions.first().and_then(|it| it.delay_ms).context("the algorithm's figures lack its answer")?;
    say(format!("the algorithm answered {delay_ms} ms after the study was complete"));
    let stopped = AlgorithmSettings { mode: AlgorithmMode::Stopped, ..settings };
    federation.call(A, api::algorithms::save_algorithm(stopped).by("demo")).await?;
    story::settle(federation).await
}

fn first_image(headers: &HeaderMap, body: Bytes) -> anyhow::Result<DefaultDicomObject> {
    let media_type = headers.get(header::CONTENT_TYPE).context("the request has no media type")?.to_str()?;
    let (mut parser, mut file) = (Parser::new(&multipart::boundary(media_type)?), Vec::<u8>::new());
    parser.push(body);
    while let Some(event) = parser.next_event()? {
        match event {
            Event::PartStart { .. } => {}
            Event::Data(bytes) => file.extend_from_slice(&bytes),
            Event::PartEnd => break,
        }
    }
    Ok(dicom_object::from_reader(file.get(PREAMBLE_BYTES..).context("the request has no image")?)?)
}

/// How far the body's centroid lies below the image's centre.
fn offset_mm(image: &DefaultDicomObject) -> anyhow::Result<f64> {
    let number = |tag| anyhow::Ok(image.element(tag)?.to_float64()?);
    let (columns, least) = (number(tags::COLUMNS)? as usize, TISSUE_HU_MIN - number(tags::RESCALE_INTERCEPT)?);
    let (pixels, mut rows, mut count) = (image.element(tags::PIXEL_DATA)?.to_bytes()?, 0.0_f64, 0.0_f64);
    for (index, pixel) in pixels.chunks(2).enumerate() {
        if f64::from(i16::from_le_bytes(pixel.try_into()?)) > least {
            rows += (index / columns) as f64;
            count += 1.0;
        }
    }
    Ok((rows / count - number(tags::ROWS)? / 2.0) * number(tags::PIXEL_SPACING)?)
}

fn finding(image: &DefaultDicomObject) -> anyhow::Result<Finding> {
    let text = |tag| anyhow::Ok(image.element(tag)?.to_str()?.trim_end_matches(['\0', ' ']).to_owned());
    let (study_uid, patient_id) = (text(tags::STUDY_INSTANCE_UID)?, text(tags::PATIENT_ID)?);
    let content = Content::Text(format!("体部中心在前后方向偏离图像中心 {:.1} mm", offset_mm(image)?.abs()));
    let time = beijing(now_ms())[..16].to_owned();
    let document = Document { title: "摆位质控".into(), author: String::new(), time, content };
    let subject = Subject { study_uid, patient_id, ..Subject::default() };
    Ok(Finding(report::write(&subject, REPORT_SERIES, REPORT, &document)?))
}

struct Finding(Vec<u8>);

impl Outgoing for Finding {
    fn sop_class(&self) -> &str {
        BASIC_TEXT_SR
    }

    fn sop_instance(&self) -> &str {
        REPORT
    }

    fn syntaxes(&self) -> Vec<&str> {
        vec![EXPLICIT_LITTLE]
    }

    fn write(&self, _: &str, out: &mut dyn Write) -> io::Result<()> {
        out.write_all(&self.0)
    }

    fn check(&self) -> io::Result<()> {
        Ok(())
    }
}

async fn send(finding: Finding, node: SocketAddr) -> anyhow::Result<()> {
    let (calling, called, host) = (AeTitle::parse(TITLE)?, AeTitle::parse("TESSERA")?, node.ip().to_string());
    let peer = Peer { calling, called, host, port: node.port(), tls: None, response_timeout: RESPONSE_TIMEOUT };
    let mut storer = Storer::new(peer, vec![Arc::new(finding) as Arc<dyn Outgoing>], None);
    let (_, status) = storer.next().await.context("the finding was not sent")??;
    storer.release().await;
    ensure!(status.is_success(), "Hospital A refused the finding: {}", status.comment);
    Ok(())
}
