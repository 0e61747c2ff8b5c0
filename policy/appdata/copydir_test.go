package appdata

import (
	"strings"
	"testing"
)

func TestWhichDirectoriesAreRefused(t *testing.T) {
	for want, dirs := range map[Refusal]string{
		OfSystem: `/ /etc /usr /usr/local /lib /var /var/lib /home /root /root/.ssh /tmp /boot /boot/efi /run /var/run /var/log /dev /dev/disk /dev/shm
			/proc/1/root /etc/ssh /etc/systemd/system /var/lib/docker /var/lib/docker/volumes /var/lib/docker/volumes/db /var/lib/docker/overlay2`,
		OfRegent: `/etc/regent /etc/regent/more /var/lib/regent /var/lib/regent/logs /run/regent`,
		"": `/srv /srv/www /data /var/www /var/lib/mysql /var/lib/regentropfen /var/log/nginx /etc/letsencrypt /etcd /home/git /root/app /tmp/a
			/usr/share/nginx/html /var/lib/docker-registry /var/lib/docker/volumes/db/_data /var/lib/docker/1000.1000/volumes/db/_data`,
	} {
		for dir := range strings.FieldsSeq(dirs) {
			if got := CheckDir(dir); got != want {
				t.Errorf("%s: got %q, want %q", dir, got, want)
			}
		}
	}
}
