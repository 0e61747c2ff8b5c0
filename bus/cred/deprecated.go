package cred

// This file has the methods that only programs from before version 0.1.0 need.

// Shows reports whether the Access has a login.
//
// Deprecated: Use HasLogin.
func (a Access) Shows() bool { return a.HasLogin() }

// Check returns an error if the Access can't be used.
//
// Deprecated: Use Checked.
func (a Access) Check() error {
	_, err := a.Checked()
	return err
}

// Equal reports whether two cookies are the same.
//
// Deprecated: Compare their fingerprints.
func (c Cookie) Equal(other Cookie) bool {
	if c.IsZero() || other.IsZero() {
		return c.IsZero() == other.IsZero()
	}
	return c.value() == other.value()
}
