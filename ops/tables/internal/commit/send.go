package commit

import (
	"context"
	"errors"
	"fmt"

	"postraft/cluster/clustererr"
	"postraft/fsm"
	"postraft/ops/tables/changeset"
)

// This file sends a change to the state machine, in the form that form.go chooses.
//
// Invariant: of all the log entries that a commit sends, only the last one changes a table.

// An UpgradeError means that some node does not support the command level of a change.
type UpgradeError struct {
	Cause   error  // names the nodes
	Purpose string // what they cannot do, such as "change several entries atomically"
}

// Error implements error.
func (e *UpgradeError) Error() string {
	return fmt.Sprintf("%v; to %s, upgrade all relays", e.Cause, e.Purpose)
}

// Send replicates the change, which must not be used afterwards. It returns fsm.ErrConflict if a dependency no longer holds.
func (c *Change) Send(ctx context.Context) (fsm.Result, error) {
	switch chosen := c.chooseForm(); chosen {
	case formCommand:
		return c.Log.ApplyIf(ctx, c.Way, c.requiredVersions(), c.Command)
	case formWrite:
		return c.sendWrite(ctx)
	default:
		return c.sendStaged(ctx, chosen)
	}
}

// sendWrite sends a change in formWrite, which has exactly one key.
func (c *Change) sendWrite(ctx context.Context) (fsm.Result, error) {
	table := c.Tables[0]
	write := fsm.Op{Kind: fsm.OpUpdate, Way: c.Way, Table: table.Name}
	for change := range table.Writes {
		write.Key = change.Key
		write.Value = change.New
	}
	if write.Value == nil {
		write.Kind = fsm.OpDelete
	}
	result, err := c.Log.WriteOne(ctx, write, c.requiredVersions())
	if err != nil {
		return result, err
	}

	_, err = result.OpStatus(table.Name)
	return result, err
}

// sendStaged sends the change in chunks, and then the command that applies them.
func (c *Change) sendStaged(ctx context.Context, chosen form) (fsm.Result, error) {
	stage, err := c.buildStage(chosen)
	if err != nil {
		return fsm.Result{}, err
	}
	if stage.isUnconditional() {
		c.releaseEntries() // This stage cannot conflict, so nothing will need the entries again.
	}
	purpose := stage.purpose()
	result, err := c.Log.sendStage(ctx, c.Way, stage)
	if errors.Is(err, clustererr.ErrRefused) {
		return result, &UpgradeError{Cause: err, Purpose: purpose}
	}
	return result, err
}

func (c *Change) buildStage(chosen form) (*stage, error) {
	switch chosen {
	case formWhole:
		return c.wholeStage(), nil
	case formDifference:
		return c.differenceStage()
	case formEdit:
		return c.editStage()
	default:
		return c.commitStage()
	}
}

// requiredVersions returns the version of each table on the whole of which the change depends, by name.
func (c *Change) requiredVersions() map[string]uint64 {
	versions := map[string]uint64{}
	for name, dependency := range c.Dependencies {
		if dependency.WholeTable {
			versions[name] = changeset.VersionOf(c.table(name))
		}
	}
	return versions
}

// releaseEntries lets go of everything that refers to the new entries, so that they are freed while they are sent.
func (c *Change) releaseEntries() {
	for _, table := range c.Tables {
		*table = Table{Name: table.Name, Action: table.Action, Writes: changeset.None}
	}
	if c.OnRelease != nil {
		c.OnRelease()
	}
}
