# shellcheck shell=sh
# A part of ./dev: gets Python, other releases of libdqlite, and the programs of others that the tests use.

# Packages with programs of others that speak dqlite, too: LXD, go-dqlite's shell, and what builds a node of go-dqlite.
network_packages="iproute2"
lxd_packages="lxd lxd-client"
stock_packages="go-dqlite"
go_packages="golang-go golang-github-canonical-go-dqlite-dev gcc libc6-dev pkg-config"
kubernetes_packages="kubernetes-server=1.34 kubernetes-client=1.34 etcd"
# What libdqlite needs, and the releases of Debian that have other versions of it: 13 and testing.
server_packages="liblz4-1 libsqlite3-0 libuv1t64 libc6"
server_releases="trixie forky"

# launcher_of RELEASE: prints the words that run a program on its libdqlite.
launcher_of() {
    fetch_releases # all of them, because some tests mix them in one cluster
    libraries=$(libraries_of "$1")
    echo "$(find "$libraries" -name 'ld-linux*') --library-path $libraries"
}

# libraries_of RELEASE: prints the folder of its libdqlite. Fails if that has none of the names that the nodes know.
libraries_of() {
    for name in $(sed -n 's/^LIBRARIES = //p' dqshell/sandbox/node.py | tr -d '",'); do
        library=$(find "$PWD/.servers/$1/" -name "$name")
        [ -z "$library" ] || { dirname "$library"; return; }
    done
    say "the libdqlite of $1 has a name that LIBRARIES in dqshell/sandbox/node.py lacks"
    return 1
}

fetch_releases() {
    for server_release in $server_releases; do
        servers=.servers/$server_release
        [ -e "$servers/ready" ] || step "Fetching the libdqlite of $server_release" fetch_servers ||
            fail "nothing was run, because that needs apt with a mirror of Debian." \
                "For a libdqlite of your own, set DQSHELL_TEST_LAUNCHER; an empty one means this machine's."
    done
}

# With sources and lists of apt that are not the machine's, from the mirror that the machine uses.
fetch_servers() {
    rm -rf $servers
    mkdir -p $servers/lists/partial $servers/cache/archives/partial
    cat >$servers/apt.conf <<EOF
#clear APT::Update;
APT::Sandbox::User "root";
Dir::Etc::SourceList "$PWD/$servers/sources.list";
Dir::Etc::SourceParts "/dev/null";
Dir::State::Lists "$PWD/$servers/lists";
Dir::Cache "$PWD/$servers/cache";
EOF
    release=$(. /etc/os-release && echo "$VERSION_CODENAME")
    for mirror in $(apt-get indextargets --format '$(REPO_URI)' "Release: $release" "Component: main" | sort -u); do
        echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $server_release main" \
            >$servers/sources.list
        # shellcheck disable=SC2086  # a list
        if timeout 300 apt-get -c=$servers/apt.conf update && library_package=$(package_of_library) &&
            (cd $servers && timeout 300 apt-get -c=apt.conf download "$library_package" $server_packages); then
            for package in $servers/*.deb; do
                dpkg-deb -x "$package" $servers/root
            done
            rm -r $servers/*.deb $servers/lists $servers/cache
            touch $servers/ready
            return
        fi
    done
    echo "apt has no source for $server_release"
    return 1
}

# The name of the library's package changes with its releases, and that of its headers does not.
package_of_library() {
    apt-cache -c=$servers/apt.conf depends libdqlite-dev | sed -n 's/^ *Depends: //p' | grep -m 1 ^libdqlite
}

install_peers() {
    # shellcheck disable=SC2086  # a list
    lacked_lxd=$(missing_of $lxd_packages)
    for packages in "$network_packages" "$lxd_packages" "$stock_packages" "$go_packages"; do
        # shellcheck disable=SC2086  # lists
        packages=$(missing_of $packages)
        # shellcheck disable=SC2086
        [ -z "$packages" ] || (without_services install_packages $packages) ||
            not_run "the tests that need these packages:" $packages
    done
    [ -z "$lacked_lxd" ] || disable_lxd
    # shellcheck disable=SC2086  # a list
    from_conda_forge kubernetes kube-apiserver $kubernetes_packages ||
        not_run "the tests with Kubernetes, unless kube-apiserver, kubectl and etcd are on PATH"
}

# not_run WORDS: say that tests are left out, which fails .ci/run.
not_run() {
    say "not run: $*"
    [ -z "${DQSHELL_TEST_SUMMARY:-}" ] || echo "NOT RUN: $*" >>"$DQSHELL_TEST_SUMMARY"
}

# from_conda_forge DIRECTORY PROGRAM PACKAGE...: installs into .servers/DIRECTORY, unless that has the program.
from_conda_forge() {
    prefix=$PWD/.servers/$1
    [ ! -e "$prefix/bin/$2" ] || return 0
    shift 2
    command -v micromamba >/dev/null || { say "micromamba is not installed, and is needed to fetch $*"; return 1; }
    step "Fetching $* (micromamba)" \
        timeout 300 micromamba create -y -p "$prefix" --override-channels -c conda-forge "$@" && return
    rm -rf "$prefix"
    return 1
}

# fetch_python: puts Python into $fetched_python.
fetch_python() {
    if command -v micromamba >/dev/null; then
        from_conda_forge "${fetched_python##*/}" python "python=$python_version"
    else
        find_any_python
        step "Fetching Python $python_version (uv)" fetch_python_with_uv
    fi
}

fetch_python_with_uv() {
    uv=$PWD/.servers/uv
    "$any_python" -m venv --clear "$uv" && "$uv/bin/python" -m pip install uv &&
        timeout 300 "$uv/bin/uv" python install --no-bin --install-dir "$uv/pythons" "$python_version" &&
        rm -rf "$fetched_python" && ln -s "$uv/pythons/cpython-$python_version".* "$fetched_python"
}

# without_services COMMAND...: what it installs does not begin to run. (See invoke-rc.d(8).)
without_services() {
    policy=/usr/sbin/policy-rc.d
    if [ ! -e $policy ]; then
        [ "$(id -u)" -eq 0 ] && sudo= || sudo=sudo
        trap '$sudo rm -f $policy' EXIT
        trap 'exit 1' INT TERM
        printf '#!/bin/sh\nexit 101\n' | $sudo install -m 755 /dev/stdin $policy
    fi
    "$@"
}

# Where its package was not, it was not wanted, and is not to run from the next boot on.
disable_lxd() {
    [ "$(id -u)" -eq 0 ] && sudo= || sudo=sudo
    [ ! -d /run/systemd/system ] ||
        $sudo systemctl --quiet disable lxd.socket lxd lxd-containers >/dev/null 2>&1 </dev/null || true
}
