# One door. `make verify` checks everything and writes nothing that is tracked; `make fix` writes.
# Everything Python needs is installed into .venv; Rust builds share one target directory.
SHELL := bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help
.NOTPARALLEL:
.PHONY: help demo test verify fix notebooks bench docs site wheel api clean \
  lint lint-rust lint-python test-rust test-python test-lowest test-wheel

# Python compiles what is imported, once: pip need not compile all that it installs, nor each process of a test anew.
unexport PYTHONDONTWRITEBYTECODE

PYTHON ?= python3
VENV := .venv
BIN := $(VENV)/bin
RUST := $(shell find src benches tests -name '*.rs' 2>/dev/null)
PYTHON_CODE := python tests docs benches .ci/api .ci/licenses .ci/versions .ci/try-wheel
# Declared inside a macro, where cargo fmt does not look.
PROTOCOLS := $(filter src/protocols/%,$(RUST))

help:
	@echo 'make demo       a Raft cluster under faults: a short report, plots in ./out'
	@echo 'make test       every test, Rust and Python'
	@echo 'make verify     every lint, then every test; changes no file'
	@echo 'make fix        format, and repair what the linters can'
	@echo 'make notebooks  run every notebook and keep what it shows'
	@echo 'make bench      benchmarks of the engine and of the protocols'
	@echo 'make site       the manual and the reference of the Python package, as a website in ./out/site'
	@echo 'make docs       the API reference of the crate'
	@echo 'make api        what released versions offered, and this one no longer does'
	@echo 'make wheel      a wheel to hand out, in ./dist'

demo: $(VENV)/plots
	$(BIN)/python -m distlab --out out

# The native module is built first, so that the summaries of the two test runners come last.
test: $(VENV)/built test-rust test-python

# Python's checks use one core each: meanwhile Rust is linted, and its tests are compiled. Tests then have the machine to themselves.
verify: $(VENV)/built test-wheel
	$(MAKE) --no-print-directory lint-python api test-lowest > $(VENV)/checks.log 2>&1 & \
	  rust=0; $(MAKE) --no-print-directory lint-rust && cargo test --locked --no-run --lib --tests || rust=$$?; \
	  python=0; wait $$! || python=$$?; cat $(VENV)/checks.log; exit $$((rust | python))
	$(MAKE) --no-print-directory test

# --- the environment ---------------------------------------------------------------------------------

$(VENV)/bin/maturin:
	@$(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 11))' \
	  || { echo 'distlab needs Python 3.11 or newer: make PYTHON=/path/to/python3.11'; exit 1; }
	$(PYTHON) -m venv $(VENV)
	$(BIN)/python -m pip install --quiet 'maturin>=1.16,<2'

# As pip builds for the tests. With PROFILE=dev the module shares all but its own parts with the tests in Rust.
PROFILE ?= release
BUILD = --no-build-isolation --config-settings build-args='--locked --profile $(PROFILE)'
$(VENV)/plots $(VENV)/built bench test-wheel wheel: export PATH := $(CURDIR)/$(BIN):$(PATH)

# Cargo begins while pip still fetches packages; pip has the same built, and says what is wrong.
INSTALL = cargo build --quiet --locked --profile $(PROFILE) 2>/dev/null & \
  $(BIN)/python -m pip install --quiet --no-compile $(BUILD) --editable

# An editable install: Python files are used in place, so only Rust changes lead here again.
SOURCES := $(VENV)/bin/maturin Cargo.toml Cargo.lock pyproject.toml $(filter src/%,$(RUST))
$(VENV)/built: $(SOURCES)
	$(INSTALL) '.[dev]'
	touch $(VENV)/plots $@

# With no more than plots need: what tests need takes a minute to install.
$(VENV)/plots: $(SOURCES)
	$(INSTALL) '.[plot]'
	touch $@

# --- lints -------------------------------------------------------------------------------------------

lint: lint-rust lint-python

# Which Python the native module was built for. Without it all that hangs on Python is built anew, now and next time.
BUILT_FOR = $(firstword $(wildcard $(CURDIR)/target/maturin/pyo3-config-*.txt))
lint-rust:
	cargo fmt --check
	rustfmt --edition 2024 --check $(PROTOCOLS)
	$(if $(BUILT_FOR),PYO3_CONFIG_FILE='$(BUILT_FOR)') cargo clippy --locked --workspace --all-targets --features python -- -D warnings
	RUSTDOCFLAGS='-D warnings' cargo doc --locked --no-deps

