//! Association negotiation (PS3.8 section 9.3, PS3.7 annex D): which SOP classes, roles and transfer syntaxes a peer gets.
//!
//! Anybody may verify and store. Every other service needs a registered device with that permission.

use std::collections::BTreeSet;

use dicom_ul::pdu::{
    AssociationAC, AssociationRJ, AssociationRJResult, AssociationRJServiceProviderPresentationReason,
    AssociationRJServiceUserReason, AssociationRJSource, AssociationRQ, PresentationContextProposed,
    PresentationContextResult, PresentationContextResultReason, UserVariableItem,
};
use tessera_api::devices::Service;
use tessera_dicom::dimse::Context;
use tessera_dicom::identifiers::{AeTitle, Uid};
use tessera_dicom::part10::{IMPLEMENTATION_CLASS_UID, IMPLEMENTATION_VERSION};
use tessera_dicom::syntax::{EXPLICIT_BIG, EXPLICIT_LITTLE, IMPLICIT_LITTLE, TransferSyntax};
use tessera_services::dimse::wire::PDU_BYTES_ADVERTISED;

use crate::dicom::services::service_of;

/// C-STORE operations that one association may have under way, where the peer asks for more than one.
pub const OPERATIONS_MAX: u16 = 4;

const APPLICATION_CONTEXT: &str = "1.2.840.10008.3.1.1.1";
const VERIFICATION: &str = "1.2.840.10008.1.1";
/// Nearly all storage SOP classes are under this root.
const STORAGE_ROOT: &str = "1.2.840.10008.5.1.4.1.1.";
/// Under that root, but not part of a study: defined protocols, approvals, inventories and their query models.
const WITHOUT_STUDY: [&str; 7] = ["200.1", "200.3", "200.4", "200.5", "200.6", "200.7", "201"];
/// Radiotherapy delivery instructions.
const STORAGE_ELSEWHERE: [&str; 2] = ["1.2.840.10008.5.1.4.34.7", "1.2.840.10008.5.1.4.34.10"];
/// Endoscopic, microscopic and photographic video, which has no lossless form.
const VIDEO_CLASSES: [&str; 3] = ["77.1.1.1", "77.1.2.1", "77.1.4.1"];
/// The root of JPEG, MPEG and their successors, and the syntaxes under it that are always lossless.
const COMPRESSED_ROOT: &str = "1.2.840.10008.1.2.4.";
const LOSSLESS: [&str; 11] = ["57", "58", "65", "66", "70", "80", "90", "92", "110", "201", "202"];
/// Asynchronous operations window, PS3.7 D.3.3.3.
const ASYNCHRONOUS_WINDOW_ITEM: u8 = 0x53;

/// An association as agreed.
#[derive(Debug)]
pub struct Agreement {
    pub calling_ae: AeTitle,
    pub called_ae: AeTitle,
    pub contexts: Vec<Context>,
    /// The contexts in which the peer accepts objects, for C-GET.
    pub storage_contexts: Vec<Context>,
    /// The query classes with combined date and time matching.
    pub combined_matching: Vec<String>,
    /// Operations that the peer may have under way.
    pub window: u16,
    pub reply: AssociationAC,
}

pub fn is_storage(sop_class: &Uid) -> bool {
    let is_under =
        |rest: &str, root: &&str| rest.strip_prefix(*root).is_some_and(|it| it.is_empty() || it.starts_with('.'));
    match sop_class.as_str().strip_prefix(STORAGE_ROOT) {
        Some(rest) => !WITHOUT_STUDY.iter().any(|root| is_under(rest, root)),
        None => STORAGE_ELSEWHERE.contains(&sop_class.as_str()) || !sop_class.is_standard(),
    }
}

fn uid(text: &str) -> Option<Uid> {
    Uid::from_value(text.as_bytes()).ok()
}

