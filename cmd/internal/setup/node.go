package setup

import (
	"context"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"postraft/cluster"
	"postraft/cluster/store"
	"postraft/dict"
	agentconfig "postraft/ops/agent/config"
	"postraft/ops/api"
	"postraft/ops/client"
)

// requestTimeout limits one request to the agent.
const requestTimeout = 5 * time.Second

// A node is what an agent would make of a configuration.
type node struct {
	cluster.Config
	dataDir    store.Dir
	runDir     string
	secretFile string
	settings   *agentconfig.Settings
}

// loadNode returns the node that a configuration file describes.
func loadNode(path string) (node, error) {
	return newNode(path, nil)
}

// describeNode returns the node that a file with these settings would describe.
func describeNode(settings Settings) (node, error) {
	return newNode(os.DevNull, settings)
}

func newNode(path string, overrides Settings) (node, error) {
	loaded := agentconfig.New()
	for name, value := range overrides {
		if err := loaded.Flags.Set(flagName(name), value); err != nil {
			return node{}, api.Errorf(api.Config, "%v", err)
		}
	}
	if err := loaded.Load([]string{agentconfig.EnvPrefix + "CONFIG=" + path}); err != nil {
		return node{}, api.Errorf(api.Config, "%s", strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	return node{
		Config:     loaded.Node,
		dataDir:    store.Dir(loaded.Node.DataDir),
		runDir:     loaded.Fixed().RunDir,
		secretFile: loaded.Fixed().SecretFile,
		settings:   loaded,
	}, nil
}

// Dirs are the directories of an agent.
type Dirs struct {
	Data string
	Run  string
}

// ConfiguredDirs returns the directories of an agent that is started in this environment, and with this value of --config, which may be
// empty. It fails if the agent would reject its configuration.
func ConfiguredDirs(config string, environ []string) (Dirs, error) {
	loaded := agentconfig.New()
	if err := loaded.Flags.Set("config", config); err != nil {
		return Dirs{}, api.Errorf(api.Config, "%v", err)
	}
	if err := loaded.Load(environ); err != nil {
		return Dirs{}, api.Errorf(api.Config, "%s", strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	return Dirs{Data: loaded.Node.DataDir, Run: loaded.Fixed().RunDir}, nil
}

// SettingsError returns what is wrong with a configuration file. It returns nil if that belongs to an agent with another run directory, or
// if the caller cannot read it.
func SettingsError(config, runDir string, environ []string) error {
	if _, err := os.ReadFile(config); err != nil {
		return nil
	}
	loaded := agentconfig.New()
	err := loaded.Load(append(slices.Clone(environ), agentconfig.EnvPrefix+"CONFIG="+config))
	if err == nil || filepath.Clean(loaded.Fixed().RunDir) != filepath.Clean(runDir) {
		return nil
	}
	return api.Errorf(api.Config, "%s", strings.ReplaceAll(err.Error(), "\n", "; "))
}

func flagName(setting string) string {
	return strings.ReplaceAll(setting, "_", "-")
}

func (n node) value(setting string) string {
	return n.settings.Flags.Lookup(flagName(setting)).Value.String()
}

// differences returns the names of the settings for which the node has another value.
func (n node) differences(settings Settings) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(settings)), func(name string) bool {
		return slices.Equal(dict.Words(n.value(name)), dict.Words(settings[name]))
	})
}

// isMember reports whether the node is or was in a cluster.
func (n node) isMember() bool {
	return n.dataDir.Has(store.ReadyMark) || n.dataDir.Has(store.RejoinMark) || n.dataDir.Has(store.LeftMark)
}

func (n node) client() *client.Client {
	return client.New(filepath.Join(n.runDir, api.AdminSocket), requestTimeout)
}

func (n node) isRunning(ctx context.Context) bool {
	_, err := n.client().Status(ctx)
	return err == nil
}

// checkNew checks that the agent of a node that is in no cluster yet can start.
func (n node) checkNew(ctx context.Context) error {
	if _, err := n.dataDir.Read(store.IDFile); err != nil {
		return fileError(err)
	}
	if _, err := n.dataDir.ReadID(n.Name); err != nil {
		return api.Errorf(api.Config, "%s is left from an attempt under another name than %s", n.dataDir, n.Name).
			Advise("stop the agent, move that directory away, and repeat the command")
	}
	if n.isRunning(ctx) {
		return nil // The agent of an earlier attempt has the ports.
	}
	for _, setting := range []string{"bind", "gossip"} {
		if err := n.tryListen(setting); err != nil {
			return api.Errorf(api.Config, "%v; nothing was changed", err).Advise("free that port, or choose another address with --%s", setting)
		}
	}
	return nil
}

// tryListen checks that an agent could listen at the address in a setting.
func (n node) tryListen(setting string) error {
	listener, err := net.Listen("tcp", n.value(setting))
	if err != nil {
		return err
	}
	return listener.Close()
}
