package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestFormsOfFloatingIP(t *testing.T) {
	const erlang = `[{regent, [{apps, [{a, [{floating_ip, %s}]}]}]}].`
	for text, want := range map[string]string{
		"apps: {a: {floating_ip: 10.0.0.9/24}}":                               "[{10.0.0.9/24 }]",
		"apps: {a: {floating_ip: [10.0.0.9, 'FD00::9/64']}}":                  "[{10.0.0.9/32 } {fd00::9/64 }]",
		"apps: {a: {floating_ip: {address: 10.0.0.0/31, interface: eth1}}}":   "[{10.0.0.0/31 eth1}]",
		fmt.Sprintf(erlang, `"10.0.0.9/24"`):                                  "[{10.0.0.9/24 }]",
		fmt.Sprintf(erlang, `[{address, "fd00::9"}, {interface, "eth0.10"}]`): "[{fd00::9/128 eth0.10}]",
	} {
		c := yamlConfig(t, text)
		if got := fmt.Sprint(c.Apps[0].FloatingIPs); got != want || !c.Apps[0].Defined() {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
		if again := yamlConfig(t, c.YAML()).YAML(); again != c.YAML() {
			t.Errorf("%s\nis read as\n%s", c.YAML(), again)
		}
	}
}

func TestBadUnitsAndAddressesAreRefused(t *testing.T) {
	for apps, want := range map[string]string{
		"a: {floating_ip: example.org}":                             "expected an IP address such as",
		"a: {floating_ip: 10.0.0.9/33}":                             "expected an IP address such as",
		"a: {floating_ip: 'fd00::9%eth0'}":                          "expected an IP address such as",
		"a: {floating_ip: true}":                                    "expected an IP address",
		"a: {floating_ip: 127.0.0.9}":                               "can't move",
		"a: {floating_ip: 'fe80::9/64'}":                            "can't move",
		"a: {floating_ip: 10.0.0.0/24}":                             "first or the last",
		"a: {floating_ip: 10.0.0.255/24}":                           "first or the last",
		"a: {floating_ip: {interface: eth0}}":                       "has no address",
		"a: {floating_ip: {address: 10.0.0.9, dev: eth0}}":          "unknown key dev",
		"a: {floating_ip: 10.0.0.9/24}, b: {floating_ip: 10.0.0.9}": "b has floating_ip 10.0.0.9, which a has already",
		"a: {unit: x.service}, b: {unit: x.service}":                "b has unit x.service, which a has already",
		"a: {unit: x.service, command: [x]}":                        "both a unit and a command",
	} {
		if _, err := Load(files{"c": "apps: {" + apps + "}"}.read, "c"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", apps, err, want)
		}
	}
}
