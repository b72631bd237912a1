#!/bin/sh
# Runs the compiler $1 for a crate of the workspace. The Makefile and backend.py give this script to Cargo.
#
# It replaces LLVM's optimization passes with the few that matter most to Rust code, which takes a third off the
# compile time, and which Cargo's profiles cannot express. The optimization level in Cargo.toml selects the list.
# Other levels get the usual passes, and so do all crates if this version of LLVM rejects a list.
#
# A user's RUSTC_WRAPPER runs this script. sccache would take it for the compiler if its name were `rustc`.
combine='instcombine<no-verify-fixpoint>'
simplify='function(sroa,early-cse,simplifycfg)'
inline="cgscc(inline,function-attrs,function(sroa,early-cse,$combine,memcpyopt,simplifycfg)),globaldce,mergefunc"
prepare="function(lower-expect),$simplify,cgscc(argpromotion)"
loops='jump-threading,correlated-propagation,loop(loop-rotate),loop-mssa(licm)'
optimize="globalopt,function($loops,gvn,memcpyopt,sroa,dse,adce,$combine,simplifycfg)"
little='-Cllvm-args=-inline-threshold=30 -Cllvm-args=-inlinehint-threshold=60'
branches='-Cllvm-args=-min-jump-table-entries=24' # virtual machines often disable the prediction of indirect jumps

case " $* " in
  *' opt-level=z '*) flags="-Cpasses=$simplify,mergefunc,$inline" ;;
  *' opt-level=s '*) flags="-Cpasses=$simplify,mergefunc,$inline $little" ;;
  *' opt-level=2 '*) flags="-Cpasses=$prepare,$inline,$optimize $branches" ;;
  *) exec "$@" ;;
esac
# With few seeds, unit tests take longer to optimize than to run. The code generator of level 0 is much quicker, and
# inlining small functions keeps most of the speed. But its stack frames are too large for the deeply nested input of
# `check` and `go`, and the tests of `memory` would lose more time than they gain.
case "${DISTLAB_TESTS:-} $* " in
  'all '* | *' distlab_check '* | *' distlab_go '* | *' distlab_interleavings '* | *' distlab_memory '*) ;;
  *' opt-level='[sz]' '*'--test '*)
    passes="function(sroa,simplifycfg),cgscc(inline,$simplify),globaldce"
    flags="-Copt-level=0 -Cdebug-assertions=off -Ccodegen-units=1 -Cpasses=$passes $little"
    ;;
esac
flags="-Cno-prepopulate-passes $flags"
"$1" - --crate-type=lib --emit=asm=- $flags </dev/null >/dev/null 2>&1 || flags=''
exec "$@" $flags
