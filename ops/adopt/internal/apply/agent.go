package apply

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"strings"

	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/internal/postfix/cfedit"
	"postraft/ops/internal/postfix/lagfilter"
	"postraft/ops/internal/relay/adopted"
)

// Postfix must never name a table that the agent does not provide yet, or no longer provides. So the agent gets its new settings in the
// first stage of a migration, and loses its obsolete ones in the last stage of the way back.

// settingsHeader starts the file with the agent's settings.
const settingsHeader = "# Written by postraft adopt for this relay. The agent adds these lists to those of its configuration file.\n"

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
	// The first stage removes no file, because Postfix may still need it.
	maps.DeleteFunc(stage.Files, func(_ string, content []byte) bool { return content == nil })
	stage.Files[r.Host.RecordPath()] = record.Bytes()

	if len(c.AddedSettings)+len(c.RemovedSettings) > 0 {
		path := r.Host.Agent.SettingsFile()
		settings := cfedit.ParseMain([]byte(cmp.Or(string(r.disk.Original(path)), settingsHeader)))
		for _, s := range c.RemovedSettings { // These are fallback copies, on which Postfix does not depend.
			removeSetting(settings, s)
		}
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
			removeSetting(settings, s)
		}
		text := settings.Bytes()
		if path == r.Host.Agent.AdoptFile && string(text) == settingsHeader {
			stage.Files[path] = nil // Nothing but the comment is left.
		} else if !bytes.Equal(text, r.disk.Original(path)) {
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

// removeSetting removes a setting from a file of the agent. The interval of a source goes with it, because the agent refuses it alone.
func removeSetting(file *cfedit.Main, s observe.AgentSetting) {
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
