//! The registration page, and the site's telephone number.

use tessera_api::Result;
use tessera_api::internal::{BookingListApi, BookingListView, BookingView};
use tessera_api::reception::{Booking, Bookings, NewBooking, ReceptionApi, Referral, SitePhone};
use tessera_base::internal::spawn_blocking;
use tessera_base::time::rfc3339;
use tessera_site::features::orders::{self as site, Contacts, StatedPatient};
use tessera_site::internal::{awaits_first_check, booking_gist, order_alerts};

use super::policy::site_named;
use super::{Operations, parse_field};

fn parsed(form: NewBooking) -> Result<site::NewBooking> {
    let NewBooking { patient: chosen, resident_id, name, sex, birth_date, patient_phone, phone, .. } = form;
    Ok(site::NewBooking {
        patient: StatedPatient { chosen, resident_id, name, sex, birth_date },
        item: form.item,
        date: form.date,
        urgency: if form.urgency.is_empty() { None } else { Some(parse_field("urgency", &form.urgency)?) },
        history: form.history,
        clinician: form.clinician,
        contacts: Contacts { patient_phone, phone },
    })
}

fn shown(
    site::Booking { order, contacts, resident_id, prompted, has_unmatched_study, studies, .. }: site::Booking,
) -> Booking {
    let details = order.details.clone();
    Booking {
        accession: details.accession,
        study_uid: order.study_uid.clone(),
        patient_id: details.patient.patient_id,
        procedure: details.procedure_text,
        state: order.state.into(),
        prompt: prompted.map(Into::into),
        has_unmatched_study,
        is_reported: false,
        studies,
        registered: rfc3339(order.placed.0),
        form: NewBooking {
            patient: order.patient.reveal_command_form(),
            resident_id: resident_id.map(|it| it.reveal().to_owned()).unwrap_or_default(),
            name: details.patient.name,
            sex: details.patient.sex,
            birth_date: details.patient.birth_date,
            patient_phone: contacts.patient_phone,
            item: details.procedure_code,
            date: details.scheduled_date,
            urgency: order.urgency().to_string(),
            history: details.reason,
            clinician: details.clinician,
            phone: contacts.phone,
        },
    }
}

impl BookingListApi for Operations {
    async fn list_bookings(&self) -> Result<BookingListView> {
        let (bookings, truncated) = self.answer(self.site.feeds.reception.list(&self.caller()).await)?;
        let this = self.clone();
        let items = spawn_blocking(move || this.booking_views(bookings)).await?;
        Ok(BookingListView { items: self.answer(items)?, truncated })
    }
}

impl Operations {
    fn booking_views(&self, bookings: Vec<site::Booking>) -> tessera_site::Result<Vec<BookingView>> {
        let orders = Vec::from_iter(bookings.iter().map(|booking| booking.order.clone()));
        let alerts = order_alerts(&self.site.screening(), &self.caller(), &orders)?;
        let mut views = Vec::new();
        for (booking, alert) in bookings.into_iter().zip(alerts) {
            let is_reported = self.site.exchange.consultations.are_reported(&booking.studies)?;
            let is_checking = awaits_first_check(&booking.order);
            let findings = booking_gist(&self.site, &self.caller(), &booking.studies)?.map(Into::into);
            let booking = Booking { is_reported, ..shown(booking) };
            views.push(BookingView { booking, alert: self.alert_shown(alert), is_checking, findings });
        }
        Ok(views)
    }
}

impl ReceptionApi for Operations {
    async fn list_bookings(&self) -> Result<Bookings> {
        let list = BookingListApi::list_bookings(self).await?;
        Ok(Bookings { items: list.items.into_iter().map(|view| view.booking).collect(), truncated: list.truncated })
    }

    async fn add_booking(&self, body: NewBooking) -> Result<Booking> {
        let new = parsed(body)?;
        self.answer(self.site.feeds.reception.register(&self.caller(), None, new).await).map(shown)
    }

    async fn correct_booking(&self, accession: String, body: NewBooking) -> Result<Booking> {
        let (new, corrected) = (parsed(body)?, Some(accession.as_str()));
        self.answer(self.site.feeds.reception.register(&self.caller(), corrected, new).await).map(shown)
    }

    async fn cancel_booking(&self, accession: String) -> Result<Booking> {
        self.answer(self.site.feeds.reception.cancel(&self.caller(), &accession).await).map(shown)
    }

    async fn study_referral(&self, study: String) -> Result<Referral> {
        let (referral, history) = self.answer(self.consultations().referral(&self.caller(), &study).await)?;
        Ok(Referral { history, urgency: referral.urgency.into(), phone: referral.phone })
    }

    fn site_phone(&self) -> Result<SitePhone> {
        Ok(SitePhone { phone: self.answer(self.site.orders.site_phone(&self.caller().site))? })
    }

    async fn set_site_phone(&self, site: Option<String>, body: SitePhone) -> Result<SitePhone> {
        let (caller, site) = (self.caller(), site_named(site.as_deref())?);
        Ok(SitePhone { phone: self.answer(self.site.orders.set_site_phone(&caller, site, &body.phone).await)? })
    }
}
