package agent

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/spf13/pflag"

	"postraft/ops/api"
	"postraft/ops/internal/postfix/mta"
	"postraft/ops/internal/task"
	"postraft/ops/sourcesync"
	"postraft/proxy/postcmd"
)

// reloadable holds the settings that take effect without a restart.
type reloadable struct {
	logLevel      slog.Level
	postfixConfig string
	aliases       []api.Alias
	readMaps      string
	writeMaps     string
	approveRaft   bool

	staleRecipients string // a staleness.Policy

	watchFiles      []watchedFile
	watchOptions    []watchOption
	watchMaxChange  float64 // percent; 0 means no limit
	mirrors         []mirrorSetting
	sources         []sourcesync.Table
	sourceIntervals []sourceInterval
	noConfirmation  []string // raft tables, or allTables

	adoptedSources  []sourcesync.Table // those of the sources that come from postraft-adopt.cf
	migratedSources []sourcesync.Table // all in that file, including those that postraft.cf repeats or overrides

	mistakes []api.Warning // in the configuration files, as they were last loaded
}

// reloadableFlags names the flags of the settings in reloadable.
var reloadableFlags = []string{
	"log-level", "postfix-config", "alias", "proxy-read-maps", "proxy-write-maps", "approve-all-raft", "stale-recipients",
	"watch-file", "watch-option", "watch-max-change", "mirror", "source", "source-interval", "no-confirmation",
}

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
	a.settings.reloadErr = errors.Join(keysErr, settingsErr)
	a.reportReload()
}

// reportReload sets or clears the warning about a failed reload.
func (a *agent) reportReload() {
	failure := task.Failure{
		Setting: "config",
		Effect:  "the last reload failed, so the previous settings are in effect and a restart may fail",
	}
	a.warnings.Report(failure, a.settings.reloadErr)
}

// reloadSettings reads the configuration file again and applies the reloadable settings.
func (a *agent) reloadSettings(ctx context.Context) error {
	next, err := a.settings.reload()
	if err != nil {
		return err
	}
	next.logWarnings(a.log)
	instance, err := next.postfixInstance(ctx, &a.postfix)
	if err != nil {
		return err
	}
	a.applyReloadable(next, instance)

	names := a.settings.needRestart(next)
	if len(names) > 0 {
		a.log.Warn("changed settings require a restart of the agent", "settings", names)
	}
	// A later restart of the node must keep the new values.
	a.settings.reloadable = next.reloadable
	a.log.Info("configuration reloaded")
	return nil
}

// applyReloadable puts the reloadable settings into effect. instance is zero if Postfix's
// configuration is not known. The previous one then remains in use.
func (a *agent) applyReloadable(settings *Settings, instance postcmd.Instance) {
	if instance != (postcmd.Instance{}) {
		a.instance = instance
	}
	a.logging.level.Set(settings.logLevel)

	aliases, _ := settings.proxyAliases() // validated by Load
	a.proxy.SetAliases(aliases)
	a.approveTables(settings)

	a.current.Store(&Settings{reloadable: settings.reloadable})
	postfix := mta.Settings{
		ConfigDir:      settings.postfixConfig,
		DataDir:        a.settings.Node.DataDir,
		MailVersion:    a.settings.assumedMailVersion(),
		Aliases:        aliases,
		OwnSockets:     len(a.settings.proxymapSockets) > 0,
		SocketApproval: settings.ownReadApproval(),
	}
	a.features.configure(&postfix)
	// This makes the users of the snapshots start over, so it follows the mirrors and the policy that they read.
	a.postfix.Configure(postfix)
}

// reload returns new settings from the same command line and environment, and from the current
// content of the configuration file.
func (s *Settings) reload() (*Settings, error) {
	next := NewSettings()
	var errs []error
	s.Flags.VisitAll(func(flag *pflag.Flag) {
		// Only flags from the command line are marked as changed.
		if flag.Changed {
			errs = append(errs, next.Flags.Set(flag.Name, flag.Value.String()))
		}
	})
	errs = append(errs, next.Load(s.environ))
	return next, errors.Join(errs...)
}

// needRestart returns the names of the settings that differ in next and are not reloadable.
func (s *Settings) needRestart(next *Settings) []string {
	var names []string
	s.Flags.VisitAll(func(flag *pflag.Flag) {
		changed := next.Flags.Lookup(flag.Name).Value.String() != flag.Value.String()
		if changed && !slices.Contains(reloadableFlags, flag.Name) {
			names = append(names, flag.Name)
		}
	})
	return names
}

// currentSettings returns the reloadable settings that are in effect. Any goroutine may call it, but none may modify the result.
func (a *agent) currentSettings() *Settings {
	return a.current.Load()
}
