//! A compact encoding of schedules, because an exploration finds many of them.
use distlab_components::json::read_size;
use distlab_data::put_number;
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
        put_number(&mut bytes, goroutine);
        put_number(&mut bytes, detail);
    }
    PyBytes::new(py, &bytes)
}

/// Decodes a schedule that [`packed`] has encoded.
pub fn unpacked(mut bytes: &[u8]) -> PyResult<Vec<Step>> {
    let mut steps = vec![];
    while !bytes.is_empty() {
        let both = read_size(&mut bytes)
            .ok()
            .and_then(|goroutine| Some((u32::try_from(goroutine).ok()?, read_size(&mut bytes).ok()?)));
        let step = both.and_then(|(goroutine, detail)| match goroutine {
            0 => Some(Step::Timer(detail)),
            _ => Some(Step::Go(goroutine, u32::try_from(detail).ok()?)),
        });
        steps.push(step.ok_or_else(|| SaveFileError::new_err("the schedule is damaged"))?);
    }
    Ok(steps)
}
