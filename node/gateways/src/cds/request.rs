//! The hooks that are served, and the parts of their requests that are used.

use serde::Deserialize;
use serde_json::Value;

use super::fhir::{list, referenced_id, text};
use super::{Result, malformed};

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Hook {
    OrderSelect,
    OrderSign,
}

impl Hook {
    pub const ALL: [Self; 2] = [Self::OrderSelect, Self::OrderSign];

    pub fn name(self) -> &'static str {
        match self {
            Self::OrderSelect => "order-select",
            Self::OrderSign => "order-sign",
        }
    }

    pub fn service_id(self) -> String {
        format!("recognition-{}", self.name())
    }
}

/// `fhirServer` and `fhirAuthorization` are deliberately not read.
#[derive(Deserialize)]
pub struct HookRequest {
    hook: String,
    context: HookContext,
    #[serde(default)]
    prefetch: Value,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct HookContext {
    user_id: String,
    patient_id: String,
    draft_orders: Value,
    selections: Option<Vec<String>>,
}

/// Whether a selection refers to an entry of the bundle.
fn selects(selection: &str, entry: &Value) -> bool {
    let resource_type = text(&entry["resource"]["resourceType"]).unwrap_or_default();
    entry["fullUrl"] == selection
        || referenced_id(selection, resource_type).is_some_and(|id| entry["resource"]["id"] == id)
}

impl HookRequest {
    /// The ServiceRequests that the hook is about.
    pub fn orders(&self, hook: Hook) -> Result<Vec<&Value>> {
        if self.hook != hook.name() {
            return Err(malformed(format!("hook must be {} for this service", hook.name())));
        }
        if self.context.draft_orders["resourceType"] != "Bundle" {
            return Err(malformed("context.draftOrders must be a FHIR Bundle"));
        }
        let mut entries: Vec<&Value> = list(&self.context.draft_orders["entry"]).iter().collect();
        if hook == Hook::OrderSelect {
            let selections = self.context.selections.as_ref();
            let selections = selections.ok_or_else(|| malformed("order-select needs context.selections"))?;
            if !selections.iter().all(|selection| entries.iter().any(|entry| selects(selection, entry))) {
                return Err(malformed("context.selections must name entries of draftOrders, as in ServiceRequest/1"));
            }
            entries.retain(|entry| selections.iter().any(|selection| selects(selection, entry)));
        }
        let resources = entries.into_iter().map(|entry| &entry["resource"]);
        let orders: Vec<&Value> = resources.filter(|resource| resource["resourceType"] == "ServiceRequest").collect();
        let mut subjects =
            orders.iter().filter_map(|order| referenced_id(text(&order["subject"]["reference"])?, "Patient"));
        if subjects.any(|subject| subject != self.patient_id()) {
            return Err(malformed("the subject of every order must be the patient of context.patientId"));
        }
        Ok(orders)
    }

    pub fn patient_id(&self) -> &str {
        let given = self.context.patient_id.trim();
        referenced_id(given, "Patient").unwrap_or(given)
    }

    /// `None` if the client could not prefetch it.
    pub fn patient(&self) -> Option<&Value> {
        Some(&self.prefetch["patient"]).filter(|resource| resource["resourceType"] == "Patient")
    }

    /// The ID of the user's Practitioner. That of a PractitionerRole names no person, so the role must be prefetched.
    pub fn clinician(&self) -> Option<String> {
        let given = self.context.user_id.trim();
        let bare = Some(given).filter(|given| !given.is_empty() && !given.contains('/'));
        let role = &self.prefetch["user"];
        let is_users_role = referenced_id(given, "PractitionerRole").is_some_and(|id| role["id"] == id);
        let practitioner = text(&role["practitioner"]["reference"]).filter(|_| is_users_role).unwrap_or(given);
        referenced_id(practitioner, "Practitioner").or(bare).map(str::to_owned)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn request(hook: Hook, field: &str, value: Value) -> HookRequest {
        let entries = json!([
            {"resource": {"resourceType": "ServiceRequest", "id": "1", "subject": {"reference": "Patient/p1"}}},
            {"fullUrl": "urn:uuid:2", "resource": {"resourceType": "ServiceRequest", "id": "2"}},
            {"resource": {"resourceType": "MedicationRequest", "id": "1"}},
        ]);
        let orders = json!({"resourceType": "Bundle", "entry": entries});
        let mut context = json!({"userId": "Practitioner/d001", "patientId": "p1", "draftOrders": orders});
        context[field] = value;
        let prefetch = json!({"user": {"id": "8", "practitioner": {"reference": "Practitioner/d002"}}});
        serde_json::from_value(json!({"hook": hook.name(), "context": context, "prefetch": prefetch}))
            .expect("a request")
    }

    #[test]
    fn a_hook_is_about_the_signed_or_selected_service_requests() {
        for (hook, field, value, expected) in [
            (Hook::OrderSign, "selections", json!(["ServiceRequest/1"]), Some(vec!["1", "2"])),
            (Hook::OrderSign, "patientId", json!("Patient/p1"), Some(vec!["1", "2"])),
            (Hook::OrderSign, "patientId", json!("p2"), None),
            (Hook::OrderSign, "draftOrders", json!({"resourceType": "Bundle"}), Some(vec![])),
            (Hook::OrderSign, "draftOrders", json!([]), None),
            (Hook::OrderSelect, "selections", json!(["ServiceRequest/1"]), Some(vec!["1"])),
            (Hook::OrderSelect, "selections", json!(["urn:uuid:2"]), Some(vec!["2"])),
            (Hook::OrderSelect, "selections", json!(["MedicationRequest/1"]), Some(vec![])),
            (Hook::OrderSelect, "selections", json!(["ServiceRequest/3"]), None),
            (Hook::OrderSelect, "selections", Value::Null, None),
        ] {
            let request = request(hook, field, value.clone());
            let ids = |orders: Vec<&'_ Value>| json!(orders.iter().map(|order| &order["id"]).collect::<Vec<_>>());
            assert_eq!(request.orders(hook).ok().map(ids), expected.map(|ids| json!(ids)), "{field} {value}");
        }
    }

    #[test]
    fn the_clinician_is_the_practitioners_id() {
        for (user, expected) in [
            ("Practitioner/d001", Some("d001")),
            ("https://his.example/fhir/Practitioner/d001/_history/2", Some("d001")),
            ("d001", Some("d001")),
            ("PractitionerRole/8", Some("d002")),
            ("PractitionerRole/7", None),
            ("Practitioner/", None),
            ("", None),
        ] {
            assert_eq!(request(Hook::OrderSign, "userId", json!(user)).clinician().as_deref(), expected, "{user}");
        }
    }
}
