package apply

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/cfedit"
	"postraft/ops/internal/postfix/lagfilter"
	"postraft/ops/internal/relay/adopted"
	"postraft/ops/tables"
)

// Postfix must never name a table that the agent does not provide yet, or no longer provides. So the agent gets its new settings in the
// first stage of a migration, and loses its obsolete ones in the last stage of the way back.

// settingsHeader starts the file with the agent's settings.
const settingsHeader = "# Written by postraft adopt for this relay. The agent adds these lists to those of its configuration file.\n"

// mirrorTimeout limits the wait for the agent to write a new mirror.
const mirrorTimeout = 2 * time.Minute

// addingStages returns the stage that provides what Postfix is going to need, if that is anything.
func (r *Relay) addingStages(p *plan.Plan, c *diff.Change) []rollout.Stage {
	if p.IsWayBack() {
		return nil
	}
	// The originals are on disk before any is replaced. The agent expects the raft tables only from the switch on.
	record := c.Record.Clone()
	if !p.Live(r.Host.Agent.Status.Aliases).IsMigrated(p.Record) {
		record.State = adopted.Started
	}
	stage := rollout.Stage{
		Name:   "record the original tables",
		Files:  r.lagFilterFile(c),
		Verify: func(ctx context.Context) error { return r.verifyAgent(ctx, p) },
	}
	maps.DeleteFunc(stage.Files, func(_ string, content []byte) bool { return content == nil })
	stage.Files[r.Host.RecordPath()] = record.Bytes()

	if len(c.AddedSettings) > 0 {
		path := r.Host.Agent.SettingsFile()
		settings := cfedit.ParseMain([]byte(cmp.Or(string(r.disk.Original(path)), settingsHeader)))
		for _, s := range c.AddedSettings {
			settings.AddMember(s.Name, s.Value)
		}
		stage.Files[path] = settings.Bytes()
		stage.Name = "configure the agent"
		stage.Reload = r.config.Agent.Reload
	} else if r.disk.Has(stage.Files) {
		return nil
	}
	return []rollout.Stage{stage}
}

// removingStages returns the stages that remove what Postfix no longer needs, if that is anything.
func (r *Relay) removingStages(p *plan.Plan, c *diff.Change) []rollout.Stage {
	if !p.IsWayBack() {
		return nil
	}
	stage := rollout.Stage{Name: "remove what Postfix no longer needs", Files: r.lagFilterFile(c)}
	for _, path := range r.Host.Agent.Files() {
		settings := cfedit.ParseMain(r.disk.Original(path))
		for _, s := range c.RemovedSettings {
			removeFrom(s, settings)
		}
		switch text := settings.Bytes(); {
		case string(text) == settingsHeader && path == r.Host.Agent.AdoptFile:
			stage.Files[path] = nil
		case !bytes.Equal(text, r.disk.Original(path)):
			stage.Files[path] = text
		}
	}
	if len(c.RemovedSettings) == 0 && r.disk.Has(stage.Files) {
		return nil
	}

	if r.Host.Agent.Err == nil {
		stage.Reload = r.config.Agent.Reload
	}

	// The record forgets a mirror only after the agent has. A run that follows an interrupted one would otherwise take that mirror for
	// one of the operator's own, and leave it.
	record := c.Record.Clone()
	for _, m := range p.ObsoleteMirrors() {
		delete(record.Mirrors, m.Target)
	}
	recording := rollout.Stage{Name: "record the removal", Files: rollout.Files{}}
	r.addRecord(recording.Files, record)
	return []rollout.Stage{stage, recording}
}

// removeFrom removes a setting from a file of the agent. The interval of a source goes with it, because the agent refuses it alone.
func removeFrom(s observe.AgentSetting, file *cfedit.Main) {
	file.RemoveMember(s.Name, s.Value)
	if s.Name != "source" {
		return
	}
	table, _, _ := strings.Cut(s.Value, "=")
	for _, interval := range file.Members("source_interval") {
		if strings.HasPrefix(interval, table+"=") {
			file.RemoveMember("source_interval", interval)
		}
	}
}

// lagFilterFile returns the file of package lagfilter as it should be after a change. It exists only while a setting names it.
func (r *Relay) lagFilterFile(c *diff.Change) rollout.Files {
	var content []byte
	if c.NeedsLagFilter(r.Host.Settings) {
		content = []byte(lagfilter.FileContent)
	}
	return rollout.Files{r.Host.Settings.Path(lagfilter.FileName): content}
}

// addRecord adds the record to the files of a stage. A relay that was never migrated needs none to say that it has left.
func (r *Relay) addRecord(files rollout.Files, record *adopted.Record) {
	path := r.Host.RecordPath()
	if record.State != adopted.Left || r.disk.Original(path) != nil || r.Host.HasLostRecord {
		files[path] = record.Bytes()
	}
}

// createMirrorDir creates the directory of a plan's mirrors for the agent's user, unless it exists.
func (r *Relay) createMirrorDir(p *plan.Plan) error {
	dir := p.Options.MirrorDir
	_, err := os.Stat(dir)
	if err == nil || dir == "" || !slices.ContainsFunc(p.Tables, func(t *plan.Table) bool { return t.Mirror != "" }) {
		return nil
	}
	socket, err := os.Stat(filepath.Join(r.Host.Agent.RunDir, "admin.sock"))
	if err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	if err := os.Chmod(dir, 0o755); err != nil {
		return err
	}
	agent := socket.Sys().(*syscall.Stat_t)
	return os.Lchown(dir, int(agent.Uid), int(agent.Gid))
}

// verifyAgent waits until the agent has written the mirrors of a plan, and makes it read the sources once.
func (r *Relay) verifyAgent(ctx context.Context, p *plan.Plan) error {
	for _, t := range p.Tables {
		if t.Mirror != "" {
			if err := r.awaitMirror(ctx, t.Mirror); err != nil {
				return fmt.Errorf("mirror %s: %w", t.Mirror, err)
			}
		}
		if t.NeedsSource() {
			if _, err := r.config.Agent.SyncSource(ctx, t.RaftTable, tables.ImportOptions{DryRun: true}, func(int64) {}); err != nil {
				return fmt.Errorf("the agent cannot read the source of %s: %w", t.RaftTable, err)
			}
		}
	}
	return r.verifyStamps(ctx, p)
}

func (r *Relay) awaitMirror(ctx context.Context, target string) error {
	var state api.MirrorState
	err := rollout.Retry(ctx, mirrorTimeout, func() error {
		status, err := r.config.Agent.Status(ctx)
		if err != nil {
			return err
		}
		i := slices.IndexFunc(status.Mirrors, func(m api.MirrorState) bool { return m.Target == target })
		if i < 0 {
			state.Error = "the agent does not have this setting"
			return nil
		}
		state = status.Mirrors[i]
		if !state.Current && !state.Stale && state.Error == "" {
			return fmt.Errorf("it was not written within %v", mirrorTimeout)
		}
		return nil
	})
	if err == nil && state.Error != "" {
		return errors.New(state.Error)
	}
	return err
}

// verifyStamps fails unless Postfix can read the stamps of a plan. A missing one would make all lookups in its list fail.
func (r *Relay) verifyStamps(ctx context.Context, p *plan.Plan) error {
	for _, t := range p.Tables {
		name := p.StampOf(t)
		if name == "" {
			continue
		}
		if _, err := load.Postfix(ctx, r.postfix, name, []string{"key"}); err != nil {
			return fmt.Errorf("the agent has not built %s; restart it if it runs an earlier version: %w", name, err)
		}
	}
	return nil
}
