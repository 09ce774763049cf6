//! The drafts of repositories without a Compose file.

use std::fs;

use serde_json::{Value, json};

use super::*;
use crate::suite::loading::parse::parse_document;

const PYTHON_CONSUMER: &str = "import kafka\ndef run(): kafka.KafkaConsumer()\n";
const PYTHON_SCRIPT: &str = "import kafka\nfor message in kafka.KafkaConsumer(): pass\n";
const GO_CONSUMER: &str = "package queue\nvar reader = kafka.NewReader(kafka.ReaderConfig{})\n";
const GO_MAIN: &str = "package main\nimport \"example.com/shop/queue\"\nfunc main() {}\n";
const GO_MODULE: (&str, &str) = ("go.mod", "module example.com/shop\n");
const NODE_CONSUMER: &str = "// kafka\nexport const run = () => consumer.subscribe()\n";
const SPRING_APPLICATION: &str =
    "@SpringBootApplication class Shop { @KafkaListener void on() {} }";

type Files<'a> = &'a [(&'a str, &'a str)];

fn draft_of(files: Files, save: fn(&str) -> String) -> Draft {
    let root = tempfile::tempdir().unwrap();
    for (name, content) in files {
        let path = root.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, save(content)).unwrap();
    }
    Drafter::new(&Project::default(), root.path()).draft(&[], None)
}

/// The keys and the text of the draft, which must be the same with every kind of line break.
#[track_caller]
fn drafted(files: Files) -> (Value, String) {
    let text = draft_of(files, str::to_owned).text;
    let on_windows = |content: &str| format!("\u{feff}{}", content.replace('\n', "\r\n"));
    assert_eq!(draft_of(files, on_windows).text, text);
    assert_eq!(draft_of(files, |content| content.replace('\n', "\r")).text, text);
    (parse_document(&text).unwrap(), text)
}

#[track_caller]
fn assert_command(files: Files, expected: &str) -> String {
    let (keys, text) = drafted(files);
    let words = Vec::from_iter(expected.split(' '));
    let expected = if words.len() == 1 { json!(expected) } else { json!(words) };
    assert_eq!(keys["command"], expected, "{text}");
    text
}

/// The `env` of a Python script that has this `.env` example.
fn env_with(example: &str) -> Value {
    drafted(&[("main.py", PYTHON_SCRIPT), (".env.example", example)]).0["env"].clone()
}

#[test]
fn each_kind_of_start_script_gives_the_command_that_reaches_the_consumer() {
    let sources = [
        ("shop/queue.py", PYTHON_CONSUMER),
        ("shop/main.py", "from .queue import run\n"),
        ("shop/site.py", "import flask\n"),
    ];
    for (file, content, expected) in [
        (
            "Procfile",
            "web: gunicorn shop.site:app\njobs: python -m shop.main\n",
            "python3 -m shop.main",
        ),
        (
            "Makefile",
            "PY ?= python3.15\nlint:\n\t$(PY) -m mypy shop/queue.py\nrun:\n\t@$(PY) -m shop.main\n",
            "python3 -m shop.main",
        ),
        (
            "docker/Dockerfile",
            "FROM python\nENTRYPOINT [\"python\", \"-u\"]\n\
             CMD [\"/app/shop/main.py\", \\\n\"go\"]\n",
            "python3 shop/main.py go",
        ),
        (
            "Dockerfile",
            "CMD [\"sh\", \"-c\", \"alembic upgrade head && uvicorn shop.main:app --port 80\"]\n",
            "uvicorn shop.main:app --port {port}",
        ),
        (
            "start.sh",
            "#!/bin/sh\nA=1 exec python shop/main.py --key PRIVATE\n",
            "python3 shop/main.py",
        ),
        (
            "pyproject.toml",
            "[project.scripts]\nshop = 'shop.main:run'\nsite = 'shop.site:run'\n",
            "shop",
        ),
    ] {
        let mut files = sources.to_vec();
        files.push((file, content));
        assert!(!assert_command(&files, expected).contains("PRIVATE"));
    }
}

#[test]
fn a_start_script_that_reaches_no_consumer_is_only_suggested() {
    let (keys, text) = drafted(&[
        ("queue.py", PYTHON_CONSUMER),
        ("site.py", "import flask\n"),
        ("Procfile", "web: python site.py\n"),
    ]);
    assert_eq!(keys["command"], Value::Null);
    assert!(text.contains("\n# command: 'python3 site.py'\n"), "{text}");
}

#[test]
fn compiled_typescript_is_preferred_to_a_watcher_and_runs_in_its_project() {
    let scripts = r#"{"scripts": {"dev": "tsx watch src/main.ts", "loop": "npm run loop",
        "start": "npm run serve",
        "serve": "NODE_ENV=production node dist/main.js | pino-pretty"}}"#;
    let files = [
        ("shop/package.json", scripts),
        ("shop/src/main.ts", "import { run } from './queue.js'\n"),
        ("shop/src/queue.ts", NODE_CONSUMER),
    ];
    let text = assert_command(&files, "env -C shop node dist/main.js");
    assert!(text.contains("# Build it first: (cd shop && npm run build)\n"), "{text}");
}

