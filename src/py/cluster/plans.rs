//! Plans of faults: runs that go through one, and the least of one that still breaks something.
use distlab_check::plans::{Broken, Effort, Ordeal, Plan, Strike, smallest, strikes};
use distlab_py_convert::bridge::{Names, from_python, to_python};
use distlab_sim::{Fault, Time};
use parking_lot::Mutex;
use pyo3::prelude::*;
use pyo3::types::PyDict;

type Object<'py> = Bound<'py, PyAny>;

/// Faults by the nanosecond, as data.
pub type Planned<'py> = Vec<(Time, Object<'py>)>;

/// A plan out of Python.
pub fn read(plan: &[(Time, Object<'_>)], names: &Names) -> PyResult<Plan> {
    let fault = |(place, (at, it)): (usize, &(Time, Object<'_>))| {
        Ok((*at, from_python(it, Some(names), &format!("plan[{place}]"))?))
    };
    plan.iter().enumerate().map(fault).collect()
}

/// A plan for Python.
pub fn show<'py>(py: Python<'py>, names: &Names, plan: &[(Time, Fault)]) -> PyResult<Planned<'py>> {
    plan.iter().map(|(at, fault)| Ok((*at, to_python(py, Some(names), fault)?))).collect()
}

/// A run on its way through a plan.
#[pyclass(frozen, module = "distlab._core", name = "Ordeal")]
pub struct PyOrdeal(pub Mutex<Ordeal>);

#[pymethods]
impl PyOrdeal {
    #[getter]
    fn over(&self) -> bool {
        self.0.lock().is_over()
    }

    #[getter]
    fn broken(&self) -> Option<(&'static str, String)> {
        self.0.lock().broken().map(|it| {
            let name = match it {
                Broken::Unanswered { .. } => "serves again",
                Broken::Apart { .. } => "converges",
                Broken::Busy { .. } => "comes to rest",
            };
            (name, it.to_string())
        })
    }

    #[getter]
    fn seen<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyDict>> {
        let seen = PyDict::new(py);
        self.0.lock().seen().iter().try_for_each(|(what, count)| seen.set_item(what, count))?;
        Ok(seen)
    }
}

/// Of every fault of a plan its place, and that of its repair.
#[pyfunction]
pub fn paired_faults(
    py: Python<'_>,
    plan: Planned<'_>,
    nodes: Vec<String>,
) -> PyResult<Vec<(usize, Option<usize>)>> {
    let plan = read(&plan, &named(py, &nodes))?;
    Ok(strikes(&plan).iter().map(Strike::places).collect())
}

fn named(py: Python<'_>, nodes: &[String]) -> Names {
    let mut names = Names::default();
    nodes.iter().for_each(|name| names.push(py, name));
    names
}

/// The least of a plan for which `fails` is true, and how many times it was asked; None: it is not for the plan itself.
#[pyfunction]
pub fn smallest_plan<'py>(
    py: Python<'py>,
    plan: Planned<'py>,
    nodes: Vec<String>,
    fails: &Object<'py>,
    weaken: bool,
) -> PyResult<Option<(Planned<'py>, u32)>> {
    let names = named(py, &nodes);
    let effort = if weaken { Effort::Weaker } else { Effort::Fewer };
    let asks = |plan: &[(Time, Fault)]| {
        py.check_signals()?;
        fails.call1((show(py, &names, plan)?,))?.is_truthy()
    };
    let found = smallest(&read(&plan, &names)?, effort, asks)?;
    found.map(|it| Ok((show(py, &names, &it.plan)?, it.runs))).transpose()
}
