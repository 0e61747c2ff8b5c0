# Usage: boot.sh NAME SCRATCH ROOT SOURCE
# Boots systemd as the first process of new namespaces. The machine sees the files of ROOT, but all its
# changes go to memory. It can't change the kernel's settings, the clock or any disk.
set -eu
[ $$ = 1 ] # this script deletes system files, so it refuses to run outside its namespaces
name=$1 scratch=$2 root=$3 source=$4
mount -t tmpfs none "$scratch"
cd "$scratch"
mkdir upper work new
mount -t overlay none -o "lowerdir=$root,upperdir=upper,workdir=work" new
cd new
mount -t proc none proc
mount --bind -o ro proc/sys proc/sys
mount -t sysfs -o ro none sys
mount -t cgroup2 none sys/fs/cgroup
mount -t tmpfs -o mode=755 none dev
mount -t tmpfs -o mode=755 none run
mount -t tmpfs none tmp
cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty dev
ln -s pts/ptmx dev/ptmx # PrivateDevices needs it
mkdir -p src old
mount --bind -o ro "$source" src
if [ -d "$scratch/../shared" ]; then # stands for a file server of the test's machines
	mkdir shared
	mount --bind "$scratch/../shared" shared
fi
for link in "$scratch"/../lent/*; do # directories of the real machine; changes to them go to memory too
	[ -d "$link" ] || continue
	dir=lent/${link##*/}
	mkdir -p "$dir" "../upper-$dir" "../work-$dir"
	mount -t overlay none -o "lowerdir=$link/,upperdir=../upper-$dir,workdir=../work-$dir" "$dir"
done
pivot_root . old
umount -l /old

# Start no service but the journal.
rm -rf /etc/systemd/system/* /lib/systemd/system/*.wants /lib/systemd/system-generators /var/log/journal
mkdir /etc/systemd/system/multi-user.target.wants
ln -s /lib/systemd/system/systemd-journald.service /etc/systemd/system/multi-user.target.wants
rm -f /var/lib/man-db/auto-update # or each installation indexes all man pages
rm -f /etc/fstab
systemd-id128 new >/etc/machine-id # without an id, systemd would enable all services
echo "$name" >/etc/hostname
echo "127.0.0.1 localhost $name" >/etc/hosts
useradd --create-home tester
echo 'tester ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/tester
exec setpriv --bounding-set=-sys_time,-sys_module,-sys_rawio,-mknod,-audit_control,-audit_read \
	env -i container=test /lib/systemd/systemd --unit=multi-user.target
