package workload

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/regent/regent/policy/config"
)

func TestTheMachineRefusesToCopyWhatIsNotTheAppsAlone(t *testing.T) {
	root := realPath(t.TempDir())
	for link, target := range map[string]string{"to-etc": "/etc", "to-node": "var/node", "to-www": "www", "to-other": "other/a", "to-disk": "disk/a", "cookie": "keys/cookie"} {
		if err := os.Symlink(target, root+"/"+link); err != nil {
			t.Fatal(err)
		}
	}
	for data, want := range map[string]string{
		"~/www":             "",
		"~/to-www":          "",
		"~/var/node2":       "",
		"~/to-etc":          "leads to /etc, which belongs to the system",
		"~/to-etc/regent/a": "regent's own files",
		"~/var":             "the node's own",
		"~/to-node/a":       "the node's own",
		"~/keys":            "/cookie",
		"~/conf":            "/cluster.yaml",
		"~/to-other":        "the data of b",
		"~/to-disk":         "a mount of b",
		"~/www, ~/to-www/a": "only the outer directory",
	} {
		text := "apps: {a: {command: [sh], nodes: [n@a], copy_every: 1m, data: [" + data + "]}, b: {data: ~/other, mount: {device: /dev/b, path: ~/disk}}}"
		read := func(string) ([]byte, error) { return []byte(strings.ReplaceAll(text, "~", root)), nil }
		c, err := config.Load(read, root+"/conf/cluster.yaml")
		if err != nil {
			t.Fatal(err)
		}
		d := Definition{App: c.Apps[0], Config: c, NodeDir: root + "/var/node", SecretFiles: []string{root + "/cookie"}}
		err = Of(d).Problems().Err()
		if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", data, err, want)
		}
		d.CopyEvery = 0
		if err := Of(d).Problems().Err(); err != nil {
			t.Errorf("%s without copies: %v", data, err)
		}
	}
}
