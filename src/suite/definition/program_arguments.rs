//! Keeps the arguments of a service's commands out of a saved plan, because no pattern knows every
//! way to pass a password. The plan has `{arguments:DIGEST}`, and `rerun` reads the suite.
//!
//! The digest is separate from that of `program_inputs`, so that it can also be computed for an
//! older plan, which has the arguments but not the other inputs.

use serde_json::json;

use super::program::ServiceSpec;
use super::program_inputs::has_literal;
use crate::evidence::hashing::sha256_of;

const REFERENCE_START: &str = "{arguments:";
const SCRIPT_EXTENSIONS: &str = "py js mjs cjs ts jar java rb php sh go dll exs";

pub(crate) fn is_withheld(argument: &str) -> bool {
    argument.starts_with(REFERENCE_START)
}

fn is_script(argument: &str) -> bool {
    let Some((stem, extension)) = argument.rsplit_once('.') else { return false };
    SCRIPT_EXTENSIONS.split(' ').any(|known| known == extension)
        && stem.chars().all(|c| c.is_alphanumeric() || "/._-".contains(c))
}

/// The script in `python -u consumer.py` stays, because it names the service in reports.
fn withhold(arguments: &mut [String], reference: &str) {
    let first_operand = arguments.iter().position(|argument| !argument.starts_with('-'));
    for (index, argument) in arguments.iter_mut().enumerate() {
        let names_service = Some(index) == first_operand && is_script(argument);
        if has_literal(argument) && !names_service {
            reference.clone_into(argument);
        }
    }
}

impl ServiceSpec {
    pub(crate) fn commands(&self) -> impl Iterator<Item = &Vec<String>> {
        [&self.command, &self.migrate].into_iter().chain(self.store_commands())
    }

    /// A digest that stands for the arguments. It covers all commands together, so that no argument
    /// can be guessed alone.
    pub(crate) fn arguments_reference(&self) -> String {
        let commands = json!([self.command, self.migrate, self.probes, self.reset]);
        format!("{REFERENCE_START}{}}}", &sha256_of(commands.to_string().as_bytes())[..16])
    }

    /// The reference of the program in the suite that has the missing arguments, if any are.
    pub(crate) fn withheld_arguments(&self) -> Option<&String> {
        let reference = self.commands().flatten().find(|word| is_withheld(word))?;
        Some(self.written_arguments.as_ref().unwrap_or(reference))
    }

    pub(crate) fn withhold_arguments(&mut self) {
        if self.withheld_arguments().is_some() {
            return;
        }
        let reference = self.arguments_reference();
        // In a container, even the first word can be an argument of the entrypoint.
        let first_argument = usize::from(self.runs_on_host());
        for command in [&mut self.command, &mut self.migrate] {
            withhold(command.get_mut(first_argument..).unwrap_or_default(), &reference);
        }
        for command in self.store_commands_mut() {
            withhold(command.get_mut(1..).unwrap_or_default(), &reference);
        }
    }

    /// Takes the arguments from the program that [`Self::withheld_arguments`] refers to.
    pub(crate) fn restore_arguments(&mut self, original: &Self) {
        let own_commands = [&mut self.command, &mut self.migrate].into_iter();
        let commands = own_commands.chain(self.probes.values_mut()).chain([&mut self.reset]);
        for (word, original_word) in commands.flatten().zip(original.commands().flatten()) {
            if is_withheld(word) {
                word.clone_from(original_word);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn program(password: &str) -> ServiceSpec {
        let program = json!({
            "command": ["python", "-u", "app/consumer.py", "{broker}", "PRIVATE.py"],
            "migrate": ["mysql", "-pPRIVATE"],
            "probes": {"totals": ["sh", "-c", "dump PRIVATE {topic}"]},
            "reset": ["redis-cli", "-a", password],
        });
        serde_json::from_value(program).expect("a program")
    }

    fn saved(mut service: ServiceSpec) -> ServiceSpec {
        service.withhold_arguments();
        service
    }

    #[test]
    fn a_saved_command_keeps_its_program_script_and_placeholders() {
        let original = program("PRIVATE");
        let mut stored = saved(original.clone());
        assert!(!json!(stored).to_string().contains("PRIVATE"), "{stored:?}");
        let kept = Vec::from_iter(stored.command.iter().filter(|word| !is_withheld(word)));
        assert_eq!(kept, ["python", "app/consumer.py", "{broker}"]);
        assert_eq!(saved(stored.clone()), stored);
        assert_ne!(saved(program("other")), stored);

        assert_eq!(stored.withheld_arguments(), Some(&original.arguments_reference()));
        stored.restore_arguments(&original);
        assert_eq!(stored, original);
    }

    #[test]
    fn the_first_argument_of_an_entrypoint_is_withheld() {
        let program = json!({"image": "billing", "command": ["-pPRIVATE"]});
        let stored = saved(serde_json::from_value(program).expect("a program"));
        assert!(is_withheld(&stored.command[0]));
    }
}
