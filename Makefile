# `make help` lists the targets. Python packages are installed into .venv, and Rust builds into target/.
.DEFAULT_GOAL := help
.NOTPARALLEL:
.PHONY: help demo test test-all test-versions test-rust test-python lint lint-rust lint-python verify verify-rest platforms fix lab servers notebooks pictures site docs crates wheel browser-wheel browser-site bench clean

PYTHON ?= python3
# The Cargo profile of the native module and of the Rust tests. After an edit, PROFILE=dev rebuilds fastest.
PROFILE ?= local
# More options for `make lab`, such as --no-browser, or --allow-root in a container.
LAB_FLAGS ?=

BIN := .venv/bin
CARGO_FLAGS := --locked --profile $(PROFILE)
CORE := .venv/core-$(PROFILE)
PYTHON_CODE := backend.py conftest.py python examples notebooks tests docs benches browser $(shell grep -ls '^.!.*python' .ci/*)
# The protocols are declared inside a macro, so `cargo fmt` does not find them by itself.
FORMAT_RUST := cargo fmt --all -- $(wildcard src/protocols/*.rs src/protocols/*/mod.rs)
# With huge pages, the allocator of rustc causes far fewer page faults.
RUSTC_MEMORY := $(if $(wildcard /sys/kernel/mm/transparent_hugepage),MALLOC_CONF=thp:always)

export PATH := $(CURDIR)/$(BIN):$(CURDIR)/.venv/servers/bin:$(PATH)
export VIRTUAL_ENV := $(CURDIR)/.venv
export RUSTC_WORKSPACE_WRAPPER := $(CURDIR)/few-passes.sh
export MATURIN_NO_MISSING_BUILD_BACKEND_WARNING := 1
export PIP_DISABLE_PIP_VERSION_CHECK := 1
# Without cached bytecode, every process of the tests would compile its imports again.
unexport PYTHONDONTWRITEBYTECODE

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "make %-13s %s\n", $$1, $$2 }' Makefile

demo: $(CORE) .venv/extra-plot ## run a Raft cluster under faults: a short report, and plots in ./out
	$(BIN)/python -m distlab --out out

lab: $(CORE) .venv/extra-lab ## open the notebooks in JupyterLab, beginning with the tour
	$(BIN)/jupyter lab $(LAB_FLAGS) notebooks/00_tour.ipynb

servers: $(CORE) .venv/extra-test-servers ## install etcd, Redis, PostgreSQL and other servers into .venv/servers/bin, for notebook 25 and the tests
	.ci/servers

test: export DISTLAB_TESTS := quick
test: test-rust test-python ## test every area, in Rust and Python, with few seeds and options

test-all: .venv/extra-dev ## add more seeds, all notebooks, real servers, other platforms and versions; or only PARTS="rust hosts"
	$(BIN)/python .ci/test-all $(PARTS)

test-versions: $(CORE)
	$(BIN)/python .ci/versions

test-rust: $(CORE)
	$(RUSTC_MEMORY) .ci/rust-tests $(PROFILE)

test-python: $(CORE) .venv/extra-suite
	.ci/browser
	$(BIN)/python -m pytest $(PYTEST_FLAGS)

lint: lint-python lint-rust ## run every linter and type checker

lint-python: $(CORE) .venv/extra-dev
	$(BIN)/ruff check $(PYTHON_CODE)
	$(BIN)/ruff format --check $(PYTHON_CODE)
	$(BIN)/lint-imports --no-logo
	$(BIN)/mypy
	$(BIN)/python -m mypy.stubtest distlab._core --allowlist .ci/stubs-allow --mypy-config-file .ci/stubs.ini
	.ci/actionlint

lint-rust: $(CORE)
	$(FORMAT_RUST) --check
	$(RUSTC_MEMORY) cargo clippy $(CARGO_FLAGS) --workspace --all-targets --features python -- -D warnings

# Some tests of `make test` skip themselves without the extra `dev`.
verify: .venv/extra-dev test verify-rest ## run make test, the tests that it leaves out, the linters, and a test of the wheel, as CI does

# In another order, Cargo would compile tests/rust again after the wheel, or the bindings after clippy. The checks of
# Python code use one core, so they run beside those of Rust code.
verify-rest: export DISTLAB_TESTS := rest
verify-rest: $(CORE) .venv/extra-dev
	$(MAKE) test-rust
	.ci/wheel --quick $(PROFILE)
	$(MAKE) lint-python & $(MAKE) lint-rust; status=$$?; wait $$! && exit $$status
	$(MAKE) test-python

platforms: $(CORE) ## check macOS and Linux on arm64, build for Windows, and run tests under Wine
	$(RUSTC_MEMORY) .ci/platforms

