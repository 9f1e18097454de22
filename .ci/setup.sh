# The steps that .ci/run and .ci/full share. They source this file from the root of the repository.
# shellcheck shell=bash

# A test whose program is missing then fails instead of being skipped. CI=false allows such skips.
export CI="${CI:-true}"

# The Debian packages that both need.
BASE_PROGRAMS=(prometheus curl make git gcc libc6-dev)

# Programs that Debian 12 lacks are installed here.
CACHE="${XDG_CACHE_HOME:-${HOME:-/tmp}/.cache}/barograph"

SUDO=
if [ "$(id -u)" -ne 0 ]; then
	SUDO=sudo
fi

install() {
	$SUDO env DEBIAN_FRONTEND=noninteractive apt-get install -q -y --no-install-recommends "$@"
}

# from_debian PACKAGE... installs the packages that are missing. If that fails, so do the tests that need them.
from_debian() {
	if dpkg -s "$@" >/dev/null 2>&1; then
		return
	fi

	# Debian starts services when it installs them, and these would take the ports of tests.
	local policy=/usr/sbin/policy-rc.d ours=
	if [ ! -e "$policy" ]; then
		printf '#!/bin/sh\nexit 101\n' | $SUDO tee "$policy" >/dev/null
		$SUDO chmod 755 "$policy"
		ours=yes
		trap '$SUDO rm -f /usr/sbin/policy-rc.d' EXIT
	fi
	$SUDO apt-get update -q || true
	if ! install "$@"; then # One that is missing keeps apt from installing any.
		local p
		for p in "$@"; do
			install "$p" || echo "$p could not be installed" >&2
		done
	fi
	if [ -n "$ours" ]; then
		$SUDO rm -f "$policy"
		trap - EXIT
	fi
}

# compile fills Go's caches with the packages and the linter, using the settings of the Makefile.
compile() {
	# Downloads of modules can fail temporarily.
	local try
	for try in 1 2 3; do
		go mod download && break
		[ "$try" -lt 3 ] || return 1
		sleep 5
	done
	local -x CGO_ENABLED=0 GOFLAGS="-trimpath -buildvcs=false ${GOFLAGS:-}" GOGC=400
	go build ./...
	go tool -n -modfile=.ci/tools/go.mod golangci-lint >/dev/null
}

# from_conda DIR PACKAGE [OPTION]... installs a package from conda-forge. If that fails, so do the tests that need it.
from_conda() {
	local dir=$1 package=$2
	shift 2
	if ! command -v micromamba >/dev/null; then
		echo "$package could not be installed, because micromamba is missing" >&2
		return
	fi
	rm -rf "$dir.new"
	if timeout 600 micromamba create -y -q "$@" --override-channels -c conda-forge -p "$dir.new" "$package"; then
		rm -rf "$dir"
		mv "$dir.new" "$dir"
	else
		echo "$package could not be installed" >&2
	fi
}

# The web UI needs Node.js 26 or newer.
node_is_usable() {
	command -v npm >/dev/null && node -e 'process.exit(parseInt(process.versions.node) >= 26 ? 0 : 1)'
}

# prepare [PACKAGE]... installs what .ci/run needs, and further Debian packages.
prepare() {
	# Installing mostly waits for the network and the disk, so Go compiles meanwhile.
	compile &
	local compiler=$!

	from_debian "${BASE_PROGRAMS[@]}" "$@"
	if ! node_is_usable; then
		export PATH="$CACHE/node/bin:$PATH"
		node_is_usable || from_conda "$CACHE/node" 'nodejs>=26,<27'
		hash -r
	fi

	# Tests build earlier releases from the history.
	if [ "$(git rev-parse --is-shallow-repository)" = true ]; then
		git fetch --quiet --unshallow
	fi
	wait "$compiler"
}
