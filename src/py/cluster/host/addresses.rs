//! The addresses of a cluster's hosts, for Python.
use distlab_protocols::sockets::Addresses;
use distlab_sim::NodeId;
use pyo3::prelude::*;

/// The addresses of a cluster's hosts.
#[pyclass(frozen, name = "Addresses", module = "distlab._core")]
pub struct PyAddresses(pub(super) Addresses);

#[pymethods]
impl PyAddresses {
    #[staticmethod]
    fn chosen(ips: Vec<(u32, u32)>) -> Self {
        Self(Addresses::chosen(ips.into_iter().map(|(index, ip)| (NodeId(index), ip)).collect()))
    }

    #[staticmethod]
    fn shared(ip: u32) -> Self {
        Self(Addresses::shared(ip))
    }

    fn of(&self, index: u32) -> u32 {
        self.0.of(NodeId(index))
    }
}
