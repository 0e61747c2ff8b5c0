package policy

// Reach counts an app's floating addresses by what one node knows of their networks. An address on an interface
// without neighbours, such as a tunnel, counts only while that interface is down.
type Reach struct {
	Answered int `json:"answered,omitempty"` // somebody answers there
	Quiet    int `json:"quiet,omitempty"`    // nobody answers, and perhaps nobody is there
	Lost     int `json:"lost,omitempty"`     // nobody answers, but another node or the router once did
	Down     int `json:"down,omitempty"`     // the interface is down or missing

	// These are parts of Answered. An interface without a default router counts in neither.
	RouterAnswers int `json:"router_answers,omitempty"`
	RouterSilent  int `json:"router_silent,omitempty"`
}

// ReachFinding is a Reach with the details that stay on its node.
type ReachFinding struct {
	Reach
	Why     string // what is wrong with the worst address; empty: nothing
	Certain bool   // it is a fault, whatever the other nodes find
}
