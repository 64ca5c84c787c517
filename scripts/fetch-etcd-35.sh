#!/bin/sh
# Fetch the newest etcd 3.5 (server and etcdctl) that Debian has into a cache directory, without installing anything.
#
#   fetch-etcd-35.sh TARGET_DIRECTORY
#
# apt itself does the work with its own private state: one source list, its own package lists and archives below the
# target. Of the machine's apt configuration only the mirror's address is read, and nothing is changed. Packages are
# signed by the Debian archive keys that the machine already trusts. The result is TARGET/usr/bin/etcd and TARGET/usr/bin/etcdctl;
# when both are there the script does nothing. Concurrent runs are safe: each works in its own directory and the last
# step is a rename.
set -eu

target=$1
# The mirror that this machine's apt uses for Debian itself; these suites stand beside the release that is installed.
mirror=${KVORUM_DEBIAN_MIRROR:-$(apt-get indextargets --format '$(REPO_URI)' 2>/dev/null | grep -v security | head -n 1)}
suites='forky trixie'

if [ -x "$target/usr/bin/etcd" ] && [ -x "$target/usr/bin/etcdctl" ]; then
  exit 0
fi

mkdir -p "$(dirname "$target")"
work=$(mktemp -d "$target.XXXXXX")
trap 'rm -rf "$work"' EXIT INT TERM
# apt drops its rights to the user _apt for downloads; that user must be able to reach the directory.
chmod 755 "$work"
keyring=/usr/share/keyrings/debian-archive-keyring.gpg

private_apt() {
  apt-get -q \
    -o Dir::Etc::SourceList="$from/sources.list" -o Dir::Etc::SourceParts=/dev/null \
    -o Dir::Etc::Preferences=/dev/null -o Dir::Etc::PreferencesParts=/dev/null \
    -o Dir::State::Lists="$from/lists" -o Dir::Cache="$from" -o Dir::Cache::Archives="$from/archives" \
    -o Dir::State::Status=/dev/null -o Acquire::Languages=none -o Acquire::Retries=3 "$@"
}

# Whether the suite's etcd is there now, runs on this machine and is a 3.5: the next suite may have gone on to another.
fetch() {
  from=$work/$1
  mkdir -p "$from/lists/partial" "$from/archives/partial" "$from/root"
  printf 'deb [signed-by=%s] %s %s main\n' "$keyring" "$mirror" "$1" >"$from/sources.list"
  private_apt update >&2 && (cd "$from" && private_apt download etcd-server etcd-client >&2) || return 1
  for package in "$from"/*.deb; do
    dpkg -x "$package" "$from/root" || return 1
  done
  "$from/root/usr/bin/etcd" --version | grep '^etcd Version: 3\.5\.' >&2
}

for suite in $suites; do
  fetch "$suite" || continue
  # Another run may have been faster: its result is as good as ours.
  mv -T "$from/root" "$target" 2>/dev/null || [ -x "$target/usr/bin/etcd" ]
  exit
done
echo "no Debian suite of $suites has etcd 3.5" >&2
exit 1