/// Agrees, or says why not. `called` lists the titles that this node answers to; empty means any.
pub fn agree(
    request: AssociationRQ,
    called: &[AeTitle],
    allowed: &BTreeSet<Service>,
) -> Result<Agreement, AssociationRJ> {
    use AssociationRJServiceUserReason::*;
    if request.application_context_name.trim_end_matches('\0') != APPLICATION_CONTEXT {
        return Err(rejection(ApplicationContextNameNotSupported));
    }
    let calling_ae = AeTitle::parse(&request.calling_ae_title).map_err(|_| rejection(CallingAETitleNotRecognized))?;
    let called_ae = AeTitle::parse(&request.called_ae_title).map_err(|_| rejection(CalledAETitleNotRecognized))?;
    if !called.is_empty() && !called.contains(&called_ae) {
        return Err(rejection(CalledAETitleNotRecognized));
    }
    let received = if allowed.contains(&Service::Get) { implied_scp_roles(&request) } else { Vec::new() };
    let mut terms = Terms { allowed, received, combined_matching: Vec::new(), items: Vec::new() };
    request.user_variables.iter().for_each(|item| terms.answer(item));
    let (mut results, mut contexts) = (Vec::new(), Vec::new());
    for proposed in &request.presentation_contexts {
        let (reason, transfer_syntax) = match terms.judge(proposed, &request.presentation_contexts) {
            Ok(context) => {
                let syntax = context.transfer_syntax.as_str().to_owned();
                contexts.push(context);
                (PresentationContextResultReason::Acceptance, syntax)
            }
            // The syntax of a rejected context means nothing, but must be there (PS3.8 9.3.3.2).
            Err(reason) => (reason, IMPLICIT_LITTLE.to_owned()),
        };
        results.push(PresentationContextResult { id: proposed.id, reason, transfer_syntax });
    }
    // Only C-STORE is performed asynchronously.
    let has_services = contexts.iter().any(|context| service_of(context.abstract_syntax.as_str()).is_some());
    let (window, mut user_variables) = window(&request.user_variables, if has_services { 1 } else { OPERATIONS_MAX });
    user_variables.extend([
        UserVariableItem::MaxLength(PDU_BYTES_ADVERTISED),
        UserVariableItem::ImplementationClassUID(IMPLEMENTATION_CLASS_UID.into()),
        UserVariableItem::ImplementationVersionName(IMPLEMENTATION_VERSION.into()),
    ]);
    let Terms { received, combined_matching, items, .. } = terms;
    user_variables.extend(items);
    let storage_contexts = contexts.iter().filter(|it| received.contains(&it.abstract_syntax)).cloned().collect();
    let reply = AssociationAC {
        protocol_version: 1,
        calling_ae_title: request.calling_ae_title,
        called_ae_title: request.called_ae_title,
        application_context_name: APPLICATION_CONTEXT.into(),
        presentation_contexts: results,
        user_variables,
    };
    Ok(Agreement { calling_ae, called_ae, contexts, storage_contexts, combined_matching, window, reply })
}

/// The storage classes of a peer that proposes C-GET without any role selection, as Horos does.
fn implied_scp_roles(request: &AssociationRQ) -> Vec<Uid> {
    let classes = || request.presentation_contexts.iter().filter_map(|it| uid(&it.abstract_syntax));
    let selects =
        request.user_variables.iter().any(|it| matches!(it, UserVariableItem::ScuScpRoleSelectionSubItem(..)));
    let gets = classes().any(|class| service_of(class.as_str()) == Some(Service::Get));
    if gets && !selects { classes().filter(is_storage).collect() } else { Vec::new() }
}

/// What a peer may do, and the answers to its role selection and extended negotiation.
struct Terms<'a> {
    allowed: &'a BTreeSet<Service>,
    /// The storage classes for which the peer has the SCP role.
    received: Vec<Uid>,
    combined_matching: Vec<String>,
    items: Vec<UserVariableItem>,
}

