//! Finds the objects whose text a program would misread if it believed their Specific Character Set.

use dicom_dictionary_std::tags;

use crate::charset::{CharacterSet, CharacterSets, CharsetVerdict, Declaration};
use crate::facts::{Damage, ObjectFacts};
use crate::source::Source;
use crate::syntax::TransferSyntax;
use crate::walk::{Token, WalkError, Walker};

const DECLARATION_BYTES_MAX: usize = 1024;

/// Whether the data set needs [`crate::correction::redeclare`], and would lose nothing by it.
pub fn needs_redeclaring(
    source: Box<dyn Source + '_>,
    syntax: &TransferSyntax,
    facts: &ObjectFacts,
) -> Result<bool, WalkError> {
    let used = facts.charset.used();
    let loses_text = matches!(facts.charset, CharsetVerdict::Undecodable { .. }) && !used.first().stands_alone();
    if loses_text || matches!(facts.damage, Some(Damage::Broken { .. } | Damage::TooDeep)) {
        return Ok(false);
    }
    let mut walker = Walker::new(source, syntax.encoding());
    while let Some(token) = walker.next()? {
        if matches!(token, Token::Element(it) if it.tag == tags::SPECIFIC_CHARACTER_SET) {
            return Ok(!declares(&walker.value_head(DECLARATION_BYTES_MAX)?, used));
        }
        walker.skip_attribute(&token)?;
    }
    Ok(!declares(b"", used))
}

/// Whether `value` names these sets by their defined terms.
fn declares(value: &[u8], used: &CharacterSets) -> bool {
    let declaration = Declaration::parse(value);
    let is_single = used.iter().count() == 1;
    let is_defined = |(term, set): (&str, CharacterSet)| match set {
        // Devices exceed these two repertoires, and leave out the escape sequences.
        CharacterSet::Gbk | CharacterSet::SimplifiedChinese => false,
        _ if term.is_empty() || (is_single && term == set.term()) => true,
        _ => !set.stands_alone() && term == set.term().replace("ISO_IR", "ISO 2022 IR"),
    };
    declaration.sets() == Some(used) && declaration.text().split('\\').map(str::trim).zip(used.iter()).all(is_defined)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_true_declaration_in_defined_terms_stays() {
        for (declared, used, stays) in [
            ("", "", true),
            ("GB18030 ", "GB18030", true),
            ("ISO_IR 100", "ISO_IR 100", true),
            ("\\ISO 2022 IR 87", "\\ISO 2022 IR 87", true),
            ("", "GB18030", false),
            ("ISO_IR 100", "GB18030", false),
            ("UTF-8", "ISO_IR 192", false),
            ("\\ISO 2022 IR 58", "\\ISO 2022 IR 58", false),
            ("GB18030\\ISO_IR 192", "GB18030\\ISO_IR 192", false),
        ] {
            assert_eq!(declares(declared.as_bytes(), &CharacterSets::parse(used).unwrap()), stays, "{declared}");
        }
    }
}
