//! Expands the macros that declare items: a crate's own `macro_rules!`, and kube's `CustomResource`.

use std::collections::BTreeMap;

use proc_macro2::{Delimiter, Group, TokenStream, TokenTree};
use quote::{ToTokens, format_ident, quote};
use syn::parse::discouraged::Speculative;
use syn::parse::{ParseStream, Parser};

/// A part of a rule's pattern or template.
enum Part {
    Token(TokenTree),
    Group(Delimiter, Vec<Part>),
    /// `$name:kind`. In a template, the kind is empty.
    Variable {
        name: String,
        kind: String,
    },
    /// `$(parts) separator *`.
    Repetition(Vec<Part>, Option<TokenTree>),
}

#[derive(Clone, Copy, PartialEq)]
enum Side {
    Pattern,
    Template,
}

fn parts(tokens: TokenStream, side: Side) -> Vec<Part> {
    let mut tokens = tokens.into_iter().peekable();
    let mut found = Vec::new();
    while let Some(token) = tokens.next() {
        found.push(match token {
            TokenTree::Group(group) => Part::Group(group.delimiter(), parts(group.stream(), side)),
            TokenTree::Punct(sign) if sign.as_char() == '$' => match tokens.next().unwrap() {
                TokenTree::Group(group) => {
                    let separator = tokens.next_if(|next| !"*+?".contains(&next.to_string()));
                    tokens.next();
                    Part::Repetition(parts(group.stream(), side), separator)
                }
                name if name.to_string() == "crate" => Part::Token(name),
                name => Part::Variable {
                    name: name.to_string(),
                    kind: match side {
                        Side::Pattern => tokens.nth(1).unwrap().to_string(),
                        Side::Template => String::new(),
                    },
                },
            },
            token => Part::Token(token),
        });
    }
    found
}

/// What a pattern has matched.
#[derive(Clone, Default)]
struct Captures {
    variables: BTreeMap<String, TokenStream>,
    /// The rounds of all repetitions, in order.
    rounds: Vec<Captures>,
}

impl Captures {
    fn read(&mut self, pattern: &[Part], input: ParseStream<'_>) -> syn::Result<()> {
        for part in pattern {
            match part {
                Part::Token(token) => expect(token, input)?,
                Part::Group(_, inner) => {
                    let group: Group = input.parse()?;
                    (|input: ParseStream<'_>| self.read(inner, input)).parse2(group.stream())?;
                }
                Part::Variable { name, kind } => {
                    self.variables.insert(name.clone(), fragment(kind, input)?);
                }
                Part::Repetition(inner, separator) => loop {
                    let (mut round, ahead) = (Self::default(), input.fork());
                    if input.is_empty() || round.read(inner, &ahead).is_err() {
                        break;
                    }
                    input.advance_to(&ahead);
                    self.rounds.push(round);
                    if separator.iter().any(|token| expect(token, input).is_err()) {
                        break;
                    }
                },
            }
        }
        Ok(())
    }

    /// Whether a template names a variable that these captures have, at any depth.
    fn is_used_by(&self, template: &[Part]) -> bool {
        let is_used = |part: &Part| match part {
            Part::Token(_) => false,
            Part::Group(_, inner) | Part::Repetition(inner, _) => self.is_used_by(inner),
            Part::Variable { name, .. } => self.variables.contains_key(name),
        };
        template.iter().any(is_used) || self.rounds.iter().any(|round| round.is_used_by(template))
    }

    fn write(&self, template: &[Part]) -> TokenStream {
        let written = template.iter().map(|part| match part {
            Part::Token(token) => token.to_token_stream(),
            Part::Group(delimiter, inner) => {
                Group::new(*delimiter, self.write(inner)).into_token_stream()
            }
            Part::Variable { name, .. } => self.variables[name].clone(),
            Part::Repetition(inner, separator) => {
                let mut written = TokenStream::new();
                for round in self.rounds.iter().filter(|round| round.is_used_by(inner)) {
                    if !written.is_empty() {
                        written.extend(separator.clone());
                    }
                    let mut round = round.clone();
                    round.variables.extend(self.variables.clone());
                    written.extend(round.write(inner));
                }
                written
            }
        });
        written.collect()
    }
}

/// Consumes the next token only if it is this one.
fn expect(token: &TokenTree, input: ParseStream<'_>) -> syn::Result<()> {
    input.step(|cursor| match cursor.token_tree() {
        Some((next, rest)) if next.to_string() == token.to_string() => Ok(((), rest)),
        _ => Err(cursor.error("another token")),
    })
}

fn fragment(kind: &str, input: ParseStream<'_>) -> syn::Result<TokenStream> {
    Ok(match kind {
        "expr" => input.parse::<syn::Expr>()?.into_token_stream(),
        "ident" | "literal" | "tt" => input.parse::<TokenTree>()?.into_token_stream(),
        "meta" => input.parse::<syn::Meta>()?.into_token_stream(),
        "path" | "ty" => input.parse::<syn::Type>()?.into_token_stream(),
        _ => panic!(
            "a macro has a fragment of kind {kind}; add that kind to {}",
            file!()
        ),
    })
}

/// Expands a call, given the body of its `macro_rules!`.
pub fn expand(rules: &TokenStream, call: &TokenStream) -> TokenStream {
    let groups = rules.clone().into_iter().filter_map(|token| match token {
        TokenTree::Group(group) => Some(group.stream()),
        _ => None,
    });
    let expanded = Vec::from_iter(groups).chunks(2).find_map(|rule| {
        let pattern = parts(rule[0].clone(), Side::Pattern);
        let mut captures = Captures::default();
        let read = |input: ParseStream<'_>| captures.read(&pattern, input);
        read.parse2(call.clone()).ok()?;
        Some(captures.write(&parts(rule[1].clone(), Side::Template)))
    });
    expanded.unwrap_or_else(|| panic!("no rule of the macro matches {call}"))
}

/// The type that `#[derive(CustomResource)]` declares beside a spec, without the types of its fields.
pub fn custom_resource(spec: &syn::ItemStruct) -> Option<TokenStream> {
    let attributes = spec
        .attrs
        .iter()
        .filter(|found| found.path().is_ident("kube"));
    let options = attributes.flat_map(|found| found.meta.require_list().unwrap().tokens.clone());
    let options: Vec<String> = options.map(|token| token.to_string()).collect();
    let option = |name: &str| {
        let found = options.windows(3).find(|words| words[..2] == [name, "="]);
        found.map(|words| words[2].trim_matches('"'))
    };
    let name = format_ident!("{}", option("root").or(option("kind"))?);
    let status = option("status").map(|_| quote!(pub status: ()));
    let visibility = &spec.vis;
    Some(quote! {
        #visibility struct #name { pub metadata: (), pub spec: (), #status }
        impl #name { pub fn new() {} }
    })
}
