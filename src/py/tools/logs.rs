//! Bindings for the parsers of recorded requests.

use distlab_logs::access::{self, AccessLog, Field};
use distlab_logs::template::{Part, Shape, Template};
use distlab_logs::{Cells, Kind, Labels, Parser, csv, dates, json};
use numpy::{PyArray1, PyReadonlyArray1};
use pyo3::IntoPyObjectExt;
use pyo3::exceptions::{PyIndexError, PyValueError};
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyString, PyTuple};

type Array<'py, T> = Bound<'py, PyArray1<T>>;

/// The fields of a [`distlab_logs::Batch`].
type Parsed<'py> = (
    Array<'py, i64>,
    Vec<PyCells>,
    (usize, usize),
    Option<(i64, String)>,
    Option<(i64, Option<Vec<String>>)>,
    Vec<(i64, String)>,
);

#[pyclass(frozen, sequence, module = "distlab._core", name = "Cells")]
pub struct PyCells(Cells);

#[pymethods]
impl PyCells {
    #[new]
    fn new(texts: &Bound<'_, PyAny>) -> PyResult<Self> {
        let mut cells = Cells::default();
        for text in texts.try_iter()? {
            cells.push(&text?.cast::<PyString>()?.to_string_lossy(), Kind::Text);
        }
        Ok(Self(cells))
    }

    fn __len__(&self) -> usize {
        self.0.len()
    }

    fn __getitem__<'py>(&self, py: Python<'py>, row: isize) -> PyResult<Bound<'py, PyAny>> {
        let row = if row < 0 { self.0.len().wrapping_add_signed(row) } else { row as usize };
        let text = self.0.text(row);
        match self.0.kinds().get(row).ok_or_else(|| PyIndexError::new_err(row))? {
            Kind::Null => Ok(py.None().into_bound(py)),
            Kind::Boolean => (text == "true").into_bound_py_any(py),
            Kind::Float => text.parse::<f64>()?.into_bound_py_any(py),
            Kind::Integer => text
                .parse::<i64>()
                .map_or_else(|_| text.into_bound_py_any(py), |number| number.into_bound_py_any(py)),
            _ => text.into_bound_py_any(py),
        }
    }

    fn __iter__<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        let cells: PyResult<Vec<_>> =
            (0..self.0.len() as isize).map(|row| self.__getitem__(py, row)).collect();
        Ok(cells?.into_bound_py_any(py)?.try_iter()?.into_any())
    }

    fn has_floats(&self) -> bool {
        self.0.kinds().contains(&Kind::Float)
    }

    fn integers<'py>(&self, py: Python<'py>) -> Option<Array<'py, i64>> {
        Some(PyArray1::from_slice(py, &self.0.integers()?))
    }

    fn floats<'py>(&self, py: Python<'py>) -> Array<'py, f64> {
        PyArray1::from_vec(py, self.0.floats())
    }

    fn dates<'py>(&self, py: Python<'py>, format: Option<&str>) -> (Array<'py, i64>, bool) {
        let (times, has_zone) = dates::parse(&self.0, format);
        (PyArray1::from_vec(py, times), has_zone)
    }

    fn has_comma(&self) -> bool {
        self.0.has_comma()
    }

    fn are_present<'py>(&self, py: Python<'py>) -> Array<'py, bool> {
        PyArray1::from_vec(py, self.0.are_present())
    }

    fn distinct<'py>(&self, py: Python<'py>) -> (Vec<&str>, Array<'py, u32>) {
        let (texts, rows) = self.0.distinct();
        (texts, PyArray1::from_vec(py, rows))
    }

    fn filtered(&self, keep: PyReadonlyArray1<'_, bool>) -> PyResult<Self> {
        Ok(Self(self.0.filtered(keep.as_slice()?)))
    }

    fn split_requests(&self) -> (Self, Self) {
        let (methods, urls) = self.0.split_requests();
        (Self(methods), Self(urls))
    }
}

#[pyclass(module = "distlab._core")]
pub struct LabelEncoder(Labels);

#[pymethods]
impl LabelEncoder {
    #[new]
    fn new() -> Self {
        Self(Labels::default())
    }

    fn extend(&mut self, cells: &PyCells, trim: bool, default: Option<&str>) -> Option<usize> {
        self.0.extend(&cells.0, trim, default).err()
    }

    fn reordered<'py>(
        &self,
        order: PyReadonlyArray1<'py, i64>,
    ) -> PyResult<(Bound<'py, PyTuple>, Bound<'py, PyBytes>)> {
        let (texts, indices) =
            self.0.reordered(order.as_slice()?).ok_or_else(|| PyIndexError::new_err("order"))?;
        Ok((PyTuple::new(order.py(), texts)?, PyBytes::new(order.py(), &indices)))
    }
}

