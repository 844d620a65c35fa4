//! What people are told. `tessera-site` tests the typed results behind these texts.

use tessera_api::consent::{
    ConsentApi, ConsentCodeCall, ConsentDone, ConsentGrantCall, ConsentRevokeCall, ConsentShown, IdCall,
};
use tessera_api::history::{HistoryApi, HistoryCall};
use tessera_base::rng;
use tessera_consensus::kernel::{KIND_NOTHING, Rejection};
use tessera_consensus::wire::v1::Kind;
use tessera_consensus::{Lane, LedgerIndex, UnixMillis};
use tessera_federation::history;
use tessera_federation::machine::rejections;
use tessera_federation::outbox::{Settled, URGENT_COMMANDS_MAX};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{self, ConsentPublic, Tag, TagAlgorithm};
use tessera_policy::{ConsentId, Identifier, Role};
use tessera_site::catalogue::copies::Closed;
use tessera_site::features::consent::ConsentError;
use tessera_site::features::disclosure::DisclosureError;
use tessera_site::features::history::LookupError;
use tessera_site::features::identity::IdentityError;
use tessera_site::features::registration::RegistrationError;
use tessera_site::ledger::ForeignRecord;
use tessera_site::patient_keys::KeyError;
use tessera_site::submission::CommandContext;
use tessera_site::{InputError, SiteError};

use super::Node;
use super::testing::{A, B, C, World, grant_call, patient};
use crate::operations::users_role;

#[track_caller]
fn assert_says(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is missing from {text:?}");
    }
}

async fn revoke(world: &World, at: usize, consent: &str, with_id: bool) -> tessera_api::Result<ConsentDone> {
    let call = ConsentRevokeCall { consent: consent.into(), id: with_id.then(|| patient(1)), user: String::new() };
    world.while_committing(world.nodes[at].operations.revoke(call)).await
}

async fn consents(node: &Node) -> Vec<ConsentShown> {
    node.operations.consents(IdCall { id: patient(1), user: String::new() }).await.expect("a list")
}

async fn listed(node: &Node, consent: &str) -> ConsentShown {
    consents(node).await.into_iter().find(|shown| shown.consent == consent).expect("the consent is listed")
}

/// Tells the site that the ledger has rejected a command.
fn reject(node: &Node, kind: Kind, context: &CommandContext, rejection: Rejection) {
    let (lane, index, outcome) = (Lane::Bulk, LedgerIndex(7), Err(rejection));
    let matter = context.draft(lane, kind, Vec::new(), None).matter;
    node.site.submitter.report(&Settled { lane, kind, public: Vec::new(), matter, index, outcome }).expect("reported");
}

fn warnings_with(node: &Node, part: &str) -> Vec<String> {
    node.status().expect("a status").warnings.into_iter().filter(|warning| warning.contains(part)).collect()
}

