//! Exports columns to data frame libraries through Arrow's C stream interface, wrapped in a Python capsule.
//!
//! The three structs match those of the interface field by field. Callbacks take references where C has
//! pointers, and `private_data` is a box instead of a `void *`. No `unsafe` is therefore needed, and
//! releasing does not need the interpreter or the GIL. A consumer may move a struct and mark the original as
//! released, so owned data is dropped only by `release`.
use std::ffi::{CStr, CString, c_char, c_int, c_void};
use std::mem::{ManuallyDrop, MaybeUninit};
use std::ptr;

use numpy::{IntoPyArray, PyArray1, PyReadonlyArray1};
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use pyo3::types::PyCapsule;

/// `ARROW_FLAG_NULLABLE`: the field may contain nulls.
const NULLABLE: i64 = 2;
/// The error code for an invalid argument. It is the same on all platforms that Python supports.
const EINVAL: c_int = 22;

type Owned<T> = Option<ManuallyDrop<Box<T>>>;

/// Concatenates `words[code]` for each of `codes`. A code that is out of range adds nothing.
#[pyfunction]
pub fn join_words<'py>(
    py: Python<'py>,
    codes: PyReadonlyArray1<'py, u32>,
    words: Vec<Vec<u8>>,
) -> PyResult<Bound<'py, PyArray1<u8>>> {
    let mut text = Vec::new();
    for code in codes.as_slice().map_err(|error| PyValueError::new_err(error.to_string()))? {
        text.extend_from_slice(words.get(*code as usize).map_or(&[], Vec::as_slice));
    }
    Ok(text.into_pyarray(py))
}

/// A column as passed from Python: name, Arrow format string, null count, and buffers (`None` for an omitted
/// one).
type ColumnArgs<'py> = (CString, CString, i64, Vec<Option<PyReadonlyArray1<'py, u8>>>);

/// Returns a capsule with a stream of one record batch. The buffers are copied.
#[pyfunction]
pub fn arrow_stream<'py>(
    py: Python<'py>,
    columns: Vec<ColumnArgs<'py>>,
    rows: i64,
) -> PyResult<Bound<'py, PyCapsule>> {
    let mut table = Table { fields: Vec::new(), batch: Some(Vec::new()), rows };
    for (name, format, nulls, buffers) in columns {
        let mut copied = Vec::with_capacity(buffers.len());
        for buffer in &buffers {
            let words = buffer.as_ref().map(|it| it.as_slice().map(words)).transpose();
            copied.push(words.map_err(|error| PyValueError::new_err(error.to_string()))?);
        }
        table.fields.push((name, format));
        table.batch.get_or_insert_default().push(Column { nulls, buffers: copied });
    }
    PyCapsule::new_with_value(py, Stream::new(table), c"arrow_array_stream")
}

/// Copies bytes to 8-byte-aligned memory. The result is never empty, so its address is valid.
fn words(bytes: &[u8]) -> Vec<u64> {
    let (whole, rest) = bytes.as_chunks::<8>();
    let mut last = [0; 8];
    last[..rest.len()].copy_from_slice(rest);
    let mut words = Vec::with_capacity(whole.len() + 1);
    words.extend(whole.iter().map(|it| u64::from_ne_bytes(*it)));
    words.push(u64::from_ne_bytes(last));
    words
}

/// The schema and the single batch of a stream.
struct Table {
    fields: Vec<(CString, CString)>,
    batch: Option<Vec<Column>>,
    rows: i64,
}

struct Column {
    nulls: i64,
    buffers: Vec<Option<Vec<u64>>>,
}

/// The C struct `ArrowArrayStream`.
#[repr(C)]
struct Stream {
    get_schema: Option<extern "C" fn(&mut Stream, &mut MaybeUninit<Schema>) -> c_int>,
    get_next: Option<extern "C" fn(&mut Stream, &mut MaybeUninit<Array>) -> c_int>,
    get_last_error: Option<extern "C" fn(&mut Stream) -> *const c_char>,
    release: Option<extern "C" fn(&mut Stream)>,
    private_data: Owned<Table>,
}

impl Stream {
    fn new(table: Table) -> Self {
        Self {
            get_schema: Some(get_schema),
            get_next: Some(get_next),
            get_last_error: Some(get_last_error),
            release: Some(release_stream),
            private_data: own(table),
        }
    }
}

/// Releases the stream if no consumer has moved it out of the capsule.
impl Drop for Stream {
    fn drop(&mut self) {
        if let Some(release) = self.release {
            release(self);
        }
    }
}

/// The C struct `ArrowSchema`.
#[repr(C)]
struct Schema {
    format: *const c_char,
    name: *const c_char,
    metadata: *const c_char,
    flags: i64,
    n_children: i64,
    children: *mut *mut Schema,
    dictionary: *mut Schema,
    release: Option<extern "C" fn(&mut Schema)>,
    private_data: Owned<SchemaParts>,
}

