package sourcesync

import (
	"context"
	"errors"

	"postraft/dict/fallback"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/service"
	"postraft/ops/tables"
)

// Each relay compares the live answers of a server with its fallback copy; see package fallbacks. This file passes the differences on.

// A fallbackReport has keys for which a relay has got another answer from the server than from the fallback copy.
type fallbackReport struct {
	Table string   `json:"table"`
	Keys  []string `json:"keys"`
}

// ReportToReader makes the reader of a fallback copy look at some keys in its next sync. It returns the number of syncs that the reader has
// made.
func (c *Coordinator) ReportToReader(ctx context.Context, table string, keys []string) (syncs uint64, err error) {
	reader, isAssigned := c.site.Load().sources[table].reader()
	if !isAssigned {
		return 0, errors.New("the copy has no reader")
	}
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	answered, err := c.ask(ctx, reader.ID, question{Report: &fallbackReport{Table: table, Keys: keys}})
	if err != nil {
		return 0, err
	}
	return answered.Syncs, nil
}

// WithholdAnswers makes a fallback copy give no answer for some keys on all relays, until its next sync. It needs neither the server nor
// the reader.
func (c *Coordinator) WithholdAnswers(ctx context.Context, table string, keys []string) error {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	edits := map[string]string{}
	for _, key := range keys {
		edits[key] = fallback.NoAnswer
	}
	entries := withEdits(&packed.Table{}, edits)
	// The change counts as a sync, so that a sync which has read the server earlier cannot undo it.
	request := service.NewImportRequest(table, tables.ImportOptions{Merge: true, Force: true, UTF8: true, Way: fsm.WayServer})
	request.OverrideSource = true
	result, err := c.syncer.submit(ctx, c.service, request, entries.All())
	if err != nil {
		return err
	}
	c.syncer.lags.NoteWithheldAnswers(table, result.Import.Was, result.Import.Version)
	return nil
}

// takeReport answers a question with a fallbackReport.
func (c *Coordinator) takeReport(report fallbackReport) answer {
	src := c.syncer.trackedSources()[report.Table]
	if src == nil {
		return answer{}
	}
	syncs := src.copyProgress.queueKeys(report.Keys)
	if len(report.Keys) > 0 {
		src.copyProgress.noteNews()
	}
	return answer{Syncs: syncs}
}

// IsReaderFailing reports whether the reader of a table cannot read its source, or hangs. It does not block.
func (c *Coordinator) IsReaderFailing(table string) bool {
	reader, isAssigned := c.site.Load().sources[table].reader()
	return isAssigned && (reader.IsOverdue || reader.cannotRead())
}

// IsLoginRefused reports whether the server of a table refuses the login of its reader. It does not block.
func (c *Coordinator) IsLoginRefused(table string) bool {
	reader, _ := c.site.Load().sources[table].reader()
	return reader.RefusedLogin != "" && reader.Failure != nil
}
