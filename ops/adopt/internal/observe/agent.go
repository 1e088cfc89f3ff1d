package observe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"postraft/fsm"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/postfix/frontend"
)

// A migration gives the agent settings of its own, such as mirrors and sources. This file finds out where the agent keeps its files,
// and whether a setting in them would take effect.

// The paths of the packaged agent. Its systemd unit lets it write to the directory for mirrors.
const (
	packagedConfigFile = "/etc/postraft/postraft.cf"
	PackagedDataDir    = frontend.DefaultDataDir
	packagedMirrorDir  = "/var/lib/postraft-mirrors"
)

// An AgentSetting is one member of a list in the agent's configuration. In "mirror = a=hash:/a, b=hash:/b", there are two with the
// name "mirror".
type AgentSetting struct {
	Name  string
	Value string
}

// An Agent is what a migration knows about the agent on this host.
type Agent struct {
	migration.AgentPaths // those that are unknown are empty

	Status api.Status // zero if the agent has not answered
	Err    error      // why it has not answered, or nil

	Watchers   map[string][]string // see api.AgentConfiguration
	OtherUsers map[string][]string // likewise

	// Sources are those of the whole cluster, as far as the agent knows them.
	Sources []api.SourceState

	// SharedCaches has the parameters, such as address_verify_map, with which some relay keeps a cache in a raft table.
	SharedCaches []string

	// StaleRecipients is the value of its setting stale_recipients, or empty if it has not told that; see Host.RejectsStaleRecipients.
	StaleRecipients string

	hasDeferLookup bool // see api.AgentConfiguration

	overridden []string // the names of the settings that its command line or environment gives, so that files have no effect
}

// findAgent asks the agent about itself. If it is down, its paths come from the record.
func findAgent(ctx context.Context, config HostConfig, record *migration.Record) Agent {
	runDir := cmp.Or(config.RunDir, api.DefaultRunDir)
	status, err := config.Client.Status(ctx)
	if err != nil {
		return Agent{AgentPaths: lastKnownPaths(record, runDir), Err: err}
	}
	described, err := config.Client.Configuration(ctx)
	if err != nil {
		return Agent{AgentPaths: lastKnownPaths(record, runDir), Err: err}
	}
	paths := migration.AgentPaths{
		RunDir:     runDir,
		DataDir:    described.DataDir,
		ConfigFile: described.File,
		AdoptFile:  described.AdoptFile,
	}
	agent := Agent{
		AgentPaths:      paths,
		Status:          status,
		Watchers:        described.Watchers,
		OtherUsers:      described.OtherUsers,
		StaleRecipients: described.StaleRecipients,
		hasDeferLookup:  described.HasDeferLookup,
		overridden:      described.Fixed,
	}
	if status.Leader != "" {
		// An error must not block a revert or a preview. A migration asks again before it imports a source.
		agent.Sources, _ = config.Client.SourceStates(ctx)
		agent.SharedCaches = findSharedCaches(ctx, config)
	}
	return agent
}

// findSharedCaches returns Agent.SharedCaches. It ignores an error, which only costs a piece of advice.
func findSharedCaches(ctx context.Context, config HostConfig) []string {
	purposes, _ := config.Client.Purposes(ctx)
	var parameters []string
	for _, purpose := range purposes {
		if purpose.IsCache {
			parameters = append(parameters, purpose.UsedBy...)
		}
	}
	return parameters
}

// Table returns the description of a raft table, and whether the agent has it.
func (a Agent) Table(name string) (fsm.TableInfo, bool) {
	for _, info := range a.Status.Tables {
		if info.Name == name {
			return info, true
		}
	}
	return fsm.TableInfo{}, false
}

// HasTable reports whether the agent has a raft table.
func (a Agent) HasTable(name string) bool {
	_, exists := a.Table(name)
	return exists
}

// OtherWatchers returns the other nodes that watch a file for a raft table.
func (a Agent) OtherWatchers(table string) []string {
	return slices.DeleteFunc(slices.Clone(a.Watchers[table]), func(node string) bool { return node == a.Status.Name })
}

// ConfirmedDataDir returns the data directory that the running agent has named, or "" if it is down.
func (a Agent) ConfirmedDataDir() string {
	if a.Err != nil {
		return ""
	}
	return a.DataDir
}

// lastKnownPaths returns the paths of an agent that cannot be asked.
func lastKnownPaths(record *migration.Record, runDir string) migration.AgentPaths {
	if record.Agent.RunDir != "" || runDir != api.DefaultRunDir {
		return record.Agent
	}
	return migration.AgentPaths{RunDir: runDir, DataDir: PackagedDataDir, ConfigFile: packagedConfigFile}
}

// SettingsFile returns the file that gets new settings. Without an AdoptFile in the record of an agent that is down, that is
// postraft.cf.
func (a Agent) SettingsFile() string {
	return cmp.Or(a.AdoptFile, a.ConfigFile)
}

// Files returns the files that may have settings of a migration. There are none for an agent with "--config /dev/null".
func (a Agent) Files() []string {
	if !canHoldFile(a.ConfigFile) {
		return nil
	}
	return slices.Compact([]string{a.ConfigFile, a.SettingsFile()})
}

// canHoldFile reports whether a path is that of a regular file, or of one that can be created.
func canHoldFile(path string) bool {
	info, err := os.Stat(path)
	if errors.Is(err, os.ErrNotExist) && path != "" {
		info, err = os.Stat(filepath.Dir(path))
		return err == nil && info.IsDir()
	}
	return err == nil && info.Mode().IsRegular()
}

// WhyReadOnly returns why a migration cannot change the setting with this name, or "" if it can. An agent that is down must not
// block a revert, and a preview assumes that it will be started as usual.
func (a Agent) WhyReadOnly(name string) string {
	switch {
	case a.Err != nil:
		return ""
	case a.RunDir == "":
		return "the agent was not asked"
	case len(a.Files()) == 0:
		return "the agent has no configuration file"
	case slices.Contains(a.overridden, name):
		return fmt.Sprintf("the agent's command line or environment overrides the setting %s", name)
	default:
		return ""
	}
}

// CheckWritable returns an error unless all settings can be changed.
func (a Agent) CheckWritable(settings []AgentSetting) error {
	for _, s := range settings {
		if why := a.WhyReadOnly(s.Name); why != "" {
			return api.Errorf(api.Config, "cannot change %s %s, because %s", s.Name, s.Value, why).
				Advise("nothing was changed; move the setting to postraft.cf and restart the agent, or migrate without --apply")
		}
	}
	return nil
}

// MirrorDir returns the default directory for mirrors. An agent besides the packaged one gets a directory of its own.
func (a Agent) MirrorDir() string {
	if a.RunDir == api.DefaultRunDir || a.DataDir == "" {
		return packagedMirrorDir
	}
	return a.DataDir + "-mirrors"
}
