package agent

import (
	"context"
	"errors"
	"path/filepath"

	"postraft/ops/agent/config"
	"postraft/ops/agent/internal/ownsockets"
	"postraft/ops/api"
	"postraft/ops/host/task"
	"postraft/ops/postfix/frontend"
	"postraft/ops/relays/mta"
	"postraft/proxy/postcmd"
)

// reload handles SIGHUP. After an error, the previous values stay in effect, and the status has a
// warning until a reload succeeds.
func (a *agent) reload(ctx context.Context) {
	// A new secret may be urgent, so it must not depend on a valid configuration file.
	keysErr := a.keyring.Reload(a.node.Node)
	if keysErr != nil {
		a.log.Error("cannot reload the secret file or certificates", "err", keysErr)
	}
	settingsErr := a.reloadSettings(ctx)
	if settingsErr != nil {
		a.log.Error("cannot reload the configuration", "err", settingsErr)
	}
	a.reloadErr = errors.Join(keysErr, settingsErr)
	a.reportReload()
}

// reportReload sets or clears the warning about a failed reload.
func (a *agent) reportReload() {
	failure := task.Failure{
		Setting: "config",
		Effect:  "the last reload failed, so the previous settings are in effect and a restart may fail",
	}
	a.warnings.Report(failure, a.reloadErr)
}

func (a *agent) reloadSettings(ctx context.Context) error {
	next, err := a.current.Reread()
	if err != nil {
		return err
	}
	next.LogWarnings(a.log)
	// This check includes the new fixed settings, so that it has the result that a restart would have.
	sockets := ownsockets.Settings{Fixed: next.Fixed(), Reloadable: next.Reloadable()}
	instance, err := sockets.PostfixInstance(ctx, &a.postfix)
	if err != nil {
		return err
	}

	needRestart := a.current.Accept(next)
	a.applyReloadable(instance)
	if len(needRestart) > 0 {
		a.log.Warn("changed settings require a restart of the agent", "settings", needRestart)
	}
	a.log.Info("configuration reloaded")
	return nil
}

// applyReloadable passes the reloadable settings to all parts, at the start and after each reload. instance has the settings of Postfix
// for the agent's own sockets, and may be zero.
func (a *agent) applyReloadable(instance postcmd.Instance) {
	settings := a.reloadable()
	a.logging.Level.Set(settings.LogLevel)

	aliases, _ := settings.ProxyAliases() // validated by Load
	a.proxy.SetAliases(aliases)
	sockets := a.socketSettings()
	a.sockets.Approve(sockets, instance)

	postfix := mta.Settings{
		ConfigDir:      settings.PostfixConfig,
		DataDir:        a.fixed.Node.DataDir,
		MailVersion:    sockets.AssumedMailVersion(),
		Aliases:        aliases,
		Agent:          a.location(),
		OwnSockets:     len(a.fixed.ProxymapSockets) > 0,
		SocketApproval: sockets.OwnReadApproval(),
	}
	a.features.configure(settings, &postfix)
	// This comes last, because it makes the features examine Postfix's configuration again, for which they need their new settings.
	a.postfix.Configure(postfix)
}

// location returns where Postfix can reach this agent.
func (a *agent) location() frontend.Agent {
	// The agent has created both directories, so its working directory exists, and Abs does not fail.
	var location frontend.Agent
	location.RunDir, _ = filepath.Abs(a.fixed.RunDir)
	location.DataDir, _ = filepath.Abs(a.fixed.Node.DataDir)
	for _, service := range a.socketSettings().Services() {
		location.Sockets = append(location.Sockets, service.Paths...)
	}
	return location
}

func (a *agent) socketSettings() ownsockets.Settings {
	return ownsockets.Settings{Fixed: a.fixed, Reloadable: a.reloadable()}
}

// mirroredTables returns the raft table of each mirror in the settings in effect, by the name that main.cf has for the mirror.
func (a *agent) mirroredTables() map[string]string {
	return a.reloadable().ForMirrors().Tables()
}

// A configuration lets the commands on this host find the agent's settings, and reload them.
type configuration struct {
	current  *config.Current
	reloadCh chan<- chan<- error // see agent.reloadCh

	unusableSources func() map[string]string
}

// Describe implements service.Configuration.
func (c configuration) Describe() (api.AgentConfiguration, error) {
	description, err := c.current.Describe()
	if err != nil {
		return api.AgentConfiguration{}, err
	}
	description.HasFallbacks = true
	description.UnusableSources = c.unusableSources()
	return description, nil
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
		return config.Errorf("the agent cannot reload its settings: %v", err)
	}
	return nil
}
