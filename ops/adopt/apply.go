package adopt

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

	"postraft/dict"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/cfedit"
	"postraft/ops/internal/postfix/stamp"
	"postraft/ops/internal/relay/adopted"
	"postraft/ops/tables"
)

// mirrorTimeout limits the wait for the agent to write a new mirror.
const mirrorTimeout = 2 * time.Minute

// settingsHeader starts the file with the agent's settings.
const settingsHeader = "# Written by postraft adopt for this relay. The agent adds these lists to those of its configuration file.\n"

// An Outcome is the result of Relay.Apply.
type Outcome struct {
	Changed  bool     `json:"changed"`  // a configuration file was replaced, or an edit was carried over
	Verified bool     `json:"verified"` // Postfix is running, and has answered as expected
	Backups  []string `json:"backups"`  // files with the previous configuration

	Notes []string `json:"-"`
}

// IsEmpty reports whether the steps change neither the configuration nor a table that is already migrated.
func (s *Steps) IsEmpty() bool {
	return len(s.FrontEnd)+len(s.Change)+len(s.change.addedSettings)+len(s.change.removedSettings)+len(s.FileEdits) == 0
}

// IsUnfinished reports whether an earlier Relay.Apply has stopped halfway.
func (s *Settings) IsUnfinished() bool {
	return len(s.cleanUp) > 0
}

// Apply changes and reloads the configurations for a plan whose tables have been imported or exported, and verified. If it fails, it
// restores them. Mail flows after each of its stages:
//
//  1. The agent gets its new settings, and writes the mirrors.
//  2. Postfix gets the front end, and approves both the previous and the new tables. The new ones are verified before any use.
//  3. Postfix switches to the new tables, and its processes with the previous ones exit.
//  4. What only those processes needed is removed: approvals, and on the way back the front end and the mirrors.
//
// Before that it carries over the edits of original files, on which mail may depend. If one is refused, it still repairs the
// configuration, and then returns that error.
func (r *Relay) Apply(ctx context.Context, plan *Plan, steps *Steps) (*Outcome, error) {
	copyErr := r.updateCopies(ctx, steps.copyUpdates)
	editErr := r.carryOver(ctx, steps.fileEdits)
	outcome, err := r.reconfigure(ctx, plan, steps)
	if err != nil {
		return nil, err
	}
	r.askForCheck(ctx)
	if copyErr != nil {
		return nil, copyErr
	}
	if editErr != nil {
		return nil, editErr
	}
	outcome.Changed = outcome.Changed || len(steps.FileEdits) > 0
	if plan.isLeave() {
		outcome.Notes = append(outcome.Notes, r.finishLeave(ctx, plan)...)
	}
	return outcome, nil
}

// finishLeave deletes the files that the way back has made obsolete, and returns notes for the operator.
func (r *Relay) finishLeave(ctx context.Context, plan *Plan) []string {
	notes := slices.Concat(r.deleteMirrors(ctx, plan), plan.deleteCopies())
	if r.Status.Leader == "" || plan.last.warning != "" {
		return notes
	}
	r.forgetSources(ctx, plan)
	return append(notes, plan.lateChanges(ctx, r.config.Agent)...)
}

// reconfigure runs the stages of Apply.
func (r *Relay) reconfigure(ctx context.Context, plan *Plan, steps *Steps) (*Outcome, error) {
	if err := r.disk.CheckUnchanged(); err != nil {
		return nil, api.Errorf(api.Retry, "%v", err).Advise("the configuration was not changed; run the command again")
	}
	isRunning, err := r.master.IsRunning(ctx)
	if err != nil {
		return nil, fmt.Errorf("ask whether Postfix is running: %w", err)
	}
	if err := r.createMirrorDir(plan); err != nil {
		return nil, api.Errorf(api.Config, "create the directory for mirrors: %v", err).Advise("choose another one with --mirror-dir")
	}
	planStages := r.stagesWhileRunning
	if !isRunning {
		planStages = r.stagesWhileStopped
	}
	postfixStages, err := planStages(ctx, plan, steps.change)
	if err != nil {
		return nil, err
	}

	stages := slices.Concat(r.addingStages(plan, steps.change), postfixStages, r.removingStages(plan, steps.change))
	err = rollout.Run(ctx, r.disk, stages, r.config.OnStage)
	outcome := &Outcome{Changed: r.disk.IsChanged(), Verified: isRunning, Backups: append([]string{}, r.disk.Backups()...)}
	switch {
	case errors.Is(err, rollout.ErrBusy) && plan.isLeave():
		return nil, api.Errorf(api.Retry, "%v", err).
			Advise("new sessions use the original tables, but keep the agent running, and run the command again to finish")
	case errors.Is(err, rollout.ErrBusy):
		outcome.Notes = append(outcome.Notes, fmt.Sprintf("%v; their tables remain approved until you run this command again", err))
	case err != nil:
		if recordErr := r.recordRollback(ctx); recordErr != nil {
			return nil, errors.Join(err, recordErr)
		}
		return nil, err
	}
	if !isRunning {
		outcome.Notes = append(outcome.Notes, "Postfix is not running; to verify its lookups, start it and run this command again")
	}
	return outcome, nil
}

