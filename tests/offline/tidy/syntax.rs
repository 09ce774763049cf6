//! Parses a Rust file with `syn` and collects the facts that the rules check.

use proc_macro2::{Ident, TokenStream, TokenTree};
use syn::punctuated::Punctuated;
use syn::visit::{self, Visit};
use syn::{Meta, Token, UseTree};

#[derive(Default)]
pub struct Syntax {
    /// Paths outside `#[cfg(test)]`, by line. `super` and `self` are resolved to `crate::…`.
    pub paths: Vec<(usize, String)>,
    /// Options of `#[serde(…)]` attributes outside `#[cfg(test)]`, by line.
    pub serde_options: Vec<(usize, String)>,
    /// Functions that have a body, tests included.
    pub functions: Vec<Function>,
}

pub struct Function {
    pub name: String,
    pub first_line: usize,
    pub line_count: usize,
}

impl Syntax {
    pub fn parse(path: &str, text: &str) -> Self {
        let file = syn::parse_file(text)
            .unwrap_or_else(|error| panic!("{path}:{}: {error}", error.span().start().line));
        let stem = path.trim_end_matches(".rs").trim_end_matches("/mod");
        let module = ["crate"].into_iter().chain(stem.split('/').skip(1));
        let module = module.map(str::to_owned).collect();
        let mut collector = Collector { syntax: Self::default(), module, in_test: false };
        collector.visit_file(&file);
        collector.syntax
    }
}

struct Collector {
    syntax: Syntax,
    module: Vec<String>,
    in_test: bool,
}

impl Collector {
    fn record(&mut self, line: usize, segments: &[String]) {
        if self.in_test || segments.is_empty() {
            return;
        }
        let relative = segments.len() > 1 && matches!(segments[0].as_str(), "self" | "super");
        let mut resolved = if relative { self.module.clone() } else { Vec::new() };
        for segment in segments.iter().filter(|segment| *segment != "self") {
            if segment == "super" {
                resolved.pop();
            } else {
                resolved.push(segment.clone());
            }
        }
        self.syntax.paths.push((line, resolved.join("::")));
    }

    fn record_idents(&mut self, idents: Vec<Ident>) {
        if let Some(first) = idents.first() {
            let segments: Vec<String> = idents.iter().map(Ident::to_string).collect();
            self.record(line_of(first), &segments);
        }
    }

    fn record_use_tree(&mut self, prefix: &[String], tree: &UseTree) {
        let path_to = |name: String| [prefix.to_vec(), vec![name]].concat();
        match tree {
            UseTree::Path(path) => {
                self.record_use_tree(&path_to(path.ident.to_string()), &path.tree)
            }
            UseTree::Name(syn::UseName { ident })
            | UseTree::Rename(syn::UseRename { ident, .. }) => {
                self.record(line_of(ident), &path_to(ident.to_string()));
            }
            UseTree::Glob(glob) => {
                self.record(glob.star_token.spans[0].start().line, &path_to("*".to_owned()));
            }
            UseTree::Group(group) => {
                for item in &group.items {
                    self.record_use_tree(prefix, item);
                }
            }
        }
    }

    /// `syn` leaves macro and attribute arguments unparsed, so look for `a::b` in their tokens.
    fn record_tokens(&mut self, tokens: TokenStream) {
        let mut path = Vec::new();
        let mut colons = 0;
        for token in tokens {
            if matches!(&token, TokenTree::Punct(punct) if punct.as_char() == ':') {
                colons += 1;
                continue;
            }
            if colons != 2 {
                self.record_idents(std::mem::take(&mut path));
            }
            colons = 0;
            match token {
                TokenTree::Ident(ident) => path.push(ident),
                TokenTree::Group(group) => self.record_tokens(group.stream()),
                TokenTree::Punct(_) | TokenTree::Literal(_) => {}
            }
        }
        self.record_idents(path);
    }

    fn record_function(&mut self, signature: &syn::Signature, body: &syn::Block) {
        let line = line_of(&signature.ident);
        let lines = body.brace_token.span.close().end().line - line + 1;
        self.syntax.functions.push(Function {
            name: signature.ident.to_string(),
            first_line: line,
            line_count: lines,
        });
    }
}

/// A node's attributes are visited first. This ends a `#[cfg(test)]` with the node that has it.
macro_rules! cfg_scopes {
    ($($method:ident: $node:ident),*) => {$(
        fn $method(&mut self, node: &syn::$node) {
            let outer = self.in_test;
            visit::$method(self, node);
            self.in_test = outer;
        }
    )*};
}

