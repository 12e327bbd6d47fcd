# shellcheck shell=bash
# Runs commands in a Debian that lies in a folder, with or without systemd. Each has namespaces of its own, so that no
# mount and no process outlives it, and it cannot change the kernel's settings. It needs tests/support/harness.sh.

# mount_system ROOT: makes ROOT the root of this mount namespace, with a /dev that has no disks.
mount_system() {
    local device
    mount --rbind "$1" "$1" && cd "$1" || return 1
    mount -t proc proc proc && mount --bind -o ro proc/sys proc/sys && mount -t sysfs -o ro sysfs sys &&
        mount -t tmpfs -o mode=755 tmpfs run && mount -t tmpfs -o mode=755 tmpfs dev || return 1
    for device in null zero full random urandom tty; do cp -a "/dev/$device" dev || return 1; done
    mkdir dev/pts && mkdir -m 1777 dev/shm && mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts &&
        ln -s pts/ptmx dev/ptmx && ln -s /proc/self/fd dev/fd && touch dev/console || return 1
    pivot_root . mnt && cd / && umount -l /mnt
}
export -f mount_system

CLEAN=(env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root LC_ALL=C DEBIAN_FRONTEND=noninteractive)

# inside ROOT COMMAND...: runs a command with this machine's network.
inside() {
    # shellcheck disable=SC2016 # for the inner shell
    unshare --mount --pid --fork --kill-child bash -c 'mount_system "$1" && "${@:2}"; exit' - "$1" "${CLEAN[@]}" "${@:2}"
}

# apt_install ROOT PACKAGE...
apt_install() {
    inside "$1" apt-get install --quiet --yes --no-install-recommends "${@:2}"
}

# boot ROOT: starts systemd in a new control group below ours. Its network has only loopback. Its own
# mounts are shared among its services, or they would not see their credentials.
boot() {
    group=$(findmnt --first-only --noheadings --types cgroup2 --output TARGET) || return 1
    group+=$(sed -n 's/^0:://p' /proc/self/cgroup)
    group=$(mktemp -d "$group/dgraft-test-XXXXXX") || return 1
    (
        echo $BASHPID >"$group/cgroup.procs"
        # shellcheck disable=SC2016 # for the inner shell
        exec unshare --mount --pid --net --uts --ipc --cgroup --fork --kill-child bash -c '
            mount_system "$1" && mount -t cgroup2 cgroup2 /sys/fs/cgroup &&
                mount --make-rshared / && exec "${@:2}"' - "$1" \
            setpriv --bounding-set -sys_module,-sys_time,-sys_rawio,-sys_boot,-syslog,-audit_control,-audit_read \
            "${CLEAN[@]}" container=dgraft-test /lib/systemd/systemd --unit=multi-user.target \
            systemd.mask=console-getty.service
    ) &
    keeper=$!
    await has_booted
}

has_booted() {
    init=$(cat "/proc/$keeper/task/$keeper/children") || die 'systemd has ended'
    init=${init%% *}
    [[ -n $init && $(<"/proc/$init/comm") == systemd ]] && booted systemctl is-active --quiet multi-user.target 2>/dev/null
}

# booted COMMAND...: runs a command in the system that was booted.
booted() {
    nsenter --target "$init" --all --root --wd "${CLEAN[@]}" "$@"
}

# halt: ends that system, if it runs.
halt() {
    [ -n "${keeper:-}" ] || return 0
    kill -KILL "${init:-$keeper}" 2>/dev/null || true
    wait "$keeper" 2>/dev/null || true
    keeper='' init=''
    find "$group" -depth -type d -delete
}
