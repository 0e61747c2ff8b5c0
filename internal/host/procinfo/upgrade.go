package procinfo

// Upgrade holds back the news of a replaced program while packages are installed. The app's other files may still be
// incomplete then, and most packages restart their service themselves.
type Upgrade struct {
	Runs func() bool // reports whether a package manager is at work
	ran  bool
}

// Filter returns the result of look(), or "" during an upgrade. That includes the first call after it, because a package need
// not wait for its restart.
func (u *Upgrade) Filter(look func() string) string {
	ran := u.ran
	u.ran = false
	if look() == "" {
		return ""
	}
	u.ran = u.Runs()
	if u.ran || ran {
		return ""
	}
	return look() // an upgrade may have ended since the first look
}
