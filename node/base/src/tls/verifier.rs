//! Trusts a peer whose certificate is in a file, byte for byte, or was issued by an authority in that file.
//!
//! A pinned certificate's names, version and extensions do not matter. Its dates do, and the peer must hold its key.

use std::sync::Arc;

use tessera_site::features::consultation::signatures::{Summary, summarise};
use tokio_rustls::rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use tokio_rustls::rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use tokio_rustls::rustls::crypto::{self, WebPkiSupportedAlgorithms};
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use tokio_rustls::rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use tokio_rustls::rustls::sign::public_key_to_spki;
use tokio_rustls::rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};

use super::watched::{Loaded, Watched};

type Proof = Result<HandshakeSignatureValid, Error>;

#[derive(Debug)]
pub struct Verifier {
    trusted: Arc<Watched>,
    /// The file's first content, and its subjects.
    hints: (Arc<Loaded>, Vec<DistinguishedName>),
    algorithms: WebPkiSupportedAlgorithms,
}

fn summary(certificate: &[u8]) -> Result<Summary, CertificateError> {
    summarise(certificate).map_err(|_| CertificateError::BadEncoding)
}

impl Verifier {
    pub fn new(trusted: Arc<Watched>) -> Arc<Self> {
        let first = trusted.current();
        let algorithms = super::provider().signature_verification_algorithms;
        Arc::new(Self { trusted, hints: (first.clone(), first.roots.subjects()), algorithms })
    }

    fn is_pinned(&self, certificate: &[u8], now: UnixTime) -> Result<bool, CertificateError> {
        if self.trusted.current().certificates.iter().all(|it| it[..] != *certificate) {
            return Ok(false);
        }
        let validity = summary(certificate)?.validity;
        match now.as_secs() as i64 {
            now if now < *validity.start() => Err(CertificateError::NotValidYet),
            now if now > *validity.end() => Err(CertificateError::Expired),
            _ => Ok(true),
        }
    }

    /// rustls cannot take the key from a version 1 certificate.
    fn verify_tls12(&self, message: &[u8], certificate: &CertificateDer<'_>, signed: &DigitallySignedStruct) -> Proof {
        if ParsedCertificate::try_from(certificate).is_ok() {
            return crypto::verify_tls12_signature(message, certificate, signed, &self.algorithms);
        }
        let Summary { key, key_info, .. } = summary(certificate)?;
        let of_scheme = self.algorithms.mapping.iter().filter(|it| it.0 == signed.scheme).flat_map(|it| it.1);
        let mut of_key = of_scheme.filter(|it| public_key_to_spki(&it.public_key_alg_id(), &key)[..] == key_info[..]);
        match of_key.any(|it| it.verify_signature(&key, message, signed.signature()).is_ok()) {
            true => Ok(HandshakeSignatureValid::assertion()),
            false => Err(CertificateError::BadSignature.into()),
        }
    }

    fn verify_tls13(&self, message: &[u8], certificate: &CertificateDer<'_>, signed: &DigitallySignedStruct) -> Proof {
        let key = match ParsedCertificate::try_from(certificate) {
            Ok(parsed) => parsed.subject_public_key_info(),
            Err(_) => summary(certificate)?.key_info.into(),
        };
        crypto::verify_tls13_signature_with_raw_key(message, &key, signed, &self.algorithms)
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if !self.is_pinned(certificate, now)? {
            let (parsed, trusted) = (ParsedCertificate::try_from(certificate)?, self.trusted.current());
            verify_server_cert_signed_by_trust_anchor(&parsed, &trusted.roots, others, now, self.algorithms.all)?;
            verify_server_name(&parsed, name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Proof {
        self.verify_tls12(message, certificate, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Proof {
        self.verify_tls13(message, certificate, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

impl ClientCertVerifier for Verifier {
    /// None after a reload, which lets a client offer any certificate.
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        if Arc::ptr_eq(&self.hints.0, &self.trusted.current()) { &self.hints.1 } else { &[] }
    }

    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        if self.is_pinned(certificate, now)? {
            return Ok(ClientCertVerified::assertion());
        }
        let roots = self.trusted.current().roots.clone();
        let provider = super::provider();
        let verifier = WebPkiClientVerifier::builder_with_provider(roots, provider).build();
        verifier.map_err(|_| CertificateError::UnknownIssuer)?.verify_client_cert(certificate, others, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Proof {
        self.verify_tls12(message, certificate, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Proof {
        self.verify_tls13(message, certificate, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
