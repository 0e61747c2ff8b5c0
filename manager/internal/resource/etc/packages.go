package etc

import (
	"context"
	"crypto/md5"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/internal/lazy"
)

// Which paths in /etc belong to the packages of a service?

// manager is a package manager. Each query takes one more argument.
type manager struct {
	program   string
	databases []string // one of them changes with each installation
	rootFlag  string

	owner, needs, files, digests []string

	everything   []string // prints "PACKAGE: FILE" for all files, and takes no more arguments
	hasWildcards bool     // in the argument of owner
	followsLinks bool     // owner also finds a file through a link to its directory
}

var managers = []manager{
	{
		program: "dpkg-query", databases: []string{"/var/lib/dpkg/status"}, rootFlag: "--admindir=%s/var/lib/dpkg",
		owner: []string{"--search"}, needs: []string{"--show", "--showformat=${Essential}|${Depends}"}, files: []string{"--listfiles"},
		digests: []string{"--show", "--showformat=${Conffiles}"},

		everything: []string{"--search", "*"}, hasWildcards: true,
	},
	{
		program: "rpm", databases: []string{"/var/lib/rpm/rpmdb.sqlite", "/var/lib/rpm/Packages", "/var/lib/rpm/Packages.db", "/usr/lib/sysimage/rpm/rpmdb.sqlite"}, rootFlag: "--dbpath=%s/var/lib/rpm",
		owner: []string{"--query", `--queryformat=%{NAME}: \n`, "--file"}, needs: []string{"--query", "--requires"}, files: []string{"--query", "--list"},
		digests: []string{"--query", `--queryformat=[%{FILENAMES} %{FILEDIGESTS}\n]`},

		everything: []string{"--query", "--all", `--queryformat=[%{=NAME}: %{FILENAMES}\n][%{=NAME}: %{PROVIDENAME}\n]`}, followsLinks: true,
	},
}

// packages remembers the last answer of the package managers.
type packages struct {
	question string
	paths    []string
	owned    []string          // those of the service's own files that a package has
	digests  map[string]string // of the files in /etc, as their packages have them
}

// hasBrought reports whether a file is as its package has it.
func (p *packages) hasBrought(file string, text []byte) bool {
	if digest, has := p.digests[file]; has {
		return digest == fmt.Sprintf("%x", sha256.Sum256(text)) || digest == fmt.Sprintf("%x", md5.Sum(text))
	}
	return slices.Contains(p.owned, file) // an edit of such a unit file would not outlast an upgrade
}

// settings returns the paths of the packages that own the files.
func (p *packages) settings(root string, files []string) (_ []string, ok bool) {
	if isDpkgAtWork(root) || procinfo.RPMWorks(root) {
		return nil, false
	}
	question, present := fmt.Sprint(files), []manager{}
	for _, m := range managers {
		if state := m.state(root); state != "" {
			question += state
			present = append(present, m)
		}
	}
	if question == p.question {
		return p.paths, true
	}
	shared.lock()
	defer shared.unlock()
	var paths, owned []string
	digests := digestsOfUCF(root)
	for _, m := range present {
		q := query{manager: m, root: root, known: shared.of(m, root), found: digests}
		paths = append(paths, q.settings(files)...)
		if q.failed {
			return nil, false
		}
		owned = append(owned, q.owned...)
	}
	slices.Sort(paths)
	*p = packages{question, slices.Compact(paths), owned, digests}
	return p.paths, true
}

// digestsOfUCF returns those of the files that packages manage with ucf, such as smb.conf. dpkg does not know these.
func digestsOfUCF(root string) map[string]string {
	digests := map[string]string{}
	text, _ := os.ReadFile(root + "/var/lib/ucf/hashfile") // most systems have no ucf
	for line := range strings.Lines(string(text)) {
		if words := strings.Fields(line); len(words) == 2 {
			digests[words[1]] = words[0]
		}
	}
	return digests
}

// isDpkgAtWork keeps half an installation out of the baseline. A dpkg that was killed leaves its journal for good.
func isDpkgAtWork(root string) bool {
	journal, err := os.Stat(root + "/var/lib/dpkg/updates/tmp.i")
	return err == nil && time.Since(journal.ModTime()) < 10*time.Minute
}

// state is empty if the machine does not use this manager.
func (m manager) state(root string) string {
	for _, file := range m.databases {
		if info, err := os.Stat(root + file); err == nil {
			return fmt.Sprint(info.Size(), info.ModTime().UnixNano())
		}
	}
	return ""
}

// query is one round of questions to a manager.
type query struct {
	manager
	root   string
	known  *answers
	found  map[string]string // gets the digests
	owned  []string
	failed bool
}

// ask returns "" for an unknown file or package.
func (q *query) ask(args []string, about string) string {
	args = slices.Concat(args, []string{about})
	question := strings.Join(args, "\x00")
	if text, isKnown := q.known.texts[question]; isKnown {
		return text
	}
	var text strings.Builder
	if !q.run(args, &text) {
		text.Reset()
	}
	if !q.failed {
		q.known.texts[question] = text.String()
	}
	return text.String()
}

// run reports whether the manager has succeeded. An exit code is an answer too, so it does not fail the query.
func (q *query) run(args []string, out io.Writer) bool {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if q.root != "" {
		args = append([]string{fmt.Sprintf(q.rootFlag, q.root)}, args...)
	}
	cmd := exec.CommandContext(ctx, q.program, args...)
	cmd.Env = append(os.Environ(), "LC_ALL=C")
	cmd.Stdout = out
	err := cmd.Run()
	if err == nil {
		return true
	}
	exit, ran := errors.AsType[*exec.ExitError](err)
	isAnswer := ran && exit.Exited() || errors.Is(err, exec.ErrNotFound)
	q.failed = q.failed || !isAnswer
	return false
}

var packageName = lazy.Compile(`\w[\w+.-]*`)

// tools are the packages whose programs only start a service. dpkg calls most of them essential.
var tools = []string{"bash", "coreutils", "util-linux", "systemd", "sudo", "podman", "docker.io", "docker-ce-cli"}

// settings also follows the dependencies with the same stem, because a distribution splits a service into several packages.
func (q *query) settings(files []string) (paths []string) {
	var names []string
	add := func(name string) {
		if !slices.Contains(names, name) && !slices.Contains(tools, name) {
			names = append(names, name)
		}
	}
	for _, file := range files {
		if name := q.ownerOf(file); name != "" {
			add(name)
			q.owned = append(q.owned, file)
		}
	}
	for i := 0; i < len(names); i++ { // the list grows
		needs := q.ask(q.needs, names[i])
		if strings.HasPrefix(needs, "yes|") {
			continue
		}
		for _, needed := range packageName.FindAllString(needs, -1) {
			if stemOf(needed) == stemOf(names[i]) {
				add(needed)
			}
		}
		paths = append(paths, settingsOfPackage(names[i], strings.Split(q.ask(q.files, names[i]), "\n"))...)
		q.noteDigests(names[i])
	}
	return paths
}

func (q *query) noteDigests(name string) {
	for line := range strings.Lines(q.ask(q.digests, name)) {
		if words := strings.Fields(strings.Clone(line)); len(words) > 1 && isBelow(words[0], "/etc") {
			q.found[words[0]] = words[1]
		}
	}
}
