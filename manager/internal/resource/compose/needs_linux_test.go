package compose

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/manager/internal/app/lacks"
)

func listen(t *testing.T) (net.Listener, netip.AddrPort) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l, l.Addr().(*net.TCPAddr).AddrPort()
}

func TestAPublishedPortMustBeFree(t *testing.T) {
	_, taken := listen(t)
	number := strconv.Itoa(int(taken.Port()))
	own := decode[Container](t, `{"State": {"Running": true}, "HostConfig": {"CgroupParent": "s"}, "Config": {"Labels": {"com.docker.compose.project": "web"}},
		"NetworkSettings": {"Ports": {"80/tcp": [{"HostIp": "0.0.0.0", "HostPort": "`+number+`"}]}}}`)
	for keys, want := range map[string]string{
		"protocol: tcp": "the port " + number + "/tcp of the service shop is in use", "protocol: tcp, host_ip: 127.0.0.1": "in use",
		"protocol: tcp, host_ip: 127.0.0.2": "", "protocol: tcp, host_ip: '::'": "", "protocol: sctp": "",
	} {
		m := modelOf(t, "{name: web, services: {shop: {ports: [{published: '"+number+"', "+keys+"}]}}}")
		says(t, keys, m.findPorts(nil, procinfo.Listeners(procinfo.Self)), want)
		says(t, "the project has the port itself", m.findPorts([]Container{own}, procinfo.Listeners(procinfo.Self)), "")
		says(t, "a container has just started", m.findPorts(nil, nil), "")
	}
}

func TestFilesAndDevicesThatDockerDoesNotMake(t *testing.T) {
	for service, want := range map[string]string{
		"devices: [{source: /dev/null}, {source: vendor.com/gpu=all}]":                    "",
		"devices: [{source: /dev/no-such}]":                                               "the device /dev/no-such of the service s is missing",
		"devices: [{source: /dev/no-such}], privileged: true":                             "",
		"volumes: [{type: bind, source: /no-such, bind: {create_host_path: true}}]":       "",
		"volumes: [{type: bind, source: /no-such, bind: {create_host_path: false}}]":      "s mounts /no-such",
		"volumes: [{type: volume, source: bound}, {type: volume, source: plain}]":         "s mounts /no-dir",
		"volumes: [{type: volume, source: plain}, {type: volume, target: /an/anonymous}]": "",
	} {
		m := modelOf(t, "{services: {s: {"+service+"}}, volumes: {plain: {}, bound: {driver_opts: {o: bind, device: /no-dir}}}}")
		says(t, service, errors.Join(m.findDevices(), m.findFiles()), want)
	}
}

func TestEveryLackOfAProjectIsNamed(t *testing.T) {
	_, taken := listen(t)
	number := strconv.Itoa(int(taken.Port()))
	m := modelOf(t, "{name: web, services: {a: {image: one, ports: [{published: '"+number+"', protocol: tcp}]}, "+
		"b: {image: two, devices: [{source: /dev/no-x}, {source: /dev/no-y}]}}, secrets: {key: {file: /no-key}}, networks: {n: {name: front, external: true}}}")
	err := m.findLacks(t.Context(), newFakeDaemon(t, nil).Daemon, nil, procinfo.Listeners(procinfo.Self))
	for _, want := range []string{"image one", "image two", "port " + number, "/dev/no-x", "/dev/no-y", "/no-key", "network front"} {
		says(t, want, err, want)
	}
}

func TestTheAdviceForAMissingImage(t *testing.T) {
	for service, want := range map[string]string{
		"image: shop": "run in /srv/web: COMPOSE_PROFILES='a b' docker compose --file stack.yml pull s", "image: shop, build: {}": "build s", "build: {}": "the image web-s of",
	} {
		m := modelOf(t, "{name: web, services: {s: {"+service+"}}}")
		m.File, m.Env = "/srv/web/stack.yml", []string{"COMPOSE_PROFILES=a b", "PASSWORD=x"}
		says(t, service, m.findImages(t.Context(), newFakeDaemon(t, nil).Daemon), want)
	}
}