fix: $(CORE) .venv/extra-dev ## format the code, and apply the linters' fixes
	$(FORMAT_RUST)
	$(BIN)/ruff check --fix $(PYTHON_CODE)
	$(BIN)/ruff format $(PYTHON_CODE)

notebooks: $(CORE) .venv/extra-dev servers ## run every notebook and store its output
	UPDATE=1 $(BIN)/python -m pytest tests/python/docs/test_notebooks.py

pictures: $(CORE) .venv/extra-plot ## draw the pictures of the manual again, from the code of its pages
	$(BIN)/python docs/tools/page_pictures.py

site: $(CORE) .venv/extra-dev ## build the manual and the Python reference as a website in ./out/site
	$(BIN)/python -m sphinx -q -W --keep-going -j auto -c docs -d out/doctrees . out/site

docs: ## build the Rust reference in ./target/doc
	RUSTDOCFLAGS='-D warnings' cargo doc $(CARGO_FLAGS) --no-deps

crates: ## package the Rust crates in ./target/package, and build each from its package
	CARGO_PROFILE_DEV_OPT_LEVEL=0 CARGO_PROFILE_DEV_DEBUG=false CARGO_INCREMENTAL=0 \
	  cargo package --locked --allow-dirty --no-metadata --workspace --exclude distlab-benches --exclude distlab-union-tests

wheel: $(BIN)/maturin ## build a portable wheel in ./dist, with profile-guided optimization
	.ci/wheel

browser-wheel: $(BIN)/maturin ## build the wheel for Pyodide, which runs in a browser, in ./out/browser
	$(RUSTC_MEMORY) .ci/browser-wheel

browser-site: browser-wheel $(CORE) .venv/extra-docs ## build the course as static files that run in a browser, with the manual, in ./out/browser-site
	.ci/browser-site

bench: $(CORE) .venv/extra-dev servers wheel browser-site ## run all benchmarks; those in Python measure the wheel
	cargo bench --locked -p distlab-benches
	$(BIN)/python -m pip install --quiet --no-deps --upgrade --target .venv/measured dist/*.whl
	PYTHONPATH=.venv/measured $(BIN)/python -m pytest --numprocesses=0 --benchmark-timer=time.process_time benches
	PYTHONPATH=.venv/measured $(BIN)/python benches/growth.py
	PYTHONPATH=.venv/measured $(BIN)/python benches/costs.py
	PYTHONPATH=.venv/measured $(BIN)/python benches/resharding.py
	PYTHONPATH=.venv/measured $(BIN)/python benches/pictures.py
	PYTHONPATH=.venv/measured $(BIN)/python benches/joined.py
	PYTHONPATH=.venv/measured $(BIN)/python benches/steady_state.py
	PYTHONPATH=.venv/measured $(BIN)/python benches/page_guess.py
	PYTHONPATH=.venv/measured $(BIN)/python benches/swarm_cores.py
	PYTHONPATH=.venv/measured $(BIN)/python benches/processes.py
	PYTHONPATH=.venv/measured $(BIN)/python benches/live.py
	PYTHONPATH=.venv/measured $(BIN)/python benches/servers.py
	PYTHONPATH=.venv/measured $(BIN)/python benches/browser.py

clean: ## remove everything that was built or installed
	rm -rf .venv target out dist LICENSE-THIRD-PARTY python/distlab/_core.*.so python/distlab/_core.pyd

$(BIN)/maturin:
	@echo '==> distlab is compiled from source, which takes a few minutes the first time.'
	@$(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 11))' \
	  || { echo 'distlab needs Python 3.11 or newer: make PYTHON=/path/to/python3.11'; exit 1; }
	@command -v cargo >/dev/null || { echo 'distlab needs Rust 1.100 or newer: install it with rustup'; exit 1; }
	$(PYTHON) -m venv .venv
	$(BIN)/python -m pip install --quiet 'maturin>=1.16,<2'

# The install is editable: only a change to Rust code needs a new build.
$(CORE): $(BIN)/maturin pyproject.toml Cargo.toml Cargo.lock build.rs few-passes.sh $(shell find src -type f)
	@echo '==> Compiling the Rust core'
	$(RUSTC_MEMORY) PIP_QUIET=1 PIP_COMPILE=false $(BIN)/maturin develop $(CARGO_FLAGS)
	@rm -f .venv/core-* && touch $@

.venv/extra-%: pyproject.toml | $(CORE)
	@echo '==> Installing the Python packages of distlab[$*]'
	$(BIN)/python -m pip install --quiet --no-compile 'distlab[$*]'
	@touch $@

# These would change how uvicorn and aiohttp run, so only the tests that need them put this folder on the path.
.venv/native-packages: tests/python/extras/hosts/native-packages.txt | $(BIN)/maturin
	rm -rf $@
	$(BIN)/python -m pip install --quiet --no-compile --target $@ --requirement $<