#[test]
fn the_go_binary_that_imports_the_consumer_is_built_and_keeps_its_subcommand() {
    let mut files = vec![
        GO_MODULE,
        ("queue/reader.go", GO_CONSUMER),
        ("cmd/api/main.go", "package main\nfunc main() {}\n"),
        ("cmd/depot/main.go", GO_MAIN),
    ];
    let text = assert_command(&files, "./bin/depot");
    assert!(text.contains("go build -o ./bin/depot ./cmd/depot\n"), "{text}");
    files
        .push(("Makefile", "a:\n\tgo run ./cmd/depot migrate\nb:\n\tgo run ./cmd/depot consume\n"));
    assert_command(&files, "./bin/depot consume");
}

#[test]
fn several_consumers_are_each_suggested() {
    let (keys, text) = drafted(&[
        GO_MODULE,
        ("queue/reader.go", GO_CONSUMER),
        ("cmd/bill/main.go", GO_MAIN),
        ("cmd/ship/main.go", GO_MAIN),
    ]);
    assert_eq!(keys["command"], Value::Null);
    assert!(text.contains("# command: './bin/bill'") && text.contains("# command: './bin/ship'"));
}

#[test]
fn a_cargo_binary_is_in_the_target_folder_of_its_workspace() {
    let consumer = "use rdkafka;\nfn main() { c.subscribe(env::var(\"KAFKA_TOPIC\")) }\n";
    let files = [
        ("Cargo.toml", "[workspace]\n"),
        ("shop/Cargo.toml", "[package]\nname = 'shop'\n"),
        ("shop/src/main.rs", "fn main() {}\n"),
        ("shop/src/bin/depot.rs", consumer),
    ];
    assert_command(&files, "./target/release/depot");
    assert_eq!(drafted(&files).0["env"], json!({"KAFKA_TOPIC": "{topic}"}));
}

#[test]
fn a_spring_boot_jar_has_the_name_that_its_build_gives_it() {
    let pom = "<project><parent><version>4</version></parent><artifactId>shop</artifactId>
        <version>${revision}</version><properties><revision>1.2</revision></properties></project>";
    let source = ("src/main/java/Shop.java", SPRING_APPLICATION);
    assert_command(&[source, ("pom.xml", pom)], "java -jar target/shop-1.2.jar");
    let settings = ("settings.gradle", "rootProject.name = 'shop'\n");
    let script = ("build.gradle", "version = '0.1'\n");
    assert_command(&[source, settings, script], "java -jar build/libs/shop-0.1.jar");
    let unknown = pom.replace("${revision}", "${build}");
    assert_eq!(drafted(&[source, ("pom.xml", &unknown)]).0["command"], Value::Null);
}

