//go:build !unix

package config

import "time"

var began = time.Now()

// cpuTime can only return the time that has passed.
func cpuTime() time.Duration { return time.Since(began) }
