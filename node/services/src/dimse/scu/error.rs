//! Why a call to a device failed, and whether a retry can help.

use std::io;

use dicom_ul::pdu::{AssociationRJ, AssociationRJResult, AssociationRJServiceUserReason, AssociationRJSource};
use tessera_dicom::identifiers::AeTitle;
use tessera_site::message;

use super::Peer;

#[derive(Debug, thiserror::Error)]
pub enum ScuError {
    #[error("{}", message!(
        "cannot reach {title} at {address}: {cause}; check that it is running, its address and the firewall"
    ))]
    Unreachable { title: AeTitle, address: String, cause: String },
    #[error("{}", message!(
        "TLS with {title} failed: {cause}; check that its port uses TLS, that its certificate names its host, and that \
         each side trusts the other's certificate"
    ))]
    Tls { title: AeTitle, cause: String },
    #[error("{}", message!("{title} rejected the association: {reason}"))]
    Rejected { title: AeTitle, reason: String, is_transient: bool },
    #[error("{}", message!("{title} does not accept {service}; enable it there for this node's AE title"))]
    NotSupported { title: AeTitle, service: &'static str },
    #[error("{}", message!("{title} answered with status 0x{status:04X}; see its log"))]
    Failed { title: AeTitle, status: u16 },
    #[error("{}", message!("the association with {title} ended early: {cause}; retry, and see its log"))]
    Interrupted { title: AeTitle, cause: String },
    /// An object could not be read here, or access to it has ended.
    #[error("{}", message!("the transfer was stopped: {_0}"))]
    Source(io::Error),
}

impl ScuError {
    pub(super) fn rejected(peer: &Peer, rejection: &AssociationRJ) -> Self {
        use AssociationRJServiceUserReason::{CalledAETitleNotRecognized, CallingAETitleNotRecognized};
        let is_transient = rejection.result == AssociationRJResult::Transient;
        let remedy = match &rejection.source {
            AssociationRJSource::ServiceUser(CalledAETitleNotRecognized) => "check its AE title".into(),
            AssociationRJSource::ServiceUser(CallingAETitleNotRecognized) => {
                message!("register {} there", peer.calling)
            }
            _ if is_transient => "retry later".into(),
            _ => message!("check that {} is registered there, and see its log", peer.calling),
        };
        Self::Rejected {
            title: peer.called.clone(),
            reason: message!("{}; {remedy}", rejection.source).carried(),
            is_transient,
        }
    }

    /// Whether the same call may succeed later, without a change to any configuration.
    pub fn is_retryable(&self) -> bool {
        match self {
            Self::Unreachable { .. } | Self::Interrupted { .. } => true,
            Self::Rejected { is_transient, .. } => *is_transient,
            // Out of resources, resource limitation and processing failure.
            Self::Failed { status, .. } => matches!(status, 0xA700..=0xA7FF | 0x0213 | 0x0110),
            Self::Tls { .. } | Self::NotSupported { .. } | Self::Source(_) => false,
        }
    }

    /// A stable code for programs.
    pub fn code(&self) -> &'static str {
        match self {
            Self::Unreachable { .. } => "device.unreachable",
            Self::Tls { .. } => "device.tls_failed",
            Self::Rejected { is_transient: true, .. } => "device.busy",
            Self::Rejected { .. } => "device.rejected",
            Self::NotSupported { .. } => "device.not_supported",
            Self::Failed { .. } => "device.failed",
            Self::Interrupted { .. } => "device.interrupted",
            Self::Source(_) => "send.stopped",
        }
    }
}
