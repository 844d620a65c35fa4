//! Legal holds and deletion plans.

use tessera_api::Result;
use tessera_api::retention::{
    Approver, DeletionItem, DeletionPlan, HoldKind, HoldRelease, LegalHold, NewDeletionPlan, NewLegalHold, RetentionApi,
};
use tessera_base::time::rfc3339;
use tessera_policy::Identifier;
use tessera_site::SiteError;
use tessera_site::features::accounts::Credentials;
use tessera_site::features::retention::{Hold, Item, Listed, Plan, RetentionError, Target};

use super::Context;

fn hold(it: Hold) -> LegalHold {
    let dispute = it.is_for_dispute();
    let (kind, target) = match it.target {
        Target::Patient(text) => (HoldKind::Patient, text),
        Target::Study(uid) => (HoldKind::Study, uid),
        Target::Case(id) => (HoldKind::Case, id),
    };
    let (by, reason) = (it.justification.by, it.justification.reason);
    LegalHold { id: it.id, dispute, kind, target, time: rfc3339(it.at.0), by, reason, studies: it.studies_found }
}

fn plan(it: Plan) -> DeletionPlan {
    DeletionPlan {
        id: it.id,
        site: it.site.to_string(),
        years: it.years,
        time: rfc3339(it.at.0),
        by: it.justification.by,
        reason: it.justification.reason,
        state: <&str>::from(it.state).to_owned(),
        approvers: it.approvers,
        items: it.items,
        bytes: it.bytes,
        held: it.held,
        in_use: it.in_use,
        more: it.has_more,
        deleted: it.deleted,
        spared: it.spared,
    }
}

fn item((it, deleted): (Listed, bool)) -> DeletionItem {
    let (kind, id) = match it.item {
        Item::Evidence(uid, _) => ("evidence", uid),
        Item::Case(id) => ("case", id.to_string()),
        Item::Study(uid) => ("study", uid),
        Item::Referral(id) => ("referral", id.to_string()),
    };
    let patients = it.patients.iter().map(Identifier::reveal_command_form).collect();
    DeletionItem {
        kind: kind.to_owned(),
        id,
        patients,
        last_visit: it.last_visit.to_string(),
        bytes: it.bytes,
        deleted,
    }
}

impl RetentionApi for Context {
    async fn list_legal_holds(&self) -> Result<Vec<LegalHold>> {
        Ok(self.site().retention.holds(&self.caller).await?.into_iter().map(hold).collect())
    }

    async fn place_legal_hold(&self, body: NewLegalHold) -> Result<LegalHold> {
        let target = match body.kind {
            HoldKind::Patient => Target::Patient(body.target),
            HoldKind::Study => Target::Study(body.target),
            HoldKind::Case => Target::Case(body.target),
        };
        Ok(hold(self.site().retention.place_hold(&self.caller, target, &body.reason).await?))
    }

    async fn release_legal_hold(&self, id: String, body: HoldRelease) -> Result<()> {
        Ok(self.site().retention.release_hold(&self.caller, &id, &body.reason).await?)
    }

    async fn list_deletion_plans(&self) -> Result<Vec<DeletionPlan>> {
        Ok(self.site().retention.plans(&self.caller)?.into_iter().map(plan).collect())
    }

    async fn preview_deletion(&self, body: NewDeletionPlan) -> Result<DeletionPlan> {
        Ok(plan(self.site().retention.preview(&self.caller, body.years, &body.reason).await?))
    }

    async fn list_deletion_items(&self, id: String) -> Result<Vec<DeletionItem>> {
        Ok(self.site().retention.items(&self.caller, &id).await?.into_iter().map(item).collect())
    }

    async fn approve_deletion(&self, id: String) -> Result<DeletionPlan> {
        self.session.as_ref().ok_or_else(|| SiteError::from(RetentionError::SignInRequired))?;
        Ok(plan(self.site().retention.approve(&self.caller, &id).await?))
    }

    async fn approve_deletion_as(&self, id: String, approver: Approver) -> Result<DeletionPlan> {
        let (Approver { name, password, code }, sign_in) = (approver, &self.site().users.sign_in);
        let session = sign_in
            .sign_in(Credentials { name, password: password.into(), code, address: "the command line".into() })
            .await?;
        let approved = match sign_in.require_credentials(&session) {
            Ok(()) => self.site().retention.approve(&session.account.principal.caller(), &id).await,
            Err(error) => Err(error),
        };
        sign_in.sign_out(&session).await;
        Ok(plan(approved?))
    }

    async fn cancel_deletion(&self, id: String) -> Result<DeletionPlan> {
        Ok(plan(self.site().retention.cancel(&self.caller, &id).await?))
    }
}
