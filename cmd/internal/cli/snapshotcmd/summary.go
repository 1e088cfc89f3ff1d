package snapshotcmd

// This file prints the summary of a snapshot file, with which "snapshot save" and "snapshot inspect" end.

import (
	"fmt"
	"io"
	"time"

	"postraft/cmd/internal/cli/app"
	"postraft/cmd/internal/cli/describe"
	"postraft/cmd/internal/cli/screen"
	"postraft/dict/base/plural"
	"postraft/fsm"
	"postraft/ops/api"
)

// A snapshotInfo is the JSON result of "snapshot save" and "snapshot inspect".
type snapshotInfo struct {
	File    string          `json:"file"`
	Index   uint64          `json:"index"`
	Term    uint64          `json:"term"`
	Created string          `json:"created"`
	Node    string          `json:"node"`
	Version string          `json:"version"` // of the program that wrote the file
	Tables  []fsm.TableInfo `json:"tables"`
}

func verifySnapshot(name string, r io.Reader) (snapshotInfo, error) {
	snapshot, err := fsm.ReadSnapshot(r)
	if err != nil {
		return snapshotInfo{}, api.Errorf(api.BadData, "%s: %v", name, err)
	}
	return describeSnapshot(name, snapshot), nil
}

func describeSnapshot(name string, snapshot *fsm.Snapshot) snapshotInfo {
	return snapshotInfo{
		File:    name,
		Index:   snapshot.Index,
		Term:    snapshot.Term,
		Created: snapshot.Created,
		Node:    snapshot.Node,
		Version: snapshot.Program,
		Tables:  snapshot.State.Tables(),
	}
}

func printSnapshotInfo(a *app.App, info snapshotInfo) error {
	if a.JSON {
		return a.PrintJSON(info)
	}
	if screen.IsTerminal(a.Stdout) {
		a.PrintWrapped(info.describe(time.Now()))
	} else {
		// Scripts look for this wording.
		a.Printf("%s: sound; log index %d, made %s on %s by postraft %s", info.File, info.Index, info.Created, info.Node, info.Version)
	}
	describe.PrintTables(a.Screen, info.Tables)
	return nil
}

// describe returns the sentences about a snapshot for a terminal.
func (info snapshotInfo) describe(now time.Time) string {
	when := info.Created
	if created, err := time.Parse(time.RFC3339, info.Created); err == nil {
		when = screen.FormatWhen(created, now)
	}
	return fmt.Sprintf("Verified %s. It was saved %s on %s by postraft %s, and has %s up to change %d.",
		app.DescribeInput(info.File), when, info.Node, info.Version, info.describeContent(), info.Index)
}

// describeContent returns a text such as "2 tables with 14 entries".
func (info snapshotInfo) describeContent() string {
	totals := describe.TotalsOf(info.Tables)
	if totals.FallbackCopies == 0 {
		return totals.String()
	}
	return totals.String() + " and " + plural.Count(totals.FallbackCopies, "fallback copy", "fallback copies")
}
