//! A compact encoding of schedules, because an exploration finds many of them.
use distlab_go::runtime::Step;
use distlab_py_convert::errors::class::SaveFileError;
use pyo3::prelude::*;
use pyo3::types::PyBytes;

/// Encodes each step as two varints: the goroutine's number and the choice, or 0 and the number of the timer
/// that fires.
pub fn packed<'py>(py: Python<'py>, steps: &[Step]) -> Bound<'py, PyBytes> {
    let mut bytes = Vec::with_capacity(2 * steps.len());
    for step in steps {
        let (goroutine, detail) = match *step {
            Step::Go(number, choice) => (number.into(), choice.into()),
            Step::Timer(number) => (0, number),
        };
        write_varint(&mut bytes, goroutine);
        write_varint(&mut bytes, detail);
    }
    PyBytes::new(py, &bytes)
}

/// Decodes a schedule that [`packed`] has encoded.
pub fn unpacked(mut bytes: &[u8]) -> PyResult<Vec<Step>> {
    let mut steps = vec![];
    while !bytes.is_empty() {
        let both = read_varint(&mut bytes)
            .and_then(|goroutine| Some((u32::try_from(goroutine).ok()?, read_varint(&mut bytes)?)));
        let step = both.and_then(|(goroutine, detail)| match goroutine {
            0 => Some(Step::Timer(detail)),
            _ => Some(Step::Go(goroutine, u32::try_from(detail).ok()?)),
        });
        steps.push(step.ok_or_else(|| SaveFileError::new_err("the schedule is damaged"))?);
    }
    Ok(steps)
}

/// Appends `number` as a LEB128 varint.
pub fn write_varint(bytes: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        bytes.push(number as u8 | 0x80);
        number >>= 7;
    }
    bytes.push(number as u8);
}

/// Reads a varint from the front of `bytes`, and advances past it.
pub fn read_varint(bytes: &mut &[u8]) -> Option<u64> {
    let mut number = 0;
    for place in 0..10 {
        let (byte, rest) = bytes.split_first()?;
        *bytes = rest;
        number |= u64::from(byte & 0x7F) << (7 * place);
        if byte & 0x80 == 0 {
            return Some(number);
        }
    }
    None
}
