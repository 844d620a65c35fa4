//! A link and its secrets. Links are stored as postcard, so the order of fields and variants is frozen.

use data_encoding::BASE64URL_NOPAD;
use openidconnect::url::Url;
use qrcode::QrCode;
use qrcode::render::svg;
use serde::{Deserialize, Serialize};
use tessera_consensus::SiteId;
use tessera_policy::Identifier;
use tessera_site::catalogue::LocalPatient;
use tessera_site::features::audit::Concerning;
use tessera_site::features::sensitivity::Class;

use super::{PortalError, Result};
use crate::control::film::LinkKind;

/// Consecutive wrong codes that lock a link.
pub const WRONG_CODES_MAX: u8 = 5;

#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct Digest([u8; 32]);

/// A film or a consent credential.
#[derive(Clone, Serialize, Deserialize)]
pub struct Link {
    /// Not secret: it names the link at the desk, in the audit trail and in the sharing mark.
    pub id: String,
    pub site: SiteId,
    pub subject: Subject,
    pub token: Digest,
    pub code: Digest,
    pub issued_ms: u64,
    pub issued_by: String,
    pub expires_ms: u64,
    /// The reason for a sensitive study's film, or a credential's identity check.
    pub note: Option<String>,
    pub wrong_codes: u8,
    pub is_revoked: bool,
    /// Oldest first.
    pub experts: Vec<Expert>,
}

#[derive(Clone, Serialize, Deserialize)]
pub enum Subject {
    /// With the study's patient and class when the film was issued.
    Film {
        study: String,
        patient: LocalPatient,
        accepted: Class,
    },
    Consent(Identifier),
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Expert {
    /// The film's ID, a dash and a suffix.
    pub id: String,
    pub token: Digest,
    pub created_ms: u64,
    /// Until it is opened, the time to open it by; then the end of its session.
    pub expires_ms: u64,
    pub is_opened: bool,
    pub is_revoked: bool,
}

/// What a link's URL carries: the link's ID, a dot, and 128 random bits.
#[derive(Deserialize)]
pub struct Token(String);

impl Digest {
    pub fn of(parts: &[&str]) -> Self {
        let mut hasher = blake3::Hasher::new_derive_key("tessera 2026-12 portal secret");
        parts.iter().for_each(|part| _ = hasher.update(&(part.len() as u64).to_be_bytes()).update(part.as_bytes()));
        Self(hasher.finalize().into())
    }

    /// Compares in constant time.
    pub fn is(&self, other: &Self) -> bool {
        blake3::Hash::from(self.0) == blake3::Hash::from(other.0)
    }
}

impl Token {
    pub fn new(link: &str) -> Self {
        Self(format!("{link}.{}", BASE64URL_NOPAD.encode(&rand::random::<[u8; 16]>())))
    }

    pub fn link(&self) -> &str {
        self.0.split('.').next().unwrap_or_default()
    }

    pub fn digest(&self) -> Digest {
        Digest::of(&[&self.0])
    }

    /// The token is part of it, so that the stored digest of a short code cannot be searched.
    pub fn code_digest(&self, typed: &str) -> Digest {
        // Chinese keyboards may type full-width digits.
        let digit = |it: char| ('０'..='９').zip('0'..='9').find(|(wide, _)| *wide == it).map_or(it, |pair| pair.1);
        Digest::of(&[&self.0, &typed.chars().map(digit).filter(char::is_ascii_digit).collect::<String>()])
    }

    /// The URL and its QR code as SVG. Browsers send a fragment neither to proxies nor as a referrer.
    pub fn publish(&self, portal: &Url, kind: char) -> Result<(String, String)> {
        let url = format!("{portal}#{kind}={}", self.0);
        let picture = QrCode::new(&url).map_err(PortalError::internal)?.render::<svg::Color<'_>>().build();
        Ok((url, picture))
    }
}

pub fn new_code() -> String {
    format!("{:04} {:04}", rand::random_range(0..10_000), rand::random_range(0..10_000))
}

impl Subject {
    pub fn study(&self) -> Option<&str> {
        match self {
            Self::Film { study, .. } => Some(study),
            Self::Consent(_) => None,
        }
    }

    pub fn concerning(&self) -> Concerning {
        match self {
            Self::Film { study, .. } => Concerning::Study(study.clone()),
            Self::Consent(patient) => Concerning::Patient(patient.reveal_command_form()),
        }
    }

    /// The name under which the subject's links are listed. An identifier's bytes never begin with a digit.
    pub fn name(&self) -> Vec<u8> {
        match self {
            Self::Film { study, .. } => study.as_bytes().to_vec(),
            Self::Consent(patient) => patient.canonical_bytes(),
        }
    }
}

impl Link {
    pub fn kind(&self) -> LinkKind {
        if self.subject.study().is_some() { LinkKind::Film } else { LinkKind::Consent }
    }

    pub fn has_ended(&self, now_ms: u64) -> bool {
        self.is_revoked || self.expires_ms <= now_ms
    }

    pub fn is_locked(&self) -> bool {
        self.wrong_codes >= WRONG_CODES_MAX
    }
}

impl Expert {
    pub fn has_ended(&self, now_ms: u64) -> bool {
        self.is_revoked || self.expires_ms <= now_ms
    }
}
