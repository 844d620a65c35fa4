//! Debian's Orthanc as a hospital's PACS, on loopback or in a network namespace, with DICOMweb below `/dicom-web`.

use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};

use crate::{Client, Place, Process, Reply, START_DEADLINE, Scratch, cache_folder, free_port, retrieve};

pub struct Orthanc {
    // Dropped first, so that it can show its log and releases its folder.
    process: Option<Process>,
    scratch: Scratch,
    settings: Value,
    place: Option<Place>,
    pub ae_title: String,
    pub dicom_port: u16,
    pub http_port: u16,
}

impl Orthanc {
    /// Starts an empty PACS. `modalities` are the AE titles and loopback ports of those who may query it and to whom
    /// it can send; anybody may store. `settings` is an object of Orthanc's own configuration keys, such as
    /// `LimitFindResults`.
    #[track_caller]
    pub fn start(ae_title: &str, modalities: &[(&str, u16)], settings: Value) -> Orthanc {
        Orthanc::start_at(None, ae_title, modalities, settings)
    }

    /// The same in a place of a [`crate::Network`], where it listens on that namespace's addresses. Only
    /// [`Orthanc::load`] and commands that run there reach it.
    #[track_caller]
    pub fn start_at(place: Option<Place>, ae_title: &str, modalities: &[(&str, u16)], settings: Value) -> Orthanc {
        let (scratch, dicom_port, http_port) = (Scratch::new(), free_port(), free_port());
        let modalities = modalities.iter().map(|(title, port)| (*title, json!([title, "127.0.0.1", port])));
        let defaults = json!({
            "DicomAet": ae_title, "DicomPort": dicom_port, "DicomCheckCalledAet": true,
            "DicomModalities": modalities.collect::<Value>(), "DefaultEncoding": "Utf8",
            "HttpPort": http_port, "HttpThreadsCount": 4, "RemoteAccessAllowed": false, "AuthenticationEnabled": false,
            "StorageDirectory": scratch.folder("data"), "IndexDirectory": scratch.folder("data"),
            "SyncStorageArea": false, "Plugins": [cache_folder().join("orthanc/libOrthancDicomWeb.so")],
        });
        let ae_title = ae_title.to_owned();
        let mut orthanc =
            Orthanc { process: None, scratch, settings: defaults, place, ae_title, dicom_port, http_port };
        orthanc.restart_with(settings);
        orthanc
    }

    /// Kills it. What it has acknowledged stays.
    pub fn stop(&mut self) {
        self.process = None;
    }

    /// Starts it again on the same ports and data, after stopping it if it runs.
    #[track_caller]
    pub fn restart(&mut self) {
        self.restart_with(json!({}));
    }

    /// Restarts it with these configuration keys added or replaced.
    #[track_caller]
    pub fn restart_with(&mut self, settings: Value) {
        self.stop();
        for (key, value) in settings.as_object().expect("settings are a JSON object") {
            self.settings[key] = value.clone();
        }
        // The launcher confines the server to loopback, which a namespace makes unnecessary.
        let program = cache_folder().join(if self.place.is_some() { "orthanc/server" } else { "orthanc/Orthanc" });
        assert!(program.is_file(), "{} is missing: run tests/bootstrap.sh orthanc", program.display());
        let mut command = Command::new(program);
        command.arg(self.scratch.file("orthanc.json", self.settings.to_string())).env("TCP_NODELAY", "1");
        // An earlier run's log would pass for this start.
        self.scratch.file("orthanc.log", "");
        let mut process = Process::start("orthanc", self.scratch.path(), self.beside(command));
        process.wait_for_log("Orthanc has started", START_DEADLINE);
        self.process = Some(process);
    }

    /// Restarts it with statistics for SQLite's query planner. Without them, even a query by UID scans all studies.
    #[track_caller]
    pub fn analyse_index(&mut self) {
        self.stop();
        let mut command = Command::new(crate::python_program());
        command.args(["-c", "import sqlite3, sys; sqlite3.connect(sys.argv[1]).executescript('ANALYZE')"]);
        command.arg(self.scratch.folder("data").join("index"));
        crate::run(command).success();
        self.restart();
    }

    fn beside(&self, command: Command) -> Command {
        match self.place {
            Some(place) => place.inside(&command),
            None => command,
        }
    }