// addingStages returns the stage that provides what Postfix is going to need, if that is anything.
func (r *Relay) addingStages(plan *Plan, c change) []rollout.Stage {
	if plan.isLeave() {
		return nil
	}
	// The originals are on disk before any is replaced. The agent expects the raft tables only from the switch on.
	record := c.record.Clone()
	if !plan.live(r.Status.Aliases).IsMigrated(plan.record) {
		record.State = adopted.Started
	}
	stage := rollout.Stage{
		Name:   "record the original tables",
		Files:  r.companionsAfter(c),
		Verify: func(ctx context.Context) error { return r.verifyAgent(ctx, plan) },
	}
	maps.DeleteFunc(stage.Files, func(_ string, content []byte) bool { return content == nil })
	stage.Files[r.Settings.file(adopted.RecordFile)] = record.Bytes()

	if len(c.addedSettings) > 0 {
		path := r.agent.settingsFile()
		settings := cfedit.ParseMain([]byte(cmp.Or(string(r.disk.Original(path)), settingsHeader)))
		for _, s := range c.addedSettings {
			settings.AddMember(s.name, s.value)
		}
		stage.Files[path] = settings.Bytes()
		stage.Name = "configure the agent"
		stage.Reload = r.config.Agent.Reload
	} else if r.disk.Has(stage.Files) {
		return nil
	}
	return []rollout.Stage{stage}
}

// companionsAfter returns the companion files as they should be after a change.
func (r *Relay) companionsAfter(c change) rollout.Files {
	d := r.Settings.newDraft(c.record)
	d.apply(c.tables)
	files := rollout.Files{}
	for name, content := range companionFiles() {
		files[r.Settings.file(name)] = nil
		if d.mentions(name) {
			files[r.Settings.file(name)] = []byte(content)
		}
	}
	return files
}

// removingStages returns the stages that remove what Postfix no longer needs, if that is anything.
func (r *Relay) removingStages(plan *Plan, c change) []rollout.Stage {
	if !plan.isLeave() {
		return nil
	}
	stage := rollout.Stage{Name: "remove what Postfix no longer needs", Files: r.companionsAfter(c)}
	for _, path := range r.agent.files() {
		settings := cfedit.ParseMain(r.disk.Original(path))
		for _, s := range c.removedSettings {
			s.removeFrom(settings)
		}
		switch text := settings.Bytes(); {
		case string(text) == settingsHeader && path == r.agent.AdoptFile:
			stage.Files[path] = nil
		case !bytes.Equal(text, r.disk.Original(path)):
			stage.Files[path] = text
		}
	}
	if len(c.removedSettings) == 0 && r.disk.Has(stage.Files) {
		return nil
	}

	if r.agent.unreachable == nil {
		stage.Reload = r.config.Agent.Reload
	}

	// The record forgets a mirror only after the agent has. A run that follows an interrupted one would otherwise take that mirror for
	// one of the operator's own, and leave it.
	record := c.record.Clone()
	for _, m := range plan.obsoleteMirrors() {
		delete(record.Mirrors, m.Target)
	}
	recording := rollout.Stage{Name: "record the removal", Files: rollout.Files{}}
	r.addRecord(recording.Files, record)
	return []rollout.Stage{stage, recording}
}

// addRecord adds the record to the files of a stage. A relay that was never migrated needs none to say that it has left.
func (r *Relay) addRecord(files rollout.Files, record *adopted.Record) {
	path := r.Settings.file(adopted.RecordFile)
	if record.State != adopted.Left || r.disk.Original(path) != nil || r.hasLostRecord {
		files[path] = record.Bytes()
	}
}

func (r *Relay) stagesWhileStopped(ctx context.Context, _ *Plan, c change) ([]rollout.Stage, error) {
	files, err := r.draftFiles(ctx, c, slices.Concat(r.Settings.cleanUp, c.connect, c.tables, c.disconnect), nil)
	if err != nil {
		return nil, err
	}
	r.addRecord(files, c.record)
	return []rollout.Stage{{Name: "configure Postfix", Files: files}}, nil
}

