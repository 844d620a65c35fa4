//! The data set of a C-STORE request on its way to the sink: in memory if it is small, and otherwise in pieces.

use bytes::{Bytes, BytesMut};
use tessera_dicom::dimse::{Command, Context, field};
use tessera_dicom::sink::{BUFFERED_BYTES_MAX, Incoming, LargeObject, Sender, StoreOutcome, StoreSink};
use tessera_dicom::status::Outcome;

use super::negotiate::is_storage;

pub const UNKNOWN_OPERATION: &str = "this SOP class has no such operation";

pub enum Body {
    Buffered {
        incoming: Incoming,
        bytes: BytesMut,
    },
    Large(Box<dyn LargeObject>),
    /// Read and dropped, as the answer is known.
    Dropped {
        outcome: Outcome,
        reason: String,
    },
}

impl Body {
    /// `capacity` is the expected size in bytes.
    pub fn new(request: &Command, context: &Context, sender: &Sender, capacity: usize) -> Self {
        let (outcome, reason) = match request.uids() {
            _ if request.field != field::C_STORE => (Outcome::UnknownOperation, UNKNOWN_OPERATION),
            None => (Outcome::NotUnderstood, "the command has no SOP class or instance UID"),
            Some(_) if !is_storage(&context.abstract_syntax) => {
                (Outcome::ClassNotSupported, "this presentation context is not for storage")
            }
            Some((sop_class, sop_instance)) => {
                let (sender, transfer_syntax) = (sender.clone(), context.transfer_syntax.clone());
                let incoming = Incoming { sender, sop_class, sop_instance, transfer_syntax };
                return Self::Buffered { incoming, bytes: BytesMut::with_capacity(capacity) };
            }
        };
        Self::Dropped { outcome, reason: reason.to_owned() }
    }

    pub async fn append(self, sink: &dyn StoreSink, piece: Bytes) -> Self {
        match self {
            Self::Buffered { incoming, mut bytes } if bytes.len() + piece.len() <= BUFFERED_BYTES_MAX => {
                bytes.extend_from_slice(&piece);
                Self::Buffered { incoming, bytes }
            }
            Self::Buffered { incoming, bytes } => match sink.begin_large(incoming) {
                Ok(object) => match Self::write(object, bytes.freeze()).await {
                    Self::Large(object) => Self::write(object, piece).await,
                    dropped => dropped,
                },
                Err(outcome) => Self::refused(&outcome),
            },
            Self::Large(object) => Self::write(object, piece).await,
            Self::Dropped { .. } => self,
        }
    }

    async fn write(mut object: Box<dyn LargeObject>, piece: Bytes) -> Self {
        match object.write(piece).await {
            Ok(()) => Self::Large(object),
            Err(outcome) => Self::refused(&outcome),
        }
    }

    fn refused(outcome: &StoreOutcome) -> Self {
        Self::Dropped { outcome: outcome.outcome(), reason: outcome.reason().to_owned() }
    }
}
