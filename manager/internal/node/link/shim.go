package link

import "github.com/regent/regent/policy/voters"

// NeedsSpare is voters.NeedsSpare.
var NeedsSpare = voters.NeedsSpare // SHIM
