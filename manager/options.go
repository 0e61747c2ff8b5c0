package manager

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/proc"
	"github.com/regent/regent/manager/run/private"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

// LoadConfig reads configuration files, as Erlang terms or YAML. If several files set the same key,
// the last one wins. The error lists every mistake on its own line, with file, line and column.
func LoadConfig(files ...string) (*Config, error) { return config.Load(ReadConfigFile, files...) }

// ReadConfigFile reads a file for config.Load. It stops one byte after the largest size that
// config.Load accepts, so that a huge file or an endless device does no harm.
func ReadConfigFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return io.ReadAll(io.LimitReader(f, config.SizeMax+1))
}

// LoadCookie reads a cookie file. If the file is missing, LoadCookie creates it.
func LoadCookie(path string) (Cookie, error) { return cred.LoadCookie(path, false) }

// Options describe a node. Name, Config and Cookie are required. The zero value of every other
// field is its default.
type Options struct {
	Name    string // name@host
	Cluster string // default: "default"
	Config  *Config
	Cookie  Cookie
	Also    Cookie // while a cookie is replaced: the node accepts nodes and clients with this one too
	// Cookies returns the cookies that are in the cookie files now. The node calls it when the
	// running cluster changes its cookie (Node.ChangeCookies). nil: Cookie and Also.
	Cookies func() ([]Cookie, error)
	Hidden  bool // never runs distributed apps, and no barrier waits for it (erl -hidden)

	// Apps has the apps that are written in Go. The function makes a new Application for each
	// start. Every other app of the configuration needs a command.
	Apps map[string]func() Application

	// Functions are the functions that processes of all nodes may spawn and call on this node, by
	// name. See package proc.
	Functions map[string]proc.Func

	// NATS names an external NATS and the login for it. Without a login, the node uses a key that is
	// derived from the cookie. If NATS.Server is empty, the voters run NATS servers inside.
	NATS Access

	DataDir       string // default: $XDG_STATE_HOME/regent/NAME
	Listen        string // address for clients; default: the node's client address in the port map
	ClusterListen string // address for routes between voters; default: likewise
	NewCluster    bool   // no other node of this cluster runs, so a new bucket needs no wait

	// HTTP is the address, HOST:PORT, for /metrics, /healthz and /readyz. Empty: no HTTP.
	HTTP string

	// Start lists the apps that the node starts as soon as it is up.
	Start []StartRequest

	// Warden says whether the node has a warden: a second process that kills the apps of a node
	// that was killed or hangs. Default: WardenAuto. Linux only; the program must call Main.
	Warden WardenMode

	// Shared says that this process runs other things beside this node, as tests do. The node then
	// has no warden, and the kernel does not kill the process if the node hangs past its deadline.
	Shared bool

	Version string
	Logger  *slog.Logger
	// Output is called with every line that an app's process prints. It must not block. nil: the
	// lines go to the log.
	Output func(Line)
	// Abort ends the program. The node calls it when an app in Go does not return although the node
	// has lost the right to run it. nil: os.Exit(1).
	Abort func(reason string)
}

// StartRequest is an app to start. See StartApp.
type StartRequest struct {
	App  policy.App
	Type RestartType // empty: the type in the app's configuration
}

// Line is one line of an app's output.
type Line struct {
	App    policy.App
	Stderr bool
	Text   string
}

// ErrOptions is wrapped by errors about Options. ErrConfig is wrapped by errors about this node's
// configuration. The caller has to correct both.
var (
	ErrOptions = errors.New("invalid node options")
	ErrConfig  = errors.New("invalid configuration")
)

func (o *Options) dataDir() (string, error) {
	if o.DataDir != "" {
		return o.DataDir, nil
	}
	state := os.Getenv("XDG_STATE_HOME")
	if state == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return "", fmt.Errorf("%w: no data directory: %w", ErrOptions, err)
		}
		state = filepath.Join(home, ".local", "state")
	}
	return filepath.Join(state, "regent", o.Name), nil
}

// openDataDir creates the data directory if it is missing, and returns its path without symbolic
// links. It refuses a directory that other users could have written to, because the node kills the
// processes that files there name. Call it before opening any file there, the lock included.
func (o *Options) openDataDir() (string, error) {
	dir, err := o.dataDir()
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", fmt.Errorf("make data directory: %w", err)
	}
	if err := private.Parents(dir); err != nil {
		o.Logger.Warn(err.Error(), "hint", private.ParentsHint)
	}
	dir, err = private.Tree(dir)
	switch {
	case errors.Is(err, private.ErrUnsafe):
		return "", fmt.Errorf("%w: data directory: %w", ErrOptions, err)
	case err != nil:
		return "", fmt.Errorf("data directory: %w", err)
	}
	return dir, nil
}
