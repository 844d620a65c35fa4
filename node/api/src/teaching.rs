//! Teaching cases, exercises and courses.

use serde::{Deserialize, Serialize};
use tessera_site::features::teaching::wire::{Audience, Stage};
use utoipa::ToSchema;

use crate::deidentified::{CopyClosure, DeidentifiedState};
use crate::marks::ReadingMark;
use crate::operation::operations;
use crate::states::states;

operations! {
    /// Each list asks the other hospitals, and names in `missing` those that did not answer.
    pub trait TeachingApi {
        /// Prefill a teaching case.
        #[http(Post "/teaching/form", Readings)]
        async fn teaching_form(body: TeachingSource) -> TeachingContent;

        /// Add a teaching case, or propose one to the holder of a consultation's study.
        #[http(Post "/teaching/cases", Readings)]
        async fn add_teaching_case(upload: NewTeachingCase) -> TeachingId;

        /// Search the teaching library.
        #[http(Post "/teaching/search", Readings)]
        async fn search_teaching(body: TeachingSearch) -> TeachingList;

        /// Read a teaching case, and start fetching its images.
        #[http(Get "/teaching/cases/{id}", Readings)]
        async fn teaching_case(id: String) -> TeachingCase;

        /// Edit a teaching case, which then needs a new check.
        #[http(Post "/teaching/cases/{id}", Readings, NoContent)]
        async fn edit_teaching_case(id: String, upload: TeachingEdit) -> ();

        /// Withdraw a teaching case, and delete its copies.
        #[http(Delete "/teaching/cases/{id}", Readings, NoContent)]
        async fn withdraw_teaching_case(id: String) -> ();

        /// Publish another person's teaching case after checking its text and images.
        #[http(Post "/teaching/cases/{id}/publication", Readings, NoContent)]
        async fn publish_teaching_case(id: String, body: TeachingCheck) -> ();

        /// Complete a teaching case. An exercise takes one report, and then shows its answer.
        #[http(Post "/teaching/cases/{id}/attempt", Readings)]
        async fn complete_teaching_case(id: String, body: LearnerReport) -> TeachingCase;

        /// List the courses.
        #[http(Get "/teaching/courses", Readings)]
        async fn list_courses() -> CourseList;

        /// Create a course, or change one of the caller's.
        #[http(Post "/teaching/courses", Readings)]
        async fn save_course(body: CoursePlan) -> TeachingId;

        /// Read a course, with the caller's progress.
        #[http(Get "/teaching/courses/{id}", Readings)]
        async fn read_course(id: String) -> Course;

        /// Delete a course and its recordings.
        #[http(Delete "/teaching/courses/{id}", Readings, NoContent)]
        async fn delete_course(id: String) -> ();

        /// Join or leave a course. Its teacher sees the progress of those who have joined.
        #[http(Post "/teaching/courses/{id}/enrolment", Readings, NoContent)]
        async fn enrol_in_course(id: String, body: CourseEnrolment) -> ();

        /// The learners' progress, for the teacher.
        #[http(Get "/teaching/courses/{id}/progress", Readings)]
        async fn course_progress(id: String) -> CourseProgress;

        /// Announce a recording of up to 512 parts.
        #[http(Post "/teaching/courses/{id}/recordings", Readings)]
        async fn add_recording(id: String, body: NewRecording) -> TeachingId;

        /// Delete a recording.
        #[http(Delete "/teaching/courses/{id}/recordings/{recording}", Readings, NoContent)]
        async fn delete_recording(id: String, recording: String) -> ();

        /// Upload a recording's next part, counted from 0.
        #[http(Post "/teaching/courses/{id}/recordings/{recording}/{part}", Readings, NoContent)]
        async fn add_recording_part(id: String, recording: String, part: String, upload: RecordingPart) -> ();

        /// Read a part of a recording.
        #[http(Get "/teaching/courses/{id}/recordings/{recording}/{part}", Readings)]
        async fn recording_part(id: String, recording: String, part: String) -> RecordingPart;
    }
}

