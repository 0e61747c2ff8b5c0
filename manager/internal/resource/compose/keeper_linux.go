package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// createMax limits the replacement of containers on a standby.
const createMax = 2 * time.Minute

// sight is one look at a project. A stray is a container that regent has not made, so no gate holds it.
type sight struct {
	daemon  Daemon
	model   Model
	problem error // why the project could not start
	all     []Container
}

func (s sight) where(fits func(Container) bool) []Container {
	return slices.DeleteFunc(slices.Clone(s.all), func(c Container) bool { return !fits(c) })
}

func (s sight) isStray(c Container) bool { return s.model.Has(c) && !c.InSliceOfApp() }

func (s sight) runsAstray(c Container) bool { return s.isStray(c) && c.State.Running }

func (s sight) runsMisnamed(c Container) bool { return c.State.Running && s.model.Misnamed(c) }

func (s sight) runsWithoutRegent() bool {
	return slices.ContainsFunc(s.all, s.runsAstray) || slices.ContainsFunc(s.all, s.runsMisnamed)
}

// look asks the daemon. It runs compose only if the last sight does not explain the containers.
func (p App) look(ctx context.Context, last sight) (s sight, err error) {
	ctx, cancel := context.WithTimeout(ctx, systemd.WorkMax)
	defer cancel()
	if s = last; s.daemon == (Daemon{}) || s.problem != nil {
		if s.daemon, err = p.spec.Connect(ctx); err != nil {
			return last, err
		}
	}
	if s.all, err = s.daemon.Containers(ctx, s.model); err != nil {
		return sight{}, err
	}
	if s.model.Name == "" || s.problem != nil || slices.ContainsFunc(s.all, func(c Container) bool {
		return !slices.ContainsFunc(last.all, func(old Container) bool { return old.ID == c.ID }) && !c.InSliceOfApp() || s.isStray(c) && s.model.Makes(c) || s.runsMisnamed(c)
	}) {
		s.model, s.problem = p.spec.Examine(ctx, s.daemon)
		s.all, err = s.daemon.Containers(ctx, s.model)
	}
	return s, err
}

// MayRun reports whether the project runs without regent.
func (p App) MayRun() bool {
	if systemd.CheckMachine() != nil || len(looseContainers()) == 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), hurryMax)
	defer cancel()
	s, err := p.look(ctx, sight{})
	return errors.Is(err, ErrSilent) || s.runsWithoutRegent()
}

// looseContainers returns the cgroups of the containers that run in Docker's usual places. It needs no daemon.
func looseContainers() []string {
	scopes, _ := filepath.Glob(string(cgroup.Root) + "/*.slice/docker-*.scope")
	for _, plain := range cgroup.Root.Child("docker").Children() {
		scopes = append(scopes, string(plain))
	}
	return scopes
}

// Keep stops the strays of the project, and replaces them, until ctx ends. It returns after its first round.
func (p App) Keep(ctx context.Context, k Keeper) {
	if err := systemd.Use(ctx, p.name); err != nil {
		k.Log.Error("the node can't manage the Compose project", "err", err)
		return
	}
	keeper := keeping{App: p, Keeper: k, unsure: !p.isTaken()}
	keeper.holdBackIfUnsure(errors.New("the node is still asking Docker")) // the node's boot must not wait for Docker
	keeper.round(ctx)
	go func() {
		for last := time.Now(); async.Sleep(ctx, async.UntilBeat(5*systemd.Tick)); {
			if !slices.Equal(looseContainers(), keeper.loose) || time.Since(last) > 10*time.Second {
				keeper.round(ctx)
				last = time.Now()
			}
		}
	}()
}

// keeping is what a keeper remembers between its rounds.
type keeping struct {
	App
	Keeper
	seen   sight
	loose  []string // the loose containers that the last round has left running
	unsure bool     // a stray may run
	logged string
}

func (k *keeping) holdBackIfUnsure(why error) {
	text := ""
	if k.unsure && why != nil && len(looseContainers()) > 0 {
		text = "its containers may run without regent, and " + why.Error()
	}
	k.Remark(trouble.Trouble{Kind: trouble.Stray, Text: text})
	k.Remark(trouble.Trouble{Kind: trouble.Adopting}) // it would keep the node from exiting
}

func (k *keeping) round(ctx context.Context) {
	var err error
	k.loose = looseContainers()
	k.seen, err = k.look(ctx, k.seen)
	text, advice := k.trouble(err)
	k.Remark(trouble.Trouble{Kind: trouble.Container, Text: text, Advice: advice})
	if err == nil {
		k.unsure = k.seen.runsWithoutRegent()
		err = k.take(ctx, k.Keeper, k.seen)
	}
	k.loose = slices.DeleteFunc(k.loose, disk.Missing) // a stray that starts again has the same cgroup
	if k.holdBackIfUnsure(err); err == nil {
		noteErr := k.noteVolumes(ctx)
		replaceErr := k.replaceStrays(ctx) // also without a ledger: a stray could start again
		k.unsure, err = false, cmp.Or(noteErr, replaceErr)
	}
	if err != nil && err.Error() != k.logged && ctx.Err() == nil {
		k.Log.Error("the node can't take the Compose project", "err", err)
	}
	k.logged = fmt.Sprint(err)
}

