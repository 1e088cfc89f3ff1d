package cli

import (
	"context"
	"io"
	"os"

	"github.com/spf13/cobra"

	"postraft/dict/safefile"
	"postraft/fsm"
	"postraft/ops/api"
)

func newSnapshotCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "snapshot",
		Short:   "Save, inspect and restore snapshots of all tables",
		Example: "  postraft snapshot save /var/backups/postraft.snap",
		Args:    exactArgs(0),
		RunE:    showHelp,
	}
	cmd.AddCommand(newSnapshotSaveCommand(a), newSnapshotInspectCommand(a), newSnapshotRestoreCommand(a))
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
	return snapshotInfo{
		File:    name,
		Index:   snapshot.Index,
		Term:    snapshot.Term,
		Created: snapshot.Created,
		Node:    snapshot.Node,
		Version: snapshot.Program,
		Tables:  snapshot.State.Tables(),
	}, nil
}

func (a *app) printSnapshotInfo(info snapshotInfo) error {
	if a.json {
		return a.printJSON(info)
	}
	a.printf("%s: sound; log index %d, made %s on %s by postraft %s", info.File, info.Index, info.Created, info.Node, info.Version)
	a.printGrid(tablesGrid(info.Tables))
	return nil
}

func newSnapshotSaveCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "save FILE|-",
		Short: "Save all tables to a file",
		Long: `Saves a snapshot of all tables to FILE, or to standard output. FILE only appears once it is complete, synced to disk
and verified.`,
		Example: "  postraft snapshot save /var/backups/postraft.snap",
		Args:    exactArgs(1),
		RunE:    a.runE(a.runSnapshotSave),
	}
}

func (a *app) runSnapshotSave(ctx context.Context, args []string) error {
	path := args[0]
	if path == stdioName {
		return a.client().SaveSnapshot(ctx, a.stdout)
	}

	var info snapshotInfo
	err := safefile.WriteFunc(path, safefile.Options{}, func(file *os.File) error {
		var err error
		info, err = a.downloadSnapshot(ctx, path, file)
		return err
	})
	if err != nil {
		return err
	}
	return a.printSnapshotInfo(info)
}

// downloadSnapshot writes a snapshot to a file, and verifies it by reading it back.
func (a *app) downloadSnapshot(ctx context.Context, name string, file *os.File) (snapshotInfo, error) {
	bar := a.startProgress("saving", unknownTotal, countBytes)
	defer bar.finish()
	if err := a.client().SaveSnapshot(ctx, io.MultiWriter(file, bar)); err != nil {
		return snapshotInfo{}, err
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return snapshotInfo{}, err
	}
	return verifySnapshot(name, file)
}

func newSnapshotInspectCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:     "inspect FILE|-",
		Short:   "Verify a snapshot file and list its tables",
		Example: "  postraft snapshot inspect /var/backups/postraft.snap",
		Args:    exactArgs(1),
		RunE:    a.runE(a.runSnapshotInspect),
	}
}

func (a *app) runSnapshotInspect(_ context.Context, args []string) error {
	name := args[0]
	in, err := a.openInput(name)
	if err != nil {
		return err
	}
	defer in.Close()
	info, err := verifySnapshot(name, in)
	if err != nil {
		return err
	}
	return a.printSnapshotInfo(info)
}
