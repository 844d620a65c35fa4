//! Writes the wrapper that every message has.

use super::xml::escape;

pub(super) const MESSAGE_ID: &str = "2.16.156.10011.2.5.1.1";
pub(super) const XSI: &str = "http://www.w3.org/2001/XMLSchema-instance";

pub(super) struct Transmission<'a> {
    pub namespace: &'a str,
    pub id: &'a str,
    pub time: &'a str,
    pub sender: &'a str,
    pub receiver: &'a str,
}

/// The attribute, or the mark of a value that is not known.
pub(super) fn known(attribute: &str, value: &str) -> String {
    if value.is_empty() { r#"nullFlavor="NI""#.to_owned() } else { format!(r#"{attribute}="{}""#, escape(value)) }
}

pub(super) fn identifier(tag: &str, root: &str, value: &str) -> String {
    format!(r#"<{tag} root="{root}" {}/>"#, known("extension", value))
}

impl Transmission<'_> {
    pub fn wrap(&self, interaction: &str, content: &str) -> String {
        let [namespace, time] = [self.namespace, self.time].map(escape);
        let [sender, receiver] =
            [self.sender, self.receiver].map(|it| identifier("item", "2.16.156.10011.2.5.1.3", it));
        let id = identifier("id", MESSAGE_ID, self.id);
        format!(
            r#"<{interaction} xmlns="{namespace}" xmlns:xsi="{XSI}" ITSVersion="XML_1.0">
{id}<creationTime value="{time}"/><interactionId root="2.16.156.10011.2.5.1.2" extension="{interaction}"/>
<processingCode code="P"/><processingModeCode/><acceptAckCode code="AL"/>
<receiver typeCode="RCV"><device classCode="DEV" determinerCode="INSTANCE"><id>{receiver}</id></device></receiver>
<sender typeCode="SND"><device classCode="DEV" determinerCode="INSTANCE"><id>{sender}</id></device></sender>
{content}
</{interaction}>"#
        )
    }
}