impl Terms<'_> {
    fn answer(&mut self, item: &UserVariableItem) {
        use UserVariableItem::{ScuScpRoleSelectionSubItem, SopClassExtendedNegotiationSubItem};
        let (ScuScpRoleSelectionSubItem(class, _) | SopClassExtendedNegotiationSubItem(class, _)) = item else {
            return;
        };
        let Some(class) = uid(class) else { return };
        match item {
            ScuScpRoleSelectionSubItem(_, roles)
                if roles.scp && self.allowed.contains(&Service::Get) && is_storage(&class) =>
            {
                self.items.push(ScuScpRoleSelectionSubItem(class.as_str().to_owned(), *roles));
                self.received.push(class);
            }
            SopClassExtendedNegotiationSubItem(_, options) => {
                // The first option is relational queries, and C-FIND's second is combined matching (PS3.4 C.5).
                let supported = match service_of(class.as_str()).filter(|service| self.allowed.contains(service)) {
                    Some(Service::Find) => 2,
                    Some(Service::Move | Service::Get) => 1,
                    _ => return,
                };
                let granted = options.iter().enumerate().map(|(index, it)| u8::from(index < supported && *it == 1));
                let granted: Vec<u8> = granted.collect();
                self.combined_matching.extend((granted.get(1) == Some(&1)).then(|| class.as_str().to_owned()));
                self.items.push(SopClassExtendedNegotiationSubItem(class.into(), granted));
            }
            _ => {}
        }
    }

    fn judge(
        &self,
        proposed: &PresentationContextProposed,
        all: &[PresentationContextProposed],
    ) -> Result<Context, PresentationContextResultReason> {
        use PresentationContextResultReason::*;
        let class = uid(&proposed.abstract_syntax).ok_or(AbstractSyntaxNotSupported)?;
        let offered = storable(proposed);
        let first_of = |wanted: &[&str]| wanted.iter().find_map(|it| offered.iter().find(|uid| uid.as_str() == *it));
        let (first, uncompressed) = (offered.first(), first_of(&[EXPLICIT_LITTLE, IMPLICIT_LITTLE]));
        let is_video = class.as_str().strip_prefix(STORAGE_ROOT).is_some_and(|rest| VIDEO_CLASSES.contains(&rest));
        let has_lossless_context = || {
            let mut of_class = all.iter().filter(|other| other.abstract_syntax == proposed.abstract_syntax);
            of_class.any(|other| storable(other).first().is_some_and(|syntax| !is_lossy(syntax)))
        };
        let chosen = match service_of(class.as_str()) {
            Some(service) if !self.allowed.contains(&service) => return Err(UserRejection),
            Some(_) => uncompressed.or(first_of(&[EXPLICIT_BIG])),
            None if class.as_str() != VERIFICATION && !is_storage(&class) => return Err(AbstractSyntaxNotSupported),
            None if is_video => first,
            // The one syntax must suit every object of the class, which JPEG-LS does not.
            None if self.received.contains(&class) => uncompressed.or(first),
            // The sender's first choice is usually what it has, unless that would leave it only a lossy syntax.
            None if first.is_some_and(is_lossy) && !has_lossless_context() => {
                uncompressed.or(offered.iter().find(|syntax| !is_lossy(syntax))).or(first)
            }
            None => first,
        };
        let transfer_syntax = chosen.cloned().ok_or(TransferSyntaxesNotSupported)?;
        Ok(Context { id: proposed.id, abstract_syntax: class, transfer_syntax })
    }
}

fn storable(proposed: &PresentationContextProposed) -> Vec<Uid> {
    proposed.transfer_syntaxes.iter().filter_map(|text| uid(text)).filter(TransferSyntax::is_storable).collect()
}

fn is_lossy(syntax: &Uid) -> bool {
    syntax.as_str().strip_prefix(COMPRESSED_ROOT).is_some_and(|rest| !LOSSLESS.contains(&rest))
}

