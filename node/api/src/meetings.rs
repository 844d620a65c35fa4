//! Live meetings on a case.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::consultation::{Participant, ReadingState};
use crate::marks::ReadingMark;
use crate::operation::operations;

operations! {
    /// Meetings.
    pub trait MeetingApi {
        /// A case's meeting, with its attendance, annotations and minutes.
        #[http(Get "/consultations/{id}/meeting", Consultations)]
        async fn meeting(id: String) -> Meeting;

        /// Take a step in a case's meeting. Repeating a step adds nothing.
        #[http(Post "/consultations/{id}/meeting", Readings)]
        async fn act_in_meeting(id: String, body: MeetingAction) -> Meeting;

        /// Find the doctor whom an invitation would reach. Nothing of the case is sent.
        #[http(Post "/consultations/{id}/meeting/guest", Readings)]
        async fn find_meeting_guest(id: String, body: MeetingGuest) -> Participant;

        /// Who is present, and what the presenter shows. With the last revision as `after`, it waits up to 2 s for a
        /// change. The caller must have joined, and counts as present for 10 s.
        #[http(Get "/consultations/{id}/meeting/live?after", Readings)]
        async fn watch_meeting(id: String, after: Option<u32>) -> MeetingScene;

        /// Present, hand over or leave. A command may be lost; the scene shows its effect.
        #[http(Post "/consultations/{id}/meeting/live", Readings, NoContent)]
        async fn steer_meeting(id: String, body: MeetingCommand) -> ();
    }
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct MeetingGuest {
    pub site: String,
    pub user: String,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(tag = "action", rename_all = "kebab-case")]
pub enum MeetingAction {
    /// Opens a meeting, or changes the open one.
    Plan {
        time: String,
        agenda: String,
        /// The address for voice and video.
        #[serde(default)]
        link: String,
    },
    Invite {
        site: String,
        user: String,
    },
    /// Withdraws an invitation, or declines one's own.
    Remove {
        site: String,
        user: String,
    },
    Join,
    Minute {
        text: String,
    },
    /// Strikes an item of the minutes through. It stays in the record.
    Strike {
        id: String,
    },
    Mark {
        mark: Box<ReadingMark>,
    },
    Unmark {
        id: String,
    },
    End,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(tag = "command", rename_all = "kebab-case")]
pub enum MeetingCommand {
    /// Presents if nobody does, and otherwise asks to.
    Ask,
    HandOver {
        site: String,
        user: String,
    },
    Show {
        view: MeetingView,
    },
    Leave,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct MeetingView {
    /// The Study Instance UIDs that the presenter has open.
    pub studies: Vec<String>,
    /// The viewer's layout, slices, windows, zoom and pointer, in at most 16 KiB.
    pub state: String,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct MeetingScene {
    pub revision: u32,
    /// The requesting site's node is reachable, and has admitted the caller.
    pub connected: bool,
    pub present: Vec<MeetingPresence>,
    pub view: Option<MeetingView>,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct MeetingPresence {
    pub site: String,
    /// In lower case.
    pub user: String,
    pub has_images: bool,
    pub asks: bool,
    pub presents: bool,
}

/// The newest meeting's plan, and the record of all meetings on the case.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct Meeting {
    pub time: String,
    pub agenda: String,
    /// Empty unless the caller may join or hosts.
    pub link: String,
    pub open: bool,
    pub may_join: bool,
    /// The caller can add minutes and marks.
    pub may_minute: bool,
    /// The caller can strike their own minutes and remove their own marks, or anybody's as a host.
    pub may_strike: bool,
    /// The IDs of the sites whose doctors the caller can invite.
    pub hospitals: Vec<String>,
    pub members: Vec<MeetingMember>,
    pub attendance: Vec<MeetingAttendance>,
    pub minutes: Vec<MeetingMinute>,
    pub marks: Vec<MeetingMark>,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct MeetingMember {
    pub person: Participant,
    /// An invitation is `invited`, `declined`, `access-ended` or `closed`. The other states are a reader's.
    pub state: ReadingState,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct MeetingAttendance {
    pub person: Participant,
    pub joined: String,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct MeetingMinute {
    pub id: String,
    pub by: Participant,
    pub time: String,
    pub text: String,
    pub struck: Option<MeetingStrike>,
    /// It came too late for the newest signed report.
    pub after_signing: bool,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct MeetingStrike {
    pub by: Participant,
    pub time: String,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct MeetingMark {
    pub mark: ReadingMark,
    pub by: Participant,
    /// Differs after each change.
    pub version: String,
}
