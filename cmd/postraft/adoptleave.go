package main

import (
	"context"
	"fmt"

	"postraft/ops/api"
	"postraft/ops/adopt"
)

// runLeave carries out postraft adopt --leave.
func (d *adoption) runLeave(ctx context.Context) error {
	settings, err := d.readSettings(ctx)
	if err != nil {
		return err
	}
	status, err := d.client().Status(ctx)
	if err != nil {
		return err
	}
	d.status = &status
	if d.plan, err = adopt.NewLeave(settings, d.opts.Names, status.Aliases); err != nil {
		return err
	}
	var size int64
	for _, t := range status.Tables {
		size += t.Bytes
	}
	client := d.bulkClient(size)
	if err := d.plan.CompareFiles(ctx, d.postfix, client); err != nil {
		return err
	}
	if d.yes {
		if err := d.plan.Export(ctx, d.postfix, client, d.configDir); err != nil {
			return err
		}
		d.imported = true
	}
	if d.yes || d.lines == "change" {
		if err := d.verifyPlan(ctx, client); err != nil {
			return err
		}
	}
	for _, t := range d.plan.Tables {
		if d.lines == "change" && !t.Cache && (t.State != adopt.Equal || !t.Check.Equal()) {
			return api.Errorf(api.BadData, "%s does not answer as the raft table %s does", t.Name, t.Raft).
				Advise("write its files first: postraft adopt --leave --yes")
		}
	}
	d.steps = d.plan.LeaveSteps(d.stepsConfig)
	d.steps.Notes = append(d.steps.Notes, d.plan.Leftovers(ctx, d.postfix, d.stepsConfig, status.Mirrors)...)
	if err := d.print(); err != nil {
		return err
	}
	if len(d.plan.Verified()) < len(d.plan.Tables) {
		return api.Errorf(api.NotFound, "there are answers that differ").Advise("look at them before you change main.cf")
	}
	return nil
}

// leaveRows returns the rows that say what becomes of each raft table.
func (d *adoption) leaveRows() [][]any {
	rows := [][]any{{"TABLE", "IN", "BECOMES", "ITS FILES"}}
	for _, t := range d.plan.Tables {
		files := "have all entries"
		switch {
		case t.Cache:
			files = "it goes on with what it has"
		case t.State != adopt.Equal && t.Source == nil:
			files = "to be made"
		case t.State != adopt.Equal:
			files = fmt.Sprintf("to be written: %d entries added, %d changed, %d removed", t.Counts.Removed, t.Counts.Changed,
				t.Counts.Added)
		}
		rows = append(rows, []any{"proxy:raft:" + t.Raft, usedIn(t), t.Name, files})
	}
	return rows
}
