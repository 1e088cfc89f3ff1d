package adopt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"postraft/ops/api"
	"postraft/ops/internal/relay/adopted"
)

// The paths of the packaged agent. Its systemd unit lets it write to the directory for mirrors.
const (
	packagedConfigFile = "/etc/postraft/postraft.cf"
	packagedDataDir    = "/var/lib/postraft"
	packagedMirrorDir  = "/var/lib/postraft-mirrors"
)

// An agentSetting is one member of a list in the agent's configuration. In "mirror = a=hash:/a, b=hash:/b", there are two with the
// name "mirror".
type agentSetting struct {
	name  string
	value string
}

// A localAgent is what a migration knows about the agent on this host.
type localAgent struct {
	adopted.AgentPaths // those that are unknown are empty

	overridden  []string // the names of the settings that its command line or environment gives, so that files have no effect
	unreachable error    // nil if it has answered
}

// findAgent asks the agent about itself. If it is down, its paths come from the record, and the status is zero.
func findAgent(ctx context.Context, config RelayConfig, record *adopted.Record) (localAgent, api.Status) {
	runDir := cmp.Or(config.Steps.RunDir, api.DefaultRunDir)
	status, err := config.Agent.Status(ctx)
	if err != nil {
		return localAgent{AgentPaths: lastKnownPaths(record, runDir), unreachable: err}, api.Status{}
	}
	described, err := config.Agent.Configuration(ctx)
	if err != nil && !api.HasKind(err, api.Usage) { // Versions before 1.2 do not know the request.
		return localAgent{AgentPaths: lastKnownPaths(record, runDir), unreachable: err}, api.Status{}
	}
	paths := adopted.AgentPaths{
		RunDir:     runDir,
		DataDir:    described.DataDir,
		ConfigFile: described.File,
		AdoptFile:  described.AdoptFile,
	}
	return localAgent{AgentPaths: paths, overridden: described.Fixed}, status
}

// lastKnownPaths returns the paths of an agent that cannot be asked.
func lastKnownPaths(record *adopted.Record, runDir string) adopted.AgentPaths {
	if record.Agent.RunDir != "" || runDir != api.DefaultRunDir {
		return record.Agent
	}
	return adopted.AgentPaths{RunDir: runDir, DataDir: packagedDataDir, ConfigFile: packagedConfigFile}
}

// settingsFile returns the file that gets new settings. An agent of version 1.2 reads only postraft.cf.
func (a localAgent) settingsFile() string {
	return cmp.Or(a.AdoptFile, a.ConfigFile)
}

// files returns the files that may have settings of a migration. There are none for an agent with "--config /dev/null".
func (a localAgent) files() []string {
	if !canHoldFile(a.ConfigFile) {
		return nil
	}
	return slices.Compact([]string{a.ConfigFile, a.settingsFile()})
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

// whyReadOnly returns why a migration cannot change the setting with this name, or "" if it can.
func (a localAgent) whyReadOnly(name string) string {
	switch {
	case a.ConfigFile == "":
		return "the agent runs an earlier version"
	case len(a.files()) == 0:
		return "the agent has no configuration file"
	case slices.Contains(a.overridden, name):
		return fmt.Sprintf("the agent's command line or environment overrides the setting %s", name)
	default:
		return ""
	}
}

// checkWritable returns an error unless all settings can be changed. An agent that is down must not block the way back.
func (a localAgent) checkWritable(settings []agentSetting) error {
	for _, s := range settings {
		if why := a.whyReadOnly(s.name); why != "" && a.unreachable == nil {
			return api.Errorf(api.Config, "cannot change %s %s, because %s", s.name, s.value, why).
				Advise("nothing was changed; move the setting to postraft.cf and restart the agent, or migrate without --apply")
		}
	}
	return nil
}

// mirrorDir returns the default directory for mirrors. An agent besides the packaged one gets a directory of its own.
func (a localAgent) mirrorDir() string {
	if a.RunDir == api.DefaultRunDir {
		return packagedMirrorDir
	}
	return a.DataDir + "-mirrors"
}
