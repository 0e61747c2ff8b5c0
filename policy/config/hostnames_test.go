package config

import (
	"strings"
	"testing"
)

const threeHosts = "hosts: {a: 10.0.0.1, b: 10.0.0.2, c: 10.0.0.3}\n"

// In each text, % stands for "regent@" or for nothing.
func TestAHostStandsForItsNodeInEachKey(t *testing.T) {
	const web = "\napps: {web: {command: [web], nodes: all}}"
	for _, text := range []string{
		threeHosts + "servers: [%c, %a, %b]" + web,
		threeHosts + "servers: [%a, %b]\narbiter: %c" + web,
		threeHosts + "servers: [%a, regent@b, %c]\nsync: {mandatory: [%a], optional: [%b, %c], timeout: 5s}" + web,
		threeHosts + "servers: [%a, %b, %c]\naddresses: {%a: {client: '10.0.1.1:4222'}}" + web,
		"servers: [%a, %b, %c]" + web,
		"servers: [%a, %b]\narbiter: %c\napps: {web: {command: [web], nodes: [%b, %a]}}",
		"hosts: {c: 10.0.0.3}\nservers: [%a, %b, %c]" + web,
		"servers: [%a.example.org, %b.example.org, %c.example.org]" + web,
		"servers: [%10.0.0.1, %10.0.0.2, %10.0.0.3]" + web,
		"addresses: {%a: {client: '10.0.1.1:4222'}}",
		"apps: {web: {command: [web], nodes: [%a, [%b, %c]]}}",
		"servers: [%a, %b, %c]\ndefaults: {nodes: [%b, %a]}\napps: {web: {command: [web]}}",
	} {
		stored := files{"hosts.yaml": strings.ReplaceAll(text, "%", ""), "nodes.yaml": strings.ReplaceAll(text, "%", "regent@")}
		hosts, nodes := mustLoad(t, stored, "hosts.yaml"), mustLoad(t, stored, "nodes.yaml")
		if !same(hosts, nodes) || hosts.YAML() != nodes.YAML() || len(hosts.Warnings) > 0 {
			t.Errorf("%s\nwith hosts: %v\n%s\nwith nodes:\n%s", text, hosts.Warnings, hosts.YAML(), nodes.YAML())
		}
	}
}

func TestAHostGetsTheNameOfTheOtherNodes(t *testing.T) {
	c := mustLoad(t, files{"1.yaml": "servers: [a, b, c]", "2.yaml": "apps: {web: {nodes: [n@a, b]}}"}, "1.yaml", "2.yaml")
	if got := quoteList(c.Servers); got != "[n@a, n@b, n@c]" {
		t.Errorf("servers: %s", got)
	}
}

func TestMistakesInHostNames(t *testing.T) {
	for text, want := range map[string]string{
		threeHosts + "servers: [a, b, cc]":                                 "f.yaml:2:17: the file names no node on the host cc\n  hint: did you mean c?",
		threeHosts + "servers: [a, b]\narbiter: d":                         "no node on the host d\n  hint: add the machine to hosts",
		"servers: [a, b, regent@a]":                                        "node regent@a is repeated in servers",
		"servers: [a, b, c]\narbiter: regent@c":                            "arbiter regent@c is also in servers",
		"servers: [a, b]\narbiter: c\napps: {web: {nodes: [a, c]}}":        "arbiter regent@c is also among the nodes of an app",
		"servers: [a, b, c]\napps: {web: {nodes: [a, d]}}":                 "no node on the host d",
		"servers: [x@a, y@b, c]":                                           "its other nodes have different names",
		"servers: [a, b, c.example.org]":                                   "regent@c.example.org is a long name",
		"servers: ['10.0.0.1:4222']":                                       "has a port",
		"servers: ['a:4222']":                                              "has a port",
		"servers: [all]":                                                   "all can't be part of a list",
		"addresses: {a: {client: 'a:1'}, regent@a: {client: 'a:2'}}":       "entries for both a and regent@a",
		"servers: [a, b, c]\ncookies: {far: {file: /c, server: far:4222}}": "such as regent@far",
	} {
		if _, err := Load(files{"f.yaml": text}.read, "f.yaml"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}
