"""tree.py FOLDER: make the tree that the Debian package and the tarball contain. It runs wherever it is moved.

    bin/dqshell       launcher.sh
    libexec/python    the interpreter
    lib/              shared libraries, the standard library, dqshell and its pinned libraries, and the units
    share/            manual pages, completions, the documentation and the licences

build.sh runs this with the Python that fetch_python.py has installed, and that is the one which is copied.
"""

import ast
import compileall
import json
import os
import re
import shutil
import ssl
import subprocess
import sys
import sysconfig
from importlib.metadata import Distribution
from pathlib import Path
from py_compile import PycInvalidationMode

ROOT = Path(__file__).resolve().parent.parent
CONDA = Path(sys.prefix)
STANDARD = Path(sysconfig.get_path("stdlib")).relative_to(CONDA)
INSTALLED = STANDARD / "site-packages"
LAUNCHER = Path("bin/dqshell")
PYTHON = Path("libexec/python")
DOCUMENTS = Path("share/doc/dqshell")

# The standard library is carried whole, except for these modules. The build fails if dqshell or a library imports one.
UNUSED = {
    *("tkinter", "_tkinter", "turtle", "turtledemo", "idlelib"),
    *("curses", "_curses", "_curses_panel", "readline"),
    *("ensurepip", "venv", "pydoc_data", "profiling", "_remote_debugging", "test"),
}
FOR_DEVELOPERS = "config-3*", "_test*", "_ctypes_test*", "xx*", "_xx*", "*.orig"

# The shared libraries that come with glibc. All others are carried.
OF_THE_MACHINE = re.compile(r"(lib(c|m|dl|rt|util|pthread|gcc_s)|ld-linux.*)\.so\.\d+")
# Under its usual name, the loader would give our SQLite to libdqlite, too, which needs the one that it was built for.
SQLITE, OUR_SQLITE = "libsqlite3.so.0", "libdqsqlite.so"


def copy_python(tree: Path) -> None:
    ignored = shutil.ignore_patterns("__pycache__", INSTALLED.name, *FOR_DEVELOPERS)
    shutil.copytree(CONDA / STANDARD, tree / STANDARD, ignore=ignored)
    for path in [*(tree / STANDARD).iterdir(), *(tree / STANDARD / "lib-dynload").iterdir()]:
        if path.name.partition(".")[0] in UNUSED:
            remove(path)
    (tree / PYTHON).parent.mkdir()
    shutil.copy(sys.executable, tree / PYTHON)
    # With this file, Python looks for modules nowhere else, however it is started.
    folders = STANDARD, STANDARD / "lib-dynload", INSTALLED
    (tree / PYTHON).with_suffix("._pth").write_text("".join(f"../{folder}\n" for folder in folders))


def pip_install(*words: str) -> None:
    options = "--quiet", "--no-compile", "--only-binary=:all:", "--no-warn-script-location", "--root-user-action=ignore"
    command = [sys.executable, "-Im", "pip", "install", *options, f"--constraint={ROOT}/tests/constraints.txt", *words]
    subprocess.run(command, env={**os.environ, "DQSHELL_COMPILE": "yes"}, check=True)


def install_dqshell(tree: Path) -> None:
    pip_install("hatchling", "mypy", "setuptools")
    pip_install(f"--prefix={tree}", "--ignore-installed", "--no-build-isolation", f"{ROOT}[xlsx]")
    # These have paths of this machine.
    for pattern in "bin/*", f"{INSTALLED}/*.dist-info/direct_url.json", f"{INSTALLED}/*.dist-info/RECORD":
        for path in list(tree.glob(pattern)):
            remove(path)
    shutil.copy(ROOT / "packages/launcher.sh", tree / LAUNCHER)
    shutil.copytree(ROOT / "packages/systemd", tree / "lib/systemd/system")
    shutil.copytree(ROOT / "docs", tree / DOCUMENTS / "docs", ignore=shutil.ignore_patterns("*.py", "__pycache__"))
    for name in "README.md", "CHANGELOG.md", "CONTRIBUTING.md":
        shutil.copy(ROOT / name, tree / DOCUMENTS)


def check_imports(tree: Path) -> None:
    """This reads the sources, and so also finds the imports that are lazy, or inside a function."""
    for file in (tree / INSTALLED).rglob("*.py"):
        for node in ast.walk(ast.parse(file.read_bytes())):
            match node:
                case ast.Import(names=aliases):
                    names = [alias.name for alias in aliases]
                case ast.ImportFrom(module=str(module), level=0):
                    names = [module]
                case _:
                    continue
            if missing := UNUSED.intersection(name.partition(".")[0] for name in names):
                sys.exit(f"{file.relative_to(tree)} imports {missing.pop()}. Take it out of UNUSED in {__file__}.")