states! {
    TeachingAudience from Audience { Private, Hospital, Alliance }
    TeachingStage from Stage { Private, Unchecked, Published, Closed }
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct TeachingId {
    pub id: String,
}

#[derive(Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct TeachingSource {
    /// One of this site's studies.
    pub study: String,
    /// Or a consultation with a signed report.
    pub consultation: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct TeachingHeading {
    pub title: String,
    pub specialty: String,
    pub body_part: String,
    /// From 1 to 3.
    pub difficulty: u8,
    pub is_exercise: bool,
    pub audience: TeachingAudience,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct TeachingAnswer {
    pub findings: String,
    pub diagnosis: String,
    /// How the diagnosis was confirmed.
    pub confirmation: String,
    pub discussion: String,
    /// At most 6. They have the original's UIDs in a new case, and the copy's afterwards.
    pub key_images: Vec<ReadingMark>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct TeachingContent {
    pub heading: TeachingHeading,
    pub history: String,
    pub answer: TeachingAnswer,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct NewTeachingCase {
    pub source: TeachingSource,
    pub content: TeachingContent,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct TeachingEdit {
    pub revision: u32,
    pub content: TeachingContent,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct TeachingCheck {
    /// The one that was checked.
    pub revision: u32,
    /// What lets the hospital teach with the study, for the audit trail.
    pub basis: String,
}

#[derive(Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct TeachingSearch {
    /// Each must occur in the modality, or in text that the caller may see.
    pub words: String,
    pub specialty: String,
    pub difficulty: Option<u8>,
    /// List this site's unpublished cases instead.
    pub unpublished: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct TeachingCard {
    pub id: String,
    pub site: String,
    pub heading: TeachingHeading,
    pub modalities: Vec<String>,
    pub diagnosis: Option<String>,
    pub author: String,
    pub stage: TeachingStage,
    pub added: String,
    /// A report of the original was corrected or withdrawn since the last edit or check.
    pub is_outdated: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct TeachingList {
    pub items: Vec<TeachingCard>,
    pub missing: Vec<String>,
    pub truncated: bool,
}

#[derive(Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct LearnerReport {
    pub findings: String,
    pub diagnosis: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct TeachingCase {
    pub card: TeachingCard,
    pub revision: u32,
    pub history: String,
    /// An exercise has none until the caller has submitted a report.
    pub answer: Option<TeachingAnswer>,
    /// The copy's Study Instance UID, for DICOMweb.
    pub study: String,
    pub images: DeidentifiedState,
    pub closure: Option<CopyClosure>,
    /// Images of the original that the copy lacks.
    pub left_out: u32,
    pub completed: Option<String>,
    pub report: Option<LearnerReport>,
    pub may_edit: bool,
    pub may_publish: bool,
    pub may_withdraw: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct CourseSummary {
    pub id: String,
    pub site: String,
    pub title: String,
    pub description: String,
    pub audience: TeachingAudience,
    pub teacher: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct CourseList {
    pub items: Vec<CourseSummary>,
    pub missing: Vec<String>,
    pub truncated: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct PlannedCase {
    pub id: String,
    /// YYYY-MM-DD.
    pub due: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct CoursePlan {
    /// The course to change.
    pub id: Option<String>,
    pub title: String,
    pub description: String,
    pub audience: TeachingAudience,
    /// At most 50, in order.
    pub cases: Vec<PlannedCase>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct CourseCase {
    pub id: String,
    pub due: Option<String>,
    /// None if the case cannot be opened now.
    pub card: Option<TeachingCard>,
    pub completed: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct CourseRecording {
    pub id: String,
    pub name: String,
    pub parts: u32,
    pub is_complete: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct Course {
    pub summary: CourseSummary,
    pub cases: Vec<CourseCase>,
    pub recordings: Vec<CourseRecording>,
    pub missing: Vec<String>,
    pub is_teacher: bool,
    pub is_enrolled: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct CourseEnrolment {
    pub enrolled: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct LearnerProgress {
    pub site: String,
    pub user: String,
    pub name: String,
    /// A time for each of the course's cases, which is empty until it is completed.
    pub completed: Vec<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct CourseProgress {
    pub items: Vec<LearnerProgress>,
    pub missing: Vec<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct NewRecording {
    pub name: String,
    pub parts: u32,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct RecordingPart {
    /// At most 400 KiB, in base64.
    pub file: String,
}
