//! What the tests of policies, encounters and break-glass share. Hospital A holds `STUDY`, and hospital B asks for it.

use tessera_consensus::kernel::gates::Knows;
use tessera_consensus::kernel::membership::{Change, Proposed};
use tessera_consensus::kernel::{KIND_KNOWS, KIND_MEMBERSHIP};
use tessera_policy::{Action, Decision, Purpose, Role};

use super::{A, B, C, CLINIC, Node, World, image, ok, ready, site_id};
use crate::features::accounts::NewAccount;
use crate::features::disclosure::{AccessRequest, Claim, HeldStudy};
use crate::features::governance::short_id;
use crate::features::policy::{self, Draft, PolicyDocument};
use crate::{Caller, Result};

pub const STUDY: &str = "1.2.3";

impl World {
    /// Protocol 2 is active, and hospital A has registered `STUDY` of `patient(1)`.
    pub fn with_study() -> Self {
        Self::with_study_and_sites_at_a(&["hospital-a"])
    }

    /// The same, and node A also represents the sites `township` and `village`.
    pub fn with_shared_node() -> Self {
        Self::with_study_and_sites_at_a(&["hospital-a", "township", "village"])
    }

    fn with_study_and_sites_at_a(sites: &[&str]) -> Self {
        let world = Self::with_sites_at_a(sites);
        [A, B, C, CLINIC].iter().for_each(|node| world[*node].enqueue(KIND_KNOWS, Knows::new(2).to_bytes(), None));
        world.commit();
        let activation = Proposed::new([1; 16], Change::Protocol(2)).to_bytes();
        [A, B].iter().for_each(|node| world[*node].enqueue(KIND_MEMBERSHIP, activation.clone(), None));
        world[A].store_quiet(image(STUDY, 1));
        world.register(A);
        world
    }

    /// Protocol 2 must be active.
    pub fn activate_protocol_3(&self) {
        self.activate_protocol(3);
    }

    /// The version before must be active.
    pub fn activate_protocol(&self, version: u8) {
        [A, B, C, CLINIC]
            .iter()
            .for_each(|node| self[*node].enqueue(KIND_KNOWS, Knows::new(version.into()).to_bytes(), None));
        self.commit();
        let activation = Proposed::new([version; 16], Change::Protocol(version.into())).to_bytes();
        [A, B].iter().for_each(|node| self[*node].enqueue(KIND_MEMBERSHIP, activation.clone(), None));
        self.commit();
    }

    pub fn propose(&self, at: usize, document: PolicyDocument, text: &str) -> Result<policy::Change> {
        let draft = Draft { document, site: None, text: text.into(), note: "why".into(), replaces: None };
        self.while_committing(self[at].access.policies.propose(&self[at].caller(), &draft))
    }

    pub fn approve(&self, at: usize, change: &policy::Change) -> Result<policy::Change> {
        let id = short_id(&change.proposal.expect("a proposal").0);
        self.while_committing(self[at].access.policies.approve(&self[at].caller(), &id))
    }

    /// Two of the three core nodes enact a document.
    #[track_caller]
    pub fn enact(&self, document: PolicyDocument, text: &str) {
        self.approve(C, &self.propose(B, document, text).expect("proposed")).expect("approved");
    }

    /// What hospital A makes of a request for `STUDY` by hospital B's physician: the basis or the refusal codes.
    #[track_caller]
    pub fn ruling(&self, claim: Claim) -> String {
        let (user, requester) = (self[B].physician().assertion().expect("a user"), self[B].site_id());
        let request = AccessRequest { user, requester, purpose: Purpose::Treatment, action: Action::Fetch, claim };
        let study = HeldStudy { uid: STUDY.into(), site: self[A].site_id(), under: super::patient(1) };
        match ready(self[A].disclosure.authoriser.decide(&request, &study)).map(|verdict| verdict.decision) {
            Ok(Decision::Allow { basis }) => format!("allowed: {}", basis[0].kind),
            Ok(Decision::Deny { reasons }) => format!("refused: {}", reasons[0].code),
            Err(error) => error.code().into(),
        }
    }
}

impl Node {
    pub fn signed_in(&self, user: &str, role: Role) -> Caller {
        Caller { is_confined: true, ..Caller::operator(self.site_id(), user, role) }
    }

    /// Asserts that `change` wakes the user's console for a topic.
    #[track_caller]
    pub fn wakes<T>(&self, user: &Caller, topic: &str, change: impl FnOnce() -> T) -> T {
        let watch = self.consoles().watch(user).into_iter().find(|it| <&str>::from(it.topic) == topic).unwrap();
        let result = change();
        assert!(futures::FutureExt::now_or_never(watch.changed).is_some(), "{topic} was not announced");
        result
    }

    /// Asserts that it does not.
    #[track_caller]
    pub fn does_not_wake<T>(&self, user: &Caller, topic: &str, change: impl FnOnce() -> T) -> T {
        let watch = self.consoles().watch(user).into_iter().find(|it| <&str>::from(it.topic) == topic).unwrap();
        let result = change();
        assert!(futures::FutureExt::now_or_never(watch.changed).is_none(), "{topic} was announced");
        result
    }

    /// Creates an account at one of the node's sites, and signs it in.
    pub fn new_user_at(&self, site: &str, user: &str, role: Role) -> Caller {
        let (site, password, roles) = (site_id(site), "长城 correct horse".to_owned().into(), [role].into());
        let (name, display_name) = (user.into(), String::new());
        let account = NewAccount { name, display_name, site: Some(site.clone()), roles, title: None, password };
        ok(self.users.accounts.add(&self.caller(), account));
        Caller { site, ..self.signed_in(user, role) }
    }

    pub fn physician(&self) -> Caller {
        self.signed_in("li.wei", Role::Physician)
    }
}
