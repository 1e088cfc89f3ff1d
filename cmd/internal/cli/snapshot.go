package cli

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"postraft/dict/plural"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/client"
)

func newSnapshotCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "snapshot",
		Short:   "Save, inspect, export and restore snapshots of all tables",
		Example: "  postraft snapshot save /var/backups/postraft.snap",
		Args:    exactArgs(0),
		RunE:    showHelp,
	}
	cmd.AddCommand(newSnapshotSaveCommand(a), newSnapshotInspectCommand(a), newSnapshotExportCommand(a), newSnapshotRestoreCommand(a))
	return cmd
}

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

// verifySnapshot reads a whole snapshot file and describes it.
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

func (a *app) printSnapshotInfo(info snapshotInfo) error {
	if a.json {
		return a.printJSON(info)
	}
	if isTerminal(a.config.Stdout) {
		a.printWrapped(info.describe(time.Now()))
	} else {
		// Scripts look for this wording.
		a.printf("%s: sound; log index %d, made %s on %s by postraft %s", info.File, info.Index, info.Created, info.Node, info.Version)
	}
	a.printTables(info.Tables)
	return nil
}

// describe returns the sentences about a snapshot for a terminal.
func (info snapshotInfo) describe(now time.Time) string {
	when := info.Created
	if created, err := time.Parse(time.RFC3339, info.Created); err == nil {
		when = formatWhen(created, now)
	}
	return fmt.Sprintf("Verified %s. It was saved %s on %s by postraft %s, and has %s up to change %d.",
		describeInput(info.File), when, info.Node, info.Version, info.describeContent(), info.Index)
}

// describeContent returns a text such as "2 tables with 14 entries".
func (info snapshotInfo) describeContent() string {
	entries := 0
	for _, table := range info.Tables {
		entries += table.Entries
	}
	return plural.Count(len(info.Tables), "table", "tables") + " with " + plural.Count(entries, "entry", "entries")
}

// printSavedSnapshot reports a snapshot that was saved from a running agent.
func (a *app) printSavedSnapshot(info snapshotInfo) error {
	a.tell(fmt.Sprintf("Saved %s to %s, and verified the snapshot.", info.describeContent(), info.File), "")
	if a.confirmationSuffices() && a.wantsShortForm() {
		return nil
	}
	return a.printSnapshotInfo(info)
}

func newSnapshotInspectCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "inspect FILE|-",
		Short:   "Verify a snapshot file and list its tables",
		Example: "  postraft snapshot inspect /var/backups/postraft.snap",
		Args:    exactArgs(1),
		RunE:    a.runE(a.runSnapshotInspect),
	}
	a.addVerboseFlag(cmd, digestsHelp)
	return cmd
}

func (a *app) runSnapshotInspect(_ context.Context, args []string) error {
	snapshot, err := a.readSnapshotFile(args[0])
	if err != nil {
		return err
	}
	return a.printSnapshotInfo(describeSnapshot(args[0], snapshot))
}

// readSnapshotFile reads and verifies the snapshot that an argument names. It refuses one that would exhaust this host's memory.
func (a *app) readSnapshotFile(name string) (*fsm.Snapshot, error) {
	in, err := a.openInput(name)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	limit := client.NewHostInputLimit()
	if err := limit.Check(in.size); err != nil {
		return nil, err
	}
	snapshot, err := fsm.ReadSnapshot(limit.Reader(in))
	if err := limit.Err(); err != nil {
		return nil, err
	}
	if err != nil {
		invalid := api.Errorf(api.BadData, "%s: %v", name, err)
		invalid.Summary = api.Classify(err).Summary
		return nil, invalid
	}
	return snapshot, nil
}
