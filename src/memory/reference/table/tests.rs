//! Tests of the reader of tables on the layouts that common tools produce.
use std::io::Cursor;

use proptest::prelude::*;

use super::*;
use crate::reference::reader::Reader;
use crate::reference::stream::{Blocks, Unit};
use crate::reference::text::Text;

fn table(address: Column) -> Options {
    Options { delimiter: Some(b','), address: Some(address), ..inferred() }
}

fn read(text: &str, table: Options) -> Result<Vec<(u64, u8, u32)>, String> {
    let blocks = Blocks::inline(Box::new(Cursor::new(text.to_owned().into_bytes())), Unit::Line).unwrap();
    let all = Reader::new(Text::new(table).unwrap(), blocks).all().map_err(|it| it.to_string())?;
    let rows = all.addresses.into_iter().zip(all.kinds).zip(all.sizes);
    Ok(rows.map(|((address, kind), size)| (address, kind, size)).collect())
}

fn name(name: &str) -> Column {
    Column::Name(name.into())
}

#[test]
fn columns_are_found_by_name_and_by_number() {
    let text = "time,addr,\"the kind\",size\r\n1,0x10,\"w\",4\n2, 17 ,Load,8\n\n3,18446744073709551615,2,1\n";
    let mut by_name = table(name("addr"));
    (by_name.kind, by_name.size) = (Some(name("the kind")), Some(name("size")));
    let rows = vec![(16, WRITE, 4), (17, READ, 8), (u64::MAX, FETCH, 1)];
    assert_eq!(read(text, by_name), Ok(rows.clone()));
    let mut by_number = table(Column::Number(1));
    (by_number.kind, by_number.size) = (Some(Column::Number(2)), Some(Column::Number(3)));
    assert_eq!(read(text, by_number.clone()), Ok(rows.clone()));
    let headless = text.split_once('\n').unwrap().1;
    assert_eq!(read(headless, by_number), Ok(rows));
}

#[test]
fn quotes_may_hold_delimiters_and_quotes() {
    let text = "\"a,\"\"b\"\"\";x;\"0x20\"\n";
    let mut it = table(Column::Number(2));
    (it.delimiter, it.kind) = (Some(b';'), Some(Column::Absent));
    assert_eq!(read(text, it), Ok(vec![(32, READ, 1)]));
    let first = Options { kind: Some(Column::Absent), ..table(Column::Number(0)) };
    assert_eq!(read("1,\"\"\n2,\n", first), Ok(vec![(1, READ, 1), (2, READ, 1)]));
}

#[test]
fn explicit_base_is_respected() {
    let sixteen = Options { base: Some(Base::Sixteen), ..table(Column::Number(0)) };
    assert_eq!(read("ff\n0x10\n", sixteen), Ok(vec![(255, READ, 1), (16, READ, 1)]));
    let ten = Options { base: Some(Base::Ten), header: Some(false), ..table(Column::Number(0)) };
    assert!(read("0x10\n", ten).unwrap_err().starts_with("line 1: expected an address"));
}

#[test]
fn errors_include_the_line_number() {
    let one = || table(Column::Number(0));
    let sized = || Options { size: Some(Column::Number(1)), kind: Some(Column::Absent), ..one() };
    let cases = [
        ("1\n2\nx\n", one(), "line 3: expected an address"),
        ("1\n18446744073709551616\n", one(), "line 2: expected an address"),
        ("1\n-2\n", one(), "line 2: expected an address"),
        ("1\n\"2\n", one(), "line 2: expected a closing quote"),
        ("1\n\"2\"3\n", one(), "line 2: expected a delimiter"),
        ("1,2\n1\n", sized(), "line 2: expected more fields"),
        ("1,4294967296\n", sized(), "line 1: expected a size"),
        ("18446744073709551615,2\n", sized(), "line 1: expected a size"),
        (
            "a,b\n1,2\n",
            table(name("c")),
            "address is c; allowed: the name of a column in the header: 'a', 'b'",
        ),
    ];
    for (text, table, expected) in cases {
        let error = read(text, table).unwrap_err();
        assert!(error.starts_with(expected), "{text:?}: {error}");
    }
    let vast = Options { page_bits: Some(0), ..sized() };
    assert!(read("0,4294967295\n", vast).unwrap_err().contains("at most 1048576 pages"));
    assert!(Text::new(Options { delimiter: Some(b'"'), ..one() }).is_err());
}

/// Generates a random table in the style of various tools, together with its addresses.
fn saved() -> impl Strategy<Value = (String, Vec<u64>)> {
    let values = prop::collection::vec((0u64..=u64::MAX, 0u32..64), 1..30);
    let style = (0usize..4, 0usize..3, 0usize..3, any::<bool>(), any::<bool>(), any::<bool>());
    (values, style).prop_map(|(values, (delimiter, column_index, base, quoted, title, windows))| {
        let delimiter = [",", ";", "\t", "|"][delimiter];
        let values: Vec<u64> = values.into_iter().map(|(value, shift)| value >> shift).collect();
        let end = if windows { "\r\n" } else { "\n" };
        let row = |address: String| {
            let mut cells = vec!["time".to_owned(), "r".to_owned()];
            if address != "vaddr" {
                cells[0] = "17".into();
            }
            cells.insert(column_index, address);
            let cells = cells.into_iter().map(|it| if quoted { format!("\"{it}\"") } else { it });
            cells.collect::<Vec<_>>().join(delimiter) + end
        };
        let write = |value: &u64| match base {
            0 => value.to_string(),
            1 => format!("{value:#x}"),
            _ => format!("{value:08x}"),
        };
        let mut text = if title { format!("Run 5: a title, of course{end}{end}") } else { String::new() };
        text += &row("vaddr".into());
        // Start with a value that can only be hexadecimal, so that the base can be detected.
        let first = if base == 2 { 0xabc1_2345 } else { 7 };
        let values = [vec![first], values].concat();
        values.iter().for_each(|it| text += &row(write(it)));
        (text, values)
    })
}

fn inferred() -> Options {
    Options { counting: Some(Counting::Bytes), ..Options::default() }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2000))]
    #[test]
    fn layouts_of_common_tools_are_inferred((text, values) in saved()) {
        let read = read(&text, inferred());
        prop_assert_eq!(read.map(|it| it.into_iter().map(|it| it.0).collect::<Vec<_>>()), Ok(values), "{}", text);
    }

    /// Arbitrary input must either parse or give a descriptive error.
    #[test]
    fn nothing_panics(
        text in "([0-9a-fx]{0,9}|[,;\t|\"\n\r .']|addr|r|time){0,40}",
        delimiter in prop::option::of(prop::sample::select(vec![b',', b';', b' '])),
        header in any::<Option<bool>>(),
        column in prop::option::of(prop_oneof![(0usize..4).prop_map(Column::Number), Just(name("addr"))]),
        base in prop::option::of(prop::sample::select(vec![Base::Two, Base::Ten, Base::Sixteen])),
    ) {
        let table = Options { delimiter, header, address: column.clone(), kind: column, base, ..Options::default() };
        if let Err(error) = read(&text, table) {
            prop_assert!(["expected", "allowed", "="].iter().any(|word| error.contains(word)), "{}", error);
        }
    }
}
