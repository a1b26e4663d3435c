#!/bin/sh
# build.sh FOLDER FORM...: build each form, deb or tarball, into FOLDER, and print its path. Both are the tree that
# tree.py makes. ./dev installs what this needs.
set -eu

mkdir -p "$1"
target=$(CDPATH='' cd "$1" && pwd)
shift
CDPATH='' cd "$(dirname "$0")/.."
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || date +%s)}
export SOURCE_DATE_EPOCH
unset PYTHONPATH PYTHONHOME
umask 022
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' INT TERM

# Any Python can fetch the one that is carried, which then does the rest.
make_tree() {
    "${PYTHON:-python3}" -m venv "$work/fetcher"
    "$work/fetcher/bin/python" -m pip install --quiet --constraint tests/constraints.txt py-rattler
    "$work/fetcher/bin/python" packages/fetch_python.py "$work/conda" "$(cat .python-version)"
    "$work/conda/bin/python" -I packages/tree.py "$work/dqshell"
}

tarball() {
    file=$target/dqshell-linux-$(uname -m).tar.gz
    tar -C "$work" -c --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" \
        --use-compress-program='gzip --no-name' -f "$file" dqshell
    echo "$file"
}

# Debian's tools want debian/ at the top, and write into the sources and beside them. So they get a copy.
deb() (
    mkdir "$work/source"
    cp -R packages/debian "$work/dqshell" "$work/source"
    version=$(sed -n 's/^__version__ = "\(.*\)"$/\1/p' dqshell/__init__.py)
    commit=$("$work/conda/bin/python" -B -c 'from dqshell.version import commit; print(commit())')
    # With the time before the commit, apt takes a later build for an upgrade.
    [ -z "$commit" ] || version="$version+git$(date -u -d "@$SOURCE_DATE_EPOCH" +%Y%m%d%H%M%S).$commit"

    reports=$(sed -n 's/^Issues *= *"\([^"]*\)".*/\1/p' pyproject.toml)
    case $reports in
        mailto:*) email=${reports#mailto:} ;;
        *) email= ;;
    esac
    name=$(sed -n 's/^Maintainer: //p' packages/debian/control)
    awk -v email="$email" -v reports="$reports" '
        /^Maintainer: / && email { $0 = $0 " <" email ">" }
        { print }
        /^Maintainer: / && reports { print "Bugs: " reports }' packages/debian/control >"$work/source/debian/control"

    cd "$work/source"
    cat >debian/changelog <<EOF
dqshell ($version) unstable; urgency=medium

  * Version $version. CHANGELOG.md lists the changes.

 -- $name <$email>  $(date -u -R -d "@$SOURCE_DATE_EPOCH")
EOF
    # From Debian 13 on, cleaning would remove the byte code.
    PATH=/usr/sbin:/usr/bin:/sbin:/bin dpkg-buildpackage --build=binary --no-pre-clean --no-sign >&2
    cd ..
    for package in dqshell_*.deb; do
        mv "$package" "$target"
        echo "$target/$package"
    done
)

make_tree >&2
for form; do
    "$form"
done
