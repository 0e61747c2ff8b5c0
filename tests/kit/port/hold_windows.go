package port

// hold always succeeds, since there are no reservations between processes on Windows.
func hold(int) (bool, error) { return true, nil }
