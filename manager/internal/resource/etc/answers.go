package etc

// How do a hundred units share the answers of a package manager? Each question costs it about a tenth of a CPU second.

import (
	"sync"
	"time"
)

// answers is what a manager has said about one state of its database.
type answers struct {
	state    string
	texts    map[string]string // by question
	owners   map[string]string // by file; "": no package has it
	searches int
	index    *index // nil until enough searches were needed
}

// answersFor is how long answers are kept after their last use. An index takes megabytes, and each Finder keeps its own result.
const answersFor = time.Minute

// answerCache has the answers of all managers. Its lock also keeps thirty units from starting thirty queries at once.
type answerCache struct {
	mu        sync.Mutex
	byManager map[string]*answers
	expiry    *time.Timer
}

var shared answerCache

func (c *answerCache) lock() { c.mu.Lock() }

func (c *answerCache) unlock() {
	defer c.mu.Unlock()
	if c.expiry == nil {
		c.expiry = time.AfterFunc(answersFor, c.forget)
	} else {
		c.expiry.Reset(answersFor)
	}
}

func (c *answerCache) forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.byManager = nil
}

// of needs the lock. It looks at the database itself, because an installation may have ended during the wait for the lock.
func (c *answerCache) of(m manager, root string) *answers {
	if c.byManager == nil {
		c.byManager = map[string]*answers{}
	}
	state := root + m.state(root)
	if old := c.byManager[m.program]; old == nil || old.state != state {
		c.byManager[m.program] = &answers{state: state, texts: map[string]string{}, owners: map[string]string{}}
	}
	return c.byManager[m.program]
}
