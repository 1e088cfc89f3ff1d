package adopt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/proxy"
)

// defaultMirrorDir is the directory for mirrors that the systemd unit lets the agent write.
const defaultMirrorDir = "/var/lib/postraft-mirrors"

// RelayConfig is the configuration of a Relay. All fields are required.
type RelayConfig struct {
	Steps   StepsConfig
	Agent   *client.Client    // on this host
	Wait    time.Duration     // for the SMTP sessions that use the previous tables
	OnStage func(name string) // is told what happens next
}

// A Relay is the Postfix instance and the agent of this host, whose configurations it can change.
type Relay struct {
	Settings *Settings
	Status   api.Status // of the agent

	config  RelayConfig
	postfix proxy.Postfix
	master  rollout.Master
	agent   api.AgentConfiguration // zero if the agent runs an earlier version
	disk    *rollout.Disk
	lock    *os.File
}

// OpenRelay reads the configurations, and keeps other migrations from changing them until Close. It needs root.
func OpenRelay(ctx context.Context, config RelayConfig) (*Relay, error) {
	if os.Geteuid() != 0 {
		return nil, api.Errorf(api.Denied, "only root can reconfigure and reload Postfix").Advise("run this command as root")
	}
	values, err := proxy.Postconf(ctx, config.Steps.ConfigDir, "-x", "config_directory", "queue_directory")
	if err != nil {
		return nil, api.Errorf(api.Config, "read the configuration of Postfix: %v", err).
			Advise("install Postfix, or choose another configuration with --config-dir")
	}
	r := &Relay{
		config:  config,
		postfix: proxy.Commands(config.Steps.ConfigDir),
		master:  rollout.Master{ConfigDir: values["config_directory"], QueueDir: values["queue_directory"]},
	}
	r.lock, err = lockDirectory(r.master.ConfigDir)
	if err != nil {
		return nil, err
	}
	if err := r.read(ctx); err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

func lockDirectory(path string) (*os.File, error) {
	dir, err := os.Open(path)
	if err != nil {
		return nil, api.Errorf(api.Config, "%v", err)
	}
	err = syscall.Flock(int(dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		dir.Close()
		return nil, api.Errorf(api.Retry, "another postraft adopt --apply is working on %s", path).Advise("wait until it has finished")
	}
	// On a file system without locks, rollout.Disk still notices the changes of others.
	return dir, nil
}

func (r *Relay) read(ctx context.Context) (err error) {
	r.Status, err = r.config.Agent.Status(ctx)
	if err != nil {
		return err
	}
	r.config.Steps.Aliases = r.Status.Aliases
	r.agent, err = r.config.Agent.Configuration(ctx)
	if err != nil && !api.HasKind(err, api.Usage) {
		return err
	}

	// The files are read before the settings, so that a change in between is noticed.
	paths := []string{r.postfixFile("main.cf"), r.postfixFile("master.cf"), r.postfixFile(adoptedFileName)}
	if r.hasAgentFile() {
		paths = append(paths, r.agent.File)
	}
	r.disk, err = rollout.Open(paths...)
	if err != nil {
		return api.Errorf(api.Config, "%v", err)
	}
	r.Settings, err = Read(ctx, r.postfix)
	if err != nil {
		return api.Errorf(api.Config, "%v", err).Advise("correct the configuration, or choose another with --config-dir")
	}
	return nil
}

// Close lets other migrations run.
func (r *Relay) Close() {
	r.lock.Close()
}

func (r *Relay) postfixFile(name string) string {
	return filepath.Join(r.master.ConfigDir, name)
}

func (r *Relay) runDir() string {
	return cmp.Or(r.config.Steps.RunDir, api.DefaultRunDir)
}

// hasAgentFile reports whether the agent's configuration is a regular file, or one that can be created.
func (r *Relay) hasAgentFile() bool {
	if r.agent.File == "" {
		return false
	}
	info, err := os.Stat(r.agent.File)
	if errors.Is(err, os.ErrNotExist) {
		info, err = os.Stat(filepath.Dir(r.agent.File))
		return err == nil && info.IsDir()
	}
	return err == nil && info.Mode().IsRegular()
}

// whyFixed returns why a setting of the agent cannot be changed, or "" if it can.
func (r *Relay) whyFixed(setting string) string {
	switch {
	case r.agent.File == "":
		return "the agent runs an earlier version"
	case !r.hasAgentFile():
		return "the agent has no configuration file"
	case slices.Contains(r.agent.Fixed, setting):
		return fmt.Sprintf("the agent's command line or environment overrides the setting %s", setting)
	default:
		return ""
	}
}

// mirrorDir returns the directory for new mirrors. An agent besides the packaged one gets a directory of its own.
func (r *Relay) mirrorDir() string {
	if r.config.Steps.RunDir == "" {
		return defaultMirrorDir
	}
	return r.agent.DataDir + "-mirrors"
}

// NewPlan is like the function NewPlan, for a migration that Apply carries out.
func (r *Relay) NewPlan(options Options) (*Plan, error) {
	options.Apply = true
	options.Mirrors = r.Status.Mirrors
	options.MirrorDir = cmp.Or(options.MirrorDir, r.mirrorDir())
	whyNoMirrors := r.whyFixed("mirror")
	if options.NoMirrors {
		whyNoMirrors = "--no-mirrors was given"
	}
	if whyNoMirrors != "" {
		options.MirrorDir = ""
	} else if !plainWord.MatchString(options.MirrorDir) || slices.Contains([]byte(options.MirrorDir), ',') {
		return nil, api.Errorf(api.Config, "main.cf cannot hold the directory %q", options.MirrorDir).
			Advise("choose one without white space and special characters with --mirror-dir")
	}

	plan, err := newPlan(r.Settings, options, whyNoMirrors)
	if err != nil {
		return nil, err
	}
	if why := r.whyFixed("source"); why != "" {
		for _, t := range plan.Shared() {
			if isServerTable(t.Name) {
				t.exclude("it needs a source in postraft.cf, but "+why, helpPassthrough)
			}
		}
	}
	return plan, nil
}

// NewLeave is like NewLeaveWithOptions, for a migration that Apply carries out.
func (r *Relay) NewLeave(names map[string]string) (*Plan, error) {
	return NewLeaveWithOptions(r.Settings, Options{Apply: true, Names: names, Mirrors: r.Status.Mirrors}, r.Status.Aliases)
}

// Steps returns what Apply would change. It fails if Apply certainly would.
func (r *Relay) Steps(ctx context.Context, plan *Plan) (*Steps, error) {
	if plan.isLeave() {
		steps := plan.LeaveSteps(r.config.Steps)
		return steps, r.checkWords(steps.change.removedWords)
	}

	steps, err := plan.steps(ctx, plan.Verified(), r.config.Steps)
	if err != nil {
		return nil, err
	}
	if program := r.Settings.frontEnd(); len(steps.change.connect) > 0 && !r.Settings.hasDaemon(program) {
		return nil, api.Errorf(api.Config, "the front end %s is missing", r.Settings.daemonPath(program)).
			Advise("nothing was changed; install it with the package or make install")
	}
	if err := r.checkTablesExist(plan); err != nil {
		return nil, err
	}
	return steps, r.checkWords(steps.change.addedWords)
}

func (r *Relay) checkWords(words []rollout.Word) error {
	for _, word := range words {
		if why := r.whyFixed(word.Setting); why != "" {
			return api.Errorf(api.Config, "cannot change %s %s, because %s", word.Setting, word.Text, why).
				Advise("nothing was changed; move the setting to postraft.cf and restart the agent, or migrate without --apply")
		}
	}
	return nil
}

// checkTablesExist returns an error if main.cf already names a raft table that the cluster lacks.
func (r *Relay) checkTablesExist(plan *Plan) error {
	exists := map[string]bool{}
	for _, info := range r.Status.Tables {
		exists[info.Name] = true
	}
	for _, t := range plan.Shared() {
		exists[t.Raft] = true
	}
	for _, t := range plan.Tables {
		if t.serves != "" && !exists[t.serves] && !t.Uses[0].cache {
			return api.Errorf(api.NoTable, "%s needs the raft table %s, which does not exist", t.Uses[0].Place, t.serves).
				Advise("nothing was changed; create it with postraft table import, or remove it from the configuration")
		}
	}
	return nil
}