lint-python: $(VENV)/built
	$(BIN)/ruff check $(PYTHON_CODE)
	$(BIN)/ruff format --check $(PYTHON_CODE)
	$(BIN)/mypy
	$(BIN)/python -m mypy.stubtest distlab._core --allowlist .ci/stubs-allow

# --- tests -------------------------------------------------------------------------------------------

# Thousands of seeds for every storm; fewer by DISTLAB_SEEDS=40. nextest does not run the examples in the
# documentation, hence the second command.
test-rust:
	export DISTLAB_SEEDS=$${DISTLAB_SEEDS:-2000}; \
	if cargo nextest --version >/dev/null 2>&1; then cargo nextest run --locked --no-fail-fast; \
	  else cargo test --locked --no-fail-fast --lib --tests; fi
	cargo test --locked --doc

test-python: $(VENV)/built
	.ci/browser
	$(BIN)/python -m pytest

# Plots, data frames and exports with the lowest versions that pyproject.toml allows.
test-lowest: $(VENV)/built
	$(BIN)/python .ci/versions lowest

# What was built for the tests, as a wheel, where there is numpy and nothing else.
test-wheel: $(VENV)/built
	.ci/licenses
	rm -rf $(VENV)/wheels
	$(BIN)/python -m pip wheel --quiet $(BUILD) --no-deps --wheel-dir $(VENV)/wheels .
	$(BIN)/python .ci/try-wheel $(VENV)/wheels/*.whl

# --- for others --------------------------------------------------------------------------------------

api: $(VENV)/built
	$(BIN)/python .ci/api tests/released/*

# For every Linux with glibc 2.17 or newer, which zig links against. It names no folder of this machine.
HAND_OUT = RUSTFLAGS="--remap-path-prefix=$${CARGO_HOME:-$$HOME/.cargo}=cargo --remap-path-prefix=$(CURDIR)=distlab $(1)" \
  $(BIN)/maturin build --locked --zig --compatibility manylinux2014

# After `rustup component add llvm-tools` wheels are made for what the benches do most, and have a fifth less to do. The
# module that is watched is built as the one that is handed out, since names of symbols follow from that; but zig's linker does
# not take what it needs.
SUMS := $(wildcard $(shell rustc --print sysroot 2>/dev/null)/lib/rustlib/*/bin/llvm-profdata)
WATCHED := $(CURDIR)/target/watched
SEEN := $(if $(SUMS),$(WATCHED)/profile)
$(WATCHED)/profile: $(SOURCES) $(wildcard benches/*.py) .ci/profile
	$(BIN)/python -m pip install --quiet 'ziglang>=0.13'
	rm -rf $(WATCHED)
	$(call HAND_OUT,-Cprofile-generate=$(WATCHED)/seen -Clinker=cc) --auditwheel skip --out $(WATCHED)
	.ci/profile $(WATCHED) $(SUMS)

wheel: $(VENV)/bin/maturin $(SEEN)
	$(BIN)/python -m pip install --quiet 'ziglang>=0.13'
	.ci/licenses $(VENV)/lib/python*/site-packages/ziglang/{,lib/libunwind,lib/libc/glibc}
	rm -rf dist
	$(call HAND_OUT,$(SEEN:%=-Cprofile-use=%)) --compression-level 9 --out dist
	$(BIN)/python .ci/try-wheel dist/*.whl --most 16

# --- the rest ----------------------------------------------------------------------------------------

fix: $(VENV)/built
	cargo fmt
	rustfmt --edition 2024 $(PROTOCOLS)
	$(BIN)/ruff check --fix $(PYTHON_CODE)
	$(BIN)/ruff format $(PYTHON_CODE)

notebooks: $(VENV)/built
	UPDATE=1 $(BIN)/python -m pytest tests/python/docs/test_notebooks.py

# What users install is measured.
bench: $(VENV)/built wheel
	rm -rf $(VENV)/measured
	$(BIN)/python -m pip install --quiet --no-deps --target $(VENV)/measured dist/*.whl
	cargo bench --locked
	PYTHONPATH=$(VENV)/measured $(BIN)/python -m pytest --numprocesses=0 benches
	PYTHONPATH=$(VENV)/measured $(BIN)/python benches/growth.py

docs:
	cargo doc --locked --no-deps

# The manual, the reference of the Python package and the notebooks. Every warning is an error: no link is dead.
site: $(VENV)/built
	$(BIN)/python -m sphinx -q -W --keep-going -j auto -c docs -d out/doctrees . out/site
	@echo 'open out/site/index.html'

clean:
	cargo clean
	rm -rf $(VENV) out dist LICENSE-THIRD-PARTY
