//! Asks on a terminal which of several services to test.

use std::io::{self, BufRead, Write};

/// The index of the chosen name. An empty answer or the end of the input chooses the first.
pub(super) fn choose(
    names: &[&str],
    mut answers: impl BufRead,
    mut terminal: impl Write,
) -> io::Result<usize> {
    writeln!(terminal, "These services may be consumers, the likeliest first:")?;
    for (index, name) in names.iter().enumerate() {
        writeln!(terminal, "  {}. {name}", index + 1)?;
    }
    loop {
        write!(terminal, "Number or name of the service to test [1]: ")?;
        terminal.flush()?;
        let mut line = String::new();
        answers.read_line(&mut line)?;
        let answer = line.trim();
        let is_chosen = |index: &usize| {
            answer.is_empty() || answer == names[*index] || answer == (index + 1).to_string()
        };
        if let Some(index) = (0..names.len()).find(is_chosen) {
            return Ok(index);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_answer_repeats_the_question() {
        for (answers, expected) in [("\n", 0), ("", 0), ("mail\n", 1), ("0\n3\nmai\n2\n", 1)] {
            let chosen = choose(&["billing", "mail"], answers.as_bytes(), io::sink());
            assert_eq!(chosen.ok(), Some(expected), "{answers:?}");
        }
    }
}
