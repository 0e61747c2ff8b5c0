//go:build !linux

package main

import "context"

func startWorkers(context.Context) {}

func changeUser() {}
