//! The demo's live meeting of three hospitals.

use anyhow::ensure;
use tessera_api::meetings::{Meeting, MeetingAction, MeetingCommand, MeetingScene, MeetingView};
use tessera_base::time::{now_ms, rfc3339};

use super::account::{Account, Session};
use super::federation::{Federation, until};
use super::story::{B, C, say};

const MINUTE: &str = "结节较小，暂不手术，定期随访。（示例纪要）";

/// The township's doctor invites a surgeon, and the case's reader presents.
pub async fn hold(federation: &Federation, reader: &Session, id: &str, study: &str) -> anyhow::Result<()> {
    let host = Account::add(federation, (C, "meeting-host", "physician"), "测试全科医师".into(), None).await?;
    let surgeon = Account::add(federation, (B, "surgeon", "physician"), "测试胸外科医师".into(), None).await?;
    let (host, surgeon) = (host.sign_in(federation).await?, surgeon.sign_in(federation).await?);
    let (path, live) = (format!("/consultations/{id}/meeting"), format!("/consultations/{id}/meeting/live"));
    let plan =
        MeetingAction::Plan { time: rfc3339(now_ms()), agenda: "是否需要手术".into(), link: String::new() };
    let invitation = MeetingAction::Invite { site: federation.members[B].name.into(), user: "surgeon".into() };
    for action in [plan, invitation] {
        host.post::<Meeting>(&path, &action).await?;
    }
    for doctor in [&host, reader, &surgeon] {
        until("the invitation arrives", async || Ok(doctor.post::<Meeting>(&path, &MeetingAction::Join).await.ok()))
            .await?;
    }
    let view = MeetingView { studies: vec![study.into()], state: r#"{"panes":[]}"#.into() };
    until("all have their images and the presenter's view", async || {
        for command in [MeetingCommand::Ask, MeetingCommand::Show { view: view.clone() }] {
            reader.post::<()>(&live, &command).await?;
        }
        let mut all_follow = true;
        for doctor in [&host, reader, &surgeon] {
            let scene: MeetingScene = doctor.get(&live).await?;
            all_follow &= scene.view.as_ref() == Some(&view) && scene.present.iter().all(|it| it.has_images);
        }
        Ok(all_follow.then_some(()))
    })
    .await?;
    say("the surgeon is on no roster; each hospital has its own copy of the images, and only the view travels");
    surgeon.post::<Meeting>(&path, &MeetingAction::Minute { text: MINUTE.into() }).await?;
    until("the minutes reach the reader", async || {
        let meeting: Meeting = reader.get(&path).await?;
        Ok((meeting.attendance.len() == 3 && meeting.minutes.iter().any(|it| it.text == MINUTE)).then_some(()))
    })
    .await?;
    ensure!(!host.post::<Meeting>(&path, &MeetingAction::End).await?.open, "the meeting has not ended");
    say(format!("the attendance of 3 and the minutes stay with the case: {MINUTE}"));
    Ok(())
}
