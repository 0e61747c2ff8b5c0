package candidate

// saysCtrlC is for a record of version 0.2.0, which tells of Ctrl-C only in the text.
func (r Result) saysCtrlC() bool { return r.Text == "was ended by SIGINT" }
