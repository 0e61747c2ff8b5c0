// Package unitnote keeps the note of each unit and Compose project on this machine. Package leaving says what a note means.
package unitnote

import (
	"encoding/json"
	"os"
	"path/filepath"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/policy/appdata/leaving"
)

// dir belongs to the machine, and outlasts the node's data directory.
const dir = "/var/lib/regent-units"

// TextOf returns the file with the note in words. The gates have this path in their text, so it must stay.
func TextOf(unit string) string { return filepath.Join(dir, unit+".txt") }

func fileOf(unit string) string { return filepath.Join(dir, unit+".json") }

// Read returns an empty note if there is none, or if it is damaged.
func Read(unit string) leaving.Note {
	var n leaving.Note
	if _, err := disk.ReadJSON(fileOf(unit), &n); err != nil {
		return leaving.Note{}
	}
	return n
}

// Write replaces the note of a unit.
func Write(unit string, n leaving.Note) error {
	n.IsFresh = false // the text may be read years later
	encoded, err := json.Marshal(n)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if err := disk.Replace(TextOf(unit), []byte(n.String()+"\n")); err != nil {
		return err
	}
	return disk.Replace(fileOf(unit), encoded)
}

func markOf(unit string) string { return filepath.Join(dir, unit+".released") }

// MarkReleased notes that a person has released the unit, and knows that it stays blocked here.
func MarkReleased(unit string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return os.WriteFile(markOf(unit), nil, 0o644)
}

// IsReleased reports whether the unit has that mark.
func IsReleased(unit string) bool { return !disk.Missing(markOf(unit)) }

// UnmarkReleased is for a unit that is an app again. Most have no mark.
func UnmarkReleased(unit string) { _ = os.Remove(markOf(unit)) }

// Remove removes the note of a unit that has no gate any longer. A note that stays does no harm.
func Remove(unit string) {
	UnmarkReleased(unit)
	_ = os.Remove(fileOf(unit))
	_ = os.Remove(TextOf(unit))
	_ = os.Remove(dir) // it stays if it has other files
}
