//! Shows and exports the signatures of reports.

use std::io::{Cursor, Write};

use tessera_api::signatures::{ReportSignature, SigningCertificate};
use tessera_api::{Error, Result};
use tessera_base::time::rfc3339;
use tessera_site::features::consultation::signatures::SignatureKind;
use tessera_site::features::consultation::{Case, IssuedReport};
use tessera_site::text::Message;
use tessera_site::{Caller, message};
use zip::ZipWriter;
use zip::write::SimpleFileOptions;

use crate::operations::Operations;

fn zipped(files: Vec<(String, Vec<u8>)>) -> anyhow::Result<Vec<u8>> {
    let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
    for (name, bytes) in files {
        zip.start_file(name, SimpleFileOptions::default())?;
        zip.write_all(&bytes)?;
    }
    Ok(zip.finish()?.into_inner())
}

impl Operations {
    pub(super) fn signature_shown(&self, case: &Case, report: &IssuedReport) -> Result<Option<ReportSignature>> {
        let service = self.consultations();
        Ok(self.answer(service.signature(case, report))?.map(|it| ReportSignature {
            may_sign: service.may_sign(&self.caller(), case, report, &it),
            kind: it.kind.into(),
            fault: it.fault,
            patient_changed: it.is_patient_changed,
            certificate: it.verified.map(|it| SigningCertificate {
                algorithm: it.algorithm.name().into(),
                timestamp: it.signature.timestamp.is_some().then(|| rfc3339(it.valid_at.max(0) as u64 * 1000)),
                revocation_checked: it.is_revocation_checked,
                subject: it.subject,
                issuer: it.issuer,
                sha256: it.fingerprint,
            }),
        }))
    }

    /// The kind of a report's signature, for print. It is empty without a signer.
    pub(super) fn signature_line(&self, case: &Case, report: &IssuedReport) -> Result<String> {
        let Some(it) = self.answer(self.consultations().signature(case, report))? else { return Ok(String::new()) };
        let kind = match it.kind {
            SignatureKind::Account => "账号签名",
            SignatureKind::Pending => "账号签名（本文件生成时证书签名待补）",
            SignatureKind::Refused if it.fault.as_deref() == Some("revoked") => {
                "账号签名（证书已被吊销，证书签名无效）"
            }
            SignatureKind::Refused => "账号签名（证书签名未通过验证）",
            SignatureKind::Certificate => "证书签名",
            SignatureKind::Timestamped => "证书签名，含时间戳",
        };
        let details = it.verified.map(|it| format!("（{}，{}）", it.algorithm.name(), it.issuer)).unwrap_or_default();
        Ok(format!("{kind}{details}{}", if it.is_patient_changed { "；患者信息在签名后有更正" } else { "" }))
    }

    /// There are none unless the version has a valid certificate signature.
    pub(super) fn signature_files(&self, case: &Case, version: u32) -> Result<Vec<(String, Vec<u8>)>> {
        let Some(report) = case.state.version(version) else { return Ok(Vec::new()) };
        let verified = self.answer(self.consultations().signature(case, report))?.and_then(|it| it.verified);
        Ok(verified.map(|it| it.files()).unwrap_or_default())
    }

    /// A name, and the ZIP archive with all that verifies one version; by default the newest signed one.
    pub async fn signature_archive(&self, id: &str, version: Option<u32>) -> Result<(String, Vec<u8>)> {
        let caller = self.caller();
        let case = self.answer(self.consultations().read(&caller, id).await)?;
        let version = version.or_else(|| case.state.signed()?.version).unwrap_or(0);
        let files = self.signature_files(&case, version)?;
        if files.is_empty() {
            return Err(Error::refused("this version of the report has no valid certificate signature"));
        }
        Ok((format!("{}-{version}-signature.zip", case.number()), zipped(files)?))
    }

    pub(super) fn signature_warning(&self, caller: &Caller) -> Option<Message> {
        if self.consultations().signing_awaits_protocol() {
            return Some(
                "certificate signatures need protocol 3; until it is activated, reports have account signatures only"
                    .into(),
            );
        }
        let count = self.consultations().overdue_signatures(caller).ok().filter(|it| *it > 0)?;
        Some(message!("{count} reports lack their certificate signature or time stamp; see the log for the cause"))
    }
}
