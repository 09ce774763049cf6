"""Run the shell steps of one CI example: simulate.py EXAMPLE FOLDER.

The current directory is the repository. Each job gets its own workspace in FOLDER, and the last
job's artifact becomes FOLDER/result. Only the features that the examples use are simulated.
"""

import itertools
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from ruamel.yaml import YAML

HERE = Path(__file__).resolve().parent
EXAMPLE, FOLDER = sys.argv[1], Path(sys.argv[2])
ARTIFACTS = FOLDER / "artifacts"


def load(path: Path) -> Any:
    return YAML(typ="safe").load(path)


def new_workspace() -> Path:
    return Path(tempfile.mkdtemp(prefix="job-", dir=FOLDER))


def copy(source: Path, destination: Path) -> Path:
    shutil.copytree(source, destination, dirs_exist_ok=True)
    return destination


def shell(program: list[str], script: str, workspace: Path, env: dict[str, str]) -> None:
    code = subprocess.call([*program, "-ec", script], cwd=workspace, env=os.environ | env)
    if code != 0:
        sys.exit(f"{EXAMPLE}: this step exited with {code}:\n{script}")


def expand(values: dict[str, str], context: dict[str, str]) -> dict[str, str]:
    expression = re.compile(r"\$\{\{ (.*?) \}\}")
    return {key: expression.sub(lambda m: context[m[1]], text) for key, text in values.items()}


def action(folder: Path, inputs: dict[str, str], workspace: Path) -> Path:
    """Run a composite action and return the artifact that it uploads."""
    definition = load(folder / "action.yml")
    context = {"github.action_path": str(folder), "always()": "true"}
    for name, declared in definition["inputs"].items():
        context[f"inputs.{name}"] = inputs.get(name, declared["default"])
    outputs, summary = workspace.with_suffix(".outputs"), workspace.with_suffix(".summary")
    files = {"GITHUB_OUTPUT": str(outputs), "GITHUB_STEP_SUMMARY": str(summary)}
    for step in definition["runs"]["steps"]:
        if step.get("uses", "").startswith("actions/cache/"):
            continue
        if "if" in step and not all(context[term] for term in step["if"].split(" && ")):
            continue
        uses, given = step.get("uses", "").split("@")[0], expand(step.get("with", {}), context)
        if "run" in step:
            outputs.write_text("")
            env = expand(step.get("env", {}), context) | files
            shell(["bash", "-o", "pipefail"], step["run"], workspace, env)
            for line in outputs.read_text().splitlines():
                name, value = line.split("=", 1)
                context[f"steps.{step['id']}.outputs.{name}"] = value
        elif uses == "actions/download-artifact":
            for artifact in ARTIFACTS.glob(given["pattern"]):
                copy(artifact, workspace / given["path"] / artifact.name)
        elif uses == "actions/upload-artifact":
            uploaded = copy(workspace / given["path"], ARTIFACTS / given["name"])
        else:
            sys.exit(f"cannot simulate the action {uses}")
    if not summary.read_text():
        sys.exit(f"{EXAMPLE}: the job summary is empty")
    return uploaded


def post_comment(job: dict[str, Any]) -> None:
    """Run a job that comments on a pull request. The comment becomes FOLDER/comment.md."""
    download, post = job["steps"]
    workspace = new_workspace()
    for artifact in ARTIFACTS.glob(download["with"]["pattern"]):
        copy(artifact, workspace / download["with"]["path"])
    context = {"github.token": "none", "github.repository": "example/shop"}
    context["github.event.pull_request.number"] = "1"
    env = expand(post["env"], context) | {"COMMENT": str(FOLDER / "comment.md")}
    env |= {"GITHUB_SERVER_URL": "https://example.org", "GITHUB_RUN_ID": "1"}
    shell(["bash"], 'gh() { cp "${@: -1}" "$COMMENT"; }\n' + post["run"], workspace, env)


