//! Finds functions that have a tuple as a parameter. A tuple hides the names and the number of the real parameters.

use proc_macro2::{Delimiter, TokenStream, TokenTree};

fn parentheses(token: &TokenTree) -> Option<TokenStream> {
    match token {
        TokenTree::Group(group) if group.delimiter() == Delimiter::Parenthesis => {
            Some(group.stream())
        }
        _ => None,
    }
}

fn is_word(token: &TokenTree, word: &str) -> bool {
    matches!(token, TokenTree::Ident(found) if found == word)
}

fn is_sign(token: &TokenTree, sign: char) -> bool {
    matches!(token, TokenTree::Punct(found) if found.as_char() == sign)
}

/// Leaves out generic parameters and arguments.
fn outside_angles(tokens: &[TokenTree]) -> impl Iterator<Item = &TokenTree> {
    let (mut depth, mut follows_dash) = (0, false);
    tokens.iter().filter(move |token| {
        depth += i32::from(is_sign(token, '<')) - i32::from(is_sign(token, '>') && !follows_dash);
        follows_dash = is_sign(token, '-');
        depth == 0
    })
}

/// Whether the pattern or the type of a parameter is a tuple, or a reference to one.
fn is_tuple(parameter: &[&TokenTree]) -> bool {
    // A property test takes apart what its strategy yields, as a loop does.
    if parameter.iter().any(|token| is_word(token, "in")) {
        return false;
    }
    let mut sides = parameter.splitn(2, |token| is_sign(token, ':'));
    sides.any(|mut side| {
        loop {
            side = match side {
                [first, rest @ ..] if is_sign(first, '&') || is_word(first, "mut") => rest,
                [first, _lifetime, rest @ ..] if is_sign(first, '\'') => rest,
                _ => break,
            };
        }
        let inside = side.first().and_then(|first| parentheses(first));
        let inside = Vec::from_iter(inside.unwrap_or_default());
        outside_angles(&inside).any(|token| is_sign(token, ','))
    })
}

/// The functions with a tuple parameter, also those in the calls of macros.
fn with_tuples(tokens: TokenStream) -> Vec<String> {
    let tokens = Vec::from_iter(tokens);
    let mut found = Vec::new();
    for (at, token) in tokens.iter().enumerate() {
        if let TokenTree::Group(group) = token {
            found.extend(with_tuples(group.stream()));
        } else if is_word(token, "fn")
            && let Some(TokenTree::Ident(name)) = tokens.get(at + 1)
        {
            let list = outside_angles(&tokens[at..]).find_map(parentheses);
            let list = Vec::from_iter(list.unwrap_or_default());
            let list = Vec::from_iter(outside_angles(&list));
            if list.split(|token| is_sign(token, ',')).any(is_tuple) {
                found.push(name.to_string());
            }
        }
    }
    found
}

pub(super) fn no_function_has_a_tuple_as_a_parameter() {
    let root = super::root();
    let mut files = Vec::new();
    for folder in ["crates", "e2e", "tests"] {
        super::sources(&root.join(folder), &mut files);
    }
    let mut found = Vec::new();
    for file in files {
        let path = file.strip_prefix(&root).unwrap().display().to_string();
        let text = std::fs::read_to_string(&file).unwrap();
        for name in with_tuples(text.parse().unwrap()) {
            found.push(format!("{path}: {name}"));
        }
    }
    assert!(
        found.is_empty(),
        "{} functions have a tuple as a parameter; use plain parameters, or a struct: {found:#?}",
        found.len()
    );
}

pub(super) fn tuple_parameters_are_found_and_other_tuples_are_not() {
    for (text, expected) in [
        ("fn f(a: u8, (b, c): Pair) {}", 1),
        ("proptest! { fn f((a, b) in pairs()) {} }", 0),
        ("fn f<'a, F: Fn(u8) -> u8>(a: &'a mut (u8, F)) {}", 1),
        (
            "impl S { fn f(&self, a: (u8, u8)) { fn g(b: (u8, u8)) {} } }",
            2,
        ),
        (
            "fn f(a: &[(u8, u8)], b: Map<u8, (u8, u8)>) -> (u8, u8) {}",
            0,
        ),
        (
            "fn f(a: &(dyn Fn(u8, u8) + Sync), b: fn(u8, u8)) { |(a, b): (u8, u8)| a; }",
            0,
        ),
    ] {
        assert_eq!(with_tuples(text.parse().unwrap()).len(), expected, "{text}");
    }
}
