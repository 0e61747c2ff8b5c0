//go:build !linux

package rig

// KeepUpWithNodes does nothing: nodes raise their priority only on Linux.
func KeepUpWithNodes() {}

func awaitSpawn() {}
