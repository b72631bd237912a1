//! The built-in programs compute correct results with every protocol and several cluster sizes.
use std::sync::Arc;

use super::*;
use distlab_protocols::dsm::programs::{Jacobi, Matmul, Program, Quicksort, Sum, Tsp};

const PROTOCOLS: [Kind; 5] = [Kind::Swap, Kind::Ivy, Kind::SingleWriter, Kind::Treadmarks, Kind::Eager];

fn program(json: serde_json::Value) -> Program {
    serde_json::from_value(json).unwrap()
}

fn encode(numbers: &[i64]) -> Content {
    numbers.iter().flat_map(|it| it.to_le_bytes()).collect::<Vec<u8>>().into()
}

/// Runs a program on all machines. Returns their replies, and the final memory as the last machine reads it.
fn run(protocol: Kind, machines: u32, memory: &Content, program: &Program) -> (Vec<Reply>, Vec<u8>) {
    let config = Config { page_size: 256, ..config(protocol, machines, 0, 2, 1) };
    let mut dsm = Dsm::new(calm(1), config, memory.clone());
    let ops: Vec<OpId> =
        (0..machines).map(|it| dsm.invoke(it, Call::Run { program: program.clone().into() })).collect();
    // A clone taken in mid-run must reach the same result.
    dsm.world.run_until(dsm.world.now() + 20 * MS).unwrap();
    let mut copy = dsm.clone();
    let end = |dsm: &mut Dsm| -> Vec<Reply> {
        ops.iter().map(|it| dsm.wait(*it, 10_000 * S).unwrap().unwrap()).collect()
    };
    let replies = end(&mut dsm);
    assert_eq!((end(&mut copy), copy.world.fingerprint()), (replies.clone(), dsm.world.fingerprint()));
    let all = Call::Get { at: 0, len: memory.len(), name: "all".into() };
    let op = dsm.invoke(machines - 1, all);
    let Some(Reply::Bytes(found)) = dsm.wait(op, 1_000 * S).unwrap() else { panic!("no bytes") };
    (replies, found.to_vec())
}

fn decode(bytes: &[u8]) -> Vec<i64> {
    bytes.as_chunks::<8>().0.iter().map(|it| i64::from_le_bytes(*it)).collect()
}

fn random_values(count: u64) -> Vec<i64> {
    (0..count).map(|it| (sim::Fingerprint::of(&it) % 1_000) as i64 - 300).collect()
}

/// Runs a program with every protocol on 1, 2 and 3 machines, and checks each result.
fn check_all_protocols(memory: &Content, program: &Program, check: impl Fn(&[Reply], &[u8])) {
    for protocol in PROTOCOLS {
        for machines in [1, 2, 3] {
            let (replies, found) = run(protocol, machines, memory, program);
            check(&replies, &found);
        }
    }
}

#[test]
fn numbers_are_added_up() {
    let all = random_values(1_500);
    let memory = encode(&[&all[..], &[0; 8]].concat());
    let json = serde_json::json!({"sum": {"numbers": 0, "count": 1_500, "sums": 12_000, "work": 1_000}});
    let sum: i64 = all.iter().sum();
    check_all_protocols(&memory, &program(json), |replies, _| {
        assert!(replies.iter().all(|it| *it == Reply::Ended(sum.into())), "{replies:?}, not {sum}");
    });
    assert!(matches!(
        program(serde_json::json!({"sum": {"numbers": 0, "count": 1, "sums": 8, "work": 1}})),
        Program::Sum(Sum { .. })
    ));
}

#[test]
fn numbers_are_sorted() {
    let mut all = random_values(700);
    let mut stack = vec![0; 40];
    stack[..4].copy_from_slice(&[1, 0, 0, 700]);
    let memory = encode(&[&all[..], &stack].concat());
    let json = serde_json::json!({"quicksort":
        {"numbers": 0, "count": 700, "stack": 5_600, "lock": 0, "least": 64, "work": 100_000}});
    let sort = program(json);
    assert!(matches!(sort, Program::Quicksort(Quicksort { .. })));
    all.sort_unstable();
    check_all_protocols(&memory, &sort, |_, found| assert_eq!(decode(found)[..700], all));
}

