package compose

// Which containers belong to a project, and can regent replace them without a loss?

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy/resource/project"
)

func sameFile(a, b string) bool {
	x, _ := os.Stat(a)
	y, _ := os.Stat(b)
	return a == b || os.SameFile(x, y)
}

// paths splits a label. compose 1 wrote paths that are relative to the directory of its caller.
func (c Container) paths(label string) (all []string) {
	first, _, _ := strings.Cut(c.Labels.Files, ",")
	caller := strings.TrimSuffix(c.Labels.Dir, "/"+filepath.Dir(first))
	for name := range strings.SplitSeq(strings.ReplaceAll(label, c.Labels.Dir+"/", "\x00"), ",") { // the directory may have a comma
		if name = strings.ReplaceAll(name, "\x00", c.Labels.Dir+"/"); filepath.IsAbs(name) {
			all = append(all, name)
		} else if beside, err := filepath.Rel(filepath.Dir(first), name); err == nil && strings.HasPrefix(first, "../") {
			all = append(all, filepath.Join(c.Labels.Dir, beside)) // the caller's directory is unknown
		} else if name != "" {
			all = append(all, filepath.Join(caller+"/", name))
		}
	}
	return all
}

// isSourceOf reports whether somebody has made the container from the project's file. Other apps may use that file too.
func (m Model) isSourceOf(c Container) bool {
	return !c.InSliceOfApp() && hasFile(c.paths(c.Labels.Files), m.File)
}

// sharesName reports whether compose would take the container for its own. If the project has no name, its file tells.
func (m Model) sharesName(c Container) bool {
	if name := cmp.Or(m.Name, m.variable("COMPOSE_PROJECT_NAME")); name != "" {
		return c.Labels.Project == name
	}
	return m.isSourceOf(c)
}

// Has reports whether a container belongs to the project. The name is not enough: all directories named "docker" give the same one.
func (m Model) Has(c Container) bool {
	return m.sharesName(c) && (c.HostConfig.CgroupParent == m.Slice || sameFile(c.Labels.Dir, filepath.Dir(m.File)) || m.isSourceOf(c) ||
		disk.Missing(c.Labels.Dir) && !c.InSliceOfApp()) // somebody has moved the project
}

// Makes reports whether Create makes or replaces the container.
func (m Model) Makes(c Container) bool {
	return m.Has(c) && m.Services[c.Labels.Service] != nil && c.Labels.OneOff != "True"
}

// Misnamed reports whether somebody has started the project's file under another name, and nothing says that this is intended.
func (m Model) Misnamed(c Container) bool {
	return !m.sharesName(c) && m.isSourceOf(c) && m.variable("COMPOSE_PROJECT_NAME") == ""
}

// conflict returns an error if somebody has started the project with other flags or variables. New containers would then
// come up without their data or their settings, or a service would be missing.
func (m Model) conflict(all []Container) error {
	for _, c := range all {
		switch f := m.factsOf(c, all); f.Obstacle() {
		case project.NoObstacle:
		case project.OtherName:
			return fmt.Errorf("%s was started as the project %s, but compose names it %s, which has other volumes. Set COMPOSE_PROJECT_NAME in the app's env", m.File, c.Labels.Project, m.Name)
		case project.NameIsTaken:
			return fmt.Errorf("the project in %s is also named %s, so both would share containers and volumes. Set COMPOSE_PROJECT_NAME in the app's env", c.Labels.Dir, m.Name)
		case project.InactiveService:
			return fmt.Errorf("the container %s runs, but %s is no active service of %s. Set COMPOSE_PROFILES or COMPOSE_FILE in the app's env, or stop the container", c.Name, c.Labels.Service, m.File)
		case project.WouldLose:
			return fmt.Errorf("the container %s %s, which the app would not use. Set COMPOSE_FILE, COMPOSE_ENV_FILES or the missing variables in the app's env. If the app is right, %s",
				c.Name, f.Loss, m.recreateAdvice())
		case project.OtherFiles:
			return fmt.Errorf("the container %s was made from %s, but the app would use %s. Set COMPOSE_FILE in the app's env. If the app is right, %s",
				c.Name, c.Labels.Files, strings.Join(m.files(), ","), m.recreateAdvice())
		}
	}
	return nil
}

func (m Model) recreateAdvice() string {
	return "save the containers' data, export the variables of the app's env, and " + m.advice("create --force-recreate")
}