impl Visit<'_> for Collector {
    cfg_scopes!(visit_item: Item, visit_impl_item: ImplItem, visit_trait_item: TraitItem);
    cfg_scopes!(visit_stmt: Stmt, visit_expr: Expr, visit_arm: Arm, visit_fn_arg: FnArg);
    cfg_scopes!(visit_field: Field, visit_field_value: FieldValue, visit_variant: Variant);

    fn visit_meta_list(&mut self, list: &syn::MetaList) {
        if list.path.is_ident("cfg") {
            self.in_test |= arguments(list).iter().any(requires_test);
        } else if list.path.is_ident("serde") && !self.in_test {
            let options = arguments(list);
            let names = options.iter().filter_map(|option| option.path().get_ident());
            self.syntax.serde_options.extend(names.map(|name| (line_of(name), name.to_string())));
        }
        self.visit_path(&list.path);
        self.record_tokens(list.tokens.clone());
    }

    fn visit_macro(&mut self, call: &syn::Macro) {
        self.visit_path(&call.path);
        self.record_tokens(call.tokens.clone());
    }

    fn visit_path(&mut self, path: &syn::Path) {
        self.record_idents(path.segments.iter().map(|segment| segment.ident.clone()).collect());
        visit::visit_path(self, path);
    }

    fn visit_use_tree(&mut self, tree: &UseTree) {
        self.record_use_tree(&[], tree);
    }

    fn visit_item_mod(&mut self, item: &syn::ItemMod) {
        self.module.push(item.ident.to_string());
        visit::visit_item_mod(self, item);
        self.module.pop();
    }

    fn visit_item_fn(&mut self, item: &syn::ItemFn) {
        self.record_function(&item.sig, &item.block);
        visit::visit_item_fn(self, item);
    }

    fn visit_impl_item_fn(&mut self, item: &syn::ImplItemFn) {
        self.record_function(&item.sig, &item.block);
        visit::visit_impl_item_fn(self, item);
    }

    fn visit_trait_item_fn(&mut self, item: &syn::TraitItemFn) {
        if let Some(body) = &item.default {
            self.record_function(&item.sig, body);
        }
        visit::visit_trait_item_fn(self, item);
    }
}

fn line_of(ident: &Ident) -> usize {
    ident.span().start().line
}

fn arguments(list: &syn::MetaList) -> Punctuated<Meta, Token![,]> {
    list.parse_args_with(Punctuated::<Meta, Token![,]>::parse_terminated).unwrap()
}

fn requires_test(condition: &Meta) -> bool {
    match condition {
        Meta::List(list) if list.path.is_ident("all") => arguments(list).iter().any(requires_test),
        _ => condition.path().is_ident("test"),
    }
}

#[cfg(test)]
mod tests {
    use super::Syntax;

    fn imports(path: &str, text: &str) -> Vec<String> {
        let paths = Syntax::parse(path, text).paths;
        paths
            .iter()
            .filter_map(|(_, path)| Some(path.strip_prefix("crate::")?.to_owned()))
            .collect()
    }

    #[test]
    fn use_trees_expressions_and_macro_arguments_are_read() {
        let text = "use crate::{a, b::{c, d::E as F}, g::*};\n\
            fn x() { crate::h::i(1); m!(key: [crate::j::k::<crate::L>()]); }";
        let expected = ["a", "b::c", "b::d::E", "g::*", "h::i", "j::k", "L"];
        assert_eq!(imports("src/x.rs", text), expected);
    }

    #[test]
    fn super_is_resolved_from_the_enclosing_module() {
        let text = "use super::super::brokers::Broker;\nuse super::{Bound, x::Y};";
        let expected = ["brokers::Broker", "checks::Bound", "checks::x::Y"];
        assert_eq!(imports("src/checks/bound.rs", text), expected);
        assert_eq!(imports("src/checks/mod.rs", "use super::plan::Plan;"), ["plan::Plan"]);
        assert_eq!(imports("src/checks/mod.rs", "mod m { use super::X; }"), ["checks::X"]);
        assert_eq!(imports("src/checks/mod.rs", "pub(super) fn x() {}"), [""; 0]);
    }

    #[test]
    fn comments_literals_and_test_code_are_ignored() {
        let text = r#"
            /// crate::a
            const S: &str = "crate::b";
            #[cfg(test)] mod tests { use crate::c; }
            #[cfg(all(test, unix))] use crate::d;
            #[cfg(not(test))] use crate::e;
            struct T { #[cfg(test)] f: crate::F, g: crate::G }
        "#;
        assert_eq!(imports("src/x.rs", text), ["e", "G"]);
    }

    #[test]
    fn functions_are_measured_to_their_closing_brace() {
        let text = "trait T { fn a(&self); }\nfn b(x: [u8; 4]) -> u8\nwhere T: X,\n{\n  '}';\n}\n\
            type F = fn(u32);\nimpl S { fn c() {\n} }";
        let functions = Syntax::parse("src/x.rs", text).functions;
        let spans: Vec<_> =
            functions.iter().map(|function| (function.first_line, function.line_count)).collect();
        assert_eq!(spans, [(2, 5), (8, 2)]);
    }
}
