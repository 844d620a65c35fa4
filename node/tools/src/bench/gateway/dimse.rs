//! The benchmark's DIMSE client, and the destination of its C-MOVE requests.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use bytes::Bytes;
use dicom_core::Tag;
use dicom_dictionary_std::{tags, uids};
use dicom_object::InMemDicomObject;
use dicom_ul::pdu::{
    AssociationAC, AssociationRQ, Pdu, PresentationContextProposed, PresentationContextResult,
    PresentationContextResultReason as Reason, UserVariableItem,
};
use tessera_dicom::dimse::identifier::{self, TextEncoding, text_element};
use tessera_dicom::dimse::{Command, Message, field, status};
use tessera_dicom::identifiers::Uid;
use tessera_dicom::part10::IMPLEMENTATION_CLASS_UID;
use tessera_dicom::syntax::EXPLICIT_LITTLE;
use tessera_services::dimse::wire::{Received, Wire};
use tokio::net::{TcpListener, TcpStream};
use tokio_util::task::AbortOnDropHandle;

use super::objects::{CT_IMAGE, Object, Study};

pub const CLIENT_TITLE: &str = "BENCH";
/// Both servers answer to it.
pub const SERVER_TITLE: &str = "TESSERA";
pub const FIND: &str = uids::STUDY_ROOT_QUERY_RETRIEVE_INFORMATION_MODEL_FIND;
const MOVE: &str = uids::STUDY_ROOT_QUERY_RETRIEVE_INFORMATION_MODEL_MOVE;
const APPLICATION_CONTEXT: &str = "1.2.840.10008.3.1.1.1";
const CONTEXT: u8 = 1;
/// The most that Orthanc can use.
pub const PDU_BYTES: u32 = 128 << 10;
const TIMEOUT: Duration = Duration::from_secs(120);

/// An association for one SOP class in Explicit VR Little Endian, with one operation at a time.
pub struct Association {
    wire: Wire,
    sop_class: &'static str,
    message_id: u16,
}

impl Association {
    pub async fn open(server: SocketAddr, sop_class: &'static str) -> anyhow::Result<Self> {
        let mut wire = Wire::new(TcpStream::connect(server).await?)?;
        let (abstract_syntax, transfer_syntaxes) = (sop_class.to_owned(), vec![EXPLICIT_LITTLE.to_owned()]);
        let request = AssociationRQ {
            protocol_version: 1,
            calling_ae_title: CLIENT_TITLE.to_owned(),
            called_ae_title: SERVER_TITLE.to_owned(),
            application_context_name: APPLICATION_CONTEXT.to_owned(),
            presentation_contexts: vec![PresentationContextProposed {
                id: CONTEXT,
                abstract_syntax,
                transfer_syntaxes,
            }],
            user_variables: user_items(),
        };
        wire.send(&Pdu::AssociationRQ(request)).await?;
        let Received::Control(Pdu::AssociationAC(answer)) = wire.receive(TIMEOUT).await? else {
            bail!("the association for {sop_class} was rejected");
        };
        let is_accepted = answer.presentation_contexts.iter().any(|context| context.reason == Reason::Acceptance);
        ensure!(is_accepted, "the SOP class {sop_class} was rejected");
        wire.associated(&answer.user_variables);
        Ok(Self { wire, sop_class, message_id: 0 })
    }

    fn request(&mut self, field: u16) -> Command {
        self.message_id = self.message_id.wrapping_add(1);
        Command::request(field, self.message_id, self.sop_class)
    }

    /// The data sets of the pending responses, and the final response, which must be a success.
    async fn responses(&mut self) -> anyhow::Result<(Vec<Vec<u8>>, Command)> {
        let mut pending = Vec::new();
        loop {
            let Received::Message(Message { command, data_set, .. }) = self.wire.receive(TIMEOUT).await? else {
                bail!("the server ended the association");
            };
            match command.status.context("a response has no status")? {
                status::SUCCESS => return Ok((pending, command)),
                code if status::is_pending(code) => pending.push(data_set),
                code => bail!("the server answered with status {code:04X} {}", command.comment),
            }
        }
    }

    /// The identifiers of the studies that match one key. [`study_uids`] reads them.
    pub async fn find(&mut self, tag: Tag, value: &str) -> anyhow::Result<Vec<Vec<u8>>> {
        let wanted = [tags::STUDY_INSTANCE_UID, tags::STUDY_DATE, tags::ACCESSION_NUMBER, tags::PATIENT_NAME];
        let keys: Vec<_> = wanted.into_iter().map(|wanted| (wanted, if wanted == tag { value } else { "" })).collect();
        let request = self.request(field::C_FIND);
        self.wire.send_message(CONTEXT, &request, &study_identifier(&keys)?).await?;
        Ok(self.responses().await?.0)
    }

    pub async fn release(mut self) -> anyhow::Result<()> {
        self.wire.send(&Pdu::ReleaseRQ).await?;
        self.wire.receive(TIMEOUT).await?;
        Ok(())
    }
}

fn user_items() -> Vec<UserVariableItem> {
    let implementation = UserVariableItem::ImplementationClassUID(IMPLEMENTATION_CLASS_UID.to_owned());
    vec![UserVariableItem::MaxLength(PDU_BYTES), implementation]
}

