package app

// This file finds out how the agent and Postfix are set up on this host.

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"postraft/cmd/internal/setup"
	"postraft/dict"
	"postraft/dict/maincf"
	agentconfig "postraft/ops/agent/config"
)

// DataDirVariable is the environment variable of the agent's setting data_dir.
const DataDirVariable = agentconfig.EnvPrefix + "DATA_DIR"

// ConfiguredDataDir returns the data directory that the environment or the configuration file gives the agent, or "" if that is not
// known. A file with another run directory belongs to another agent.
func (a *App) ConfiguredDataDir() string {
	if dir := a.Getenv(DataDirVariable); dir != "" {
		return dir
	}
	dirs, err := setup.ConfiguredDirs("", a.Config.Environ)
	if err != nil || filepath.Clean(dirs.Run) != filepath.Clean(a.RunDir) {
		return "" // The agent may be down because of this error, which must not block the way back.
	}
	return dirs.Data
}

// UsesRaftTables reports whether the main.cf in a directory names a raft table. An empty configDir means the default instance.
func (a *App) UsesRaftTables(configDir string) bool {
	dir := cmp.Or(configDir, a.Getenv("MAIL_CONFIG"), "/etc/postfix")
	text, _ := os.ReadFile(filepath.Join(dir, "main.cf")) // A host need not have Postfix.
	return slices.ContainsFunc(maincf.ParseMain("main.cf", string(text)).Assignments, func(setting maincf.Assignment) bool {
		return strings.Contains(setting.Value, "proxy:"+dict.RaftType+":")
	})
}

// DependentInstances names the Postfix instances that use the agent of this host; see api.AgentConfiguration.UsedBy.
func (a *App) DependentInstances(ctx context.Context) ([]string, error) {
	configuration, err := a.Client().Configuration(ctx)
	if err != nil {
		return nil, err
	}
	return configuration.UsedBy, nil
}