def github(path: Path) -> Path:
    """Run the jobs of a pull request, whose target branch is the repository's previous commit."""
    for name, job in load(path)["jobs"].items():
        if job.get("if") == "github.event_name != 'pull_request'":
            continue
        if name == "comment":
            post_comment(job)
            continue
        matrix = job.get("strategy", {}).get("matrix", {})
        rows = list(itertools.product(*matrix.values()))
        for row in rows:
            context = {f"matrix.{key}": str(value) for key, value in zip(matrix, row, strict=True)}
            context["strategy.job-total"] = str(len(rows))
            workspace = new_workspace()
            for step in job["steps"]:
                uses = step.get("uses", "").split("@")[0]
                if "run" in step:
                    shell(["bash"], step["run"], workspace, {})
                elif uses == "actions/checkout":
                    copy(Path.cwd(), workspace / step.get("with", {}).get("path", ""))
                else:
                    folder = HERE.parents[1] / uses.removeprefix("OWNER/ackproof/")
                    result = action(folder, expand(step["with"], context), workspace)
    return result


def on_local_engine(script: str) -> str:
    """Mount this machine's engine instead of docker:dind, and keep the output deletable."""
    host = os.environ["DOCKER_HOST"]
    if not host.startswith("unix://"):
        sys.exit(f"the engine at '{host}' has no socket to mount: select a unix:// address")
    socket = Path(host.removeprefix("unix://"))
    user = f"--user {os.getuid()}:{os.getgid()} --group-add {socket.stat().st_gid}"
    return script.replace("-v /var/run/docker.sock:", f"{user} -v {shlex.quote(str(socket))}:")


def gitlab(path: Path) -> Path:
    for name, job in load(path).items():
        total = job.get("parallel", 1)
        for index in range(1, total + 1):
            workspace = copy(Path.cwd(), new_workspace())
            for needed in job.get("needs", []):
                copy(ARTIFACTS / needed, workspace)
            # The job's own variables are left out: they point to the docker:dind service.
            env = {"CI_NODE_INDEX": str(index), "CI_NODE_TOTAL": str(total)}
            env["CI_PROJECT_DIR"] = str(workspace)
            script = on_local_engine("\n".join(job["script"]))
            if job["image"] == "docker:cli":
                # That image has no ackproof, so the one on PATH must not stand in for it.
                script = f"ackproof() {{ return 127; }}\n{script}"
            shell(["sh"], script, workspace, env)
            for kept in job["artifacts"]["paths"]:
                copy(workspace / kept, ARTIFACTS / name / kept)
    return Path(ARTIFACTS, name, job["artifacts"]["reports"]["junit"]).parent


def jenkins(path: Path) -> Path:
    head, *nodes = path.read_text().split("node(")
    for node in nodes:
        stashes = re.findall(r"\bstash .*includes: '(.*)/\*\*'", node)
        shards = json.loads(re.findall(r"shards = (.*)", head)[0]) if stashes else [1]
        for shard in shards:
            workspace = new_workspace()
            if "checkout scm" in node:
                copy(Path.cwd(), workspace)
            if "unstash" in node:
                copy(ARTIFACTS, workspace)
            for _, script in re.findall(r"\bsh ('''|')(.*?)\1", node, re.DOTALL):
                shell(["sh"], script, workspace, {"SHARD": str(shard), "SHARDS": str(len(shards))})
            for kept in stashes:
                copy(workspace / kept, ARTIFACTS / kept)
    return Path(workspace, re.findall(r"testResults: '(.*?)'", nodes[-1])[0]).parent


def main() -> None:
    system, _, variant = EXAMPLE.partition("-")
    simulate, path = {
        "github": (github, HERE / (variant or "github") / "workflow.yml"),
        "gitlab": (gitlab, HERE / variant / "gitlab-ci.yml"),
        "jenkins": (jenkins, HERE / variant / "Jenkinsfile"),
    }[system]
    ARTIFACTS.mkdir(parents=True)
    simulate(path).rename(FOLDER / "result")


main()
