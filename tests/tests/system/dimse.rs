//! The node as a DIMSE service provider, with DCMTK and pynetdicom as its devices.

mod commitment;
mod find;
mod outside;
mod retrieve;
mod tls;

use serde_json::{Value, json};
use tessera_tests::{A, ALLIANCE, Node, Outcome, Scratch, dcmtk, free_port, python};

const IMAGE_CLASS: &str = "1.2.840.10008.5.1.4.1.1.7";
const CLINIC: &str = "[[site]]\nid = 'clinic'\nlegal_name = 'Clinic'\nissuer = 'CLINIC'\nae_title = 'CLINIC'";

/// A node with a second site, `clinic`, which has the AE title CLINIC.
fn node_with_two_sites(scratch: &Scratch) -> Node {
    let node = Node::init(scratch, ALLIANCE[A]);
    append_config(&node, CLINIC);
    node
}

fn append_config(node: &Node, text: &str) {
    let file = node.directory.join("tessera.toml");
    let before = std::fs::read_to_string(&file).expect("the configuration");
    std::fs::write(&file, format!("{before}\n{text}\n")).expect("written");
}

fn words(text: &str) -> Vec<&str> {
    text.split_whitespace().collect()
}

/// Runs a DCMTK client as WS. The node's address follows the options.
fn client(tool: &str, port: u16, options: &str) -> Outcome {
    dcmtk(tool, &words(&format!("-v -aet WS -aec TESSERA {options} 127.0.0.1 {port}")))
}

/// The device WS of `dimse_client.py`, registered with every permission.
pub struct Workstation {
    node_port: u16,
    own_port: u16,
}

impl Workstation {
    pub fn register(node: &Node) -> Self {
        let (own_port, allow) = (free_port(), "store,find,move,get,worklist,commit");
        node.run(&["ae", "add", "WS", "--address", &format!("127.0.0.1:{own_port}"), "--allow", allow]).success();
        Self { node_port: node.dicom, own_port }
    }

    fn perform_all(&self, steps: &[Value]) -> Vec<Value> {
        let arguments = [self.node_port.to_string(), self.own_port.to_string(), json!(steps).to_string()];
        let answers = python("dimse_client.py", &arguments).success().json_lines();
        assert_eq!(answers.len(), steps.len());
        answers
    }

    pub fn perform<const N: usize>(&self, steps: [Value; N]) -> [Value; N] {
        self.perform_all(&steps).try_into().expect("an answer for each step")
    }
}

/// Adds the fields of `more` to an object.
fn with(mut object: Value, more: Value) -> Value {
    object.as_object_mut().expect("an object").extend(more.as_object().expect("an object").clone());
    object
}

/// A step of `dimse_client.py`.
fn request(operation: &str, level: &str, keys: Value) -> Value {
    let model = if level == "PATIENT" { "patient" } else { "study" };
    json!({"do": operation, "model": model, "to": "WS", "keys": with(keys, json!({"QueryRetrieveLevel": level}))})
}

/// One attribute of each match, or else of each received object, sorted.
fn values(answer: &Value, keyword: &str) -> Vec<String> {
    let list = |name: &str| answer[name].as_array().into_iter().flatten();
    let all = list("pending").map(|it| &it["data"]).chain(list("received"));
    let mut values: Vec<_> = all.filter_map(|it| Some(it[keyword].as_str()?.to_owned())).collect();
    values.sort();
    values
}
