//! Copies `notebooks/*.ipynb` to `OUT_DIR`, from where maturin puts them into the wheel (`include` in `pyproject.toml`).
//!
//! maturin can place a file at another path in the wheel only if it is the output of a build script.
use std::path::Path;
use std::{env, fs, io};

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=build.rs");
    if env::var_os("CARGO_FEATURE_PYTHON").is_none() {
        return Ok(());
    }
    println!("cargo::rerun-if-changed=notebooks");
    let target = Path::new(&env::var_os("OUT_DIR").expect("cargo sets OUT_DIR")).join("notebooks");
    if target.exists() {
        fs::remove_dir_all(&target)?; // it may hold a notebook that has been renamed since
    }
    fs::create_dir(&target)?;
    for entry in fs::read_dir("notebooks")? {
        let entry = entry?;
        if entry.path().extension().is_some_and(|it| it == "ipynb") {
            fs::copy(entry.path(), target.join(entry.file_name()))?;
        }
    }
    Ok(())
}
