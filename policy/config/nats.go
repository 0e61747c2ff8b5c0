package config

// This file reads the key "nats".

import (
	"cmp"
	"strings"

	"github.com/regent/regent/policy/config/tree"
)

// NATS says how a node reaches an external NATS. The nodes have voters if Server is empty.
type NATS struct {
	Server      string `json:"server"` // URLs, separated by commas; may contain a login
	Creds       string `json:"creds,omitempty"`
	NKey        string `json:"nkey,omitempty"`
	CA          string `json:"tlsca,omitempty"`
	Cert        string `json:"tlscert,omitempty"`
	Key         string `json:"tlskey,omitempty"`
	TLSFirst    bool   `json:"tlsfirst,omitempty"`
	Domain      string `json:"js_domain,omitempty"`
	InboxPrefix string `json:"inbox_prefix,omitempty"`
}

func externalNATS(c *Config) field {
	return block(c.NATS.keys()).at(&c.at.nats).printIfUnset(func() bool { return c.NATS == NATS{} }, "")
}

func serverURLs(dst *string) field {
	return bind(dst, "URL, or a list", quoteIfSet, func(d *decoder, v tree.Value, what string) string {
		var urls []string
		for _, item := range d.oneOrList(v, what) {
			for url := range strings.FieldsFuncSeq(d.text(item, "the URL of a NATS server"), func(r rune) bool { return r == ',' || r == ' ' }) {
				scheme, rest, hasScheme := strings.Cut(url, "://")
				if known := " nats tls ws wss "; hasScheme && (!strings.Contains(known, " "+scheme+" ") || rest == "") {
					d.errorf(item.At, "%s must have the form nats://HOST:PORT", what).Hint = "the other schemes are tls, ws and wss" // the text may have a password
				}
				urls = append(urls, url)
			}
		}
		return strings.Join(urls, ",")
	})
}

// absolutePath is for a file that commands read too. They have other working directories than the node.
func absolutePath(dst *string) field {
	return bind(dst, "absolute path", quoteIfSet, func(d *decoder, v tree.Value, what string) string {
		path := d.text(v, "a file for "+what)
		if onWindows := len(path) > 1 && path[1] == ':'; path != "" && path[0] != '/' && !onWindows {
			d.errorf(v.At, "%s must be an absolute path", what)
		}
		return path
	})
}

func (d *decoder) checkNATS(c *Config) {
	switch n := c.NATS; {
	case c.at.nats == Position{}:
		return
	case n.Server == "":
		d.errorf(c.at.nats, "nats names no server").Hint = "write nats: {server: nats://HOST:4222}"
	case n.Creds != "" && n.NKey != "":
		d.errorf(c.at.nats, "nats has both creds and nkey").Hint = "keep one of them"
	case (n.Cert == "") != (n.Key == ""):
		d.errorf(c.at.nats, "nats needs both tlscert and tlskey, or neither")
	case strings.ContainsAny(n.InboxPrefix+n.Domain, "*> \t\r\n") || strings.Contains(n.Domain, ".") || n.InboxPrefix != "" && strings.Contains("."+n.InboxPrefix+".", ".."):
		d.errorf(c.at.nats, "js_domain must be one word, and inbox_prefix a subject without wildcards")
	case c.Arbiter != "":
		d.errorf(c.at.arbiter, "an arbiter is a voter, but a cluster with an external NATS has none").Hint = "remove arbiter"
	}
	if c.Ports != defaultPorts || len(c.Addresses) > 0 {
		d.warnf(cmp.Or(c.at.clientPort, c.at.clusterPort, c.at.nats), "ports and addresses have no effect with an external NATS")
	}
}
