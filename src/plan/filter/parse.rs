//! Tokenizes a filter expression and parses it by recursive descent. The parser continues after an
//! error, so that it reports every problem with its position.

use std::ops::Range;

use super::{Expr, FLAG, Field, Predicate};
use crate::suite::definition::pins::compile_glob;
use crate::suite::loading::problem::{Problem, ProblemDetails, suggest};
use crate::suite::validation::rule::Rule;

/// Limits the nesting of parentheses and negations, because each level uses the stack.
const MAX_DEPTH: usize = 64;
/// Further problems in one expression are only noise.
const MAX_PROBLEMS: usize = 20;

const KEYWORDS: [&str; 11] =
    ["all", "and", "broker", "client", "clause", "id", "level", "none", "not", "or", "property"];
const SYNTAX_HELP: &str = "id(GLOB), property(GLOB), clause(GLOB), broker(GLOB), client(GLOB), \
     level(GLOB), all(), none(); joined by `and`, `or`, `not` and parentheses";

/// A range of bytes in the expression.
type Span = Range<usize>;

/// Returns the expression, or its problems in the order of their positions.
pub(super) fn parse(text: &str) -> Result<Expr, Vec<Problem>> {
    let mut parser = Parser {
        text,
        tokens: Vec::new(),
        next_token: 0,
        depth: 0,
        problems: Vec::new(),
        is_aborted: false,
    };
    parser.tokenize();
    let expression = parser.parse_expression();
    let mut problems = parser.problems;
    if problems.is_empty() {
        return Ok(expression);
    }
    problems.sort_by_key(|(offset, _)| *offset);
    Err(problems.into_iter().map(|(_, problem)| problem).collect())
}

#[derive(Debug, Clone, PartialEq)]
enum Token {
    Open,
    Close,
    And,
    Or,
    Not,
    Operand(Expr),
}

struct Parser<'a> {
    text: &'a str,
    tokens: Vec<(Token, Span)>,
    next_token: usize,
    depth: usize,
    /// Each with its byte offset.
    problems: Vec<(usize, Problem)>,
    /// Set when the rest cannot be parsed. No further problems are reported.
    is_aborted: bool,
}

