package program

import "strings"

var ownWords = strings.NewReplacer(
	"choose other ports in the configuration", "give this peer another port in Peers. A peer listens on its port, and on its port plus 2000",
	"give one of them another --cluster name", "give one of them other ports in Peers, and another Cookie",
	"all nodes need the same configuration of nodes, hosts, ports and addresses. Run: regent config check FILE...", "all peers need the same entries in Peers",
	"choose a --data directory", "choose a Dir",
	"start with the old configuration, or with an empty --data directory", "start with the old Peers, or with an empty Dir",
)

// Hint rewrites the advice of a node for a program, which has fields, but no flags and no file.
func Hint(ofNode string) string { return ownWords.Replace(ofNode) }
