// Clientgo does the work of tests/upgrade/pulse as the leader of a Kubernetes election. Like the example of
// client-go, it exits when it has lost the lease. It is a module of its own, because client-go has many dependencies.
//
//	clientgo URL NAME LEASE FILE
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

func main() {
	url, name, file := os.Args[1], os.Args[2], os.Args[4]
	lease, err := time.ParseDuration(os.Args[3])
	if err != nil {
		log.Fatal(err)
	}
	config := &rest.Config{Host: url, BearerToken: "bench", TLSClientConfig: rest.TLSClientConfig{Insecure: true}}
	leaderelection.RunOrDie(context.Background(), leaderelection.LeaderElectionConfig{
		Lock: &resourcelock.LeaseLock{
			LeaseMeta:  meta.ObjectMeta{Namespace: "default", Name: name},
			Client:     coordination.NewForConfigOrDie(config),
			LockConfig: resourcelock.ResourceLockConfig{Identity: fmt.Sprint(os.Getpid())},
		},
		LeaseDuration: lease, RenewDeadline: lease * 10 / 15, RetryPeriod: lease * 2 / 15, // the defaults are 15 s, 10 s and 2 s
		Callbacks: leaderelection.LeaderCallbacks{
			OnStartedLeading: func(ctx context.Context) { pulse(ctx, file) },
			OnStoppedLeading: func() { os.Exit(1) },
		},
	})
}

func pulse(ctx context.Context, file string) {
	f, err := os.Create(file)
	for ; err == nil && ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		_, err = fmt.Fprintln(f, time.Now().UnixMilli())
	}
	if err != nil {
		log.Fatal(err)
	}
}
