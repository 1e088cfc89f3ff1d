// Package observe reads the present state of a relay, which is the starting point of every migration. Host is the whole of that
// state, and Settings the part that main.cf and master.cf hold. The package changes nothing.
package observe

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/postfix/cfedit"
	"postraft/ops/postfix/lagfilter"
)

// A Host is the observed state of one relay: a Postfix instance, the agent beside it, and the record that earlier migrations have
// left. It does not change after it was read.
type Host struct {
	Settings *Settings
	Record   *migration.Record
	Agent    Agent

	// Files has the content of the files that a migration may write, by path. That of a missing file is nil.
	Files map[string][]byte

	// Unreadable has an error for each of those files that the caller may not read. Such a host serves only for a preview.
	Unreadable []error

	// HasLostRecord is true if the agent has seen the instance migrated, but its record was deleted since.
	HasLostRecord bool

	// DeferLookupObstacle says why this host cannot answer the defer lookup, and what to do about that. It is empty if it can.
	DeferLookupObstacle string

	// HasMirrorDir is true if the agent's default directory for mirrors exists.
	HasMirrorDir bool

	// IsVirtualInUse is true if virtual(8) may get mail. That depends on the content of tables, so package apply sets it after ReadHost.
	IsVirtualInUse bool
}

// HostConfig says where ReadHost finds Postfix and the agent.
type HostConfig struct {
	ConfigDir string // the configuration directory of Postfix; empty means the default
	RunDir    string // the run directory of the agent; empty means the default
	DataDir   string // the data directory that the settings of the agent name; empty means none
	Client    *client.Client
}

// ReadHost observes a relay. An agent that is down is no error; see Agent.Err.
func ReadHost(ctx context.Context, config HostConfig) (*Host, error) {
	dir, err := InstanceDir(ctx, config.ConfigDir)
	if err != nil {
		return nil, err
	}
	record, err := migration.ReadRecord(dir)
	if err != nil {
		return nil, err
	}
	host := &Host{
		Record: record,
		Agent:  findAgent(ctx, config, record),
		Files:  map[string][]byte{},
	}

	// The files are read before postconf(1) reads them, so that a migration notices an edit in between.
	for _, path := range slices.Concat(instanceFiles(dir), host.Agent.Files()) {
		content, err := os.ReadFile(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			host.Unreadable = append(host.Unreadable, err)
		}
		host.Files[path] = content
	}
	host.Settings, err = ReadInstance(ctx, config.ConfigDir)
	if err != nil {
		return nil, err
	}
	if host.Agent.Err != nil {
		// The agent's directory is a mere default unless the record has it, so any other hint comes first.
		host.Agent.DataDir = cmp.Or(record.Agent.DataDir, host.Settings.Proxymap().Option("--data-dir"), config.DataDir, host.Agent.DataDir)
	}
	host.DeferLookupObstacle = findDeferLookupObstacle(ctx, host.Settings, host.Agent)
	_, err = os.Stat(host.Agent.MirrorDir())
	host.HasMirrorDir = err == nil
	host.HasLostRecord = len(host.Files[host.RecordPath()]) == 0 && host.AgentHasSeenMigration()
	return host, nil
}

// instanceFiles returns the files in a configuration directory that a migration may write.
func instanceFiles(dir string) []string {
	var paths []string
	for _, name := range []string{"main.cf", "master.cf", migration.RecordFile, lagfilter.FileName} {
		paths = append(paths, filepath.Join(dir, name))
	}
	return paths
}

// RecordPath returns the path of the record, which may not exist.
func (h *Host) RecordPath() string {
	return h.Settings.Path(migration.RecordFile)
}

// AgentHasSeenMigration reports whether the agent lists the instance as migrated. It reads the agent's list at each call.
func (h *Host) AgentHasSeenMigration() bool {
	return slices.Contains(adoptedfile.Store(h.Agent.DataDir).Instances(), h.Settings.Dir())
}

// FileHas reports whether one of the agent's configuration files has a setting.
func (h *Host) FileHas(path string, setting AgentSetting) bool {
	members := cfedit.ParseMain(h.Files[path]).Members(setting.Name)
	return slices.Contains(members, setting.Value)
}

// RejectsStaleRecipients reports whether the operator has set stale_recipients = reject, and so prefers a rejection to a deferral while a
// table may lack changes. If the agent has not told its setting, postraft.cf decides.
func (h *Host) RejectsStaleRecipients() bool {
	inFile, _ := cfedit.ParseMain(h.Files[h.Agent.ConfigFile]).Value("stale_recipients")
	return cmp.Or(h.Agent.StaleRecipients, inFile) == "reject"
}

// AgentDataDir returns the data directory of the agent, or "" if neither the agent, the record nor master.cf tells it.
func (h *Host) AgentDataDir() string {
	front := h.Settings.Proxymap()
	runDir := cmp.Or(front.Option("--run-dir"), api.DefaultRunDir)
	return cmp.Or(h.Agent.DataDir, h.Record.Agent.DataDir, front.Option("--data-dir"), lastKnownPaths(h.Record, runDir).DataDir)
}

// Mirrors returns the mirrors of the agent. If it is down, they are assumed to be as recorded.
func (h *Host) Mirrors() []api.MirrorState {
	if h.Agent.Err == nil {
		return h.Agent.Status.Mirrors
	}
	return WithRecordedMirrors(nil, h.Record)
}

// WithRecordedMirrors returns the given mirrors, and those that only a record has.
func WithRecordedMirrors(mirrors []api.MirrorState, record *migration.Record) []api.MirrorState {
	all := slices.Clone(mirrors)
	for _, target := range slices.Sorted(maps.Keys(record.Mirrors)) {
		if !slices.ContainsFunc(mirrors, func(m api.MirrorState) bool { return m.Target == target }) {
			all = append(all, api.MirrorState{Table: record.Mirrors[target], Target: target})
		}
	}
	return all
}
