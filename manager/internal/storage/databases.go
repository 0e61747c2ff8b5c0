package storage

// How does the holder learn of the databases that a copy could damage? It searches beside the copies, because all of a large cache must
// not be walked for each one.

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/storage/dircopy"
	"github.com/regent/regent/policy/appdata"
)

const (
	// After a search, the next one is due in restFactor times its work. In small data, each copy so gets its own.
	restFactor = 20

	// How long a copy waits for a search. A standby waits for offerMax.
	searchWait      = 3 * time.Second
	firstSearchWait = offerMax * 2 / 3
)

// searcher runs one search at a time.
type searcher struct {
	search dircopy.Search

	mu      sync.Mutex
	done    <-chan struct{} // of the latest search; nil: there was none
	restsTo time.Time
	scope   dircopy.Scope // of the latest search
	isFirst bool          // it is the first one with these directories and patterns
}

// await begins a search if one is due, and waits for it a while. The last copy of an app can't wait for the end of a rest.
func (s *searcher) await(ctx context.Context, scope dircopy.Scope, search func(*dircopy.Search)) {
	s.mu.Lock()
	isNew := !slices.Equal(scope.Paths, s.scope.Paths) || !scope.Except.Equal(s.scope.Except)
	hasEnded := s.scope.Runs && !scope.Runs
	isIdle := s.done == nil || async.Closed(s.done)
	if isNew || hasEnded || isIdle && time.Now().After(s.restsTo) {
		s.scope, s.isFirst = scope, isNew
		earlier := s.done
		s.done = async.Go(func() {
			if earlier != nil {
				<-earlier
			}
			began := time.Now()
			search(&s.search)
			s.rest(time.Since(began) - s.search.Waited)
		})
	}
	done, wait := s.done, searchWait
	if s.isFirst {
		wait = firstSearchWait
	}
	s.mu.Unlock()
	async.ReceiveWithin(ctx, done, wait)
}

func (s *searcher) rest(took time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.restsTo = time.Now().Add(restFactor * took)
}

// databases is what the searches of one app have found. The Copier's lock guards the fields without a lock of their own.
type databases struct {
	ofMatches, ofRewrites searcher

	matches   []appdata.Match // of the last whole search, and of the one under way
	rewritten string

	asked, sparing appdata.Except // the key copy_except, and what the copies use in its place
}

func (c *Copier) scopeOf(data Data, places []Place) dircopy.Scope {
	scope := dircopy.Scope{Except: data.Except, InProcess: data.InProcess, Runs: c.isHeld()}
	for _, place := range places {
		if place.Info != nil {
			scope.Paths = append(scope.Paths, place.Path)
		}
	}
	return scope
}

// spareDatabases returns the patterns for a copy. "regent apply" refuses a pattern that matches a database, but the database may
// come later, or the file may be from an older version.
func (c *Copier) spareDatabases(ctx context.Context, data Data, places []Place) appdata.Except {
	if len(data.Except.Texts()) == 0 {
		return data.Except
	}
	scope := c.scopeOf(data, places)
	c.found.ofMatches.await(ctx, scope, func(s *dircopy.Search) {
		var all []appdata.Match
		s.FindMatches(c.node.life, scope, func(m appdata.Match) {
			all = append(all, m)
			c.mu.Lock()
			defer c.mu.Unlock()
			c.found.matches = append(c.found.matches, m)
		})
		c.mu.Lock()
		defer c.mu.Unlock()
		c.found.matches = all
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	sparing := data.Except.Sparing(c.found.matches)
	if !sparing.Equal(data.Except) && !sparing.Equal(c.found.sparing) {
		c.log.Warn("the copies have the files of a database in spite of copy_except", "cause", c.found.matches[0].Refusal())
	}
	c.found.asked, c.found.sparing = data.Except, sparing
	return sparing
}

// sparing returns the latest result of spareDatabases for these patterns.
func (c *Copier) sparing(asked appdata.Except) appdata.Except {
	c.mu.Lock()
	defer c.mu.Unlock()
	if asked.Equal(c.found.asked) {
		return c.found.sparing
	}
	return asked
}

// findRewritten returns a busy file that a blurred copy would damage, or "".
func (c *Copier) findRewritten(ctx context.Context, data Data, places []Place) string {
	scope := c.scopeOf(data, places)
	c.found.ofRewrites.await(ctx, scope, func(s *dircopy.Search) {
		path := s.FindRewritten(c.node.life, scope)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.found.rewritten = path
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.found.rewritten
}

// RefusePatterns returns why "regent apply" must refuse the key copy_except: one text for each pattern that matches a database.
// It returns what it has found when ctx ends, also if a disk hangs.
func RefusePatterns(ctx context.Context, data Data) []string {
	var mu sync.Mutex
	var patterns, texts []string
	async.Receive(ctx, async.Go(func() {
		scope := dircopy.Scope{Except: data.Except, InProcess: data.InProcess, Runs: true, Paths: data.locate(ctx)}
		new(dircopy.Search).FindMatches(ctx, scope, func(m appdata.Match) {
			mu.Lock()
			defer mu.Unlock()
			if !m.IsMissing && !slices.Contains(patterns, m.Pattern) {
				patterns = append(patterns, m.Pattern)
				texts = append(texts, m.Refusal())
			}
		})
	}))
	mu.Lock()
	defer mu.Unlock()
	return slices.Clone(texts)
}
