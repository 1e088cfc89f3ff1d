// Package postfix reads the configuration of the Postfix instance on this host, and looks up keys in
// the tables that the configuration names. It supplies what package route needs to trace a message.
//
// The package knows nothing about raft. Lookups in raft tables go through a function that the caller
// provides.
package postfix

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"postraft/ops/api"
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
}

// A Host finds the Postfix instance of this relay. The zero value uses the default instance of
// postconf(1). A Host is safe for concurrent use.
type Host struct {
	mu        sync.Mutex // guards settings and frontEnds
	settings  Settings
	frontEnds map[string]*master.FrontEnd // the newest for each configuration directory, even if it has exited

	configs configCache
}

// Configure replaces the settings.
func (h *Host) Configure(settings Settings) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.settings = settings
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

// Open returns the instance as its configuration files describe it now. The caller must close it.
func (h *Host) Open(ctx context.Context) (*Instance, error) {
	h.mu.Lock()
	settings := h.settings
	frontEnds := maps.Clone(h.frontEnds)
	h.mu.Unlock()

	if settings.ConfigDir == "" {
		dir, err := onlyConfigDir(frontEnds)
		if err != nil {
			return nil, err
		}
		settings.ConfigDir = dir
	}
	config, err := h.configs.load(ctx, settings.ConfigDir)
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if err != nil {
		return nil, api.Errorf(api.Config, "read the configuration of Postfix: %v", redactQuotedLine(err)).
			Advise("ask a relay that has Postfix, or set postfix_config in postraft.cf")
	}

	instance := &Instance{
		Config:   config,
		settings: settings,
		version:  config.Parameters["mail_version"],
	}
	if front := frontEnds[filepath.Clean(settings.ConfigDir)]; front != nil {
		instance.useFrontEnd(front)
	} else if settings.Stock != "" {
		instance.stock.Dial = func(ctx context.Context) (net.Conn, error) {
			var dialer net.Dialer
			return dialer.DialContext(ctx, "unix", settings.Stock)
		}
	}
	instance.stock.Announce = proxy.AtLeast(instance.version, 3, 6)
	return instance, nil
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
			Advise("choose one with postfix_config in postraft.cf")
	}
}
