"""Node.js and Java programs see their folders at fixed paths, still find their files, and report real paths."""

import shutil
from pathlib import Path

import pytest

import distlab as dl
from distlab.extras.processes.fixed_paths import FixedPaths
from support.processes import needs_virtual_clock

pytestmark = needs_virtual_clock
needs_node = pytest.mark.skipif(not shutil.which("node"), reason="needs node")


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
        (folder / name).chmod(0o755)
    return folder


def fixed_paths(command, cwd, **environment):
    return FixedPaths(command, environment, cwd=cwd, root=cwd)


def test_only_node_and_java_get_fixed_paths(tmp_path):
    scripts = {"jar": '#!/bin/sh\nexec "$JAVA_HOME/bin/java" -jar a.jar', "js": "#!/usr/bin/env node\n"}
    write(tmp_path, scripts | {"other": "#!/bin/sh\n# Starts a node\nexec ./node --node $node node.py"})
    for command in ["node a.js", "/usr/bin/java A", "env A=1 node a.js", "npm test", "./jar", "sh jar", "./js"]:
        assert fixed_paths(command.split(), tmp_path), command
        assert not fixed_paths(command.split(), tmp_path, DISTLAB_REAL_PATHS="1")
    for command in ["./node", "python a.py node", "./other"]:
        assert not fixed_paths(command.split(), tmp_path), command
    assert not fixed_paths(["node"], Path("/"))


def test_a_command_is_the_same_in_every_folder(tmp_path):
    def command(folder):
        write(folder, {"classes/A.class": "", "lib/a.jar": ""})
        words = ["java", f"-Dlog={folder}/new", "-cp", f"{folder}/classes:{folder}/lib/*", "A", "/dev/null"]
        return fixed_paths(words, tmp_path / "nodes").command()

    assert command(tmp_path / "a") == command(tmp_path / "a longer/path")


def test_output_has_real_paths_wherever_it_is_split():
    paths = fixed_paths(["node", "/srv/app"], Path("/srv/app"))
    fixed = Path(paths.command()[1])
    text = f"file://{fixed}/a.js:1 '{fixed}' {fixed.parent}/_b {fixed.parents[3]}/c {fixed.parents[1]} /distlab-works\n"
    for cut in range(len(text)):
        finished, rest = paths.split_unfinished(text[:cut])
        shown = paths.real_text(finished) + paths.real_text(rest + text[cut:])
        assert shown == "file:///srv/app/a.js:1 '/srv/app' /srv/_b /c / /distlab-works\n", cut


@needs_node
@pytest.mark.thorough
def test_modules_in_parent_folders_are_found_and_none_is_loaded_twice(tmp_path, monkeypatch):
    main = f"""const assert = require('assert'), state = require('./state');
    for (const name of ['../lib/up', '../../app/src/state', '{tmp_path}/app/src/state']) assert(require(name) === state);
    assert.equal(require('settings'), 'mine');
    require('fs').writeFileSync(__dirname + '/../out', require('child_process').execSync('cat ' + __filename));"""
    files = {
        "app/src/main.js": main,
        "app/src/state.js": "",
        "app/lib/up.js": "module.exports = require('../src/state')",
    }
    settings = "module.exports = require('fs').readFileSync(process.env.HOME + '/rc', 'utf8')"
    write(tmp_path, files | {"node_modules/settings.js": settings, "user/rc": "mine"})
    monkeypatch.setenv("HOME", str(tmp_path / "user"))
    assert dl.run_command(["node", "main.js"], 1, cwd=tmp_path / "app/src")
    assert (tmp_path / "app/out").read_text() == main


@needs_node
@pytest.mark.thorough
def test_a_command_repeats_in_another_folder_and_reports_real_paths(tmp_path):
    def first_line(folder):
        script = "console.log(process.memoryUsage().heapUsed, performance.now(), __filename.length); throw Error()"
        (run,) = dl.run_command(["node", "main.js"], 1, cwd=write(folder, {"main.js": script})).failures
        assert f"{folder}/main.js:1" in run.output
        return run.output.splitlines()[0]

    assert first_line(tmp_path / "a") == first_line(tmp_path / "a/much/longer/path")


@needs_node
@pytest.mark.thorough
def test_the_error_of_a_node_has_real_paths(tmp_path):
    write(tmp_path, {"main": "#!/usr/bin/env node\nconsole.error(__filename, __filename.split('/')[1])"})
    with pytest.raises(dl.LiveError, match=f"{tmp_path}/main distlab-code"):
        dl.Processes(tmp_path / "main", 1, clock="virtual")


@needs_node
@pytest.mark.thorough
def test_a_child_process_can_walk_a_fixed_path_folder_by_folder(tmp_path):
    write(tmp_path, {"main.js": "console.log(__dirname + '/a')", "store/run/file": ""})
    walk = 'for path in $(node $0) $PWD/b; do cd /; for name in $(dirname $path | tr / " "); do cd -P $name; done'
    command = ["sh", "-ec", f"{walk}; mkdir -p $path; done", tmp_path / "main.js"]
    assert dl.run_command(command, 1, cwd=tmp_path / "store/run")
    assert (tmp_path / "a").is_dir() and (tmp_path / "store/run/b").is_dir()


@needs_node
@pytest.mark.thorough
def test_a_unix_socket_works_at_a_fixed_path(tmp_path_factory):
    script = "const path = process.cwd() + '/s'; net.createServer(() => process.exit()).listen(path); net.connect(path)"
    assert dl.run_command(["node", "-e", script], 1, cwd=tmp_path_factory.mktemp("unix"))
