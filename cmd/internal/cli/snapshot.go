package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"postraft/dict/private"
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
	tempPath := filepath.Join(filepath.Dir(path), fmt.Sprintf(".%s.%d", filepath.Base(path), os.Getpid()))
	err := private.ReplaceFile(path, tempPath, func(file *os.File) error {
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

// snapshotRestoreCommand implements "postraft snapshot restore".
type snapshotRestoreCommand struct {
	*app
	tables []string
	force  bool
}

// A snapshotRestoreResult is the JSON result of "snapshot restore".
type snapshotRestoreResult struct {
	Index  uint64   `json:"index"`
	Tables []string `json:"tables"`
}

func newSnapshotRestoreCommand(a *app) *cobra.Command {
	c := &snapshotRestoreCommand{app: a}
	cmd := &cobra.Command{
		Use:   "restore FILE|-",
		Short: "Restore the tables of a snapshot file on all nodes",
		Long: `Verifies a snapshot file, and then atomically restores its tables on all nodes, with their types, entries and settings.

Without --table, tables that are not in the snapshot are dropped, and a warning names those that a source or a watched file
will overwrite. With --table, restoring a table that is synchronized from a source requires --force.`,
		Example: "  postraft snapshot restore /var/backups/postraft.snap --table virtual_alias",
		Args:    exactArgs(1),
		RunE:    a.runE(c.run),
	}
	addOverrideSourceFlag(cmd, &c.force)
	cmd.Flags().StringArrayVar(&c.tables, "table", nil, "restore only the table with this `name` (repeatable)")
	return cmd
}

func (c *snapshotRestoreCommand) run(ctx context.Context, args []string) error {
	before, err := c.client().Tables(ctx)
	if err != nil {
		return err
	}
	result, err := c.upload(ctx, args[0])
	if err != nil {
		return err
	}
	if c.json {
		return c.printJSON(result)
	}

	for _, name := range result.Tables {
		c.printf("%s: restored", name)
	}
	if len(c.tables) > 0 {
		return nil
	}
	for _, table := range before {
		if !slices.Contains(result.Tables, table.Name) {
			c.printDropped(table.Name, table.Version)
		}
	}
	return nil
}

func (c *snapshotRestoreCommand) upload(ctx context.Context, name string) (snapshotRestoreResult, error) {
	in, err := c.openInput(name)
	if err != nil {
		return snapshotRestoreResult{}, err
	}
	defer in.Close()
	bar := c.startProgress("sending", in.size, countBytes)
	defer bar.finish()

	agent := c.bulkClient(max(in.size, 0))
	restored, err := agent.RestoreSnapshot(ctx, io.TeeReader(in, bar), c.tables, c.force)
	if err != nil {
		return snapshotRestoreResult{}, err
	}
	return snapshotRestoreResult{Index: agent.Index(), Tables: restored}, nil
}