def copy_shared_libraries(tree: Path) -> list[Path]:
    """Copy those that the tree needs, and strip all binaries. Returns the copies. Fails if conda-forge lacks one."""
    copies = []
    binaries = [tree / PYTHON, *tree.rglob("*.so")]
    while binaries:
        binary = binaries.pop()
        subprocess.run(["strip", "--strip-unneeded", binary], check=True)
        header = subprocess.check_output(["readelf", "--dynamic", binary], text=True)
        for name in re.findall(r"\(NEEDED\).*\[(.+)\]", header):
            copy = tree / "lib" / name
            if not OF_THE_MACHINE.fullmatch(name) and not copy.exists():
                shutil.copy(CONDA / "lib" / name, copy)
                copies.append(copy)
                binaries.append(copy)
    return copies


def adapt_to_the_machine(tree: Path) -> None:
    """Leave the machine its SQLite, and use its root certificates and time zones."""
    [module] = (tree / STANDARD).glob("lib-dynload/_sqlite3.*")
    for binary in module, (tree / "lib" / SQLITE).rename(tree / "lib" / OUR_SQLITE):
        replace_string(binary, SQLITE, OUR_SQLITE)
    # Only the certificates: the machine's openssl.cnf is written for another OpenSSL, and may name modules of that.
    [crypto] = tree.glob("lib/libcrypto.so.*")
    replace_string(crypto, ssl.get_default_verify_paths().openssl_capath, "/etc/ssl/certs")
    for file in (tree / STANDARD).glob("_sysconfig*"):
        file.write_text(file.read_text().replace(sysconfig.get_config_var("TZPATH"), "/usr/share/zoneinfo"))


def replace_string(binary: Path, old: str, new: str) -> None:
    """Replace a C string by one that is not longer, as conda does with the prefix."""
    content, wanted = binary.read_bytes(), f"{old}\0".encode()
    if wanted not in content:
        sys.exit(f"{binary.name} does not contain {old}, which {__file__} must replace.")
    binary.write_bytes(content.replace(wanted, new.encode().ljust(len(wanted), b"\0")))


def copy_licences(tree: Path, libraries: list[Path]) -> None:
    """Make a folder for each package of which the tree has a file or, as of mypy, compiled code."""
    carried = {f"{STANDARD}/os.py", *(str(library.relative_to(tree)) for library in libraries)}
    packages: list[tuple[str, str, list[Path]]] = []
    for file in CONDA.glob("conda-meta/*.json"):
        record = json.loads(file.read_bytes())
        if carried.intersection(record["files"]):
            texts = list(Path(record["extracted_package_dir"]).glob("info/licenses/*"))
            packages.append((record["name"], record["version"], texts))
    for folder in [*(tree / INSTALLED).glob("*.dist-info"), *(CONDA / INSTALLED).glob("mypy-*.dist-info")]:
        library = Distribution.at(folder)
        texts = [path for path in folder.rglob("LICEN[CS]E*") if path.is_file()]
        packages.append((library.name.lower(), library.version, texts))
    for name, version, texts in packages:
        if not texts and name != "libsqlite":  # which is in the public domain
            sys.exit(f"{name} has no file with its licence.")
        folder = tree / DOCUMENTS / "licenses" / f"{name}-{version}"
        folder.mkdir(parents=True)
        for text in texts:
            shutil.copy(text, folder)


def compile_modules(tree: Path) -> None:
    """Python takes this byte code whatever the times of the files are, and so never writes into the tree."""
    mode = PycInvalidationMode.UNCHECKED_HASH
    if not compileall.compile_dir(tree / STANDARD, quiet=1, stripdir=tree, invalidation_mode=mode, workers=0):
        sys.exit("A module could not be compiled.")


def remove(path: Path) -> None:
    if path.is_dir():
        shutil.rmtree(path)
    else:
        path.unlink()


def main(tree: Path) -> None:
    copy_python(tree)
    install_dqshell(tree)
    check_imports(tree)
    copy_licences(tree, copy_shared_libraries(tree))
    adapt_to_the_machine(tree)
    compile_modules(tree)
    for path in tree.rglob("*"):
        path.chmod(0o755 if path.is_dir() or path in (tree / LAUNCHER, tree / PYTHON) else 0o644)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