struct SchemaParts {
    name: CString,
    format: CString,
    children: Vec<Schema>,
    addresses: Vec<*mut Schema>,
}

impl Schema {
    fn new(name: &CStr, format: &CStr, flags: i64, mut children: Vec<Self>) -> Self {
        let addresses = children.iter_mut().map(ptr::from_mut).collect();
        let (name, format) = (name.to_owned(), format.to_owned());
        let mut parts = Box::new(SchemaParts { name, format, children, addresses });
        Self {
            format: parts.format.as_ptr(),
            name: parts.name.as_ptr(),
            metadata: ptr::null(),
            flags,
            n_children: parts.children.len() as i64,
            children: parts.addresses.as_mut_ptr(),
            dictionary: ptr::null_mut(),
            release: Some(release_schema),
            private_data: Some(ManuallyDrop::new(parts)),
        }
    }
}

/// The C struct `ArrowArray`.
#[repr(C)]
struct Array {
    length: i64,
    null_count: i64,
    offset: i64,
    n_buffers: i64,
    n_children: i64,
    buffers: *const *const c_void,
    children: *mut *mut Array,
    dictionary: *mut Array,
    release: Option<extern "C" fn(&mut Array)>,
    private_data: Owned<ArrayParts>,
}

/// The data that the pointers of an [`Array`] refer to.
struct ArrayParts {
    #[expect(dead_code, reason = "read through the addresses")]
    buffers: Vec<Option<Vec<u64>>>,
    starts: Vec<*const c_void>,
    children: Vec<Array>,
    addresses: Vec<*mut Array>,
}

impl Array {
    fn new(length: i64, column: Column, mut children: Vec<Self>) -> Self {
        let Column { nulls, buffers } = column;
        let start = |it: &Option<Vec<u64>>| it.as_ref().map_or(ptr::null(), |it| it.as_ptr().cast());
        let starts = buffers.iter().map(start).collect();
        let addresses = children.iter_mut().map(ptr::from_mut).collect();
        let mut parts = Box::new(ArrayParts { buffers, starts, children, addresses });
        Self {
            length,
            null_count: nulls,
            offset: 0,
            n_buffers: parts.starts.len() as i64,
            n_children: parts.children.len() as i64,
            buffers: parts.starts.as_ptr(),
            children: parts.addresses.as_mut_ptr(),
            dictionary: ptr::null_mut(),
            release: Some(release_array),
            private_data: Some(ManuallyDrop::new(parts)),
        }
    }

    /// Returns a released array, which marks the end of a stream.
    fn end() -> Self {
        let none = Column { nulls: 0, buffers: Vec::new() };
        let mut array = Self::new(0, none, Vec::new());
        release_array(&mut array);
        array
    }
}

fn own<T>(value: T) -> Owned<T> {
    Some(ManuallyDrop::new(Box::new(value)))
}

extern "C" fn get_schema(stream: &mut Stream, out: &mut MaybeUninit<Schema>) -> c_int {
    let Some(table) = &stream.private_data else { return EINVAL };
    let fields = table.fields.iter().map(|(name, format)| Schema::new(name, format, NULLABLE, Vec::new()));
    out.write(Schema::new(c"", c"+s", 0, fields.collect()));
    0
}

extern "C" fn get_next(stream: &mut Stream, out: &mut MaybeUninit<Array>) -> c_int {
    let Some(table) = &mut stream.private_data else { return EINVAL };
    let rows = table.rows;
    out.write(match table.batch.take() {
        Some(columns) => {
            let children = columns.into_iter().map(|it| Array::new(rows, it, Vec::new())).collect();
            Array::new(rows, Column { nulls: 0, buffers: vec![None] }, children)
        }
        None => Array::end(),
    });
    0
}

extern "C" fn get_last_error(_: &mut Stream) -> *const c_char {
    ptr::null()
}

extern "C" fn release_stream(stream: &mut Stream) {
    stream.release = None;
    drop(stream.private_data.take().map(ManuallyDrop::into_inner));
}

extern "C" fn release_schema(schema: &mut Schema) {
    schema.release = None;
    let Some(mut parts) = schema.private_data.take().map(ManuallyDrop::into_inner) else { return };
    for child in &mut parts.children {
        if let Some(release) = child.release {
            release(child);
        }
    }
}

extern "C" fn release_array(array: &mut Array) {
    array.release = None;
    let Some(mut parts) = array.private_data.take().map(ManuallyDrop::into_inner) else { return };
    for child in &mut parts.children {
        if let Some(release) = child.release {
            release(child);
        }
    }
}
