//go:build !unix

package osproc

// lookup fails on this system for every user but that of this process.
func (u User) lookup() (identity, error) { return identity{}, u.Check() }

// Check returns ErrNotRoot unless u is the user of this process.
func (u User) Check() error {
	if u != (User{}) {
		return ErrNotRoot
	}
	return nil
}

// Own does nothing.
func (u User) Own(string) error { return nil }

func (id identity) own(string) error { return nil }
