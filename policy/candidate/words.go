package candidate

// InGo is the Config.Command of each function in Go. So a program can move between package singleton and a regent.Cluster in a rolling deploy.
const InGo = "a function in a Go program"

// noun names the work of a singleton in a sentence.
type noun string

const (
	aCommand  noun = "command"
	aFunction noun = "function"
)

func (c *Config) noun() noun {
	if c.Command == InGo {
		return aFunction
	}
	return aCommand
}

func (r *Record) noun() noun {
	if r.Command == hashOf(InGo) {
		return aFunction
	}
	return aCommand
}
