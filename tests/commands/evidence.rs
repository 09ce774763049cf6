//! Output directories without a server: a world written down as a run would, or a run in vain.
//! A world comes in; a directory with its evidence and its report comes out.
//! It must never write a report by hand: `judge` does.

use std::path::Path;

use ackproof::evidence::event::Event;
use ackproof::evidence::hashing::sha256_of;
use serde_json::Value;
use tempfile::TempDir;

use crate::program::{Ended, run, run_with};
use crate::world::World;

/// Writes the evidence of a world, without any report.
pub fn write(mut world: World, dir: &Path) {
    std::fs::create_dir_all(dir.join("histories")).unwrap();
    let stories = std::mem::take(&mut world.stories);
    for (unit, story) in stories {
        let text = story.and(Event::Sealed { records: 0 }).ndjson();
        let run = world.run.units.get_mut(&unit).unwrap();
        std::fs::write(dir.join(&run.history), &text).unwrap();
        run.sha256 = sha256_of(text.as_bytes());
    }
    let json = |name: &str, value: String| std::fs::write(dir.join(name), value).unwrap();
    let plan = serde_json::to_string(&world.plan).unwrap();
    world.run.plan_sha256 = sha256_of(plan.as_bytes());
    json("plan.json", plan);
    let mut record = serde_json::to_value(&world.run).unwrap();
    record["revision"] = 3.into();
    json("run.json", record.to_string());
}

/// The evidence of a world, and its reports; `judge` must have ended with this code.
pub fn judged(world: World, code: i32) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    write(world, dir.path());
    run(&["judge", dir.path().to_str().unwrap()]).expect_code(code);
    dir
}

/// Runs the program where no engine answers.
pub fn without_engine(arguments: &[&str]) -> Ended {
    run_with(arguments, &[("DOCKER_HOST", "unix:///nonexistent/ackproof-test.sock")])
}

pub fn read_json(path: &Path) -> Value {
    serde_json::from_str(&std::fs::read_to_string(path).unwrap()).unwrap()
}

pub fn edit_json(path: &Path, edit: impl FnOnce(&mut Value)) {
    let mut value = read_json(path);
    edit(&mut value);
    std::fs::write(path, value.to_string()).unwrap();
}

/// Makes a saved run look like a run of edited suites.
pub fn edit_plan(dir: &Path, edit: impl FnOnce(&mut Value)) {
    let path = dir.join("plan.json");
    edit_json(&path, |plan| {
        plan["suite_hash"] = "edited".into();
        edit(plan);
    });
    let hash = sha256_of(&std::fs::read(path).unwrap());
    edit_json(&dir.join("run.json"), |record| record["plan_sha256"] = hash.into());
}

/// The unit of a plan that has this id.
pub fn unit_of<'a>(plan: &'a mut Value, id: &Value) -> &'a mut Value {
    plan["units"].as_array_mut().unwrap().iter_mut().find(|unit| unit["id"] == *id).unwrap()
}
