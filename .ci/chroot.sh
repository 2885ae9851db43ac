# Sourced at the top of the tree: a minimal Debian from debootstrap in $root, which is removed when the script ends.
# Needs root, and writes only below build/.
[ "$(id -u)" = 0 ] || { echo "skipped: debootstrap and chroot need root"; exit 0; }
.ci/deps deb-test
mkdir -p build
root=$(mktemp -d "$PWD/build/debian-XXXXXX")
trap 'wait; rm -rf --one-file-system "$root"' EXIT
chmod 755 "$root"

mirror_of() { apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' "Label: $1" | sed -n 1p; }

# make_system CODENAME: the base system is kept in build/debian-CODENAME.tar.
make_system() {
  local base=build/debian-$1.tar
  if [ -e "$base" ]; then
    tar -x --numeric-owner -f "$base" -C "$root"
  else
    unshare --mount debootstrap --variant=minbase "$1" "$root" $(mirror_of Debian) | tail -n 5
    tar -c --numeric-owner -f "$base.new" -C "$root" .
    mv "$base.new" "$base"
  fi
  # As in an installed Debian or its container image. Debian 12 has clang-22 only there.
  echo "deb $(mirror_of Debian-Security) $1-security main" >>"$root/etc/apt/sources.list"
  cp /etc/hosts /etc/resolv.conf "$root/etc"
}

# Mounts and processes end with the command.
isolated() { unshare --mount --pid --kill-child --mount-proc="$root/proc" "$@"; }

# inside SCRIPT: the outer shell stays process 1, and reaps orphans. Tests with mount namespaces need / to be a mount.
inside() {
  isolated bash -ec 'mount --rbind "$0" "$0"; mount --rbind /dev "$0/dev"; chroot "$0" "$@"; exit' "$root" \
    env -i HOME=/root PATH=/usr/local/bin:/usr/sbin:/usr/bin ${http_proxy:+"http_proxy=$http_proxy"} bash -ec "$1"
}
