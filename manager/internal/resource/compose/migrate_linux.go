package compose

// What have earlier releases left?

import (
	"context"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/manager/internal/resource/systemd"
)

// noteVolumes gives a ledger to the containers that an older regent has made. Create keeps the ledger from then on.
func (k *keeping) noteVolumes(ctx context.Context) error {
	s := k.seen
	lacksImage := func(name string) bool { return len(s.model.Services[name].image.RootFS.Layers) == 0 } // its volumes are unknown
	if !disk.Missing(string(k.spec.ledger)) || !slices.ContainsFunc(s.all, s.model.isOwn) || slices.ContainsFunc(s.model.names(), lacksImage) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, systemd.WorkMax)
	defer cancel()
	volumes, err := s.model.anonymousVolumes(ctx, s.daemon, s.where(s.model.isOwn))
	if err != nil || len(volumes) == 0 {
		return err
	}
	lock, err := systemd.Variables.Lock(k.name, unix.LOCK_EX)
	if err != nil { // a stand-in writes the ledger
		return nil
	}
	defer func() { _ = lock.Close() }()
	return k.spec.ledger.write(s.model.Name, volumes)
}
