package fitness

// problem is a reason why a start would fail, such as a missing program. It becomes a failure only when another node
// owns the app. An app without an owner is tried all the same.
type problem struct {
	pending   string // it has not become a failure yet
	rechecked bool   // the node will tell when it is gone
}

// Await notes what the node's first look at the app waits for. An empty text means that the look has ended.
func (s *State) Await(what string) { s.awaited = what }

// Awaited returns the text of Await.
func (s *State) Awaited() string { return s.awaited }

// FoundAtBoot notes a problem, unless why is empty. rechecked says whether the node will tell when it is gone.
func (s *State) FoundAtBoot(why string, rechecked bool) {
	s.problem = problem{pending: why, rechecked: rechecked}
}

// Found takes the result of a later look at this app; why is empty if it has no problem. It reports whether that is news.
func (s *State) Found(why string) bool {
	if why == s.problem.pending || why == "" && !s.problem.rechecked {
		return false
	}
	s.problem = problem{pending: why, rechecked: true}
	return true
}

// HasProblem reports whether a problem waits to become a failure. None does before the first look has ended,
// because a machine that still boots lacks things that will come by themselves.
func (s *State) HasProblem() bool { return s.problem.pending != "" && s.awaited == "" }

// TakeProblem turns the waiting problem into a Failure, for Fail.
func (s *State) TakeProblem() Failure {
	f := Failure{Why: s.problem.pending, Curable: s.problem.rechecked, Untried: true}
	s.DropProblem()
	return f
}

// DropProblem is called when a real start will show whether the app works, or its definition has changed.
func (s *State) DropProblem() { s.problem.pending = "" }
