#!/bin/sh
# deb.sh FOLDER: build the Debian package into FOLDER, and print its path. ./dev deb installs what this needs.
set -eu

mkdir -p "$1"
target=$(CDPATH='' cd "$1" && pwd)
CDPATH='' cd "$(dirname "$0")/.."
version=$(sed -n 's/^__version__ = "\(.*\)"$/\1/p' dqshell/__init__.py)
time=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || date +%s)}
commit=$(python3 -B -c 'from dqshell.version import commit; print(commit())')
# With the time before the commit, apt takes a later build for an upgrade.
[ -z "$commit" ] || version="$version+git$(date -u -d "@$time" +%Y%m%d%H%M%S).$commit"

# Debian's tools want debian/ at the top, and write into the sources and beside them. So they get a copy.
umask 022
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' INT TERM
mkdir "$work/dqshell"
tar -c --exclude=__pycache__ --exclude='*.so' \
    dqshell completions docs man packages pyproject.toml CHANGELOG.md CONTRIBUTING.md LICENSE README.md |
    tar -x --no-same-owner -C "$work/dqshell"
cd "$work/dqshell"
mv packages/debian .
echo "$commit" >dqshell/COMMIT

reports=$(sed -n 's/^Issues *= *"\([^"]*\)".*/\1/p' pyproject.toml)
case $reports in
    mailto:*) email=${reports#mailto:} ;;
    *) email= ;;
esac
name=$(sed -n 's/^Maintainer: //p' debian/control)
awk -v email="$email" -v reports="$reports" '
    /^Maintainer: / && email { $0 = $0 " <" email ">" }
    { print }
    /^Maintainer: / && reports { print "Bugs: " reports }' debian/control >"$work/control"
mv "$work/control" debian/control

cat >debian/changelog <<EOF
dqshell ($version) unstable; urgency=medium

  * Version $version. CHANGELOG.md lists the changes.

 -- $name <$email>  $(date -u -R -d "@$time")
EOF

# With Debian's Python and its libraries, whatever comes first for this user.
env -u PYTHONPATH -u PYTHONHOME PYTHONNOUSERSITE=1 PATH=/usr/sbin:/usr/bin:/sbin:/bin \
    dpkg-buildpackage --build=binary --no-sign >&2
cd ..
for package in dqshell_*.deb; do
    mv "$package" "$target"
    echo "$target/$package"
done
