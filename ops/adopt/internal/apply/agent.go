package apply

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"strings"

	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/postfix/cfedit"
	"postraft/ops/postfix/lagfilter"
)

// This file has the stages that change the agent's configuration.
//
// Invariant: Postfix never names a table that the agent does not provide. So the agent gets its new settings before Postfix is switched to
// raft tables, and loses its obsolete ones only after Postfix has been switched back.
//
// The stages also write the record. The agent reads it too, and warns if Postfix does not use the tables that it lists.

// settingsHeader starts the file with the agent's settings.
const settingsHeader = "# Written by postraft adopt for this relay. The agent adds these lists to those of its configuration file.\n"

// configureAgentStages returns the stage that provides what Postfix needs after a migration, or none if that is already in place.
func (r *Relay) configureAgentStages(p *plan.Plan, c *diff.Change) []rollout.Stage {
	files := rollout.Files{r.Host.RecordPath(): r.initialRecord(p, c).Bytes()}
	if c.NeedsLagFilter(r.Host.Settings) {
		files[r.lagFilterPath()] = []byte(lagfilter.FileContent)
	}
	verify := func(ctx context.Context) error { return r.verifyAgent(ctx, p) }

	if len(c.AddedSettings)+len(c.RemovedSettings) > 0 {
		// Postfix may still be reading an obsolete mirror, but depends on none of the other settings that a migration removes.
		removed := slices.Clone(c.RemovedSettings)
		for _, m := range p.ObsoleteMirrors() {
			removed = slices.DeleteFunc(removed, func(s observe.AgentSetting) bool { return strings.HasSuffix(s.Value, "="+m.Target) })
		}
		files[r.Host.Agent.SettingsFile()] = r.settingsAfter(removed, c.AddedSettings)
		return []rollout.Stage{{Name: "configure the agent", Files: files, Reload: r.config.Agent.Reload, Verify: verify}}
	}
	if r.disk.Has(files) {
		return nil
	}
	return []rollout.Stage{{Name: "record the original tables", Files: files, Verify: verify}}
}

// initialRecord returns the record that is written before Postfix is changed, so that an interrupted migration can be reverted. In a first
// migration its state is Started, because the agent would otherwise warn that Postfix does not use the raft tables yet.
func (r *Relay) initialRecord(p *plan.Plan, c *diff.Change) *migration.Record {
	record := c.Record.Clone()
	if !p.CurrentConfiguration(r.Host.Agent.Status.Aliases).IsMigrated(p.Record) {
		record.State = migration.Started
	}
	return record
}

// settingsAfter returns the new text of the file in which migrations keep the agent's settings.
func (r *Relay) settingsAfter(removed, added []observe.AgentSetting) []byte {
	text := cmp.Or(string(r.disk.Original(r.Host.Agent.SettingsFile())), settingsHeader)
	settings := cfedit.ParseMain([]byte(text))
	for _, s := range removed {
		removeSetting(settings, s)
	}
	for _, s := range added {
		settings.AddMember(s.Name, s.Value)
	}
	return settings.Bytes()
}

// removeMirrorsStages returns the stages with which a migration removes the settings of obsolete mirrors, once Postfix no longer reads them.
func (r *Relay) removeMirrorsStages(c *diff.Change, obsolete []api.MirrorState) []rollout.Stage {
	if len(obsolete) == 0 {
		return nil
	}
	files := r.filesAfterRemoval(c)
	files[r.Host.Agent.SettingsFile()] = r.settingsAfter(c.RemovedSettings, c.AddedSettings)
	return r.removalStages(c, files, withoutMirrors(c.Record, obsolete))
}

// removeAllSettingsStages returns the stages with which a revert removes all that the migration has added to the agent's settings.
func (r *Relay) removeAllSettingsStages(c *diff.Change, obsoleteMirrors []api.MirrorState) []rollout.Stage {
	record := withoutMirrors(c.Record, obsoleteMirrors)
	clear(record.WatchedFiles)
	return r.removalStages(c, r.filesAfterRemoval(c), record)
}

// removalStages returns one stage that writes the agent's files, and another that writes the record. It returns none if there is nothing to
// remove.
//
// A mirror leaves the record only after it has left the agent. After an interruption between the two, the next run would otherwise take it
// for one that the operator has set up, and keep it.
func (r *Relay) removalStages(c *diff.Change, agentFiles rollout.Files, record *migration.Record) []rollout.Stage {
	if len(c.RemovedSettings) == 0 && r.disk.Has(agentFiles) {
		return nil
	}
	removal := rollout.Stage{Name: "remove what Postfix no longer needs", Files: agentFiles}
	if r.Host.Agent.Err == nil {
		removal.Reload = r.config.Agent.Reload
	}
	recording := rollout.Stage{Name: "record the removal", Files: rollout.Files{}}
	r.addRecord(recording.Files, record)
	return []rollout.Stage{removal, recording}
}

func withoutMirrors(record *migration.Record, mirrors []api.MirrorState) *migration.Record {
	record = record.Clone()
	for _, m := range mirrors {
		delete(record.Mirrors, m.Target)
	}
	return record
}

// filesAfterRemoval returns the agent's files without the obsolete settings. As always in rollout.Files, a nil content deletes its file.
func (r *Relay) filesAfterRemoval(c *diff.Change) rollout.Files {
	files := rollout.Files{r.lagFilterPath(): nil}
	if c.NeedsLagFilter(r.Host.Settings) {
		files[r.lagFilterPath()] = []byte(lagfilter.FileContent)
	}
	for _, path := range r.Host.Agent.Files() {
		before := r.disk.Original(path)
		settings := cfedit.ParseMain(before)
		for _, s := range c.RemovedSettings {
			removeSetting(settings, s)
		}
		after := settings.Bytes()
		isOnlyHeaderLeft := path == r.Host.Agent.AdoptFile && string(after) == settingsHeader
		if isOnlyHeaderLeft {
			files[path] = nil
		} else if !bytes.Equal(after, before) {
			files[path] = after
		}
	}
	return files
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

// lagFilterPath returns the path of the table with which local(8) and virtual(8) defer mail while a mirror lags. The file exists only
// while Postfix's configuration names it.
func (r *Relay) lagFilterPath() string {
	return r.Host.Settings.Path(lagfilter.FileName)
}

// addRecord adds the record to the files of a stage. Reverting a relay that was never migrated creates no record.
func (r *Relay) addRecord(files rollout.Files, record *migration.Record) {
	path := r.Host.RecordPath()
	isReverted := record.State == migration.Reverted
	wasMigrated := r.disk.Original(path) != nil || r.Host.HasLostRecord
	if !isReverted || wasMigrated {
		files[path] = record.Bytes()
	}
}
