//! Peer review between pairs of hospitals, which exercises site-to-site messages. The reviewer fetches no images.

use std::collections::BTreeSet;

use rand::Rng;
use rand_chacha::ChaCha8Rng;
use tessera_clinical::{Day, Grade};
use tessera_federation::AssignmentId;
use tessera_policy::{Purpose, Role, UserId};
use tessera_site::features::accounts::{ExternalUser, Grant};
use tessera_site::features::contracts::{Contract, ContractError, ContractState, ProposeContract};
use tessera_site::features::peer_review::{AssignmentState, DrawRequest};
use tessera_site::{Caller, Result, SiteError};

use super::Services;
use super::archive::STUDY_DATE;
use super::casebook::Review;
use super::restores::{CANCELLED, EXISTS};
use crate::network::Host;

const REVIEWER: &str = "reviewer-1";
/// Has no account, so the assignment is declined.
const UNKNOWN_REVIEWER: &str = "reviewer-2";
/// Assignments of one holder.
const ASSIGNMENTS_MAX: usize = 4;
/// Too short to extend any holder's freshness limit.
const OFFLINE_MS: u64 = 1;
/// How long contracts, assignments and rectification items last.
const DAYS: u32 = 90;

impl Services {
    /// The holder and the reviewer's hospital of this host's pair. The first host goes with the last, and so on.
    pub(super) fn review_pair(&self) -> Option<(Host, Host)> {
        let size = self.world.plan.size;
        let other = Host(size.core + size.members + 1 - self.host.0);
        (other != self.host).then(|| (self.host.min(other), self.host.max(other)))
    }

    /// Runs until the hospital's workload is done.
    pub(super) async fn run_reviews(&self, mut rng: ChaCha8Rng) {
        let (Some(pair), mut has_signed) = (self.review_pair(), false) else { return };
        while self.pause_at_work(&mut rng).await {
            self.review_errand(pair, &mut has_signed, &mut rng).await.unwrap_or_else(|error| self.judge(&error));
        }
    }

    async fn review_errand(&self, pair: (Host, Host), has_signed: &mut bool, rng: &mut ChaCha8Rng) -> Result<()> {
        // Staff do not repeat what the status says may still come back.
        if !self.site.exchange.messages.unanswered()?.is_empty() {
            return Ok(());
        }
        let ((holder, reviewer), mut contracts) = (pair, self.site.contracts.list(&self.caller())?);
        contracts.retain(|it| it.terms.purposes == [u16::from(Purpose::QualityReview)]);
        if contracts.iter().any(|it| it.state == ContractState::InForce) {
            return if self.host == holder { self.assign(reviewer, rng).await } else { self.review(holder, rng).await };
        }
        if !*has_signed {
            *has_signed = self.sign_for_reviews(reviewer, contracts.first()).await?;
        }
        Ok(())
    }

    /// Returns whether this hospital's part is done.
    async fn sign_for_reviews(&self, reviewer: Host, proposed: Option<&Contract>) -> Result<bool> {
        let (contracts, caller) = (&self.site.contracts, self.caller());
        let signed = match (proposed, self.host == reviewer) {
            (Some(proposed), true) => {
                self.sign_in(REVIEWER, Role::QualityReviewer).await?;
                contracts.agree(&caller, proposed.terms.contract).await
            }
            (None, false) => {
                let (with, purposes) =
                    (vec![self.world.founding.identity(reviewer).site.clone()], vec![Purpose::QualityReview]);
                contracts.propose(&caller, ProposeContract { with, purposes, offline_ms: OFFLINE_MS, days: DAYS }).await
            }
            _ => return Ok(false),
        };
        match signed {
            Ok(_) | Err(SiteError::Contract(ContractError::Pending)) => Ok(true),
            Err(error) => Err(error),
        }
    }

    /// Creates an account through an identity provider, which needs no password hash.
    pub(super) async fn sign_in(&self, name: &str, role: Role) -> Result<()> {
        self.sign_in_at(self.caller().site, name, role).await
    }

    pub(super) async fn sign_in_at(&self, site: tessera_consensus::SiteId, name: &str, role: Role) -> Result<()> {
        let user = ExternalUser {
            issuer: "simulated".into(),
            subject: name.into(),
            name: name.into(),
            display_name: String::new(),
            grant: Some(Grant { site, roles: BTreeSet::from([role]), title: None }),
            authenticated_ago_ms: None,
            has_second_factor: false,
        };
        self.site.users.sign_in.sign_in_external(&user, "simulated").await.map(drop)
    }

    fn acknowledge_review(&self, holder: Host, id: AssignmentId, fact: &str, change: impl FnOnce(&mut Review)) {
        self.hold(id.as_bytes(), fact);
        change(self.witness.casebook().reviews(holder).entry(id).or_default());
    }

    /// The holder rectifies a problem, cancels an assignment, or draws another study.
    async fn assign(&self, reviewer: Host, rng: &mut ChaCha8Rng) -> Result<()> {
        let (service, caller) = (&self.site.exchange.peer_review, self.caller());
        let known = service.list(&caller)?;
        let open = known.iter().find(|it| service.assignments.state(it) == AssignmentState::Open);
        if let Some(id) = known.iter().find(|it| it.awaits_rectification()).map(|it| it.terms.id) {
            let action = format!("action {}", rng.random::<u32>());
            service.rectify(&caller, &id.to_string(), &action).await?;
            self.acknowledge_review(self.host, id, &action, |review| review.action = Some(action.clone()));
        } else if let Some(id) = open.filter(|_| rng.random_ratio(1, 4)).map(|it| it.terms.id) {
            service.cancel(&caller, &id.to_string()).await?;
            self.acknowledge_review(self.host, id, CANCELLED, |review| review.is_cancelled = true);
        } else if known.len() < ASSIGNMENTS_MAX {
            let name = if rng.random_ratio(1, 4) { UNKNOWN_REVIEWER } else { REVIEWER };
            let day = Day::parse(STUDY_DATE).expect("a date");
            let request = DrawRequest {
                from: day,
                until: day,
                count: 1,
                reviewers: vec![(UserId::parse(name)?, self.world.founding.identity(reviewer).site.clone())],
                modality: None,
                seed: Some(known.len().to_string()),
                days: DAYS,
                is_dry_run: false,
            };
            let drawn = service.draw(&caller, request).await?.assignments;
            drawn.iter().for_each(|it| self.acknowledge_review(self.host, it.terms.id, EXISTS, |_| ()));
        }
        Ok(())
    }

    async fn review(&self, holder: Host, rng: &mut ChaCha8Rng) -> Result<()> {
        let service = &self.site.exchange.peer_review;
        let caller = Caller { user: REVIEWER.into(), role: Role::QualityReviewer, is_confined: true, ..self.caller() };
        let open = service.list(&caller)?.into_iter().find(|it| service.assignments.state(it) == AssignmentState::Open);
        let Some(id) = open.map(|it| it.terms.id) else { return Ok(()) };
        let problem = format!("problem {}", rng.random::<u32>());
        service.submit_finding(&caller, &id.to_string(), Grade::C, &problem, DAYS).await?;
        self.acknowledge_review(holder, id, &problem, |review| review.problem = Some(problem.clone()));
        Ok(())
    }
}
