//! Tests that compare contents with plain byte vectors.
use distlab_data::{Deserialize, Serialize};
use proptest::prelude::*;

use super::*;

/// An operation on a content.
#[derive(Clone, Debug)]
enum Step {
    Append(Vec<u8>),
    Zeros(u64),
    Generated(u64, u64),
    Write(f64, Vec<u8>),
    Slice(f64, f64),
    Twice,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let bytes = || prop::collection::vec(any::<u8>(), 0..3_000);
    let share = || 0.0..1.2_f64;
    let step = prop_oneof![
        4 => bytes().prop_map(Step::Append),
        2 => prop::collection::vec(any::<u8>(), 0..9).prop_map(Step::Append),
        1 => (0..9_000_u64).prop_map(Step::Zeros),
        1 => (0..3_u64, 0..9_000_u64).prop_map(|(seed, len)| Step::Generated(seed, len)),
        4 => (share(), bytes()).prop_map(|(at, bytes)| Step::Write(at, bytes)),
        2 => (share(), share()).prop_map(|(from, to)| Step::Slice(from, to)),
        1 => Just(Step::Twice),
    ];
    prop::collection::vec(step, 1..40)
}

fn apply(content: &mut Content, plain: &mut Vec<u8>, step: &Step) {
    let place = |share: f64| (plain.len() as f64 * share) as usize;
    match step {
        Step::Append(bytes) => {
            *content = content.then(&bytes.clone().into());
            plain.extend(bytes);
        }
        Step::Zeros(len) => {
            *content = content.then(&Content::zeros(*len));
            plain.resize(plain.len() + *len as usize, 0);
        }
        Step::Generated(seed, len) => {
            let more = Content::generated(*seed, *len);
            *content = content.then(&more);
            plain.extend(more.to_vec());
        }
        Step::Write(at, bytes) => {
            let at = place(*at);
            content.write(at as u64, &bytes.clone().into());
            plain.resize(plain.len().max(at + bytes.len()), 0);
            plain[at..at + bytes.len()].copy_from_slice(bytes);
        }
        Step::Slice(from, to) => {
            let (from, to) = (place(*from), place(*to));
            *content = content.slice(from as u64..to as u64);
            *plain = plain.get(from.min(plain.len())..to.min(plain.len())).unwrap_or_default().to_vec();
        }
        Step::Twice if plain.len() < 100_000 => {
            *content = content.then(&content.clone());
            plain.extend(plain.clone());
        }
        Step::Twice => {}
    }
}

proptest! {
    #[test]
    fn content_behaves_like_a_byte_vector(steps in steps()) {
        let (mut content, mut plain) = (Content::default(), Vec::new());
        for step in &steps {
            let before = content.clone();
            let bytes = before.to_vec();
            apply(&mut content, &mut plain, step);
            prop_assert_eq!(content.len(), plain.len() as u64);
            prop_assert_eq!(&content, &Content::from(&plain[..]), "equality does not depend on the runs");
            prop_assert_eq!(before.to_vec(), bytes, "clones are unaffected");
            if let Some(tree) = &content.0 {
                tree::check(tree);
            }
        }
        let half = content.slice(0..content.len() / 2).by_itself();
        prop_assert_eq!(half.to_vec(), &plain[..plain.len() / 2]);
        prop_assert_eq!(content.to_vec(), plain);
        let saved = distlab_data::write(&content).unwrap();
        prop_assert_eq!(distlab_data::read::<Content>(&saved).unwrap(), content.clone());
        let json = serde_json::to_string(&content).unwrap();
        prop_assert_eq!(serde_json::from_str::<Content>(&json).unwrap(), content);
    }
}

#[test]
fn many_small_records_make_a_tree_of_few_runs() {
    let (mut content, record) = (Content::default(), Content::from("a record of some bytes\n"));
    for _ in 0..20_000 {
        content = content.then(&record);
    }
    let runs = content.runs().len() as u64;
    assert!(runs <= 2 * content.len() / 1_000, "{runs} runs for {} bytes", content.len());
    assert!(tree::check(content.0.as_ref().unwrap()) < 16);
}

#[test]
fn shared_pieces_are_saved_once() {
    #[derive(Serialize, Deserialize)]
    struct Replicas(Vec<Content>);
    let noise: Vec<u8> = Content::generated(1, 100_000).to_vec();
    let whole = Content::from(noise);
    let mut changed = whole.clone();
    changed.write(50_000, &"changed".into());
    let saved = distlab_data::write(&Replicas(vec![whole.clone(), whole, changed.clone()])).unwrap();
    assert!(saved.len() < 101_000, "{} bytes", saved.len());
    let Replicas(read) = distlab_data::read(&saved).unwrap();
    assert_eq!(read[2], changed);
    let part = changed.slice(49_999..50_009);
    assert_eq!((part.held(), distlab_data::write(&part.by_itself()).unwrap().len() < 100), (10, true));
}

#[test]
fn generated_contents_of_any_length_take_no_memory() {
    let all = Content::generated(3, 320_000_000_000);
    let chunks: Vec<Content> =
        (0..5_000).map(|at| all.slice(at * 64_000_000..(at + 1) * 64_000_000)).collect();
    assert_ne!(chunks[0], chunks[1]);
    assert_eq!(chunks.iter().fold(Content::default(), |all, it| all.then(it)), all);
    assert_eq!(
        all.slice(7_000_000_000..7_000_000_010).to_vec(),
        all.slice(7_000_000_000..8_000_000_000).slice(0..10).to_vec()
    );
    assert!(distlab_data::write(&all).unwrap().len() < 100);
}

#[test]
fn invalid_runs_fail_to_deserialize() {
    for runs in [
        r#"[{"bytes":{"piece":[1,2],"from":1,"len":2}}]"#,
        r#"[{"bytes":{"piece":[1,2],"from":1,"len":18446744073709551615}}]"#,
        r#"[{"zeros":4611686018427387904},{"zeros":1}]"#,
        r#"[{"generated":{"from":1048573,"len":1}}]"#,
    ] {
        assert!(serde_json::from_str::<Content>(runs).is_err(), "{runs}");
    }
}

#[test]
fn side_table_replaces_a_content_by_an_index() {
    let content = Content::zeros(1 << 40);
    distlab_data::side_table::with(|| {
        let json = serde_json::to_string(&[&content, &content]).unwrap();
        assert_eq!(json, "[0,1]");
        assert_eq!(serde_json::from_str::<[Content; 2]>(&json).unwrap()[1], content);
    });
    assert!(content.keeper::<Vec<u8>>().is_none());
    assert_eq!(Content::from("abc").keeper::<Vec<u8>>(), Some(&b"abc".to_vec()));
}
