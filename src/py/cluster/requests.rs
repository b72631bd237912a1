//! The Python form of the requests of workloads, and a generator for callers that send requests themselves.
use distlab_py_convert::bridge::from_python;
use distlab_py_convert::errors::from_invalid;
use distlab_py_convert::plain::Plain;
use distlab_sim::joining::request_list;
use distlab_sim::workload::Generator;
use distlab_sim::{Request, Time};
use pyo3::prelude::*;

type Object<'py> = Bound<'py, PyAny>;

/// Returns the call that a Python node or a host gets for a request.
pub fn call(request: &Request) -> Plain {
    Plain::tuple(&request_list(request, request.key.clone().into()))
}

/// The generator of an open-loop workload, outside of a world.
#[pyclass(module = "distlab._core")]
pub struct RequestGenerator(Generator);

#[pymethods]
impl RequestGenerator {
    #[new]
    fn new(workload: &Object<'_>, seed: u64) -> PyResult<Self> {
        Generator::new(from_python(workload, None, "workload")?, None, seed, 0)
            .map(Self)
            .map_err(from_invalid)
    }

    fn next_arrival(&mut self, now_ns: Time) -> Option<(Time, u32)> {
        self.0.after_arrival(now_ns).map(|arrival| (arrival.at, arrival.client.0))
    }

    fn next_call<'py>(&mut self, py: Python<'py>) -> PyResult<Object<'py>> {
        call(self.0.next_request()).decode(py)
    }
}