/// The operations window, and the item to answer with where the peer asked.
fn window(items: &[UserVariableItem], max: u16) -> (u16, Vec<UserVariableItem>) {
    let asked = items.iter().find_map(|item| match item {
        UserVariableItem::Unknown(ASYNCHRONOUS_WINDOW_ITEM, data) => data.first_chunk().map(|b| u16::from_be_bytes(*b)),
        _ => None,
    });
    let Some(asked) = asked else { return (1, Vec::new()) };
    // Zero asks for no limit.
    let granted = if asked == 0 { max } else { asked.min(max) };
    let [high, low] = granted.to_be_bytes();
    // This node invokes one operation at a time.
    (granted, vec![UserVariableItem::Unknown(ASYNCHRONOUS_WINDOW_ITEM, vec![high, low, 0, 1])])
}

fn rejection(reason: AssociationRJServiceUserReason) -> AssociationRJ {
    AssociationRJ { result: AssociationRJResult::Permanent, source: AssociationRJSource::ServiceUser(reason) }
}

/// For a device that is registered with TLS and calls without it.
pub fn needs_tls() -> AssociationRJ {
    rejection(AssociationRJServiceUserReason::CallingAETitleNotRecognized)
}

/// For peers that come when all places are taken: try again later.
pub fn full() -> AssociationRJ {
    let reason = AssociationRJServiceProviderPresentationReason::LocalLimitExceeded;
    AssociationRJ {
        result: AssociationRJResult::Transient,
        source: AssociationRJSource::ServiceProviderPresentation(reason),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn agree(request: AssociationRQ, called: &[AeTitle]) -> Result<Agreement, AssociationRJ> {
        super::agree(request, called, &[Service::Find].into())
    }

    fn request(contexts: &[(&str, &[&str])]) -> AssociationRQ {
        let context = |(index, (class, syntaxes)): (usize, &(&str, &[&str]))| PresentationContextProposed {
            id: (index * 2 + 1) as u8,
            abstract_syntax: (*class).into(),
            transfer_syntaxes: syntaxes.iter().map(|text| (*text).into()).collect(),
        };
        AssociationRQ {
            protocol_version: 1,
            calling_ae_title: "CT-1".into(),
            called_ae_title: "TESSERA".into(),
            application_context_name: APPLICATION_CONTEXT.into(),
            presentation_contexts: contexts.iter().enumerate().map(context).collect(),
            user_variables: vec![UserVariableItem::MaxLength(16384)],
        }
    }

    #[test]
    fn contexts_are_judged() {
        use PresentationContextResultReason::*;
        let (implicit, explicit, jpeg) = ("1.2.840.10008.1.2", "1.2.840.10008.1.2.1", "1.2.840.10008.1.2.4.70");
        let (lossy, mpeg) = ("1.2.840.10008.1.2.4.50", "1.2.840.10008.1.2.4.102");
        let table: [(&str, &[&str], PresentationContextResultReason, &str); 15] = [
            ("1.2.840.10008.5.1.4.1.1.7", &[lossy, jpeg, explicit], Acceptance, explicit),
            ("1.2.840.10008.5.1.4.1.1.7", &[lossy], Acceptance, lossy),
            ("1.2.840.10008.5.1.4.1.1.77.1.1.1", &[mpeg, explicit], Acceptance, mpeg),
            ("1.2.840.10008.5.1.4.39.1", &[explicit], AbstractSyntaxNotSupported, implicit),
            ("1.2.840.10008.5.1.4.1.1.201.2", &[explicit], AbstractSyntaxNotSupported, implicit),
            ("1.2.840.10008.5.1.4.1.1.200.2", &[explicit], Acceptance, explicit),
            ("1.2.840.10008.5.1.4.1.2.2.2", &[implicit], UserRejection, implicit),
            (VERIFICATION, &[implicit], Acceptance, implicit),
            ("1.2.840.10008.5.1.4.1.1.2", &[jpeg, explicit, implicit], Acceptance, jpeg),
            ("1.2.840.10008.5.1.4.1.1.2", &["1.2.840.10008.1.2.4.94", explicit], Acceptance, explicit),
            ("1.2.840.10008.5.1.4.1.1.2", &["1.2.840.10008.1.2.4.94"], TransferSyntaxesNotSupported, implicit),
            ("1.2.840.10008.5.1.4.1.1.2", &[], TransferSyntaxesNotSupported, implicit),
            ("1.3.12.2.1107.5.9.1", &["1.2.840.113619.5.2"], Acceptance, "1.2.840.113619.5.2"),
            ("1.2.840.10008.5.1.4.1.2.2.1", &[jpeg, implicit], Acceptance, implicit),
            ("no class", &[implicit], AbstractSyntaxNotSupported, implicit),
        ];
        for (class, syntaxes, reason, syntax) in table {
            let agreement = agree(request(&[(class, syntaxes)]), &[]).expect("agrees");
            let result = &agreement.reply.presentation_contexts[0];
            assert_eq!((&result.reason, result.transfer_syntax.as_str()), (&reason, syntax), "{class}");
            assert_eq!(agreement.contexts.len(), usize::from(reason == Acceptance), "{class}");
        }
    }

    #[test]
    fn a_lossy_first_choice_stands_beside_a_lossless_context() {
        let (class, lossy) = ("1.2.840.10008.5.1.4.1.1.7", "1.2.840.10008.1.2.4.50");
        let proposed = request(&[(class, &[lossy, EXPLICIT_LITTLE]), (class, &[EXPLICIT_LITTLE])]);
        let contexts = agree(proposed, &[]).expect("agrees").contexts;
        assert_eq!(Vec::from_iter(contexts.iter().map(|it| it.transfer_syntax.as_str())), [lossy, EXPLICIT_LITTLE]);
    }

    #[test]
    fn c_get_needs_no_role_selection() {
        let (get, image) = ("1.2.840.10008.5.1.4.1.2.2.3", "1.2.840.10008.5.1.4.1.1.2");
        for (class, allowed, scp_role, expected) in [
            (get, Service::Get, None, Some(EXPLICIT_LITTLE)),
            (get, Service::Get, Some(true), Some(EXPLICIT_LITTLE)),
            (get, Service::Get, Some(false), None),
            (get, Service::Find, None, None),
            (VERIFICATION, Service::Get, None, None),
        ] {
            let mut proposed =
                request(&[(class, &[IMPLICIT_LITTLE]), (image, &["1.2.840.10008.1.2.4.90", EXPLICIT_LITTLE])]);
            let roles = scp_role.map(|scp| dicom_ul::pdu::RequestorRoles { scu: true, scp });
            proposed
                .user_variables
                .extend(roles.map(|it| UserVariableItem::ScuScpRoleSelectionSubItem(image.into(), it)));
            let contexts = super::agree(proposed, &[], &[allowed].into()).expect("agrees").storage_contexts;
            assert_eq!(contexts.first().map(|it| it.transfer_syntax.as_str()), expected, "{class} {scp_role:?}");
        }
    }

    #[test]
    fn titles_are_checked() {
        let own = AeTitle::parse("TESSERA").expect("a title");
        let other = AeTitle::parse("OTHER").expect("a title");
        assert!(agree(request(&[]), &[]).is_ok());
        assert!(agree(request(&[]), &[own]).is_ok());
        assert_eq!(
            agree(request(&[]), &[other]).err(),
            Some(rejection(AssociationRJServiceUserReason::CalledAETitleNotRecognized))
        );
        let mut nameless = request(&[]);
        nameless.calling_ae_title.clear();
        assert_eq!(
            agree(nameless, &[]).err(),
            Some(rejection(AssociationRJServiceUserReason::CallingAETitleNotRecognized))
        );
    }

    #[test]
    fn windows_are_bounded() {
        for (asked, granted) in
            [(None, 1), (Some(1u16), 1), (Some(3), 3), (Some(0), OPERATIONS_MAX), (Some(500), OPERATIONS_MAX)]
        {
            let mut request = request(&[]);
            request.user_variables.extend(asked.map(|asked| {
                let [high, low] = asked.to_be_bytes();
                UserVariableItem::Unknown(ASYNCHRONOUS_WINDOW_ITEM, vec![high, low, 0, 1])
            }));
            assert_eq!(agree(request, &[]).expect("agrees").window, granted, "{asked:?}");
        }
    }
}
