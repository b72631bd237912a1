"""An error that the other files of a package could resolve says that only one file is compiled."""

import pytest

import distlab as dl

HINT = "only one file is compiled"
NEED_OTHER_FILES = {
    "function": "func main() { newCluster(3) }",
    "variable": "func main() { debug = true }",
    "type": "func main() { var entries []Entry }",
    "receiver": "func (rf *Raft) Kill() {}",
    "method": "type Raft struct{}\nfunc main() { new(Raft).persist() }",
    "promoted method": "type Raft struct{}\nfunc main() { struct{ Raft }{}.persist() }",
    "method of an interface": "type Op int\nvar _ error = Op(1)",
    "method of a constraint": "type Op int\nfunc f[T error](T) {}\nfunc main() { f(Op(1)) }",
    "main": "func helper() {}",
    "module import": 'import "6.5840/labrpc"',
    "relative import": 'import "../labrpc"',
    "dot import": 'import . "course/models"',
    "variable named like a package": "func main() { log.entries = nil }",
    "type named like a package": "var pending list",
    "function named like a package": "func main() { hash(1) }",
}
COMPLETE = {
    "method of a basic type": "func main() { n := 1; n.persist() }",
    "method of a local type": "func main() { type T int; T(1).persist() }",
    "method of an interface": "type Store interface{}\nfunc main() { Store(nil).Get() }",
    "member of an imported package": 'import "fmt"\nfunc main() { fmt.Scanner() }',
    "type mismatch": 'func main() { var n int = "a" }',
}


def problem_of(declarations: str) -> str:
    with pytest.raises(dl.ProgramError) as refusal:
        dl.Goroutines(f"package raft\n{declarations}\n")
    return refusal.value.problem


@pytest.mark.parametrize("missing", NEED_OTHER_FILES)
def test_missing_declaration_is_explained_by_the_single_file(missing):
    assert HINT in problem_of(NEED_OTHER_FILES[missing])


@pytest.mark.parametrize("mistake", COMPLETE)
def test_mistake_within_the_file_is_not(mistake):
    assert HINT not in problem_of(COMPLETE[mistake])
