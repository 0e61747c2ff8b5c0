// Package classic embeds the three configuration files from the Erlang manual's chapter on
// distributed applications. Programs use them for demos and tests.
package classic

import "embed"

// Files are node1.config, node2.config and node3.config.
//
//go:embed node1.config node2.config node3.config
var Files embed.FS
