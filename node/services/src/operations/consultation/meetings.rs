//! Live meetings on a case.

use tessera_api::Result;
use tessera_api::consultation::Participant;
use tessera_api::meetings::{
    Meeting, MeetingAction, MeetingApi, MeetingAttendance, MeetingCommand, MeetingGuest, MeetingMark, MeetingMember,
    MeetingMinute, MeetingPresence, MeetingScene, MeetingStrike, MeetingView,
};
use tessera_base::time::rfc3339;
use tessera_consensus::SiteId;
use tessera_site::features::consultation::meetings::MeetingStep;
use tessera_site::features::consultation::meetings::wire::{Command, Plan, Scene, View};
use tessera_site::features::consultation::{Case, ConsultationError};
use tessera_site::{Caller, SiteError};

use super::{marks, parse_time};
use crate::operations::{Operations, parse_field};

impl Operations {
    fn meeting_shown(&self, caller: &Caller, case: &Case, hospitals: &[SiteId]) -> Option<Meeting> {
        let (meeting, may_join) = (&case.state.meeting, case.may_join(caller));
        let plan = meeting.plan.as_ref()?;
        let members = case
            .state
            .meeting_members()
            .map(|it| MeetingMember { person: self.participant(&it.offer.expert), state: it.state.into() });
        let attendance = meeting
            .attendance
            .iter()
            .map(|(it, at)| MeetingAttendance { person: self.participant(it), joined: rfc3339(at.0) });
        let after_signing = case.minutes_after_signing();
        let minutes = meeting.minutes.iter().map(|it| MeetingMinute {
            id: it.id.to_string(),
            by: self.participant(&it.by),
            time: rfc3339(it.at.0),
            text: it.content.clone(),
            struck: meeting
                .struck
                .get(&it.id)
                .map(|(by, at)| MeetingStrike { by: self.participant(by), time: rfc3339(at.0) }),
            after_signing: after_signing.iter().any(|late| late.id == it.id),
        });
        let drawn = case.meeting_marks().map(|it| MeetingMark {
            mark: marks::shown(it.content.clone()),
            by: self.participant(&it.by),
            version: it.id.to_string(),
        });
        Some(Meeting {
            time: rfc3339(plan.at.0),
            agenda: plan.agenda.clone(),
            link: if may_join || case.is_hosted_by(caller) { plan.link.clone() } else { String::new() },
            open: meeting.is_open,
            may_join,
            may_minute: self.consultations().may_contribute(caller, case),
            may_strike: case.may_strike(caller),
            hospitals: hospitals.iter().map(ToString::to_string).collect(),
            members: members.collect(),
            attendance: attendance.collect(),
            minutes: minutes.collect(),
            marks: drawn.collect(),
        })
    }

    fn meeting_of(&self, caller: &Caller, case: &Case) -> Result<Meeting> {
        let hospitals = self.answer(self.consultations().guest_sites(caller, case))?;
        let shown = self.meeting_shown(caller, case, &hospitals);
        self.answer(shown.ok_or_else(|| SiteError::from(ConsultationError::NotFound)))
    }
}

impl MeetingApi for Operations {
    async fn meeting(&self, id: String) -> Result<Meeting> {
        let caller = self.caller();
        let case = self.answer(self.consultations().read(&caller, &id).await)?;
        self.meeting_of(&caller, &case)
    }

    async fn act_in_meeting(&self, id: String, action: MeetingAction) -> Result<Meeting> {
        let (service, caller) = (self.consultations(), self.caller());
        let step = match action {
            MeetingAction::Invite { site, user } => {
                let site: SiteId = parse_field("site", &site)?;
                let case = self.answer(service.invite(&caller, &id, &site, &user).await)?;
                return self.meeting_of(&caller, &case);
            }
            MeetingAction::Plan { time, agenda, link } => {
                MeetingStep::Plan(Plan { at: parse_time(&time)?, agenda, link })
            }
            MeetingAction::Remove { site, user } => MeetingStep::Remove((parse_field("site", &site)?, user)),
            MeetingAction::Join => MeetingStep::Join,
            MeetingAction::Minute { text } => MeetingStep::Minute(text),
            MeetingAction::Strike { id } => MeetingStep::Strike(parse_field("id", &id)?),
            MeetingAction::Mark { mark } => MeetingStep::Mark(Box::new(marks::parse_mark(*mark)?)),
            MeetingAction::Unmark { id } => MeetingStep::Unmark(id),
            MeetingAction::End => MeetingStep::End,
        };
        let case = self.answer(service.meet(&caller, &id, step).await)?;
        self.meeting_of(&caller, &case)
    }

    async fn find_meeting_guest(&self, id: String, body: MeetingGuest) -> Result<Participant> {
        let site: SiteId = parse_field("site", &body.site)?;
        let guest = self.answer(self.consultations().find_guest(&self.caller(), &id, &site, &body.user).await)?;
        Ok(self.participant(&guest))
    }

    async fn watch_meeting(&self, id: String, after: Option<u32>) -> Result<MeetingScene> {
        let live = self.answer(self.consultations().watch_meeting(&self.caller(), &id, after).await)?;
        let (revision, connected) = (live.revision, live.scene.is_some());
        let Scene { present, presenter, view } = live.scene.unwrap_or_default();
        let present = present.into_iter().map(|it| MeetingPresence {
            presents: presenter.as_ref() == Some(&it.who),
            site: it.who.0.to_string(),
            user: it.who.1,
            has_images: it.has_images,
            asks: it.asks,
        });
        let view = view.map(|it| MeetingView { studies: it.studies, state: it.state });
        Ok(MeetingScene { revision, connected, present: present.collect(), view })
    }

    async fn steer_meeting(&self, id: String, command: MeetingCommand) -> Result<()> {
        let command = match command {
            MeetingCommand::Ask => Command::Ask,
            MeetingCommand::HandOver { site, user } => Command::HandOver((parse_field("site", &site)?, user)),
            MeetingCommand::Show { view } => Command::Show(View { studies: view.studies, state: view.state }),
            MeetingCommand::Leave => Command::Leave,
        };
        self.answer(self.consultations().steer_meeting(&self.caller(), &id, command))
    }
}
