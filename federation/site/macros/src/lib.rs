//! The part of `tessera_site::message!` that reads a format string. It is tested there.

use proc_macro::{Delimiter, Group, Ident, Literal, Punct, Spacing, Span, TokenStream, TokenTree};

/// `delimited_args!((value) "a {b}", ..)` is `format_args!("a {b}", ..)` with `value` displayed before and after each
/// placeholder.
#[proc_macro]
pub fn delimited_args(input: TokenStream) -> TokenStream {
    let mut input = input.into_iter();
    let Some(TokenTree::Group(boundary)) = input.next() else { panic!("expected a value in parentheses") };
    let (mut arguments, punct) = (Vec::from_iter(input), |it| TokenTree::from(Punct::new(it, Spacing::Alone)));
    if let Some(template) = arguments.first().cloned().and_then(delimited) {
        arguments.pop_if(|last| matches!(last, TokenTree::Punct(it) if *it == ','));
        arguments.extend([punct(','), Ident::new("__boundary", template.span()).into(), punct('=')]);
        arguments.extend(boundary.stream());
        arguments[0] = template.into();
    }
    let arguments = Group::new(Delimiter::Parenthesis, TokenStream::from_iter(arguments));
    TokenStream::from_iter([Ident::new("format_args", Span::call_site()).into(), punct('!'), arguments.into()])
}

/// `None` unless the token is a string with placeholders.
fn delimited(token: TokenTree) -> Option<Literal> {
    let template = match token {
        TokenTree::Group(group) => return delimited(group.stream().into_iter().next()?),
        TokenTree::Literal(template) => template,
        _ => return None,
    };
    let (source, mut result) = (template.to_string(), String::new());
    let mut rest = source.as_str();
    while let Some(first) = rest.chars().next() {
        let (length, boundary) = match rest.as_bytes() {
            [b'{', b'{', ..] | [b'\\', b'\\', ..] => (2, ""),
            [b'\\', b'u', b'{', ..] => (3, ""),
            [b'{', ..] => (rest.find('}')? + 1, "{__boundary}"),
            _ => (first.len_utf8(), ""),
        };
        result.extend([boundary, &rest[..length], boundary]);
        rest = &rest[length..];
    }
    let mut literal: Literal = result.parse().ok().filter(|_| result != source)?;
    // The span decides which variables the placeholders name.
    literal.set_span(template.span());
    Some(literal)
}
