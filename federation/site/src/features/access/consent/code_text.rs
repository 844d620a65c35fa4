//! Parses a consent code (`SITE/ABCD-EFGH-JKMN-PQRS`) as a person typed or pasted it.

use tessera_consensus::SiteId;
use tessera_federation::confirmation::PatientCode;

use crate::message;

const CODE_CHARS: usize = 16;

/// Why a text is not a consent code. The code is secret, so no message repeats it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CodeError {
    #[error("it must start with the ID of the issuing site and a slash")]
    NoSite,
    #[error("the part before the slash is not a site ID")]
    InvalidSite,
    #[error("{}", message!("{_0} is not a site of this federation"))]
    UnknownSite(SiteId),
    #[error("{}", message!("character {position} after the slash is {character:?}, which codes never contain"))]
    Character { position: usize, character: char },
    #[error("{}", message!("it has {_0} letters and digits after the slash instead of {CODE_CHARS}"))]
    Length(usize),
}

/// Case, character width, spaces and the kind and placement of dashes in the code do not matter.
pub(super) fn parse(text: &str) -> Result<(SiteId, PatientCode), CodeError> {
    let text: String = text.chars().filter_map(normalise).collect();
    let (site, code) = text.split_once('/').filter(|(site, _)| !site.is_empty()).ok_or(CodeError::NoSite)?;
    let site = site.to_ascii_lowercase().parse().map_err(|_| CodeError::InvalidSite)?;
    let code = code.replace('-', "");
    if let Some((index, character)) = code.chars().enumerate().find(|(_, character)| !is_code_character(*character)) {
        return Err(CodeError::Character { position: index + 1, character });
    }
    Ok((site, code.parse().map_err(|_| CodeError::Length(code.len()))?))
}

/// Crockford's base 32 has no U, and reads I, L and O as digits.
fn is_code_character(character: char) -> bool {
    character.is_ascii_alphanumeric() && !character.eq_ignore_ascii_case(&'U')
}

/// Undoes what input methods and word processors do to ASCII; `None` for spaces and invisible characters.
fn normalise(character: char) -> Option<char> {
    match character {
        _ if character.is_whitespace() => None,
        '\u{AD}' | '\u{200B}'..='\u{200F}' | '\u{2060}' | '\u{FEFF}' => None,
        '\u{2010}'..='\u{2015}' | '\u{2212}' | '\u{30FC}' | '\u{FE58}' | '\u{FE63}' => Some('-'),
        // Chinese input methods type the enumeration comma on the slash key.
        '\u{3001}' | '\u{2215}' => Some('/'),
        _ => Some(tessera_policy::half_width(character)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn harmless_variations_give_the_same_code() {
        let issued = parse("county-a/0123-4567-89AB-CDEF").expect("a code");
        assert_eq!((issued.0.as_str(), issued.1.reveal().as_str()), ("county-a", "0123-4567-89AB-CDEF"));
        for typed in [
            "COUNTY-A/0123-4567-89ab-cdef",
            " county-a / 0123 4567\t89AB CDEF\r\n",
            "county-a/0123456789ABCDEF",
            "county-a/Ol23-4567-89AB-CDEF",
            "ｃｏｕｎｔｙ－ａ／０１２３－４５６７\u{3000}８９ＡＢ－ＣＤＥＦ",
            "\u{FEFF}county\u{2011}a、0123\u{2013}4567\u{2014}\u{2014}89AB\u{A0}CDEF\u{200B}",
        ] {
            assert_eq!(parse(typed).as_ref(), Ok(&issued), "{typed:?}");
        }
    }

    #[test]
    fn a_malformed_code_is_refused_with_its_cause() {
        for (typed, error) in [
            ("", CodeError::NoSite),
            ("0123-4567-89AB-CDEF", CodeError::NoSite),
            ("/0123-4567-89AB-CDEF", CodeError::NoSite),
            ("县医院/0123-4567-89AB-CDEF", CodeError::InvalidSite),
            ("county-a/", CodeError::Length(0)),
            ("county-a/0123-4567-89AB-CDE", CodeError::Length(15)),
            ("county-a/0123-4567-89AB-CDEFG", CodeError::Length(17)),
            ("county-a/0123-U567-89AB-CDEF", CodeError::Character { position: 5, character: 'U' }),
            ("county-a/0123-4567-89AB-CDE无", CodeError::Character { position: 16, character: '无' }),
            ("county-a/0123/4567-89AB-CDEF", CodeError::Character { position: 5, character: '/' }),
        ] {
            assert_eq!(parse(typed).err(), Some(error), "{typed:?}");
        }
    }
}
