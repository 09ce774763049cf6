//! Checks that no chain of imports leads from a layer to a higher one.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::config::LAYERS;
use super::rules::{Violations, is_within};
use super::source::SourceFile;

/// For each module, the modules that it imports and the location of the first such import.
type Graph<'a> = BTreeMap<&'a str, BTreeMap<&'a str, String>>;

/// The position of a module in `LAYERS`, lowest first.
pub fn rank(module: &str) -> Option<usize> {
    LAYERS.iter().position(|layer| *layer == module)
}

/// The innermost layer that contains a module or item, such as `host::env` for `host::env::ports`.
pub fn layer_of(path: &str) -> Option<&'static str> {
    let containing = LAYERS.iter().filter(|layer| is_within(path, layer));
    containing.max_by_key(|layer| layer.len()).copied()
}

/// Reports modules that have no layer, then upward chains with the shortest first.
pub fn violations(sources: &[SourceFile]) -> Violations {
    let mut graph = Graph::new();
    let mut messages = Vec::new();
    for source in sources {
        let Some(module) = source.module() else { continue };
        let Some(layer) = layer_of(&module) else {
            messages.push(format!("{}: `{module}` is not in `LAYERS`", source.path));
            continue;
        };
        for (line, path) in &source.syntax.paths {
            let Some(path) = path.strip_prefix("crate::") else { continue };
            let location = source.location(*line);
            if let Some(target) = layer_of(path) {
                graph.entry(layer).or_default().entry(target).or_insert(location);
            } else if layer != "lib" {
                // A glob or re-export at the crate root would hide the real dependency.
                messages.push(format!("{location}: `{path}` is not in `LAYERS`"));
            }
        }
    }
    let mut chains: Vec<_> = graph.keys().flat_map(|start| upward_chains(&graph, start)).collect();
    chains.sort_by_key(Vec::len);
    for chain in chains {
        let location = &graph[chain[0]][chain[1]];
        messages.push(format!("{location}: upward import: {}", chain.join(" -> ")));
    }
    messages
}

/// The shortest chain from `start` to each higher layer that it reaches.
fn upward_chains<'a>(graph: &Graph<'a>, start: &'a str) -> Vec<Vec<&'a str>> {
    let mut chains = Vec::new();
    let mut visited = BTreeSet::from([start]);
    let mut queue = VecDeque::from([(start, Vec::new())]);
    while let Some((module, mut chain)) = queue.pop_front() {
        chain.push(module);
        for &next in graph.get(module).into_iter().flat_map(BTreeMap::keys) {
            if visited.insert(next) {
                queue.push_back((next, chain.clone()));
            }
        }
        if rank(module) > rank(start) {
            chains.push(chain);
        }
    }
    chains
}
