package agent

import (
	"context"
	"path/filepath"

	"github.com/spf13/pflag"

	"postraft/ops/api"
)

// A configuration lets the commands on this host find the agent's settings, and reload them.
type configuration struct {
	settings *Settings
	reloadCh chan<- chan<- error // see agent.reloadCh

	unusableSources func() map[string]string
}

// Describe implements service.Configuration.
func (c configuration) Describe() (api.AgentConfiguration, error) {
	file, err := filepath.Abs(c.settings.config)
	if err != nil {
		return api.AgentConfiguration{}, err
	}
	dataDir, err := filepath.Abs(c.settings.Node.DataDir)
	if err != nil {
		return api.AgentConfiguration{}, err
	}

	fixed := []string{}
	variables := settingVariables(c.settings.environ)
	for _, name := range reloadableFlags {
		flag := c.settings.Flags.Lookup(name)
		if isOverridden(flag, variables) {
			fixed = append(fixed, settingName(name))
		}
	}
	return api.AgentConfiguration{
		File:            file,
		AdoptFile:       adoptFileFor(file),
		DataDir:         dataDir,
		Fixed:           fixed,
		HasFallbacks:    true,
		UnusableSources: c.unusableSources(),
	}, nil
}

// isOverridden reports whether the configuration file has no effect on a flag.
func isOverridden(flag *pflag.Flag, variables map[string]string) bool {
	_, inEnvironment := variables[variableName(flag)]
	return flag.Changed || inEnvironment
}

// Reload implements service.Configuration.
func (c configuration) Reload(ctx context.Context) error {
	resultCh := make(chan error, 1)
	select {
	case c.reloadCh <- resultCh:
	case <-ctx.Done():
		return api.Errorf(api.Retry, "the agent is busy or stopping, and has not reloaded its settings")
	}
	if err := <-resultCh; err != nil {
		return configError("the agent cannot reload its settings: %v", err)
	}
	return nil
}