#[test]
fn spring_reads_its_placeholders_and_its_relaxed_keys() {
    let configuration = "
info: {version: 1}
built: @project.version@
spring:
  datasource:
    url: ${STORE:jdbc:postgresql://db/shop}
  kafka.consumer.group-id: PRIVATE
shop:
  topic: ${ORDERS}
  topic-partitions: 3
---
shop.output-topic: other
";
    let (keys, _) = drafted(&[
        ("src/main/java/Shop.java", SPRING_APPLICATION),
        ("src/main/resources/application.yml", configuration),
        ("build.gradle", "implementation 'org.springframework.kafka:spring-kafka'\n"),
        ("settings.gradle", "rootProject.name = 'shop'\n"),
    ]);
    let expected = json!({
        "ORDERS": "{topic}",
        "SPRING_KAFKA_BOOTSTRAP_SERVERS": "{broker}",
        "SPRING_KAFKA_CONSUMER_GROUP_ID": "{group}",
        "STORE": "{jdbc_url}",
    });
    assert_eq!(keys["env"], expected);
}

#[test]
fn each_way_to_read_a_variable_is_found_but_not_a_constant_or_a_comment() {
    for (file, code, is_read) in [
        ("a.py", "os.environ['DB_HOST']", true),
        ("a.py", "os.getenv(\n    \"DB_HOST\", 'db')", true),
        ("a.py", "\nclass Db(BaseSettings):\n    host: str\n    c = C(env_prefix='db_')\n", true),
        ("a.js", "process.env.DB_HOST ?? 'db'", true),
        ("a.js", "const { DB_HOST, OTHER } = process.env", true),
        ("a.ts", "z.object({ DB_HOST: z.string() })", true),
        ("a.go", "getEnv(\"DB_HOST\", \"db\")", true),
        ("a.go", "Host string `yaml:\"host\" env:\"DB_HOST,required\"`", true),
        (
            "a.go",
            "\ntype A struct {\nD Db `envPrefix:\"DB_\"`\n}\ntype Db struct {\nH `env:\"HOST\"`",
            true,
        ),
        ("a.rs", "#[arg(long, env = \"DB_HOST\")]", true),
        ("A.java", "@Value(\"${DB_HOST:db}\")", true),
        ("a.py", "DB_HOST = 'db'\nconnect(DB_HOST)", false),
        ("a.py", "# os.getenv('DB_HOST')", false),
        ("test_a.py", "os.getenv('DB_HOST')", false),
    ] {
        let (keys, _) = drafted(&[("main.py", PYTHON_SCRIPT), (file, code)]);
        let expected = if is_read { json!({"DB_HOST": "{database_host}"}) } else { Value::Null };
        assert_eq!(keys["env"], expected, "{code}");
    }
}

#[test]
fn a_name_and_the_shape_of_its_value_choose_the_placeholder() {
    let with_driver = "postgresql+asyncpg://{database_user}:{database_password}@\
                       {database_host}:{database_port}/{database_name}";
    for (line, expected) in [
        ("KAFKA_BOOTSTRAP_SERVERS=", Some("{broker}")),
        ("KAFKA_HOST=kafka:9092", Some("{broker}")),
        ("KAFKA_BROKERS=[\"kafka:9092\"]", Some("[\"{broker}\"]")),
        ("QUEUE=pulsar://queue:6650", Some("{broker}")),
        ("DSN=", Some("{database}")),
        ("DB_URL=postgresql+asyncpg://db", Some(with_driver)),
        ("POSTGRES_DB=shop", Some("{database_name}")),
        ("DB_SSL_MODE=require", Some("disable")),
        ("REDIS_ADDR=cache:6380", Some("localhost:6379")),
        ("SUBSCRIPTION_NAME=shop", Some("{group}")),
        ("DEAD_LETTER_TOPIC=dead", Some("{dlq}")),
        ("KAFKA_OUTPUT_TOPIC=out", Some("{topic}-output")),
        ("HTTP_PORT=80", Some("{port}")),
        ("KAFKA_UI_PORT=80", None),
        ("KAFKA_SASL_PASSWORD=a", None),
        ("TOPIC_PARTITIONS=", None),
        ("LOG_GROUP=shop", None),
        ("SENTRY_DSN=", None),
        ("MONGO_DB_HOST=db", None),
        ("DATABASE_URL=mysql://db", None),
    ] {
        let name = line.split('=').next().unwrap();
        assert_eq!(env_with(line)[name], json!(expected), "{line}");
    }
    let expected = json!({"KAFKA_HOST": "{broker_host}", "KAFKA_PORT": "{broker_port}"});
    assert_eq!(env_with("KAFKA_HOST=kafka\nKAFKA_PORT=9092\n"), expected);
}

#[test]
fn a_topic_that_may_be_an_output_does_not_become_the_input() {
    for (code, expected) in [
        ("getenv('ORDERS_TOPIC')", json!({"ORDERS_TOPIC": "{topic}"})),
        ("getenv('INPUT_TOPIC'), getenv('BILLS_TOPIC')", json!({"INPUT_TOPIC": "{topic}"})),
        ("getenv('ORDERS_TOPIC'), getenv('BILLS_TOPIC')", Value::Null),
        ("producer.send(getenv('BILLS_TOPIC'))", Value::Null),
    ] {
        let (keys, text) = drafted(&[("main.py", &format!("{PYTHON_SCRIPT}{code}"))]);
        assert_eq!(keys["env"], expected, "{code}");
        assert_eq!(text.contains("keep their defaults: BILLS_TOPIC"), code.contains("BILLS"));
    }
}

#[test]
fn no_value_of_an_env_file_is_drafted_however_the_file_is_written() {
    let plain = "BROKERS=private:1\nDB_URL=postgres://private\nDB_PASS=private\nTOPIC=private\n";
    let decorated = "# PORT=1\nexport BROKERS = \"private:1\"\n\n\
                     DB_URL=postgres://private # jdbc:\n\
                     export DB_PASS='private'\nTOPIC= # private\n";
    let expected = drafted(&[("main.py", PYTHON_SCRIPT), (".env", plain)]).1;
    assert!(expected.contains("  DB_PASS: '{database_password}'\n"), "{expected}");
    assert!(!expected.contains("private"), "{expected}");
    for name in [".env", ".env.example", "env.sample", "config/local.env"] {
        assert_eq!(drafted(&[("main.py", PYTHON_SCRIPT), (name, decorated)]).1, expected, "{name}");
    }
}

#[test]
fn a_variable_with_an_https_default_is_named_without_its_address() {
    let code = "getenv('PAY_URL', 'https://pay.example/v1')\ngetenv('SHOP_NAME', 'shop')\n";
    let (_, text) = drafted(&[("main.py", &format!("{PYTHON_SCRIPT}{code}"))]);
    assert!(text.contains("HTTPS address: PAY_URL.\n"), "{text}");
    assert!(!text.contains("pay.example"), "{text}");
}