#[test]
fn nobody_is_a_physician_by_default() {
    let text = "name = 'a'\n[[site]]\nid = 'county-a'\nlegal_name = 'County A'\nissuer = 'CA'\n";
    for (config, expected) in [(text, Role::Service), (&format!("{text}[people]\nrole = 'nurse'\n"), Role::Nurse)] {
        assert_eq!(users_role(&toml::from_str(config).expect("a configuration")).expect("a role"), expected);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn errors_state_their_cause() {
    let world = World::found().await;
    let (site, consent) = (|id: &str| id.parse().expect("a site"), ConsentId::from_bytes([1; 16]));
    let ended = SiteError::from(DisclosureError::AccessEnded(Closed::Revoked(consent)));
    let refused = world.nodes[B].operations.attempt_failed(ended.into(), Some(&site("hospital-a"))).refusal;
    assert_eq!(refused.expect("a refusal").by, world.nodes[A].config.default_site().legal_name);
    let foreign = || ForeignRecord { author: "hospital-a".into() };
    let budget = KeyError::BudgetExhausted { allowed: 2_000, resets_at: UnixMillis(0), retry_in_ms: Some(1_500) };
    let redeemed = format!("already redeemed for consent {consent}");
    let table: [(SiteError, &[&str]); 13] = [
        (KeyError::Observer.into(), &["cannot look up patients"]),
        (budget.into(), &["budget of 2000 keys a day is used up", "asked again in 2 s"]),
        (ConsentError::InvalidDays.into(), &["must last 1 to 3660 days"]),
        (ConsentError::OwnSite(site("hospital-a")).into(), &["hospital-a is this hospital"]),
        (InputError::UnknownSite(site("hospital-z")).into(), &["hospital-z is not a site of this federation"]),
        (ConsentError::ClockAhead { ahead_ms: 90_000 }.into(), &["90 s ahead of the federation's certified time"]),
        (ConsentError::CodeRevoked(consent).into(), &[&redeemed]),
        (
            ConsentError::Rejected(rejections::NO_PLACE_LEFT).into(),
            &["the ledger rejected it", "no slot that other hospitals would read is left"],
        ),
        (LookupError::RecordAltered(1).into(), &["lookup 1 was altered"]),
        (LookupError::RecordMissing(1).into(), &["lookup 1 is missing"]),
        (LookupError::HeadAltered.into(), &["newest lookup record"]),
        (RegistrationError::ForeignRecord(foreign()).into(), &["written by node hospital-a"]),
        (IdentityError::LinkNotRemoved(foreign()).into(), &["written by node hospital-a"]),
    ];
    for (error, parts) in table {
        assert_says(&world.nodes[A].operations.failed(error).to_string(), parts);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_consent_list_says_whose_images_a_grant_authorises() {
    let world = World::found().await;
    let ConsentGrantCall { id, to_site, purpose, study, days, .. } = grant_call(1);
    let issued = world.nodes[A].operations.new_code(ConsentCodeCall { id, to_site, purpose, study, days }).await;
    let issued = issued.expect("a code");
    assert!(issued.until.starts_with("20"), "{}", issued.until);
    let with_code = |code: &str| ConsentGrantCall { patient_code: Some(code.into()), ..grant_call(1) };
    let confirmed = world.grant(B, with_code(&issued.code)).await;
    let self_attested = world.grant(B, grant_call(1)).await;
    let attested_and_wrong = world.grant(C, with_code("hospital-a/AAAA-AAAA-AAAA-AAAA")).await;
    let invalid = "authorises nothing at hospital-a: its code was not issued there for these terms, was already used, \
                   or had expired";
    let unverified = "hospital-a verifies the code when images are requested";
    for (at, consent, expected) in [
        (A, &confirmed, "in force for images of hospital-a"),
        (B, &confirmed, unverified),
        (A, &self_attested, "authorises nothing: a requester cannot attest its own consent"),
        (A, &attested_and_wrong, &format!("in force for images of hospital-c; {invalid}")),
        (B, &attested_and_wrong, &format!("in force for images of hospital-c; {unverified}")),
    ] {
        assert_eq!(listed(&world.nodes[at], consent).await.state, expected, "at {at}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rejected_grant_is_listed_as_not_recorded() {
    let world = World::found().await;
    let node = &world.nodes[B];
    let reject_when_pending = async {
        while node.site.base.commands.outbox().waiting() == 0 {
            tokio::task::yield_now().await;
        }
        let consent = consents(node).await[0].consent.clone();
        let context = CommandContext::Consent { consent: consent.parse().expect("an ID"), is_revocation: false };
        reject(node, v1::CONSENT, &context, Rejection::MALFORMED);
        consent
    };
    let consent = tokio::select! {
        done = node.operations.grant(grant_call(1)) => panic!("nothing is committed: {done:?}"),
        consent = reject_when_pending => consent,
    };
    assert_says(&listed(node, &consent).await.state, &["not recorded, because the ledger rejected it"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn revoking_another_sites_grant_says_what_was_left_undone() {
    let world = World::found().await;
    let grant = world.grant(B, grant_call(1)).await;
    let anonymous = revoke(&world, A, &grant, false).await.expect("revoked here");
    assert!(anonymous.denial.is_none() && anonymous.ledger_index.is_none() && !anonymous.certified, "{anonymous:?}");
    assert_says(&anonymous.undone[0], &["--id", "HOSPITAL-B"]);

    let denied = revoke(&world, A, &grant, true).await.expect("denied");
    assert!(denied.certified && denied.recorded_at < denied.effective_at_latest, "{denied:?}");
    assert_says(&denied.undone[0], &["only HOSPITAL-B can revoke it"]);
    let denial = listed(&world.nodes[C], &denied.denial.expect("a denial")).await;
    assert_eq!([&denial.decision.to_string(), &denial.recorded_by, &denial.state], ["deny", "hospital-a", "in force"]);
    assert!(denial.effective_at_latest.is_some());

    world.enqueue(C, URGENT_COMMANDS_MAX, Lane::Urgent, KIND_NOTHING, Vec::new(), None);
    let call = ConsentRevokeCall { consent: grant, id: Some(patient(1)), user: String::new() };
    let outbox_full = world.nodes[C].operations.revoke(call).await.expect("revoked here");
    assert!(outbox_full.denial.is_none(), "{outbox_full:?}");
    assert_says(&outbox_full.undone[0], &["the denial was not recorded"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lifting_a_denial_says_what_access_there_is() {
    let world = World::found().await;
    let lift = async |at: usize, denial: &str| {
        let done = revoke(&world, at, denial, false).await.expect("lifted");
        assert!(done.denied && done.recorded_at.is_some() && done.effective_at_latest.is_none(), "{done:?}");
        done.access.expect("a sentence")
    };
    let grant = world.grant(A, grant_call(1)).await;
    let at_b = revoke(&world, B, &grant, true).await.expect("denied").denial.expect("a denial");
    let at_c = revoke(&world, C, &grant, true).await.expect("denied").denial.expect("a denial");
    let refused = revoke(&world, A, &at_c, false).await.expect_err("it is another site's denial");
    assert_says(&refused.to_string(), &["stays in force", "Only HOSPITAL-C"]);

    let closed = lift(C, &at_c).await;
    assert!(closed.starts_with("access stays closed"), "{closed}");
    assert_says(&closed, &[&format!("ask HOSPITAL-B to run `tessera consent revoke {at_b}`")]);
    assert_says(&lift(B, &at_b).await, &["no usable consent remains"]);
    assert_eq!(lift(C, &at_c).await, format!("access is open again under consent {grant}"));
    assert!(!revoke(&world, A, &grant, false).await.expect("revoked").denied, "a grant is no denial");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_status_names_a_rejected_study() {
    let world = World::found().await;
    let node = &world.nodes[A];
    assert!(warnings_with(node, "rejected").is_empty());
    let tag = Tag::from_parts(TagAlgorithm::KeyedBlake3, [1; 32]);
    reject(node, v1::STUDY, &CommandContext::Study { study: "1.2.3".into(), tag }, rejections::NO_PLACE_LEFT);
    let [warning] = &warnings_with(node, "rejected")[..] else { panic!("one warning") };
    assert_says(warning, &["1 studies", "1.2.3: ", "no slot that other hospitals would read is left"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_status_names_the_author_of_an_unreadable_record() {
    let world = World::found().await;
    let (reader, author) = (&world.nodes[A], &world.nodes[C]);
    let identifier = Identifier::parse(&patient(1)).expect("an identifier");
    let key = author.site.base.keys.for_writing(&identifier).await.expect("a key");
    let site = &author.config.default_site().id;
    let slot = history::next_free(&author.member.replica, &key, site, v1::CONSENT, &|_| false).expect("a free slot");
    let presence = slot.presence.map(|tag| history::presence(&key, v1::CONSENT, site, tag, &mut rng()));
    let public =
        ConsentPublic { version: v1::VERSION, consent: ConsentId::from_bytes([9; 16]), tag: slot.tag, presence };
    world.enqueue(C, 1, Lane::Bulk, v1::CONSENT, public.to_bytes(), Some(b"garbage".to_vec()));
    world.commit().await;
    assert!(warnings_with(reader, "unreadable by any node").is_empty());
    for _ in 0..2 {
        reader.operations.history(HistoryCall { id: patient(1), user: String::new() }).await.expect("a history");
    }
    let [warning] = &warnings_with(reader, "unreadable by any node")[..] else { panic!("one warning") };
    assert_eq!(warning.matches("HOSPITAL-C").count(), 1, "{warning}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_status_shows_a_divergence_and_then_the_faults_of_peers() {
    let world = World::found().await;
    let node = &world.nodes[A];
    node.member.set_divergence("the ledgers diverge".into());
    node.member.suspect(world.members[B].node, &"a forged certificate");
    let warnings = node.status().expect("a status").warnings;
    let [.., divergence, fault] = &warnings[..] else { panic!("{warnings:?}") };
    assert_eq!(divergence, "the ledgers diverge");
    assert_says(fault, &["hospital-b", "a forged certificate"]);
}
