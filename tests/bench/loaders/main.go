// Loaders connects many clients to three voters, and gives each one a record. For each line of its input, all clients
// load the records at once, and it prints their time in ns. It must also compile with the source of 0.3.0.
//
//	loaders COUNT COOKIE URL...
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}

func main() {
	ctx, urls := context.Background(), os.Args[3:]
	login := must(cred.Derive(must(cred.NewCookie(os.Args[2], false)), "default")).Access(cred.Cluster)
	var stores []*kv.Store
	for i := range must(strconv.Atoi(os.Args[1])) {
		name, first := node.Name(fmt.Sprintf("client%d@lab", i)), i%len(urls)
		conn := must(bus.Dial(ctx, login.At(slices.Concat(urls[first:], urls[:first])...), bus.Options{Name: string(name)}))
		store := must(kv.Bind(ctx, conn.NATS(), kv.Options{Cluster: "default", OwnAccount: true}))
		leaveRecord(store, name)
		stores = append(stores, store)
	}
	fmt.Println(0)
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		fmt.Println(loadAtOnce(stores).Nanoseconds())
	}
}

// leaveRecord writes the record of a session that needs no renewals, unless an earlier run has done that.
func leaveRecord(store *kv.Store, name node.Name) {
	id := fmt.Sprintf("%036s", name.Base())
	rec := policy.SessionRecord{Node: name, Session: policy.Session(id), Process: policy.Nonce(id), State: policy.SessionClosed, TTL: policy.Duration(policy.EmbeddedTTL), Seq: 1}
	_, outcome, err := store.CAS(context.Background(), policy.Write{Record: policy.Record{Key: policy.NodeKey(name), Node: &rec}, ID: id})
	if outcome != policy.OutcomeOK && outcome != policy.OutcomeRefused {
		log.Fatalf("%s can't write its record: %v, %v", name, outcome, err)
	}
}

// loadAtOnce returns the time until all clients have current records at the same moment.
func loadAtOnce(stores []*kv.Store) time.Duration {
	ctx, stop := context.WithTimeout(context.Background(), 5*time.Minute)
	defer stop()
	var watchers sync.WaitGroup
	var current atomic.Int64
	begin := time.Now()
	for _, store := range stores {
		watchers.Go(func() {
			has := false
			_ = store.Watch(ctx, func(v policy.View) {
				if v.Snapshot {
					if has = true; current.Add(1) == int64(len(stores)) {
						stop()
					}
				} else if v.Lost != "" && has {
					has = false
					current.Add(-1)
				}
			})
		})
	}
	if watchers.Wait(); ctx.Err() != context.Canceled {
		log.Fatalf("only %d of %d clients have the records", current.Load(), len(stores))
	}
	return time.Since(begin)
}
