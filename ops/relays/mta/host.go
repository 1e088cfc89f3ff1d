// Package mta finds the Postfix instances of this host, and looks up keys in the tables that their configurations name. It supplies what
// package route needs to trace a message. Lookups in raft tables go through a function that the caller provides.
//
// A Host has one snapshot of each instance (package postfix), and offers two views of it. A diagnosis, such as route or check, wants
// the files as they are now, with their faults: Open, OpenDir and OpenInstances. Whatever keeps mail flowing wants the last good
// snapshot, and reads no file for it: LastGood and LastGoodIn. Host.Run is the only goroutine that looks for changes.
package mta

import (
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"postraft/dict/base/wait"
	"postraft/ops/postfix/frontend"
	"postraft/proxy"
	"postraft/proxy/master"
)

// maxRequestedDirs bounds the number of instances that are scanned only because a caller has named them.
const maxRequestedDirs = 16

// Settings are the agent's settings that say where Postfix is and how it gets its tables.
type Settings struct {
	// ConfigDir is Postfix's configuration directory. Empty means that of the connected front end,
	// or else the default of postconf(1).
	ConfigDir string

	// DataDir keeps the last good files of each instance across a restart. It may be empty.
	DataDir string

	// MailVersion is the version of Postfix if that is not installed beside the agent. It may be empty.
	MailVersion string

	Aliases proxy.Aliases

	// Copies are the fallback copies of the host. It may be nil.
	Copies Copies

	// Agent says where Postfix can reach the agent. Without it, Links judges only the text of the configuration.
	Agent frontend.Agent

	// OwnSockets is true if the agent provides the proxymap service on sockets of its own.
	OwnSockets bool

	// SocketApproval replaces proxy_read_maps on those sockets, unless it is nil.
	SocketApproval *proxy.Approval
}

// A Host tracks the Postfix instances of this relay. The zero value uses the default instance. A Host is safe for concurrent use.
type Host struct {
	// PollInterval overrides how often Run looks for changes, unless it is zero. It must be set before Run is called.
	PollInterval time.Duration

	uses useCache

	mu        sync.Mutex // guards the fields below
	inputs    inputs
	state     *state        // nil before the first scan
	changedCh chan struct{} // see Changed; may be nil
	scanLock  wait.Lock     // is held during a scan; may be nil

	otherRunDirs []string // in which Links has found another agent
}

// inputs is what the agent has told a Host. The map and the slice are replaced, never modified.
type inputs struct {
	settings  Settings
	frontEnds map[string]*master.FrontEnd // the newest for each configuration directory, even if it has exited
	requested []string                    // other directories that callers have named

	revision         int // counts all changes
	settingsRevision int // counts those of settings
}

// Configure replaces the settings. All instances are then read again.
func (h *Host) Configure(settings Settings) {
	if settings.ConfigDir != "" {
		settings.ConfigDir = filepath.Clean(settings.ConfigDir)
	}
	h.update(func(in *inputs) {
		in.settings = settings
		in.settingsRevision++
	})
}

// AddFrontEnd records a front end that has connected. Only those of the read-only proxymap service
// matter for lookups.
func (h *Host) AddFrontEnd(front *master.FrontEnd) {
	if front.Write {
		return
	}
	h.update(func(in *inputs) {
		frontEnds := map[string]*master.FrontEnd{}
		maps.Copy(frontEnds, in.frontEnds)
		frontEnds[filepath.Clean(front.ConfigDir)] = front
		in.frontEnds = frontEnds
	})
}

// addRequestedDir makes the next scan read the instance in dir, even if it does not belong to this agent.
func (h *Host) addRequestedDir(dir string) {
	h.update(func(in *inputs) {
		newest := in.requested[max(len(in.requested)-maxRequestedDirs+1, 0):]
		in.requested = append(slices.Clone(newest), dir)
	})
}

func (h *Host) update(change func(*inputs)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	change(&h.inputs)
	h.inputs.revision++
	h.notifyLocked()
}

// Changed returns a channel that is closed when LastGood may have another result. A caller that takes the channel first and calls LastGood
// afterward misses no change.
func (h *Host) Changed() <-chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.changedCh == nil {
		h.changedCh = make(chan struct{})
	}
	return h.changedCh
}

func (h *Host) notifyLocked() {
	if h.changedCh != nil {
		close(h.changedCh)
		h.changedCh = nil
	}
}
