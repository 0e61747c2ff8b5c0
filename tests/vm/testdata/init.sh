#!/busybox sh
# The first program of a machine in the lab. The kernel's command line sets $name and $number.
set -e
/busybox mkdir -p /bin /dev /disk
/busybox --install -s /bin
export PATH=/bin
mount -t devtmpfs dev /dev
insmod /virtio_blk.ko
mount -t ext4 /dev/vda /disk
cd /disk

if ! test -e usr/bin/regent; then
	units=etc/systemd/system
	cp /regent usr/bin
	cp /regent.service usr/lib/systemd/system
	mkdir etc/regent
	echo "$name" >etc/hostname
	printf '127.0.0.1 localhost\n10.0.0.1 a\n10.0.0.2 b\n10.0.0.3 c\n' >etc/hosts
	printf '%032d\n' "$number" >etc/machine-id
	echo 'KERNEL=="vd?", ATTR{serial}=="?*", SYMLINK+="disk/by-id/$attr{serial}"' >etc/udev/rules.d/70-lab.rules

	# These would only keep the emulated processor busy.
	rm -f $units/*.wants/e2scrub* $units/timers.target.wants/*
	for unit in getty.target systemd-logind.service systemd-pstore.service; do ln -s /dev/null $units/$unit; done
	ln -s /dev/null etc/udev/rules.d/80-drivers.rules
	echo virtio_net >etc/modules-load.d/lab.conf

	# The test sends a script, and gets its output. The last line is the exit status.
	cat >usr/local/bin/lab-command <<-'END'
		#!/bin/sh
		sh -ec "$(cat)" </dev/null 2>&1
		printf '\n%d' $?
	END
	chmod +x usr/local/bin/lab-command
	cat >$units/lab.service <<-END
		[Unit]
		Before=network-online.target
		[Service]
		User=root
		ExecStartPre=sh -ec 'for n in 0 1 2; do ip address add 10.0.\$\$n.$number/24 dev eth\$\$n; ip link set eth\$\$n up; done'
		ExecStart=busybox nc -ll -p 7000 -e /usr/local/bin/lab-command
	END
	ln -s ../lab.service $units/multi-user.target.wants
	sync
fi

umount /dev
exec switch_root /disk /lib/systemd/systemd