// factsOf looks only at the files that matter for the container, because a disk may hang.
func (m Model) factsOf(c Container, all []Container) project.OldContainer {
	f := project.OldContainer{Own: c.HostConfig.CgroupParent == m.Slice, OneOff: c.Labels.OneOff == "True", Running: c.State.Running, ByRegent: c.InSliceOfApp()}
	if f.Own || f.OneOff {
		return f
	}
	f.Misnamed, f.SharesName, f.Belongs, f.Replaced = m.Misnamed(c), m.sharesName(c), m.Has(c), m.Makes(c)
	f.Superseded = f.Misnamed && !f.Running && slices.ContainsFunc(all, m.Has)
	if f.Replaced && f.Obstacle() == project.NoObstacle {
		f.Loss, f.HasOtherFiles = cmp.Or(m.lostData(c), m.lostFile(c)), m.hasOtherFiles(c)
	}
	return f
}

var anonymous = lazy.Compile(`^[0-9a-f]{64}$`)

// lostData describes a volume or a directory that a new container would not have.
func (m Model) lostData(c Container) string {
	s := m.Services[c.Labels.Service]
	for _, old := range c.Mounts {
		source := cmp.Or(old.Name, old.Source)
		kept := len(s.VolumesFrom) > 0
		for target := range s.image.Config.Volumes {
			kept = kept || filepath.Clean(target) == old.Destination && anonymous.MatchString(source)
		}
		for _, v := range s.Volumes {
			if filepath.Clean(v.Target) == old.Destination {
				kept = v.Source == "" && old.Name != "" || sameFile(cmp.Or(m.Volumes[v.Source].Name, filepath.Clean(v.Source)), filepath.Clean(source))
			}
		}
		if old.RW && source != "" && !kept {
			return "has data in " + source
		}
	}
	return ""
}

// withoutProject clears the labels of a saved image. A container inherits them, and compose could keep that container, with its
// empty volumes, in place of the real one.
const withoutProject = `{"Labels": {"com.docker.compose.project": "", "com.docker.compose.project.config_files": ""}}`

// saveStrays saves each container that has run without regent as an image, because it may have data outside of volumes.
// It also removes the replacements that an interrupted Create has left beside the old containers. They have never run.
func (m Model) saveStrays(ctx context.Context, d Daemon, log *slog.Logger) error {
	all, err := d.Containers(ctx, m)
	for _, c := range all {
		tag := fmt.Sprintf("%.100s-%s", c.Name, c.State.StartedAt.Format("20060102-150405"))
		switch {
		case err != nil, !m.Makes(c):
		case c.State.Running && !c.InSliceOfApp():
			return fmt.Errorf("somebody has just started the container %s without regent", c.Name)
		case c.State.StartedAt.IsZero():
			if slices.ContainsFunc(all, func(old Container) bool { return strings.HasPrefix(c.Name, fmt.Sprintf("%.12s_", old.ID)) }) {
				err = d.change(ctx, "DELETE", "/containers/"+c.ID, "")
			}
		case !c.InSliceOfApp() && d.get(ctx, "/images/regent-saved:"+tag+"/json", &struct{}{}) != nil:
			if err := d.save(ctx, c, "repo=regent-saved&tag="+tag); err != nil {
				return fmt.Errorf("can't save the container %s before it is replaced: %w", c.Name, err)
			}
			log.Warn("the node replaces a container. Its files outside of volumes are now in an image", "image", "regent-saved:"+tag)
		}
	}
	return err
}

// save makes an image of a container. A commit needs the container's old image, which the containerd image store drops at
// the next build or pull. The image then gets a copy of all files, and no settings.
func (d Daemon) save(ctx context.Context, c Container, name string) error {
	answer, refusal := d.request(ctx, "POST", "/commit?"+name+"&container="+c.ID, withoutProject)
	if refusal == nil {
		return answer.Close()
	}
	files, err := d.request(ctx, "GET", "/containers/"+c.ID+"/export", "")
	if err != nil {
		return fmt.Errorf("%w, and %w", refusal, err)
	}
	defer func() { _ = files.Close() }()
	if answer, err = d.send(ctx, "POST", "/images/create?fromSrc=-&"+name, "application/x-tar", files); err != nil {
		return err
	}
	defer func() { _ = answer.Close() }()
	for progress := json.NewDecoder(answer); ; {
		var step struct{ ErrorDetail struct{ Message string } }
		if err := progress.Decode(&step); err == io.EOF {
			return nil
		} else if err != nil || step.ErrorDetail.Message != "" {
			return cmp.Or(err, errors.New(step.ErrorDetail.Message))
		}
	}
}
