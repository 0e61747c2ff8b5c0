package machine

// Which rules exist only for data that earlier releases have stored?

// wasCopiedAtRest stands in for the final stamp that version 0.4.0 lacks: this node has got the last stamp after the app's release.
func (a *app) wasCopiedAtRest() bool {
	return a.releasedAt > 0 && a.data.Copied > a.releasedAt && a.data.Lag == 0
}
