//! Converts between FHIR's identifier systems and the issuers of patient IDs.

use tessera_base::config::Config;

/// Followed by an issuer as in DICOMweb's IssuerOfPatientID, percent-encoded.
const ISSUER_SYSTEM: &str = "urn:tessera:issuer:";
const RESIDENT_SYSTEM: &str = "urn:oid:2.16.156.10011.1.3";
const RESIDENT: &str = "resident";

pub fn system_of(issuer: &str) -> Option<String> {
    let encoded: String = form_urlencoded::byte_serialize(issuer.as_bytes()).collect();
    match issuer {
        "" => None,
        RESIDENT => Some(RESIDENT_SYSTEM.to_owned()),
        _ => Some(format!("{ISSUER_SYSTEM}{}", encoded.replace('+', "%20").replace("%3A", ":"))),
    }
}

/// Parses `SYSTEM|VALUE` into an issuer, which is empty without a system, and a patient ID. An unknown system is an
/// error, because an empty result would say that the patient has no studies.
pub fn parse(token: &str, config: &Config) -> Result<(String, String), String> {
    let (system, value) = token.split_once('|').unwrap_or(("", token));
    let cds = config.cds.clone().unwrap_or_default();
    let is_among = |systems: &[String]| {
        systems.iter().any(|known| known.trim_start_matches("urn:oid:") == system.trim_start_matches("urn:oid:"))
    };
    let issuer = match system.strip_prefix(ISSUER_SYSTEM) {
        Some(encoded) => form_urlencoded::parse(encoded.as_bytes()).map(|(issuer, _)| issuer).collect(),
        None if system.is_empty() => String::new(),
        None if system == RESIDENT_SYSTEM || is_among(&cds.resident_id_systems) => RESIDENT.to_owned(),
        None if is_among(&cds.patient_id_systems) => config.default_site().issuer.clone(),
        None => return Err(format!("unknown identifier system; use {RESIDENT_SYSTEM} or {ISSUER_SYSTEM}ISSUER")),
    };
    if value.trim().is_empty() || [value, issuer.as_str()].iter().any(|text| text.contains(['*', '?', ',', '\\', '\0']))
    {
        return Err("give one identifier, without wildcards".to_owned());
    }
    Ok((issuer, value.to_owned()))
}

#[cfg(test)]
mod tests {
    use tessera_archive::testing;

    use super::*;

    #[test]
    fn systems_name_issuers() {
        let mut config = testing::config();
        for issuer in ["CA", "resident", "passport:CHN", "甲县 医院", "a=b&c+d%"] {
            let token = format!("{}|1", system_of(issuer).expect("a system"));
            assert_eq!(parse(&token, &config), Ok((issuer.to_owned(), "1".to_owned())));
        }
        config.cds = Some(toml::from_str("patient_id_systems = ['1.2']").expect("a section"));
        let table = [("1", Some("")), ("|1", Some("")), ("urn:oid:1.2|1", Some("CA")), ("urn:oid:1.3|1", None)];
        for (token, issuer) in table.into_iter().chain(["", "*", "1,2", "urn:tessera:issuer:*|1"].map(|it| (it, None)))
        {
            assert_eq!(parse(token, &config).ok().map(|(issuer, _)| issuer).as_deref(), issuer, "{token}");
        }
    }
}