#[test]
fn matrices_are_multiplied() {
    let (left, right) = (random_values(144), random_values(288)[144..].to_vec());
    let memory = encode(&[&left[..], &right, &[0; 144]].concat());
    let json = serde_json::json!({"matmul": {"left": 0, "right": 1_152, "product": 2_304, "size": 12, "work": 1_000}});
    let multiply = program(json);
    assert!(matches!(multiply, Program::Matmul(Matmul { .. })));
    let entry = |row: usize, column: usize| {
        (0..12).map(|it| left[row * 12 + it] * right[it * 12 + column]).sum::<i64>()
    };
    let product: Vec<i64> = (0..144).map(|it| entry(it / 12, it % 12)).collect();
    check_all_protocols(&memory, &multiply, |_, found| assert_eq!(decode(found)[288..], product));
}

#[test]
fn jacobi_gives_the_same_grid_as_on_one_machine() {
    let (rows, columns) = (24, 16);
    let grid: Vec<u8> =
        (0..rows * columns).flat_map(|it| if it < columns { 1_f32 } else { 0.0 }.to_le_bytes()).collect();
    let json = serde_json::json!({"jacobi":
        {"grid": 0, "rows": rows, "columns": columns, "rounds": 5, "halo": 2, "work": 1_000_000}});
    let jacobi = program(json);
    assert!(matches!(jacobi, Program::Jacobi(Jacobi { .. })));
    let memory = Content::from(grid);
    let (_, alone) = run(Kind::Treadmarks, 1, &memory, &jacobi);
    let value = |row: usize, column: usize| {
        let at = (row * columns as usize + column) * 4;
        f32::from_le_bytes([alone[at], alone[at + 1], alone[at + 2], alone[at + 3]])
    };
    assert_eq!((value(0, 5), value(6, 5)), (1.0, 0.0));
    assert!(value(1, 5) > 0.3 && value(5, 5) > 0.0);
    check_all_protocols(&memory, &jacobi, |_, found| assert_eq!(found, alone));
}

#[test]
fn tsp_finds_the_shortest_tour() {
    let cities = 7_u32;
    let distance = |it: u32| {
        (sim::Fingerprint::of(&(it % cities * (it / cities), it % cities + it / cities)) % 90 + 10) as u32
    };
    let distances: Arc<Vec<u32>> = Arc::new((0..cities * cities).map(distance).collect());
    let json = serde_json::json!({"tsp": {"distances": &*distances, "cities": cities, "next": 0, "next_lock": 0,
        "best": 512, "best_lock": 1, "work": 10_000}});
    let shortest = program(json);
    assert!(matches!(shortest, Program::Tsp(Tsp { .. })));
    fn all(distances: &[u32], cities: u32, tour: &mut Vec<u32>, length: u32) -> u32 {
        let last = *tour.last().unwrap();
        if tour.len() as u32 == cities {
            return length + distances[(last * cities) as usize];
        }
        let mut best = u32::MAX;
        for to in 1..cities {
            if !tour.contains(&to) {
                tour.push(to);
                best =
                    best.min(all(distances, cities, tour, length + distances[(last * cities + to) as usize]));
                tour.pop();
            }
        }
        best
    }
    let best = i64::from(all(&distances, cities, &mut vec![0], 0));
    let mut memory = encode(&[0; 65]);
    memory.write(512, &encode(&[1 << 40]));
    check_all_protocols(&memory, &shortest, |replies, _| {
        assert!(replies.iter().all(|it| *it == Reply::Ended(best.into())), "{replies:?}, not {best}");
    });
}
