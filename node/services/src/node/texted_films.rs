//! The operations on films that are sent by text message.

use std::sync::Arc;

use tessera_api::Result;
use tessera_api::internal::{
    FilmSubscription, FilmSubscriptions, IssuedFilmSubscription, NewFilmSubscription, TextedFilmApi, UnsentFilm,
    UnsentFilmReason,
};
use tessera_api::patient_request::PatientRequest;
use tessera_api::setup::SmsTrial;
use tessera_base::time::rfc3339;
use tessera_dicom::charset::display_name;
use tessera_site::internal::{LeftFilm, NewSubscription, SubscriptionStatus, TextedFilms, texted_films};

use super::Context;
use super::film::identity_check_of;
use crate::film::link_state;
use crate::sms::TextKind;

fn subscription(status: SubscriptionStatus) -> FilmSubscription {
    FilmSubscription {
        id: status.id,
        state: link_state(status.state),
        phone_ending: status.phone_ending,
        confirmed: rfc3339(status.confirmed_ms),
        confirmed_by: status.confirmed_by,
    }
}

fn unsent_film(LeftFilm { study, reason, reported_ms }: LeftFilm) -> UnsentFilm {
    UnsentFilm {
        study_uid: study.description.study,
        patient_name: display_name(&study.description.patient_name),
        patient_id: study.description.patient_id,
        study_date: study.description.study_date,
        modalities: study.modalities.into_iter().collect(),
        reported: rfc3339(reported_ms),
        reason: reason.into(),
    }
}

impl TextedFilmApi for Context {
    async fn subscribe_to_films(&self, body: NewFilmSubscription) -> Result<IssuedFilmSubscription> {
        let identity_check = identity_check_of(body.identity_check);
        let request = NewSubscription { patient: body.patient, phone: body.phone, identity_check, note: body.note };
        let issued = self.operations.answer(self.texted_films().subscribe(&self.issuer(), request).await)?;
        Ok(IssuedFilmSubscription {
            subscription: subscription(issued.status),
            code: issued.code,
            hospital: issued.hospital,
        })
    }

    async fn find_film_subscriptions(&self, body: PatientRequest) -> Result<FilmSubscriptions> {
        let films = self.texted_films();
        let found = self.operations.answer(films.subscriptions(&self.caller, &body.patient).await)?;
        Ok(FilmSubscriptions {
            is_offered: films.is_offered(&self.caller.site)?,
            subscriptions: found.into_iter().map(subscription).collect(),
        })
    }

    async fn withdraw_film_subscription(&self, id: String) -> Result<()> {
        self.operations.answer(self.texted_films().withdraw(&self.caller, &id).await)
    }

    async fn unsent_films(&self) -> Result<Vec<UnsentFilm>> {
        let left = self.operations.answer(self.texted_films().left_to_desk(&self.caller).await)?;
        Ok(left.into_iter().map(unsent_film).collect())
    }

    async fn film_cautions(&self, study: String) -> Result<Vec<UnsentFilmReason>> {
        let reasons = self.operations.answer(self.texted_films().cautions(&self.caller, &study).await)?;
        Ok(reasons.into_iter().map(UnsentFilmReason::from).collect())
    }

    async fn try_film_sms(&self, body: SmsTrial) -> Result<()> {
        self.send_trial(TextKind::Film, &body.phone).await
    }
}

impl Context {
    pub(crate) fn texted_films(&self) -> &Arc<TextedFilms> {
        texted_films(self.desk())
    }
}