#[pyclass(module = "distlab._core")]
pub struct LogParser(Box<dyn Parser>);

#[pymethods]
impl LogParser {
    #[staticmethod]
    fn access(fields: Vec<(String, usize)>) -> PyResult<Self> {
        Ok(Self(Box::new(AccessLog::new(fields.into_iter().map(field).collect::<PyResult<_>>()?))))
    }

    #[staticmethod]
    fn template(
        prefix: String,
        variables: Vec<(String, usize, String)>,
        columns: Vec<(String, usize)>,
    ) -> PyResult<Self> {
        let variables = variables.into_iter().map(variable).collect::<PyResult<_>>()?;
        let columns = columns.into_iter().map(column).collect::<PyResult<_>>()?;
        Ok(Self(Box::new(Template::new(prefix, variables, columns))))
    }

    #[staticmethod]
    fn json(paths: Vec<Vec<String>>) -> Self {
        Self(Box::new(json::JsonLines::new(paths)))
    }

    #[staticmethod]
    fn csv(
        delimiter: char,
        columns: Vec<usize>,
        widths: (usize, usize),
        starts_with_time: bool,
        time: usize,
        is_w3c: bool,
        header: Vec<String>,
    ) -> Self {
        let parser = csv::Csv::new(delimiter, columns, widths, starts_with_time);
        Self(Box::new(parser.with_layout(time, is_w3c).with_header(header)))
    }

    fn parse<'py>(&mut self, py: Python<'py>, text: &str, first_line: u32) -> Parsed<'py> {
        let batch = self.0.parse(text, first_line.into());
        let columns = batch.columns.into_iter().map(PyCells).collect();
        let error = batch.error.map(|(line, row)| (line, row.cells));
        (
            PyArray1::from_vec(py, batch.lines),
            columns,
            (batch.skipped, batch.skipped_requests),
            batch.first_skipped,
            error,
            batch.unusual,
        )
    }

    #[staticmethod]
    fn count_line_breaks(text: &str) -> usize {
        distlab_logs::count_line_breaks(text)
    }

    #[staticmethod]
    fn is_access_line(line: &str) -> bool {
        access::is_access_line(line)
    }

    #[staticmethod]
    fn values_after_request(line: &str) -> Option<Vec<(&str, &str)>> {
        access::values_after_request(line)
    }

    #[staticmethod]
    fn json_paths(line: &str) -> Option<Vec<Vec<String>>> {
        json::paths(line)
    }

    #[staticmethod]
    fn csv_cells(line: &str, delimiter: char) -> PyCells {
        PyCells(csv::split_line(line, delimiter))
    }

    #[staticmethod]
    fn csv_rows(text: &str, delimiter: char) -> (Vec<(usize, PyCells)>, Option<usize>) {
        let (rows, stray) = csv::split_rows(text, delimiter);
        (rows.into_iter().map(|(line, cells)| (line, PyCells(cells))).collect(), stray)
    }

    #[staticmethod]
    fn is_comment(line: &str) -> bool {
        csv::is_comment(line)
    }
}

fn field((place, index): (String, usize)) -> PyResult<Field> {
    Ok(match place.as_str() {
        "time" => Field::Time,
        "method" => Field::Method,
        "url" => Field::Url,
        "path" => Field::Path,
        "address" => Field::Address,
        "before" => Field::Before(index),
        "between" => Field::Between(index),
        "timer" => Field::Timer(index),
        "after" => Field::After(index),
        "envoy" => Field::Envoy(index),
        name => {
            Field::Named(name.strip_suffix('=').ok_or_else(|| PyValueError::new_err(place.clone()))?.into())
        }
    })
}

fn variable((shape, words, literal): (String, usize, String)) -> PyResult<(Shape, String)> {
    let shape = match shape.as_str() {
        "text" => Shape::Text,
        "number" => Shape::Number,
        "tries" => Shape::Tries,
        "time" => Shape::Time(words),
        "method" => Shape::Method,
        "request" => Shape::Request,
        "captures" => Shape::Captures,
        _ => return Err(PyValueError::new_err(shape)),
    };
    Ok((shape, literal))
}

fn column((part, index): (String, usize)) -> PyResult<(usize, Part)> {
    let part = match part.as_str() {
        "whole" => Part::Whole,
        "method" => Part::Method,
        "url" => Part::Url,
        "path" => Part::Path,
        "heading" => Part::Heading,
        _ => return Err(PyValueError::new_err(part)),
    };
    Ok((index, part))
}
