//! Which site, roles and title a user's claims grant.

use serde_json::{Value, json};
use tessera_base::config::{RoleMap, SiteConfig};
use tessera_policy::{Role, Title};
use tessera_site::features::accounts::Grant;

use super::claims::Claims;

fn granted(sites: &[&str], mapping: &Value, claims: Value) -> String {
    let config = json!({"issuer": "", "client_id": "", "redirect_url": "", "mapping": mapping});
    let sites: Value = sites.iter().map(|id| json!({"id": id, "legal_name": id, "issuer": id})).collect();
    let sites: Vec<SiteConfig> = serde_json::from_value(sites).expect("sites");
    let map = RoleMap::parse(&serde_json::from_value(config).expect("a section"), &sites).expect("valid");
    let claims = Claims::new(claims);
    let Some(Grant { site, roles, title }) = map.grant(|claim| claims.values(claim)) else { return "refused".into() };
    let words = roles.into_iter().map(Role::as_str).chain(title.map(Title::as_str));
    format!("{site}: {}", words.collect::<Vec<_>>().join(" "))
}

#[test]
fn roles_add_up_and_the_highest_title_applies() {
    let mapping = json!([
        {"value": "影像科", "roles": ["radiologist"], "title": "resident"},
        {"value": "doctors", "roles": ["physician"]},
        {"claim": "hr.rank", "value": "1", "title": "chief"},
    ]);
    for (claims, expected) in [
        (json!({"groups": "doctors"}), "county: physician"),
        (json!({"groups": ["影像科", "canteen", "doctors"]}), "county: physician radiologist resident"),
        (json!({"groups": ["影像科"], "hr": {"rank": 1}}), "county: radiologist chief"),
        (json!({"hr": {"rank": 1}}), "refused"),
        (json!({"groups": ["Doctors", "former-doctors", "physician"]}), "refused"),
        (json!({"groups": {"doctors": true}, "roles": ["doctors"]}), "refused"),
        (json!({}), "refused"),
    ] {
        assert_eq!(granted(&["county"], &mapping, claims.clone()), expected, "{claims}");
    }
}

#[test]
fn a_role_at_one_site_is_no_role_at_another() {
    let mapping = json!([
        {"value": "county-staff", "site": "county"},
        {"value": "clinic-admins", "site": "clinic", "roles": ["administrator"], "title": "chief"},
        {"value": "nurses", "roles": ["nurse"]},
    ]);
    for (groups, expected) in [
        (json!(["nurses"]), "refused"),
        (json!(["nurses", "county-staff"]), "county: nurse"),
        (json!(["nurses", "clinic-admins"]), "clinic: nurse administrator chief"),
        (json!(["clinic-admins", "county-staff", "nurses"]), "county: nurse"),
        (json!(["clinic-admins", "county-staff"]), "refused"),
    ] {
        assert_eq!(granted(&["county", "clinic"], &mapping, json!({"groups": groups})), expected, "{groups}");
    }
}
