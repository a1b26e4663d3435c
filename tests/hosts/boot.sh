#!/bin/sh
# boot.sh ROOT: the first process of a host. It mounts what a kernel and an initrd would, and becomes systemd.
set -eu

mount --bind "$1" "$1"
cd "$1"
mount -t proc proc proc
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup

mount -t tmpfs -o mode=755 tmpfs dev
mkdir dev/pts dev/shm dev/.proc
for device in null zero full random urandom tty; do
    : >"dev/$device"
    mount --bind "/dev/$device" "dev/$device"
done
mount -t devpts -o newinstance,ptmxmode=666,gid=5,mode=620 devpts dev/pts
ln -s pts/ptmx dev/ptmx

# Each boot gets an id of its own. Services may mount /proc only while one is mounted in which nothing is covered.
mount -t proc proc dev/.proc
cat proc/sys/kernel/random/uuid >dev/.boot_id
mount --bind dev/.boot_id proc/sys/kernel/random/boot_id

pivot_root . mnt
cd /
/usr/bin/umount --lazy /mnt
/usr/bin/mount --make-rshared /
echo booting
exec /usr/bin/env -i container=other /sbin/init </dev/null >/dev/null 2>&1
