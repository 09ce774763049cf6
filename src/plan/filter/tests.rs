//! Tests the parser of filter expressions. `plan::tests::selection` tests which cells they match.

use std::fmt;

use proptest::prelude::*;

use super::*;

/// The canonical spelling, which parses to the same expression.
impl fmt::Display for Expr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let join = |operands: &[Self], operator: &str| {
            let operands: Vec<String> = operands.iter().map(operand_text).collect();
            operands.join(&format!(" {operator} "))
        };
        match self {
            Self::All => f.write_str("all()"),
            Self::None => f.write_str("none()"),
            Self::Predicate(predicate) => {
                write!(f, "{}({})", predicate.field.name(), predicate.pattern)
            }
            Self::Not(inner) => write!(f, "not {}", operand_text(inner)),
            Self::And(operands) => f.write_str(&join(operands, "and")),
            Self::Or(operands) => f.write_str(&join(operands, "or")),
        }
    }
}

/// The expression as text, in parentheses if it has several operands.
fn operand_text(expression: &Expr) -> String {
    match expression {
        Expr::And(_) | Expr::Or(_) => format!("({expression})"),
        _ => expression.to_string(),
    }
}

fn canonical(text: &str) -> String {
    match parse(text) {
        Ok(expression) => expression.to_string(),
        Err(problems) => panic!("{}", problems[0]),
    }
}

/// Column and message of each problem.
fn problems(text: &str) -> Vec<(usize, String)> {
    let problems = parse(text).unwrap_err();
    problems.into_iter().map(|problem| (problem.column, problem.message)).collect()
}

#[test]
fn precedence_is_not_then_and_then_or() {
    for (text, expected) in [
        (" id( a/* ) ", "id(a/*)"),
        ("id(a)|id(b)&!id(c)", "id(a) or (id(b) and not id(c))"),
        ("id(a) or id(b) or id(c)", "id(a) or id(b) or id(c)"),
        ("(id(a) or id(b)) and level(core)", "(id(a) or id(b)) and level(core)"),
        ("not (id(a) or all())", "not (id(a) or all())"),
        ("not not none()", "not not none()"),
        ("((clause(ACK-*)))", "clause(ACK-*)"),
        ("broker (kafka)", "broker(kafka)"),
        ("property(and or not)", "property(and or not)"),
        (r"client(a\(b\))", r"client(a\(b\))"),
        ("not(id(a))and(id(b))", "not id(a) and id(b)"),
    ] {
        assert_eq!(canonical(text), expected, "{text}");
    }
}

#[test]
fn a_syntax_error_is_reported_at_its_column() {
    for (text, column, message) in [
        ("", 1, "the filter is empty"),
        ("di(x)", 1, "unknown predicate `di`"),
        ("id x", 1, "expected `(` after `id`"),
        ("kafka", 1, "unknown filter keyword `kafka`"),
        ("id(x", 3, "unclosed `(`"),
        ("(id(x)", 1, "unclosed `(`"),
        ("id(x))", 6, "unmatched `)`"),
        ("id(x) id(y)", 7, "expected `and` or `or` before this"),
        ("id(x) and", 10, "expected a predicate, `not` or `(`"),
        ("and id(x)", 1, "expected a predicate, `not` or `(`"),
        ("()", 2, "expected a predicate, `not` or `(`"),
        ("id()", 3, "an empty glob matches nothing"),
        ("id([)", 4, "invalid glob: unclosed character class; missing ']'"),
        ("ä(x)", 1, "unknown predicate `ä`"),
        ("id(a) && id(b)", 7, "invalid operator `&&`"),
        ("id(a) + id(b)", 7, "unexpected `+`"),
        ("all(x)", 5, "`all` takes no arguments"),
        ("id(a(b)", 5, "unexpected `(` in a glob"),
    ] {
        assert_eq!(problems(text)[0], (column, message.to_owned()), "{text}");
    }
}

#[test]
fn every_problem_of_an_expression_is_reported_with_help() {
    let text = "brokr(kafka) and id([) or clause() xor level(core))";
    let errors = parse(text).unwrap_err();
    let helps: Vec<(usize, &str)> =
        errors.iter().map(|error| (error.column, &*error.help)).collect();
    let expected = [
        (1, "did you mean `broker`?"),
        (21, Rule::BadFilter.help()),
        (33, "use `*` to match everything"),
        (36, "did you mean `or`?"),
        (36, "use `and` to require both, or `or` to require either"),
        (40, "use `and` to require both, or `or` to require either"),
        (51, "remove it"),
    ];
    assert_eq!(helps, expected, "{errors:#?}");
    assert!(errors[0].rendered.contains("--filter:1:1"), "{}", errors[0]);
}

#[test]
fn nesting_depth_and_problem_count_are_limited() {
    let n = 100_000;
    for text in ["(".repeat(n), "!".repeat(n), "not ".repeat(n), "(not ".repeat(n)] {
        let errors = problems(&text);
        assert_eq!(errors.len(), 1, "{errors:?}");
        assert!(errors[0].1.contains("levels deep"), "{errors:?}");
    }
    assert_eq!(problems(&")".repeat(n)), [(1, "unmatched `)`".to_owned())]);
    assert_eq!(problems(&"%".repeat(n)).len(), 1);
    assert_eq!(problems(&"id(x) ".repeat(1000)).len(), 20, "further problems are omitted");
    let long = vec!["id(x)"; 10_000].join(" or ");
    assert_eq!(canonical(&long), long, "a long expression is not a deep one");
    let deep = format!("{}all(){}", "(".repeat(64), ")".repeat(64));
    assert_eq!(canonical(&deep), "all()");
}

fn expression() -> impl Strategy<Value = Expr> {
    let fields = prop::sample::select(Field::ALL.to_vec());
    let pattern = r"[a-zA-Z0-9@+*?#/._ä-]{1,8}( [a-z]{1,3})?|\[a-c\]|\\\(|\{a,b\}";
    let predicate = (fields, pattern).prop_map(|(field, pattern)| {
        let glob = crate::suite::definition::pins::compile_glob(&pattern).unwrap();
        Expr::Predicate(Predicate { field, pattern, glob, span: 0..0 })
    });
    let leaf = prop_oneof![Just(Expr::All), Just(Expr::None), predicate];
    leaf.prop_recursive(6, 40, 4, |inner| {
        prop_oneof![
            inner.clone().prop_map(|inner| Expr::Not(Box::new(inner))),
            prop::collection::vec(inner.clone(), 2..4).prop_map(Expr::And),
            prop::collection::vec(inner, 2..4).prop_map(Expr::Or),
        ]
    })
}

proptest! {
    // Many globs become an automaton, which is slow in a build without optimisation.
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn a_printed_expression_parses_to_itself(expression in expression()) {
        let text = expression.to_string();
        prop_assert_eq!(parse(&text).unwrap(), expression, "{}", text);
    }

    #[test]
    fn errors_have_a_position(text in r"([()&|!\\ *\[{]|id|not|and|or|all\(|ä|x|\PC){0,30}") {
        if let Err(problems) = parse(&text) {
            prop_assert!(!problems.is_empty());
            prop_assert!(problems.iter().all(|p| p.line == 1 && p.column > 0), "{:?}", problems);
        }
    }
}
