package adopt

import (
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
	"postraft/ops/tables"
)

// mirrorTimeout limits the wait for the agent to write a new mirror.
const mirrorTimeout = 2 * time.Minute

// An Outcome is the result of Relay.Apply.
type Outcome struct {
	Changed  bool     `json:"changed"`  // a configuration file was replaced
	Verified bool     `json:"verified"` // Postfix is running, and has answered as expected
	Backups  []string `json:"backups"`  // files with the previous configuration

	Notes []string `json:"-"`
}

// IsEmpty reports whether the steps change no configuration.
func (s *Steps) IsEmpty() bool {
	return len(s.FrontEnd)+len(s.Change)+len(s.change.addedWords)+len(s.change.removedWords) == 0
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
func (r *Relay) Apply(ctx context.Context, plan *Plan, steps *Steps) (*Outcome, error) {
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

	stages := slices.Concat(r.addingStages(plan, steps.change), postfixStages, r.removingStages(steps.change))
	err = rollout.Run(ctx, r.disk, stages, r.config.OnStage)
	outcome := &Outcome{Changed: r.disk.IsChanged(), Verified: isRunning, Backups: append([]string{}, r.disk.Backups()...)}
	switch {
	case errors.Is(err, rollout.ErrBusy) && plan.isLeave():
		return nil, api.Errorf(api.Retry, "%v", err).
			Advise("new sessions use the original tables, but keep the agent running, and run the command again to finish")
	case errors.Is(err, rollout.ErrBusy):
		outcome.Notes = append(outcome.Notes, fmt.Sprintf("%v; their tables remain approved until you run this command again", err))
	case err != nil:
		return nil, err
	}
	if !isRunning {
		outcome.Notes = append(outcome.Notes, "Postfix is not running; to verify its lookups, start it and run this command again")
	}
	if plan.isLeave() {
		outcome.Notes = slices.Concat(outcome.Notes, r.deleteMirrors(ctx, plan), plan.lateChanges(ctx, r.config.Agent))
	}
	return outcome, nil
}

// addingStages returns the stage that gives the agent what Postfix is going to need, if that is anything.
func (r *Relay) addingStages(plan *Plan, c change) []rollout.Stage {
	files := rollout.Files{}
	if len(c.records) > 0 {
		path := r.postfixFile(adoptedFileName)
		files[path] = appendRecords(r.disk.Original(path), c.records)
	}
	stage := rollout.Stage{
		Name:   "record the original tables",
		Files:  files,
		Reload: func(context.Context) error { return nil },
		Verify: func(ctx context.Context) error { return r.verifyAgent(ctx, plan) },
	}
	if len(c.addedWords) > 0 {
		text := r.disk.Original(r.agent.File)
		for _, word := range c.addedWords {
			text = rollout.AddWord(text, word)
		}
		files[r.agent.File] = text
		stage.Name = "configure the agent"
		stage.Reload = r.config.Agent.Reload
	}
	if len(files) == 0 {
		return nil
	}
	return []rollout.Stage{stage}
}

// removingStages returns the stage that takes from the agent what Postfix no longer needs, if that is anything.
func (r *Relay) removingStages(c change) []rollout.Stage {
	if len(c.removedWords) == 0 {
		return nil
	}
	text := r.disk.Original(r.agent.File)
	for _, word := range c.removedWords {
		text = rollout.RemoveWord(text, word)
	}
	return []rollout.Stage{{
		Name:   "configure the agent",
		Files:  rollout.Files{r.agent.File: text},
		Reload: r.config.Agent.Reload,
	}}
}

func (r *Relay) stagesWhileStopped(ctx context.Context, _ *Plan, c change) ([]rollout.Stage, error) {
	files, err := r.draft(ctx, slices.Concat(r.Settings.cleanUp, c.connect, c.tables, c.disconnect), nil)
	if err != nil {
		return nil, err
	}
	return []rollout.Stage{{
		Name:   "configure Postfix",
		Files:  files,
		Reload: func(context.Context) error { return nil },
	}}, nil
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
		prepared, err := r.draft(ctx, edits, extra)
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
		switched, err := r.draft(ctx, edits, extra)
		if err != nil {
			return nil, err
		}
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
	last.Files, err = r.draft(ctx, append(edits, c.disconnect...), nil)
	if err != nil {
		return nil, err
	}
	return append(stages, last), nil
}

// removesTablesInUse reports whether processes that are running now may lose a table by a change. They keep the files that they
// have opened, but not a proxied table.
func (p *Plan) removesTablesInUse(c change) bool {
	if p.Settings.IsUnfinished() {
		return true
	}
	if p.isLeave() {
		return len(c.tables)+len(c.disconnect) > 0
	}
	return slices.ContainsFunc(p.Shared(), func(t *Table) bool {
		_, isProxied := t.Proxied()
		return isProxied
	})
}

// approvalsDuringChange returns the proxied tables that Postfix uses before or after the change.
func (p *Plan) approvalsDuringChange() approvals {
	extra := maps.Clone(p.Settings.unfinished)
	extra.add("proxy_read_maps", probeTable)
	for _, t := range p.Tables {
		for _, u := range t.Uses {
			if t.Raft != "" || t.Name.Type == dict.RaftType {
				extra.add(u.approvalParam(), raftPrefix+t.raftTable())
			}
			if t.Raft != "" && u.Proxied {
				extra.add(u.approvalParam(), "proxy:"+strings.ReplaceAll(t.Name.String(), "$", "$$"))
			}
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
	return nil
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
		if !state.Current && state.Error == "" {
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
	if err == nil || !slices.ContainsFunc(plan.Tables, func(t *Table) bool { return t.Mirror != "" }) {
		return nil
	}
	socket, err := os.Stat(filepath.Join(r.runDir(), "admin.sock"))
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
		for _, path := range []string{target.Map, target.Map + dict.DatabaseSuffix(typ)} {
			if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
				notes = append(notes, fmt.Sprintf("a mirror is no longer in use, but could not be deleted: %v", err))
			}
		}
	}
	return notes
}
