package embeddedtest

// limitFiles does nothing, since Windows has no such limit.
func limitFiles(uint64) error { return nil }
