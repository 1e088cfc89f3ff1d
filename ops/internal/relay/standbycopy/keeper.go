// Package standbycopy keeps the standby copy (fsm/standby) up to date while the agent runs.
//
// The copy is always written as a whole, so a Keeper limits what that costs. It looks for changes four times a second, and pauses
// after each write, so that writing takes at most a twentieth of the time. An unchanged copy only gets a newer modification time.
//
// Invariant: that time never claims more than the node knew. It stands still while the node has no contact with a leader, and while
// the file lacks a change. max_staleness therefore means the same on standby as it does for the agent.
package standbycopy

import (
	"context"
	"maps"
	"os"
	"time"

	"postraft/dict/stale"
	"postraft/fsm/standby"
	"postraft/ops/internal/support/task"
)

const (
	pollInterval = 250 * time.Millisecond

	// pauseFactor is the ratio of a pause to the work before it.
	pauseFactor = 19

	// maxPause keeps one stalled write from delaying the next for hours.
	maxPause = time.Minute

	// retryPause follows a failure. On a nearly full disk, each attempt briefly takes the space that the Raft log needs.
	retryPause = 5 * time.Second
)

// A Keeper maintains the copy in one data directory.
type Keeper struct {
	DataDir  string
	Warnings *task.Warnings

	// Current returns what the copy should hold now, or nil while the node's tables are unusable. It must be cheap.
	Current func() *standby.Copy

	// These fields describe the file as the Keeper has left it.
	fingerprint string      // empty before the first write
	info        os.FileInfo // nil before the first write
	confirmed   time.Time
	rules       map[string]*stale.Rule
}

// Run updates the copy until ctx ends, and then once more, so that a clean stop loses nothing.
func (k *Keeper) Run(ctx context.Context) {
	k.readPrevious()
	for ctx.Err() == nil {
		pause := k.updateAndReport()
		task.Sleep(ctx, pause)
	}
	k.updateAndReport()
}

// readPrevious loads what the previous run of the agent knew, and this one may not know yet. An unreadable copy needs no
// report, because the first update replaces it.
func (k *Keeper) readPrevious() {
	k.confirmed = time.Unix(0, 0)
	k.rules = map[string]*stale.Rule{}
	file, err := standby.Open(k.DataDir)
	if err != nil {
		return
	}
	defer file.Close()
	settings, err := file.Settings()
	if err != nil {
		return
	}
	k.confirmed = file.Confirmed
	maps.Copy(k.rules, settings.Rules)
}

// updateAndReport updates the copy, and returns the time to wait before the next update.
func (k *Keeper) updateAndReport() (pause time.Duration) {
	current := k.Current()
	if current == nil {
		return pollInterval
	}
	began := time.Now()
	err := k.update(*current)
	k.Warnings.Report(task.Failure{Setting: "data_dir", Effect: "the standby copy is out of date"}, err)

	pause = min(pauseFactor*time.Since(began), maxPause)
	if err != nil {
		return max(pause, retryPause)
	}
	return max(pause, pollInterval)
}

// update makes the file equal to current.
func (k *Keeper) update(current standby.Copy) error {
	// The agent may learn of a Postfix instance only when its front end connects. Until then, the previous rule stays.
	maps.Copy(k.rules, current.Rules)
	current.Rules = k.rules

	// A node that has had no contact with a leader since it started does not know the age of its tables.
	if current.Confirmed.IsZero() {
		current.Confirmed = k.confirmed
	}

	var err error
	fingerprint := current.Fingerprint()
	if fingerprint == k.fingerprint && k.isUntouched() {
		err = standby.Confirm(k.DataDir, current.Confirmed)
	} else {
		err = current.Save(k.DataDir)
	}
	if err != nil {
		return err
	}
	k.fingerprint = fingerprint
	k.confirmed = current.Confirmed
	k.info, err = os.Stat(standby.Path(k.DataDir))
	return err
}

// isUntouched reports whether nobody else has removed, replaced or written the file.
func (k *Keeper) isUntouched() bool {
	info, err := os.Stat(standby.Path(k.DataDir))
	if err != nil || k.info == nil {
		return false
	}
	return os.SameFile(info, k.info) && info.Size() == k.info.Size() && info.ModTime().Equal(k.info.ModTime())
}