func TestANetworkOfAnotherProject(t *testing.T) {
	dir, d := t.TempDir(), newFakeDaemon(t, map[string]string{"/networks/handmade": `{"Id": "n", "Name": "handmade"}`})
	must(t, os.WriteFile(dir+"/compose.yaml", []byte("{name: edge, networks: {outer: {name: front}}}"), 0o600),
		os.WriteFile(dir+"/docker", []byte("#!/bin/sh\nexec /bin/cat compose.yaml\n"), 0o700))
	edge := Neighbour{Name: "edge", Project: NewApp("edge.compose", dir+"/compose.yaml", "", []string{"PATH=" + dir, "DOCKER_HOST=unix://" + d.socket})}
	lack := lacks.Join(modelOf(t, "networks: {front: {name: front, external: true}}").findExternals(t.Context(), d.Daemon), errors.New("the next problem"))
	says(t, "no app makes it", Beside(lack, nil, false), "docker network create front")
	says(t, "edge makes it", Beside(lack, []Neighbour{edge}, false), "the app edge makes. To make it, run in "+dir+": docker compose create")
	edge.StartsFirst = true
	if err := Beside(lack, []Neighbour{edge}, false); err == nil || err.Error() != "the next problem" {
		t.Errorf("edge starts first: %v", err)
	}

	m := modelOf(t, "{name: web, networks: {front: {name: handmade}, new: {name: web_new}}}")
	m.File = dir + "/compose.yaml"
	for version, want := range map[string]string{"2.40.1": "docker network rm handmade", "v5.3.1": "docker network rm handmade", "5.4.0": "", "dev": ""} {
		m.program = []string{"/bin/sh", "-c", "echo " + version}
		says(t, "a network without labels, and compose "+version, m.checkNetworks(t.Context(), d.Daemon), want)
	}
}

func TestATCPCheckReachesTheContainer(t *testing.T) {
	_, proxy := listen(t)
	server, inside := listen(t)
	r := Report{Forwards: []forward{{Protocol: "tcp", Host: netip.IPv4Unspecified(), Port: proxy.Port(), To: []netip.AddrPort{inside}}}}
	says(t, "a server that listens", r.Connect(t.Context(), proxy.String()), "")
	must(t, server.Close())
	says(t, "a dead server", r.Connect(t.Context(), proxy.String()), "only docker-proxy answers")
	says(t, "a port that is not published", Report{}.Connect(t.Context(), proxy.String()), "")
}

func TestWhichUDPClientsGetANewWay(t *testing.T) {
	stale := staleFlows{
		forwards: []forward{{Protocol: "udp", Port: 53, To: []netip.AddrPort{netip.MustParseAddrPort("172.18.0.2:5353")}}},
		local:    []netip.Addr{netip.MustParseAddr("10.0.0.9")},
	}
	for way, want := range map[[2]string]bool{
		{"10.0.0.9:53", "10.0.0.9:53"}: true, {"10.0.0.9:53", "172.18.0.7:5353"}: true,
		{"10.0.0.9:53", "172.18.0.2:5353"}: false, {"10.0.0.9:54", "10.0.0.9:54"}: false, {"10.0.0.1:53", "10.0.0.1:53"}: false,
	} {
		asked, answers := netip.MustParseAddrPort(way[0]), netip.MustParseAddrPort(way[1])
		flow := netlink.ConntrackFlow{
			Forward: netlink.IPTuple{Protocol: unix.IPPROTO_UDP, DstIP: asked.Addr().AsSlice(), DstPort: asked.Port()},
			Reverse: netlink.IPTuple{SrcIP: answers.Addr().AsSlice(), SrcPort: answers.Port()},
		}
		if got := stale.MatchConntrackFlow(&flow); got != want {
			t.Errorf("%v: got %v", way, got)
		}
	}
}

func TestALoopbackPortMakesNoServer(t *testing.T) {
	_, local := listen(t)
	if got := openPorts([]int{os.Getpid()}); slices.ContainsFunc(got, func(l procinfo.Listener) bool { return l.AddrPort == local }) {
		t.Errorf("the open ports are %v", got)
	}
}

func TestAContainerMustSeeTheDiskInAMovedVolume(t *testing.T) {
	m, local := modelOf(t, "volumes: {db: {name: web_db}}"), t.TempDir()
	m.VolumeDir = t.TempDir()
	m.moveVolumes()
	must(t, os.Mkdir(m.VolumeDir+"/db", 0o700))
	for seen, want := range map[string]string{m.VolumeDir + "/db": "", local: "is not bound to the disk", "/gone": ""} {
		c := Container{Mounts: []mounted{{Name: "web_db", Source: local, Destination: seen}}}
		c.State.Pid = os.Getpid()
		says(t, seen, m.confirmMoved(c), want)
	}
}
