// Package filechange says what follows for a node whose files differ from what runs.
package filechange
