# Makes the lab's root disk, kernel and first programs in the current directory. It installs nothing on the host.
# Run it in mount and PID namespaces of its own, so that no mount and no daemon is left.
mkdir work
mount -t tmpfs work work
cd work
apt-get download -q debootstrap $(apt-cache depends linux-image-6.12-cloud-amd64 | awk '/Depends: linux-image/ {print $2}')
dpkg-deb -x debootstrap_*.deb tool
dpkg-deb -x linux-image-*.deb kernel
DEBOOTSTRAP_DIR="$PWD/tool/usr/share/debootstrap" tool/usr/sbin/debootstrap --variant=minbase \
	--include=systemd-sysv,udev,dbus,kmod,iproute2,procps,busybox-static,e2fsprogs,xfsprogs,drbd-utils,lvm2,cryptsetup-bin \
	bookworm root http://deb.debian.org/debian
rm -rf root/var/cache/apt/archives/*.deb root/etc/hostname root/etc/resolv.conf
: >root/etc/machine-id

version=$(ls kernel/lib/modules)
mkdir -p root/usr/lib/modules
mv "kernel/lib/modules/$version" root/usr/lib/modules
chroot root depmod "$version"

cp kernel/boot/vmlinuz-* ../vmlinuz
cp root/bin/busybox ..
root/bin/busybox xzcat "$(find root/usr/lib/modules -name virtio_blk.ko.xz)" >../virtio_blk.ko
mkfs.ext4 -q -E lazy_itable_init=0 -d root ../root.disk 4G
