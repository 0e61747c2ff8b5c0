package embedded

// filesMax is 0: there is no limit.
func filesMax() uint64 { return 0 }
