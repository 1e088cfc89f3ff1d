package filewatch

import (
	"context"
	"testing"

	"postraft/dict"
	"postraft/ops/source/filestate"
)

// TestWatcher_SharedTable ensures that a watcher reports when another file has given the table other entries, but not for other comments.
func TestWatcher_SharedTable(t *testing.T) {
	newSite := newSites(t)
	for _, tableType := range []string{dict.TypeHash, dict.TypeCIDR} {
		t.Run(tableType, func(t *testing.T) {
			own := newSite(t, "own")
			other := newSite(t, "other")
			own.Type = tableType
			own.BeforePoll = func(context.Context) filestate.Poll {
				table, _ := own.node.FSM().State().Table(own.Table)
				return filestate.Poll{SharedTable: table}
			}
			var last filestate.Report
			own.AfterPoll = func(report filestate.Report) { last = report }

			for i, step := range []struct {
				writer      *site
				text        string
				wantDiffers bool
			}{
				{writer: own, text: "# mx1\n" + bans(1, 3)},
				{writer: other, text: "# mx2\n\n" + bans(1, 3)},
				{writer: other, text: bans(1, 4), wantDiffers: true},
				{writer: other, text: bans(1, 3)},
				{writer: other, text: bans(1, 5), wantDiffers: true},
				{writer: own, text: bans(1, 5)},
			} {
				step.writer.settle(step.text)
				own.pollAndReport(t.Context())
				if differs := !last.DiffersSince.IsZero(); differs != step.wantDiffers {
					t.Errorf("step %d: the report is %+v", i, last)
				}
			}
		})
	}
}
