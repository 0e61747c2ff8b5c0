//go:build !linux

package rig

func keepUpWithNodes() {}
