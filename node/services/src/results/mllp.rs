//! Sends a result over MLLP. Each has its own connection, so a late acknowledgement cannot pass for the next one's.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use futures::future::BoxFuture;
use tessera_api::devices::TlsFiles;
use tessera_base::config::ResultsConfig;
use tessera_base::say;
use tessera_base::time::rfc3339;
use tessera_clinical::layout::with_bars;
use tessera_hl7::mllp::{Frame, Framer, frame};
use tessera_hl7::{Oru, OruStatus, read_acknowledgement};
use tessera_site::features::results::{Cause, Failure, Outgoing, ResultKind, Transport};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::pki_types::ServerName;
use tokio_util::either::Either;

use crate::devices::tls;

pub const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
pub const REPLY_TIMEOUT: Duration = Duration::from_secs(30);
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
const REPLY_BYTES_MAX: usize = 64 << 10;

type Stream = Either<TcpStream, TlsStream<TcpStream>>;

pub struct Client {
    config: ResultsConfig,
    host: ServerName<'static>,
    port: u16,
    tls: Option<TlsConnector>,
}

/// In local time, because many receivers ignore the offset.
fn timestamp(ms: u64, offset_hours: i8) -> String {
    let local = rfc3339(ms.saturating_add_signed(i64::from(offset_hours) * 3_600_000));
    format!("{}{offset_hours:+03}00", local.replace(|it: char| !it.is_ascii_digit(), ""))
}

/// Hands `write` a result in the terms of HL7.
pub fn with_oru<T>(it: &Outgoing, receiver: [&str; 2], write: impl FnOnce(&Oru<'_>) -> T) -> T {
    let (result, to) = (&it.result, &it.to);
    let ordered = [to.procedure_code.as_str(), to.procedure_text.as_str()];
    let (status, procedure) = match result.kind {
        ResultKind::Report => (OruStatus::Final, ordered),
        ResultKind::Correction => (OruStatus::Corrected, ordered),
        ResultKind::Withdrawal => (OruStatus::Withdrawn, ordered),
        ResultKind::CriticalFinding => (OruStatus::Critical, ["CRITICAL", "危急值"]),
        ResultKind::Recognition => (OruStatus::Final, ["RECOGNITION", "检查结果互认"]),
        ResultKind::RecognitionWithdrawal => (OruStatus::Withdrawn, ["RECOGNITION", "检查结果互认"]),
    };
    let (time, about) = (timestamp(result.at.0, it.utc_offset_hours), result.about());
    let version = it.version.map(|it| it.to_string()).unwrap_or_default();
    let texts = Vec::from_iter(it.sections.iter().map(|it| with_bars(&it.text)));
    let oru = Oru {
        control_id: &result.id,
        time: &time,
        facility: result.site.as_str(),
        receiver,
        patient_id: &to.patient.patient_id,
        issuer: &to.patient.issuer,
        name: &to.patient.name,
        birth_date: &to.patient.birth_date,
        sex: &to.patient.sex,
        visit: &to.visit,
        placer_number: &to.placer_number,
        filler_number: &to.filler_number,
        accession: &to.accession,
        procedure,
        study_uid: &result.study,
        study_date: &it.study_date,
        document: [about.as_str(), version.as_str()],
        status,
        by: &it.by,
        sections: it.sections.iter().zip(&texts).map(|(it, text)| [it.code, it.title, text.as_str()]).collect(),
    };
    write(&oru)
}

impl Client {
    pub fn new(config: &ResultsConfig, directory: &Path) -> anyhow::Result<Self> {
        let (host, port) = config.server().context("mllp must be host:port")?;
        let (ca, certificate, key) = (config.ca_file.clone(), config.tls_certificate.clone(), config.tls_key.clone());
        let tls = config.tls.then(|| tls::connector(&TlsFiles { ca, certificate, key }, directory)).transpose()?;
        Ok(Self { config: config.clone(), host, port, tls })
    }

    fn message(&self, it: &Outgoing) -> Vec<u8> {
        let config = &self.config;
        let application = config.application.as_deref().unwrap_or(&config.name);
        let receiver = [application, config.facility.as_deref().unwrap_or_default()];
        with_oru(it, receiver, |oru| frame(&oru.write(config.charset().unwrap_or_default())))
    }

    async fn connect(&self) -> anyhow::Result<Stream> {
        let host = self.host.to_str().into_owned();
        let tcp = TcpStream::connect((host, self.port)).await.context("cannot connect")?;
        tcp.set_nodelay(true)?;
        let Some(tls) = &self.tls else { return Ok(Either::Left(tcp)) };
        let secured = tls.connect(self.host.clone(), tcp).await;
        Ok(Either::Right(secured.map_err(|it| anyhow::Error::msg(tessera_base::tls::failure(&it, "ca_file")))?))
    }
}

async fn exchange(stream: &mut Stream, message: &[u8], id: &str) -> anyhow::Result<()> {
    stream.write_all(message).await?;
    stream.flush().await?;
    let (mut framer, mut buffer) = (Framer::new(REPLY_BYTES_MAX), vec![0; REPLY_BYTES_MAX]);
    loop {
        let count = stream.read(&mut buffer).await?;
        ensure!(count > 0, "the connection was closed without an acknowledgement in an MLLP frame");
        let mut input = &buffer[..count];
        while let Some(Frame::Whole(reply) | Frame::Oversized(reply)) = framer.next_frame(&mut input) {
            // Neither a keepalive nor the commit byte of MLLP release 2 is the answer.
            if reply.trim_ascii().len() > 1 {
                return read_acknowledgement(&reply, id).map_err(anyhow::Error::msg);
            }
        }
    }
}

pub async fn within<T>(
    limit: Duration,
    cause: Cause,
    work: impl Future<Output = anyhow::Result<T>>,
) -> Result<T, Failure> {
    match timeout(limit, work).await {
        Ok(outcome) => outcome.map_err(|error| Failure { cause, detail: say::whole(&error) }),
        Err(_) => Err(Failure { cause, detail: format!("no answer within {limit:?}") }),
    }
}

impl Transport for Client {
    fn send<'a>(&'a self, it: &'a Outgoing) -> BoxFuture<'a, Result<(), Failure>> {
        Box::pin(async move {
            let message = self.message(it);
            let mut stream = within(CONNECT_TIMEOUT, Cause::Unreachable, self.connect()).await?;
            let outcome =
                within(REPLY_TIMEOUT, Cause::Unacknowledged, exchange(&mut stream, &message, &it.result.id)).await;
            _ = timeout(CLOSE_TIMEOUT, stream.shutdown()).await;
            outcome
        })
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_time_is_local_and_names_its_offset() {
        assert_eq!([8, -5].map(|it| super::timestamp(86_400_000, it)), ["19700102080000+0800", "19700101190000-0500"]);
    }
}
