// Package mta reads the configuration of the Postfix instance on this host, and looks up keys in
// the tables that the configuration names. It supplies what package route needs to trace a message.
//
// The package knows nothing about raft. Lookups in raft tables go through a function that the caller
// provides.
package mta

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/route/conf"
	"postraft/proxy"
	"postraft/proxy/master"
)

// Settings are the agent's settings that say where Postfix is and how it gets its tables.
type Settings struct {
	// ConfigDir is Postfix's configuration directory. Empty means that of the connected front end,
	// or else the default of postconf(1).
	ConfigDir string

	// Stock is the socket of the stock proxymap(8), for an agent without a front end. It may be empty.
	Stock string

	Aliases proxy.Aliases

	// OwnSockets is true if the agent provides the proxymap service on sockets of its own.
	OwnSockets bool

	// SocketApproval replaces proxy_read_maps on those sockets, unless it is nil.
	SocketApproval *proxy.Approval
}

// A Host finds the Postfix instances of this relay. The zero value uses the default instance of
// postconf(1). A Host is safe for concurrent use.
type Host struct {
	mu        sync.Mutex // guards settings and frontEnds
	settings  Settings
	frontEnds map[string]*master.FrontEnd // the newest for each configuration directory, even if it has exited

	configs configCache

	// lacksDefault keeps each change of a table from running postconf(1) on a host without Postfix, until the next Configure.
	lacksDefault atomic.Bool
}

// Configure replaces the settings.
func (h *Host) Configure(settings Settings) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.settings = settings
	h.configs.clear()
	h.lacksDefault.Store(false)
}

// AddFrontEnd records a front end that has connected. Only those of the read-only proxymap service
// matter for lookups.
func (h *Host) AddFrontEnd(front *master.FrontEnd) {
	if front.Write {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.frontEnds == nil {
		h.frontEnds = map[string]*master.FrontEnd{}
	}
	h.frontEnds[filepath.Clean(front.ConfigDir)] = front
}

// Open returns the instance that the settings select, as its configuration files describe it now. The caller must close
// it. Unless a file has changed, this costs no more than reading main.cf and master.cf.
func (h *Host) Open(ctx context.Context) (*Instance, error) {
	return h.OpenDir(ctx, "")
}

// OpenDir is like Open, for the instance with the given configuration directory unless that is empty. It reads any
// directory; see Directories.
func (h *Host) OpenDir(ctx context.Context, dir string) (*Instance, error) {
	settings, frontEnds := h.snapshot()
	if dir == "" {
		dir = settings.ConfigDir
	}
	if dir == "" {
		var err error
		dir, err = onlyConfigDir(frontEnds)
		if err != nil {
			return nil, err
		}
	}

	config, err := h.load(ctx, dir, settings)
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if err != nil {
		return nil, api.Errorf(api.Config, "read the configuration of Postfix: %v", redactQuotedLine(err)).
			Advise("use a relay that has Postfix, or set postfix_config in postraft.cf")
	}
	return newInstance(config, settings, frontEnds[config.Dir()]), nil
}

// load returns the configuration in dir, or that of the default instance if dir is empty.
func (h *Host) load(ctx context.Context, dir string, settings Settings) (*conf.Config, error) {
	if dir == "" {
		var err error
		dir, err = h.configs.defaultDirectory(ctx)
		if err != nil {
			return nil, err
		}
	}
	settings.ConfigDir = filepath.Clean(dir)
	return h.configs.load(ctx, settings)
}

// Directories returns the configuration directories of the instances that root has set up on this host, in sorted order:
// the one in the settings, those of the front ends, the default one, and those that the default one lists for
// postmulti(1).
func (h *Host) Directories(ctx context.Context) []string {
	settings, frontEnds := h.snapshot()
	dirs := slices.Collect(maps.Keys(frontEnds))
	if settings.ConfigDir != "" {
		dirs = append(dirs, settings.ConfigDir)
	}

	// A host need not have a default instance.
	primary, err := h.load(ctx, "", settings)
	if err == nil {
		dirs = append(dirs, primary.Dir())
		dirs = append(dirs, dict.Words(primary.Value("multi_instance_directories"))...)
	}

	for i, dir := range dirs {
		dirs[i] = filepath.Clean(dir)
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}

// snapshot returns copies of the settings and the front ends.
func (h *Host) snapshot() (Settings, map[string]*master.FrontEnd) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.settings, maps.Clone(h.frontEnds)
}

// onlyConfigDir returns the configuration directory of the one instance whose front end has
// connected, or "" if none has. It fails if there are several.
func onlyConfigDir(frontEnds map[string]*master.FrontEnd) (string, error) {
	dirs := slices.Sorted(maps.Keys(frontEnds))
	if len(dirs) > 1 {
		// An instance that has been destroyed no longer counts.
		dirs = slices.DeleteFunc(dirs, func(dir string) bool {
			_, err := os.Stat(dir)
			return errors.Is(err, fs.ErrNotExist)
		})
	}
	switch len(dirs) {
	case 0:
		return "", nil
	case 1:
		return dirs[0], nil
	default:
		return "", api.Errorf(api.Config, "this agent serves several Postfix instances: %s", strings.Join(dirs, ", ")).
			Advise("choose one with --config-dir, or with postfix_config in postraft.cf")
	}
}
