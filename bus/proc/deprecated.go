package proc

// This file has the methods that only programs from before version 0.1.0 need. See package manager/proc.

// Life returns the identifier of this run of the node.
//
// Deprecated: Use RunID.
func (s *System) Life() RunID { return s.RunID() }
