// Package standbycopy keeps the standby copy (fsm/standby) up to date while the agent runs.
//
// A Keeper writes as soon as the tables change, and then pauses, so that one write covers a burst of changes. While nothing changes,
// the copy only gets a newer modification time.
//
// Invariant: that time never claims more than the node knew. It stands still while the node has no contact with a leader, and while
// the file lacks a change. max_staleness therefore means the same on standby as it does for the agent.
package standbycopy

import (
	"context"
	"time"

	"postraft/dict/base/wait"
	"postraft/fsm/standby"
	"postraft/ops/host/task"
)

const (
	// confirmInterval is how often an unchanged copy is confirmed, and how long a change of the settings can go unnoticed.
	confirmInterval = time.Second

	// The pause after a write is pauseFactor times as long as the write, so that writing takes at most a twentieth of the time.
	// maxPause keeps one stalled write from delaying the next for hours.
	pauseFactor = 19
	minPause    = 250 * time.Millisecond
	maxPause    = time.Minute

	// retryPause follows a failure. On a nearly full disk, each attempt briefly takes the space that the Raft log needs.
	retryPause = 5 * time.Second
)

// An Agent provides what the copy should hold. Only AwaitChange may block.
type Agent interface {
	// Current returns the agent's settings and all of its tables, or nil while those are unusable. Confirmed is zero until the
	// node has had contact with a leader.
	Current() *standby.Copy

	// AwaitChange returns when the node has applied a log entry after the given index, or when ctx ends.
	AwaitChange(ctx context.Context, index uint64)

	// IsLookedUp reports whether a Postfix instance is known to use a table for more than a cache.
	IsLookedUp(table string) bool
}

// A Keeper maintains the copy in one data directory.
type Keeper struct {
	agent    Agent
	dataDir  string
	warnings *task.Warnings
	writer   *standby.Writer
}

// NewKeeper returns a Keeper, which does nothing until Run is called.
func NewKeeper(agent Agent, dataDir string, warnings *task.Warnings) *Keeper {
	return &Keeper{agent: agent, dataDir: dataDir, warnings: warnings, writer: standby.NewWriter(dataDir)}
}

// Run updates the copy until ctx ends, and then once more, so that a clean stop loses nothing.
func (k *Keeper) Run(ctx context.Context) {
	previous := readPrevious(k.dataDir)
	for ctx.Err() == nil {
		current := k.agent.Current()
		if current == nil {
			wait.Sleep(ctx, minPause)
			continue
		}
		began := time.Now()
		err := k.update(previous, *current)
		pause := min(max(pauseFactor*time.Since(began), minPause), maxPause)
		if err != nil {
			pause = max(pause, retryPause)
		}

		// Waiting for the change first saves an idle agent the wake-up at the end of the pause.
		resume := time.Now().Add(pause)
		untilConfirm, cancel := context.WithTimeout(ctx, confirmInterval)
		k.agent.AwaitChange(untilConfirm, current.State.Index)
		cancel()
		wait.Sleep(ctx, time.Until(resume))
	}
	if current := k.agent.Current(); current != nil {
		k.update(previous, *current) // The warning has the error, and there is no next attempt.
	}
}

// update writes current, unless the previous copy is better. It sets or clears the warning about a failure.
func (k *Keeper) update(previous *previousCopy, current standby.Copy) error {
	next := previous.successor(current, k.agent.IsLookedUp)
	if next == nil {
		return nil
	}
	err := k.writer.Write(next)
	k.warnings.Report(task.Failure{Setting: "data_dir", Effect: "the standby copy is out of date"}, err)
	return err
}
