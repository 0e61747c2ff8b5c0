// Package install tests the packages, docs/install.md and the examples for "regent run". Its machines
// run the real systemd, each in namespaces of its own. Run it with "make installation".
package install
