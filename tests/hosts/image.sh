#!/bin/sh
# Runs once inside the image of the test hosts, and sets it up as an administrator would.
set -eu

# The user "op" may use sudo, and log in on every host. Root may not log in.
useradd --create-home --shell /bin/bash op
echo 'op ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/op
mkdir -m 700 /home/op/.ssh
ssh-keygen -q -t ed25519 -N '' -C op -f /home/op/.ssh/id_ed25519
cp /home/op/.ssh/id_ed25519.pub /home/op/.ssh/authorized_keys
chown -R op: /home/op
echo "* $(cut -d' ' -f1,2 /etc/ssh/ssh_host_ed25519_key.pub)" >/etc/ssh/ssh_known_hosts

useradd --system shop
echo LANG=C.UTF-8 >/etc/default/locale
echo localhost >/etc/mailname
: >/etc/resolv.conf

# Each test enables the applications that it needs.
find /etc/systemd/system -type l \( -name 'incus*' -o -name 'lxd*' -o -name 'lxc*' -o -name 'prometheus*' \) -delete
# These need a network or hardware, or would start at a random time.
systemctl mask apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer fstrim.timer console-getty.service \
    sys-kernel-config.mount sys-kernel-debug.mount sys-kernel-tracing.mount systemd-modules-load.service
