package rig

import "time"

// Pauses has the lengths of 20 pauses of the whole network. Apps that can be frozen must survive each.
var Pauses = func() (all []time.Duration) {
	for _, seconds := range []float64{1, 1.5, 2, 2.5, 3, 3.5, 4, 5, 6, 7, 8, 10, 12, 15, 17, 20, 25, 30, 40, 50} {
		all = append(all, time.Duration(seconds*float64(time.Second)))
	}
	return all
}()
