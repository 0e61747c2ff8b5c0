// Package applying (not for users) has the rules by which a changed configuration comes into force: how "regent apply FILE" gives a
// file to the nodes, what follows for a node whose files differ from what runs, and how the cluster follows the rolling
// deployment of a program.
package applying