fn study_identifier(keys: &[(Tag, &str)]) -> anyhow::Result<Vec<u8>> {
    let keys = keys.iter().chain(&[(tags::QUERY_RETRIEVE_LEVEL, "STUDY")]);
    let data = InMemDicomObject::from_element_iter(keys.map(|(tag, value)| text_element(*tag, value)));
    Ok(identifier::encode(&data, &Uid::parse(EXPLICIT_LITTLE)?, TextEncoding::Utf8)?)
}

pub fn study_uids(identifiers: &[Vec<u8>]) -> anyhow::Result<Vec<String>> {
    let syntax = Uid::parse(EXPLICIT_LITTLE)?;
    identifiers.iter().map(|bytes| Ok(identifier::decode(bytes, &syntax)?.text(tags::STUDY_INSTANCE_UID))).collect()
}

/// Sends the objects over one association, each after the answer to the one before.
pub async fn store(server: SocketAddr, objects: impl Iterator<Item = &Object>) -> anyhow::Result<()> {
    let mut association = Association::open(server, CT_IMAGE).await?;
    for object in objects {
        let request = Command { sop_instance: object.uid.clone(), ..association.request(field::C_STORE) };
        association.wire.queue_command(CONTEXT, &request);
        association.wire.send_data(CONTEXT, &object.head, false).await?;
        association.wire.send_data(CONTEXT, &object.pixels, true).await?;
        association.responses().await?;
    }
    association.release().await
}

/// Has the server send a study to the [`Destination`].
pub async fn move_study(server: SocketAddr, study: &Study) -> anyhow::Result<()> {
    let mut association = Association::open(server, MOVE).await?;
    let request = Command { move_destination: CLIENT_TITLE.to_owned(), ..association.request(field::C_MOVE) };
    let keys = study_identifier(&[(tags::STUDY_INSTANCE_UID, &study.uid)])?;
    association.wire.send_message(CONTEXT, &request, &keys).await?;
    association.responses().await?;
    association.release().await
}

/// By SOP Instance UID: an object's pixels, and how often they have arrived.
type Expected = BTreeMap<String, (Bytes, AtomicUsize)>;

/// A storage SCP that compares what it receives with one study, and keeps nothing.
pub struct Destination {
    pub address: SocketAddr,
    expected: Arc<Expected>,
    _listener: AbortOnDropHandle<()>,
}

impl Destination {
    pub async fn start(study: &Study) -> anyhow::Result<Self> {
        let entry = |object: &Object| (object.uid.clone(), (object.pixels.clone(), AtomicUsize::new(0)));
        let expected: Arc<Expected> = Arc::new(study.objects.iter().map(entry).collect());
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let (address, shared) = (listener.local_addr()?, expected.clone());
        let accepting = tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                // A failure shows in the C-MOVE's status and in the counts.
                tokio::spawn(receive(stream, shared.clone()));
            }
        });
        Ok(Self { address, expected, _listener: AbortOnDropHandle::new(accepting) })
    }

    /// Checks that every object has arrived intact this many times since the last check.
    pub fn check_arrivals(&self, times: usize) -> anyhow::Result<()> {
        let wrong = self.expected.values().filter(|(_, count)| count.swap(0, Ordering::SeqCst) != times).count();
        ensure!(wrong == 0, "invalid measurement: {wrong} objects of a C-MOVE were missing, repeated or changed");
        Ok(())
    }
}

async fn receive(stream: TcpStream, expected: Arc<Expected>) -> anyhow::Result<()> {
    let mut wire = Wire::new(stream)?;
    loop {
        match wire.receive(TIMEOUT).await? {
            Received::Control(Pdu::AssociationRQ(request)) => {
                wire.associated(&request.user_variables);
                wire.send(&Pdu::AssociationAC(accept(request))).await?;
            }
            Received::Control(_) => return Ok(wire.send(&Pdu::ReleaseRP).await?),
            Received::Message(Message { context, command, data_set }) => {
                let intact = expected.get(&command.sop_instance).filter(|(pixels, _)| data_set.ends_with(pixels));
                if let Some((_, count)) = intact {
                    count.fetch_add(1, Ordering::SeqCst);
                }
                wire.send_command(context, &command.response(status::SUCCESS)).await?;
            }
        }
    }
}

/// Accepts only the stored transfer syntax, so that neither server transcodes.
fn accept(request: AssociationRQ) -> AssociationAC {
    let answer = |proposed: &PresentationContextProposed| {
        let is_offered = proposed.transfer_syntaxes.iter().any(|uid| uid.trim_end_matches('\0') == EXPLICIT_LITTLE);
        let reason = if is_offered { Reason::Acceptance } else { Reason::TransferSyntaxesNotSupported };
        PresentationContextResult { id: proposed.id, reason, transfer_syntax: EXPLICIT_LITTLE.to_owned() }
    };
    AssociationAC {
        protocol_version: 1,
        presentation_contexts: request.presentation_contexts.iter().map(answer).collect(),
        calling_ae_title: request.calling_ae_title,
        called_ae_title: request.called_ae_title,
        application_context_name: request.application_context_name,
        user_variables: user_items(),
    }
}