// trouble says what is wrong with the running app, although none of its containers has ended.
func (k *keeping) trouble(daemon error) (text, advice string) {
	if k.cgroup("").Empty() {
		return "", ""
	} else if daemon != nil {
		return daemon.Error(), ""
	}
	for _, c := range k.seen.where(k.runs) {
		if c.State.Status == "paused" {
			return fmt.Sprintf("the container %s is paused", c.Name), "Run: docker unpause " + c.Name
		} else if c.State.Health.Status == "unhealthy" {
			return fmt.Sprintf("the container %s fails its healthcheck", c.Name), "Run: docker inspect " + c.Name
		}
	}
	return "", ""
}

// take installs the gate, and leaves the strays stopped and without a restart policy. It does not touch a project that
// ran before regent and could not start again.
func (p App) take(ctx context.Context, k Keeper, s sight) error {
	if s.problem != nil && !p.isTaken() && s.runsWithoutRegent() {
		return s.problem
	}
	harm := ""
	if p.isTaken() { // before that, they are what the operator hands over
		harm = ". If the app ran too, they were a second instance"
	}
	var stopped []string
	err := s.stopStrays(ctx, k)
	for err == nil && slices.ContainsFunc(s.all, s.runsAstray) { // a "compose up" may have started more meanwhile
		for _, c := range s.where(s.runsAstray) {
			if !slices.Contains(stopped, c.Name) {
				stopped = append(stopped, c.Name)
			}
		}
		k.Remark(trouble.Trouble{Kind: trouble.Stopped, Text: "the node has stopped containers that ran without regent: " + status.JoinFirst(stopped, 3, ", ") + harm})
		if s, err = p.look(ctx, s); err == nil {
			err = s.stopStrays(ctx, k)
		}
	}
	if err != nil || slices.ContainsFunc(s.all, s.runsMisnamed) {
		return cmp.Or(err, s.problem)
	}
	return p.installGate(ctx) // comes last, so that a node that restarts meanwhile is still unsure
}

func (s sight) stopStrays(ctx context.Context, k Keeper) (err error) {
	running := s.where(s.runsAstray)
	ctx, cancel := context.WithTimeout(ctx, stopTime(running)+time.Duration(len(running))*k.App.Stop.Timeout)
	defer cancel()
	for _, c := range s.where(s.isStray) {
		if failure := s.daemon.ForbidRestart(ctx, c); err == nil {
			err = failure
		}
	}
	if len(running) == 0 {
		return err
	}
	k.Remark(trouble.Trouble{Kind: trouble.Adopting, Text: "its containers are stopping", Advice: "They were started without regent"})
	k.Log.Warn("containers of the project run without regent: the node stops them. If the app runs too, they are a second instance")
	stopErr := InStopOrder(running, func(c Container) error {
		grace := k.App.Stop.Timeout
		if k.App.HasOwnStopTime() {
			grace = c.Grace()
		}
		err := s.daemon.Stop(ctx, c, grace)
		if s.daemon.WasKilled(ctx, c) {
			k.Remark(trouble.KilledInStop(fmt.Errorf("the container %s has not stopped within %v", c.Name, grace)))
		}
		return err
	})
	return cmp.Or(stopErr, err)
}

// stopTime returns how long Docker may take to stop these containers one after the other.
func stopTime(containers []Container) time.Duration {
	total := systemd.WorkMax
	for _, c := range containers {
		total += c.Grace()
	}
	return total
}

// replaceStrays puts the containers behind the gate, so that "docker start" fails. A stand-in does that itself.
func (k *keeping) replaceStrays(ctx context.Context) error {
	s := k.seen
	if s.problem != nil || !slices.ContainsFunc(s.where(s.isStray), s.model.Makes) {
		return nil
	}
	lock, err := systemd.Variables.Lock(k.name, unix.LOCK_EX)
	if err != nil {
		return nil
	}
	defer func() { _ = lock.Close() }()
	ctx, cancel := context.WithTimeout(ctx, createMax)
	defer cancel()
	go func() { // a stray that starts now must not wait for the next round
		for async.Sleep(ctx, systemd.Tick) {
			loose := fmt.Sprint(looseContainers())
			if slices.ContainsFunc(s.where(s.isStray), func(c Container) bool { return strings.Contains(loose, c.ID) }) {
				cancel()
			}
		}
	}()
	if k.spec.VolumeDir != "" { // Docker makes no container while the disk of its volumes is elsewhere
		_, err = s.model.clearWay(ctx, s.daemon, k.Log, s.isStray)
	} else {
		_, err = s.model.Create(ctx, s.daemon, inputDir.Of(k.name), k.Log)
	}
	return err
}