// stagesWhileRunning always has a stage that reloads Postfix, because an earlier run may have been killed just before it did.
func (r *Relay) stagesWhileRunning(ctx context.Context, plan *Plan, c change) ([]rollout.Stage, error) {
	verify := func(ctx context.Context) error { return r.verifyLookups(ctx, plan) }
	drain := func(ctx context.Context) error { return r.master.Drain(ctx, r.config.Wait) }
	edits := slices.Concat(r.Settings.cleanUp, c.connect)
	extra := plan.approvalsDuringChange()
	last := rollout.Stage{Name: "reload Postfix, and verify its lookups", Reload: r.master.Reload, Verify: verify}
	var stages []rollout.Stage

	if len(c.connect)+len(c.tables) > 0 {
		prepared, err := r.draftFiles(ctx, c, slices.Concat(edits, c.trial, plan.ownListEdits(c)), extra)
		if err != nil {
			return nil, err
		}
		stages = append(stages, rollout.Stage{
			Name:   "prepare Postfix, and test the new tables",
			Files:  prepared,
			Reload: r.master.Reload,
			Verify: func(ctx context.Context) error { return r.verifyPrepared(ctx, plan) },
		})
		last.DrainOnUndo = drain
	}

	edits = append(edits, c.tables...)
	if plan.removesTablesInUse(c) {
		switched, err := r.draftFiles(ctx, c, edits, extra)
		if err != nil {
			return nil, err
		}
		r.addRecord(switched, c.record)
		stages = append(stages, rollout.Stage{
			Name:        "switch Postfix, and wait for its current sessions",
			Files:       switched,
			Reload:      r.master.Reload,
			Drain:       drain,
			DrainOnUndo: drain,
		})
		last.DrainOnUndo = nil
	}

	var err error
	last.Files, err = r.draftFiles(ctx, c, append(edits, c.disconnect...), nil)
	if err != nil {
		return nil, err
	}
	r.addRecord(last.Files, c.record)
	return append(stages, last), nil
}

// removesTablesInUse reports whether processes that are running now may lose a table by a change. They keep the files that they
// have opened, but not a proxied table.
func (p *Plan) removesTablesInUse(c change) bool {
	if p.Settings.IsUnfinished() || slices.ContainsFunc(p.repaired, func(r reversion) bool { return r.use.Proxied }) {
		return true
	}
	if p.isLeave() {
		return len(c.tables)+len(c.disconnect) > 0
	}
	return slices.ContainsFunc(p.Tables, func(t *Table) bool {
		_, isProxied := t.Proxied()
		return isProxied && (t.Raft != "" || t.isRevised())
	})
}

// approvalsDuringChange returns the proxied tables that Postfix uses before or after the change.
func (p *Plan) approvalsDuringChange() approvals {
	extra := maps.Clone(p.Settings.unfinished)
	extra.add("proxy_read_maps", probeTable)
	for _, t := range p.Tables {
		for _, u := range t.Uses {
			if t.raftTable() != "" {
				extra.add(u.approvalParam(), raftPrefix+t.raftTable())
			}
			if t.Raft != "" && u.Proxied {
				extra.add(u.approvalParam(), "proxy:"+strings.ReplaceAll(t.Name.String(), "$", "$$"))
			}
		}
	}
	for _, r := range p.repaired {
		if r.use.Proxied {
			extra.add(r.use.approvalParam(), "proxy:"+strings.ReplaceAll(r.table.Name.String(), "$", "$$"))
		}
	}
	return extra
}

// verifyAgent waits until the agent has written the mirrors of a plan, and makes it read the sources once.
func (r *Relay) verifyAgent(ctx context.Context, plan *Plan) error {
	for _, t := range plan.Tables {
		if t.Mirror != "" {
			if err := r.awaitMirror(ctx, t.Mirror); err != nil {
				return fmt.Errorf("mirror %s: %w", t.Mirror, err)
			}
		}
		if t.Raft != "" && t.isOnServer() && t.otherSource == "" {
			if _, err := r.config.Agent.SyncSource(ctx, t.Raft, tables.ImportOptions{DryRun: true}, func(int64) {}); err != nil {
				return fmt.Errorf("the agent cannot read the source of %s: %w", t.Raft, err)
			}
		}
	}
	return r.verifyStamps(ctx, plan)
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

// createMirrorDir creates the directory of a plan's mirrors for the agent's user, unless it exists.
func (r *Relay) createMirrorDir(plan *Plan) error {
	dir := plan.Options.MirrorDir
	_, err := os.Stat(dir)
	if err == nil || dir == "" || !slices.ContainsFunc(plan.Tables, func(t *Table) bool { return t.Mirror != "" }) {
		return nil
	}
	socket, err := os.Stat(filepath.Join(r.agent.RunDir, "admin.sock"))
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

// deleteMirrors deletes the files of the mirrors that the way back has removed from the agent. It returns notes about failures.
func (r *Relay) deleteMirrors(ctx context.Context, plan *Plan) (notes []string) {
	for _, m := range plan.obsoleteMirrors() {
		target, _ := dict.ParseName(m.Target)         // The agent has accepted it.
		typ, _ := r.postfix.DatabaseType(ctx, target) // After an error, only the text is deleted.
		paths := []string{target.Map, target.Map + dict.DatabaseSuffix(typ)}
		for _, suffix := range stamp.FileSuffixes() {
			paths = append(paths, stamp.Path(target.Map)+suffix)
		}
		for _, path := range paths {
			if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
				notes = append(notes, fmt.Sprintf("a mirror is no longer in use, but could not be deleted: %v", err))
			}
		}
	}
	return notes
}
