package embedded

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/embedded/internal/natsd/migrate"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/internal/lazy"
)

// This file opens a data directory of the first release. Only its marker has an identity.

// convertingFormat is in the marker from before the first change of the data until after the last one. Older
// releases refuse it. The first release also refuses the converted directory, whose marker has no identity.
const convertingFormat = 0

// firstIdentity matches the names of the cluster's account and of the system account.
var firstIdentity = lazy.Compile(`^(A[A-Z2-7]{55})\.(A[A-Z2-7]{55})$`)

// convertFirstRelease does nothing unless the data directory is this server's, and is from the first release.
func (o *Options) convertFirstRelease(ctx context.Context) error {
	var found marker
	if _, err := disk.ReadJSON(filepath.Join(o.DataDir, markerFile), &found); err != nil {
		return nil // marker.ensure reports this
	}
	converting := o.marker()
	converting.Format, converting.Identity = convertingFormat, found.Identity
	if found.Identity == "" || found != converting && !found.fits(o.marker()) {
		return nil
	}
	accounts := firstIdentity.FindStringSubmatch(found.Identity)
	if accounts == nil {
		return fmt.Errorf("%w: %s is damaged: it has the identity %q", ErrModeChanged, filepath.Join(o.DataDir, markerFile), found.Identity)
	}
	cluster, system := accounts[1], accounts[2]
	store := migrate.Store{
		Dir: filepath.Join(o.DataDir, streamsDir), Cluster: found.Cluster,
		From: cred.Identity{Cluster: cluster, System: system}, To: o.Authority.Identity(),
	}
	if found != converting {
		choice := fmt.Sprintf("Stop all nodes. To keep the data of 0.1.0, remove the directories %s and %s from %s on each voter. "+
			"To keep the data of the first release, remove all other directories there", cluster, system, store.Dir)
		switch store.Newest() {
		case migrate.OnlyLater:
			return o.marker().write(o.DataDir)
		case migrate.LaterNewer:
			o.Logger.Warn("regent 0.1.0 has begun a new store beside that of the first release: this node uses the new one", "hint", choice)
			return nil
		case migrate.FirstNewer:
			return fmt.Errorf("this node has two stores: regent 0.1.0 has begun a new one, and then the first release has run again. %s", choice)
		}
		if err := o.awaitOldVoters(ctx); err != nil {
			return err
		}
		if err := converting.write(o.DataDir); err != nil {
			return err
		}
	}
	imported, err := store.Convert()
	if err != nil {
		return fmt.Errorf("convert the store of the first release: %w. Fix that and start the node again: it continues where it has stopped", err)
	}
	o.Logger.Info("this node has converted its store from the first release", "dir", o.DataDir)
	if len(imported) > 0 {
		o.Logger.Warn("streams that belong to no app are now in the account of the app "+migrate.Imported, "streams", imported,
			"hint", "to use them, run: regent cookie creds --context NAME --app "+migrate.Imported)
	}
	return o.marker().write(o.DataDir)
}

// awaitOldVoters waits while a voter of the first release runs. It derives other keys from the cookie, so this
// server could not join it. The data is still unchanged, so the operator can also go back.
func (o *Options) awaitOldVoters(ctx context.Context) error {
	for reported := ""; ; {
		i := slices.IndexFunc(o.Voters, func(p Peer) bool {
			_, err := ProbePeer(ctx, o.Authority, p.ClusterAddr)
			return errors.Is(err, ErrOtherCookie)
		})
		if i < 0 {
			return context.Cause(ctx)
		}
		if name := o.Voters[i].Name; name != reported {
			reported = name
			o.Logger.Warn("this node waits: "+name+" still runs the first release, or has another cookie",
				"hint", "the first release can't work together with this one. Stop all its nodes, and start them with this version. This node has not changed its data yet")
		}
		async.Sleep(ctx, 500*time.Millisecond)
	}
}

// WasStandalone reports whether a standalone server has written the data directory. It must stay standalone.
func WasStandalone(dir string) bool {
	var found marker
	_, err := disk.ReadJSON(filepath.Join(dir, markerFile), &found)
	return err == nil && found.Mode == "standalone"
}