    /// Its DICOM address, as `HOST:PORT`.
    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.dicom_port)
    }

    pub fn url(&self, path: &str) -> String {
        format!("http://127.0.0.1:{}{path}", self.http_port)
    }

    /// A client of its REST API.
    pub fn rest(&self) -> Client {
        Client::at(self.url(""))
    }

    /// Registers a modality on loopback until the next restart.
    #[track_caller]
    pub fn add_modality(&self, ae_title: &str, port: u16) {
        let reply =
            self.rest().send("PUT", &format!("/modalities/{ae_title}"), Some(&json!([ae_title, "127.0.0.1", port])));
        assert_eq!(reply.status, 200, "{}", reply.text);
    }

    /// Stores these DICOM files, byte for byte.
    #[track_caller]
    pub fn load(&self, files: &[impl AsRef<Path>]) {
        let mut arguments = String::new();
        for file in files {
            let (url, file) = (self.url("/instances"), file.as_ref().display());
            arguments += &format!("next\nfail-with-body\nheader = Expect:\nurl = {url}\ndata-binary = \"@{file}\"\n");
        }
        let mut command = Command::new("curl");
        command.args(["--silent", "--show-error", "--fail-early", "--config"]);
        command.arg(self.scratch.file("upload.curl", arguments.trim_start_matches("next\n")));
        crate::run(self.beside(command)).success();
    }

    /// The UIDs of its studies, sorted. `LimitFindResults` does not apply.
    #[track_caller]
    pub fn studies(&self) -> Vec<String> {
        let studies = self.rest().get("/studies?expand").json();
        let mut uids: Vec<String> =
            list(&studies).map(|study| text(&study["MainDicomTags"]["StudyInstanceUID"])).collect();
        uids.sort();
        uids
    }

    /// The attributes of each instance of a study, by keyword, sorted by SOP Instance UID. A sequence is an array of
    /// objects. Empty if it does not have the study.
    #[track_caller]
    pub fn tags(&self, study_uid: &str) -> Vec<Value> {
        let rest = self.rest();
        let Some(study) = self.study_id(study_uid) else { return Vec::new() };
        let tags = rest.get(&format!("/studies/{study}/instances-tags?simplify")).json();
        let mut tags: Vec<Value> = tags.as_object().expect("tags by instance").values().cloned().collect();
        tags.sort_by_key(|tags| text(&tags["SOPInstanceUID"]));
        tags
    }

    /// Writes the files of a study below `to`.
    #[track_caller]
    pub fn download(&self, study_uid: &str, to: &Path) -> Vec<PathBuf> {
        retrieve(&self.url("/dicom-web"), &[study_uid], to)
    }

    #[track_caller]
    pub fn delete(&self, study_uid: &str) {
        let study = self.study_id(study_uid).expect("Orthanc has the study");
        self.rest().send("DELETE", &format!("/studies/{study}"), None).json();
    }

    /// Deletes an instance's file but not its index entry, and restarts, which empties Orthanc's own cache.
    #[track_caller]
    pub fn lose_file(&mut self, sop_instance: &str) {
        let all = self.rest().get("/instances?expand").json();
        let instance = list(&all).find(|it| it["MainDicomTags"]["SOPInstanceUID"] == sop_instance);
        let name = text(&instance.expect("Orthanc has the instance")["FileUuid"]);
        let file = self.scratch.folder("data").join(&name[..2]).join(&name[2..4]).join(&name);
        std::fs::remove_file(file).expect("the instance's file");
        self.restart();
    }

    /// Sends a study to a modality by C-STORE, and waits for the result.
    #[track_caller]
    pub fn send(&self, study_uid: &str, ae_title: &str) -> Reply {
        let study = self.study_id(study_uid).expect("Orthanc has the study");
        self.rest().post(&format!("/modalities/{ae_title}/store"), &json!({"Resources": [study]}))
    }

    /// Orthanc's own identifier of a study, for its REST API.
    #[track_caller]
    pub fn study_id(&self, study_uid: &str) -> Option<String> {
        let studies = self.rest().get("/studies?expand").json();
        let study = list(&studies).find(|study| study["MainDicomTags"]["StudyInstanceUID"] == study_uid);
        study.map(|study| text(&study["ID"]))
    }
}

fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().expect("a JSON array").iter()
}

fn text(value: &Value) -> String {
    value.as_str().expect("a JSON string").to_owned()
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::*;
    use crate::small_objects;

    #[test]
    fn keeps_studies_across_a_restart_and_listens_on_loopback_only() {
        let scratch = Scratch::new();
        let samples = small_objects(&scratch.folder("in"), 1, 2, 2, "A");
        let mut pacs = Orthanc::start("PACS", &[], json!({"LimitFindResults": 1}));
        pacs.load(&samples.iter().map(|sample| &sample.file).collect::<Vec<_>>());
        for port in [pacs.dicom_port, pacs.http_port] {
            TcpListener::bind(("127.0.0.2", port)).expect("only 127.0.0.1 is taken");
        }
        pacs.stop();
        assert!(TcpStream::connect(pacs.address()).is_err());
        pacs.restart();
        let study = &samples[0].study;
        assert_eq!(pacs.studies().len(), 2);
        assert_eq!(pacs.tags(study)[1]["PatientID"], samples[0].patient_id.as_str());
        assert_eq!(pacs.download(study, &scratch.folder("out")).len(), 2);

        let other = Orthanc::start("OTHER", &[("PACS", pacs.dicom_port)], json!({}));
        pacs.add_modality("OTHER", other.dicom_port);
        pacs.send(study, "OTHER").json();
        assert_eq!(other.studies(), [study.as_str()]);
        pacs.delete(study);
        assert!(pacs.tags(study).is_empty());
    }
}
