// Etcdelect is goprogram with etcd's election. All its elections share one session, whose lease is as long as regent's.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	stamps, err := os.OpenFile(os.Getenv("STAMPS"), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		log.Fatal(err)
	}
	client, err := clientv3.NewFromURL(os.Getenv("ETCD_URL"))
	if err != nil {
		log.Fatal(err)
	}
	session, err := concurrency.NewSession(client, concurrency.WithTTL(20))
	if err != nil {
		log.Fatal(err)
	}
	self := os.Getenv("SELF")
	count, _ := strconv.Atoi(os.Getenv("FUNCTIONS")) // without functions, the benchmark fails
	for i := range count {
		go func() {
			name := fmt.Sprint("f", i)
			if concurrency.NewElection(session, os.Getenv("STAMPS")+"/"+name).Campaign(context.Background(), self) == nil {
				fmt.Fprintln(stamps, time.Now().UnixNano(), self, name)
			}
		}()
	}
	<-ctx.Done()
	if err := session.Close(); err != nil { // that resigns from all elections at once
		log.Fatal(err)
	}
}
