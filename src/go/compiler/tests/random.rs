//! Random programs: the scheduler must agree with the reference scheduler, and must not depend on how a run
//! is stepped or saved.
use std::fmt::Write;

use distlab_sim::{Purpose, Rng};

use super::reference::{Body, Op, prints};
use super::{Options, run_with};
use crate::runtime::{NoHost, Settings};

/// Returns a random list of operations in which every lock is released again.
fn random_ops(rng: &mut Rng, name: &str, depth: u32) -> Vec<Op> {
    let number = |rng: &mut Rng| rng.below(100) as u32;
    let mut ops = Vec::new();
    for _ in 0..1 + rng.below(4) {
        let (mutex, channel) = (rng.below(2) as usize, rng.below(2) as usize);
        let print = Op::Print(number(rng));
        let yields = rng.below(2) == 0;
        let around = |first: Op, last: Op| {
            let inner = if yields { vec![print.clone(), Op::Yield] } else { vec![print.clone()] };
            [vec![first], inner, vec![last]].concat()
        };
        ops.extend(match rng.below(10) {
            0 => vec![print],
            1 => vec![Op::Yield],
            2 => around(Op::Lock(mutex), Op::Unlock(mutex)),
            3 => around(Op::ReadLock, Op::ReadUnlock),
            4 => around(Op::WriteLock, Op::WriteUnlock),
            5 => vec![Op::Send(channel, number(rng)), print],
            6 => vec![Op::Receive(channel)],
            7 => vec![Op::TryReceive(channel, number(rng))],
            8 => around(Op::Enter, Op::Leave),
            _ if depth > 0 => {
                let name = format!("{name}x");
                vec![Op::Go(Body { ops: random_ops(rng, &name, depth - 1), name })]
            }
            _ => vec![print, Op::Yield],
        });
    }
    ops
}

fn write_ops(body: &Body, text: &mut String) {
    let name = &body.name;
    for op in &body.ops {
        let _ = match op {
            Op::Print(number) => writeln!(text, "fmt.Println({name:?}, {number})"),
            Op::Yield => writeln!(text, "runtime.Gosched()"),
            Op::Lock(it) => writeln!(text, "m{it}.Lock()"),
            Op::Unlock(it) => writeln!(text, "m{it}.Unlock()"),
            Op::ReadLock => writeln!(text, "rw.RLock()"),
            Op::ReadUnlock => writeln!(text, "rw.RUnlock()"),
            Op::WriteLock => writeln!(text, "rw.Lock()"),
            Op::WriteUnlock => writeln!(text, "rw.Unlock()"),
            Op::Announce => unreachable!("only the reference scheduler creates this operation"),
            Op::Send(channel, value) => writeln!(text, "c{channel} <- {value}"),
            Op::Receive(channel) => writeln!(text, "fmt.Println({name:?}, <-c{channel})"),
            Op::TryReceive(channel, otherwise) => writeln!(
                text,
                "select {{\ncase v := <-c{channel}:\nfmt.Println({name:?}, v)\ndefault:\nfmt.Println({name:?}, {otherwise})\n}}"
            ),
            Op::Enter => writeln!(text, "slots <- true"),
            Op::Leave => writeln!(text, "<-slots"),
            Op::Go(body) => {
                text.push_str("go func() {\n");
                write_ops(body, text);
                writeln!(text, "}}()")
            }
        };
    }
}

/// Returns a random program: its goroutines, its channel capacities and its Go source.
fn program(seed: u64) -> (Vec<Body>, [usize; 2], String) {
    let rng = &mut Rng::stream(seed, Purpose::Node, 0, 0);
    let capacities = [0, 1].map(|_| rng.below(3) as usize);
    let names = ["a", "b", "c", "d", "e", "f", "g"];
    let count = 2 + rng.below(6) as usize;
    let bodies: Vec<Body> = names[..count]
        .iter()
        .map(|name| Body { name: (*name).into(), ops: random_ops(rng, name, 2) })
        .collect();
    let mut text = "package main\nfunc main() {\nvar m0, m1 sync.Mutex\nvar rw sync.RWMutex\n".to_owned();
    let _ = writeln!(
        text,
        "c0, c1, slots := make(chan int, {}), make(chan int, {}), make(chan bool, 2)",
        capacities[0], capacities[1]
    );
    for body in &bodies {
        text.push_str("go func() {\n");
        write_ops(body, &mut text);
        text.push_str("}()\n");
    }
    text.push_str("for range 60 { runtime.Gosched() }\n}\n");
    (bodies, capacities, text)
}

#[test]
fn random_programs_match_the_reference_scheduler() {
    for seed in 0..1_000 {
        let (bodies, capacities, text) = program(seed);
        let found = run_with(&text, Settings::default(), &Options::default());
        assert_eq!(found.output().text, prints(&bodies, capacities, 60), "seed {seed}\n{text}");
    }
}

#[test]
fn stepping_and_saving_do_not_change_a_run() {
    for seed in 0..60 {
        let (_, _, text) = program(seed);
        for processors in [1, 3] {
            let settings = || Settings { processors, seed, ..Settings::default() };
            let whole = run_with(&text, settings(), &Options::default());
            let program = super::compile(&text, &Options::default()).unwrap().program;
            let mut run = crate::runtime::Run::new(std::sync::Arc::new(program), settings()).unwrap();
            while run.end().is_none() {
                run.run(&mut NoHost, None, Some(1 + seed % 5), &mut || true).unwrap();
                let saved = distlab_data::write(&run).unwrap();
                run = distlab_data::read(&saved).unwrap();
            }
            assert_eq!(
                run.output().text,
                whole.output().text,
                "seed {seed}, {processors} processors\n{text}"
            );
        }
    }
}
