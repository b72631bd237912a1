//! Python bindings that evaluate the effective memory access time over numpy arrays.
use distlab_memory::emat::{Emat, Form, Parts, TERMS, Term, Unsolvable};
use distlab_py_convert::errors::class::{ParameterError, ParameterTypeError};
use distlab_py_convert::errors::from_invalid;
use numpy::{PyArray1, PyReadonlyArray1};
use pyo3::prelude::*;
use pyo3::types::PyString;

type Column<'py> = PyReadonlyArray1<'py, f64>;

/// Returns the mean access time for each row. Each column of `terms` has one value per row, or a single value
/// for all rows.
#[pyfunction]
pub fn emat_times<'py>(
    py: Python<'py>,
    form: &Bound<'py, PyString>,
    terms: Vec<Column<'py>>,
    rows: usize,
) -> PyResult<Bound<'py, PyArray1<f64>>> {
    let (form, table) = (read_form(form)?, Table::new(&terms, rows)?);
    let times = py.detach(|| table.rows().map(|it| it.finite_time(form)).collect::<Result<Vec<_>, _>>());
    Ok(PyArray1::from_vec(py, times.map_err(from_invalid)?))
}

type Columns<'py> = [Bound<'py, PyArray1<f64>>; 4];

/// Returns the components of the mean access time for each row: TLB lookups, page walks, data accesses and
/// page faults.
#[pyfunction]
pub fn emat_parts<'py>(
    py: Python<'py>,
    form: &Bound<'py, PyString>,
    terms: Vec<Column<'py>>,
    rows: usize,
) -> PyResult<Columns<'py>> {
    let (form, table) = (read_form(form)?, Table::new(&terms, rows)?);
    let parts = py.detach(|| {
        table.rows().map(|it| it.finite_time(form).map(|_| it.parts(form))).collect::<Result<Vec<_>, _>>()
    });
    let parts = parts.map_err(from_invalid)?;
    let columns: [fn(&Parts) -> f64; 4] = [|it| it.tlb, |it| it.walk, |it| it.data, |it| it.fault];
    Ok(columns.map(|part| PyArray1::from_iter(py, parts.iter().map(part))))
}

/// Returns, for each row, the value of the term `of` for which the mean access time equals `target`.
#[pyfunction]
pub fn emat_solve<'py>(
    py: Python<'py>,
    form: &Bound<'py, PyString>,
    terms: Vec<Column<'py>>,
    rows: usize,
    of: &Bound<'py, PyString>,
    target: Column<'py>,
) -> PyResult<Bound<'py, PyArray1<f64>>> {
    let (form, table) = (read_form(form)?, Table::new(&terms, rows)?);
    let name = of.to_cow()?;
    let Some(term) = Term::ALL.into_iter().find(|it| it.name() == name) else {
        let names = Term::ALL.map(Term::name).join(", ");
        return Err(ParameterError::new_err(("term", name.into_owned(), format!("one of {names}"))));
    };
    let targets = target.as_slice()?;
    if let Some(bad) = targets.iter().find(|it| !(**it >= 0.0 && it.is_finite())) {
        return Err(ParameterError::new_err(("target", *bad, "a finite time of at least 0")));
    }
    let solved = py.detach(|| {
        let row = |(at, it): (usize, Emat)| it.solve(term, targets[at % targets.len()], form);
        table.rows().enumerate().map(row).collect::<Result<Vec<f64>, _>>()
    });
    match solved {
        Ok(values) => Ok(PyArray1::from_vec(py, values)),
        Err(error) => {
            let value = match error {
                Unsolvable::Unreachable { target, .. } => target,
                Unsolvable::Indifferent { .. } | Unsolvable::Overflow { .. } => targets[0],
            };
            Err(ParameterError::new_err(("target", value, "a reachable time", error.to_string())))
        }
    }
}

fn read_form(name: &Bound<'_, PyString>) -> PyResult<Form> {
    let name = name.to_cow()?;
    Form::ALL.into_iter().find(|it| it.name() == name).ok_or_else(|| {
        let names = Form::ALL.map(Form::name).join(", ");
        ParameterError::new_err(("form", name.into_owned(), format!("one of {names}")))
    })
}

/// The columns of all terms, with their lengths and values validated.
struct Table<'a> {
    columns: [&'a [f64]; TERMS],
    rows: usize,
}

impl<'a> Table<'a> {
    fn new(terms: &'a [Column<'_>], rows: usize) -> PyResult<Self> {
        if terms.len() != TERMS {
            return Err(ParameterTypeError::new_err(("terms", terms.len(), format!("{TERMS} columns"))));
        }
        let mut columns = [&[][..]; TERMS];
        for (term, (column, given)) in Term::ALL.into_iter().zip(columns.iter_mut().zip(terms)) {
            *column = given.as_slice()?;
            if column.len() != rows && column.len() != 1 {
                return Err(ParameterTypeError::new_err((term.name(), column.len(), "a value for each row")));
            }
            if let Some(bad) = column.iter().find(|it| !term.allows(**it)) {
                return Err(ParameterError::new_err((term.name(), *bad, term.allowed())));
            }
        }
        Ok(Self { columns, rows })
    }

    fn rows(&self) -> impl Iterator<Item = Emat> {
        (0..self.rows)
            .map(|row| Emat(self.columns.map(|column| column[if column.len() == 1 { 0 } else { row }])))
    }
}