impl Parser<'_> {
    fn report(&mut self, span: Span, message: impl Into<String>, help: Option<String>) {
        if self.problems.len() < MAX_PROBLEMS && !self.is_aborted {
            let offset = span.start;
            let diagnostic = ProblemDetails::new(message).help(help);
            let problem = Problem::at(Rule::BadFilter, FLAG, self.text, span, diagnostic);
            self.problems.push((offset, problem));
        }
    }

    /// Each `lex_` method returns the offset after the text that it consumed.
    fn tokenize(&mut self) {
        let mut start = 0;
        while let Some(first) = self.text[start..].chars().next() {
            let end = start + first.len_utf8();
            start = match first {
                '(' => self.lex_symbol(Token::Open, start..end),
                ')' => self.lex_symbol(Token::Close, start..end),
                '&' => self.lex_symbol(Token::And, start..end),
                '|' => self.lex_symbol(Token::Or, start..end),
                '!' => self.lex_symbol(Token::Not, start..end),
                _ if first.is_whitespace() => end,
                _ if is_word_char(first) => self.lex_word(start),
                _ => self.lex_invalid(start),
            };
        }
    }

    fn lex_invalid(&mut self, start: usize) -> usize {
        let is_invalid = |c: char| !is_word_char(c) && !c.is_whitespace() && !"()&|!".contains(c);
        let end = start + prefix_len(&self.text[start..], is_invalid);
        let message = format!("unexpected `{}`", &self.text[start..end]);
        self.report(start..end, message, Some(format!("a filter consists of {SYNTAX_HELP}")));
        end
    }

    fn lex_symbol(&mut self, token: Token, span: Span) -> usize {
        let symbol = &self.text[span.clone()];
        let mut end = span.end;
        if matches!(token, Token::And | Token::Or) && self.text[end..].starts_with(symbol) {
            end += prefix_len(&self.text[end..], |c| symbol.starts_with(c));
            let help = Some(format!("use a single `{symbol}` or the equivalent keyword"));
            self.report(span.start..end, format!("invalid operator `{symbol}{symbol}`"), help);
        }
        self.tokens.push((token, span.start..end));
        end
    }

    /// Consumes an operator keyword, or a predicate with its argument.
    fn lex_word(&mut self, start: usize) -> usize {
        let end = start + prefix_len(&self.text[start..], is_word_char);
        let name = &self.text[start..end];
        let operator = match name {
            "and" => Some(Token::And),
            "or" => Some(Token::Or),
            "not" => Some(Token::Not),
            _ => None,
        };
        if let Some(operator) = operator {
            self.tokens.push((operator, start..end));
            return end;
        }
        let open = end + prefix_len(&self.text[end..], char::is_whitespace);
        if !self.text[open..].starts_with('(') {
            let (message, help) = if KEYWORDS.contains(&name) {
                (format!("expected `(` after `{name}`"), format!("write it as `{}`", usage(name)))
            } else {
                let help = suggest(name, KEYWORDS).unwrap_or_default();
                (format!("unknown filter keyword `{name}`"), help)
            };
            self.report(start..end, message, Some(help));
            self.tokens.push((Token::Operand(Expr::None), start..end));
            return end;
        }
        let (argument, after_close) = self.find_argument(open);
        let operand = self.operand(start..end, open..after_close, argument);
        self.tokens.push((Token::Operand(operand), start..after_close));
        after_close
    }

    /// The trimmed text between the `(` at `open` and its `)`, and the offset after the `)`.
    fn find_argument(&mut self, open: usize) -> (Span, usize) {
        let inside = open + 1;
        let mut is_escaped = false;
        let mut nested_open = None;
        let mut close = None;
        for (index, c) in self.text[inside..].char_indices() {
            match c {
                _ if is_escaped => is_escaped = false,
                '\\' => is_escaped = true,
                '(' => nested_open = nested_open.or(Some(inside + index)),
                ')' => {
                    close = Some(inside + index);
                    break;
                }
                _ => {}
            }
        }
        if let Some(offset) = nested_open {
            let help = "add the missing `)` before it, or escape a literal parenthesis as `\\(`";
            self.report(offset..offset + 1, "unexpected `(` in a glob", Some(help.to_owned()));
        }
        let end = close.unwrap_or(self.text.len());
        if close.is_none() {
            self.report(open..open + 1, "unclosed `(`", Some("add a `)`".to_owned()));
        }
        let untrimmed = &self.text[inside..end];
        let start = end - untrimmed.trim_start().len();
        (start..start + untrimmed.trim().len(), close.map_or(end, |close| close + 1))
    }

    fn operand(&mut self, name_span: Span, parentheses: Span, argument: Span) -> Expr {
        let name = &self.text[name_span.clone()];
        let pattern = &self.text[argument.clone()];
        if let "all" | "none" = name {
            if !pattern.is_empty() {
                self.report(argument, format!("`{name}` takes no arguments"), None);
            }
            return if name == "all" { Expr::All } else { Expr::None };
        }
        let Some(field) = Field::ALL.into_iter().find(|field| field.name() == name) else {
            let known = Field::ALL.map(Field::name).into_iter().chain(["all", "none"]);
            self.report(name_span, format!("unknown predicate `{name}`"), suggest(name, known));
            return Expr::None;
        };
        if pattern.is_empty() {
            let help = Some("use `*` to match everything".to_owned());
            self.report(parentheses, "an empty glob matches nothing", help);
            return Expr::None;
        }
        match compile_glob(pattern) {
            Ok(glob) => {
                let pattern = pattern.to_owned();
                Expr::Predicate(Predicate { field, pattern, glob, span: argument })
            }
            Err(reason) => {
                self.report(argument, format!("invalid glob: {reason}"), None);
                Expr::None
            }
        }
    }

    fn peek(&self) -> Option<&Token> {
        self.tokens.get(self.next_token).map(|(token, _)| token)
    }

    /// The next token's span, or the end of the text.
    fn next_span(&self) -> Span {
        let end = self.text.len();
        self.tokens.get(self.next_token).map_or(end..end, |(_, span)| span.clone())
    }

    fn eat(&mut self, token: &Token) -> bool {
        let is_next = self.peek() == Some(token);
        self.next_token += usize::from(is_next);
        is_next
    }

    /// Parses all tokens, and continues after an unmatched `)`.
    fn parse_expression(&mut self) -> Expr {
        loop {
            let start = self.next_span().start;
            let mut end = start;
            while self.peek() == Some(&Token::Close) {
                end = self.next_span().end;
                self.next_token += 1;
            }
            if end > start {
                self.report(start..end, "unmatched `)`", Some("remove it".to_owned()));
                // An operator after the `)` is not a second error.
                let _ = self.eat(&Token::And) || self.eat(&Token::Or);
                if self.peek().is_none() {
                    return Expr::None;
                }
            }
            let expression = self.parse_or();
            if self.peek().is_none() {
                return expression;
            }
        }
    }

    fn parse_or(&mut self) -> Expr {
        let mut operands = vec![self.parse_and()];
        while self.eat(&Token::Or) {
            operands.push(self.parse_and());
        }
        combine(operands, Expr::Or)
    }

    fn parse_and(&mut self) -> Expr {
        let mut operands = vec![self.parse_unary()];
        loop {
            if self.eat(&Token::And) {
                operands.push(self.parse_unary());
            } else if let Some(Token::Not | Token::Open | Token::Operand(_)) = self.peek() {
                let help = Some("use `and` to require both, or `or` to require either".to_owned());
                self.report(self.next_span(), "expected `and` or `or` before this", help);
                operands.push(self.parse_unary());
            } else {
                return combine(operands, Expr::And);
            }
        }
    }

    fn parse_unary(&mut self) -> Expr {
        match self.peek() {
            Some(Token::Not) => self.nested(|parser, _| Expr::Not(Box::new(parser.parse_unary()))),
            Some(Token::Open) => self.nested(|parser, open| {
                let inner = parser.parse_or();
                if !parser.eat(&Token::Close) {
                    parser.report(open, "unclosed `(`", Some("add a `)`".to_owned()));
                }
                inner
            }),
            Some(Token::Operand(operand)) => {
                let operand = operand.clone();
                self.next_token += 1;
                operand
            }
            Some(Token::And | Token::Or | Token::Close) | None => {
                let help = Some(SYNTAX_HELP.to_owned());
                if !self.tokens.is_empty() {
                    self.report(self.next_span(), "expected a predicate, `not` or `(`", help);
                } else if self.problems.is_empty() {
                    self.report(self.next_span(), "the filter is empty", help);
                }
                Expr::None
            }
        }
    }

    /// Consumes the next token, and calls `parse_inner` with its span one level deeper.
    fn nested(&mut self, parse_inner: impl FnOnce(&mut Self, Span) -> Expr) -> Expr {
        let span = self.next_span();
        if self.depth == MAX_DEPTH {
            let help = Some("flatten the expression with `and` and `or`".to_owned());
            let message = format!("the filter is nested more than {MAX_DEPTH} levels deep");
            self.report(span, message, help);
            // The remaining tokens are all nested too deeply.
            self.tokens.truncate(self.next_token);
            self.is_aborted = true;
            return Expr::None;
        }
        self.next_token += 1;
        self.depth += 1;
        let expression = parse_inner(self, span);
        self.depth -= 1;
        expression
    }
}

fn combine(mut operands: Vec<Expr>, operator: fn(Vec<Expr>) -> Expr) -> Expr {
    if operands.len() == 1 { operands.remove(0) } else { operator(operands) }
}

fn usage(keyword: &str) -> String {
    let argument = if matches!(keyword, "all" | "none") { "" } else { "GLOB" };
    format!("{keyword}({argument})")
}

fn is_word_char(c: char) -> bool {
    c.is_alphanumeric() || matches!(c, '-' | '_')
}

/// The length in bytes of the longest prefix whose characters all match.
fn prefix_len(text: &str, is_match: impl Fn(char) -> bool) -> usize {
    text.find(|c| !is_match(c)).unwrap_or(text.len())
}
