//! An order of steps, in a few bytes: explorations find many.
use distlab_go::runtime::Step;
use distlab_py_convert::errors::class::SaveFileError;
use pyo3::prelude::*;
use pyo3::types::PyBytes;

/// Two numbers for each step: whose it is, and which way it goes; or 0, and which timer goes off.
pub fn packed<'py>(py: Python<'py>, steps: &[Step]) -> Bound<'py, PyBytes> {
    let mut bytes = Vec::with_capacity(2 * steps.len());
    for step in steps {
        let (who, what) = match *step {
            Step::Go(number, way) => (number.into(), way.into()),
            Step::Timer(number) => (0, number),
        };
        push(&mut bytes, who);
        push(&mut bytes, what);
    }
    PyBytes::new(py, &bytes)
}

/// The steps again.
pub fn unpacked(mut bytes: &[u8]) -> PyResult<Vec<Step>> {
    let mut steps = vec![];
    while !bytes.is_empty() {
        let both = take(&mut bytes).and_then(|who| Some((u32::try_from(who).ok()?, take(&mut bytes)?)));
        let step = both.and_then(|(who, what)| match who {
            0 => Some(Step::Timer(what)),
            _ => Some(Step::Go(who, u32::try_from(what).ok()?)),
        });
        steps.push(step.ok_or_else(|| SaveFileError::new_err("a damaged schedule"))?);
    }
    Ok(steps)
}

/// Adds a number, in fewer bytes if it is small.
pub fn push(bytes: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        bytes.push(number as u8 | 0x80);
        number >>= 7;
    }
    bytes.push(number as u8);
}

/// Takes it off again.
pub fn take(bytes: &mut &[u8]) -> Option<u64> {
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
